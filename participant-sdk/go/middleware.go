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
	"runtime"
	"strings"
	"time"

	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/wire"
)

// ServeOptions configures the middleware of a server or a route. The zero value of a field selects its default.
type ServeOptions struct {
	// Trusted reports whether the sender of a request may attach a transaction to it. Authenticate the calling
	// service here, because a forged transaction can hold row locks until its deadline. Other senders receive
	// 403. If Trusted is nil, no caller is trusted.
	Trusted func(*http.Request) bool

	// Mode selects what happens to a request without a transaction; Supports by default.
	Mode Mode
	// Share lets the calls of one transaction continue one database transaction, so that they see each other's
	// writes. All of them must reach the same process; see Transport.StickyHosts.
	Share bool
	// AllowUnused accepts a successful POST, PUT, PATCH or DELETE that uses no database and calls no service.
	AllowUnused bool
	// MaxBody limits the bytes of a response in a transaction, and of a request that may be retried; 16 MiB.
	MaxBody int

	Timeout     time.Duration // of a transaction that the route begins; 60 s
	MaxAttempts int           // of a transaction that the route begins; 1
	Registered  bool          // lets Seata's clients join a transaction that the route begins; see RunOptions
}

// TrustHeader returns a predicate for ServeOptions.Trusted that accepts the requests whose header has the secret.
// An empty secret, as from an unset variable, trusts nobody.
func TrustHeader(name, secret string) func(*http.Request) bool {
	return func(r *http.Request) bool {
		return secret != "" && subtle.ConstantTimeCompare([]byte(r.Header.Get(name)), []byte(secret)) == 1
	}
}

var errStatus = errors.New("the handler responded with a failure")

// Middleware returns a wrapper that runs handlers in their caller's transaction. It holds back the response until
// the work is prepared and has voted, so the handler cannot stream. A status other than 2xx, even after a write,
// or a panic rolls the work back. If the handler is a proxy, the branches in its response join those of this
// service.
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
			branches, err := c.Serve(r.Context(), e.describe(), e.handle)
			e.respond(branches, err)
		})
	}
}

// exchange is one request in the middleware.
type exchange struct {
	options ServeOptions
	next    http.Handler
	w       http.ResponseWriter
	r       *http.Request

	body []byte        // the request's body; nil unless it is kept for retries
	held *heldResponse // of the latest attempt; nil unless the handler ran in a transaction
}

func (e *exchange) describe() Incoming {
	o, r := e.options, e.r
	in := Incoming{
		Name:       r.Method + " " + r.URL.Path,
		Header:     headerOf(r),
		Trusted:    func() bool { return o.Trusted != nil && o.Trusted(r) },
		Share:      o.Share,
		RunOptions: RunOptions{Mode: o.Mode, Timeout: o.Timeout, MaxAttempts: o.MaxAttempts, Registered: o.Registered},
	}
	if o.AllowUnused || !isUnsafe(r.Method) {
		in.Unused = AllowUnused
	}
	return in
}

// headerOf returns a function that joins all values of a request's header. An empty first one must not hide a
// context, which a proxy would pass on.
func headerOf(r *http.Request) func(name string) string {
	return func(name string) string { return strings.Join(r.Header.Values(name), ",") }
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

	isInitiator := t.initiator != nil
	if isInitiator && e.options.MaxAttempts > 1 {
		if err := e.keepBody(t); err != nil {
			return err
		}
		r.Body = io.NopCloser(bytes.NewReader(e.body))
	}

	// A redirect is a success for an end user, but fails a call.
	held := &heldResponse{name: t.name, header: e.w.Header().Clone(), limit: e.options.MaxBody}
	held.firstFailure = http.StatusMultipleChoices
	if isInitiator {
		held.firstFailure = http.StatusBadRequest
	}

	// Take the relayed branches even after a panic, with which a reverse proxy reports a broken response.
	defer func() { err = cmp.Or(err, t.forward(held.header.Values(BranchesHeader))) }()

	e.held = held
	e.next.ServeHTTP(held, r)
	held.WriteHeader(http.StatusOK) // unless the handler has set a status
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
	var callers [64]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers[:])])
	for {
		frame, more := frames.Next()
		if strings.Contains(frame.File, module) || !more {
			return strings.Contains(frame.Function, ".WrapMiddleware.")
		}
	}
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

// respond sends the handler's response, or the error that replaces it.
func (e *exchange) respond(branches string, err error) {
	if err != nil && (e.held == nil || !e.held.explains(err)) {
		WriteError(e.w, e.r, err)
	} else if e.held != nil {
		e.held.send(e.w, branches)
	}
}

// forward adds the branches of a response that the handler has relayed.
func (t *transaction) forward(headers []string) error {
	if headers == nil {
		return nil
	}
	branches, valid := wire.ParseBranches(strings.Join(headers, ","))

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.state == working { // a nested handler may outlive the transaction, which has then failed
		t.relayed = true
		t.addRemote(branches)
	}

	if !valid {
		return errs.BadResponse.With(t.name + " relayed an invalid " + BranchesHeader + " header")
	}
	return nil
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

	mayBeEndUser := !Incoming{Header: headerOf(r)}.HasTransaction()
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

// heldResponse buffers a handler's response until its work has voted.
type heldResponse struct {
	name         string
	firstFailure int // the lowest status that rolls back
	limit        int

	header http.Header
	status int
	failed bool // any status, not only the first, was a failure
	body   bytes.Buffer

	overflow error // the body is incomplete
}

func (h *heldResponse) Header() http.Header { return h.header }

func (h *heldResponse) WriteHeader(status int) {
	if status < http.StatusOK {
		return // an informational status precedes the real one
	}
	h.status = cmp.Or(h.status, status)
	h.failed = h.failed || status >= h.firstFailure
}

func (h *heldResponse) Write(data []byte) (int, error) {
	h.WriteHeader(http.StatusOK)

	if h.overflow == nil && h.body.Len()+len(data) > h.limit {
		h.overflow = errs.BodyTooLarge.With(h.name, h.limit)
	}
	if h.overflow != nil {
		return 0, h.overflow
	}
	return h.body.Write(data)
}

// failure returns nil if the response allows the commit. A status of the class 4xx yields its Problem.
func (h *heldResponse) failure() error {
	switch {
	case h.overflow != nil:
		return h.overflow
	case h.status/100 == 4:
		return CheckResponse(&http.Response{
			Status:     http.StatusText(h.status),
			StatusCode: h.status,
			Header:     h.header,
			Body:       io.NopCloser(bytes.NewReader(h.body.Bytes())),
		})
	case h.failed:
		return errStatus
	}
	return nil
}

// explains reports whether the handler's response can stand for the failure of its request. It cannot if it
// reports success, if it hides that a retry may succeed, or if it is a server error without the SDK's remedy.
func (h *heldResponse) explains(err error) bool {
	if h.status < h.firstFailure || h.overflow != nil {
		return false
	}
	if errors.As(err, new(handOverError)) {
		return false // the handler had returned before this failure
	}

	e := errs.As[*Error](err)
	if e == nil {
		return true
	}
	return !e.Retryable && e.Outcome == RolledBack && h.status < http.StatusInternalServerError
}

// send writes the response to w, with these branches instead of any that the handler has set.
func (h *heldResponse) send(w http.ResponseWriter, branches string) {
	clear(w.Header())
	maps.Copy(w.Header(), h.header)
	w.Header().Del(BranchesHeader)
	if branches != "" {
		w.Header().Set(BranchesHeader, branches)
	}

	// A client that follows a failed redirect would take the next response for the success of this request.
	if h.status >= h.firstFailure && h.status < http.StatusBadRequest {
		w.Header().Del("Location")
	}

	w.WriteHeader(h.status)
	_, _ = h.body.WriteTo(w) // a caller without the response rolls back
}
