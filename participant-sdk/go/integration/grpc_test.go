package integration

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"vow.invalid/vow"
	"vow.invalid/vow/vowgrpc"
)

// rpcService uses the health protocol, so that the tests need no generated code.
type rpcService struct {
	health.UnimplementedHealthServer
	handle func(ctx context.Context, scenario string) error
}

func (s rpcService) Check(ctx context.Context, r *health.HealthCheckRequest) (*health.HealthCheckResponse, error) {
	return &health.HealthCheckResponse{}, s.handle(ctx, r.Service)
}

type rpcCall func(ctx context.Context, scenario string, options ...grpc.CallOption) error

func serveGRPC(t *testing.T, serverOption grpc.ServerOption, dialOption grpc.DialOption,
	handle func(ctx context.Context, scenario string) error, dialOptions ...grpc.DialOption,
) (call rpcCall, stop func()) {
	server := grpc.NewServer(serverOption)
	t.Cleanup(server.Stop)
	health.RegisterHealthServer(server, rpcService{handle: handle})
	listener := vow.Must(net.Listen("tcp", "127.0.0.1:0"))
	go server.Serve(listener)

	dialOptions = append(dialOptions, dialOption, grpc.WithNoProxy(),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	conn := vow.Must(grpc.NewClient(listener.Addr().String(), dialOptions...))
	t.Cleanup(func() { conn.Close() })

	return func(ctx context.Context, scenario string, options ...grpc.CallOption) error {
		_, err := health.NewHealthClient(conn).Check(ctx, &health.HealthCheckRequest{Service: scenario}, options...)
		return err
	}, server.Stop
}

func trustAll(context.Context) bool { return true }

func TestGRPC(t *testing.T) {
	var log logBuffer
	orders, payments := startService(t, vow.Config{}), startService(t, vow.Config{Logger: log.logger()})
	var conflicts atomic.Int32
	serverOption, dialOption := grpcOptions(payments.Client, trustAll)
	call, stop := serveGRPC(t, serverOption, dialOption, func(ctx context.Context, scenario string) error {
		if scenario == "unused" {
			return nil
		}
		err := payments.withdraw(ctx)
		if scenario == "decline" {
			return status.Error(codes.Aborted, "declined") // the trailer overrides this retryable status
		}
		if scenario == "conflict" && conflicts.Add(1) == 1 {
			_, _ = payments.db.Exec(ctx, serializationFailure)
			return status.Error(codes.NotFound, "hides the conflict")
		}
		return err
	})

	run := func(scenario string, wantAttempts, wantOrders, wantPayments int, expected ...codes.Code) error {
		t.Helper()
		attempts := 0
		err := orders.RunWith(background, scenario, twice, func(ctx context.Context) error {
			attempts++
			_ = call(ctx, scenario, vowgrpc.Expect(expected...))
			return orders.withdraw(ctx)
		})
		expect(t, "the number of attempts", attempts, wantAttempts)
		orders.expectBalance(t, wantOrders)
		payments.expectBalance(t, wantPayments)
		return err
	}

	expectError(t, run("commit", 1, 90, 90), nil)
	expectError(t, run("conflict", 2, 80, 80, codes.NotFound), nil)
	err := run("decline", 1, 80, 80, codes.NotFound)
	expectCode(t, err, "VOW-5020")
	expect(t, "the status", status.Code(err), codes.Aborted)
	expectError(t, run("decline", 1, 70, 80, codes.Aborted), nil)

	expectError(t, run("unused", 1, 60, 80), nil)
	expectError(t, run("unused", 1, 50, 80), nil)
	expect(t, "the number of warnings", log.count("VOW-5066"), 1)

	stop()
	expectCode(t, run("unreachable", 2, 50, 80), "VOW-5021")
}

func TestGRPCOptions(t *testing.T) {
	s := startService(t, vow.Config{})
	start := func(server vowgrpc.ServerOptions, client vowgrpc.ClientOptions) rpcCall {
		call, _ := serveGRPC(t, grpc.UnaryInterceptor(vowgrpc.UnaryServerInterceptor(s.Client, server)),
			grpc.WithUnaryInterceptor(vowgrpc.UnaryClientInterceptor(client)),
			func(ctx context.Context, _ string) error { return s.withdraw(ctx) })
		return call
	}
	callTwice := func(call rpcCall, options vow.RunOptions) error {
		return s.RunWith(background, "twice", options, func(ctx context.Context) error {
			return errors.Join(call(ctx, ""), call(ctx, ""))
		})
	}

	var trailer metadata.MD
	mandatory := start(vowgrpc.ServerOptions{Mode: vow.Mandatory}, vowgrpc.ClientOptions{})
	err := mandatory(background, "", grpc.Trailer(&trailer))
	expect(t, "the status without a transaction", status.Code(err), codes.InvalidArgument)
	expect(t, "vow-code", trailer["vow-code"][0], "VOW-5008")
	expect(t, "vow-retryable", trailer["vow-retryable"][0], "false")
	expect(t, "the presence of a remedy", trailer["vow-remedy-bin"][0] != "", true)
	expect(t, "the status of an untrusted caller", status.Code(callTwice(mandatory, once)), codes.PermissionDenied)

	shared := start(vowgrpc.ServerOptions{Trusted: trustAll}, vowgrpc.ClientOptions{Mandatory: true})
	expectCode(t, shared(background, ""), "VOW-5065")
	expectText(t, fmt.Sprint(callTwice(shared, once)), "VOW-5060")
	expectError(t, callTwice(shared, sharing), nil)
	s.expectBalance(t, 80)

	required := start(vowgrpc.ServerOptions{Mode: vow.Required}, vowgrpc.ClientOptions{})
	expectError(t, required(background, ""), nil)
	s.expectBalance(t, 70)
}

func TestGRPCHidesDetailsFromCallersWithoutATransaction(t *testing.T) {
	s := startService(t, vow.Config{})
	serverOption, dialOption := grpcOptions(s.Client, trustAll)
	call, _ := serveGRPC(t, serverOption, dialOption, func(_ context.Context, scenario string) error {
		if scenario == "decline" {
			return status.Error(codes.NotFound, "no such account")
		}
		return &vow.Error{Code: "VOW-5230", Message: "db.internal is down", Remedy: "start db.internal"}
	})

	var trailer metadata.MD
	err := call(background, "fail", grpc.Trailer(&trailer))
	expect(t, "the message", status.Convert(err).Message(), "the handler failed")
	expect(t, "vow-remedy-bin", trailer["vow-remedy-bin"][0], "")
	expect(t, "vow-code", trailer["vow-code"][0], "VOW-5230")

	err = call(background, "decline")
	expect(t, "the handler's own message", status.Convert(err).Message(), "no such account")

	err = s.RunWith(background, "call", once, func(ctx context.Context) error { return call(ctx, "fail") })
	message := expectCode(t, err, "VOW-5020").Message
	expect(t, "the presence of details in "+message, strings.Contains(message, "db.internal is down"), true)
}

func TestOnlyTheSecretIsTrusted(t *testing.T) {
	cases := []struct {
		secret, sent string
		isTrusted    bool
	}{{"secret", "secret", true}, {"secret", "secre", false}, {"secret", "", false}, {"", "", false}}

	for _, c := range cases {
		request := &http.Request{Header: http.Header{"X-Token": {c.sent}}}
		expect(t, fmt.Sprint("the header of ", c), vow.TrustHeader("x-token", c.secret)(request), c.isTrusted)

		ctx := metadata.NewIncomingContext(background, metadata.Pairs("x-token", c.sent))
		expect(t, fmt.Sprint("the metadata of ", c), vowgrpc.TrustMetadata("X-Token", c.secret)(ctx), c.isTrusted)
	}
}
