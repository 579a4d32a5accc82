package database

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"vow.invalid/vow/adapter"
	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/sqlconn"
	"vow.invalid/vow/internal/sqltext"
)

// Access is the application's right to use a connection, which ends when the function of its transaction
// returns. A goroutine that outlives the function would otherwise write outside the transaction.
type Access struct {
	DB        *DB
	Conn      *sqlconn.Conn
	turn      chan struct{} // held by the running statement
	isCopying atomic.Bool   // that statement is a COPY

	snapshot Scope // nil unless the function is that of a snapshot

	// These are set only for an xa branch, before the first statement.
	Transaction  Transaction
	OnFirstWrite func() // if set, precedes the first statement that is not a read
	branch       dialect.Branch

	ended    atomic.Bool
	lost     atomic.Bool // a statement has lost the connection
	TimedOut atomic.Bool // the context of a statement has expired

	transient  atomic.Pointer[error] // the first transient error of a statement
	retryCause atomic.Pointer[error] // the first transient error that prevents the commit; see TakeBack
	failure    atomic.Pointer[error] // the first error that prevents the commit

	savepoint savepoint // guarded by turn
	openTxs   sync.Map  // for each *Tx that has not ended, a channel that its end closes

	// See calls.go. All but the first are guarded by turn.
	isWritten       atomic.Bool
	reads           map[string]struct{} // the text of each statement before the first write
	named           []namedSavepoint
	hasRevertedCall bool
}

func newAccess(db *DB, conn *sqlconn.Conn) *Access {
	return &Access{DB: db, Conn: conn, turn: make(chan struct{}, 1)}
}

// Scope is a transaction, a callback or a snapshot that a context carries under [adapter.ContextKey].
type Scope interface {
	// Fail prevents the success of the scope.
	Fail(err error)
}

// PreventCommit fails the scope in ctx, even if the application ignores the returned error.
func PreventCommit(ctx context.Context, err error) error {
	if scope, ok := ctx.Value(adapter.ContextKey).(Scope); ok {
		scope.Fail(err)
	}
	return err
}

// Run implements [adapter.Access].
func (a *Access) Run(ctx context.Context, begun adapter.Tx, statement string,
	send func(context.Context, adapter.Conn) error, args ...any,
) error {
	tx, _ := begun.(*Tx)
	if statement == tracedStatement {
		if route, ok := ctx.Value(tracedRouteKey{}).(*tracedRoute); ok {
			*route = tracedRoute{access: a, tx: tx}
		}
	}

	syntax := a.DB.Syntax()
	statements := syntax.Split(statement)
	if err := a.checkStatements(tx, statements); err != nil {
		return PreventCommit(ctx, a.Fail(err))
	}
	if err := a.checkHookInputs(ctx, tx); err != nil {
		return PreventCommit(ctx, a.Fail(err))
	}
	if a.snapshot != nil && syntax == sqltext.MySQL && slices.ContainsFunc(statements, sqltext.Statement.IsLockingRead) {
		err := errs.BadOptions.With("a locking read of "+a.DB.Name+" would bypass the snapshot",
			"remove FOR SHARE or LOCK IN SHARE MODE; instead of SET with a subquery, use SELECT INTO")
		a.snapshot.Fail(err)
		return err
	}

	// A change of a setting counts as a write, so that no other Tx can make its own until this one has ended.
	var settings []sqltext.Setting
	if tx != nil && a.DB.Dialect == dialect.Postgres {
		settings = sqltext.Settings(statements, args)
	}
	isWrite := slices.ContainsFunc(settings, func(s sqltext.Setting) bool { return s.IsLocal }) || !syntax.IsRead(statement)

	// The rollback of another Tx that owns the savepoint would release an advisory lock, so the lock waits for that
	// Tx as a write does. It makes no Tx the owner, because the next Tx can move the savepoint behind it.
	waitsForOwner := isWrite || syntax == sqltext.Postgres && sqltext.TakesAdvisoryLock(statements)

	hasStarted := false
	run := func() error {
		hasStarted = true
		if waitsForOwner && a.savepoint.blocks(tx) {
			return a.Fail(errs.SecondSession.With(a.DB.Name))
		}
		if err := a.admitStatement(tx, statement, isWrite); err != nil {
			return PreventCommit(ctx, err)
		}
		if err := a.beforeStatement(tx, isWrite); err != nil {
			return err
		}

		a.isCopying.Store(strings.HasPrefix(statement, "COPY "))
		defer a.isCopying.Store(false)

		ctx, cancel := a.Conn.StatementContext(ctx)
		defer cancel()
		err := a.keepSettings(ctx, tx, settings, func() error { return send(ctx, a.Conn.Native) })
		a.observe(err)
		a.afterStatement(tx, err)
		a.noteResult(tx, statements, err)
		if err != nil && a.snapshot == nil && a.DB.Dialect == dialect.MySQL && dialect.MustRetryOnMySQL(err, statements) {
			a.retryCause.CompareAndSwap(nil, &err)
		}
		if err != nil && ctx.Err() == context.DeadlineExceeded {
			a.TimedOut.Store(true)
		}
		return dialect.ExplainImplicitCommit(err)
	}

	var err error
	if waitsForOwner {
		err = a.doUnblocked(ctx, tx, run)
	} else {
		err = a.Do(ctx, run)
	}

	if !hasStarted && a.ended.Load() && a.Transaction != nil {
		return a.rejectLateStatement(tx)
	}
	return err
}

// checkStatements rejects SQL that would misbehave on the connection of a transaction. tx is nil in autocommit mode.
func (a *Access) checkStatements(tx *Tx, statements []sqltext.Statement) error {
	syntax := a.DB.Syntax()

	// The release of such a lock would precede the commit. After an error it would fail, and the connection would
	// return to its pool with the lock.
	if function := syntax.FindSessionLock(statements); function != "" {
		return errs.SessionLock.With(function, a.DB.Name)
	}
	if slices.ContainsFunc(statements, sqltext.Statement.CopiesFromClient) {
		return errs.BadOptions.With("cannot run COPY FROM STDIN as a statement in a transaction on "+a.DB.Name,
			"use an INSERT of several rows, or the method CopyFrom of vowpgx")
	}

	if a.snapshot != nil {
		return nil // it is read-only, and verifies afterwards that it has not ended
	}

	if word := syntax.FindControl(statements); word != "" {
		return errs.BadOptions.With("cannot run "+word+" on "+a.DB.Name+" in a transaction of Vow",
			"begin, commit and roll back through the library's methods, not with SQL")
	}

	// The server cannot enforce this, because the connection also serves other sessions.
	if tx != nil && tx.IsReadOnly && slices.ContainsFunc(statements, sqltext.Statement.Writes) {
		return errs.BadOptions.With("cannot write to "+a.DB.Name+" in a read-only database session",
			"begin the session without the option ReadOnly")
	}
	return nil
}

// tracedStatement has no effect, even if it reaches a database outside Vow.
const tracedStatement = "select 1 /* vow */"

// tracedRoute is the place where a statement has run. The context of that statement has a pointer to one.
type tracedRoute struct {
	access *Access
	tx     *Tx
}

type tracedRouteKey struct{}

// ExecFunc runs a statement in a transaction of the application.
type ExecFunc = func(ctx context.Context, statement string) error

// TraceStatement runs a statement through exec, and returns its access and its Tx, either of which may be nil.
// That is the only way to see through an sql.Tx, or a library's wrapper around a transaction.
func TraceStatement(ctx context.Context, exec ExecFunc) (*Access, *Tx, error) {
	var route tracedRoute
	err := exec(context.WithValue(ctx, tracedRouteKey{}, &route), tracedStatement)
	return route.access, route.tx, err
}

// Do implements [adapter.Access].
func (a *Access) Do(ctx context.Context, fn func() error) error {
	// A free turn takes precedence over a context that has ended, so that the driver reports that itself.
	select {
	case a.turn <- struct{}{}:
	default:
		if err := a.awaitTurn(ctx); err != nil {
			return err
		}
	}
	defer func() { <-a.turn }()

	if a.ended.Load() {
		return a.endedError()
	}
	return fn()
}

func (a *Access) endedError() *errs.Error {
	name := a.DB.Name
	err := errs.TransactionFinished.With(name)
	if a.snapshot != nil {
		err.Message = "cannot use " + name + ": the function of the snapshot has returned"
		err.Remedy = "read all rows and wait for all goroutines inside the function passed to Client.Snapshot"
	}
	return err
}

// awaitTurn takes the turn. It does not wait long for a COPY, whose source of rows may be the caller itself.
func (a *Access) awaitTurn(ctx context.Context) error {
	for {
		wasCopying := a.isCopying.Load()
		select {
		case a.turn <- struct{}{}:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(a.DB.LockTimeout):
		}

		if wasCopying && a.isCopying.Load() {
			return PreventCommit(ctx, a.Fail(errs.BadOptions.With(
				"cannot use "+a.DB.Name+" while a COPY occupies the transaction's connection",
				"collect the rows before CopyFrom, and run other statements after it")))
		}
	}
}

// IsBusy reports whether a statement is running.
func (a *Access) IsBusy() bool { return len(a.turn) > 0 }

// observe records what the result of a statement says about the connection and about a retry.
func (a *Access) observe(err error) {
	if err == nil {
		return
	}

	a.Conn.Observe(err)
	if a.DB.Dialect.IsLost(err) {
		a.lost.Store(true)
	}
	if a.IsTransient(err) {
		a.transient.CompareAndSwap(nil, &err)
	}
}

// Fail prevents the commit, and returns err.
func (a *Access) Fail(err error) error {
	a.failure.CompareAndSwap(nil, &err)
	return err
}

// TakeBack ends the accesses of a function that has returned. interrupt must end the function's context, and thereby
// the statements of other goroutines. An error prevents the commit.
func TakeBack(interrupt context.CancelFunc, accesses ...*Access) (failure error) {
	// Reject further statements before the context ends, upon which database/sql rolls back a forgotten Tx. The rest
	// of the transaction would otherwise commit without that work.
	for _, a := range accesses {
		a.ended.Store(true)
	}
	interrupt()

	for _, a := range accesses {
		a.turn <- struct{}{} // waits for the running statement

		// Fail only now. After a failure, a write no longer waits for its turn at the savepoint, and its error would
		// not be retried.
		if cause := async.LoadOrZero(&a.retryCause); cause != nil {
			a.Fail(errs.Transient.With(a.DB.Name, cause))
		}
		if a.savepoint.isOwned {
			a.Fail(errs.UncommittedWrites.With(a.DB.Name))
		}
		<-a.turn
		failure = cmp.Or(failure, async.LoadOrZero(&a.failure))
	}
	return failure
}

// TransientError returns the first transient error of a statement, or nil.
func (a *Access) TransientError() error { return async.LoadOrZero(&a.transient) }

// IsTransient reports whether this database caused an error of the application, and a retry may succeed.
func (a *Access) IsTransient(err error) bool {
	if a.Conn.Alive.Err() != nil && errors.Is(err, context.Canceled) {
		return true // the SDK has interrupted the statement
	}

	// Any socket or parser of the application can return these errors, so they count only after a statement
	// has lost the connection.
	isAmbiguous := errs.As[*net.OpError](err) != nil || errors.Is(err, io.ErrUnexpectedEOF)
	return a.DB.Dialect.IsTransient(err) && (!isAmbiguous || a.lost.Load())
}
