package vow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

const defaultMaxAttempts = 12

// Mode selects what a function or route does without a transaction. In every mode, it joins an existing one.
type Mode string

// The modes of functions and routes.
const (
	Supports  Mode = "supports"  // runs without a transaction; the default of routes
	Required  Mode = "required"  // begins a transaction; the default of functions
	Mandatory Mode = "mandatory" // fails
)

// RunOptions configures a transaction. The zero value of a field selects its default.
type RunOptions struct {
	Mode           Mode              // Required
	Timeout        time.Duration     // limits each attempt, and its wait for a coordinator; 60 s
	MaxAttempts    int               // 12
	OutcomeTimeout time.Duration     // for which a lost outcome is queried after the deadline; 30 s
	Labels         map[string]string // up to 15 search terms, such as {"order": "4711"}

	// Registered begins a transaction that services with Seata's client can join. Its begin and each of its
	// branches cost a log record. It cannot start sagas or share branches, and has no labels.
	Registered bool
}

func (o RunOptions) timeout() time.Duration { return cmp.Or(o.Timeout, time.Minute) }

// Run calls fn in a new transaction, and commits it if fn returns nil. It returns nil after the commit, once
// the changes are visible in every database, or after 5 s if a participant does not confirm them.
//
// After a deadlock, a failover or another transient failure, Run rolls back and calls fn again, so fn must
// have no effects outside the transaction. Other errors and panics of fn roll back the transaction and reach
// the caller. An error that matches [ErrOutcomeUnknown] means that the transaction may have committed; after
// any other, it has not.
//
// If ctx already has a transaction, fn joins it, and the options of that transaction apply. Run then calls fn
// once and returns without a commit. An error or a panic of fn prevents the commit, even if the caller hides it.
//
// Cancelling ctx rolls back the transaction until the commit request is sent. From then on, Run waits for the
// true outcome for two more seconds.
func (c *Client) Run(ctx context.Context, name string, fn func(context.Context) error) error {
	return c.RunWith(ctx, name, RunOptions{}, fn)
}

// errPanicked is the result that deferred cleanup sees while a panic of the application unwinds the stack.
var errPanicked = errors.New("the function panicked")

// RunWith is like [Client.Run], with options.
func (c *Client) RunWith(ctx context.Context, name string, options RunOptions, fn func(context.Context) error) error {
	labels, err := wire.FormatLabels(options.Labels)
	if err != nil {
		return err
	}
	if t := transactionOf(ctx); t != nil {
		return t.join(ctx, name, fn)
	}

	switch cmp.Or(options.Mode, Required) {
	case Supports:
		return fn(ctx)
	case Mandatory:
		return errs.TransactionRequired.With("'" + name + "'")
	case Required:
		if localOf(ctx) != nil || snapshotOf(ctx) != nil {
			return errs.Nested.With(name)
		}
		return c.runAttempts(ctx, name, options, labels, fn)
	}
	return errs.BadOptions.With(fmt.Sprintf("the mode %q is unknown", options.Mode),
		"use vow.Supports, vow.Required or vow.Mandatory")
}

// runAttempts runs fn in new transactions, until one commits or must not be retried.
func (c *Client) runAttempts(ctx context.Context, name string, options RunOptions, labels []string,
	fn func(context.Context) error,
) (err error) {
	if c.config.Rehearse != nil && options.MaxAttempts != 1 {
		c.config.Rehearse(name, func() { c.rehearse(ctx, name, options, fn) })
	}

	ctx, span := c.startSpan(ctx, "vow.transaction", "")
	var xid string // the xid of the latest attempt
	err = errPanicked
	defer func() { span.set("vow.name", name).end(xid, err, Committed, errs.OutcomeOf(err)) }()

	for attempt := 1; ; attempt++ {
		t, beginErr := c.begin(ctx, name, options)
		if beginErr != nil {
			err = beginErr // not retried, because begin has waited for the whole timeout
			return err
		}

		// Label all later attempts with the xid of the first.
		xid = t.xid
		t.labels = labels
		t.mayRetry = attempt < cmp.Or(options.MaxAttempts, defaultMaxAttempts)
		if attempt == 1 {
			labels = append(labels, "retry_of="+xid)
		}

		err = t.run(ctx, "vow.attempt", "", fn, t.commit)
		if err == nil {
			t.runCallbacks(context.WithoutCancel(ctx))
			return nil
		}
		if !t.willRetry(err) {
			return err
		}

		c.log.DebugContext(ctx, "retrying the transaction", "name", name, "error", err)
		if !async.Sleep(ctx, async.Backoff(attempt-1, 10*time.Millisecond, 2*time.Second)) {
			return err
		}
	}
}

// rehearse runs an attempt that always rolls back. It ignores errors, because the real attempt follows.
func (c *Client) rehearse(ctx context.Context, name string, options RunOptions, fn func(context.Context) error) {
	if t, err := c.begin(ctx, name, options); err == nil {
		refuse := func(context.Context) error { return errors.New("the attempt was a rehearsal") }
		_ = t.run(ctx, "vow.attempt", "", fn, refuse)
	}
}

// join runs a nested function or handler. Its failure prevents the commit, even if the outer code hides it.
func (t *transaction) join(ctx context.Context, name string, fn func(context.Context) error) (err error) {
	if err := t.enter(name, noUpdate); err != nil {
		return err
	}

	err = errPanicked
	defer func() { err = t.leave(name, t.classify(ctx, err), noUpdate) }()
	return fn(ctx)
}

// willRetry reports whether another attempt follows this one, which has failed with err.
func (t *transaction) willRetry(err error) bool { return t.mayRetry && canRetry(err) && !t.hung.Load() }

// canRetry is false after an unknown outcome, because that attempt may have committed.
func canRetry(err error) bool {
	e := errs.As[*Error](err)
	return e != nil && e.Retryable && e.Outcome == RolledBack
}

// transaction is this process's part of one attempt, as the initiator or as a called service.
type transaction struct {
	client    *Client
	name, xid string
	path      uint64
	deadline  time.Time
	options   RunOptions
	labels    []string
	origin    *session.Session // began the transaction; nil in a called service
	work      context.Context  // ends when the function returns, or at the deadline
	enlisting sync.Mutex       // held while an xa branch begins
	hung      atomic.Bool      // the work was blocked until the deadline, so a retry would probably take as long

	mayRetry        bool // this is not the last attempt
	voted           bool // a vote may have been sent, so only the coordinator can decide
	requestedCommit bool // the commit request may have been sent

	registered        bool        // the kind of the xid; see registered.go
	mayHaveRegistered atomic.Bool // a vote may have added a branch to the registered transaction

	wroteBeside  atomic.Bool           // a write has left the transaction, on a database on which it has a branch
	selfDeadlock atomic.Pointer[Error] // a statement has waited for an earlier call of this transaction

	mu           sync.Mutex // guards the fields below until closed is set; then only the owner uses them
	closed       bool
	pending      int // operations in progress
	calls, tries uint32
	failure      error  // prevents the commit
	recorded     *Error // the first failure that the SDK has detected
	branches     []*branch
	accesses     []*database.Access // to the xa branches, including the shared ones
	remote       []wire.Preparation
	sagas        []wire.Object
	callbacks    []func(context.Context) error // of AfterCommit
	writtenHosts []string                      // hosts that hold writes in unshared branches

	// Only a called service uses these.
	share       bool
	shared      []*sharedBranch
	allowUnused bool
	relayed     bool // the handler's response had branches of another service
}

// newTransaction returns this process's part of a transaction. The session converts the deadline to the local clock.
func (c *Client) newTransaction(s *session.Session, name string, x wire.XID) *transaction {
	deadline := s.LocalTime(x.DeadlineMs())
	return &transaction{client: c, name: name, xid: x.String(), deadline: deadline, registered: x.Registered()}
}

// begin starts an attempt. For a native one, it generates an xid from the current session, and sends no request.
func (c *Client) begin(ctx context.Context, name string, options RunOptions) (*transaction, error) {
	if options.Registered {
		return c.beginRegistered(ctx, name, options)
	}

	for {
		s, err := c.awaitSession(ctx, name, options.timeout())
		if err != nil {
			return nil, err
		}

		x := s.NextXID(options.timeout())
		if x.Sequence > wire.MaxSequence {
			s.End() // a new session starts a new sequence
			continue
		}

		t := c.newTransaction(s, name, x)
		t.options = options
		t.origin = s
		return t, nil
	}
}

// awaitSession returns the current session, or after the timeout an Error for the transaction of this name.
func (c *Client) awaitSession(ctx context.Context, name string, timeout time.Duration) (*session.Session, error) {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	s, err := c.cluster.Session(limited)
	if err != nil {
		return nil, beginFailure(name, err)
	}
	return s, nil
}

// beginFailure returns the Error for a transaction that got no session, or no xid from the coordinator.
func beginFailure(name string, err error) error {
	switch {
	case session.IsDenied(err):
		return errs.AccessDenied.With(name, err)
	case errors.Is(err, context.Canceled):
		stopped := errs.Stopped.With(name)
		errs.SetCause(stopped, err)
		return stopped
	}
	return errs.NoCoordinator.RetryableIf(err != errs.ErrClosed).With(name, err)
}

// run calls fn, prepares the branches, and calls decide. Even after a panic, it rolls back or releases every
// branch.
func (t *transaction) run(ctx context.Context, spanName, traceparent string, fn, decide func(context.Context) error,
) (err error) {
	ctx, span := t.client.startSpan(ctx, spanName, traceparent)
	work, cancel := context.WithDeadline(withScope(ctx, t), t.deadline)
	t.work = work

	// Release the branches on every return. If fn panics, err keeps this initial value, so they roll back.
	err = errPanicked
	defer func() {
		t.close(cancel)
		t.releaseBranches(ctx, err)
		err = t.explain(err)
		if err != nil && t.registered {
			err = t.abort(ctx, err)
		}
		err = errs.WithXID(err, t.xid)

		success := Committed
		if t.origin == nil {
			success = "prepared"
		}
		span.set("vow.name", t.name).end(t.xid, err, success, errs.OutcomeOf(err))
	}()

	failure := t.classify(work, callInside(ctx, work, fn))
	t.close(cancel)
	if failure != nil {
		return failure
	}

	// An operation that failed prevents the commit even if fn has ignored its error.
	failure = t.failure
	if failure == nil && ctx.Err() == nil {
		failure = t.prepare(ctx)
	}
	if failure != nil {
		return t.blameTransient(ctx, failure)
	}

	// Check for a cancellation one last time. No vote has been sent yet, so the branches can still roll back.
	if err := t.checkCancelled(ctx); err != nil {
		return err
	}
	return decide(ctx)
}

// checkCancelled returns an Error if ctx has ended. It is valid only before the commit request.
func (t *transaction) checkCancelled(ctx context.Context) error {
	if ctx.Err() == nil {
		return nil
	}

	v := wire.Verdict{Verdict: "rolled_back", Reason: "requested", Message: ctx.Err().Error()}
	cancelled := v.AsError(t.name, RolledBack)
	errs.SetCause(cancelled, ctx.Err())
	return cancelled
}

// releaseBranches ends the use of all branches. After a failure before the vote, it rolls them back first.
func (t *transaction) releaseBranches(ctx context.Context, failure error) {
	if !t.voted && failure != nil {
		t.rollBack(context.WithoutCancel(ctx), failure)
	}
	for _, b := range t.branches {
		b.release(unfinished)
	}
}

// noteWriteBeside records a write to the resource with a context from [WithoutTransaction].
func (t *transaction) noteWriteBeside(r *Resource) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if slices.ContainsFunc(t.accesses, func(a *database.Access) bool { return a.DB == r.db }) {
		t.wroteBeside.Store(true)
	}
}

// explain names the application's likely mistake behind a failure that looks transient. It requires t.closed.
func (t *transaction) explain(err error) error {
	e, ok := err.(*Error)
	if !ok || !e.Retryable {
		return err
	}

	isLate := time.Now().After(t.deadline)
	if isLate && t.wroteBeside.Load() {
		t.hung.Store(true)
		return errs.WithRemedy(e, "check whether a write with vow.WithoutTransaction waits for a row that the "+
			"transaction has locked, and move it to vow.AfterCommit; otherwise "+e.Remedy)

	}

	wasInterrupted := slices.ContainsFunc(t.accesses, func(a *database.Access) bool { return a.TimedOut.Load() })
	if !isLate && wasInterrupted {
		return errs.WithRemedy(e, "a statement's timeout has closed the transaction's connection; raise it, "+
			"or run an optional query with vow.WithoutTransaction")

	}
	return err
}

// close rejects further work, and takes the connections back from the application.
func (t *transaction) close(interrupt context.CancelFunc) {
	t.mu.Lock()
	if t.closed {
		t.mu.Unlock()
		return
	}
	if t.pending > 0 {
		t.record(errs.IncompleteCall.With(t.name))
	}
	t.closed = true
	t.mu.Unlock()

	for _, access := range t.accesses {
		access.Revoke()
	}
	interrupt()
	for _, access := range t.accesses {
		err := access.End()

		// A goroutine that has outlived the function may still classify its errors.
		t.mu.Lock()
		t.record(err)
		t.mu.Unlock()
	}
}

// classify makes an error of the application retryable if the deadline, a database or a service caused it.
// Applications often replace such a cause with an error or a status of their own, so the recorded ones count too.
func (t *transaction) classify(ctx context.Context, err error) error {
	if err == nil || errs.As[*Error](err) != nil {
		return err
	}

	if deadlock := t.selfDeadlock.Load(); deadlock != nil {
		return fmt.Errorf("%w (%w)", deadlock, err)
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	for _, access := range t.accesses {
		cause := err
		isTransient := access.IsTransient(err)
		if recorded := access.TransientError(); recorded != nil && !isTransient {
			cause = fmt.Errorf("%w (%w)", err, recorded)
			isTransient = true
		}

		mayBeTimeout := isTransient || errors.Is(err, context.DeadlineExceeded)
		if mayBeTimeout && time.Now().After(t.deadline) {
			return errs.DeadlinePassed.With(access.DB.Name, fmt.Errorf("continue (%w)", cause))
		}
		if ctx.Err() == nil && isTransient {
			return errs.Transient.With(t.name, cause)
		}
	}

	if t.recorded != nil {
		return fmt.Errorf("%w (%w)", err, t.recorded)
	}
	return err
}

// transientError returns the first transient error of the application's statements. It requires t.closed.
func (t *transaction) transientError() error {
	for _, access := range t.accesses {
		if err := access.TransientError(); err != nil {
			return err
		}
	}
	return nil
}

// blameTransient explains a failure that follows the function's success. If the function has swallowed a
// transient error, that error has probably broken the branch, and a retry may succeed.
func (t *transaction) blameTransient(ctx context.Context, failure error) error {
	if transient := t.transientError(); transient != nil && !canRetry(failure) {
		return t.classify(ctx, transient)
	}
	return failure
}

// enter starts an operation that must succeed before the transaction can commit. It calls update under the
// mutex.
func (t *transaction) enter(what string, update func()) error {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.closed {
		return errs.TransactionFinished.With(what)
	}
	t.pending++
	update()
	return nil
}

// noUpdate is the update for enter or leave that changes nothing.
func noUpdate() {}

// Fail prevents the commit.
func (t *transaction) Fail(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed {
		t.record(err)
	}
}

// record keeps the first failure, and the first one that is an Error. It requires t.mu.
func (t *transaction) record(err error) {
	if t.failure == nil {
		t.failure = err
	}
	if t.recorded == nil {
		t.recorded = errs.As[*Error](err)
	}
}

// leave ends the operation with its result, and calls update after a success. It fails if the transaction has
// ended.
func (t *transaction) leave(what string, err error, update func()) error {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.closed {
		return cmp.Or[error](err, errs.TransactionFinished.With(what))
	}

	t.pending--
	if err == nil {
		update()
	}
	t.record(err)
	return err
}

// enlist returns the access to the resource's xa branch, which begins with the first call.
func (t *transaction) enlist(ctx context.Context, r *Resource) (*database.Access, error) {
	// Without this lock, two goroutines could each begin a branch on the same resource.
	t.enlisting.Lock()
	defer t.enlisting.Unlock()

	// Look for an active branch. Every path after a successful enter must call leave, directly or through
	// adopt. Otherwise the operation stays pending, and the transaction cannot commit.
	var access *database.Access
	var share bool
	err := t.enter(r.name, func() {
		share = t.share
		for _, existing := range t.accesses {
			if existing.DB == r.db {
				access = existing
			}
		}
	})
	if err != nil {
		return nil, err
	}
	if access != nil {
		err = t.leave(r.name, nil, noUpdate)
		return access, err
	}

	// Get a branch, because this is the first use of the resource.
	if share {
		access, err = t.enlistShared(ctx, r)
	} else {
		id := wire.NewBranchID(t.xid, wire.BranchName(t.path, r.name))
		b := &branch{BranchID: id, resource: r}
		err = t.adopt(ctx, b, b.begin(ctx, t.deadline))
		access = b.access
	}
	if err != nil {
		return nil, err
	}

	// Watch only a direct connection, because behind a pooler the process ID does not identify the session.
	if state := access.Conn.State; t.origin == nil && r.db.Dialect == dialect.Postgres && state.Direct {
		go t.watchForSelfDeadlock(access, state.PID)
	}
	return access, nil
}

// adopt ends an operation that produced the branch, or failed. If the transaction has ended, it rolls the
// branch back.
func (t *transaction) adopt(ctx context.Context, b *branch, err error) error {
	late := t.leave(b.resource.name, err, func() {
		t.branches = append(t.branches, b)
		if b.isActive() {
			t.accesses = append(t.accesses, b.access)
		}
	})
	if late != nil && err == nil {
		// Best effort: if the rollback fails, recovery rolls the branch back.
		_ = b.finish(context.WithoutCancel(ctx), "rollback", "")
	}
	return late
}

// eachBranch calls fn for all branches in parallel, and returns the first error.
func (t *transaction) eachBranch(fn func(*branch) error) error {
	results := make([]error, len(t.branches))
	var group sync.WaitGroup
	for i, b := range t.branches {
		call := func() { results[i] = errs.Protect(func() error { return fn(b) }) }

		// The last branch uses this goroutine, because a new one must first grow its stack.
		if i == len(t.branches)-1 {
			call()
		} else {
			group.Go(call)
		}
	}
	group.Wait()
	return cmp.Or(results...)
}
