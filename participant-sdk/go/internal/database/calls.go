package database

// This file relates the statements of an xa branch to the calls that its transaction makes to other services. It
// implements parts of docs/internals/participant-calls.md.

import (
	"context"
	"maps"
	"slices"

	"vow.invalid/vow/adapter"
	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/sqltext"
)

// Transaction is the view that an [Access] to an xa branch has of its distributed transaction.
type Transaction interface {
	// CheckStatement fails if a statement in the branch would miss the writes of a call.
	CheckStatement() error
	// CallCount returns the number of calls that have begun.
	CallCount() uint32
	// HasBranchAfter reports whether a call has left a branch, other than the first count calls.
	HasBranchAfter(count uint32) bool
	// LogLateWork reports the rejection of a statement whose Tx has outlived the transaction's function.
	LogLateWork(err error)
}

// namedSavepoint is a savepoint that the application has set with SQL.
type namedSavepoint struct {
	name        string
	tx          *Tx    // nil in autocommit mode
	callsBefore uint32 // the calls that had begun when it was set
}

// MarkWritten makes the branch count as one that has run anything but a read.
func (a *Access) MarkWritten() { a.isWritten.Store(true) }

// IsWritten reports whether the branch has run anything but a read. A read can still have called a function that
// writes; see [Access.HasOnlyRead].
func (a *Access) IsWritten() bool { return a.isWritten.Load() }

// HasOnlyRead reports whether the branch is certain to have neither writes nor locks, so that a rollback loses
// nothing. The caller must have taken the access back, or be inside [Access.Do].
func (a *Access) HasOnlyRead(ctx context.Context) (bool, error) {
	if a.IsWritten() {
		return false, nil
	}

	suspects, err := a.DB.Server.ListHiddenEffects(ctx, a.Conn, a.branch)
	if err != nil {
		a.observe(err)
		return false, a.DB.Dialect.Wrap(dialect.OpLocal, a.branch.Branch, err)
	}
	return !sqltext.AnyOccurs(suspects, slices.Collect(maps.Keys(a.reads))), nil
}

// HasRevertedCall reports whether the application has rolled back a savepoint or a Tx around a call that has left a
// branch. The caller must have taken the access back.
func (a *Access) HasRevertedCall() bool { return a.hasRevertedCall }

// admitStatement records a statement of tx before it runs, and fails if a call rules it out. tx is nil in
// autocommit mode.
func (a *Access) admitStatement(tx *Tx, text string, isWrite bool) error {
	if a.Transaction == nil {
		return nil
	}
	if err := a.Transaction.CheckStatement(); err != nil {
		return a.Fail(err)
	}

	if isWrite && tx != nil && !tx.hasWritten {
		tx.hasWritten = true
		tx.callsBeforeWrite = a.Transaction.CallCount()
	}

	if !a.IsWritten() && (isWrite || sqltext.IsAmbiguous(text)) {
		a.MarkWritten()
		if a.OnFirstWrite != nil {
			a.OnFirstWrite()
		}
	}
	if !a.IsWritten() {
		a.reads[text] = struct{}{}
	}
	return nil
}

// rejectLateStatement returns the error for a statement of tx that has missed the end of the transaction's function.
func (a *Access) rejectLateStatement(tx *Tx) error {
	err := a.endedError()
	if tx == nil {
		return errs.WithCause(err, adapter.ErrRouteAgain)
	}

	a.Transaction.LogLateWork(err)
	return err
}

// noteResult records the effects of statements that have been sent.
func (a *Access) noteResult(tx *Tx, statements []sqltext.Statement, err error) {
	if a.Transaction == nil {
		return
	}

	hasSavepoints := false
	for _, s := range statements {
		if action, name := a.DB.Syntax().Savepoint(s); action != sqltext.NoSavepoint {
			hasSavepoints = true
			a.noteSavepoint(tx, action, name)
		}
	}

	// After a failure, it is unknown how much has taken effect. The prepare reports a failed transaction.
	if err != nil {
		a.MarkWritten()
	}
	if err != nil && hasSavepoints {
		a.named = nil
	}
}

// noteSavepoint applies a statement to the stack of savepoints. An unknown savepoint may precede every call.
func (a *Access) noteSavepoint(tx *Tx, action sqltext.SavepointAction, name string) {
	if action == sqltext.SetSavepoint {
		a.named = append(a.named, namedSavepoint{name: name, tx: tx, callsBefore: a.Transaction.CallCount()})
		return
	}

	// A name refers to its latest savepoint. Both actions remove those after it.
	var target namedSavepoint
	for len(a.named) > 0 && target.name == "" {
		last := len(a.named) - 1
		if a.named[last].name == name {
			target = a.named[last]
		}
		a.named = a.named[:last]
	}

	if action == sqltext.RollBackToSavepoint {
		a.named = append(a.named, target)
		a.noteRollback(target.callsBefore)
	}
}

// noteRollback records a return to the point at which this many calls had begun.
func (a *Access) noteRollback(callsBefore uint32) {
	a.hasRevertedCall = a.hasRevertedCall || a.Transaction.HasBranchAfter(callsBefore)
}

// forgetSavepoints drops the savepoints of a Tx that ends, which would hide earlier ones of the same names.
func (a *Access) forgetSavepoints(tx *Tx) {
	a.named = slices.DeleteFunc(a.named, func(s namedSavepoint) bool { return s.tx == tx })
}
