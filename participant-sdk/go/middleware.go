package vow

import (
	"bytes"
	"cmp"
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"reflect"
	"strings"
	"time"

	"vow.invalid/vow/internal/callstack"
	"vow.invalid/vow/internal/errs"
)

// ServeOptions configures the middleware of a server or a route. The zero value of a field selects its default.
type ServeOptions struct {
	// Trusted reports whether the sender of a request may attach a transaction to it. Authenticate the calling
	// service here, because a forged transaction can hold row locks until its deadline. Other senders receive
	// 403. If Trusted is nil, no caller is trusted.
	Trusted func(*http.Request) bool

	// Mode selects what happens to a request without a transaction; Supports by default.
	Mode Mode
	// IsFailure reports whether a response with the status 2xx is a failure, such as {"code": 500}. The request then
	// rolls back, and the caller learns that, although the response keeps its status and body. GraphQL responses with
	// errors and failed tRPC batches need no predicate. It must not change or keep its arguments.
	IsFailure func(status int, header http.Header, body []byte) bool
	// Share overrides whether the service continues the database transaction of an earlier call. By default, the caller
	// decides; see [SharedCalls].
	Share SharePolicy
	// AllowUnused accepts a successful POST, PUT, PATCH or DELETE that uses no database and calls no service.
	AllowUnused bool
	// MaxBody limits the bytes of a response in a transaction, and of a request that is retried or forwarded; 16 MiB.
	MaxBody int

	Timeout     time.Duration // of a transaction that the route begins; 60 s
	MaxAttempts int           // of a transaction that the route begins; 1
	Calls       CallMode      // of a transaction that the route begins; SingleCalls
	Registered  bool          // lets Seata's clients join a transaction that the route begins; see RunOptions
}

// TrustHeader returns a predicate for ServeOptions.Trusted that accepts the requests whose header has the secret.
// An empty secret, as from an unset variable, trusts nobody.
func TrustHeader(name, secret string) func(*http.Request) bool {
	return func(r *http.Request) bool {
		return secret != "" && subtle.ConstantTimeCompare([]byte(r.Header.Get(name)), []byte(secret)) == 1
	}
}

// notExpectable is the value of the header vow-failed after which the caller cannot commit.
const notExpectable = "0"

// Middleware returns a wrapper that runs handlers in their caller's transaction. It holds back the response until
// the work is prepared and has voted, so the handler cannot stream. A status other than 2xx, even after a write,
// or a panic rolls the work back. So does a failure with the status 2xx; see ServeOptions.IsFailure. If the handler
// is a proxy, the branches in its response join those of this service.
//
// If another instance of the service has the branch of a shared call, the middleware forwards the request to it.
//
// A request without a transaction passes through with a marked context, unless the mode says otherwise. A route
// in the mode [Required] commits if its status is below 400, and then responds.
//
// Wrap the whole server once. To give a route other options, wrap it again; it needs no second predicate.
//
// The status must be known when the handler returns. Gin and Echo render errors later, so they need the packages
// vowgin and vowecho. Under echo.WrapMiddleware, each request in a transaction fails before its handler runs.
func (c *Client) Middleware(options ServeOptions) func(http.Handler) http.Handler {
	options.MaxBody = cmp.Or(options.MaxBody, defaultMaxBody)

	return func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			e := &exchange{options: options, next: next, w: w, r: r}
			e.run(c)
		})
	}
}

// exchange is one request in the middleware.
type exchange struct {
	options ServeOptions
	next    http.Handler
	w       http.ResponseWriter
	r       *http.Request

	body     []byte        // the request's body; nil unless it is kept for retries
	held     *heldResponse // of the latest attempt; nil unless the handler ran in a transaction
	isCalled bool          // this middleware has joined a caller's transaction, and so responds for the service
}

// run serves the request in this process, or forwards it.
func (e *exchange) run(c *Client) {
	in := e.describe()
	if in.HasTransaction() {
		in.instance = c.instanceOf(e.r)
		e.w.Header().Set("Cache-Control", "no-store")
	}

	if f := c.findHolder(e.r, in); f != nil {
		e.respond(nil, f.relay(e.w, e.options.MaxBody))
		return
	}

	// After a panic, outer middleware writes the response, and may give it the status 200.
	hasReturned := false
	defer func() {
		if !hasReturned && e.isCalled {
			e.w.Header().Set(failedHeader, notExpectable)
		}
	}()

	headers, err := c.Serve(e.r.Context(), in, e.handle)
	hasReturned = true
	e.respond(headers, err)
}

func (e *exchange) describe() Incoming {
	o, r := e.options, e.r
	in := Incoming{
		Name:    r.Method + " " + r.URL.Path,
		Header:  headerOf(r.Header),
		Trusted: func() bool { return o.Trusted != nil && o.Trusted(r) },
		Share:   o.Share,
		RunOptions: RunOptions{
			Mode: o.Mode, Timeout: o.Timeout, MaxAttempts: o.MaxAttempts, Calls: o.Calls, Registered: o.Registered,
		},
	}
	if o.AllowUnused || !isUnsafe(r.Method) {
		in.Unused = AllowUnused
	}
	return in
}

// handle runs the application's handler once.
func (e *exchange) handle(ctx context.Context) (err error) {
	r := e.r.WithContext(ctx)
	t := transactionOf(ctx)
	if t == nil {
		e.next.ServeHTTP(e.w, r)
		return nil
	}
	if isEchoMiddleware(e.w) {
		return errs.ErrorsRenderedLater.With(t.name)
	}

	// Inner middleware must not compress the body, which may describe a failure.
	r.Header = r.Header.Clone()
	r.Header.Del("Accept-Encoding")

	isInitiator := t.initiator != nil
	e.isCalled = !isInitiator && t != transactionOf(e.r.Context())
	if isInitiator && e.options.MaxAttempts > 1 {
		if err := e.keepBody(t); err != nil {
			return err
		}
		r.Body = io.NopCloser(bytes.NewReader(e.body))
	}

	// A redirect is a success for an end user, but fails a call.
	held := &heldResponse{name: t.name, header: e.w.Header().Clone(), limit: e.options.MaxBody, isFailure: e.options.IsFailure}
	held.firstFailure = http.StatusMultipleChoices
	if isInitiator {
		held.firstFailure = http.StatusBadRequest
	}

	// Take the relayed branches even after a panic, with which a reverse proxy reports a broken response.
	defer func() { err = cmp.Or(err, t.addRelayed(ctx, held.header)) }()

	e.held = held
	e.next.ServeHTTP(held, r)
	held.WriteHeader(http.StatusOK) // unless the handler has set a status

	if t.hasMarkedFailure() {
		held.MarkFailed()
	}
	return held.failure()
}

// isEchoMiddleware reports whether echo.WrapMiddleware has called the middleware with this writer. Echo renders
// a handler's error only after all middleware has returned, so that error would pass for an empty success.
func isEchoMiddleware(w http.ResponseWriter) bool {
	const module = "github.com/labstack/echo"

	writer := reflect.TypeOf(w)
	if writer == nil || writer.Kind() != reflect.Pointer || !strings.HasPrefix(writer.Elem().PkgPath(), module) {
		wrapper, ok := w.(interface{ Unwrap() http.ResponseWriter })
		return ok && isEchoMiddleware(wrapper.Unwrap())
	}

	// echo.WrapHandler passes the same writer to an ordinary handler, so only the stack tells the two apart.
	for frame := range callstack.Frames() {
		if strings.Contains(frame.File, module) {
			return strings.Contains(frame.Function, ".WrapMiddleware.")
		}
	}
	return false
}

// keepBody reads the request's body during the first attempt.
func (e *exchange) keepBody(t *transaction) (err error) {
	if e.body != nil || e.r.Body == nil {
		return nil
	}

	limit := e.options.MaxBody
	e.body, err = io.ReadAll(io.LimitReader(e.r.Body, int64(limit)+1))
	if len(e.body) > limit {
		return errs.BodyTooLarge.With(t.name, limit)
	}
	return err
}

// respond sends the handler's response with the headers from Serve, or the error that replaces it.
func (e *exchange) respond(headers map[string]string, err error) {
	if err != nil && (e.held == nil || !e.held.explains(err)) {
		WriteError(e.w, e.r, err)
		return
	}
	if e.held == nil {
		return
	}
	if !e.isCalled {
		e.held.send(e.w, nil)
		return
	}

	// A caller of release 0.2.0 would take a 2xx with branches for a success.
	own := map[string]string{"Cache-Control": "no-store"}
	maps.Copy(own, headers)
	if errors.Is(err, errMarkedFailure) {
		own[failedHeader] = cmp.Or(headers[BranchesHeader], notExpectable)
		delete(own, BranchesHeader)
	}
	e.held.send(e.w, own)
}

// addRelayed adds the work of a response that the handler has relayed.
func (t *transaction) addRelayed(ctx context.Context, header http.Header) error {
	if header.Values(BranchesHeader) == nil && header.Values(failedHeader) == nil {
		return nil
	}

	// A relayed failure fails this request too, so its branches do not matter.
	var work remoteWork
	var err error
	if header.Values(BranchesHeader) != nil {
		source, value := "the service behind "+t.name, headerOf(header)
		work, err = parseRemoteWork(source, value(BranchesHeader), value(resourcesHeader))
	}
	if err == nil {
		err = t.checkRelease(ctx, work, "a service behind this proxy", t.mode)
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.state == working { // a nested handler may outlive the transaction, which has then failed
		t.relayed = true
		t.addRemote(work)
	}
	return err
}

// hasMarkedFailure reports whether inner middleware has found its response to be a failure despite its status.
func (t *transaction) hasMarkedFailure() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return errors.Is(t.failure, errMarkedFailure)
}

// WriteError responds with the [ProblemOf] an error. Unlike [http.Error], it lets the caller retry after a
// deadlock or another transient failure. It prevents the commit, and logs the errors that the response does
// not describe. To choose the status, pass a [*Problem].
//
// A request that arrives without a transaction may come from an end user. Its response omits the message of an
// [Error], which can name internal addresses, and never invites a retry after [ErrOutcomeUnknown].
func WriteError(w http.ResponseWriter, r *http.Request, err error) {
	ctx := r.Context()
	log := slog.Default()
	if t := transactionOf(ctx); t != nil {
		err = t.classify(ctx, cmp.Or(err, errStatus))
		t.Fail(err) // w ignores the status after a write
		log = t.process.log.With("name", t.name, "xid", t.xid)
	}

	p := ProblemOf(ctx, err)
	described := p.Code != "" || chosenProblem(err) != nil

	mayBeEndUser := !Incoming{Header: headerOf(r.Header)}.HasTransaction()
	if mayBeEndUser && p.Redact(err) {
		described = false
	}
	if !described {
		log.ErrorContext(ctx, "the handler failed", "error", err)
	}

	w.Header().Set("Content-Type", "application/problem+json")
	if p.Status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	w.WriteHeader(p.Status)
	_ = json.NewEncoder(w).Encode(p) // a caller without the response rolls back
}

// Redact makes the [ProblemOf] err suitable for an end user, and reports whether it has omitted the message,
// which the caller should then log. The remedy of a misuse remains, for the developer. Only the adapters of
// protocols use this method.
func (p *Problem) Redact(err error) bool {
	if chosenProblem(err) != nil || p.Code == errs.CodeMissingContext {
		return false
	}

	p.Detail = "the handler failed"
	if !errors.Is(err, ErrMisuse) {
		p.Remedy = ""
	}

	if errs.OutcomeOf(err) == Unknown {
		p.Status = http.StatusInternalServerError
		p.Title = http.StatusText(p.Status)
		p.Detail = "the request may have taken effect"
		p.Retryable = false
	}
	return true
}
