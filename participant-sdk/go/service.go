package vow

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/wire"
)

// The names of the headers that carry a transaction between services.
const (
	ContextHeader  = "vow-context"
	BranchesHeader = "vow-branches"
	XIDHeader      = "TX_XID" // the xid alone, as Seata's clients send and expect it
)

// Problem is the error response of a called service, in the form of RFC 9457.
type Problem struct {
	Status    int    `json:"status"`
	Title     string `json:"title"`
	Detail    string `json:"detail"`
	Code      string `json:"code,omitempty"`
	Remedy    string `json:"remedy,omitempty"`
	Retryable bool   `json:"retryable"` // the caller should retry in a new transaction
}

func (p *Problem) Error() string {
	if p.Code == errs.CodeMissingContext { // the call bypassed the SDK, so no Error shows the remedy
		return p.Code + ": " + p.Detail + "; " + p.Remedy
	}
	return p.Detail
}

// chosenProblem returns the response that this application has chosen for an error, or the final rejection by
// the application of a called service, or nil.
func chosenProblem(err error) *Problem {
	p := errs.As[*Problem](err)
	if refused := errs.As[*refusal](err); refused != nil {
		p = &Problem{Status: http.StatusUnprocessableEntity, Detail: refused.reason}
	}
	if p == nil || p.Status < http.StatusBadRequest {
		return nil
	}

	// An Error around the problem means that it is the response of a called service.
	e := errs.As[*Error](err)
	if e == nil {
		return p
	}
	isFinal := !e.Retryable && e.Outcome == RolledBack
	isFromApplication := p.Status < http.StatusInternalServerError && !strings.HasPrefix(p.Code, "VOW-")
	if !isFinal || !isFromApplication {
		return nil
	}
	return p
}

// ProblemOf returns the response for an error in the request whose context is ctx. A [*Problem] keeps its
// status, and so does a service's final rejection (4xx) in the error of [Client.Run]. [Refuse] yields 422.
// Any other error than an [Error] or a transient database error has the status 500 and no details, which may
// be confidential.
func ProblemOf(ctx context.Context, err error) *Problem {
	// Classify first, because a Problem may be the response of a called service, and not meant for this caller.
	if t := transactionOf(ctx); t != nil {
		err = t.classify(ctx, err)
	}

	if own := chosenProblem(err); own != nil {
		p := *own
		p.Title = cmp.Or(p.Title, http.StatusText(p.Status))
		return &p
	}

	p := &Problem{Status: http.StatusInternalServerError, Detail: "the handler failed"}
	if e := errs.As[*Error](err); e != nil {
		p.Status = statusOf(e)
		p.Detail = e.Message
		p.Code = e.Code
		p.Remedy = e.Remedy
		p.Retryable = e.Retryable || e.Outcome == Unknown
	}
	p.Title = http.StatusText(p.Status)
	return p
}

// statusOf returns the HTTP status for an error of the SDK.
func statusOf(e *Error) int {
	switch {
	case e.Code == errs.CodeMissingContext:
		return http.StatusBadRequest
	case e.Code == errs.CodeUntrustedCaller:
		return http.StatusForbidden
	case e.Is(ErrUnavailable) || e.Outcome == Unknown:
		return http.StatusServiceUnavailable
	case e.Retryable || e.Outcome == Committed || e.Is(ErrRolledBack):
		return http.StatusConflict
	}
	return http.StatusInternalServerError
}

// UnusedPolicy selects the result of a handler that succeeds in its caller's transaction without using a
// database or calling a service. Its work may be missing, or may have committed by itself.
type UnusedPolicy int

// The policies for unused handlers.
const (
	FailIfUnused UnusedPolicy = iota // for requests that are expected to write
	WarnIfUnused                     // for protocols that do not reveal whether a request writes
	AllowUnused
)

// Incoming describes a request to [Client.Serve].
type Incoming struct {
	Name    string
	Header  func(name string) string // returns a header by its lowercase name
	Trusted func() bool              // reports whether the caller may send a transaction; nil trusts nobody
	Share   bool                     // see ServeOptions.Share
	Unused  UnusedPolicy

	// RunOptions applies to a request without a transaction. Here, Mode is Supports by default, and MaxAttempts
	// is 1.
	RunOptions
}

// HasTransaction reports whether the request carries a transaction, even an invalid one. A request without one
// may come from an end user.
func (in Incoming) HasTransaction() bool { return in.Header(ContextHeader) != "" || in.xids() != nil }

// xids returns the distinct values of [XIDHeader]. It accepts a hyphen in the name, because many proxies drop a
// header with an underscore.
func (in Incoming) xids() (xids []string) {
	for value := range strings.SplitSeq(in.Header("tx_xid")+","+in.Header("tx-xid"), ",") {
		if xid := strings.TrimSpace(value); xid != "" {
			xids = append(xids, xid)
		}
	}
	return slices.Compact(xids)
}

// position is the place of a request in a transaction.
type position struct {
	xid     wire.XID
	path    uint64
	hasPath bool // false for a Seata caller, which sends only the xid
}

// position parses the headers of a request that has a transaction.
func (in Incoming) position() (position, error) {
	header, xids := in.Header(ContextHeader), in.xids()

	// Accept an xid alone only if it is registered, because a native commit would not list the work.
	if header == "" {
		x, valid := wire.ParseXID(xids[0])
		if !valid || !x.Registered() || len(xids) > 1 {
			return position{}, errs.UnregisteredXid.With(in.Name)
		}
		return position{xid: x}, nil
	}

	xid, path, valid := wire.ParseContext(header)
	if !valid {
		return position{}, errs.BadContext.With(in.Name)
	}
	if xids != nil && !slices.Equal(xids, []string{xid}) {
		return position{}, errs.ConflictingXids.With(in.Name)
	}
	x, _ := wire.ParseXID(xid)
	return position{xid: x, path: path, hasPath: true}, nil
}

// Serve runs fn in the transaction of a request over any protocol. [Client.Middleware] uses it for HTTP.
//
// If fn succeeds, Serve prepares the work, votes, and returns the [BranchesHeader] for the response, which must
// not be sent earlier. For an error, see [ProblemOf]. If fn rejects the request with a [*Problem] of the class
// 4xx, Serve may return the header together with that error; a caller that expects the rejection can then continue.
//
// If the request has no transaction, the mode decides, and there is no header. If an outer Serve already handles
// the request, fn joins it, and there is no header either. If fn then fails or panics, the outer Serve fails too.
func (c *Client) Serve(ctx context.Context, in Incoming, fn func(context.Context) error,
) (branches string, err error) {
	if t := transactionOf(ctx); t != nil && t.isServing(in) {
		return "", t.join(ctx, in.Name, func(ctx context.Context) error {
			if err := t.applyOptions(in); err != nil {
				return err
			}
			return fn(ctx)
		})
	}
	if !in.HasTransaction() {
		return "", c.serveWithoutContext(ctx, in, fn)
	}

	if in.Trusted == nil || !in.Trusted() {
		return "", errs.UntrustedCaller.With(in.Name)
	}
	t, err := c.accept(ctx, in)
	if err != nil {
		return "", err
	}
	if err := t.applyOptions(in); err != nil {
		return "", err
	}
	return t.serve(ctx, in, fn)
}

// serveWithoutContext handles a request that arrives without a transaction.
func (c *Client) serveWithoutContext(ctx context.Context, in Incoming, fn func(context.Context) error) error {
	if in.Mode == Mandatory {
		return errs.BadContext.With(in.Name)
	}

	// Mark the context, so that the database adapters can tell it from a forgotten one.
	if localOf(ctx) == nil && snapshotOf(ctx) == nil {
		outer, _ := scopeOf(ctx).(outside) // of the server's middleware, if this is a route's
		ctx = withScope(ctx, outside{request: in.Name, inner: cmp.Or(outer.inner, &sync.Map{})})
	}

	options := in.RunOptions
	options.Mode = cmp.Or(options.Mode, Supports)
	options.MaxAttempts = cmp.Or(options.MaxAttempts, 1)
	return c.RunWith(ctx, in.Name, options, fn)
}

// isServing reports whether the request belongs to this part of the transaction, as it does in inner middleware.
func (t *transaction) isServing(in Incoming) bool {
	if !in.HasTransaction() {
		return true
	}

	p, err := in.position()
	return err == nil && p.xid.String() == t.xid && (!p.hasPath || p.path == t.path)
}

// applyOptions adds the options of a route to those of the routes around it. They do not affect an initiator.
func (t *transaction) applyOptions(in Incoming) error {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.initiator != nil || t.state != working {
		return nil
	}
	if in.Share && t.registered {
		return errs.RegisteredShare.With(in.Name)
	}

	t.service.share = t.service.share || in.Share
	t.service.allowUnused = t.service.allowUnused || in.Unused == AllowUnused
	return nil
}

// accept returns this service's part of the transaction that the headers of a request name.
func (c *Client) accept(ctx context.Context, in Incoming) (*transaction, error) {
	p, err := in.position()
	if err != nil {
		return nil, err
	}

	timeout := min(time.Duration(p.xid.TimeoutS)*time.Second, time.Minute)
	s, err := c.awaitSession(ctx, in.Name, timeout)
	if err != nil {
		return nil, err
	}
	if p.xid.Cluster != s.ClusterID {
		return nil, wire.Verdict{Verdict: "wrong_cluster"}.AsError(in.Name, RolledBack)
	}

	t := c.newTransaction(s, in.Name, p.xid)
	if !p.hasPath {
		t.path = 1 + rand.Uint64N(math.MaxUint64-1) // neither the initiator's path nor sharedPath
		return t, nil
	}

	t.path = p.path
	if t.registered {
		return t, t.claimPath(ctx)
	}
	return t, nil
}

// handOverError is a failure to leave the shared branches to later calls. The caller cannot continue after it, so
// it replaces even an expected error of the handler.
type handOverError struct{ error }

func (e handOverError) Unwrap() error { return e.error }

// serve runs the handler of a called service, and returns the results of Serve.
func (t *transaction) serve(ctx context.Context, in Incoming, fn func(context.Context) error) (string, error) {
	defer t.abandonShared() // after a panic or a failure, the request still has its shared branches

	handle := func(ctx context.Context) error {
		err := fn(ctx)
		if err == nil {
			t.checkUsed(ctx, in.Unused)
		}
		return err
	}
	failure := t.run(ctx, "vow.serve", in.Header("traceparent"), handle, t.vote)
	if failure != nil && !t.isCleanRejection(failure) {
		return "", failure
	}

	shared, err := t.handOverShared(ctx, failure == nil)
	if err != nil {
		return "", handOverError{errs.WithXID(t.blameTransient(ctx, err), t.xid)}
	}
	if failure != nil {
		return wire.FormatBranches(shared), failure
	}

	if t.callbacks != nil {
		t.process.workers.Go(func() { t.runCallbacksLater(ctx) })
	}
	t.remote = append(t.remote, shared...)
	return wire.FormatBranches(t.preparations()), nil
}

// checkUsed applies the policy if the handler has done nothing in the transaction.
func (t *transaction) checkUsed(ctx context.Context, policy UnusedPolicy) {
	t.mu.Lock()
	isUsed := len(t.accesses) > 0 || t.tries > 0 || t.calls > 0 || t.relayed
	isAllowed := t.service.allowUnused
	t.mu.Unlock()

	switch {
	case isUsed || isAllowed:
	case policy == WarnIfUnused:
		t.process.warnOnce(ctx, "a handler succeeded without using the transaction; "+
			"if it writes, enlist its database (see `vow explain VOW-5066`)", "name", t.name)
	default:
		t.Fail(errs.HandlerUnused.With(t.name))
	}
}

// isCleanRejection reports whether the handler has rejected the request for a reason of its own, and has left no
// work anywhere. Only then may the caller commit without this request (an expected error).
func (t *transaction) isCleanRejection(err error) bool {
	p := chosenProblem(err)
	if p == nil || p.Retryable {
		return false
	}
	isRejection := p.Status < http.StatusInternalServerError && p.Status != http.StatusTooManyRequests

	// After a failure, a status such as 404 may be false.
	hasFailed := t.recorded != nil || errs.As[*Error](err) != nil || t.transientError() != nil
	mayHaveWork := t.state.mayHaveVoted() || t.calls > 0 || t.relayed

	return isRejection && !hasFailed && !mayHaveWork
}
