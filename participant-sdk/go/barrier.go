package vow

import (
	"context"

	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/wire"
)

// finisher confirms or cancels a try.
type finisher func(ctx context.Context, confirm bool, payload []byte) error

// finishBarrier confirms or cancels a try.
func (r *Resource) finishBarrier(ctx context.Context, id wire.BranchID, confirm bool) error {
	if _, err := r.db.OpenTable(ctx, "vow_branch", database.CreateIfMissing); err != nil {
		return err
	}
	return r.transact(ctx, r.db.Pools.Barriers, id, func(l *local) error { return l.finishTry(ctx, confirm) })
}

// finishTry moves the row to its final state and runs the callback, unless an earlier attempt has.
func (l *local) finishTry(ctx context.Context, confirm bool) error {
	id := l.ID
	target := "committed"
	if !confirm {
		target = "cancelled"

		// Add a tombstone, which blocks a late try. If that succeeds, no try has run that must be undone.
		x, _ := wire.ParseXID(id.XID)
		added, err := l.Add(ctx, database.Barrier{Nonce: id.Nonce, Kind: "tcc", State: target}, x.DeadlineMs())
		if added || err != nil {
			return err
		}
	}

	row, err := l.Find(ctx)
	if err != nil {
		return err
	}

	// Accept a missing row below the expiry bound, because it was confirmed before its deletion.
	if row.State == "" && confirm {
		expired, err := l.HasExpired(ctx)
		if expired || err != nil {
			return err
		}
	}

	// Return unless this branch has an open row. A row with another nonce belongs to another preparation, and
	// counts as missing. A finished row may exist only on the primary, so Find has updated it, and transact commits
	// even if this function fails. That commit waits for the standbys, before the result is reported.
	switch {
	case row.Nonce != id.Nonce && confirm:
		return errs.CannotCommit.With(id, "it has no row in vow_branch")
	case row.Nonce != id.Nonce || row.State == target:
		return nil
	case row.State == "cancelled":
		return errs.CannotCommit.With(id, "it is cancelled")
	case row.State == "committed":
		return errs.CannotRollBack.With(id)
	}

	finish := l.resource.finisherOf(row.Kind, row.Action)
	if finish == nil {
		return reassign{errs.ActionUnknown.With(id, " '"+row.Action+"' of the kind "+row.Kind)}
	}

	// Change the row before the callback runs. A callback that wrongly commits the local transaction then
	// commits the row with its work. Otherwise each retry would repeat the work.
	if err := l.Set(ctx, target, nil); err != nil {
		return err
	}
	l.isConfirm = confirm
	return l.call(ctx, func(ctx context.Context) error { return finish(ctx, confirm, row.Payload) })
}

// finisherOf returns nil unless this process can finish the rows of this kind and action.
func (r *Resource) finisherOf(kind, action string) finisher {
	if finish, ok := r.actions.Load(action); ok && kind == "tcc" {
		return finish.(finisher)
	}
	return nil
}
