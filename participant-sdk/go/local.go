package vow

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"time"

	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/sqltext"
	"vow.invalid/vow/internal/wire"
)

// local is a local transaction, which may hold the barrier row of a branch.
type local struct {
	*Resource
	id     wire.BranchID
	conn   *connection
	access *Access
	check  string // SQL that fails if the application has ended the transaction; empty once it has run

	isTry, isConfirm bool // the callback is that part of a TCC action

	wrote bool // the transaction has changed its row or run a callback
	// hasOnlyProof means that find has updated a finished row (proof by update), and set has not changed it
	// since. The transaction then commits even if its body fails.
	hasOnlyProof bool
}

func localOf(ctx context.Context) *local {
	l, _ := scopeOf(ctx).(*local)
	return l
}

// localTimeout returns the limit of each of the SDK's requests in a local transaction.
func (r *Resource) localTimeout() time.Duration { return requestTimeout + r.options.LockTimeout }

// Local runs fn in an ordinary transaction of this database alone, without the coordinator and without
// retries. Use it for [Resource.Once] and [Resource.Publish] in work that involves no other database or
// service, and for a write under [Resource.Fence] on a database without xa.
func (r *Resource) Local(ctx context.Context, fn func(context.Context) error) error {
	if localOf(ctx) != nil || transactionOf(ctx) != nil || snapshotOf(ctx) != nil {
		return errs.Nested.With("a local transaction")
	}

	id := wire.BranchID{Preparation: wire.Preparation{Branch: "local"}}
	err := r.transact(ctx, r.pools.work, id, func(l *local) error { return l.call(ctx, fn) })
	if e, ok := err.(*Error); ok && e.Outcome == Unknown {
		// Forbid a retry: no barrier row records the outcome, so a retry could apply the work twice.
		errs.SetClass(e, ErrOutcomeUnknown)
		e.Retryable = false
		e.Remedy = "check in the database whether the work took effect"
	}
	return err
}

// transact runs body in a local transaction, and commits it. If body fails, transact rolls back, unless the
// transaction has only a proof by update. A cancellation does not interrupt the commit.
func (r *Resource) transact(ctx context.Context, pool Pool, id wire.BranchID, body func(*local) error) (err error) {
	l := &local{Resource: r, id: id}
	r.throttle.recordRequest()
	l.conn, err = r.acquire(ctx, pool, func(conn *connection) (err error) {
		conn.timeout = r.localTimeout()
		l.check, err = r.dialect.beginLocal(ctx, conn)
		return l.wrap(opLocal, err)
	})
	if err != nil {
		return err
	}

	// Roll back unless the commit succeeds. Reuse the connection only if its transaction is known to have
	// ended, because the next user would otherwise continue that transaction.
	statements := r.dialect.text()
	uncancellable := context.WithoutCancel(ctx)
	committed := false
	defer func() {
		reusable := committed
		if !committed {
			reusable = l.conn.execAll(uncancellable, statements.rollback...) == nil
		}
		l.conn.release(reusable)
	}()

	// If body fails after it has found its row finished, commit before returning its error. find has updated
	// that row, so the commit waits until the standbys have it (proof by update, docs/internals/participant-sql.md).
	// Otherwise a failover could lose the row after the caller has acted on the error.
	bodyErr := body(l)
	if bodyErr != nil && !l.hasOnlyProof {
		return bodyErr
	}
	if err := l.verify(ctx); err != nil {
		return err
	}

	// Bypass the throttle if nothing was written. Such a commit does not wait for the standbys, so the
	// throttle would mistake its success for a sign that writes work again.
	commit := func() error { return l.wrap(opCommit, l.conn.execAll(uncancellable, statements.commit)) }
	var commitErr error
	if l.wrote {
		commitErr = r.throttle.admit(commit)
	} else {
		commitErr = commit()
	}
	committed = commitErr == nil
	return cmp.Or(commitErr, bodyErr)
}

func (l *local) wrap(op operation, err error) error {
	if err == nil {
		return nil
	}
	return l.dialect.wrap(op, l.id.Branch, err)
}

// verify fails if the application has ended the transaction. Only the first call checks.
func (l *local) verify(ctx context.Context) (err error) {
	if l.check != "" {
		_, err = l.conn.exec(ctx, l.check)
		l.check = ""
	}
	return l.wrap(opCheck, err)
}

// call runs a callback of the application, and verifies that its work is intact.
func (l *local) call(ctx context.Context, fn func(context.Context) error) error {
	// Lift the timeout, because the callback and its deferred triggers may take long. If the server freezes
	// meanwhile, the monitor closes the connection.
	l.conn.timeout = 0
	defer func() { l.conn.timeout = l.localTimeout() }()

	work, cancel := l.conn.bind(withScope(withKey(ctx, l.id), l))
	l.wrote = true
	l.access = newAccess(l.conn)
	err := func() error {
		defer l.access.end()
		defer cancel() // interrupts the statements of other goroutines
		defer l.access.revoke()
		return callInside(ctx, work, fn)
	}()

	// A failed fence or a rejected statement counts even if the callback has ignored its error.
	err = cmp.Or(err, l.access.end())
	if err == nil {
		return l.verify(ctx)
	}

	// Make a transient error of the database retryable, even if the callback has described it in its own
	// words. Other errors of the application pass unchanged.
	isClassified := errs.As[*Error](err) != nil || errs.As[*refusal](err) != nil
	if !isClassified && l.access.transientError() != nil {
		return errs.Transient.With(l.name, err)
	}
	return err
}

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

// barrier is a row of vow_branch.
type barrier struct {
	nonce               uint64
	kind, action, state string
	payload             []byte
}

// isFinished reports whether the state of a barrier row is final.
func isFinished(state string) bool { return state == "committed" || state == "cancelled" }

// add inserts the row, unless the branch has one or the deadline has passed.
func (l *local) add(ctx context.Context, row barrier, deadlineMs int64) (added bool, err error) {
	t := l.dialect.text()
	statement := fmt.Sprintf(`insert into %s
		(xid, branch, nonce, kind, action, state, payload, created_at, deadline)
		select '%s', '%s', %d, '%s', %s, '%s', %s, %s, %d %s where %s < %d %s`,
		l.tableName("vow_branch"),
		l.id.XID, l.id.Branch, row.nonce, row.kind, t.arg1, row.state, t.arg2, t.now, deadlineMs,
		t.fromDual, t.now, deadlineMs, t.onConflict)
	result, err := l.conn.exec(ctx, statement, row.action, row.payload)
	if err != nil {
		return false, l.wrap(opLocal, err)
	}

	count, err := result.RowsAffected()
	if err == nil && l.dialect == MySQL {
		var existed int64
		existed, err = result.LastInsertId() // set by the update in onConflict
		if existed != 0 {
			count = 0
		}
	}

	l.wrote = l.wrote || count > 0
	return count > 0, l.wrap(opLocal, err)
}

// find locks and returns the row. Its state is empty if there is none. A result that depends on a finished
// row must not be reported before the transaction has committed.
func (l *local) find(ctx context.Context) (barrier, error) {
	t := l.dialect.text()
	rows, err := l.conn.query(ctx, fmt.Sprintf(
		"select nonce, kind, action, state, %s from %s where xid = '%s' and branch = '%s' limit 1 %s",
		t.hexPayload, l.tableName("vow_branch"), l.id.XID, l.id.Branch, t.forUpdate))
	if err != nil || len(rows) == 0 {
		return barrier{}, l.wrap(opLocal, err)
	}
	columns := rows[0]
	row := barrier{nonce: uint64(sqltext.Number(columns[0])), kind: columns[1], action: columns[2], state: columns[3]}

	// Update a finished row, because the primary can show a commit that its standbys lack. The commit of this
	// transaction then waits until they have the row (proof by update, docs/internals/participant-sql.md).
	if l.server != nil && isFinished(row.state) {
		err := l.conn.execAll(ctx, fmt.Sprintf(
			"update %s set created_at = created_at + 1 where xid = '%s' and branch = '%s'",
			l.tableName("vow_branch"), l.id.XID, l.id.Branch))
		if err != nil {
			return barrier{}, l.wrap(opLocal, err)
		}
		l.hasOnlyProof = true
		l.wrote = true
	}

	row.payload, err = hex.DecodeString(columns[4])
	return row, l.wrap(opLocal, err)
}

// set changes the state and the payload of the row.
func (l *local) set(ctx context.Context, state string, payload []byte) error {
	l.hasOnlyProof = false
	l.wrote = true

	t := l.dialect.text()
	_, err := l.conn.exec(ctx, fmt.Sprintf(
		"update %s set state = '%s', payload = %s, created_at = %s where xid = '%s' and branch = '%s'",
		l.tableName("vow_branch"), state, t.arg1, t.now, l.id.XID, l.id.Branch), payload)
	return l.wrap(opLocal, err)
}

// Fence protects the work of the transaction in ctx from a lock that has passed on to another holder. Call it
// before the first read. After an error, which matches [ErrLockLost] if the lock is lost, the transaction
// cannot commit.
func (r *Resource) Fence(ctx context.Context, lock *Lock) error {
	return r.fence(ctx, lock.name, lock.token, lock.Err())
}

// FenceToken is like [Resource.Fence], for a lock that another process holds.
func (r *Resource) FenceToken(ctx context.Context, name string, token uint64) error {
	return r.fence(ctx, name, token, nil)
}

// fence raises the fence unless err says that the lock is lost, and fails the transaction after any error.
func (r *Resource) fence(ctx context.Context, name string, token uint64, err error) error {
	if err == nil {
		err = r.raiseFence(ctx, name, token)
	}
	if err != nil {
		return preventCommit(ctx, err)
	}
	return nil
}

// raiseFence records the token in the transaction in ctx, and fails if the database has seen a later one.
func (r *Resource) raiseFence(ctx context.Context, name string, token uint64) error {
	table, err := r.ensureTable(ctx, "vow_fence")
	if err != nil {
		return err
	}

	access, err := r.enlist(ctx)
	if err != nil {
		return err
	}

	// Run the fence like a write in autocommit mode, so that no rollback of the application can undo it.
	var count int64
	err = access.Run(ctx, nil, r.dialect.text().fence[0], func(ctx context.Context, _ Conn) (err error) {
		count, err = r.writeFence(ctx, access.conn, table, name, token)
		return err
	})

	switch {
	case errs.As[*Error](err) != nil:
		return err
	case err != nil && r.dialect.isTransient(err):
		return errs.RowHeld.With("the fence of '"+name+"'", r.name, err)
	case err != nil:
		return r.dialect.wrap(opQuery, "the fence of '"+name+"'", err)
	case count == 0:
		return errs.LockIsLost.With(name, fmt.Sprintf("%s has seen a later token than %d", r.name, token))
	}
	return nil
}

// writeFence returns the number of rows that now have the token, which is 0 if the fence has a later one.
func (r *Resource) writeFence(ctx context.Context, conn *connection, table, name string, token uint64,
) (int64, error) {
	t := r.dialect.text()
	result, err := conn.exec(ctx, fmt.Sprintf(t.fence[0], table, t.arg1, token), name)
	if err != nil {
		return 0, err
	}
	if len(t.fence) == 1 {
		return result.RowsAffected()
	}

	// MySQL's statement changes the row in any case, so a query must compare the tokens.
	rows, err := conn.query(ctx, fmt.Sprintf(t.fence[1], table, t.arg1, token), name)
	return int64(len(rows)), err
}
