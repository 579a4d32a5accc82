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
	Share   SharePolicy
	Unused  UnusedPolicy

	// RunOptions applies to a request without a transaction. Here, Mode is Supports by default.
	RunOptions

	instance instance // only HTTP requests can be forwarded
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

// calls parses the call mode of a request, and the earlier uses of resources.
func (in Incoming) calls() (CallMode, wire.Uses, error) {
	index := slices.Index(callModeNames, cmp.Or(in.Header(callsHeader), SingleCalls.String()))
	uses, valid := wire.ParseUses(in.Header(resourcesHeader))
	if index < 0 || !valid {
		err := errs.BadContext.With(in.Name)
		err.Message = "cannot serve '" + in.Name + "': the header " + callsHeader + " or " + resourcesHeader + " is invalid"
		return SingleCalls, nil, err
	}
	return CallMode(index), uses, nil
}

// Serve runs fn in the transaction of a request over any protocol. [Client.Middleware] uses it for HTTP.
//
// If fn succeeds, Serve returns the headers for the response, which must not be sent earlier. The prepare and
// the vote may continue meanwhile, and the commit waits for them.
// For an error, see [ProblemOf]. If fn rejects the request with a [*Problem] of the class
// 4xx, Serve may return the headers together with that error; a caller that expects the rejection can then continue.
//
// If the request has no transaction, the mode decides, and there are no headers. If an outer Serve already handles
// the request, fn joins it, and there are none either. If fn then fails or panics, the outer Serve fails too.
func (c *Client) Serve(ctx context.Context, in Incoming, fn func(context.Context) error,
) (headers map[string]string, err error) {
	if t := transactionOf(ctx); t != nil && t.isServing(in) {
		return nil, t.join(ctx, in.Name, func(ctx context.Context) error {
			if err := t.applyOptions(in); err != nil {
				return err
			}
			return fn(ctx)
		})
	}
	if !in.HasTransaction() {
		return nil, c.serveWithoutContext(ctx, in, fn)
	}

	if in.Trusted == nil || !in.Trusted() {
		return nil, errs.UntrustedCaller.With(in.Name)
	}
	t, err := c.accept(ctx, in)
	if err != nil {
		return nil, err
	}
	if err := t.applyOptions(in); err != nil {
		return nil, err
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
	options.MaxAttempts = cmp.Or(options.MaxAttempts, 1) // rules out a rehearsal, which would consume the body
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

	t.service.share = cmp.Or(in.Share, t.service.share)
	t.service.allowUnused = t.service.allowUnused || in.Unused == AllowUnused
	if t.registered && (t.mode == SharedCalls || t.sharesBranches()) {
		return errs.RegisteredShare.With("'" + in.Name + "'")
	}
	return nil
}

// accept returns this service's part of the transaction that the headers of a request name.
func (c *Client) accept(ctx context.Context, in Incoming) (*transaction, error) {
	p, err := in.position()
	if err != nil {
		return nil, err
	}
	mode, uses, err := in.calls()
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
	t.mode = mode
	t.uses.known = uses
	t.service = service{instance: in.instance, hasMode: in.Header(callsHeader) != ""}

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

// finishLate sends the votes that follow the response, and then frees their place among the pending ones.
func (t *transaction) finishLate(ctx context.Context) {
	defer func() { <-t.process.pendingVotes }()

	err := t.service.pendingVote()
	t.finishServing(ctx, err == nil)
}

// serve runs the handler of a called service, and returns the results of Serve.
func (t *transaction) serve(ctx context.Context, in Incoming, fn func(context.Context) error) (map[string]string, error) {
	hasSucceeded := false
	defer func() {
		t.abandonShared() // after a panic or a failure, the request still has its shared branches
		if t.service.pendingVote != nil {
			go t.finishLate(ctx)
		} else {
			t.finishServing(ctx, hasSucceeded)
		}
	}()

	handle := func(ctx context.Context) error {
		err := fn(ctx)
		if err == nil {
			t.checkUsed(ctx, in.Unused)
		}
		return err
	}
	failure := t.run(ctx, "vow.serve", in.Header("traceparent"), handle, t.vote)
	if failure != nil && !t.state.mayHaveVoted() {
		t.withdrawNonces(ctx)
	}
	if failure != nil && !t.isCleanRejection(failure) {
		return nil, failure
	}

	branches, sharedUses, err := t.handOverShared(ctx, failure == nil)
	if err != nil {
		return nil, handOverError{errs.WithXID(t.blameTransient(ctx, err), t.xid)}
	}

	hasSucceeded = failure == nil
	if hasSucceeded {
		t.remote = append(t.remote, branches...)
		branches = t.preparations()
	}

	uses := t.ownUses().With(t.uses.reported...).With(sharedUses...)
	return map[string]string{BranchesHeader: wire.FormatBranches(branches), resourcesHeader: uses.String()}, failure
}

// finishServing ends a called service's part, once its votes have had their responses.
func (t *transaction) finishServing(ctx context.Context, hasSucceeded bool) {
	t.finish(hasSucceeded)
	if hasSucceeded && t.callbacks != nil {
		t.process.workers.Go(func() { t.runCallbacksLater(ctx) })
	}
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
	isRejection := p != nil && !p.Retryable && p.Status/100 == 4 && p.Status != http.StatusTooManyRequests
	if isMarkedFailure(err) {
		isRejection = !t.registered // there, the request has rolled back the whole transaction
	}

	// After a failure, a status such as 404 may be false.
	hasFailed := t.recorded != nil || errs.As[*Error](err) != nil || t.transientError() != nil
	mayHaveWork := t.state.mayHaveVoted() || t.calls > 0 || t.relayed

	return isRejection && !hasFailed && !mayHaveWork
}
