package integration

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"vow.invalid/vow"
)

var sharing = vow.RunOptions{Calls: vow.SharedCalls}

// executing is a handler that runs the request's body as SQL.
func (s service) executing(w http.ResponseWriter, r *http.Request) {
	if _, err := s.db.Exec(r.Context(), string(vow.Must(io.ReadAll(r.Body)))); err != nil {
		vow.WriteError(w, r, err)
	}
}

// callUsing makes a call whose response lists this use. It calls during while the request is in flight.
func callUsing(ctx context.Context, use string, during func()) error {
	return vow.Call(ctx, "the service", func(context.Context, map[string]string) (map[string]string, error) {
		during()
		return map[string]string{vow.BranchesHeader: "1", "vow-resources": "1," + use}, nil
	})
}

func TestConcurrentCallsFailIfEitherWrites(t *testing.T) {
	s := startService(t, vow.Config{})

	for uses, conflicts := range map[[2]string]bool{
		{"stock=r", "stock=r"}: false, {"stock=w", "prices=w"}: false,
		{"stock=r", "stock=w"}: true, {"stock=w", "stock=r"}: true, {"stock=w", "stock=w"}: true, {"stock=r", "stock=s"}: true,
	} {
		// The first call begins and completes while the second is in flight.
		overlap := func(ctx context.Context) error {
			_ = callUsing(ctx, uses[1], func() { expectError(t, callUsing(ctx, uses[0], func() {}), nil) })
			return nil
		}

		err := s.Run(background, "overlap", overlap)
		expect(t, fmt.Sprint("VOW-5060 after ", uses), strings.Contains(fmt.Sprint(err), "VOW-5060"), conflicts)
		expectError(t, s.RunWith(background, "overlap", vow.RunOptions{Calls: vow.SeparateCalls}, overlap), nil)
	}
}

func TestWriteDuringACallThatReadsTheSameDatabaseFails(t *testing.T) {
	s := startService(t, vow.Config{})
	expectCode(t, s.Run(background, "overlap", func(ctx context.Context) error {
		return callUsing(ctx, s.name+"=r", func() { expectError(t, s.withdraw(ctx), nil) })
	}), "VOW-5060")
	s.expectBalance(t, 100)
}

func TestConcurrentSharedCallsRunInSequence(t *testing.T) {
	orders, payments := startService(t, vow.Config{}), startService(t, vow.Config{})

	// Each call has its own host, so that no connection orders them.
	expectError(t, orders.RunWith(background, "parallel", sharing, func(ctx context.Context) error {
		var calls sync.WaitGroup
		for range 5 {
			address := payments.route(t, vow.ServeOptions{}, payments.executing)
			calls.Go(func() { _, _ = send(ctx, services, "POST", address, withdraw) })
		}
		calls.Wait()
		return nil
	}), nil)
	payments.expectBalance(t, 50)
}

func TestSharedBranchDoesNotWaitLongForItsPool(t *testing.T) {
	orders, payments := startService(t, vow.Config{}), startService(t, vow.Config{})
	payments.db = wrap(payments.Client, uniqueName(), newPostgres()+"?pool_max_conns=2") // leaves one for transactions
	defer payments.db.Close()

	address := payments.route(t, vow.ServeOptions{}, payments.executing)
	pay := func(ctx context.Context) error {
		_, err := send(ctx, services, "POST", address, withdraw)
		return err
	}

	began := time.Now()
	expectError(t, orders.RunWith(background, "first", sharing, func(ctx context.Context) error {
		expectError(t, pay(ctx), nil)

		failure := expectCode(t, orders.RunWith(background, "second", sharing, pay), "VOW-5020")
		expectText(t, failure.Message, "VOW-5210")
		expect(t, "Retryable", failure.Retryable, true)
		return nil
	}), nil)
	expect(t, "a wait below that of other branches", time.Since(began) < 5*time.Second, true)
}

func TestRollbackOfATxCannotRevertACall(t *testing.T) {
	orders, payments := startService(t, vow.Config{}), startService(t, vow.Config{})
	address := payments.route(t, vow.ServeOptions{}, payments.executing)

	// Each script runs in a Tx, which then commits unless the script has rolled it back.
	for script, commits := range map[string]bool{
		"write; call; rollback":                                    false,
		"write; read remotely; rollback":                           true,
		"call; write; rollback":                                    true,
		"write; call":                                              true,
		"savepoint a; call; rollback to A":                         false,
		"call; savepoint a; write; rollback to a":                  true,
		"savepoint a; call; savepoint a; rollback to a":            true,
		"savepoint a; call; savepoint a; release a; rollback to a": false,
	} {
		err := orders.Run(background, "revert", func(ctx context.Context) error {
			tx := vow.Must(orders.db.Begin(ctx))
			for step := range strings.SplitSeq(script, "; ") {
				switch step {
				case "call":
					vow.Must(send(ctx, services, "POST", address, withdraw))
				case "read remotely":
					vow.Must(send(ctx, services, "POST", address, "SELECT 1"))
				case "write":
					vow.Must(tx.Exec(ctx, withdraw))
				case "rollback":
					return tx.Rollback(ctx)
				default:
					vow.Must(tx.Exec(ctx, step))
				}
			}
			return tx.Commit(ctx)
		})

		expect(t, "the commit of '"+script+"'", err == nil, commits)
		if !commits {
			expectText(t, expectCode(t, err, "VOW-5004").Message, "cannot revert the call")
		}
	}
}

func TestReadIsPreparedForACallbackOrASetting(t *testing.T) {
	orders, payments := startService(t, vow.Config{}), startService(t, vow.Config{})
	var mails atomic.Int32
	address := payments.route(t, vow.ServeOptions{}, func(w http.ResponseWriter, r *http.Request) {
		payments.executing(w, r)
		if r.URL.Path == "/mail" {
			_ = vow.AfterCommit(r.Context(), func(context.Context) error { mails.Add(1); return nil })
		}
	})

	expectError(t, orders.Run(background, "read", func(ctx context.Context) error {
		for i, path := range []string{"/", "/mail", "/mail"} {
			expect(t, "the response", vow.Must(send(ctx, services, "POST", address+path, "SELECT 1")), "200")
			expect(t, "the prepared branches", payments.prepared(), i)
		}

		vow.Must(send(ctx, services, "POST", address, "SELECT set_config('app.tenant', 'a', true)"))
		expect(t, "the prepared branches", payments.prepared(), 3)
		return nil
	}), nil)
	waitUntil(t, "the callbacks have run", func() bool { return mails.Load() == 2 })
}

func TestProxyRelaysUsesAndMarkedFailures(t *testing.T) {
	gateway, payments := startService(t, vow.Config{}), startService(t, vow.Config{})
	upstream := payments.route(t, withEnvelopes, func(w http.ResponseWriter, r *http.Request) {
		expect(t, "Accept-Encoding", r.Header.Get("Accept-Encoding"), "")
		expectError(t, payments.withdraw(r.Context()), nil)
		if r.URL.Path == "/decline" {
			io.WriteString(w, envelope)
		}
	})
	address := serve(t, gateway.Middleware(internal)(httputil.NewSingleHostReverseProxy(vow.Must(url.Parse(upstream)))))

	_, err := gateway.post(address+"/decline", once)
	expectText(t, expectCode(t, err, "VOW-5020").Message, envelope)

	expectCode(t, gateway.Run(background, "twice", func(ctx context.Context) error {
		vow.Must(send(ctx, services, "POST", address, ""))
		return callUsing(ctx, payments.name+"=r", func() {})
	}), "VOW-5060")
	expect(t, "the balance", payments.balance(), 100)
}

func TestCraftedTargetCannotChangeTheForwardingAddress(t *testing.T) {
	holder := startService(t, vow.Config{})
	otherClient := newClient(t, vow.Config{})
	other := service{otherClient, wrap(otherClient, holder.name, holder.db.Config().ConnString()), holder.name}
	defer other.db.Close()

	holderURL := holder.route(t, vow.ServeOptions{}, func(w http.ResponseWriter, r *http.Request) {
		expectError(t, holder.withdraw(r.Context()), nil)
		fmt.Fprint(w, r.RequestURI, " ", r.Header.Get("X-End"), r.Header.Get("X-Hop"))
	})
	otherURL := other.route(t, vow.ServeOptions{}, http.NotFound)
	decoy := serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the decoy has got a request") }))
	decoy = strings.TrimPrefix(decoy, "http://")

	// The host in an absolute target replaces the header, so let all requests have the decoy's.
	expectError(t, holder.RunWith(background, "forward", sharing, func(ctx context.Context) error {
		vow.Must(sendRaw(ctx, holderURL, "/", decoy))

		for target, want := range map[string]string{
			"//" + decoy + "/a":       "//" + decoy + "/a",
			"/@" + decoy + "/%2F?q=1": "/@" + decoy + "/%2F?q=1",
			"http://" + decoy + "/a":  "/a",
			"x:@" + decoy:             "/",
		} {
			expect(t, "the response to "+target, vow.Must(sendRaw(ctx, otherURL, target, decoy)), want+" kept")
		}
		return nil
	}), nil)
	holder.expectBalance(t, 50)
}

// sendRaw makes a call with a request target that net/http's client would change, and returns the response's body.
func sendRaw(ctx context.Context, address, target, host string) (body string, err error) {
	err = vow.Call(ctx, target, func(_ context.Context, headers map[string]string) (map[string]string, error) {
		conn := vow.Must(net.Dial("tcp", strings.TrimPrefix(address, "http://")))
		defer conn.Close()

		fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\nConnection: X-Hop\r\nX-Hop: dropped\r\nX-End: kept\r\n", target, host)
		for name, value := range headers {
			fmt.Fprintf(conn, "%s: %s\r\n", name, value)
		}
		fmt.Fprint(conn, "\r\n")

		response := vow.Must(http.ReadResponse(bufio.NewReader(conn), nil))
		body = string(vow.Must(io.ReadAll(response.Body)))
		if response.StatusCode != http.StatusOK {
			return nil, errors.New(body)
		}
		return map[string]string{
			vow.BranchesHeader: response.Header.Get(vow.BranchesHeader),
			"vow-resources":    response.Header.Get("vow-resources"),
		}, nil
	})
	return body, err
}
