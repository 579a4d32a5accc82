package vow

import (
	"cmp"
	"context"
	"database/sql"

	"vow.invalid/vow/adapter"
	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/sqltext"
)

// router implements [adapter.Router]. The separate type hides its methods from applications.
type router struct{ *Resource }

func (r router) Joins(ctx context.Context) bool {
	if r.process.config.DeferLateWork {
		_ = awaitIfLate(ctx, r.name) // after a failure, the caller's statements fail alike
	}
	return r.joins(ctx)
}

func (r router) Route(ctx context.Context, held *adapter.HeldConn, begun adapter.Tx, statement string,
) (adapter.Access, error) {
	if err := awaitIfLate(ctx, r.name); err != nil {
		return nil, err
	}

	tx, _ := begun.(*database.Tx)
	access, err := r.route(ctx, tx, statement)
	if err != nil {
		return nil, err
	}

	if access == nil {
		if held != nil {
			held.IsUsed = true
		}
		return nil, nil
	}
	if held != nil && held.IsUsed {
		return nil, database.PreventCommit(ctx, access.Fail(errs.WithRemedy(errs.EarlierSession.With(r.name),
			"take the connection and make its settings inside the transaction, with the transaction's context")))
	}
	return access, nil
}

func (r router) Begin(ctx context.Context, options sql.TxOptions) (adapter.Tx, error) {
	if err := awaitIfLate(ctx, r.name); err != nil {
		return nil, err
	}
	if !r.joins(ctx) {
		return &database.Tx{Ctx: ctx}, nil
	}

	if err := r.checkIsolation(ctx, options.Isolation); err != nil {
		return nil, database.PreventCommit(ctx, err)
	}

	access, err := r.enlist(ctx)
	if err != nil {
		return nil, err
	}
	return access.Begin(ctx, options.ReadOnly), nil
}

// joins reports whether the statements with this context belong to a transaction, a snapshot, or a step on
// the resource.
func (r *Resource) joins(ctx context.Context) bool {
	switch scope := scopeOf(ctx).(type) {
	case *transaction, *snapshot:
		return true
	case *local:
		return scope.resource == r
	}
	return false
}

// route returns the access for a statement, or nil if it runs outside Vow. tx is nil in autocommit mode.
// Otherwise the statement needs no context of its own.
func (r *Resource) route(ctx context.Context, tx *database.Tx, statement string) (*database.Access, error) {
	switch {
	case tx == nil && r.joins(ctx):
		return r.enlist(ctx)
	case tx == nil:
	case r.joins(ctx) && scopeOf(ctx) != scopeOf(tx.Ctx):
		return nil, database.PreventCommit(ctx, errs.WithRemedy(errs.EarlierSession.With(r.name),
			"begin it with the transaction's context, as in db.BeginTx(ctx, nil) or db.WithContext(ctx).Begin()"))
	case tx.Joined():
		return tx.Access, nil
	case scopeOf(ctx) == nil:
		ctx = tx.Ctx
	}
	return nil, r.checkOutside(ctx, statement)
}

// enlist returns the access to the snapshot or the local transaction in ctx, or else to the resource's xa
// branch, which begins with the first call.
func (r *Resource) enlist(ctx context.Context) (*database.Access, error) {
	if s := snapshotOf(ctx); s != nil {
		return s.enlist(ctx, r)
	}
	if l := localOf(ctx); l != nil && l.resource == r {
		return l.Access, nil
	}
	t := transactionOf(ctx)
	if t == nil {
		return nil, noTransaction(ctx, r.name)
	}
	return t.enlist(ctx, r)
}

// checkOutside rejects a write that joins no transaction, unless its context is marked for that. It also
// rejects a statement that has missed its snapshot.
func (r *Resource) checkOutside(ctx context.Context, statement string) error {
	if err := r.checkNoSnapshot(ctx, statement); err != nil {
		return err
	}
	if r.db.Syntax().IsRead(statement) {
		return nil
	}
	if scope, isOutside := scopeOf(ctx).(outside); isOutside {
		if t, ok := scope.hidden.(*transaction); ok {
			t.noteWriteBeside(r)
		}
		return checkBypass(ctx, r.name)
	}

	if l := localOf(ctx); l != nil {
		return database.PreventCommit(ctx, errs.OtherDatabase.With(r.name, l.resource.name))
	}
	if r.options.LogUnmarked {
		r.logUnmarked(ctx, statement)
		return nil
	}
	if IdempotencyKey(ctx) != "" {
		return errs.WithRemedy(errs.UnmarkedContext.With(r.name), "a plain step has no database; "+
			"register the step with vow.RegisterStep, or run an idempotent write with vow.WithoutTransaction")
	}
	return errs.UnmarkedContext.With(r.name)
}

// checkBypass rejects an effect with the context of a request that is running a transaction, and prevents that
// commit. Usually a closure has captured the wrong context, and the effect would survive a rollback.
func checkBypass(ctx context.Context, target string) (err error) {
	scope, _ := scopeOf(ctx).(outside)
	for _, inner := range scope.running() {
		if snapshotOf(inner) != nil {
			continue // a snapshot has no rollback that the effect could survive
		}

		bypass := errs.UnmarkedContext.With(target)
		bypass.Message = "cannot use " + target + " with the context of a request that is running a transaction"
		bypass.Remedy = "pass the context that the transaction's function or handler receives; " +
			"for work that must take effect by itself, use vow.WithoutTransaction"
		err = database.PreventCommit(inner, bypass)
	}
	return err
}

// logUnmarked logs each statement once. It omits the text from the first string literal on, which may be
// confidential.
func (r *Resource) logUnmarked(ctx context.Context, statement string) {
	const maxRemembered = 1000
	start := sqltext.StatementStart(statement)
	if _, isKnown := r.unmarked.Load(start); isKnown {
		return
	}

	if r.unmarkedCount.Add(1) <= maxRemembered {
		r.unmarked.Store(start, nil)
	}
	r.process.log.WarnContext(ctx, "a write commits outside any transaction",
		"statement", start, "error", errs.UnmarkedContext.With(r.name))
}

// checkIsolation rejects a stricter level than that of the transaction in ctx. The level of a running
// transaction cannot change, and a weaker one could corrupt data silently.
func (r *Resource) checkIsolation(ctx context.Context, level sql.IsolationLevel) error {
	actual := sql.LevelReadCommitted
	switch scopeOf(ctx).(type) {
	case *transaction:
		actual = cmp.Or(r.options.Isolation, actual)
	case *snapshot:
		actual = sql.LevelSnapshot
	}
	if level <= actual || r.db.Dialect == dialect.SQLite {
		return nil
	}

	err := errs.SessionIsolation.With(r.name, level, actual)
	if snapshotOf(ctx) != nil {
		err.Remedy = "in a snapshot, request at most repeatable read"
	}
	return err
}
