package integration

// docs/develop/go/README.md shows some declarations of this file; tests/clients/go_sdk checks that they are equal.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc"

	"vow.invalid/vow"
	"vow.invalid/vow/vowgrpc"
	"vow.invalid/vow/vowpgx"
)

// internal accepts transactions from this machine. In production, authenticate the calling service.
var internal = vow.ServeOptions{
	Trusted: func(r *http.Request) bool { return strings.HasPrefix(r.RemoteAddr, "127.0.0.1:") },
}

func paymentsHandler(client *vow.Client, db *vowpgx.Pool) http.Handler {
	return client.Middleware(internal)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := db.Exec(r.Context(), "UPDATE account SET balance = balance + 10 WHERE id = 1"); err != nil {
			vow.WriteError(w, r, err) // tells the caller whether to retry
		}
	}))
}

var services = &http.Client{Transport: &vow.Transport{Hosts: []string{"payments", "127.0.0.1"}}}

func placeOrder(ctx context.Context, client *vow.Client, db *vowpgx.Pool, paymentsURL string) error {
	options := vow.RunOptions{Timeout: 5 * time.Second}
	return client.RunWith(ctx, "place-order", options, func(ctx context.Context) error {
		if _, err := db.Exec(ctx, "UPDATE account SET balance = balance - 10 WHERE id = 1"); err != nil {
			return err
		}
		request, err := http.NewRequestWithContext(ctx, "POST", paymentsURL, nil)
		if err != nil {
			return err
		}
		response, err := services.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		return vow.CheckResponse(response) // a *vow.Problem, unless the status is 2xx
	})
}

func Example_services() {
	orders, payments := newService("orders", vow.Config{}), newService("payments", vow.Config{})
	defer orders.Close()
	defer payments.Close()
	server := httptest.NewServer(paymentsHandler(payments.Client, payments.db))
	defer server.Close()
	err := placeOrder(background, orders.Client, orders.db, server.URL)
	fmt.Println(err, orders.balance(), payments.balance())
	// Output: <nil> 90 110
}

func hasErrorCode(status int, header http.Header, body []byte) bool {
	var envelope struct{ Code int }
	return json.Unmarshal(body, &envelope) == nil && envelope.Code != 0
}

func chargeHandler(client *vow.Client, db *vowpgx.Pool) http.Handler {
	return client.Middleware(internal)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		tag, err := db.Exec(r.Context(), "UPDATE account SET balance = balance - 500 WHERE id = 1 AND balance >= 500")
		if err == nil && tag.RowsAffected() == 0 {
			err = &vow.Problem{Status: 402, Detail: "insufficient funds"} // vow.Refuse would yield 422
		}
		if err != nil {
			vow.WriteError(w, r, err)
		}
	}))
}

func ordersHandler(client *vow.Client, db *vowpgx.Pool, chargeURL string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := placeOrder(r.Context(), client, db, chargeURL); err != nil {
			vow.WriteError(w, r, err) // the end user receives 402 and "insufficient funds"
		}
	}
}

func grpcOptions(client *vow.Client, trusted func(context.Context) bool) (grpc.ServerOption, grpc.DialOption) {
	server := vowgrpc.UnaryServerInterceptor(client, vowgrpc.ServerOptions{Trusted: trusted})
	caller := vowgrpc.UnaryClientInterceptor(vowgrpc.ClientOptions{})
	return grpc.ChainUnaryInterceptor(server), grpc.WithChainUnaryInterceptor(caller)
}

type payment struct {
	Account int `json:"account"`
	Amount  int `json:"amount"`
}

func registerReservation(ctx context.Context, db *vowpgx.Pool) (*vow.Action[payment], error) {
	change := func(ctx context.Context, account, balance, reserved int) error {
		_, err := db.Exec(ctx, "UPDATE account SET balance = balance + $2, reserved = reserved + $3 WHERE id = $1",
			account, balance, reserved)
		return err
	}
	return vow.RegisterTCC(ctx, db, "reserve", vow.TCC[payment]{
		Try:     func(ctx context.Context, p *payment) error { return change(ctx, p.Account, -p.Amount, p.Amount) },
		Confirm: func(ctx context.Context, p payment) error { return change(ctx, p.Account, 0, -p.Amount) },
		Cancel:  func(ctx context.Context, p payment) error { return change(ctx, p.Account, p.Amount, -p.Amount) },
	})
}

func pay(ctx context.Context, client *vow.Client, reserve *vow.Action[payment]) error {
	return client.Run(ctx, "pay", func(ctx context.Context) error {
		return reserve.Try(ctx, &payment{Account: 1, Amount: 30})
	})
}

func Example_tcc() {
	s := newService("wallets", vow.Config{})
	defer s.Close()
	err := pay(background, s.Client, vow.Must(registerReservation(background, s.db)))
	fmt.Println(err, s.balance(), s.query("SELECT sum(reserved) FROM account"))
	// Output: <nil> 70 0
}

func registerCharge(ctx context.Context, db *vowpgx.Pool) error {
	charge := func(ctx context.Context, p payment) error {
		tag, err := db.Exec(ctx, "UPDATE account SET balance = balance - $2 WHERE id = $1 AND balance >= $2",
			p.Account, p.Amount)
		if err == nil && tag.RowsAffected() == 0 {
			return vow.Refuse("insufficient funds")
		}
		return err
	}
	refund := func(ctx context.Context, p payment) error {
		_, err := db.Exec(ctx, "UPDATE account SET balance = balance + $2 WHERE id = $1", p.Account, p.Amount)
		return err
	}
	return vow.RegisterStep(ctx, db, "charge", vow.StepWithoutOutput(charge, refund))
}

func registerPurchase(client *vow.Client) error {
	return vow.RegisterSaga(client, "purchase", func(saga *vow.Saga, p payment) (string, error) {
		if err := saga.Step("charge", vow.StepOptions{Call: "bank/charge", Input: p}, nil); err != nil {
			return "", err
		}
		var approved bool
		if err := saga.WaitFor("approval", vow.WaitOptions{Timeout: time.Hour}, &approved); err != nil {
			return "", err
		}
		if !approved {
			return "", errors.New("not approved") // compensates the charge
		}
		return "purchased", nil
	})
}

func purchase(ctx context.Context, client *vow.Client, order string, approved bool) (vow.SagaStatus, error) {
	saga, err := client.StartSaga(ctx, "purchase", payment{Account: 1, Amount: 30}, vow.SagaOptions{Key: order})
	if err != nil {
		return saga, err
	}
	if _, err := client.SignalSaga(ctx, saga.ID, "approval", approved); err != nil {
		return saga, err
	}
	return client.WaitForSaga(ctx, saga.ID)
}

func Example_saga() {
	s := newService("bank", vow.Config{})
	defer s.Close()
	fmt.Println(registerCharge(background, s.db), registerPurchase(s.Client))
	for _, approved := range []bool{true, false} {
		status, err := purchase(background, s.Client, uniqueName(), approved)
		fmt.Println(err, status.State, s.balance())
	}
	// Output:
	// <nil> <nil>
	// <nil> completed 70
	// <nil> compensated 70
}

func addInterest(ctx context.Context, client *vow.Client, db *vowpgx.Pool) error {
	lock, err := client.Lock(ctx, "interest", vow.LockOptions{Wait: 5 * time.Second})
	if err != nil {
		return err
	}
	defer lock.Unlock()
	return client.Run(ctx, "add-interest", func(ctx context.Context) error {
		if err := db.Fence(ctx, lock); err != nil {
			return err
		}
		_, err := db.Exec(ctx, "UPDATE account SET balance = balance + balance / 100")
		return err
	})
}

func Example_lock() {
	s := newService("savings", vow.Config{})
	defer s.Close()
	err := addInterest(background, s.Client, s.db)
	fmt.Println(err, s.balance())
	// Output: <nil> 101
}

type otelTracer struct{ tracer trace.Tracer }

func (o otelTracer) Start(ctx context.Context, name, traceparent string) (context.Context, vow.EndSpan) {
	ctx = propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier{"traceparent": traceparent})
	ctx, span := o.tracer.Start(ctx, name)
	return ctx, func(attributes map[string]string, failed bool) {
		for key, value := range attributes {
			span.SetAttributes(attribute.String(key, value))
		}
		if failed {
			span.SetStatus(codes.Error, "")
		}
		span.End()
	}
}

func (otelTracer) Traceparent(ctx context.Context) string {
	carrier := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, carrier)
	return carrier["traceparent"]
}

func totalBalance(ctx context.Context, client *vow.Client, east, west *vowpgx.Pool) (int, error) {
	const query = "SELECT sum(balance) FROM account"
	var inEast, inWest int
	err := client.Snapshot(ctx, []vow.Database{east, west}, func(ctx context.Context) error {
		if err := east.QueryRow(ctx, query).Scan(&inEast); err != nil {
			return err
		}
		return west.QueryRow(ctx, query).Scan(&inWest)
	})
	if err != nil {
		return 0, err
	}
	return inEast + inWest, nil
}
