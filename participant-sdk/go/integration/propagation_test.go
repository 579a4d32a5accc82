package integration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"vow.invalid/vow"
)

const serializationFailure = "DO $$ BEGIN RAISE serialization_failure; END $$"

var once = vow.RunOptions{MaxAttempts: 1}

// logBuffer collects the log of a client.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) logger() *slog.Logger { return slog.New(slog.NewTextHandler(b, nil)) }

func (b *logBuffer) Write(data []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(data)
}

func (b *logBuffer) count(part string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Count(b.text.String(), part)
}

// route serves a handler behind the middleware.
func (s service) route(t *testing.T, options vow.ServeOptions, handler http.HandlerFunc) string {
	options.Trusted = internal.Trusted
	return serve(t, s.Middleware(options)(handler))
}

// send returns the status and the body of a response.
func send(ctx context.Context, client *http.Client, method, address, body string) (string, error) {
	response, err := client.Do(vow.Must(http.NewRequestWithContext(ctx, method, address, strings.NewReader(body))))
	if err != nil {
		return "", err
	}
	defer response.Body.Close()

	text, err := io.ReadAll(response.Body)
	return strings.TrimSpace(fmt.Sprint(response.StatusCode, " ", string(text))), err
}

func expectText(t *testing.T, text, part string) {
	t.Helper()
	if !strings.Contains(text, part) {
		t.Fatalf("%q does not contain %q", text, part)
	}
}

func TestModesOfFunctions(t *testing.T) {
	s := startService(t, vow.Config{})
	xidIn := func(ctx context.Context, mode vow.Mode) (xid string, err error) {
		err = s.RunWith(ctx, "inner", vow.RunOptions{Mode: mode}, func(ctx context.Context) error {
			xid = vow.XID(ctx)
			return nil
		})
		return xid, err
	}

	expect(t, "the xid without a transaction", vow.Must(xidIn(background, vow.Supports)), "")
	_, err := xidIn(background, vow.Mandatory)
	expectCode(t, err, "VOW-5065")

	expectError(t, s.Run(background, "outer", func(ctx context.Context) error {
		for _, mode := range []vow.Mode{vow.Supports, vow.Required, vow.Mandatory} {
			expect(t, "the xid in the mode "+string(mode), vow.Must(xidIn(ctx, mode)), vow.XID(ctx))
		}
		separate := vow.Must(xidIn(vow.WithoutTransaction(ctx), vow.Required))
		expect(t, "a new xid after WithoutTransaction", separate != "" && separate != vow.XID(ctx), true)
		return nil
	}), nil)
}

// roundTripper responds like a service without work.
type roundTripper struct{}

func (roundTripper) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: 200, Header: http.Header{"Vow-Branches": {"1"}}, Body: http.NoBody}, nil
}

func TestTransportSendsTransactionsOnlyToListedHosts(t *testing.T) {
	s := startService(t, vow.Config{})
	hosts := []string{"Payments", "stock:8080", "secure:443", "*.shop.svc", "[::1]:81"}
	client := &http.Client{Transport: &vow.Transport{Hosts: hosts, Mandatory: true, Base: roundTripper{}}}

	for address, isListed := range map[string]bool{
		"http://PAYMENTS:9000": true, "http://payments.example": false,
		"http://stock:8080": true, "http://stock": false,
		"https://secure": true, "http://secure": false,
		"http://a.b.shop.svc": true, "http://shop.svc": false, "http://workshop.svc": false,
		"http://[::1]:81": true, "http://[::1]:82": false,
	} {
		err := s.Run(background, "call", func(ctx context.Context) error {
			_, _ = send(ctx, client, "GET", address, "")
			return nil
		})
		expect(t, "the commit with "+address, err == nil, isListed)
	}

	_, err := send(background, client, "GET", "http://payments", "")
	expectCode(t, err, "VOW-5065")
}

func TestRouteRetriesWithItsBodyAndACleanResponse(t *testing.T) {
	s := startService(t, vow.Config{})
	var attempts atomic.Int32
	options := vow.ServeOptions{Mode: vow.Required, MaxAttempts: 2, MaxBody: 10}
	address := s.route(t, options, func(w http.ResponseWriter, r *http.Request) {
		body := vow.Must(io.ReadAll(r.Body))
		vow.Must(s.db.Exec(r.Context(), withdraw))
		if attempts.Add(1) == 1 {
			_, _ = s.db.Exec(r.Context(), serializationFailure)
			http.Error(w, "oops", http.StatusInternalServerError)
			return
		}
		w.Write(body)
	})

	expect(t, "the response", vow.Must(send(background, services, "POST", address, "order")), "200 order")
	expectText(t, vow.Must(send(background, services, "POST", address, "a large order")), "VOW-5071")
	s.expectBalance(t, 90)
}

func TestResponseAboveTheLimitRollsBack(t *testing.T) {
	s := startService(t, vow.Config{})
	address := s.route(t, vow.ServeOptions{MaxBody: 10}, func(w http.ResponseWriter, r *http.Request) {
		if vow.XID(r.Context()) != "" {
			vow.Must(s.db.Exec(r.Context(), withdraw))
		}
		io.WriteString(w, "a large ")
		io.WriteString(w, "response")
	})

	_, err := s.post(address, twice)
	expectText(t, fmt.Sprint(err), "VOW-5071")
	s.expectBalance(t, 100)
	expect(t, "the plain response", vow.Must(send(background, services, "GET", address, "")), "200 a large response")
}

func TestRouteAddsItsOptionsToThoseOfTheServer(t *testing.T) {
	s := startService(t, vow.Config{})
	nothing := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	mux := http.NewServeMux()
	mux.Handle("/unused", nothing)
	mux.Handle("/allowed", s.Middleware(vow.ServeOptions{AllowUnused: true})(nothing))
	mux.Handle("/unshared", s.Middleware(vow.ServeOptions{Share: vow.ShareNever})(paymentsHandler(s.Client, s.db)))
	address := s.route(t, vow.ServeOptions{}, mux.ServeHTTP)

	_, err := s.post(address+"/unused", once)
	expectText(t, fmt.Sprint(err), "VOW-5066")

	expectError(t, s.RunWith(background, "calls", sharing, func(ctx context.Context) error {
		for _, request := range []string{"GET /unused", "POST /allowed", "POST /unshared"} {
			method, path, _ := strings.Cut(request, " ")
			expect(t, request, vow.Must(send(ctx, services, method, address+path, "")), "200")
		}
		expect(t, "the prepared branches", s.prepared(), 1)
		return nil
	}), nil)
	s.expectBalance(t, 110)
}

// startBalancer returns the URL of a TCP balancer that sends each connection to the next backend.
func startBalancer(t *testing.T, backends []string) string {
	listener := vow.Must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	relay := func(from, to net.Conn) {
		io.Copy(to, from)
		to.Close()
	}

	go func() {
		for i := 0; ; i++ {
			front, err := listener.Accept()
			if err != nil {
				return
			}
			back := vow.Must(net.Dial("tcp", strings.TrimPrefix(backends[i%len(backends)], "http://")))
			go relay(front, back)
			go relay(back, front)
		}
	}()
	return "http://" + listener.Addr().String()
}

// An ordinary transport opens another connection for a parallel call, and after a body that was not read.
func TestSharedHostKeepsOneConnectionBehindABalancer(t *testing.T) {
	s := startService(t, vow.Config{})
	var backends []string
	for i := range 4 {
		backends = append(backends, s.route(t, vow.ServeOptions{}, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Backend", fmt.Sprint(i))
			w.Write(make([]byte, 1<<20))
		}))
	}
	address := startBalancer(t, backends)
	client := &http.Client{Transport: &vow.Transport{SharedHosts: []string{"127.0.0.1"}}}

	backendsOfCalls := func(ctx context.Context) map[string]bool {
		reached := make([]string, 4)
		var calls sync.WaitGroup
		for i := range reached {
			calls.Go(func() {
				response := vow.Must(client.Do(vow.Must(http.NewRequestWithContext(ctx, "GET", address, nil))))
				response.Body.Close()
				reached[i] = response.Header.Get("Backend")
			})
		}
		calls.Wait()

		set := map[string]bool{}
		for _, backend := range reached {
			set[backend] = true
		}
		return set
	}

	// A second transaction runs between the calls of the first, and must not take its connection.
	expectError(t, s.Run(background, "first", func(ctx context.Context) error {
		expect(t, "the backends of the first", fmt.Sprint(backendsOfCalls(ctx)), "map[0:true]")
		expectError(t, s.Run(background, "second", func(ctx context.Context) error {
			expect(t, "the backends of the second", fmt.Sprint(backendsOfCalls(ctx)), "map[1:true]")
			return nil
		}), nil)
		expect(t, "the later backends of the first", fmt.Sprint(backendsOfCalls(ctx)), "map[0:true]")
		return nil
	}), nil)
}

func TestCloseRollsBackAnIdleSharedBranch(t *testing.T) {
	orders, payments := startService(t, vow.Config{}), startService(t, vow.Config{})
	observer := payments.connect(t)
	address := payments.route(t, vow.ServeOptions{}, paymentsHandler(payments.Client, payments.db).ServeHTTP)

	abandon := errors.New("the service has stopped")
	expectError(t, orders.RunWith(background, "pay", sharing, func(ctx context.Context) error {
		expect(t, "the response", vow.Must(send(ctx, services, "POST", address, "")), "200")
		payments.Client.Close()
		vow.Must(observer.Exec(background, "SELECT 1 FROM account WHERE id = 1 FOR UPDATE NOWAIT"))
		return abandon
	}), abandon)
}

func TestAfterCommitInTheInitiator(t *testing.T) {
	var log logBuffer
	s := startService(t, vow.Config{Logger: log.logger()})
	var seen []string
	observe := func(ctx context.Context) error {
		seen = append(seen, fmt.Sprint(s.balance(), vow.XID(ctx)))
		return nil
	}

	// Only the callbacks of the attempt that commits run, even after one of them has failed.
	attempts := 0
	var finished context.Context
	expectError(t, s.RunWith(background, "withdraw", twice, func(ctx context.Context) error {
		finished = ctx
		expectError(t, vow.AfterCommit(ctx, func(context.Context) error { panic("bug") }), nil)
		expectError(t, vow.AfterCommit(ctx, observe), nil)
		if attempts++; attempts == 1 {
			_, err := s.db.Exec(ctx, serializationFailure)
			return err
		}
		return s.withdraw(ctx)
	}), nil)
	expect(t, "the observations", fmt.Sprint(seen), "[90]")
	expect(t, "the logged failures", log.count("panic: bug"), 1)

	expectCode(t, vow.AfterCommit(finished, observe), "VOW-5005")
	expectCode(t, vow.AfterCommit(background, observe), "VOW-5065")
	expectError(t, vow.AfterCommit(vow.WithoutTransaction(background), observe), nil)
	expect(t, "the observations", fmt.Sprint(seen), "[90 90]")
}

func TestAfterCommitInACalledService(t *testing.T) {
	for _, options := range []vow.RunOptions{once, sharing} {
		orders, payments := startService(t, vow.Config{}), startService(t, vow.Config{})
		seen := make(chan string, 3)
		address := payments.route(t, vow.ServeOptions{}, func(w http.ResponseWriter, r *http.Request) {
			name := r.URL.Path
			vow.Must(payments.db.Exec(r.Context(), withdraw))
			_ = vow.AfterCommit(r.Context(), func(ctx context.Context) error {
				seen <- fmt.Sprint(name, " ", payments.balance(), " ", ctx.Err())
				return nil
			})
			if name == "/rejected" {
				http.NotFound(w, r)
			}
		})

		expectError(t, orders.RunWith(background, "fail", options, func(ctx context.Context) error {
			vow.Must(send(ctx, services, "POST", address+"/rolled-back", ""))
			return errDeclined
		}), errDeclined)
		expectError(t, orders.RunWith(background, "commit", options, func(ctx context.Context) error {
			vow.Must(send(vow.Expect(ctx, 404), services, "POST", address+"/rejected", ""))
			vow.Must(send(ctx, services, "POST", address+"/committed", ""))
			time.Sleep(100 * time.Millisecond) // lets the service see that the transaction is still open
			return nil
		}), nil)

		waitUntil(t, "a callback has run", func() bool { return len(seen) > 0 })
		payments.Close()
		expect(t, "the first callback", <-seen, "/committed 90 <nil>")
		expect(t, "the number of further callbacks", len(seen), 0)
	}
}

func TestMiddlewareJoinsTheTransactionOfItsProcess(t *testing.T) {
	s := startService(t, vow.Config{})
	expectError(t, s.Run(background, "test", func(ctx context.Context) error {
		response := httptest.NewRecorder()
		paymentsHandler(s.Client, s.db).ServeHTTP(response, httptest.NewRequestWithContext(ctx, "POST", "/", nil))
		expect(t, "the status", response.Code, http.StatusOK)
		return errDeclined
	}), errDeclined)
	s.expectBalance(t, 100)
}

// connect returns a connection that outlives the service's client.
func (s service) connect(t *testing.T) *pgx.Conn {
	conn := vow.Must(pgx.ConnectConfig(background, s.db.Unwrap().Config().ConnConfig))
	t.Cleanup(func() { conn.Close(background) })
	return conn
}
