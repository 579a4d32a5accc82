// Package sqlconn adds deadlines to the connections of adapters, and recognizes the errors of a lost connection.
package sqlconn

import (
	"cmp"
	"context"
	"database/sql"
	"sync/atomic"
	"time"

	"vow.invalid/vow/adapter"
)

const (
	DefaultLockTimeout = 2 * time.Second // control connections always use it
	RequestTimeout     = 5 * time.Second
)

const pgReadOnlyTransaction = "25006" // an SQLSTATE

// The arguments of [Conn.Release].
const (
	Reuse   = true
	Discard = false
)

// State is the SDK's data about a server's session, which outlasts each use.
type State struct {
	*adapter.ConnState
	Ready          bool   // the session is configured
	IsChecked      bool   // it leads to a database that the cluster has accepted
	Direct, Pooled bool   // PostgreSQL has no pooler; it has one. Both are false if the driver hides that
	Durable        string // PostgreSQL's statements that make a transaction wait for the standbys
	Detaches       bool   // MySQL's prepare detaches the branch from the session
}

// Options describes one use of a connection.
type Options struct {
	IsControl   bool          // it never runs application work
	IsRemote    bool          // it leads to a server, which can freeze
	LockTimeout time.Duration // of the application's work
	HookInputs  []HookInput
	OnRelease   func(*Conn)
}

// HookInput is a value that the pool has read from the context with which the connection was taken.
type HookInput struct{ Key, Value any }

// Conn is one use of an adapter's connection, from its pool and back. It adds the deadlines.
type Conn struct {
	Options
	Native   adapter.Conn
	State    *State
	Timeout  time.Duration // limits each request of the SDK; 0 for none
	readOnly atomic.Bool   // PostgreSQL has rejected a write

	Alive    context.Context // ends with Sever or Release
	end      context.CancelCauseFunc
	hasEnded atomic.Bool // decides a race between Sever and Release
}

// New begins the use of a connection that has left its pool.
func New(native adapter.Conn, options Options) *Conn {
	shared := native.State()
	if shared.Private == nil {
		shared.Private = &State{ConnState: shared}
	}

	c := &Conn{Options: options, Native: native, State: shared.Private.(*State), Timeout: RequestTimeout}
	c.Alive, c.end = context.WithCancelCause(context.Background())
	return c
}

// Sever closes the socket from any goroutine. After the release, it does nothing.
func (c *Conn) Sever(cause error) {
	if !c.hasEnded.Swap(true) {
		c.end(cause)
		go c.Native.CloseSocket() // may wait for a running statement
	}
}

// Release returns the connection to its pool, or closes it.
func (c *Conn) Release(reusable bool) {
	isOpen := !c.hasEnded.Swap(true)
	c.end(nil)
	c.OnRelease(c)
	c.Native.Release(reusable && isOpen && !c.readOnly.Load())
}

// StatementContext returns the context for a statement. If the driver hides its socket, only that context can
// interrupt the statement, so it must end with the connection.
func (c *Conn) StatementContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if c.State.OwnsSocket {
		return ctx, func() {}
	}
	return c.Bind(ctx)
}

// Bind returns a context that also ends with the connection.
func (c *Conn) Bind(ctx context.Context) (context.Context, context.CancelFunc) {
	bound, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(c.Alive, cancel)
	return bound, func() {
		stop()
		cancel()
	}
}

// LockWait returns the limit of each wait for a lock.
func (c *Conn) LockWait() time.Duration {
	if c.IsControl {
		return DefaultLockTimeout
	}
	return c.LockTimeout
}

// Observe inspects the result of any statement, of the SDK or the application.
func (c *Conn) Observe(err error) {
	if err != nil && HasState(err, pgReadOnlyTransaction) {
		c.readOnly.Store(true)
	}
}

// request sends one of the SDK's requests under the connection's timeout.
func (c *Conn) request(ctx context.Context, send func(context.Context) error) error {
	if c.Timeout > 0 && c.IsRemote {
		timer := time.AfterFunc(c.Timeout, func() { c.Sever(ErrTimedOut) })
		defer timer.Stop()
	}
	ctx, cancel := c.StatementContext(ctx)
	defer cancel()

	err := send(ctx)
	if err == nil {
		return nil
	}

	// If the connection was severed, the reason says more than the driver's error.
	c.Observe(err)
	return cmp.Or(context.Cause(c.Alive), err)
}

func (c *Conn) Exec(ctx context.Context, statement string, args ...any) (result sql.Result, err error) {
	err = c.request(ctx, func(ctx context.Context) error {
		result, err = c.Native.Exec(ctx, statement, args...)
		return err
	})
	return result, err
}

func (c *Conn) ExecAll(ctx context.Context, statements ...string) error {
	for _, statement := range statements {
		if _, err := c.Exec(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

func (c *Conn) Query(ctx context.Context, query string, args ...any) (rows [][]string, err error) {
	err = c.request(ctx, func(ctx context.Context) error {
		rows, err = c.Native.Query(ctx, query, args...)
		return err
	})
	return rows, err
}

// QueryRow returns the first row of a query that always has one.
func (c *Conn) QueryRow(ctx context.Context, query string) ([]string, error) {
	rows, err := c.Query(ctx, query)
	if err != nil || len(rows) == 0 {
		return nil, cmp.Or(err, sql.ErrNoRows)
	}
	return rows[0], nil
}
