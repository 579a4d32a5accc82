package vow

// This file lets a called service respond before it prepares. The leader must know each branch before the caller can
// request the commit. So a branch enlists its nonce together with its first write, and the service responds first only
// if every enlistment was accepted. Otherwise it prepares first, and sends the same vote.

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

// enlistNonce sends the enlistment if the branch could vote late. It does not wait for the response.
func (t *transaction) enlistNonce(b *branch) {
	t.mu.Lock()
	defer t.mu.Unlock()

	// A caller without a mode would retry every refusal. A mistake in the configuration should fail the response.
	p := t.process
	isAllowed := t.service.hasMode && t.service.share != ShareNever && !t.registered && t.state == working
	if !isAllowed || !b.resource.hasAcceptedVote.Load() || len(p.pendingVotes) == maxPendingVotes {
		return
	}

	s := p.cluster.Current()
	if s == nil || !s.SupportsLateVotes {
		return
	}

	request := session.Request{
		Path: "/v1/transactions/" + t.xid + "/enlistments",
		Body: wire.Object{"branch": b.Branch, "nonce": b.Nonce, "resource": b.resource.name, "session": s.ID},
	}
	acceptance := make(chan bool, 1)
	go func() {
		var v wire.Verdict
		err := p.cluster.CallOn(p.ctx, s, request, &v)
		acceptance <- err == nil && v.Verdict == "accepted"
	}()
	b.isEnlisted = sync.OnceValue(func() bool { return <-acceptance })
}

// awaitEnlistment reports whether the leader has accepted the branch's nonce. The work must have stopped.
func (b *branch) awaitEnlistment() bool { return b.isEnlisted != nil && b.isEnlisted() }

// reserveLateVote reports whether the service may respond now. If so, the vote is pending.
func (t *transaction) reserveLateVote() bool {
	mustVoteFirst := func(b *branch) bool { return !b.awaitEnlistment() }
	isReady := len(t.branches) > 0 && len(t.service.shared) == 0 && !slices.ContainsFunc(t.branches, mustVoteFirst)

	// An inner route may have declined after the first write.
	return isReady && t.service.share != ShareNever && t.process.pendingVotes.reserve()
}

// refuseLate fails the caller's commit with this error.
func (t *transaction) refuseLate(ctx context.Context, cause error) {
	refusal := wire.NewRefusal(cause)
	level := slog.LevelWarn
	if refusal.Retryable {
		level = slog.LevelDebug
	}
	t.process.log.Log(ctx, level, "a request has responded, but fails the commit",
		"name", t.name, "xid", t.xid, "error", cause)

	ctx, cancel := context.WithDeadline(ctx, t.deadline.Add(session.CallTimeout))
	defer cancel()

	// One refusal fails the commit. Without it, the deadline does.
	ballot := t.branches[0].preparedVote()
	ballot.Kind = "refused"
	ballot.Error = refusal
	_, _ = t.process.cluster.SendVote(ctx, t.xid, ballot)
}

// withdrawNonces lets the caller commit without the branches, after the request has failed without a vote.
func (t *transaction) withdrawNonces(ctx context.Context) {
	for _, b := range t.branches {
		if b.isEnlisted == nil {
			continue
		}

		// The withdrawal must not overtake the enlistment, which may have been accepted even without a response.
		b.awaitEnlistment()
		ballot := b.preparedVote()
		ballot.Kind = "withdrawn"

		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), session.CallTimeout)
		_, _ = t.process.cluster.SendVote(limited, t.xid, ballot)
		cancel()
	}
}
