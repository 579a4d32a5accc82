package vow

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"strings"
	"sync"
)

// DB is a database that is accessed through database/sql. Its methods run statements in the transaction of
// their context, and fail without one. It satisfies the DBTX interface that sqlc generates.
type DB struct{ *Resource }

// Source describes a database for [Open].
type Source struct {
	Dialect     Dialect
	Driver, DSN string // as for sql.Open
	DBOptions
}

// Open connects to a database, checks its settings, and serves it until the client is closed. All processes
// that serve a database must use the same name, and no other database may have that name.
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

	source.MaxConns = cmp.Or(source.MaxConns, 16)
	newPool := func(size int) Pool { return newSQLPool(db, size) }
	if source.Dialect == SQLite {
		// Several writers can corrupt the database before SQLite 3.51.3.
		only := newSQLPool(db, 1)
		newPool = func(int) Pool { return only }
	}
	pools := NewPools(newPool(source.MaxConns), source.MaxConns, newPool)

	r, err := NewResource(ctx, c, name, source.Dialect, pools, source.DBOptions)
	if err != nil {
		return nil, err
	}
	return &DB{r}, nil
}

// ExecContext executes a statement that returns no rows.
func (db *DB) ExecContext(ctx context.Context, query string, args ...any) (result sql.Result, err error) {
	err = db.use(ctx, func(a *Access) error {
		ctx, cancel := a.conn.bind(ctx)
		defer cancel()
		result, err = a.sqlConn().ExecContext(ctx, query, args...)
		return err
	})
	return result, err
}

// QueryContext executes a query. Close the rows before the next statement, and before the function returns.
func (db *DB) QueryContext(ctx context.Context, query string, args ...any) (rows *sql.Rows, err error) {
	err = db.use(ctx, func(a *Access) error {
		ctx, _ := a.conn.bind(ctx) // the result needs it until the connection is released
		rows, err = a.sqlConn().QueryContext(ctx, query, args...)
		return err
	})
	return rows, err
}

// QueryRowContext executes a query that returns at most one row. Scan returns any error.
func (db *DB) QueryRowContext(ctx context.Context, query string, args ...any) (row *sql.Row) {
	err := db.use(ctx, func(a *Access) error {
		ctx, _ := a.conn.bind(ctx) // the result needs it until the connection is released
		row = a.sqlConn().QueryRowContext(ctx, query, args...)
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
		ctx, cancel := a.conn.bind(ctx)
		defer cancel()

		statement, err = a.sqlConn().PrepareContext(ctx, query)
		if err == nil {
			a.closers.Store(statement, nil)
		}
		return err
	})
	return statement, err
}

func (a *Access) sqlConn() *sql.Conn { return a.conn.native.(*sqlConn).conn }

type failingConnector struct{ err error }

func (f failingConnector) Connect(context.Context) (driver.Conn, error) { return nil, f.err }
func (f failingConnector) Driver() driver.Driver                        { return nil }

// sqlPool keeps connections pinned, because the pool of database/sql cannot keep state for each of them.
type sqlPool struct {
	db     *sql.DB
	idle   chan *sqlConn
	vacant chan struct{} // a token for each connection that may be opened

	mu     sync.Mutex // guards resets, and is held to add to idle
	resets int
}

func newSQLPool(db *sql.DB, size int) *sqlPool {
	size = max(size, 1)
	p := &sqlPool{db: db, idle: make(chan *sqlConn, size), vacant: make(chan struct{}, size)}
	for range cap(p.vacant) {
		p.vacant <- struct{}{}
	}
	return p
}

func (p *sqlPool) Acquire(ctx context.Context) (Conn, error) {
	// An idle connection takes precedence over opening a new one.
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

	p.mu.Lock()
	resets := p.resets
	p.mu.Unlock()

	conn, err := p.db.Conn(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		err = errTimedOut
	}
	if err != nil {
		p.vacant <- struct{}{}
		return nil, err
	}
	return &sqlConn{pool: p, conn: conn, resets: resets}, nil
}

func (p *sqlPool) Reset() {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.resets++
	for {
		select {
		case conn := <-p.idle:
			conn.Release(discard)
		default:
			return
		}
	}
}

// keep makes the connection idle, unless it is older than the last reset.
func (p *sqlPool) keep(conn *sqlConn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if conn.resets != p.resets {
		return false
	}
	p.idle <- conn
	return true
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
	pool   *sqlPool
	conn   *sql.Conn
	state  ConnState
	resets int // the pool's count of resets before the connection was opened
}

func (c *sqlConn) State() *ConnState { return &c.state }

func (c *sqlConn) Release(reusable bool) {
	if reusable && c.pool.keep(c) {
		return
	}
	c.close()
	c.pool.vacant <- struct{}{}
}

// CloseSocket ends the session through the driver, because sql.Conn.Close waits for rows that the application
// forgot. It waits for a running statement, which only its context can interrupt.
func (c *sqlConn) CloseSocket() {
	_ = protect(func() error { // Raw can panic if database/sql closes the connection concurrently
		return c.conn.Raw(func(conn any) error {
			conn.(driver.Conn).Close()
			return nil
		})
	})
}

func (c *sqlConn) close() {
	c.CloseSocket()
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

func (c *sqlConn) Query(ctx context.Context, query string, args ...any) ([][]string, error) {
	before, last, hasSeveral := strings.Cut(query, ";\n")
	if !hasSeveral {
		return c.readRows(ctx, query, args)
	}

	// After an error, the caller closes the connection, which ends the transaction.
	if _, err := c.Exec(ctx, "begin; "+before); err != nil {
		return nil, err
	}
	table, err := c.readRows(ctx, last, args)
	if err == nil {
		_, err = c.Exec(ctx, "commit")
	}
	return table, err
}

func (c *sqlConn) readRows(ctx context.Context, query string, args []any) (table [][]string, err error) {
	rows, err := c.conn.QueryContext(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()

	columns, err := rows.Columns()
	for err == nil && rows.Next() {
		var row []string
		row, err = scanText(rows, len(columns))
		table = append(table, row)
	}
	return table, cmp.Or(err, rows.Err())
}

// scanText returns the current row as text, with "" for NULL.
func scanText(rows *sql.Rows, columns int) ([]string, error) {
	values := make([]any, columns)
	for i := range values {
		values[i] = new(sql.NullString)
	}
	err := rows.Scan(values...)

	row := make([]string, columns)
	for i, value := range values {
		row[i] = value.(*sql.NullString).String
	}
	return row, err
}
