package vow

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"strings"
)

// DB is a database that is accessed through database/sql. Its methods run statements in the transaction of their
// context, and fail without one. It satisfies the DBTX interface that sqlc generates.
type DB struct{ *Resource }

// Source describes a database for [Open].
type Source struct {
	Dialect     Dialect
	Driver, DSN string // as for sql.Open
	DBOptions
}

// Open connects to a database, checks its settings, and serves it until the client is closed. All processes that serve
// a database must use the same name, and no other database may have that name.
//
// The DB has its own connections, because it changes the settings of their sessions.
func Open(ctx context.Context, c *Client, name string, source Source) (*DB, error) {
	if source.Dialect == nil {
		return nil, errBadOptions.with("the source of "+name+" has no dialect", "set Source.Dialect")
	}
	db, err := sql.Open(source.Driver, source.DSN)
	if err != nil {
		return nil, errBadOptions.with(err, "import the driver, and check the DSN")
	}
	db.SetMaxIdleConns(0) // makes sql.Conn.Close end the session
	work := newSQLPool(db, cmp.Or(source.MaxConns, 16))
	pools := Pools{work, newSQLPool(db, controlConns), newSQLPool(db, controlConns), newSQLPool(db, controlConns)}
	if source.Dialect == SQLite {
		// Several writers can corrupt the database before SQLite 3.51.3.
		only := newSQLPool(db, 1)
		pools = Pools{only, only, only, only}
	}
	r, err := NewResource(ctx, c, name, source.Dialect, pools, source.DBOptions)
	if err != nil {
		return nil, err
	}
	return &DB{r}, nil
}

// ExecContext executes a statement that returns no rows.
func (db *DB) ExecContext(ctx context.Context, query string, args ...any) (result sql.Result, err error) {
	err = db.use(ctx, func(a *Access) error {
		result, err = a.conn.(*sqlConn).conn.ExecContext(ctx, query, args...)
		return err
	})
	return result, err
}

// QueryContext executes a query. Close the rows before the next statement, and before the function returns.
func (db *DB) QueryContext(ctx context.Context, query string, args ...any) (rows *sql.Rows, err error) {
	err = db.use(ctx, func(a *Access) error {
		rows, err = a.conn.(*sqlConn).conn.QueryContext(ctx, query, args...)
		return err
	})
	return rows, err
}

// QueryRowContext executes a query that returns at most one row. Scan returns any error.
func (db *DB) QueryRowContext(ctx context.Context, query string, args ...any) (row *sql.Row) {
	err := db.use(ctx, func(a *Access) error {
		row = a.conn.(*sqlConn).conn.QueryRowContext(ctx, query, args...)
		return row.Err()
	})
	if row == nil {
		// Only database/sql can put an error into a Row.
		failing := sql.OpenDB(failingConnector{err})
		defer failing.Close()
		return failing.QueryRowContext(context.Background(), query)
	}
	return row
}

// PrepareContext prepares a statement, which is closed when the transaction's function returns.
func (db *DB) PrepareContext(ctx context.Context, query string) (statement *sql.Stmt, err error) {
	err = db.use(ctx, func(a *Access) error {
		if statement, err = a.conn.(*sqlConn).conn.PrepareContext(ctx, query); err == nil {
			a.closers.Store(statement, nil)
		}
		return err
	})
	return statement, err
}

type failingConnector struct{ err error }

func (f failingConnector) Connect(context.Context) (driver.Conn, error) { return nil, f.err }
func (f failingConnector) Driver() driver.Driver                        { return nil }

// sqlPool keeps connections pinned, because the pool of database/sql cannot keep state for each of them.
type sqlPool struct {
	db     *sql.DB
	idle   chan *sqlConn
	vacant chan struct{} // a token for each connection that may be opened
}

func newSQLPool(db *sql.DB, size int) *sqlPool {
	p := &sqlPool{db, make(chan *sqlConn, max(size, 1)), make(chan struct{}, max(size, 1))}
	for range cap(p.vacant) {
		p.vacant <- struct{}{}
	}
	return p
}

func (p *sqlPool) Acquire(ctx context.Context) (Conn, error) {
	select {
	case conn := <-p.idle:
		return conn, nil
	default:
	}
	select {
	case conn := <-p.idle:
		return conn, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-p.vacant:
	}
	conn, err := p.db.Conn(ctx)
	if err != nil {
		p.vacant <- struct{}{}
		return nil, err
	}
	return &sqlConn{pool: p, conn: conn}, nil
}

// Close waits for the connections that are in use.
func (p *sqlPool) Close() {
	for range cap(p.vacant) {
		select {
		case conn := <-p.idle:
			conn.close()
		case <-p.vacant:
		}
	}
	p.db.Close()
	for range cap(p.vacant) {
		p.vacant <- struct{}{} // makes Acquire fail immediately
	}
}

type sqlConn struct {
	pool  *sqlPool
	conn  *sql.Conn
	state ConnState
}

func (c *sqlConn) State() *ConnState { return &c.state }

func (c *sqlConn) Release(reusable bool) {
	if reusable {
		c.pool.idle <- c
		return
	}
	c.close()
	c.pool.vacant <- struct{}{}
}

// close ends the session through the driver, because sql.Conn.Close waits for rows that the application forgot.
func (c *sqlConn) close() {
	_ = c.conn.Raw(func(conn any) error {
		conn.(driver.Conn).Close()
		return nil
	})
	go c.conn.Close()
}

// Exec bypasses database/sql if it can, because that also waits for forgotten rows after driver.ErrBadConn.
func (c *sqlConn) Exec(ctx context.Context, query string, args ...any) (result sql.Result, err error) {
	err = driver.ErrSkip
	_ = c.conn.Raw(func(conn any) error {
		if execer, ok := conn.(driver.ExecerContext); ok && len(args) == 0 {
			result, err = execer.ExecContext(ctx, query, nil)
		}
		return nil
	})
	if err == driver.ErrSkip {
		return c.conn.ExecContext(ctx, query, args...)
	}
	return result, err
}

func (c *sqlConn) Query(ctx context.Context, query string, args ...any) (table [][]string, err error) {
	if before, last, found := strings.Cut(query, ";\n"); found {
		if _, err := c.conn.ExecContext(ctx, before); err != nil {
			return nil, err
		}
		query = last
	}
	rows, err := c.conn.QueryContext(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	for err == nil && rows.Next() {
		values, row := make([]any, len(columns)), make([]string, len(columns))
		for i := range values {
			values[i] = new(sql.NullString)
		}
		err = rows.Scan(values...)
		for i, value := range values {
			row[i] = value.(*sql.NullString).String
		}
		table = append(table, row)
	}
	return table, cmp.Or(err, rows.Err())
}
