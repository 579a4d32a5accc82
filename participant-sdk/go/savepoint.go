package vow

import (
	"cmp"
	"context"
	"database/sql"
	"time"

	"vow.invalid/vow/internal/errs"
)

// Tx is a transaction that the application has begun through its driver. Only driver adapters use this type.
//
// Inside a distributed transaction or a step, a Tx has no connection of its own. Its commit and rollback are
// operations on one savepoint, as docs/internals/participant-sql.md specifies under "The application's connection".
type Tx struct {
	ctx       context.Context // of its begin
	access    *Access         // nil outside a distributed transaction
	hasFailed bool            // PostgreSQL has rejected its last statement; guarded by the access's turn
	isUndone  bool            // its work is rolled back; guarded by the access's turn
}

// savepoint is the state of the savepoint vow_app. While a Tx is its holder, all work that the application
// has committed precedes it, so a return to it undoes only the work of that Tx.
type savepoint struct {
	exists  bool
	holder  *Tx
	isOwned bool // the holder has written, locked or failed, so the savepoint must stay where it is

	released chan struct{} // closed when the ownership ends; nil unless a write waits for that
}

// blocks reports whether another Tx is the owner, whose rollback would also undo a write of tx.
func (s *savepoint) blocks(tx *Tx) bool { return s.isOwned && s.holder != tx }

// Begin begins a Tx. Unless that is [Tx.Joined], the adapter must also begin a transaction of the driver.
func Begin(ctx context.Context, r *Resource, level sql.IsolationLevel) (*Tx, error) {
	if !Joins(ctx, r) {
		return &Tx{ctx: ctx}, nil
	}

	if err := r.checkIsolation(ctx, level); err != nil {
		return nil, preventCommit(ctx, err)
	}

	access, err := r.enlist(ctx)
	if err != nil {
		return nil, err
	}
	tx := &Tx{ctx: ctx, access: access}
	access.openTxs.Store(tx, make(chan struct{}))
	return tx, nil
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
	if level <= actual || r.dialect == SQLite {
		return nil
	}

	err := errs.SessionIsolation.With(r.name, level, actual)
	if snapshotOf(ctx) != nil {
		err.Remedy = "in a snapshot, request at most repeatable read"
	}
	return err
}

// Joined reports whether tx is part of a distributed transaction, a step or a snapshot.
func (tx *Tx) Joined() bool { return tx.access != nil }

// route is [Route] for a statement of tx. Such a statement needs no context of its own.
func (tx *Tx) route(ctx context.Context, r *Resource, statement string) (*Access, error) {
	switch {
	case Joins(ctx, r) && scopeOf(ctx) != scopeOf(tx.ctx):
		return nil, preventCommit(ctx, errs.WithRemedy(errs.EarlierSession.With(r.name),
			"begin it with the transaction's context, as in db.BeginTx(ctx, nil) or db.WithContext(ctx).Begin()"))
	case tx.Joined():
		return tx.access, nil
	case scopeOf(ctx) == nil:
		ctx = tx.ctx
	}
	return nil, r.checkOutside(ctx, statement)
}

// Commit keeps the work of a joined Tx for the enclosing transaction. After a failed statement on PostgreSQL,
// it rolls the work back instead, as the server would.
func (tx *Tx) Commit() (rolledBack bool, err error) {
	defer tx.end()

	a := tx.access
	err = a.Do(context.Background(), func() error {
		rolledBack = tx.hasFailed
		if rolledBack {
			return a.undo(tx)
		}
		a.letGo(tx)
		return nil
	})
	return rolledBack, err
}

// Rollback undoes the work of a joined Tx.
func (tx *Tx) Rollback() error {
	defer tx.end()
	return tx.access.Do(context.Background(), func() error { return tx.access.undo(tx) })
}

// end wakes the callers of awaitOpenTxs that wait for tx.
func (tx *Tx) end() {
	if ended, wasOpen := tx.access.openTxs.LoadAndDelete(tx); wasOpen {
		close(ended.(chan struct{}))
	}
}

// awaitOpenTxs waits until each Tx that is open now has ended. It returns false if ctx ends first, or if one of
// them outlasts the lock timeout.
func (a *Access) awaitOpenTxs(ctx context.Context) bool {
	var open []chan struct{}
	for _, ended := range a.openTxs.Range {
		open = append(open, ended.(chan struct{}))
	}

	for _, ended := range open {
		select {
		case <-ended:
		case <-ctx.Done():
			return false
		case <-time.After(a.conn.resource.options.LockTimeout):
			return false
		}
	}
	return true
}

// beforeStatement prepares the savepoint for a statement of tx, which is nil in autocommit mode.
func (a *Access) beforeStatement(tx *Tx, isWrite bool) error {
	s := &a.savepoint
	switch {
	case isWrite && s.blocks(tx):
		return a.fail(errs.SecondSession.With(a.conn.resource.name))
	case s.isOwned:
		return nil
	case tx == nil:
		s.holder = nil // the statement is committed, so the next Tx must move the savepoint behind it
		return nil
	}

	// Move the savepoint even before a read. The read can fail, or call a function that writes.
	if s.holder != tx {
		statements := []string{"savepoint vow_app"}
		if s.exists {
			statements = a.conn.resource.dialect.text().moveSavepoint
		}
		if err := a.execSavepoint(statements...); err != nil {
			return err
		}
	}
	*s = savepoint{exists: true, holder: tx, isOwned: isWrite}
	return nil
}

// afterStatement records the result of a statement of tx, which is nil in autocommit mode.
func (a *Access) afterStatement(tx *Tx, err error) {
	if tx == nil {
		return
	}

	// An error of the driver alone changes nothing in the server. After an error of the server, only a return
	// to one of the application's own savepoints can succeed.
	if err == nil || sqlState(err) != "" {
		tx.hasFailed = err != nil
	}
	if tx.hasFailed && a.savepoint.holder == tx {
		a.savepoint.isOwned = true
	}
}

// undo returns to the savepoint if tx holds it.
func (a *Access) undo(tx *Tx) error {
	if a.savepoint.holder != tx {
		return nil
	}
	tx.isUndone = true
	a.letGo(tx)
	return a.execSavepoint("rollback to savepoint vow_app")
}

// letGo ends the claim of tx on the savepoint, if it has one.
func (a *Access) letGo(tx *Tx) {
	if a.savepoint.holder != tx {
		return
	}
	if a.savepoint.released != nil {
		close(a.savepoint.released)
	}
	a.savepoint = savepoint{exists: true}
}

// doUnblocked is like [Access.Do], but first lets the owners in other goroutines finish, so that tx can write.
// If one of them outlasts the lock timeout, it is probably the caller's own, and fn runs nevertheless.
func (a *Access) doUnblocked(ctx context.Context, tx *Tx, fn func() error) error {
	for {
		var released chan struct{}
		err := a.Do(ctx, func() error {
			s := &a.savepoint
			if !s.blocks(tx) || a.failure.Load() != nil {
				return fn()
			}
			s.released = cmp.Or(s.released, make(chan struct{}))
			released = s.released
			return nil
		})
		if released == nil {
			return err
		}

		select {
		case <-released:
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(a.conn.resource.options.LockTimeout):
			return a.Do(ctx, fn)
		}
	}
}

// owners returns each Tx of the transaction that has uncommitted writes.
func (t *transaction) owners(ctx context.Context) (owners []*Tx) {
	t.mu.Lock()
	accesses := t.accesses
	t.mu.Unlock()

	for _, a := range accesses {
		_ = a.Do(context.WithoutCancel(ctx), func() error { // after an error, the transaction cannot commit
			if a.savepoint.isOwned {
				owners = append(owners, a.savepoint.holder)
			}
			return nil
		})
	}
	return owners
}

// execSavepoint runs statements on the savepoint. A failure prevents the commit.
func (a *Access) execSavepoint(statements ...string) error {
	err := a.conn.execAll(context.Background(), statements...)
	if err == nil {
		return nil
	}

	// Report an earlier deadlock or lock timeout, which has removed the savepoint or failed the transaction.
	a.observe(err)
	name := a.conn.resource.name
	if cause := a.transientError(); cause != nil {
		return a.fail(errs.Transient.With(name, cause))
	}
	return a.fail(errs.SavepointFailed.With(name, err))
}
