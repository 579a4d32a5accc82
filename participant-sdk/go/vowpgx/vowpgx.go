// Package vowpgx lets PostgreSQL take part in Vow's transactions through pgx's native interface.
package vowpgx

import (
	"cmp"
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"vow.invalid/vow"
)

// DB is a PostgreSQL database. Its methods run statements in the transaction of their context, and fail
// without one. It satisfies the DBTX interface that sqlc generates.
type DB struct {
	*vow.Resource
	Pool *pgxpool.Pool // for statements outside a transaction
}

// Open connects to a database, checks its settings, and serves it until the client is closed. All processes
// that serve a database must use the same name and the same login role, and no other database may have that
// name.
//
// The pool has 16 connections, unless the connection string sets pool_max_conns.
func Open(ctx context.Context, client *vow.Client, name, connString string) (*DB, error) {
	config, err := pgxpool.ParseConfig(connString)
	if err != nil {
		return nil, fmt.Errorf("vowpgx: %w", err)
	}

	// pgxpool removes its own parameters, so only a second parse shows whether the size was set.
	plain, err := pgconn.ParseConfig(connString)
	if err == nil && plain.RuntimeParams["pool_max_conns"] == "" {
		config.MaxConns = 16
	}

	work, err := newPool(ctx, config)
	if err != nil {
		return nil, fmt.Errorf("vowpgx: %w", err)
	}
	return open(ctx, client, name, work, vow.DBOptions{})
}

// New is like [Open], but runs the application's work on an existing pool. Close the pool after the client.
//
// The SDK changes no settings of the pool's sessions, but resets the pool after a failover and every 30
// minutes. Tries, phase two and the monitor use further connections with the same configuration, so that an
// exhausted pool cannot block them.
func New(ctx context.Context, client *vow.Client, name string, work *pgxpool.Pool, options vow.DBOptions) (*DB, error) {
	return open(ctx, client, name, pool{pool: work, owned: false}, options)
}

func open(ctx context.Context, client *vow.Client, name string, work pool, options vow.DBOptions) (*DB, error) {
	config := work.pool.Config()
	options.MaxConns = int(config.MaxConns)
	pools := vow.NewPools(work, options.MaxConns, func(size int) vow.Pool {
		config.MaxConns = int32(size)
		config.MinConns = 0
		config.MinIdleConns = 0
		return vow.Must(newPool(ctx, config)) // only an invalid size fails
	})

	resource, err := vow.NewResource(ctx, client, name, vow.Postgres, pools, options)
	if err != nil {
		return nil, err
	}
	return &DB{resource, work.pool}, nil
}

// WithConn calls fn with the connection of the transaction in ctx, for batches and COPY. fn must close its
// results, and must neither end the transaction nor keep the connection.
func (db *DB) WithConn(ctx context.Context, fn func(*pgx.Conn) error) error {
	access, err := vow.Enlist(ctx, db.Resource)
	if err != nil {
		return err
	}
	return access.Do(func(c vow.Conn) error { return fn(c.(*conn).native) })
}

// Exec executes a statement.
func (db *DB) Exec(ctx context.Context, sql string, args ...any) (tag pgconn.CommandTag, err error) {
	err = db.WithConn(ctx, func(c *pgx.Conn) error {
		tag, err = c.Exec(ctx, sql, args...)
		return err
	})
	return tag, err
}

// Query executes a query. Close the rows before the next statement. As in pgx, they also report the error.
func (db *DB) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	r := &rows{}
	r.access, r.err = vow.Enlist(ctx, db.Resource)
	if r.err != nil {
		return r, r.err
	}

	r.err = r.access.Do(func(c vow.Conn) (err error) {
		r.Rows, err = c.(*conn).native.Query(ctx, sql, args...)
		return err
	})
	return r, r.err
}

// QueryRow executes a query that returns at most one row. Scan returns any error.
func (db *DB) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	var pending pgx.Row
	err := db.WithConn(ctx, func(c *pgx.Conn) error {
		pending = c.QueryRow(ctx, sql, args...)
		return nil
	})

	// Scan reads from the connection, so it needs the access too.
	return row(func(targets ...any) error {
		if err != nil {
			return err
		}
		return db.WithConn(ctx, func(*pgx.Conn) error { return pending.Scan(targets...) })
	})
}

type row func(targets ...any) error

func (r row) Scan(targets ...any) error { return r(targets...) }

// rows guards the methods that use the connection. It embeds the interface, because pgx may add methods to
// it.
type rows struct {
	pgx.Rows // nil if the query was not sent
	access   *vow.Access
	err      error
}

func (r *rows) guard(fn func()) {
	if r.err == nil {
		r.err = r.access.Do(func(vow.Conn) error {
			fn()
			return r.Rows.Err()
		})
	}
}

func (r *rows) Close()     { r.guard(func() { r.Rows.Close() }) }
func (r *rows) Err() error { return r.err }

func (r *rows) Next() (more bool) {
	r.guard(func() { more = r.Rows.Next() })
	return more
}

func (r *rows) Scan(targets ...any) (err error) {
	r.guard(func() { err = r.Rows.Scan(targets...) })
	return cmp.Or(err, r.err)
}

func (r *rows) Values() (values []any, err error) {
	r.guard(func() { values, err = r.Rows.Values() })
	return values, cmp.Or(err, r.err)
}

func (r *rows) CommandTag() (tag pgconn.CommandTag) {
	r.guard(func() { tag = r.Rows.CommandTag() })
	return tag
}

func (r *rows) FieldDescriptions() (fields []pgconn.FieldDescription) {
	r.guard(func() { fields = r.Rows.FieldDescriptions() })
	return fields
}
