package vow

import (
	"context"
	"errors"
	"sync"
	"time"

	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/wire"
)

// branch is work of a transaction on one resource. It is in use from its claim until release or finish.
type branch struct {
	wire.BranchID
	resource      *Resource
	released      bool
	isFinished    bool // this process has committed or rolled it back
	isFromListing bool // recovery found it, so it may belong to another resource

	active *database.Branch // of an xa branch that this process began, until its prepare
	access *database.Access // the application's use of that branch

	isEnlisted func() bool // waits for the response to the enlistment of its nonce; nil if it has sent none
}

// isActive reports whether the branch is an xa branch that is not yet prepared.
func (b *branch) isActive() bool { return b.active != nil }

// begin starts an xa branch, and claims it, so that recovery leaves it alone once it is prepared.
func (b *branch) begin(ctx context.Context, deadline time.Time, role database.Role) (err error) {
	if err := b.resource.checker.Rejection(); err != nil {
		return err
	}

	b.active, err = b.resource.db.BeginBranch(ctx, b.BranchID, deadline, role)
	if err != nil {
		return err
	}

	b.access = b.active.OpenAccess()
	b.resource.process.branches.claim(b.BranchID.String(), nil) // cannot fail, because the nonce is new
	return nil
}

// prepare prepares an active branch. After a failure, it leaves the branch to recovery.
func (b *branch) prepare(ctx context.Context) error {
	if err := b.resource.checker.Require(ctx); err != nil {
		b.abort(ctx)
		return err
	}

	err := b.active.Prepare(ctx)
	b.active = nil
	if err != nil {
		b.release(unfinished)
	}
	return err
}

// abort rolls back an active branch, and releases it.
func (b *branch) abort(ctx context.Context) {
	b.active.Abort(ctx)
	b.active = nil
	b.release(unfinished)
}

// release ends the use of the branch, and rolls it back if it is active. finishedBy is the action that finished it,
// which the caller reports, or unfinished.
func (b *branch) release(finishedBy wire.Action) {
	if b.isActive() {
		b.active.Drop()
		b.active = nil
	}
	if b.released {
		return
	}
	b.released = true
	b.isFinished = finishedBy != unfinished

	waiter := b.resource.process.branches.release(b.BranchID.String(), finishedBy)
	if waiter != nil && finishedBy == unfinished {
		waiter()
	}
}

// finish commits or rolls back the branch, and releases it.
func (b *branch) finish(ctx context.Context, action wire.Action, traceparent string) (err error) {
	r := b.resource

	// A branch that is not prepared can only roll back, on its own connection. abort also releases it.
	if b.isActive() {
		b.abort(ctx)
	}
	if b.released {
		return nil
	}

	// Run phase two. Without support for xa, leave an xa branch to another process of the resource.
	ctx, span := r.process.startSpan(ctx, "vow.phase_two", traceparent)
	switch err = r.Ready(ctx); {
	case err != nil:
		err = reassign{err}
	case b.IsBarrier():
		err = b.finishBarrierIsolated(ctx, action == wire.Commit)
	case r.db.XAError != nil:
		err = reassign{r.db.XAError}
	default:
		err = r.db.FinishPrepared(ctx, b.BranchID, action == wire.Commit, b.isFromListing)
	}

	outcome := RolledBack
	if action == wire.Commit {
		outcome = Committed
	}
	span.set("vow.resource", r.name).end(b.XID, err, outcome, "failed")

	// Release the branch even after a failure, so that a command or recovery can retry it.
	if err == nil {
		b.release(action)
		return nil
	}
	b.release(unfinished)
	if err != database.ErrUnproven {
		r.process.log.WarnContext(ctx, "cannot finish a branch yet", "action", action, "error", err)
	}
	return err
}

// finishOnCommand is like finish, but leaves the branch to another process unless the database is accepted.
func (b *branch) finishOnCommand(ctx context.Context, cmd *wire.Command) error {
	// A check may fail because its table is locked by a statement that waits for this very xa branch.
	checker := b.resource.checker
	if err := checker.Require(ctx); err != nil && (b.IsBarrier() || checker.Rejection() != nil) {
		b.release(unfinished)
		return reassign{err}
	}
	return b.finish(ctx, cmd.Action, cmd.Traceparent)
}

// finishAndReport is like finish, and reports a success to the leader after at most the delay.
func (b *branch) finishAndReport(ctx context.Context, action wire.Action, delay time.Duration) error {
	err := b.finish(ctx, action, "")
	if err == nil {
		b.resource.process.cluster.Report(wire.Report{BranchID: b.BranchID, Action: action, Completed: true}, delay)
	}
	return err
}

// finishBarrierIsolated runs the confirm or cancel on its own goroutine. On the caller's, a callback that
// calls runtime.Goexit would leave the branch in use.
func (b *branch) finishBarrierIsolated(ctx context.Context, confirm bool) error {
	err := errors.New("the callback called runtime.Goexit")

	var group sync.WaitGroup
	group.Go(func() {
		err = errs.Protect(func() error { return b.resource.finishBarrier(ctx, b.BranchID, confirm) })
	})
	group.Wait()
	return err
}
