package vow

import (
	"context"
	"slices"

	"vow.invalid/vow/adapter"
	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/errs"
)

// AfterCommit arranges for fn to run once the transaction in ctx has committed, for example to invalidate a
// cache or to send a mail. fn gets a context without a transaction, and its error is logged. It is lost if the
// process exits first or the outcome is unknown, so work that must happen belongs in a saga.
//
// In the process that began the transaction, fn runs before [Client.Run] returns. In a called service, it runs
// on another goroutine, and only if the transaction has a branch or a saga in any service.
//
// If a transaction of the application, such as an sql.Tx, has uncommitted writes, its rollback drops fn. If it
// is open without any, its rollback prevents the commit. The rollback of a nested transaction does neither.
//
// In a request without a transaction, or after [WithoutTransaction], AfterCommit calls fn immediately, and
// returns its error.
func AfterCommit(ctx context.Context, fn func(context.Context) error) error {
	const what = "vow.AfterCommit"
	if err := awaitIfLate(ctx, what); err != nil {
		return err
	}

	switch scope := scopeOf(ctx).(type) {
	case outside:
		if err := checkBypass(ctx, what); err != nil {
			return err
		}
		return fn(ctx)
	case *local:
		return errs.BadOptions.With("cannot use "+what+" in a step, a TCC callback or a local transaction",
			"move the work to a later saga step, or run it after the local transaction")
	case *transaction:
		if err := scope.enter(what, noUpdate); err != nil {
			return err
		}

		owners := scope.owners(ctx)
		callback := func(ctx context.Context) error {
			if slices.ContainsFunc(owners, func(tx *database.Tx) bool { return tx.IsUndone }) {
				return nil
			}
			return fn(ctx)
		}
		return scope.leave(what, nil, func() {
			scope.callbacks = append(scope.callbacks, callback)
			scope.noteEnclosing(owners)
		})
	}

	// The caller may have lost the context of a transaction that has not committed yet.
	return errs.TransactionRequired.With(what)
}

type committedKey struct{}

// Visible reports whether a transaction has committed, and all its branches are known to have finished. If not, a read
// may still miss its changes. Pass the context of a callback of [AfterCommit], or after [Client.Run] has returned, the
// context that its function received. Only the process that began the transaction gets true.
func Visible(ctx context.Context) bool {
	t, ok := ctx.Value(adapter.ContextKey).(*transaction) // transactionOf can hide a committed one
	if !ok {
		t, ok = ctx.Value(committedKey{}).(*transaction)
	}
	return ok && t.outcome.isVisible.Load()
}

// owners returns each Tx of the transaction that has uncommitted writes.
func (t *transaction) owners(ctx context.Context) (owners []*database.Tx) {
	t.mu.Lock()
	accesses := t.accesses
	t.mu.Unlock()

	for _, a := range accesses {
		if tx := a.Owner(ctx); tx != nil {
			owners = append(owners, tx)
		}
	}
	return owners
}

// runCallbacks calls the functions of AfterCommit in order.
func (t *transaction) runCallbacks(ctx context.Context) {
	ctx = context.WithValue(ctx, committedKey{}, t)
	for _, callback := range t.callbacks {
		err := errs.Protect(func() error { return callback(WithoutTransaction(ctx)) })
		if err != nil {
			t.process.log.ErrorContext(ctx, "a callback of AfterCommit failed",
				"name", t.name, "xid", t.xid, "error", err)
		}
	}
}

// runCallbacksLater runs the callbacks of a called service if its transaction commits.
func (t *transaction) runCallbacksLater(ctx context.Context) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(t.process.ctx, cancel)()

	if t.awaitCommit(ctx) {
		t.runCallbacks(ctx)
	}
}
