package vow

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/sqltext"
)

// Access is the application's right to use a connection, which ends when the function of its transaction
// returns. A goroutine that outlives the function would otherwise write outside the transaction. Only driver
// adapters use this type.
type Access struct {
	conn      *connection
	turn      chan struct{} // held by the running statement
	isCopying atomic.Bool   // that statement is a COPY

	snapshot *snapshot // nil unless the function is that of a snapshot

	ended    atomic.Bool
	endOnce  sync.Once
	lost     atomic.Bool // a statement has lost the connection
	timedOut atomic.Bool // the context of a statement has expired

	transient atomic.Pointer[error] // the first transient error of a statement
	failure   atomic.Pointer[error] // the first error that prevents the commit

	savepoint savepoint // guarded by turn
	openTxs   sync.Map  // for each *Tx that has not ended, a channel that its end closes
}

func newAccess(conn *connection) *Access { return &Access{conn: conn, turn: make(chan struct{}, 1)} }

// Joins reports whether the statements with this context belong to a transaction, a snapshot, or a step on
// the resource.
func Joins(ctx context.Context, r *Resource) bool {
	switch scope := scopeOf(ctx).(type) {
	case *transaction, *snapshot:
		return true
	case *local:
		return scope.Resource == r
	}
	return false
}

// Route decides where a driver adapter runs a statement of the application. tx is nil in autocommit mode.
//
// In a transaction, a step or a snapshot, Route returns the access to its connection. Otherwise it returns nil,
// and the adapter runs the statement as if there were no Vow. It fails if the statement might bypass the
// transaction or the snapshot that it was meant for.
func Route(ctx context.Context, r *Resource, tx *Tx, statement string) (*Access, error) {
	switch {
	case tx != nil:
		return tx.route(ctx, r, statement)
	case Joins(ctx, r):
		return r.enlist(ctx)
	}
	return nil, r.checkOutside(ctx, statement)
}

// HeldConn is the state of a connection that the application has taken from its pool. Only driver adapters use
// this type.
type HeldConn struct {
	IsUsed bool // a statement has run on the connection itself
}

// Route is like the function [Route], which it equals if c is nil. It also rejects a statement that joins a
// transaction after an earlier one has not. The transaction has another connection, which lacks any settings,
// such as a search path, that the earlier statement has made.
func (c *HeldConn) Route(ctx context.Context, r *Resource, tx *Tx, statement string) (*Access, error) {
	access, err := Route(ctx, r, tx, statement)
	switch {
	case c == nil || err != nil:
	case access == nil:
		c.IsUsed = true
	case c.IsUsed:
		return nil, preventCommit(ctx, access.fail(errs.WithRemedy(errs.EarlierSession.With(r.name),
			"take the connection and make its settings inside the transaction, with the transaction's context")))
	}
	return access, err
}

// enlist returns the access to the snapshot or the local transaction in ctx, or else to the resource's xa
// branch, which begins with the first call.
func (r *Resource) enlist(ctx context.Context) (*Access, error) {
	if s := snapshotOf(ctx); s != nil {
		return s.enlist(r)
	}
	if l := localOf(ctx); l != nil && l.Resource == r {
		return l.access, nil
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
	if sqltext.IsRead(statement) {
		return nil
	}
	if scope, isOutside := scopeOf(ctx).(outside); isOutside {
		if scope.hidden != nil {
			scope.hidden.noteWriteBeside(r)
		}
		return checkBypass(ctx, r.name)
	}

	if l := localOf(ctx); l != nil {
		return preventCommit(ctx, errs.OtherDatabase.With(r.name, l.name))
	}
	if r.options.LogUnmarked {
		r.logUnmarked(ctx, statement)
		return nil
	}
	return errs.UnmarkedContext.With(r.name)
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
	r.client.log.WarnContext(ctx, "a write commits outside any transaction",
		"statement", start, "error", errs.UnmarkedContext.With(r.name))
}

// preventCommit fails the transaction, the callback or the snapshot in ctx, even if the application ignores the
// returned error.
func preventCommit(ctx context.Context, err error) error {
	if s := snapshotOf(ctx); s != nil {
		s.fail(err)
	}
	if l := localOf(ctx); l != nil {
		l.access.fail(err)
	}
	if t := transactionOf(ctx); t != nil {
		t.fail(err)
	}
	return err
}

// Run calls send, which must run the statement and read its whole result. Statements run one at a time. tx is
// nil in autocommit mode.
func (a *Access) Run(ctx context.Context, tx *Tx, statement string, send func(context.Context, Conn) error) error {
	if statement == tracedStatement {
		recordRoute(ctx, a, tx)
	}
	if err := sqltext.CheckJoinable(statement, a.conn.resource.name); err != nil {
		return preventCommit(ctx, a.fail(err))
	}
	if r := a.conn.resource; a.snapshot != nil && r.dialect == MySQL && sqltext.IsLockingRead(statement) {
		return a.snapshot.fail(errs.BadOptions.With("a locking read of "+r.name+" would bypass the snapshot",
			"remove FOR SHARE or LOCK IN SHARE MODE; instead of SET with a subquery, use SELECT INTO"))
	}

	isWrite := !sqltext.IsRead(statement)
	run := func() error {
		if err := a.beforeStatement(tx, isWrite); err != nil {
			return err
		}

		a.isCopying.Store(strings.HasPrefix(statement, "COPY "))
		defer a.isCopying.Store(false)

		ctx, cancel := a.conn.statementContext(ctx)
		defer cancel()
		err := send(ctx, a.conn.native)
		a.observe(err)
		a.afterStatement(tx, err)
		if err != nil && ctx.Err() == context.DeadlineExceeded {
			a.timedOut.Store(true)
		}
		return explainImplicitCommit(err)
	}

	if isWrite {
		return a.doUnblocked(ctx, tx, run)
	}
	return a.Do(ctx, run)
}

// tracedStatement has no effect, even if it reaches a database outside Vow.
const tracedStatement = "select 1 /* vow */"

// tracedRoute is the place where a statement has run. The context of that statement has a pointer to one.
type tracedRoute struct {
	access *Access
	tx     *Tx
}

type tracedRouteKey struct{}

// execFunc runs a statement in a transaction of the application.
type execFunc = func(ctx context.Context, statement string) error

// traceStatement runs a statement through exec, and returns its access and its Tx, either of which may be nil.
// That is the only way to see through an sql.Tx, or a library's wrapper around a transaction.
func traceStatement(ctx context.Context, exec execFunc) (*Access, *Tx, error) {
	var route tracedRoute
	err := exec(context.WithValue(ctx, tracedRouteKey{}, &route), tracedStatement)
	return route.access, route.tx, err
}

func recordRoute(ctx context.Context, a *Access, tx *Tx) {
	if route, ok := ctx.Value(tracedRouteKey{}).(*tracedRoute); ok {
		*route = tracedRoute{access: a, tx: tx}
	}
}

// Do calls fn while no statement runs, unless the access has ended. An adapter uses it to decode a result
// with the state of the connection.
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

func (a *Access) endedError() error {
	name := a.conn.resource.name
	err := errs.TransactionFinished.With(name)
	if a.snapshot != nil {
		err.Message = "cannot use " + name + ": the function of the snapshot has returned"
		err.Remedy = "read all rows and wait for all goroutines inside the function passed to Client.Snapshot"
	}
	return err
}

// awaitTurn takes the turn. It does not wait long for a COPY, whose source of rows may be the caller itself.
func (a *Access) awaitTurn(ctx context.Context) error {
	r := a.conn.resource
	for {
		wasCopying := a.isCopying.Load()
		select {
		case a.turn <- struct{}{}:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(r.options.LockTimeout):
		}

		if wasCopying && a.isCopying.Load() {
			return preventCommit(ctx, a.fail(errs.BadOptions.With(
				"cannot use "+r.name+" while a COPY occupies the transaction's connection",
				"collect the rows before CopyFrom, and run other statements after it")))
		}
	}
}

// isBusy reports whether a statement is running.
func (a *Access) isBusy() bool { return len(a.turn) > 0 }

// observe records what the result of a statement says about the connection and about a retry.
func (a *Access) observe(err error) {
	if err == nil {
		return
	}

	a.conn.observe(err)
	if a.conn.resource.dialect.isLost(err) {
		a.lost.Store(true)
	}
	if a.isTransient(err) {
		a.transient.CompareAndSwap(nil, &err)
	}
}

// fail prevents the commit, and returns err.
func (a *Access) fail(err error) error {
	a.failure.CompareAndSwap(nil, &err)
	return err
}

// revoke rejects all further statements. It must precede the end of the function's context, upon which
// database/sql rolls back a forgotten Tx. The rest of the transaction would then commit without that work.
func (a *Access) revoke() { a.ended.Store(true) }

// end revokes the access, and waits for the running statement. An error prevents the commit.
func (a *Access) end() error {
	a.endOnce.Do(func() {
		a.revoke()
		a.turn <- struct{}{}
		defer func() { <-a.turn }()

		if a.savepoint.isOwned {
			a.fail(errs.UncommittedWrites.With(a.conn.resource.name))
		}
	})
	return async.LoadOrZero(&a.failure)
}

// transientError returns the first transient error of a statement, or nil.
func (a *Access) transientError() error { return async.LoadOrZero(&a.transient) }

// isTransient reports whether this database caused an error of the application, and a retry may succeed.
func (a *Access) isTransient(err error) bool {
	if a.conn.alive.Err() != nil && errors.Is(err, context.Canceled) {
		return true // the SDK has interrupted the statement
	}

	// Any socket or parser of the application can return these errors, so they count only after a statement
	// has lost the connection.
	isAmbiguous := errs.As[*net.OpError](err) != nil || errors.Is(err, io.ErrUnexpectedEOF)
	return a.conn.resource.dialect.isTransient(err) && (!isAmbiguous || a.lost.Load())
}
