package vow

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

// transaction is this process's part of one attempt, as the initiator or as a called service. Its owner is the
// goroutine that calls run.
type transaction struct {
	// These never change once the function runs.
	process    *process
	name, xid  string
	path       uint64
	deadline   time.Time
	registered bool            // the kind of the xid; see registered.go
	initiator  *initiator      // nil in a called service
	work       context.Context // ends when the function returns, or at the deadline

	enlisting sync.Mutex // held while an xa branch begins
	symptoms  symptoms
	fences    fenceSet

	// mayHaveRegistered means that a vote may have added a branch to the registered transaction.
	mayHaveRegistered atomic.Bool

	mu    sync.Mutex // guards the fields below; after the state working, only the owner changes them
	state state
	effects
	service service // unused by an initiator
}

// initiator is the part of a transaction that exists only in the process that has begun it.
type initiator struct {
	session  *session.Session // has issued the xid
	options  RunOptions
	labels   []string
	mayRetry bool // this is not the last attempt
}

// service is the part of a transaction that only a called service uses.
type service struct {
	share, allowUnused bool // the options of its routes
	shared             []*sharedBranch
}

// effects is everything that the function has done in the transaction.
type effects struct {
	pending      int // operations in progress
	calls, tries uint32
	failure      error  // prevents the commit
	recorded     *Error // the first failure that the SDK has detected

	branches  []*branch
	accesses  []*database.Access // to the xa branches, including the shared ones
	sagas     []wire.Object
	callbacks []func(context.Context) error // of AfterCommit
	enclosing []*database.Tx                // were open when a saga or a callback was added; see checkEnclosing

	remote       []wire.Preparation // the branches of other services
	relayed      bool               // the handler's response had such branches
	writtenHosts []string           // hosts that hold writes in unshared branches
}

// newTransaction returns this process's part of a transaction. The session converts the deadline to the local clock.
func (p *process) newTransaction(s *session.Session, name string, x wire.XID) *transaction {
	deadline := s.LocalTime(x.DeadlineMs())
	return &transaction{process: p, name: name, xid: x.String(), deadline: deadline, registered: x.Registered()}
}

// run calls fn, prepares the branches, and calls decide. Even after a panic, it rolls back or releases every
// branch.
func (t *transaction) run(ctx context.Context, spanName, traceparent string, fn, decide func(context.Context) error,
) (err error) {
	ctx, span := t.process.startSpan(ctx, spanName, traceparent)
	work, cancel := context.WithDeadline(withScope(ctx, t), t.deadline)
	t.work = work

	// Release the branches on every return. If fn panics, err keeps this initial value, so they roll back.
	err = errPanicked
	defer func() {
		t.stopWork(cancel)
		t.releaseBranches(ctx, err)
		err = t.explain(err)
		if err != nil && t.registered {
			err = t.abort(ctx, err)
		}
		err = errs.WithXID(err, t.xid)

		success := Committed
		if t.initiator == nil {
			success = "prepared"
		}
		span.set("vow.name", t.name).end(t.xid, err, success, errs.OutcomeOf(err))
	}()

	failure := t.classify(work, callInside(ctx, work, fn))
	t.stopWork(cancel)
	if failure != nil {
		return t.revealEscape(failure)
	}

	// An operation that failed prevents the commit even if fn has ignored its error.
	if t.failure != nil {
		return t.blameTransient(ctx, t.failure)
	}
	if err := t.checkEnclosing(); err != nil {
		return t.blameTransient(ctx, err)
	}

	// Prepare nothing without a session, because its locks would stay for the whole outage.
	if err := t.checkReachable(ctx); err != nil {
		return err
	}
	if err := t.prepare(ctx); err != nil {
		return t.blameTransient(ctx, err)
	}

	// Check for a cancellation or an outage one last time. No vote has been sent yet, so the branches can still
	// roll back.
	if err := t.checkReachable(ctx); err != nil {
		return err
	}
	return decide(ctx)
}

// checkReachable returns an Error if ctx has ended, or if the transaction has a vote or a commit request to send,
// and gets no session for it. The work must have stopped.
func (t *transaction) checkReachable(ctx context.Context) error {
	var err error
	if t.needsCoordinator() {
		// Allow some time even after the deadline, so that a late transaction is not mistaken for an outage.
		_, err = t.process.awaitSession(ctx, t.name, max(time.Until(t.deadline), session.CallTimeout))
	}
	return cmp.Or(t.checkCancelled(ctx), err)
}

// needsCoordinator reports whether this part of the transaction ends with a vote or a commit request.
func (t *transaction) needsCoordinator() bool {
	if t.initiator == nil {
		return len(t.branches) > 0
	}
	return t.registered || len(t.branches)+len(t.remote)+len(t.sagas) > 0
}

// checkCancelled returns an Error if ctx has ended. It is valid only before the commit request.
func (t *transaction) checkCancelled(ctx context.Context) error {
	if ctx.Err() == nil {
		return nil
	}

	v := wire.Verdict{Verdict: "rolled_back", Reason: "requested", Message: ctx.Err().Error()}
	return errs.WithCause(v.AsError(t.name, RolledBack), ctx.Err())
}

// releaseBranches ends the use of all branches. After a failure before the vote, it rolls them back first.
func (t *transaction) releaseBranches(ctx context.Context, failure error) {
	if !t.state.mayHaveVoted() && failure != nil {
		t.rollBack(context.WithoutCancel(ctx), failure)
	}
	for _, b := range t.branches {
		b.release(unfinished)
	}
}

// enter starts an operation that must succeed before the transaction can commit. It calls update under the
// mutex.
func (t *transaction) enter(what string, update func()) error {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.state != working {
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
	if t.state == working {
		t.record(err)
	}
}

// failUnlessFunctionFails prevents the commit, but leaves an error of the function unchanged. It is for a mistake
// that cannot have caused that error.
func (t *transaction) failUnlessFunctionFails(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.state == working {
		t.failure = cmp.Or(t.failure, err)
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

	if t.state != working {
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
		share = t.service.share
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
	if state := access.Conn.State; t.initiator == nil && r.db.Dialect == dialect.Postgres && state.Direct {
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
		_ = b.finish(context.WithoutCancel(ctx), wire.Rollback, "")
	}
	return late
}
