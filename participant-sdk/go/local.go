package vow

import (
	"context"

	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/wire"
)

// Local runs fn in an ordinary transaction of this database alone, without the coordinator and without
// retries. Use it for [Resource.Once] and [Resource.Publish] in work that involves no other database or
// service, and for a write under [Resource.Fence] on a database without xa.
func (r *Resource) Local(ctx context.Context, fn func(context.Context) error) error {
	if err := awaitIfLate(ctx, r.name); err != nil {
		return err
	}
	if hasWork(ctx) {
		return errs.Nested.With("a local transaction")
	}

	id := wire.BranchID{Preparation: wire.Preparation{Branch: "local"}}
	err := r.transact(ctx, r.db.Pools.Work, id, func(l *local) error { return l.call(ctx, fn) })
	if e, ok := err.(*Error); ok && e.Outcome == Unknown {
		// Forbid a retry: no barrier row records the outcome, so a retry could apply the work twice.
		errs.SetClass(e, ErrOutcomeUnknown)
		e.Retryable = false
		e.Remedy = "check in the database whether the work took effect"
	}
	return err
}
