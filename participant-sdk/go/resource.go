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
	"regexp"
	"strings"
	"sync"
	"time"
)

const (
	lockTimeout  = 2 * time.Second // ends the deadlocks that span several databases
	poolTimeout  = 5 * time.Second
	controlConns = 4
)

// DBOptions configures a database. The zero value of a field selects its default.
type DBOptions struct {
	MaxConns  int                // for the application's work; 16. Tries and phase two use up to twelve more
	Isolation sql.IsolationLevel // of xa branches; the database's default on PostgreSQL, read committed on MySQL

	AllowNonDurable bool     // accepts a PostgreSQL server without fsync or full_page_writes, for tests
	IgnoredFindings []string // codes of MySQL settings to accept, such as "VOW-5132"
}

// Conn is a connection of a driver adapter, such as the package vowpgx. Applications do not use it.
type Conn interface {
	// Exec runs a statement. For PostgreSQL and without arguments, it also runs several.
	Exec(ctx context.Context, query string, args ...any) (sql.Result, error)
	// Query returns rows as text, with "" for NULL. Statements before a ";\n" run first, and return no rows.
	Query(ctx context.Context, query string, args ...any) ([][]string, error)
	// State returns the same object for the lifetime of the server's session.
	State() *ConnState
	// Release returns the connection to its pool, or closes it.
	Release(reusable bool)
}

// ConnState is the SDK's data about a [Conn].
type ConnState struct {
	PID uint32 // the process ID from PostgreSQL's handshake, or 0 if the driver hides it
	// ReportsCancelledWaits promises that Exec without arguments fails with the SQLSTATE 57014 if PostgreSQL warns that
	// its wait for a synchronous standby was cancelled. A server with such standbys requires that.
	ReportsCancelledWaits bool

	ready, direct bool // the session is configured; it has no pooler
	server        identity
}

// identity describes the server of a connection.
type identity struct {
	tag      uint64 // the top bits of a nonce
	durable  string // PostgreSQL's value of synchronous_commit that waits for the standbys
	standbys bool   // whether each commit must be followed by a wait for the standbys
}

// Pool is a connection pool of a driver adapter.
type Pool interface {
	Acquire(ctx context.Context) (Conn, error)
	Close()
}

// Pools are the pools of a resource. They are separate because a user of one may wait for a lock that only a user
// of the next can release.
type Pools struct {
	Work     Pool // xa branches, other tries and saga steps
	Tries    Pool // tries of a transaction that already holds the connection of an xa branch
	Barriers Pool // confirms and cancels
	Control  Pool // phase two of xa branches, and recovery
}

// Dialect is a kind of database: [Postgres], [MySQL] or [SQLite].
type Dialect interface {
	text() *statements
	// open checks the database's settings.
	open(ctx context.Context, r *Resource, conn Conn) error
	// connect configures a new connection.
	connect(ctx context.Context, conn Conn, control bool) error
	// beginLocal begins a local transaction, and returns the statements that verify that it is still intact.
	beginLocal(ctx context.Context, conn Conn) (check string, err error)
	// wrap turns the driver's error in one of the SDK's own operations into an Error.
	wrap(op operation, subject string, err error) error
	isTransient(err error) bool
	isLost(err error) bool
}

// xaDialect is implemented by the dialects that have prepared transactions.
type xaDialect interface {
	// begin also sets the nonce.
	begin(ctx context.Context, t *transaction, b *branch) error
	prepare(ctx context.Context, b *branch) error
	abort(ctx context.Context, b *branch) error
	finish(ctx context.Context, conn Conn, id branchID, commit bool) error
	// listPrepared returns rows with the name of a branch and, if the database knows it, its age in milliseconds.
	listPrepared(ctx context.Context, conn Conn) ([][]string, error)
}

type operation int

const (
	opConnect operation = iota
	opWaitForPool
	opQuery
	opLocal
	opCheck
	opCommit
)

// statements is the part of the SQL for Vow's tables that differs between databases.
type statements struct {
	now, fromDual, onConflict, forUpdate string
	arg1, arg2, hexPayload               string
	findTable                            string // yields the qualified name and the engine of the table %s
	createTable                          map[string][]string
	commit, rollback                     []string
	fence                                []string // with the table, the parameter for the name, and the token
	retention                            time.Duration
}

// Resource is a database that takes part in transactions. [DB] and vowpgx.DB embed it.
type Resource struct {
	client  *Client
	name    string
	dialect Dialect
	xa      xaDialect // nil on SQLite
	pools   Pools
	options DBOptions
	xaError *Error // the reason why xa is unsupported
	rescan  chan struct{}
	tables  sync.Map // qualified names by plain name
	actions sync.Map // finishers by the name of their action
}

// Database is a [DB] or a vowpgx.DB.
type Database interface{ resource() *Resource }

func (r *Resource) resource() *Resource { return r }

var resourcePattern = regexp.MustCompile(`^[^\x00-\x1f\x7f]+$`)

func checkName(name string) error {
	if len(name) > 64 || !resourcePattern.MatchString(name) {
		return errBadOptions.with(fmt.Sprintf("the name %q is invalid", name),
			"use 1 to 64 bytes without control characters")
	}
	return nil
}

// NewResource registers a database for a driver adapter. It takes over the pools, even if it fails.
func NewResource(ctx context.Context, c *Client, name string, d Dialect, pools Pools, o DBOptions) (*Resource, error) {
	r := &Resource{client: c, name: name, dialect: d, pools: pools, options: o, rescan: make(chan struct{}, 1)}
	r.xa, _ = d.(xaDialect)
	err := checkName(name)
	if err == nil {
		err = r.withControl(ctx, func(conn Conn) error { return d.open(ctx, r, conn) })
	}
	if err == nil {
		err = announce(c, c.resources, name, r)
	}
	if err != nil {
		r.close()
		return nil, err
	}
	c.spawn(r.keepRecovering)
	return r, nil
}

func (r *Resource) close() {
	r.pools.Work.Close()
	r.pools.Tries.Close()
	r.pools.Barriers.Close()
	r.pools.Control.Close()
}

// acquire returns a connection on which first has succeeded. It skips idle connections that turn out to be dead, so
// first must be safe to repeat.
func (r *Resource) acquire(ctx context.Context, pool Pool, first func(Conn) error) (Conn, error) {
	for {
		waiting, cancel := context.WithTimeout(ctx, poolTimeout)
		conn, err := pool.Acquire(waiting)
		cancel()
		if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil && as[*net.OpError](err) == nil {
			return nil, r.dialect.wrap(opWaitForPool, fmt.Sprint(cmp.Or(r.options.MaxConns, 16)), err)
		} else if err != nil {
			return nil, r.dialect.wrap(opConnect, r.name, err)
		}
		state := conn.State()
		wasIdle := state.ready
		if !wasIdle {
			if err = r.dialect.connect(ctx, conn, pool == r.pools.Control); err != nil {
				err = r.dialect.wrap(opConnect, r.name, err)
			}
		}
		state.ready = true
		if err == nil {
			if err = protect(func() error { return first(conn) }); err == nil {
				return conn, nil
			}
		}
		conn.Release(false)
		if !wasIdle || !r.dialect.isLost(err) || ctx.Err() != nil {
			return nil, err
		}
	}
}

// withControl runs an idempotent function on a control connection.
func (r *Resource) withControl(ctx context.Context, fn func(Conn) error) error {
	conn, err := r.acquire(ctx, r.pools.Control, fn)
	if err == nil {
		conn.Release(true)
	}
	return err
}

func (r *Resource) beginBranch(ctx context.Context, t *transaction, b *branch) (err error) {
	if r.xaError != nil {
		return r.xaError
	}
	b.conn, err = r.acquire(ctx, r.pools.Work, func(conn Conn) error {
		b.conn = conn
		return r.xa.begin(ctx, t, b)
	})
	if time.Now().After(t.deadline) {
		if err == nil {
			b.conn.Release(false)
		}
		return errDeadlinePassed.with(r.name, "begin")
	}
	if err != nil {
		return err
	}
	if !r.client.branches.claim(b.branchID.String(), nil) {
		b.conn.Release(false)
		return errAlreadyTried.with(b.Branch, b.branchID)
	}
	return nil
}

// table returns the qualified name of one of Vow's tables. Unless it creates the table, a missing one yields "".
func (r *Resource) table(ctx context.Context, conn Conn, name string, create bool) (string, error) {
	if qualified, ok := r.tables.Load(name); ok {
		return qualified.(string), nil
	}
	text := r.dialect.text()
	rows, err := conn.Query(ctx, fmt.Sprintf(text.findTable, name))
	if err == nil && len(rows) == 0 && create {
		if err = execAll(ctx, conn, text.createTable[name]...); err == nil {
			return r.table(ctx, conn, name, false)
		}
	}
	switch {
	case err != nil:
		return "", r.dialect.wrap(opQuery, "opening the table "+name, err)
	case len(rows) == 0:
		return "", nil
	case r.dialect == MySQL && rows[0][1] != "InnoDB":
		return "", errMySQLWrongEngine.with(rows[0][0], rows[0][1], rows[0][0])
	}
	r.tables.Store(name, rows[0][0])
	return rows[0][0], nil
}

// ensureTable is like table, on a connection outside any transaction.
func (r *Resource) ensureTable(ctx context.Context, name string) (qualified string, err error) {
	if qualified, ok := r.tables.Load(name); ok {
		return qualified.(string), nil
	}
	err = r.withControl(ctx, func(conn Conn) (err error) {
		qualified, err = r.table(ctx, conn, name, true)
		return err
	})
	return qualified, err
}

func execAll(ctx context.Context, conn Conn, statements ...string) error {
	for _, statement := range statements {
		if _, err := conn.Exec(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// queryRow returns the first row of a query that always has one.
func queryRow(ctx context.Context, conn Conn, query string) ([]string, error) {
	rows, err := conn.Query(ctx, query)
	if err != nil || len(rows) == 0 {
		return nil, cmp.Or(err, sql.ErrNoRows)
	}
	return rows[0], nil
}

// isNetworkError recognizes a lost connection without importing the drivers.
func isNetworkError(err error) bool {
	if as[*url.Error](err) != nil {
		return false // an HTTP request of the application
	}
	return as[*net.OpError](err) != nil || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, driver.ErrBadConn) ||
		errors.Is(err, sql.ErrConnDone) || containsAny(err.Error(), "invalid connection", "conn closed")
}

func containsAny(text string, parts ...string) bool {
	for _, part := range parts {
		if strings.Contains(text, part) {
			return true
		}
	}
	return false
}
