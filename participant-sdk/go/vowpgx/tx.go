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
	requested := sql.TxOptions{Isolation: strictLevels[options.IsoLevel], ReadOnly: options.AccessMode == pgx.ReadOnly}
	tx, err := r.routes.Begin(ctx, requested)
	if err != nil {
		return nil, err
	}
	if tx.Joined() {
		joined := &joinedTx{ctx: ctx}
		joined.router = router{routes: r.routes, held: r.held, tx: tx, joined: joined}
		return joined, nil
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

// isClosed reports whether t or a transaction around it has ended. t may be nil.
func (t *joinedTx) isClosed() bool { return t != nil && (t.closed || t.parent.isClosed()) }

// Begin begins a nested transaction with a savepoint, as pgx does.
func (t *joinedTx) Begin(ctx context.Context) (pgx.Tx, error) {
	name := "sp_" + rand.Text()
	if _, err := t.Exec(ctx, "savepoint "+name); err != nil {
		return nil, err
	}

	nested := &joinedTx{router: t.router, ctx: t.ctx, parent: t, name: name}
	nested.joined = nested
	return nested, nil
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

func (t *joinedTx) Prepare(ctx context.Context, name, sql string) (prepared *pgconn.StatementDescription, err error) {
	access, err := t.route(ctx, sql)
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
