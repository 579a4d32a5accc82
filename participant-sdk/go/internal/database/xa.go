package database

import (
	"context"
	"errors"
	"time"

	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/sqlconn"
	"vow.invalid/vow/internal/wire"
)

// ErrUnproven means that only the marker can show the outcome of phase two, usually because the branch is
// missing.
var ErrUnproven = errors.New("the outcome of the branch needs a probe")

// Branch is an xa branch from its begin until its prepare or its rollback, during which it holds a connection.
type Branch struct {
	db       *DB
	branch   dialect.Branch
	conn     *sqlconn.Conn
	deadline *time.Timer // severs conn
}

func (db *DB) describeBranch(id wire.BranchID) dialect.Branch {
	return dialect.Branch{
		BranchID:    id,
		Resource:    db.Name,
		MarkerTable: db.TableName("vow_xa"),
		Isolation:   db.Isolation,
	}
}

// Role is the part that an xa branch has in its transaction.
type Role int

// The roles.
const (
	InInitiator Role = iota // the branch is certain to need a prepare
	InService               // it needs none if it only reads
	Shared                  // like InService, and later calls continue it
)

// BeginBranch starts an xa branch on a connection, which it keeps until the prepare or the deadline.
func (db *DB) BeginBranch(ctx context.Context, id wire.BranchID, deadline time.Time, role Role) (*Branch, error) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()

	if err := db.checkUsable(ctx); err != nil {
		return nil, err
	}
	if db.XAError != nil {
		return nil, db.XAError
	}
	if role == InInitiator {
		if err := db.CheckCanPrepare(ctx); err != nil {
			return nil, err
		}
	}

	timeout := poolTimeout
	if role == Shared {
		timeout = sharedPoolTimeout
	}

	// Take a connection, and begin. If the deadline has passed meanwhile, report that instead of the error
	// that it caused, and close the connection to roll back a branch that has begun.
	branch := db.describeBranch(id)
	db.throttle.recordRequest()
	conn, err := db.acquire(ctx, db.Pools.Work, timeout, func(conn *sqlconn.Conn) error {
		conn.Timeout = 0 // the transaction's deadline applies instead
		return db.Server.Begin(ctx, conn, branch, deadline)
	})
	if time.Now().After(deadline) {
		if err == nil {
			conn.Release(sqlconn.Discard)
		}
		return nil, errs.DeadlinePassed.With(db.Name, "begin")
	}
	if err != nil {
		return nil, err
	}

	// Close the socket after the deadline, because a frozen server would otherwise block the work forever.
	timer := time.AfterFunc(time.Until(deadline)+dialect.DeadlineGrace, func() { conn.Sever(sqlconn.ErrTimedOut) })
	return &Branch{db: db, branch: branch, conn: conn, deadline: timer}, nil
}

// CheckCanPrepare fails while prepared transactions are disabled in an open database. Each call then reads the
// settings again, so that a change needs no restart of the application.
func (db *DB) CheckCanPrepare(ctx context.Context) error {
	if db.xaDisabled.Load() == nil {
		return nil
	}

	var disabled *errs.Error
	err := db.WithControl(ctx, func(conn *sqlconn.Conn) (err error) {
		disabled, err = db.Dialect.CheckSettings(ctx, conn, db.Checks)
		return err
	})
	if err != nil {
		return err
	}

	db.xaDisabled.Store(disabled)
	if disabled != nil {
		return disabled
	}
	return nil
}

// ListPrepared returns the prepared xa branches. A role that may not list them has none, unless it has lost that
// privilege after the check of the settings.
func (db *DB) ListPrepared(ctx context.Context, conn *sqlconn.Conn) ([]dialect.PreparedBranch, error) {
	if db.Server == nil {
		return nil, nil
	}

	branches, err := db.Server.ListPrepared(ctx, conn)
	if errors.Is(err, dialect.ErrCannotListBranches) && db.xaDisabled.Load() != nil {
		return nil, nil
	}
	return branches, err
}

// OpenAccess gives the application a new access to the branch's connection.
func (b *Branch) OpenAccess() *Access {
	access := newAccess(b.db, b.conn)
	access.branch = b.branch
	access.reads = map[string]struct{}{}
	return access
}

// CheckConstraints fails if a deferred constraint would reject the prepare. The constraints stay deferred.
func (b *Branch) CheckConstraints(ctx context.Context) error {
	return b.db.Server.CheckConstraints(ctx, b.conn, b.branch)
}

// Exec runs statements of the SDK in the branch.
func (b *Branch) Exec(ctx context.Context, statements ...string) error {
	if err := b.conn.ExecAll(ctx, statements...); err != nil {
		return b.db.Dialect.Wrap(dialect.OpLocal, b.branch.Branch, err)
	}
	return nil
}

// Prepare releases the connection, and succeeds only if the server acknowledges the prepare. Otherwise recovery
// rolls back the branch if it was prepared.
func (b *Branch) Prepare(ctx context.Context) error {
	err := b.db.throttle.admit(func() error { return b.db.Server.Prepare(ctx, b.conn, b.branch) })
	b.disconnect(err == nil)
	return err
}

// Abort rolls back the branch, and releases the connection. If the rollback fails, closing the connection
// replaces it.
func (b *Branch) Abort(ctx context.Context) {
	b.conn.Timeout = sqlconn.RequestTimeout
	err := b.db.Server.Abort(ctx, b.conn, b.branch)
	b.disconnect(err == nil)
}

// Drop rolls back the branch by closing its connection.
func (b *Branch) Drop() { b.disconnect(sqlconn.Discard) }

func (b *Branch) disconnect(reusable bool) {
	b.deadline.Stop()
	b.conn.Release(reusable)
}

// FinishPrepared runs phase two of an xa branch. Only a branch from a listing can fail with ErrUnproven.
func (db *DB) FinishPrepared(ctx context.Context, id wire.BranchID, commit, isFromListing bool) error {
	// Keep an error about the branch's outcome out of the callback's result, which would close the
	// connection.
	var outcomeErr error
	err := db.WithControl(ctx, func(conn *sqlconn.Conn) error {
		proven, err := db.Server.Finish(ctx, conn, id, commit)
		if err != nil || proven {
			return err
		}

		// Do not probe a branch from a listing. Its marker may belong to another resource or schema, so the
		// probe would miss it, and report a committed branch as lost.
		if isFromListing {
			outcomeErr = ErrUnproven
			return nil
		}
		outcomeErr, err = db.checkMarker(ctx, conn, id, commit)
		return err
	})

	if err != nil && errs.As[*errs.Error](err) == nil {
		return db.Server.WrapFinish(id, commit, err)
	}
	if err != nil {
		return err
	}
	return outcomeErr
}

// checkMarker returns a mismatch if a missing branch does not have the intended outcome.
func (db *DB) checkMarker(ctx context.Context, conn *sqlconn.Conn, id wire.BranchID, commit bool) (mismatch, err error) {
	expired, err := db.hasExpired(ctx, conn, id.XID)
	if expired || err != nil {
		return nil, err
	}

	// Probe the marker instead of reading it, because a failover could lose a marker that only the primary
	// has (proof by update). It has the branch's nonce if and only if the branch has committed.
	nonce, err := db.Server.Probe(ctx, conn, db.describeBranch(id))
	switch {
	case err != nil:
		return nil, err
	case commit && nonce != id.Nonce:
		return errs.BranchLost.With(id), nil
	case !commit && nonce == id.Nonce:
		return errs.BranchCommittedManually.With(id), nil
	}
	return nil, nil
}

// selfDeadlockQuery returns a row if the session waits for a prepared branch of the transaction, either directly
// or behind the first waiter for the same row. A branch of the same name belongs to a duplicate of the request.
const selfDeadlockQuery = `with locks as materialized (select * from pg_catalog.pg_locks)
	select 1 from locks w join pg_catalog.pg_prepared_xacts on transaction = w.transactionid
	where not w.granted and starts_with(gid, 'vow.%[1]s.') and split_part(gid, '.', 3) <> '%[3]s'
	and (w.pid = %[2]d or w.pid in (
		select head.pid from locks own join locks head using (locktype, database, relation, page, tuple)
		where own.pid = %[2]d and not own.granted and head.granted))`

// WaitsForTransaction reports whether a session of PostgreSQL, which runs the named branch, waits for a lock of
// another branch of the same transaction. It is false after an error.
func (db *DB) WaitsForTransaction(ctx context.Context, pid uint32, xid, branch string) bool {
	rows, _ := db.Query(ctx, selfDeadlockQuery, xid, pid, branch)
	return len(rows) > 0
}
