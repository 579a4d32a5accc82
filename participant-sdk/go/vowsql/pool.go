package vowsql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5"

	"vow.invalid/vow/adapter"
	"vow.invalid/vow/internal/pgxconn"
)

var errPoolClosed = errors.New("the client is closed")

// sdkPool is the adapter.Pool of a connector. The pool of database/sql can neither keep state for a connection
// nor close one that is in use.
type sdkPool struct {
	connector driver.Connector
	slots     chan struct{} // has an element for each connection that is in use

	mu     sync.Mutex
	idle   []*sdkConn
	resets int
	closed bool
}

func newSDKPool(connector driver.Connector, size int) *sdkPool {
	return &sdkPool{connector: connector, slots: make(chan struct{}, max(size, 1))}
}

func (p *sdkPool) Acquire(ctx context.Context) (adapter.Conn, error) {
	select {
	case p.slots <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	conn, err := p.reuseOrConnect(ctx)
	if err != nil {
		<-p.slots
		// A plain context.DeadlineExceeded would claim that all connections stayed in use.
		return nil, fmt.Errorf("%w", err)
	}
	return conn, nil
}

func (p *sdkPool) reuseOrConnect(ctx context.Context) (*sdkConn, error) {
	for {
		conn, resets, err := p.takeIdle()
		if err != nil {
			return nil, err
		}
		if conn == nil {
			return p.connect(ctx, resets)
		}

		// Run the driver's check, and the hook that the application may have added to it.
		resetter, ok := conn.native.(driver.SessionResetter)
		if !ok || resetter.ResetSession(ctx) == nil {
			return conn, nil
		}
		conn.close()
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
}

// takeIdle returns the most recently used connection or nil, and the number of resets so far.
func (p *sdkPool) takeIdle() (conn *sdkConn, resets int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.closed {
		return nil, 0, errPoolClosed
	}
	if last := len(p.idle) - 1; last >= 0 {
		conn = p.idle[last]
		p.idle = p.idle[:last]
	}
	return conn, p.resets, nil
}

func (p *sdkPool) connect(ctx context.Context, resets int) (*sdkConn, error) {
	native, err := p.connector.Connect(ctx)
	if err != nil {
		return nil, err
	}

	conn := &sdkConn{pool: p, native: native, state: &adapter.ConnState{}, resets: resets}
	if stdlib, ok := native.(interface{ Conn() *pgx.Conn }); ok {
		conn.pgx = &pgxconn.Conn{Native: stdlib.Conn()}
		conn.pgx.DetectSilence()
		conn.state = conn.pgx.NewState()
	}
	return conn, nil
}

// keep makes the connection idle, unless it is older than the last reset.
func (p *sdkPool) keep(conn *sdkConn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if conn.resets != p.resets {
		return false
	}
	p.idle = append(p.idle, conn)
	return true
}

func (p *sdkPool) Reset() {
	p.mu.Lock()
	idle := p.idle
	p.idle = nil
	p.resets++
	p.mu.Unlock()

	for _, conn := range idle {
		conn.close()
	}
}

// Close closes the idle connections, and the others when they are released.
func (p *sdkPool) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.Reset()
}

// sdkConn is the adapter.Conn of a driver's connection.
type sdkConn struct {
	pool   *sdkPool
	native driver.Conn
	state  *adapter.ConnState
	resets int // the pool's count of resets before the connection was opened

	// pgx is nil for other drivers. It gives the SDK the socket, and the warning that a commit has not reached
	// the standbys; database/sql hides both.
	pgx *pgxconn.Conn

	mu     sync.Mutex // held while the driver is in use, because its Close must not run concurrently
	closed bool
}

func (c *sdkConn) State() *adapter.ConnState { return c.state }

func (c *sdkConn) Release(reusable bool) {
	if !reusable || !c.pool.keep(c) {
		c.close()
	}
	<-c.pool.slots
}

// CloseSocket waits for a running statement of another driver than pgx, which its context interrupts.
func (c *sdkConn) CloseSocket() {
	if c.pgx != nil {
		c.pgx.CloseSocket()
	} else {
		c.close()
	}
}

func (c *sdkConn) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return
	}

	c.closed = true
	if c.pgx != nil {
		c.pgx.Close()
	}
	c.native.Close()
}

// exec runs a statement of the application or the SDK.
func (c *sdkConn) exec(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, sql.ErrConnDone
	}

	result, err := execDirectly(ctx, c.native, query, args)
	if err != driver.ErrSkip {
		return result, err
	}

	stmt, err := prepare(ctx, c.native, query)
	if err != nil {
		return nil, err
	}
	defer stmt.Close()
	return execPrepared(ctx, c.native, stmt, args)
}

// query runs a query of the application or the SDK, and reads its whole result.
func (c *sdkConn) query(ctx context.Context, query string, args []driver.NamedValue) (*rows, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, sql.ErrConnDone
	}

	native, err := queryDirectly(ctx, c.native, query, args)
	if err == driver.ErrSkip {
		var stmt driver.Stmt
		if stmt, err = prepare(ctx, c.native, query); err != nil {
			return nil, err
		}
		defer stmt.Close()
		native, err = queryPrepared(ctx, c.native, stmt, args)
	}
	if err != nil {
		return nil, err
	}
	return readRows(native)
}

func (c *sdkConn) Exec(ctx context.Context, query string, args ...any) (sql.Result, error) {
	if c.pgx != nil {
		return c.pgx.Exec(ctx, query, args...)
	}
	return c.exec(ctx, query, positional(args))
}

func (c *sdkConn) Query(ctx context.Context, query string, args ...any) ([][]string, error) {
	if c.pgx != nil {
		return c.pgx.Query(ctx, query, args...)
	}

	before, last, hasSeveral := strings.Cut(query, ";\n")
	if !hasSeveral {
		return c.queryText(ctx, query, args)
	}

	// After an error, the caller closes the connection, which ends the transaction.
	if _, err := c.Exec(ctx, "begin; "+before); err != nil {
		return nil, err
	}
	table, err := c.queryText(ctx, last, args)
	if err == nil {
		_, err = c.Exec(ctx, "commit")
	}
	return table, err
}

// queryText returns rows as text, with "" for NULL.
func (c *sdkConn) queryText(ctx context.Context, query string, args []any) (table [][]string, err error) {
	result, err := c.query(ctx, query, positional(args))
	if err != nil {
		return nil, err
	}

	for _, values := range result.sets[0].unread {
		row := make([]string, len(values))
		for i, value := range values {
			var text sql.NullString
			if err := text.Scan(value); err != nil {
				return nil, err
			}
			row[i] = text.String
		}
		table = append(table, row)
	}
	return table, nil
}

func positional(args []any) []driver.NamedValue {
	named := make([]driver.NamedValue, len(args))
	for i, arg := range args {
		named[i] = driver.NamedValue{Ordinal: i + 1, Value: arg}
	}
	return named
}
