package vow

// This file lets work wait for the commit of a transaction: the callbacks of AfterCommit in a called service, and
// late work. Late work comes from a goroutine that has kept the context of a transaction beyond its function.

import (
	"context"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
)

// finish publishes the result of this process's part. The success of a called service leaves the outcome open.
func (t *transaction) finish(hasSucceeded bool) {
	if hasSucceeded && t.initiator == nil {
		close(t.outcome.voted)
		return
	}
	t.settle(hasSucceeded)
}

func (t *transaction) settle(isCommitted bool) {
	t.outcome.isCommitted.Store(isCommitted)
	close(t.outcome.settled)
}

// awaitCommit reports whether the transaction has committed. It returns false after any other or an unknown outcome,
// and if ctx or the client ends first.
func (t *transaction) awaitCommit(ctx context.Context) bool {
	p, o := t.process, &t.outcome

	for voted := o.voted; ; voted = nil {
		select {
		case <-voted:
			o.polling.Do(func() { p.workers.Go(func() { t.settle(t.pollOutcome(p.ctx)) }) })
			continue
		case <-o.settled:
		case <-ctx.Done():
		case <-p.ctx.Done():
		}
		return o.isCommitted.Load()
	}
}

// pollOutcome reports whether a called service's transaction has committed. It polls, because the commands for the
// service's branches may go to another process.
func (t *transaction) pollOutcome(ctx context.Context) (isCommitted bool) {
	giveUp := t.deadline.Add(defaultOutcomeTimeout)

	for polls := 0; async.Sleep(ctx, async.Backoff(polls, session.RetryPause, time.Second)); polls++ {
		v := t.process.cluster.PeekOutcome(ctx, t.xid)

		// Like the initiator, wait a little for the branches, so that the waiting work sees their changes.
		if v.Verdict == "committed" && !isCommitted {
			isCommitted = true
			giveUp = time.Now().Add(confirmTimeout)
		}

		isFinished := v.IsOutcome() && (!isCommitted || v.Unfinished == 0)
		if isFinished || time.Now().After(giveUp) {
			return isCommitted
		}
	}
	return false
}

// awaitIfLate returns nil immediately, unless ctx has a transaction whose function has returned. It then fails, or
// with Config.DeferLateWork waits for the commit, after which ctx has no transaction.
func awaitIfLate(ctx context.Context, what string) error {
	t := transactionOf(ctx)
	if t == nil || t.isWorking() {
		return nil
	}
	if !t.process.config.DeferLateWork {
		return t.rejectLateWork(what)
	}

	// Treat a cancelled context alike in any order of events. The transaction's own always is by now.
	if ctx.Err() == nil && t.awaitCommit(ctx) {
		return nil
	}

	err := errs.LateWorkNotCommitted.With(what, t.name)
	if ctx.Err() != nil {
		err = errs.WithCause(errs.LateWork.With(what), ctx.Err())
		err.Remedy = "the context has ended, so the work cannot wait for the commit; give it one from context.WithoutCancel"
	}
	t.logLateWork(err)
	return err
}
