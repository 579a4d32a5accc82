package vow

import (
	"cmp"
	"context"
	"errors"

	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

// vote sends the votes of a called service, or of a registered transaction's initiator.
func (t *transaction) vote(ctx context.Context) error {
	voting, cancel := outlive(ctx, t.deadline.Add(session.CallTimeout))
	defer cancel()

	t.startVoting()
	if t.registered {
		// A cancellation still fails the request, because a caller that has given up on it could commit.
		err := inParallel(t.branches, func(b *branch) error { return t.register(voting, b) })
		return cmp.Or(t.checkCancelled(ctx), err)
	}

	err := inParallel(t.branches, func(b *branch) error {
		err := t.checkAccepted(t.process.cluster.SendVote(voting, t.xid, b.preparedVote()))
		b.resource.hasAcceptedVote.Store(err == nil)
		return err
	})
	if errors.Is(err, ErrRolledBack) {
		t.execute(ctx, wire.Rollback)
	}
	return err
}

// register sends the vote of one branch, and returns nil if the leader has accepted it.
//
// It rolls the branch back only on the verdict for this vote. The transaction can commit between two votes, so the
// verdict for another branch says nothing about this one.
func (t *transaction) register(ctx context.Context, b *branch) error {
	v, err := t.process.cluster.SendVote(ctx, t.xid, b.preparedVote())
	if v.Verdict == "rolled_back" {
		// Best effort: if the rollback fails, recovery rolls the branch back.
		_ = b.finishAndReport(context.WithoutCancel(ctx), wire.Rollback, session.ReportDelay)
	} else {
		t.mayHaveRegistered.Store(true)
	}

	// An initiator knows the outcome whatever the result is, because it will not request the commit.
	switch {
	case t.initiator == nil || v.Verdict == "accepted":
		return t.checkAccepted(v, err)
	case err != nil:
		return errs.DeadlinePassed.With(b.resource.name, "vote")
	}
	return v.AsError(t.name, RolledBack)
}

// checkAccepted returns the error for the result of a vote or an enlistment, or nil if the leader has accepted it.
func (t *transaction) checkAccepted(v wire.Verdict, err error) error {
	switch {
	case err != nil:
		return errs.InDoubt.With(t.name, err)
	case v.Verdict == "accepted":
		return nil
	case v.Verdict == "rolled_back":
		return v.AsError(t.name, RolledBack)
	}
	return v.AsError(t.name, Unknown)
}
