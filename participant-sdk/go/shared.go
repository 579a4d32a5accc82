package vow

// This file lets several calls of one transaction continue the same database transaction in a service.
//
// Usually a call prepares its branch before it responds, so the next call cannot see its writes, and waits for its
// locks. A shared branch instead stays open between the calls, until the coordinator's command prepares it. But an
// open transaction exists only on one connection of one process. Suppose that the first call writes, the process
// restarts, and the second call begins a new branch of the same name. Its vote would commit half of the work.
//
// The rule is that a branch announces a random number, its enlistment, to the leader before it begins. A successor has
// another number, upon which the leader rolls the transaction back. Each call also enlists a receipt, which is a branch
// without work that the commit request must list. If the response to a call is lost, its writes are in the shared
// branch although the initiator does not know of them, and the missing receipt prevents the commit.

import (
	"context"
	"errors"
	"fmt"

	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

// Each request on a shared branch has a savepoint, to which an expected error returns.
const (
	beginCall  = "savepoint vow_call"
	revertCall = "rollback to savepoint vow_call"
	endCall    = "release savepoint vow_call"
)

// enlistShared ends the operation that enlist has entered, with an access to the resource's shared branch.
func (t *transaction) enlistShared(ctx context.Context, r *Resource) (*database.Access, error) {
	ctx, cancel := context.WithDeadline(ctx, t.deadline)
	defer cancel()

	s, err := t.continueShared(ctx, r)
	if err != nil {
		return nil, t.leave(r.name, err, noUpdate)
	}

	access := s.access
	err = t.leave(r.name, nil, func() {
		t.service.shared = append(t.service.shared, s)
		t.accesses = append(t.accesses, access)
	})
	if err != nil {
		s.remove()
	}
	return access, err
}

// continueShared takes or creates the resource's shared branch, and begins this request in it.
func (t *transaction) continueShared(ctx context.Context, r *Resource) (*sharedBranch, error) {
	if err := t.sendEnlistment(ctx, r, t.receipt(r), receiptEnlistment); err != nil {
		return nil, err
	}

	fresh := newSharedBranch(t.xid, r)
	s, err := t.process.takeShared(fresh.Key(), r.name, fresh)
	if err != nil {
		return nil, err
	}

	// Reject a duplicate or late request without harming the work of the others.
	if s.paths[t.path] {
		s.put()
		return nil, errs.DuplicateCall.With(r.name)
	}
	if s.isPrepared {
		s.put()
		return nil, wire.Verdict{Verdict: "rolled_back", Reason: "voted_after_commit"}.AsError(t.name, RolledBack)
	}
	s.paths[t.path] = true

	if s == fresh {
		err = t.beginShared(ctx, s)
	} else {
		s.access = s.active.OpenAccess()
	}
	if err == nil {
		err = s.active.Exec(ctx, beginCall)
	}
	if err != nil {
		s.remove()
		return nil, err
	}
	return s, nil
}

// beginShared enlists a new branch, and begins it. The enlistment comes first, because in the wrong process the
// handler would miss the writes of earlier calls, and could respond with a false 404.
func (t *transaction) beginShared(ctx context.Context, s *sharedBranch) error {
	t.process.workers.Go(func() { s.watch(t.deadline) }) // if the client is closed, the enlistment fails

	if err := t.sendEnlistment(ctx, s.resource, s.Branch, s.enlistment); err != nil {
		return err
	}
	return s.begin(ctx, t.deadline)
}

// receipt returns the name of this request's receipt for the resource.
func (t *transaction) receipt(r *Resource) string { return wire.BranchName(t.path, r.name) }

// sendEnlistment returns nil if the leader has accepted the shared branch or receipt.
func (t *transaction) sendEnlistment(ctx context.Context, r *Resource, name string, enlistment uint64) error {
	body := wire.Object{"branch": name, "resource": r.name, "enlistment": fmt.Sprint(enlistment)}
	v, err := t.process.cluster.Decide(ctx, session.Request{
		Path:     "/v1/transactions/" + t.xid + "/enlistments",
		Body:     body,
		FailFast: true,
		Before:   func(current *session.Session) { body["session"] = current.ID },
	})
	if errors.Is(err, session.ErrOutage) {
		return beginFailure(t.name, err)
	}
	return t.checkAccepted(v, err)
}

// handOverShared keeps or reverts the request's work in its shared branches, and leaves them to later calls. It
// returns their entries and those of the receipts for the response. The nonce 0 means that none has voted.
func (t *transaction) handOverShared(ctx context.Context, keep bool) (list []wire.Preparation, err error) {
	// Releasing the savepoint fails if the handler has swallowed an error that broke the branch.
	statements := []string{revertCall, endCall}
	if keep {
		statements = []string{endCall}
	}
	for _, s := range t.service.shared {
		if err := s.active.Exec(context.WithoutCancel(ctx), statements...); err != nil {
			return nil, err
		}
	}

	for _, s := range t.service.shared {
		list = append(list, wire.Preparation{Branch: s.Branch}, wire.Preparation{Branch: t.receipt(s.resource)})
		s.put()
	}
	t.service.shared = nil
	return list, nil
}

// abandonShared rolls back the shared branches that the request has not handed over.
func (t *transaction) abandonShared() {
	for _, s := range t.service.shared {
		s.remove()
	}
}
