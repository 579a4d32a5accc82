package vow

// A called service rolls back a branch that has only read, instead of preparing it. The call then needs no prepared
// transaction and no vote, and later calls may use the database again.

import (
	"context"
	"slices"

	"vow.invalid/vow/internal/wire"
)

// releaseReads rolls back the xa branches of a successful request that need no prepare, and fails unless the others can
// be prepared. The work must have stopped.
func (t *transaction) releaseReads(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx) // a cancellation would close the connections

	for _, b := range t.branches {
		if !b.isActive() {
			continue
		}

		hasOnlyRead, err := b.access.HasOnlyRead(ctx)
		if err != nil {
			return err
		}
		if !hasOnlyRead {
			t.service.written = append(t.service.written, b.resource)
		}

		if hasOnlyRead && !t.awaitsCommit() {
			b.abort(ctx)
		} else if err := b.resource.db.CheckCanPrepare(ctx); err != nil {
			return err
		}
	}

	t.branches = slices.DeleteFunc(t.branches, func(b *branch) bool { return b.released })
	return nil
}

// awaitsCommit reports whether work of a called service may wait for the outcome. It then needs a branch, because an
// initiator without any sends no commit.
func (t *transaction) awaitsCommit() bool {
	return t.callbacks != nil || t.process.config.DeferLateWork
}

// ownUses returns the uses of a request's own xa branches. Reverted and shared ones count as reads.
func (t *transaction) ownUses() (uses wire.Uses) {
	for _, access := range t.accesses {
		uses = uses.With(wire.Use{Name: wire.EscapeName(access.DB.Name), Kind: wire.Read})
	}
	for _, r := range t.service.written {
		uses = uses.With(wire.Use{Name: r.escapedName, Kind: wire.Written})
	}
	return uses
}
