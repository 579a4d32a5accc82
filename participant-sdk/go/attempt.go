package vow

import (
	"cmp"
	"context"
	"errors"
	"time"

	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

// run calls fn, prepares the branches, and calls decide. Even after a panic, it rolls back or releases every
// branch. If a called service may respond first, it leaves all that to service.pendingVote.
func (t *transaction) run(ctx context.Context, spanName, traceparent string, fn, decide func(context.Context) error,
) (err error) {
	ctx, span := t.process.startSpan(ctx, spanName, traceparent)
	work, cancel := context.WithDeadline(withScope(ctx, t), t.deadline)
	t.work = work

	// Release the branches on every return. If fn panics, err keeps this initial value, so they roll back.
	err = errPanicked
	defer func() {
		t.stopWork(cancel)
		if t.service.pendingVote == nil {
			t.releaseBranches(ctx, err)
		}
		err = t.explain(err)
		if err != nil {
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
		return t.revealEscape(t.preferRefusal(failure))
	}

	// An operation that failed prevents the commit even if fn has ignored its error.
	if t.failure != nil {
		return t.preferRefusal(t.blameTransient(ctx, t.failure))
	}
	if err := t.checkEnclosing(); err != nil {
		return t.blameTransient(ctx, err)
	}

	if t.initiator == nil {
		if err := t.releaseReads(ctx); err != nil {
			return t.blameTransient(ctx, err)
		}
		if ctx.Err() == nil && t.reserveLateVote() {
			t.service.pendingVote = func() error { return t.voteLate(ctx) }
			return nil
		}
	}
	return t.prepareAndDecide(ctx, decide)
}

// voteLate runs after the response, so a failure can reach the caller only through the coordinator.
func (t *transaction) voteLate(ctx context.Context) error {
	// The request's context ends with the response.
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(t.process.ctx, cancel)()

	err := t.prepareAndDecide(ctx, t.vote)
	t.releaseBranches(ctx, err)

	isRolledBackByLeader := t.state.mayHaveVoted() && errors.Is(err, ErrRolledBack)
	if err != nil && !isRolledBackByLeader {
		t.refuseLate(ctx, t.explain(err))
	}
	return err
}

func (t *transaction) prepareAndDecide(ctx context.Context, decide func(context.Context) error) error {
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

// abort keeps the work of a failed attempt or request from committing, and returns the error to report. The own
// branches must have been released, because the leader's commands for them would wait for that.
func (t *transaction) abort(ctx context.Context, failure error) error {
	if t.initiator != nil {
		return t.abortAttempt(ctx, failure)
	}

	// A request without any effect leaves a registered transaction open, so that its caller can continue without it.
	// But a Seata caller takes any 2xx for a success, and outer middleware may turn a panic into one.
	mayHaveWork := t.mayHaveRegistered.Load() || t.calls > 0 || t.relayed
	mayLookSuccessful := isMarkedFailure(failure) || failure == errPanicked
	if t.registered && (mayHaveWork || mayLookSuccessful) {
		t.refuse(ctx)
	}
	return failure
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

// commit ends the initiator's transaction, whose branches are prepared.
func (t *transaction) commit(ctx context.Context) error {
	if t.registered {
		return t.commitRegistered(ctx)
	}
	if !t.needsCoordinator() {
		t.outcome.isVisible.Store(true)
		return nil
	}

	body := wire.Object{"preparations": t.preparations()}
	body.Set(t.sagas != nil, "sagas", t.sagas)
	return t.requestCommit(ctx, body)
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
