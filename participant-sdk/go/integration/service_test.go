package integration

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"vow.invalid/vow"
)

// callWith runs a transaction whose only work is a call without a protocol.
func callWith(caller service, serve func(header func(string) string) (string, error)) error {
	return caller.RunWith(background, "call", vow.RunOptions{MaxAttempts: 1}, func(ctx context.Context) error {
		return vow.Call(ctx, "the service", func(headers map[string]string) (string, error) {
			return serve(func(name string) string { return headers[name] })
		})
	})
}

func TestServiceCancelledBetweenPrepareAndVoteRollsBack(t *testing.T) {
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	s := startService(t, vow.Config{Tracer: on("end vow.prepare", cancel)})
	expectError(t, callWith(startService(t, vow.Config{}), func(header func(string) string) (string, error) {
		branches, err := s.Serve(ctx, "withdraw", header, s.withdraw)
		expectError(t, err, context.Canceled)
		s.expectBalance(t, 100)
		return branches, err
	}), vow.ErrRolledBack)
}

func TestPanicInAHandlerRollsBackBothServices(t *testing.T) {
	orders, payments := startService(t, vow.Config{}), startService(t, vow.Config{})
	server := httptest.NewServer(payments.Middleware(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		vow.Must(payments.db.Exec(r.Context(), withdraw))
		panic(http.ErrAbortHandler)
	})))
	defer server.Close()
	err := orders.RunWith(background, "ignore", vow.RunOptions{MaxAttempts: 1}, func(ctx context.Context) error {
		_, _ = services.Do(vow.Must(http.NewRequestWithContext(ctx, "POST", server.URL, nil)))
		return orders.withdraw(ctx)
	})
	expectCode(t, err, "VOW-5021")
	orders.expectBalance(t, 100)
	payments.expectBalance(t, 100)
}

func TestOpenTelemetryHasOneTraceAcrossServices(t *testing.T) {
	recorder := tracetest.NewSpanRecorder()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder))
	config := vow.Config{Tracer: otelTracer{provider.Tracer("vow")}}
	orders, payments := startService(t, config), startService(t, config)
	server := httptest.NewServer(paymentsHandler(payments.Client, payments.db))
	defer server.Close()
	expectError(t, placeOrder(background, orders.Client, orders.db, server.URL), nil)

	spans, outcomes := recorder.Ended(), []string{}
	for _, span := range spans {
		expect(t, "the trace of "+span.Name(), span.SpanContext().TraceID(), spans[0].SpanContext().TraceID())
		attributes := attribute.NewSet(span.Attributes()...)
		outcome, _ := attributes.Value("vow.outcome")
		outcomes = append(outcomes, span.Name()+" "+outcome.AsString())
	}
	slices.Sort(outcomes)
	want := []string{"vow.attempt committed", "vow.decision committed", "vow.phase_two committed",
		"vow.phase_two committed", "vow.prepare prepared", "vow.prepare prepared", "vow.serve prepared",
		"vow.transaction committed"}
	if !slices.Equal(outcomes, want) {
		t.Fatalf("the spans are %q, want %q", outcomes, want)
	}
}

func TestPanickingTracerDoesNotAffectTheOutcome(t *testing.T) {
	for _, event := range []string{"begin vow.decision", "end vow.decision"} {
		s := startService(t, vow.Config{Tracer: on(event, func() { panic("bug") })})
		expectError(t, s.Run(background, "withdraw", s.withdraw), nil)
		s.expectBalance(t, 90)
	}
}

// rpcService uses the health protocol, so that the tests need no generated code.
type rpcService struct {
	health.UnimplementedHealthServer
	handle func(ctx context.Context, scenario string) error
}

func (s rpcService) Check(ctx context.Context, r *health.HealthCheckRequest) (*health.HealthCheckResponse, error) {
	return &health.HealthCheckResponse{}, s.handle(ctx, r.Service)
}

func TestGRPC(t *testing.T) {
	orders, payments := startService(t, vow.Config{}), startService(t, vow.Config{})
	var conflicts atomic.Int32
	serverOption, dialOption := grpcOptions(payments.Client)
	server := grpc.NewServer(serverOption)
	defer server.Stop()
	health.RegisterHealthServer(server, rpcService{handle: func(ctx context.Context, scenario string) error {
		err := payments.withdraw(ctx)
		if scenario == "decline" {
			return status.Error(codes.Aborted, "declined") // the trailer overrides this retryable status
		}
		if scenario == "conflict" && conflicts.Add(1) == 1 {
			_, err = payments.db.Exec(ctx, "DO $$ BEGIN RAISE serialization_failure; END $$")
		}
		return err
	}})
	listener := vow.Must(net.Listen("tcp", "127.0.0.1:0"))
	go server.Serve(listener)
	conn := vow.Must(grpc.NewClient(listener.Addr().String(), dialOption, grpc.WithNoProxy(),
		grpc.WithTransportCredentials(insecure.NewCredentials())))
	defer conn.Close()
	var trailer metadata.MD
	call := func(ctx context.Context, scenario string) error {
		request := &health.HealthCheckRequest{Service: scenario}
		_, err := health.NewHealthClient(conn).Check(ctx, request, grpc.Trailer(&trailer))
		return err
	}
	run := func(scenario string, wantAttempts, wantBalance int) error {
		t.Helper()
		attempts := 0
		err := orders.RunWith(background, scenario, vow.RunOptions{MaxAttempts: 2}, func(ctx context.Context) error {
			attempts++
			return errors.Join(orders.withdraw(ctx), call(ctx, scenario))
		})
		expect(t, "the number of attempts", attempts, wantAttempts)
		orders.expectBalance(t, wantBalance)
		payments.expectBalance(t, wantBalance)
		return err
	}

	expectError(t, run("commit", 1, 90), nil)
	expectError(t, run("conflict", 2, 80), nil)
	err := run("decline", 1, 80)
	expectCode(t, err, "VOW-5020")
	expect(t, "the status", status.Code(err), codes.Aborted)

	expect(t, "the status without a transaction", status.Code(call(background, "commit")), codes.InvalidArgument)
	expect(t, "vow-code", trailer["vow-code"][0], "VOW-5008")
	expect(t, "vow-retryable", trailer["vow-retryable"][0], "false")
	expect(t, "the presence of a remedy", trailer["vow-remedy-bin"][0] != "", true)

	server.Stop()
	expectCode(t, run("unreachable", 2, 80), "VOW-5021")
}
