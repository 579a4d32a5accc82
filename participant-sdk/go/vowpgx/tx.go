package vowpgx

import (
	"context"
	"crypto/rand"
	"database/sql"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// beginner is a pool or a connection of pgx.
type beginner interface {
	BeginTx(ctx context.Context, options pgx.TxOptions) (pgx.Tx, error)
}

// strictLevels has the isolation levels that are stricter than PostgreSQL's default.
var strictLevels = map[pgx.TxIsoLevel]sql.IsolationLevel{
	pgx.RepeatableRead: sql.LevelRepeatableRead,
	pgx.Serializable:   sql.LevelSerializable,
}

func (r *router) begin(ctx context.Context, source beginner, options pgx.TxOptions) (pgx.Tx, error) {
	tx, err := r.routes.Begin(ctx, strictLevels[options.IsoLevel])
	if err != nil {
		return nil, err
	}
	if tx.Joined() {
		return &joinedTx{router: router{routes: r.routes, held: r.held, tx: tx}, ctx: ctx}, nil
	}

	native, err := source.BeginTx(ctx, options)
	if err != nil {
		return nil, err
	}
	return &plainTx{router{routes: r.routes, held: r.held, tx: tx, plain: native}, nativeTx{native}}, nil
}

// plainTx is a transaction of pgx outside a distributed transaction. Its router checks the statements.
type plainTx struct {
	router
	nativeTx
}

// nativeTx adds a level of embedding, so that the router's methods take precedence over those of pgx.
type nativeTx struct{ pgx.Tx }

func (t *plainTx) Begin(ctx context.Context) (pgx.Tx, error) {
	nested, err := t.Tx.Begin(ctx)
	if err != nil {
		return nil, err
	}
	return &plainTx{router{routes: t.routes, held: t.held, tx: t.tx, plain: nested}, nativeTx{nested}}, nil
}

// joinedTx is a transaction of the application inside a distributed transaction.
type joinedTx struct {
	router
	ctx    context.Context // of the outermost Begin
	parent *joinedTx       // nil unless the transaction is nested
	name   string          // of the savepoint of a nested transaction
	closed bool
}

func (t *joinedTx) isClosed() bool { return t.closed || t.parent != nil && t.parent.isClosed() }

// Begin begins a nested transaction with a savepoint, as pgx does.
func (t *joinedTx) Begin(ctx context.Context) (pgx.Tx, error) {
	name := "sp_" + rand.Text()
	if _, err := t.Exec(ctx, "savepoint "+name); err != nil {
		return nil, err
	}
	return &joinedTx{router: t.router, ctx: t.ctx, parent: t, name: name}, nil
}

func (t *joinedTx) Commit(ctx context.Context) error {
	if t.isClosed() {
		return pgx.ErrTxClosed
	}
	t.closed = true

	if t.parent != nil {
		_, err := t.parent.Exec(ctx, "release savepoint "+t.name)
		return err
	}
	rolledBack, err := t.tx.Commit()
	if err == nil && rolledBack {
		return pgx.ErrTxCommitRollback
	}
	return err
}

func (t *joinedTx) Rollback(ctx context.Context) error {
	if t.isClosed() {
		return pgx.ErrTxClosed
	}
	t.closed = true

	if t.parent != nil {
		// Ignore a cancellation. The parent could otherwise commit the work that the caller has rolled back.
		_, err := t.parent.Exec(context.WithoutCancel(ctx), "rollback to savepoint "+t.name)
		return err
	}
	return t.tx.Rollback()
}

func (t *joinedTx) Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	if t.isClosed() {
		return pgconn.CommandTag{}, pgx.ErrTxClosed
	}
	return t.router.Exec(ctx, sql, args...)
}

func (t *joinedTx) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	if t.isClosed() {
		return &rows{err: pgx.ErrTxClosed}, pgx.ErrTxClosed
	}
	return t.router.Query(ctx, sql, args...)
}

func (t *joinedTx) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	if t.isClosed() {
		return row{&rows{err: pgx.ErrTxClosed}}
	}
	return t.router.QueryRow(ctx, sql, args...)
}

func (t *joinedTx) SendBatch(ctx context.Context, batch *pgx.Batch) pgx.BatchResults {
	if t.isClosed() {
		return &batchResults{failure: pgx.ErrTxClosed}
	}
	return t.router.SendBatch(ctx, batch)
}

func (t *joinedTx) CopyFrom(ctx context.Context, table pgx.Identifier, columns []string, source pgx.CopyFromSource,
) (int64, error) {
	if t.isClosed() {
		return 0, pgx.ErrTxClosed
	}
	return t.router.CopyFrom(ctx, table, columns, source)
}

func (t *joinedTx) Prepare(ctx context.Context, name, sql string) (prepared *pgconn.StatementDescription, err error) {
	if t.isClosed() {
		return nil, pgx.ErrTxClosed
	}
	access, err := t.routes.Route(ctx, t.held, t.tx, sql)
	if err != nil {
		return nil, err
	}

	err = t.run(ctx, access, sql, func(ctx context.Context, conn *pgx.Conn) (err error) {
		prepared, err = conn.Prepare(ctx, name, sql)
		return err
	})
	return prepared, err
}

// Conn returns the connection of the distributed transaction, or nil if that has failed.
func (t *joinedTx) Conn() *pgx.Conn { return t.joinedConn(t.ctx) }

// LargeObjects panics, because only pgx can create its result, and the method cannot return an error.
func (t *joinedTx) LargeObjects() pgx.LargeObjects {
	panic("vowpgx: LargeObjects is not available in a distributed transaction; " +
		"use the SQL functions lo_from_bytea, lo_get and lo_put")
}
