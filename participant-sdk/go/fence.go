package vow

import (
	"context"
	"fmt"

	"vow.invalid/vow/adapter"
	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/errs"
)

// Fence protects the work of the transaction in ctx from a lock that has passed on to another holder. Call it
// before the first read. After an error, which matches [ErrLockLost] if the lock is lost, the transaction
// cannot commit.
func (r *Resource) Fence(ctx context.Context, lock *Lock) error {
	if err := lock.Err(); err != nil {
		return database.PreventCommit(ctx, err)
	}
	return r.FenceToken(ctx, lock.name, lock.token)
}

// FenceToken is like [Resource.Fence], for a lock that another process holds.
func (r *Resource) FenceToken(ctx context.Context, name string, token uint64) error {
	if err := r.raiseFence(ctx, name, token); err != nil {
		return database.PreventCommit(ctx, err)
	}

	switch scope := scopeOf(ctx).(type) {
	case *transaction:
		scope.fences.add(name, token)
	case *local:
		scope.fences.add(name, token)
	}
	return nil
}

// raiseFence records the token in the transaction in ctx, and fails if the database has seen a later one.
func (r *Resource) raiseFence(ctx context.Context, name string, token uint64) error {
	table, err := r.db.OpenTable(ctx, "vow_fence", database.CreateIfMissing)
	if err != nil {
		return err
	}

	access, err := r.enlist(ctx)
	if err != nil {
		return err
	}

	// Run the fence like a write in autocommit mode, so that no rollback of the application can undo it.
	var count int64
	err = access.Run(ctx, nil, r.db.Dialect.Text().Fence[0], func(ctx context.Context, _ adapter.Conn) (err error) {
		count, err = r.db.WriteFence(ctx, access.Conn, table, name, token)
		return err
	})

	switch {
	case errs.As[*Error](err) != nil:
		return err
	case err != nil && r.db.Dialect.IsTransient(err):
		return errs.RowHeld.With("the fence of '"+name+"'", r.name, err)
	case err != nil:
		return r.db.Dialect.Wrap(dialect.OpQuery, "the fence of '"+name+"'", err)
	case count == 0:
		return errs.LockIsLost.With(name, fmt.Sprintf("%s has seen a later token than %d", r.name, token))
	}
	return nil
}
