// Package vowgrpc extends Vow's transactions over unary gRPC calls. The transaction travels in metadata, so
// the .proto file needs no change. Streams do not take part.
package vowgrpc

import (
	"cmp"
	"context"
	"crypto/subtle"
	"errors"
	"log/slog"
	"net/http"
	"slices"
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

// ClientOptions configures [UnaryClientInterceptor].
type ClientOptions struct {
	Mandatory bool // makes a call without a transaction fail, which reveals a lost context
	Seata     bool // the service uses Seata's client; to mark a single call, use [vow.Seata]
}

// UnaryClientInterceptor adds each call to the transaction in its context. Install it only on connections to
// services that take part. Calls without a transaction pass unchanged.
//
// After an error that the caller does not [Expect], the transaction cannot commit. The error is a [*vow.Error],
// for which [status.Code] still works. In a registered transaction, the connection's retry policy does not apply.
func UnaryClientInterceptor(o ClientOptions) grpc.UnaryClientInterceptor {
	return func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn,
		invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
		if vow.XID(ctx) == "" && !o.Mandatory {
			return invoke(ctx, method, request, reply, conn, options...)
		}

		if o.Seata {
			ctx = vow.Seata(ctx)
		}
		if vow.IsRegistered(ctx) {
			// gRPC cannot repeat a request that it has not buffered.
			options = append(slices.Clip(options), grpc.MaxRetryRPCBufferSize(0))
		}

		var expected error
		isSent := false
		err := vow.Call(ctx, method, func(ctx context.Context, headers map[string]string) (map[string]string, error) {
			isSent = true
			var trailer metadata.MD
			options := append([]grpc.CallOption{grpc.Trailer(&trailer)}, options...)
			err := invoke(withHeaders(ctx, headers), method, request, reply, conn, options...)

			branches := value(trailer, vow.BranchesHeader)
			if err != nil && !(isExpected(err, options) && vow.IsRolledBack(ctx, branches)) {
				return nil, describe(err, trailer)
			}
			expected = err
			return headersOf(trailer), nil
		})

		// Late work leaves its transaction once that has committed; see vow.Config.DeferLateWork.
		if !isSent && vow.XID(ctx) == "" && !o.Mandatory {
			return invoke(ctx, method, request, reply, conn, options...)
		}
		return cmp.Or(err, expected)
	}
}

type expectation struct {
	grpc.EmptyCallOption
	codes []codes.Code
}

// Expect returns an option for a call whose caller handles these codes, such as NotFound. If the service has
// rolled back the request and responds with one of them, the transaction can still commit.
func Expect(expected ...codes.Code) grpc.CallOption { return expectation{codes: expected} }

func isExpected(err error, options []grpc.CallOption) bool {
	return slices.ContainsFunc(options, func(option grpc.CallOption) bool {
		e, _ := option.(expectation)
		return slices.Contains(e.codes, status.Code(err))
	})
}

// withHeaders adds the SDK's headers to the outgoing metadata. The application's own trace takes precedence.
func withHeaders(ctx context.Context, headers map[string]string) context.Context {
	outgoing, _ := metadata.FromOutgoingContext(ctx)
	outgoing = outgoing.Copy()
	outgoing.Delete(vow.XIDHeader)

	for name, value := range headers {
		if name != "traceparent" || outgoing.Get(name) == nil {
			outgoing.Set(name, value)
		}
	}
	return metadata.NewOutgoingContext(ctx, outgoing)
}

func value(md metadata.MD, key string) string { return strings.Join(md.Get(key), ",") }

func headersOf(md metadata.MD) map[string]string {
	headers := map[string]string{}
	for key := range md {
		headers[key] = value(md, key)
	}
	return headers
}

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

// ServerOptions configures [UnaryServerInterceptor]. Its fields are those of [vow.ServeOptions].
type ServerOptions struct {
	Trusted    func(context.Context) bool // nil trusts no caller
	Mode       vow.Mode
	Share      vow.SharePolicy
	Calls      vow.CallMode
	Registered bool
}

// TrustMetadata returns a predicate for ServerOptions.Trusted that accepts the calls whose metadata has the secret
// under the key. An empty secret, as from an unset variable, trusts nobody.
func TrustMetadata(key, secret string) func(context.Context) bool {
	return func(ctx context.Context) bool {
		incoming, _ := metadata.FromIncomingContext(ctx)
		return secret != "" && subtle.ConstantTimeCompare([]byte(value(incoming, key)), []byte(secret)) == 1
	}
}

// UnaryServerInterceptor runs each handler in the caller's transaction, and responds once the work is
// prepared and has voted. An error or a panic rolls the work back. The handler's own errors keep their
// status, unless they hide a transient failure.
//
// A call without a transaction passes through with a marked context, unless the mode says otherwise. It may
// come from an end user, so the message of a [vow.Error], which can name internal addresses, is only logged.
func UnaryServerInterceptor(client *vow.Client, o ServerOptions) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
		incoming, _ := metadata.FromIncomingContext(ctx)
		in := vow.Incoming{
			Name:       info.FullMethod,
			Header:     func(name string) string { return value(incoming, name) },
			Trusted:    func() bool { return o.Trusted != nil && o.Trusted(ctx) },
			Share:      o.Share,
			Unused:     vow.WarnIfUnused,
			RunOptions: vow.RunOptions{Mode: o.Mode, Calls: o.Calls, Registered: o.Registered},
		}

		var reply any
		var own error
		headers, err := client.Serve(ctx, in, func(ctx context.Context) error {
			reply, own = handler(ctx, request)
			if isRejection(own) {
				return serviceError{own, &vow.Problem{Status: http.StatusBadRequest}}
			}
			return own
		})

		if headers != nil {
			if err := grpc.SetTrailer(ctx, metadata.New(headers)); err != nil {
				return nil, err
			}
		}
		if err != nil {
			mayBeEndUser := !in.HasTransaction()
			return nil, respondWithError(ctx, err, own, mayBeEndUser)
		}
		return reply, nil
	}
}

// rejections are the codes that correspond to a final 4xx status of HTTP.
var rejections = []codes.Code{
	codes.InvalidArgument, codes.NotFound, codes.AlreadyExists, codes.PermissionDenied,
	codes.FailedPrecondition, codes.Aborted, codes.OutOfRange, codes.Unauthenticated,
}

// isRejection reports whether a handler has chosen to reject its request, and does not just pass on a failure.
func isRejection(err error) bool {
	return slices.Contains(rejections, status.Code(err)) && !errors.As(err, new(*vow.Error))
}

var statusCodes = map[int]codes.Code{
	http.StatusBadRequest:          codes.InvalidArgument,
	http.StatusForbidden:           codes.PermissionDenied,
	http.StatusConflict:            codes.Aborted,
	http.StatusInternalServerError: codes.Internal,
	http.StatusServiceUnavailable:  codes.Unavailable,
}

// respondWithError sets the trailers for the failure of a request, and returns its status. own is the handler's
// error, if any.
func respondWithError(ctx context.Context, err, own error, mayBeEndUser bool) error {
	p := vow.ProblemOf(ctx, err)
	code := cmp.Or(statusCodes[p.Status], codes.FailedPrecondition)
	isFromApplication := !errors.As(err, new(*vow.Error))

	// A caller without a transaction must neither see internal details nor repeat a request that may have
	// committed.
	if mayBeEndUser && !isFromApplication && p.Redact(err) {
		slog.ErrorContext(ctx, "the handler failed", "error", err)
	}
	if mayBeEndUser && errors.Is(err, vow.ErrOutcomeUnknown) {
		p.Retryable = false
		code = codes.Unknown
	}

	trailer := metadata.Pairs(
		retryableKey, strconv.FormatBool(p.Retryable),
		codeKey, p.Code,
		remedyKey, clip(p.Remedy))
	_ = grpc.SetTrailer(ctx, trailer) // without it, the caller judges by the status

	if isFromApplication || (isRejection(own) && !p.Retryable) {
		return cmp.Or(own, err)
	}
	return status.Error(code, clip(p.Detail))
}

// clip shortens a text, because some clients reject more than 8 KiB of metadata.
func clip(text string) string { return strings.ToValidUTF8(text[:min(len(text), 1500)], "") }
