package database

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"time"

	"vow.invalid/vow/adapter"
	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/sqlconn"
	"vow.invalid/vow/internal/sqltext"
	"vow.invalid/vow/internal/wire"
)

// Local is a local transaction, which may hold the barrier row of a branch.
type Local struct {
	db     *DB
	ID     wire.BranchID
	conn   *sqlconn.Conn
	Access *Access
	check  string // SQL that fails if the application has ended the transaction; empty once it has run

	wrote bool // the transaction has changed its row or run a callback
	// HasOnlyProof means that Find has updated a finished row (proof by update), and Set has not changed it
	// since. The transaction then commits even if its body fails.
	HasOnlyProof bool
}

// localTimeout returns the limit of each of the SDK's requests in a local transaction.
func (db *DB) localTimeout() time.Duration { return sqlconn.RequestTimeout + db.LockTimeout }

// Transact runs body in a local transaction, and commits it. If body fails, it rolls back, unless the
// transaction has only a proof by update. A cancellation does not interrupt the commit.
func (db *DB) Transact(ctx context.Context, pool adapter.Pool, id wire.BranchID, body func(*Local) error) (err error) {
	l := &Local{db: db, ID: id}
	db.throttle.recordRequest()
	l.conn, err = db.acquire(ctx, pool, poolTimeout, func(conn *sqlconn.Conn) (err error) {
		conn.Timeout = db.localTimeout()
		l.check, err = db.Dialect.BeginLocal(ctx, conn)
		return l.wrap(dialect.OpLocal, err)
	})
	if err != nil {
		return err
	}

	// Roll back unless the commit succeeds. Reuse the connection only if its transaction is known to have
	// ended, because the next user would otherwise continue that transaction.
	statements := db.Dialect.Text()
	uncancellable := context.WithoutCancel(ctx)
	committed := false
	defer func() {
		reusable := committed
		if !committed {
			reusable = l.conn.ExecAll(uncancellable, statements.Rollback...) == nil
		}
		l.conn.Release(reusable)
	}()

	// If body fails after it has found its row finished, commit before returning its error. Find has updated
	// that row, so the commit waits until the standbys have it (proof by update, docs/internals/participant-sql.md).
	// Otherwise a failover could lose the row after the caller has acted on the error.
	bodyErr := body(l)
	if bodyErr != nil && !l.HasOnlyProof {
		return bodyErr
	}
	if err := l.verify(ctx); err != nil {
		return err
	}

	// Bypass the throttle if nothing was written. Such a commit does not wait for the standbys, so the
	// throttle would mistake its success for a sign that writes work again.
	commit := func() error { return l.wrap(dialect.OpCommit, l.conn.ExecAll(uncancellable, statements.Commit)) }
	var commitErr error
	if l.wrote {
		commitErr = db.throttle.admit(commit)
	} else {
		commitErr = commit()
	}
	committed = commitErr == nil
	return cmp.Or(commitErr, bodyErr)
}

// HasExpired reports whether the branch is below the expiry bound, so that its row may have been deleted.
func (l *Local) HasExpired(ctx context.Context) (bool, error) {
	expired, err := l.db.hasExpired(ctx, l.conn, l.ID.XID)
	return expired, l.wrap(dialect.OpLocal, err)
}

func (l *Local) wrap(op dialect.Operation, err error) error {
	if err == nil {
		return nil
	}
	return l.db.Dialect.Wrap(op, l.ID.Branch, err)
}

// verify fails if the application has ended the transaction. Only the first call checks.
func (l *Local) verify(ctx context.Context) (err error) {
	if l.check != "" {
		_, err = l.conn.Exec(ctx, l.check)
		l.check = ""
	}
	return l.wrap(dialect.OpCheck, err)
}

// Lend lets a callback of the application use the connection, and verifies that its work is intact.
func (l *Local) Lend(ctx context.Context, fn func(context.Context) error) error {
	// Lift the timeout, because the callback and its deferred triggers may take long. If the server freezes
	// meanwhile, the monitor closes the connection.
	l.conn.Timeout = 0
	defer func() { l.conn.Timeout = l.db.localTimeout() }()

	work, cancel := l.conn.Bind(ctx)
	l.wrote = true
	l.Access = newAccess(l.db, l.conn)
	err := func() (err error) {
		// A failed fence or a rejected statement counts even if the callback has ignored its error.
		defer func() { err = cmp.Or(err, TakeBack(cancel, l.Access)) }()
		return fn(work)
	}()
	if err != nil {
		return err
	}
	return l.verify(ctx)
}

// NoDeadline keeps the row of a step until the coordinator releases it.
const NoDeadline = 253402300800000

// Barrier is a row of vow_branch.
type Barrier struct {
	Nonce               uint64
	Kind, Action, State string
	Payload             []byte
}

// IsFinished reports whether the state of a barrier row is final.
func IsFinished(state string) bool { return state == "committed" || state == "cancelled" }

// Add inserts the row, unless the branch has one or the deadline has passed.
func (l *Local) Add(ctx context.Context, row Barrier, deadlineMs int64) (added bool, err error) {
	t := l.db.Dialect.Text()
	statement := fmt.Sprintf(`insert into %s
		(xid, branch, nonce, kind, action, state, payload, created_at, deadline)
		select '%s', '%s', %d, '%s', %s, '%s', %s, %s, %d %s where %s < %d %s`,
		l.db.TableName("vow_branch"),
		l.ID.XID, l.ID.Branch, row.Nonce, row.Kind, t.Arg1, row.State, t.Arg2, t.Now, deadlineMs,
		t.FromDual, t.Now, deadlineMs, t.OnConflict)
	result, err := l.conn.Exec(ctx, statement, row.Action, row.Payload)
	if err != nil {
		return false, l.wrap(dialect.OpLocal, err)
	}

	count, err := result.RowsAffected()
	if err == nil && l.db.Dialect == dialect.MySQL {
		var existed int64
		existed, err = result.LastInsertId() // set by the update in OnConflict
		if existed != 0 {
			count = 0
		}
	}

	l.wrote = l.wrote || count > 0
	return count > 0, l.wrap(dialect.OpLocal, err)
}

// Find locks and returns the row. Its state is empty if there is none. A result that depends on a finished
// row must not be reported before the transaction has committed.
func (l *Local) Find(ctx context.Context) (Barrier, error) {
	t := l.db.Dialect.Text()
	rows, err := l.conn.Query(ctx, fmt.Sprintf(
		"select nonce, kind, action, state, %s from %s where xid = '%s' and branch = '%s' limit 1 %s",
		t.HexPayload, l.db.TableName("vow_branch"), l.ID.XID, l.ID.Branch, t.ForUpdate))
	if err != nil || len(rows) == 0 {
		return Barrier{}, l.wrap(dialect.OpLocal, err)
	}
	columns := rows[0]
	row := Barrier{Nonce: uint64(sqltext.Number(columns[0])), Kind: columns[1], Action: columns[2], State: columns[3]}

	// Update a finished row, because the primary can show a commit that its standbys lack. The commit of this
	// transaction then waits until they have the row (proof by update, docs/internals/participant-sql.md).
	if l.db.Server != nil && IsFinished(row.State) {
		err := l.conn.ExecAll(ctx, fmt.Sprintf(
			"update %s set created_at = created_at + 1 where xid = '%s' and branch = '%s'",
			l.db.TableName("vow_branch"), l.ID.XID, l.ID.Branch))
		if err != nil {
			return Barrier{}, l.wrap(dialect.OpLocal, err)
		}
		l.HasOnlyProof = true
		l.wrote = true
	}

	row.Payload, err = hex.DecodeString(columns[4])
	return row, l.wrap(dialect.OpLocal, err)
}

// Set changes the state and the payload of the row.
func (l *Local) Set(ctx context.Context, state string, payload []byte) error {
	l.HasOnlyProof = false
	l.wrote = true

	t := l.db.Dialect.Text()
	_, err := l.conn.Exec(ctx, fmt.Sprintf(
		"update %s set state = '%s', payload = %s, created_at = %s where xid = '%s' and branch = '%s'",
		l.db.TableName("vow_branch"), state, t.Arg1, t.Now, l.ID.XID, l.ID.Branch), payload)
	return l.wrap(dialect.OpLocal, err)
}
