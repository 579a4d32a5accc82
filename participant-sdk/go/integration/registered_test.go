package integration

// The conformance runner covers registered transactions over HTTP. These tests cover what only Go has.

import (
	"context"
	"errors"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gin-gonic/gin"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"vow.invalid/vow"
	"vow.invalid/vow/vowgin"
	"vow.invalid/vow/vowgrpc"
	"vow.invalid/vow/vowpgx"
	"vow.invalid/vow/vowtest"
)

func buyLamp(ctx context.Context, client *vow.Client, db *vowpgx.Pool, inventoryHost string) error {
	services := &http.Client{Transport: &vow.Transport{SeataHosts: []string{inventoryHost}}}
	options := vow.RunOptions{Registered: true, Timeout: 10 * time.Second}

	return client.RunWith(ctx, "buy-lamp", options, func(ctx context.Context) error {
		if _, err := db.Exec(ctx, "UPDATE account SET balance = balance - 10 WHERE id = 1"); err != nil {
			return err
		}

		// The inventory service is written in Java, and uses Seata's client.
		request, err := http.NewRequestWithContext(ctx, "POST", "http://"+inventoryHost+"/reservations/lamp", nil)
		if err != nil {
			return err
		}
		response, err := services.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		return vow.CheckResponse(response)
	})
}

func routerForJava(client *vow.Client, charge gin.HandlerFunc, secret string) *gin.Engine {
	router := gin.Default()
	router.Use(vowgin.Middleware(client, vow.ServeOptions{Trusted: vow.TrustHeader("X-Service-Token", secret)}))

	mandatory := vowgin.Middleware(client, vow.ServeOptions{Mode: vow.Mandatory})
	router.POST("/charges", mandatory, charge)
	return router
}

var registered = vow.RunOptions{Registered: true, MaxAttempts: 1}

// callLikeSeata runs a transaction that sends only TX_XID, and requests the commit whatever the response is.
func (s service) callLikeSeata(address string) (status int, err error) {
	err = s.RunWith(background, "java", registered, func(ctx context.Context) error {
		request := vow.Must(http.NewRequest("POST", address, nil))
		request.Header["TX_XID"] = []string{vow.XID(ctx)}
		request.Header.Set("X-Service-Token", "secret")

		if response, err := http.DefaultClient.Do(request); err == nil {
			response.Body.Close()
			status = response.StatusCode
		}
		return nil
	})
	return status, err
}

// likeSeata hides vow-context from a handler, and its vow-branches from the caller.
func likeSeata(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del(vow.ContextHeader)
		handler.ServeHTTP(withoutBranches{w}, r)
	})
}

type withoutBranches struct{ http.ResponseWriter }

func (w withoutBranches) WriteHeader(status int) {
	w.Header().Del(vow.BranchesHeader)
	w.ResponseWriter.WriteHeader(status)
}

func TestRehearsalOfARegisteredTransactionLeavesNoWork(t *testing.T) {
	cluster := vowtest.Start(t)
	cluster.RollBackFirstAttempts()
	start := func(name string) service {
		client := cluster.NewClient(vow.Config{})
		s := service{client, wrap(client, name, newPostgres()), name}
		t.Cleanup(s.Close)
		return s
	}
	orders, inventory := start("orders"), start("inventory")

	var requests atomic.Int32
	handler := paymentsHandler(inventory.Client, inventory.db)
	address := serve(t, likeSeata(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		handler.ServeHTTP(w, r)
	})))

	expectError(t, buyLamp(background, orders.Client, orders.db, strings.TrimPrefix(address, "http://")), nil)
	expect(t, "the number of requests", requests.Load(), 2)
	orders.expectBalance(t, 90)
	inventory.expectBalance(t, 110)
}

func TestNestedGinMiddlewareJoinsASeataCaller(t *testing.T) {
	s := startService(t, vow.Config{})
	var mails atomic.Int32
	charge := func(c *gin.Context) {
		vow.Must(s.db.Exec(c, withdraw))
		_ = vow.AfterCommit(c, func(context.Context) error { mails.Add(1); return nil })
	}
	router := routerForJava(s.Client, charge, "secret")
	router.POST("/shared", vowgin.Middleware(s.Client, vow.ServeOptions{Share: vow.ShareAlways}), charge)
	address := serve(t, router)

	expect(t, "the status", vow.Must(s.callLikeSeata(address+"/charges")), http.StatusOK)
	s.expectBalance(t, 90)
	waitUntil(t, "the callback has run", func() bool { return mails.Load() == 1 })

	expect(t, "the status with Share", vow.Must(s.callLikeSeata(address+"/shared")), http.StatusInternalServerError)
	expectText(t, vow.Must(send(background, http.DefaultClient, "POST", address+"/charges", "")), "VOW-5008")
	s.expectBalance(t, 90)
}

func TestProxyThatLosesAResponseRollsBackTheTransaction(t *testing.T) {
	s := startService(t, vow.Config{})
	backend := s.route(t, vow.ServeOptions{}, func(w http.ResponseWriter, r *http.Request) {
		vow.Must(s.db.Exec(r.Context(), withdraw))
		w.Header().Set("Content-Length", "1") // the body is missing, so the proxy panics
	})
	proxy := httputil.NewSingleHostReverseProxy(vow.Must(url.Parse(backend)))

	_, err := s.callLikeSeata(s.route(t, vow.ServeOptions{}, proxy.ServeHTTP))
	expectCode(t, err, "VOW-2103")
	s.expectBalance(t, 100)
}

func TestRegisteredTransactionRollsBackAfterAPanicOrALateCancellation(t *testing.T) {
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	cancelAtVote := func(r *http.Request) bool {
		if strings.HasSuffix(r.URL.Path, "/votes") {
			cancel()
		}
		return false
	}
	orders := startService(t, vow.Config{Endpoints: lossyEndpoints(t, cancelAtVote)})
	payments := startService(t, vow.Config{})
	address := serve(t, paymentsHandler(payments.Client, payments.db))

	func() {
		defer func() { expect(t, "the panic", recover(), any("bug")) }()
		_ = orders.RunWith(ctx, "panic", registered, func(ctx context.Context) error {
			vow.Must(send(ctx, services, "POST", address, ""))
			panic("bug")
		})
	}()
	waitUntil(t, "the service has rolled back", func() bool { return payments.prepared() == 0 })
	payments.expectBalance(t, 100)

	expectError(t, orders.RunWith(ctx, "cancel", registered, orders.withdraw), context.Canceled)
	waitUntil(t, "the initiator has rolled back", func() bool { return orders.prepared() == 0 })
	orders.expectBalance(t, 100)
}

func TestCancellationDuringTheVoteOfAServiceRollsBackTheTransaction(t *testing.T) {
	request, cancel := context.WithCancel(background)
	defer cancel()
	cancelAtVote := func(r *http.Request) bool {
		if strings.HasSuffix(r.URL.Path, "/votes") {
			cancel()
		}
		return false
	}
	s := startService(t, vow.Config{Endpoints: lossyEndpoints(t, cancelAtVote)})

	// The caller has given up on the request, and commits nevertheless.
	err := s.RunWith(background, "java", registered, func(ctx context.Context) error {
		headers := map[string]string{"tx_xid": vow.XID(ctx)}
		in := vow.Incoming{
			Header:  func(name string) string { return headers[name] },
			Trusted: func() bool { return true },
		}
		_, _ = s.Serve(request, in, s.withdraw)
		return nil
	})
	expectCode(t, err, "VOW-2103")
	s.expectBalance(t, 100)
}

func TestRequestThatLooksIdempotentIsNotRepeated(t *testing.T) {
	s := startService(t, vow.Config{})
	var lost atomic.Int32
	address := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/lost" {
			lost.Add(1)
			panic(http.ErrAbortHandler)
		}
		if r.ContentLength != 0 || len(r.Header.Values("TX_XID")) != 1 || r.Header.Get("TX_XID") == "stale" {
			w.WriteHeader(http.StatusBadRequest)
		}
	}))

	call := func(ctx context.Context, method, path, body string) error {
		request := vow.Must(http.NewRequestWithContext(vow.Seata(ctx), method, address+path, strings.NewReader(body)))
		request.Header["TX_XID"] = []string{"stale"}
		request.Header.Set("Idempotency-Key", "4711")

		response, err := services.Do(request)
		if err == nil {
			response.Body.Close()
		}
		return err
	}

	for _, body := range []string{"", "lamp"} {
		err := s.RunWith(background, "reserve", registered, func(ctx context.Context) error {
			// The first call leaves an idle connection, which the second reuses.
			_ = call(ctx, "GET", "/", "")
			_ = call(ctx, "POST", "/lost", body)
			return nil
		})
		expectCode(t, err, "VOW-5021")
		expect(t, "the number of requests", lost.Swap(0), 1)
	}
}

const retryPolicy = `{"methodConfig": [{"name": [{}], "retryPolicy": {"maxAttempts": 3, "initialBackoff": "0.001s",
	"maxBackoff": "0.001s", "backoffMultiplier": 1, "retryableStatusCodes": ["UNAVAILABLE"]}}]}`

func TestGRPCInRegisteredTransactions(t *testing.T) {
	gateway, inventory := startService(t, vow.Config{}), startService(t, vow.Config{})

	// Like a Seata service, the inventory reads only tx_xid.
	join := vowgrpc.UnaryServerInterceptor(inventory.Client, vowgrpc.ServerOptions{Trusted: trustAll})
	joinByXID := func(ctx context.Context, in any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		xid := metadata.MD{"tx_xid": metadata.ValueFromIncomingContext(ctx, "tx_xid")}
		return join(metadata.NewIncomingContext(ctx, xid), in, info, next)
	}

	var requests atomic.Int32
	failures := map[string]error{
		"missing":     status.Error(codes.NotFound, "no such item"),
		"unavailable": status.Error(codes.Unavailable, "try again"),
	}
	reserve, _ := serveGRPC(t, grpc.UnaryInterceptor(joinByXID),
		grpc.WithUnaryInterceptor(vowgrpc.UnaryClientInterceptor(vowgrpc.ClientOptions{Seata: true})),
		func(ctx context.Context, scenario string) error {
			requests.Add(1)
			return errors.Join(inventory.withdraw(ctx), failures[scenario])
		}, grpc.WithDefaultServiceConfig(retryPolicy))

	options := vowgrpc.ServerOptions{Mode: vow.Required, Registered: true}
	order, _ := serveGRPC(t, grpc.UnaryInterceptor(vowgrpc.UnaryServerInterceptor(gateway.Client, options)),
		grpc.EmptyDialOption{}, func(ctx context.Context, scenario string) error {
			ctx = metadata.AppendToOutgoingContext(ctx, "tx_xid", "stale")
			_ = reserve(ctx, scenario, vowgrpc.Expect(codes.NotFound))
			return gateway.withdraw(ctx)
		})

	for _, scenario := range []string{"available", "missing", "unavailable"} {
		expect(t, "the success of "+scenario, order(background, scenario) == nil, failures[scenario] == nil)
		expect(t, "the number of requests for "+scenario, requests.Swap(0), 1)
		gateway.expectBalance(t, 90)
		inventory.expectBalance(t, 90)
	}
}
