package vow

import (
	"context"

	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/wire"
)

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
