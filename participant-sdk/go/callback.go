package vow

import (
	"context"

	"vow.invalid/vow/adapter"
	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/wire"
)

// local is a local transaction, as the scope of a TCC callback, a step, or the function of [Resource.Local].
type local struct {
	*database.Local
	resource         *Resource
	isTry, isConfirm bool // the callback is that part of a TCC action
	fences           fenceSet
}

func localOf(ctx context.Context) *local {
	l, _ := scopeOf(ctx).(*local)
	return l
}

// transact runs body in a local transaction, and commits it.
func (r *Resource) transact(ctx context.Context, pool adapter.Pool, id wire.BranchID, body func(*local) error) error {
	return r.db.Transact(ctx, pool, id, func(tx *database.Local) error { return body(&local{Local: tx, resource: r}) })
}

// call runs a callback of the application, and verifies that its work is intact.
func (l *local) call(ctx context.Context, fn func(context.Context) error) error {
	err := l.Lend(withScope(withKey(ctx, l.ID), l), func(work context.Context) error { return callInside(ctx, work, fn) })
	if err == nil {
		return nil
	}

	// Make a transient error of the database retryable, even if the callback has described it in its own
	// words. Other errors of the application pass unchanged.
	isClassified := errs.As[*Error](err) != nil || errs.As[*refusal](err) != nil
	if !isClassified && l.Access.TransientError() != nil {
		return errs.Transient.With(l.resource.name, err)
	}
	return err
}

// Fail prevents the commit.
func (l *local) Fail(err error) { l.Access.Fail(err) }

type keyKey struct{}

func withKey(ctx context.Context, id wire.BranchID) context.Context {
	if id.XID == "" {
		return ctx
	}
	return context.WithValue(ctx, keyKey{}, id.Key())
}

// IdempotencyKey returns a key that is the same in all attempts of all callbacks of one TCC branch or saga
// step. Pass it to systems outside the database. It is "" outside such a callback.
func IdempotencyKey(ctx context.Context) string {
	key, _ := ctx.Value(keyKey{}).(string)
	return key
}
