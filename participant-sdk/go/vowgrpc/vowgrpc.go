// Package vowgrpc extends Vow's transactions over unary gRPC calls. The transaction travels in metadata, so
// the .proto file needs no change. Streams do not take part.
package vowgrpc

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"vow.invalid/vow"
)

// The trailers of an error response. They distinguish it from a lost response with the same status.
const (
	retryableKey = "vow-retryable"
	codeKey      = "vow-code"
	remedyKey    = "vow-remedy-bin"
)

// UnaryClientInterceptor adds each call to the transaction in its context. Calls without a transaction pass
// unchanged.
//
// After an error, the transaction cannot commit. The error is a [*vow.Error], for which [status.Code] still
// works.
func UnaryClientInterceptor() grpc.UnaryClientInterceptor {
	return func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn,
		invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
		if vow.XID(ctx) == "" {
			return invoke(ctx, method, request, reply, conn, options...)
		}

		return vow.Call(ctx, method, func(headers map[string]string) (string, error) {
			var trailer metadata.MD
			options := append([]grpc.CallOption{grpc.Trailer(&trailer)}, options...)
			err := invoke(withHeaders(ctx, headers), method, request, reply, conn, options...)
			if err != nil {
				return "", describe(err, trailer)
			}
			return value(trailer, vow.BranchesHeader), nil
		})
	}
}

// withHeaders adds the SDK's headers to the outgoing metadata. The application's own take precedence, except
// for the transaction's context.
func withHeaders(ctx context.Context, headers map[string]string) context.Context {
	outgoing, _ := metadata.FromOutgoingContext(ctx)
	outgoing = outgoing.Copy()

	for name, value := range headers {
		if name == vow.ContextHeader || outgoing.Get(name) == nil {
			outgoing.Set(name, value)
		}
	}
	return metadata.NewOutgoingContext(ctx, outgoing)
}

func value(md metadata.MD, key string) string { return strings.Join(md.Get(key), ",") }

// serviceError is an error response: a status, and the same failure as a problem.
type serviceError struct {
	status  error
	problem *vow.Problem
}

func (e serviceError) Error() string   { return e.status.Error() }
func (e serviceError) Unwrap() []error { return []error{e.status, e.problem} }

// describe adds a problem to the error of a call, unless the response was lost.
func describe(err error, trailer metadata.MD) error {
	s := status.Convert(err)
	p := &vow.Problem{Detail: s.Message(), Code: value(trailer, codeKey), Remedy: value(trailer, remedyKey)}

	// Without the trailer, the status must tell whether the service has responded.
	retryable := value(trailer, retryableKey)
	switch {
	case retryable != "":
		p.Retryable = retryable == "true"
	case s.Code() == codes.Unavailable || s.Code() == codes.DeadlineExceeded:
		return err
	default:
		p.Retryable = s.Code() == codes.Aborted || s.Code() == codes.ResourceExhausted
	}
	return serviceError{err, p}
}

// UnaryServerInterceptor runs each handler in the caller's transaction, and responds once the work is
// prepared and has voted. An error or a panic rolls the work back. The handler's own errors keep their
// status.
//
// Calls without a transaction pass through. Their transactional work fails with VOW-5008.
func UnaryServerInterceptor(client *vow.Client) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
		incoming, _ := metadata.FromIncomingContext(ctx)
		header := func(name string) string { return value(incoming, name) }

		var reply any
		branches, err := client.Serve(ctx, info.FullMethod, header, func(ctx context.Context) (err error) {
			reply, err = handler(ctx, request)
			return err
		})
		if err != nil {
			return nil, respondWithError(ctx, err)
		}

		if branches == "" {
			return reply, nil
		}
		return reply, grpc.SetTrailer(ctx, metadata.Pairs(vow.BranchesHeader, branches))
	}
}

var statusCodes = map[int]codes.Code{
	http.StatusBadRequest:          codes.InvalidArgument,
	http.StatusConflict:            codes.Aborted,
	http.StatusInternalServerError: codes.Internal,
	http.StatusServiceUnavailable:  codes.Unavailable,
}

// respondWithError sets the trailers for an error, and returns its status.
func respondWithError(ctx context.Context, err error) error {
	p := vow.ProblemOf(ctx, err)
	trailer := metadata.Pairs(
		retryableKey, strconv.FormatBool(p.Retryable),
		codeKey, p.Code,
		remedyKey, clip(p.Remedy))
	_ = grpc.SetTrailer(ctx, trailer) // without it, the caller judges by the status

	if !errors.As(err, new(*vow.Error)) {
		return err
	}
	return status.Error(cmp.Or(statusCodes[p.Status], codes.FailedPrecondition), clip(p.Detail))
}

// clip shortens a text, because some clients reject more than 8 KiB of metadata.
func clip(text string) string { return strings.ToValidUTF8(text[:min(len(text), 1500)], "") }
