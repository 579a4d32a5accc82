package database

// This file runs the application's own transactions, each a Tx, inside a transaction of Vow.
//
// All of them share the connection of the branch, where a real COMMIT would make the work permanent before the other
// databases have voted. So a Tx sets a savepoint before its first statement, and its rollback returns there.
//
// That return reverts everything that the connection has done since, whichever Tx did it. Suppose that A writes, B
// writes and commits, and then A rolls back. B's row is gone, and Vow would commit the rest without an error.
//
// The rule is that the savepoint has one holder, which is the only Tx that may return to it. While the holder has only
// read, another Tx moves the savepoint to the current position, and takes it over. Once the holder has written, locked
// rows or failed, it is the owner, and the savepoint stays. Any other write then waits until the owner has ended, and
// fails after the lock timeout. Reads still run, and see the owner's writes.

import (
	"cmp"
	"context"
	"time"

	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/sqlconn"
)

// Tx is a transaction that the application has begun through its driver.
//
// Inside a distributed transaction or a step, it follows "The application's connection" in
// docs/internals/participant-sql.md.
type Tx struct {
	Ctx        context.Context // of its begin
	Access     *Access         // nil outside a distributed transaction
	IsReadOnly bool            // the application has requested that
	hasFailed  bool            // PostgreSQL has rejected its last statement; guarded by the access's turn
	IsUndone   bool            // it has rolled back; guarded by the access's turn
	settings   []setting       // those that it has changed; guarded by the access's turn

	// These are set only in an xa branch, and are guarded by the access's turn.
	hasWritten       bool
	callsBeforeWrite uint32 // the calls that had begun before its first write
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

// Begin returns a joined Tx.
func (a *Access) Begin(ctx context.Context, isReadOnly bool) *Tx {
	tx := &Tx{Ctx: ctx, Access: a, IsReadOnly: isReadOnly}
	a.openTxs.Store(tx, make(chan struct{}))
	return tx
}

// Joined implements [adapter.Tx].
func (tx *Tx) Joined() bool { return tx.Access != nil }

// Commit implements [adapter.Tx].
func (tx *Tx) Commit() (rolledBack bool, err error) {
	defer tx.end()

	a := tx.Access
	err = a.Do(context.Background(), func() error {
		rolledBack = tx.hasFailed
		if rolledBack {
			return a.undo(tx)
		}

		defer a.letGo(tx)
		a.forgetSavepoints(tx)
		return tx.restoreSettings()
	})
	return rolledBack, err
}

// Rollback implements [adapter.Tx].
func (tx *Tx) Rollback() error {
	defer tx.end()
	return tx.Access.Do(context.Background(), func() error { return tx.Access.undo(tx) })
}

// end wakes the callers of AwaitOpenTxs that wait for tx.
func (tx *Tx) end() {
	if ended, wasOpen := tx.Access.openTxs.LoadAndDelete(tx); wasOpen {
		close(ended.(chan struct{}))
	}
}

// OpenTxs returns each Tx that has not ended.
func (a *Access) OpenTxs() (open []*Tx) {
	for tx := range a.openTxs.Range {
		open = append(open, tx.(*Tx))
	}
	return open
}

// AwaitOpenTxs waits until each Tx that is open now has ended. It returns false if ctx ends first, or if one of
// them outlasts the lock timeout.
func (a *Access) AwaitOpenTxs(ctx context.Context) bool {
	var open []chan struct{}
	for _, ended := range a.openTxs.Range {
		open = append(open, ended.(chan struct{}))
	}

	for _, ended := range open {
		select {
		case <-ended:
		case <-ctx.Done():
			return false
		case <-time.After(a.DB.LockTimeout):
			return false
		}
	}
	return true
}

// beforeStatement prepares the savepoint for a statement of tx, which is nil in autocommit mode. The caller has
// rejected a write that another Tx blocks.
func (a *Access) beforeStatement(tx *Tx, isWrite bool) error {
	s := &a.savepoint
	switch {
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
			statements = a.DB.Dialect.Text().MoveSavepoint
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
	if err == nil || sqlconn.SQLState(err) != "" {
		tx.hasFailed = err != nil
	}
	if tx.hasFailed && a.savepoint.holder == tx {
		a.savepoint.isOwned = true
	}
}

// undo returns to the savepoint if tx holds it.
func (a *Access) undo(tx *Tx) error {
	tx.IsUndone = true
	a.forgetSavepoints(tx)
	if tx.hasWritten {
		a.noteRollback(tx.callsBeforeWrite)
	}

	if a.savepoint.holder != tx {
		return nil
	}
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
		case <-time.After(a.DB.LockTimeout):
			return a.Do(ctx, fn)
		}
	}
}

// execSavepoint runs statements on the savepoint. A failure prevents the commit.
func (a *Access) execSavepoint(statements ...string) error {
	err := a.Conn.ExecAll(context.Background(), statements...)
	if err == nil {
		return nil
	}

	// Report an earlier deadlock or lock timeout, which has removed the savepoint or failed the transaction.
	a.observe(err)
	name := a.DB.Name
	if cause := a.TransientError(); cause != nil {
		return a.Fail(errs.Transient.With(name, cause))
	}
	return a.Fail(errs.SavepointFailed.With(name, err))
}

// Owner returns the Tx that has uncommitted writes, or nil.
func (a *Access) Owner(ctx context.Context) (tx *Tx) {
	_ = a.Do(context.WithoutCancel(ctx), func() error { // after an error, the transaction cannot commit
		if a.savepoint.isOwned {
			tx = a.savepoint.holder
		}
		return nil
	})
	return tx
}
