package vow

import (
	"context"
	"slices"

	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/wire"
)

// enlist returns the access to the resource's xa branch, which begins with the first call.
func (t *transaction) enlist(ctx context.Context, r *Resource) (*database.Access, error) {
	// Without this lock, two goroutines could each begin a branch on the same resource.
	t.enlisting.Lock()
	defer t.enlisting.Unlock()

	if access := t.openAccess(r); access != nil {
		return access, nil
	}

	// Every path after a successful enter must call leave, directly or through adopt. Otherwise the operation stays
	// pending, and the transaction cannot commit.
	view := branchView{txn: t, resource: r}
	var isShared, isListed bool
	var conflict error
	err := t.enter(r.name, func() {
		view.responsesBefore = t.uses.responses
		isShared = t.sharesBranches()
		isListed = t.uses.known.KindOf(r.escapedName) == wire.Shared
		conflict = t.uses.checkBegin(r, t.mode, isShared)
	})
	if err != nil {
		return nil, err
	}

	var access *database.Access
	switch {
	case conflict != nil:
		err = t.leave(r.name, conflict, noUpdate)
	case isShared:
		access, err = t.enlistShared(ctx, view, isListed)
	default:
		access, err = t.enlistOwn(ctx, view)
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

// openAccess returns nil unless the function is running, and has a branch on the resource.
func (t *transaction) openAccess(r *Resource) *database.Access {
	t.mu.Lock()
	defer t.mu.Unlock()

	i := slices.IndexFunc(t.accesses, func(a *database.Access) bool { return a.DB == r.db })
	if i < 0 || t.state != working {
		return nil
	}
	return t.accesses[i]
}

// enlistOwn ends the operation that enlist has entered, with an access to a branch that no other request continues.
func (t *transaction) enlistOwn(ctx context.Context, view branchView) (*database.Access, error) {
	role := database.InService
	if t.initiator != nil {
		role = database.InInitiator
	}

	r := view.resource
	b := &branch{BranchID: wire.NewBranchID(t.xid, wire.BranchName(t.path, r.name)), resource: r}
	err := b.begin(ctx, t.deadline, role)
	if err == nil {
		b.access.Transaction = view
		b.access.OnFirstWrite = func() { t.enlistNonce(b) }
	}
	return b.access, t.adopt(ctx, b, err)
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
