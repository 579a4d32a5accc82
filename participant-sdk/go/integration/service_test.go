package integration

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"vow.invalid/vow"
)

// callWith runs a transaction whose only work is a call without a protocol.
func callWith(caller service, serve func(header func(string) string) (map[string]string, error)) error {
	return caller.RunWith(background, "call", vow.RunOptions{MaxAttempts: 1}, func(ctx context.Context) error {
		return vow.Call(ctx, "the service", func(_ context.Context, headers map[string]string) (map[string]string, error) {
			return serve(func(name string) string { return headers[name] })
		})
	})
}

func TestServiceCancelledBetweenPrepareAndVoteRollsBack(t *testing.T) {
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	s := startService(t, vow.Config{Tracer: on("end vow.prepare", cancel)})
	expectError(t, callWith(startService(t, vow.Config{}), func(header func(string) string) (map[string]string, error) {
		in := vow.Incoming{Name: "withdraw", Header: header, Trusted: func() bool { return true }}
		headers, err := s.Serve(ctx, in, s.withdraw)
		expectError(t, err, context.Canceled)
		s.expectBalance(t, 100)
		return headers, err
	}), vow.ErrRolledBack)
}

func TestPanicInAHandlerRollsBackBothServices(t *testing.T) {
	orders, payments := startService(t, vow.Config{}), startService(t, vow.Config{})
	address := payments.route(t, vow.ServeOptions{}, func(_ http.ResponseWriter, r *http.Request) {
		vow.Must(payments.db.Exec(r.Context(), withdraw))
		panic(http.ErrAbortHandler)
	})
	err := orders.RunWith(background, "ignore", vow.RunOptions{MaxAttempts: 1}, func(ctx context.Context) error {
		_, _ = services.Do(vow.Must(http.NewRequestWithContext(ctx, "POST", address, nil)))
		return orders.withdraw(ctx)
	})
	message := expectCode(t, err, "VOW-5021").Message
	expect(t, "the mention of attempts in "+message, strings.Contains(message, "attempts"), false)
	orders.expectBalance(t, 100)
	payments.expectBalance(t, 100)
}

func TestOpenTelemetryHasOneTraceAcrossServices(t *testing.T) {
	recorder := tracetest.NewSpanRecorder()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder))
	config := vow.Config{Tracer: otelTracer{provider.Tracer("vow")}}
	orders, payments := startService(t, config), startService(t, config)
	address := serve(t, paymentsHandler(payments.Client, payments.db))
	expectError(t, placeOrder(background, orders.Client, orders.db, address), nil)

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
