package vow

// This file waits for a rollback to finish. The writes of a TCC try, and of Seata's AT mode, are visible until then. A
// retry would read them, so a failure is retryable only once they are gone.

import (
	"context"
	"slices"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/wire"
)

const rollbackPollPause = 50 * time.Millisecond

// abortAttempt waits for the rollback of the initiator's transaction if it may have visible writes, and returns the
// error to report. For a registered transaction, it also requests that rollback.
func (t *transaction) abortAttempt(ctx context.Context, failure error) error {
	if t.state == committing && errs.OutcomeOf(failure) == Unknown {
		return failure
	}

	hasOwnTry := slices.ContainsFunc(t.branches, func(b *branch) bool { return b.IsBarrier() && !b.isFinished })
	hasTry := hasOwnTry || slices.ContainsFunc(t.remote, wire.Preparation.IsBarrier)
	mustWait := t.registered || (hasTry && canRetry(failure))
	if !mustWait {
		return failure
	}

	timeout := confirmTimeout
	if t.willRetry(failure) {
		timeout = t.initiator.options.timeout()
	}
	v := t.awaitRollback(ctx, errs.Brief(failure), timeout)

	// The leader does not count a try that has not voted, which is left to recovery.
	hasUncountedTry := hasOwnTry && !t.state.mayHaveVoted()
	hasFinished := v.Verdict == "rolled_back" && v.Unfinished == 0 && !hasUncountedTry
	switch {
	case v.Verdict == "committed":
		return errs.CommittedByOther.With(t.name, failure)
	case canRetry(failure) && !hasFinished && ctx.Err() == nil:
		return errs.RollbackUnfinished.With(t.name, failure)
	}
	return failure
}

// awaitRollback requests the rollback until all branches have confirmed it, and returns the last verdict.
func (t *transaction) awaitRollback(ctx context.Context, reason string, timeout time.Duration) wire.Verdict {
	ctx, cancel := outlive(ctx, time.Now().Add(timeout))
	defer cancel()

	r := t.rollbackRequest(ctx, wire.Object{"reason": reason, "wait_finished_ms": confirmTimeout.Milliseconds()})
	r.Wait = confirmTimeout
	t.process.cluster.FlushReports() // the leader also waits for the delayed reports of the own branches

	for {
		v, _ := t.process.cluster.Decide(ctx, r)

		// Pause, because the leader responds immediately while a branch needs an operator.
		isPending := v.Verdict == "overloaded" || (v.Verdict == "rolled_back" && v.Unfinished > 0)
		if !isPending || !async.Sleep(ctx, rollbackPollPause) {
			return v
		}
	}
}
