package vow

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"sync/atomic"
	"time"

	"vow.invalid/vow/internal/errs"
)

const (
	defaultLockTimeout = 2 * time.Second // control connections always use it
	poolTimeout        = 5 * time.Second // includes connecting
	requestTimeout     = 5 * time.Second
)

// The arguments of connection.release and Conn.Release.
const (
	reuse   = true
	discard = false
)

var (
	errTimedOut   = errors.New("the database did not respond in time")
	errOldPrimary = errors.New("the connection was closed after a failover")
	errReadOnly   = errors.New("the server is a standby or read-only")
)

// Conn is a connection of a driver adapter, such as the package vowsql. Applications do not use it.
//
// If the context of a request ends, the adapter closes the socket. It must not cancel a request without
// arguments, because the server would stop waiting for its standby.
type Conn interface {
	// Exec runs a statement. For PostgreSQL and without arguments, it also runs several.
	Exec(ctx context.Context, query string, args ...any) (sql.Result, error)
	// Query returns rows as text, with "" for NULL. Statements before a ";\n" return no rows, and form one
	// transaction with the query.
	Query(ctx context.Context, query string, args ...any) ([][]string, error)
	// State returns the same object for the lifetime of the server's session.
	State() *ConnState
	// CloseSocket ends the session. It may run concurrently with any other method.
	CloseSocket()
	// Release returns the connection to its pool, or closes it.
	Release(reusable bool)
}

// ConnState is the SDK's data about a [Conn].
type ConnState struct {
	PID uint32 // the process ID from PostgreSQL's handshake, or 0 if the driver hides it
	// ReportsCancelledWaits promises that a request without arguments fails with the SQLSTATE 57014 if
	// PostgreSQL warns that its wait for a synchronous standby was cancelled. A server with such standbys
	// requires that.
	ReportsCancelledWaits bool
	// OwnsSocket promises that CloseSocket interrupts a running statement.
	OwnsSocket bool

	ready, direct bool   // the session is configured; it has no pooler
	durable       string // PostgreSQL's statements that make a transaction wait for the standbys
	detaches      bool   // MySQL's prepare detaches the branch from the session
}

// Pool is a connection pool of a driver adapter.
type Pool interface {
	// Acquire returns [context.DeadlineExceeded] itself only if all connections stayed in use.
	Acquire(ctx context.Context) (Conn, error)
	// Reset closes the idle connections, and the others when they are released.
	Reset()
	Close()
}

// Pools are the pools of a resource. They are separate because a user of one may wait for a lock that only a
// user of the next can release.
type Pools struct {
	work     Pool // xa branches, other tries and saga steps
	tries    Pool // tries of a transaction that already holds the connection of an xa branch
	barriers Pool // confirms and cancels
	control  Pool // phase two of xa branches, and recovery
	monitor  Pool // one connection, or the overlapping attempts to replace it

	snapshots Pool // its sessions are never configured, and may be read-only
}

// NewPools adds the SDK's own pools to those for the application's work and its snapshots, each of which has up
// to maxConns connections.
func NewPools(work, snapshots Pool, maxConns int, newPool func(size int) Pool) Pools {
	return Pools{
		work:     work,
		tries:    newPool(4),
		barriers: newPool(4),
		control:  newPool(max(4, maxConns/2)),
		monitor:  newPool(int(poolTimeout/monitorInterval) + 1),

		snapshots: snapshots,
	}
}

func (p Pools) each(fn func(Pool)) {
	for _, pool := range []Pool{p.work, p.tries, p.barriers, p.control, p.monitor, p.snapshots} {
		fn(pool)
	}
}

func (p Pools) isControl(pool Pool) bool { return pool == p.control || pool == p.monitor }

// connection is one use of a Conn, from its pool and back. It adds the deadlines.
type connection struct {
	native    Conn
	state     *ConnState
	resource  *Resource
	isControl bool          // it never runs application work
	timeout   time.Duration // limits each request of the SDK; 0 for none
	readOnly  atomic.Bool   // PostgreSQL has rejected a write

	alive    context.Context // ends with sever or release
	end      context.CancelCauseFunc
	hasEnded atomic.Bool // decides a race between sever and release
}

// take returns a connection, which may be new and not yet configured.
func (r *Resource) take(ctx context.Context, pool Pool) (*connection, error) {
	began := time.Now()
	waiting, cancel := context.WithTimeout(ctx, poolTimeout)
	defer cancel()

	native, err := pool.Acquire(waiting)
	if err == context.DeadlineExceeded && ctx.Err() == nil {
		return nil, r.dialect.wrap(opWaitForPool, fmt.Sprint(r.options.MaxConns), err)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("%w (%v)", errTimedOut, err)
	}
	if err != nil {
		err = r.dialect.wrap(opConnect, r.name, err)
		r.connectFailed(ctx, pool, err, began)
		return nil, err
	}

	c := &connection{
		native:    native,
		state:     native.State(),
		resource:  r,
		isControl: r.pools.isControl(pool),
		timeout:   requestTimeout,
	}
	c.alive, c.end = context.WithCancelCause(context.Background())
	r.inUse.Store(c, r.generation.Load())
	return c, nil
}

// connectFailed counts a failure to open a connection for work, unless the caller has given up.
func (r *Resource) connectFailed(ctx context.Context, pool Pool, err error, began time.Time) {
	if !r.pools.isControl(pool) && pool != r.pools.snapshots && ctx.Err() == nil {
		r.throttle.recordConnectFailure(err, began)
	}
}

// configure sets up a new connection, and fails unless it leads to the primary.
func (c *connection) configure(ctx context.Context) error {
	if c.state.ready {
		return nil
	}

	r := c.resource
	err := r.dialect.connect(ctx, c)
	if err == nil && r.server != nil {
		err = r.server.checkPrimary(ctx, c)
	}
	if err != nil && errs.As[*Error](err) == nil {
		return r.dialect.wrap(opConnect, r.name, err)
	}

	c.state.ready = err == nil
	return err
}

// sever closes the socket from any goroutine. After the release, it does nothing.
func (c *connection) sever(cause error) {
	if !c.hasEnded.Swap(true) {
		c.end(cause)
		go c.native.CloseSocket() // may wait for a running statement
	}
}

func (c *connection) release(reusable bool) {
	isOpen := !c.hasEnded.Swap(true)
	c.end(nil)
	c.resource.inUse.Delete(c)
	c.native.Release(reusable && isOpen && !c.readOnly.Load())
}

// acquire returns a connection on which first has succeeded. It skips idle connections that turn out to be
// dead, so first must be safe to repeat.
func (r *Resource) acquire(ctx context.Context, pool Pool, first func(*connection) error) (*connection, error) {
	if r.options.SnapshotsOnly {
		return nil, r.snapshotsOnlyError()
	}
	if err := r.Ready(ctx); err != nil {
		return nil, err
	}

	for {
		began := time.Now()
		conn, err := r.take(ctx, pool)
		if err != nil {
			return nil, err
		}

		wasIdle := conn.state.ready
		err = conn.configure(ctx)
		if err == nil {
			err = errs.Protect(func() error { return first(conn) })
		} else {
			r.connectFailed(ctx, pool, err, began)
		}
		if err == nil {
			return conn, nil
		}

		// After a timeout, each further idle connection would probably take as long.
		conn.release(discard)
		diedWhileIdle := wasIdle && r.dialect.isLost(err) && !isTimeout(err)
		if !diedWhileIdle || ctx.Err() != nil {
			return nil, err
		}
	}
}

// withControl runs an idempotent function on a control connection.
func (r *Resource) withControl(ctx context.Context, fn func(*connection) error) error {
	conn, err := r.acquire(ctx, r.pools.control, fn)
	if err == nil {
		conn.release(reuse)
	}
	return err
}

// statementContext returns the context for a statement. If the driver hides its socket, only that context can
// interrupt the statement, so it must end with the connection.
func (c *connection) statementContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if c.state.OwnsSocket {
		return ctx, func() {}
	}
	return c.bind(ctx)
}

// bind returns a context that also ends with the connection.
func (c *connection) bind(ctx context.Context) (context.Context, context.CancelFunc) {
	bound, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(c.alive, cancel)
	return bound, func() {
		stop()
		cancel()
	}
}

// lockTimeout returns the limit of each wait for a lock.
func (c *connection) lockTimeout() time.Duration {
	if c.isControl {
		return defaultLockTimeout
	}
	return c.resource.options.LockTimeout
}

// observe inspects the result of any statement, of the SDK or the application.
func (c *connection) observe(err error) {
	if err != nil && hasState(err, pgReadOnlyTransaction) {
		c.readOnly.Store(true)
	}
}

// request sends one of the SDK's requests under the connection's timeout.
func (c *connection) request(ctx context.Context, send func(context.Context) error) error {
	if c.timeout > 0 && c.resource.server != nil {
		timer := time.AfterFunc(c.timeout, func() { c.sever(errTimedOut) })
		defer timer.Stop()
	}
	ctx, cancel := c.statementContext(ctx)
	defer cancel()

	err := send(ctx)
	if err == nil {
		return nil
	}

	// If the connection was severed, the reason says more than the driver's error.
	c.observe(err)
	return cmp.Or(context.Cause(c.alive), err)
}

func (c *connection) exec(ctx context.Context, statement string, args ...any) (result sql.Result, err error) {
	err = c.request(ctx, func(ctx context.Context) error {
		result, err = c.native.Exec(ctx, statement, args...)
		return err
	})
	return result, err
}

func (c *connection) execAll(ctx context.Context, statements ...string) error {
	for _, statement := range statements {
		if _, err := c.exec(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

func (c *connection) query(ctx context.Context, query string, args ...any) (rows [][]string, err error) {
	err = c.request(ctx, func(ctx context.Context) error {
		rows, err = c.native.Query(ctx, query, args...)
		return err
	})
	return rows, err
}

// queryRow returns the first row of a query that always has one.
func (c *connection) queryRow(ctx context.Context, query string) ([]string, error) {
	rows, err := c.query(ctx, query)
	if err != nil || len(rows) == 0 {
		return nil, cmp.Or(err, sql.ErrNoRows)
	}
	return rows[0], nil
}

// isTimeout recognizes the deadlines of the SDK and of the kernel.
func isTimeout(err error) bool {
	socketErr := errs.As[*net.OpError](err)
	return errors.Is(err, errTimedOut) || socketErr != nil && socketErr.Timeout()
}

// isNetworkError recognizes a lost connection without importing the drivers.
func isNetworkError(err error) bool {
	if errs.As[*url.Error](err) != nil {
		return false // an HTTP request of the application
	}

	sentinels := []error{errTimedOut, errOldPrimary, io.ErrUnexpectedEOF, driver.ErrBadConn, sql.ErrConnDone}
	for _, lost := range sentinels {
		if errors.Is(err, lost) {
			return true
		}
	}
	return errs.As[*net.OpError](err) != nil || errs.Mentions(err, "invalid connection", "conn closed")
}

func isLockTimeout(err error) bool {
	return hasState(err, pgLockNotAvailable) || mysqlNumber(err) == mysqlLockWaitTimeout
}

func isMissingTable(err error) bool {
	if err == nil {
		return false
	}
	return hasState(err, pgUndefinedTable) ||
		mysqlNumber(err) == mysqlNoSuchTable ||
		errs.Mentions(err, "no such table")
}
