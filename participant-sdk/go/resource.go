package vow

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/sqltext"
	"vow.invalid/vow/internal/wire"
)

// DBOptions configures a database. The zero value of a field selects its default.
type DBOptions struct {
	// MaxConns limits the connections that vowsql opens for transactions and steps; 16 by default. vowpgx uses
	// the application's pool instead. Tries, phase two and the monitor have their own connections. So do
	// snapshots, up to the same number.
	MaxConns int
	// Isolation is the level of xa branches; by default the database's on PostgreSQL, and read committed on
	// MySQL. The application cannot begin a stricter transaction inside a branch.
	Isolation sql.IsolationLevel
	// LockTimeout limits each wait for a lock in a transaction or step, which ends the deadlocks that span
	// several databases; 2 s by default. MySQL rounds it up to seconds.
	LockTimeout time.Duration
	// Retention is the time for which the rows of vow_branch and vow_xa stay after their branch has finished and
	// its deadline has passed; 1 h by default, and 24 h on SQLite. The rows reject late duplicates, so it must
	// exceed the longest pause of a process.
	Retention time.Duration
	// LogUnmarked logs a write whose context belongs to neither a request nor a transaction, instead of
	// rejecting it with VOW-5070. Such a write commits by itself, so use this only to find them.
	LogUnmarked bool
	// Dialect is needed only if vowsql does not recognize the driver.
	Dialect Dialect

	// SnapshotsOnly is for a process that reads the database only through [Client.Snapshot]. The process does
	// not serve the name, and needs only the right to read. Any statement outside a snapshot fails.
	SnapshotsOnly bool
	// Aliases are the other names under which services write this database, such as the JDBC URL of a Seata
	// client. Snapshots need them to pause those commits too.
	Aliases []string

	AllowNonDurable bool     // accepts a PostgreSQL server without fsync or full_page_writes, for tests
	IgnoredFindings []string // codes of MySQL settings to accept, such as "VOW-5132"
}

// Dialect is a kind of database: [Postgres], [MySQL] or [SQLite].
type Dialect interface {
	text() *statements
	// checkSettings fails if the database is misconfigured, and sets the resource's xaError.
	checkSettings(ctx context.Context, r *Resource, conn *connection) error
	// connect configures a new connection.
	connect(ctx context.Context, conn *connection) error
	// beginLocal begins a local transaction, and returns the statements that verify that it is still intact.
	beginLocal(ctx context.Context, conn *connection) (check string, err error)
	// openSnapshot follows the statements beginSnapshot, and fixes the data that the transaction sees. It fails
	// with errReadOnly on a replica.
	openSnapshot(ctx context.Context, conn *connection) error
	// wrap turns the driver's error in one of the SDK's own operations into an Error.
	wrap(op operation, subject string, err error) error
	isTransient(err error) bool
	isLost(err error) bool
}

// serverDialect is implemented by the dialects of servers, which have prepared transactions and can fail
// over.
type serverDialect interface {
	// checkPrimary fails with errReadOnly unless the server accepts writes.
	checkPrimary(ctx context.Context, conn *connection) error
	begin(ctx context.Context, conn *connection, b *branch, deadline time.Time) error
	// prepare also inserts the marker.
	prepare(ctx context.Context, b *branch) error
	abort(ctx context.Context, b *branch) error
	// finish sends phase two, and reports whether the response proves the outcome. It does not for a missing
	// branch.
	finish(ctx context.Context, conn *connection, id wire.BranchID, commit bool) (proven bool, err error)
	// probe changes the marker, which waits for the standbys (proof by update), and returns its nonce. If
	// there is no marker, it inserts one with the nonce 0, so that the branch can never commit.
	probe(ctx context.Context, conn *connection, b *branch) (nonce uint64, err error)
	// wrapFinish turns the driver's error in finish or probe into an Error.
	wrapFinish(id wire.BranchID, commit bool, err error) error
	// listPrepared returns the prepared xa branches.
	listPrepared(ctx context.Context, conn *connection) ([]preparedBranch, error)
	// listSeataPrepared returns the prepared XA branches of Seata's clients, each as its global part followed
	// by its qualifier. It may run between beginSnapshot and openSnapshot.
	listSeataPrepared(ctx context.Context, conn *connection) ([]string, error)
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
	commit                               string
	rollback, moveSavepoint              []string
	beginSnapshot                        []string // must not yet fix the data that the transaction sees
	markSnapshot, checkSnapshot          string   // the second fails outside the transaction that ran the first
	fence                                []string // with the table, the parameter for the name, and the token
	raiseBound                           string   // with the table, the scope and the cutoff
	deleteOldest                         string   // with the table, the condition, the column of the age and the count
	upsertInbox                          string   // with the table, the consumer, the ID and the time
	retention                            time.Duration

	// These return literals whose values depend on no setting of the connection, such as its character set.
	quoteText  func(string) string
	quoteBytes func([]byte) string
}

// Resource is a database that takes part in transactions. The types of the packages vowsql and vowpgx
// embed it.
type Resource struct {
	client  *Client
	name    string
	dialect Dialect
	server  serverDialect // nil on SQLite
	pools   Pools
	options DBOptions
	xaError *Error   // the reason why xa is unsupported; valid once the resource is ready
	tables  sync.Map // qualified names by plain name
	actions sync.Map // finishers by the name of their action

	opening atomic.Pointer[opening] // the successful attempt, or else the current or next one
	openNow chan struct{}           // ends the pause between two attempts

	unmarked      sync.Map // the statements that LogUnmarked has logged
	unmarkedCount atomic.Int64

	rescan      chan struct{} // notifies recovery of a new session
	reconnected chan struct{} // notifies recovery of a new generation
	generation  atomic.Int64
	inUse       sync.Map // the generation of each *connection

	throttle       *throttle
	expectsTableID atomic.Bool // an action or a step is registered
}

// Database is the result of vowsql.Connector or vowpgx.Wrap.
type Database interface{ resource() *Resource }

func (r *Resource) resource() *Resource { return r }

var resourcePattern = regexp.MustCompile(`^[^\x00-\x1f\x7f]+$`)

func checkName(name string) error {
	if len(name) > 64 || !resourcePattern.MatchString(name) {
		return errs.BadOptions.With(fmt.Sprintf("the name %q is invalid", name),
			"use 1 to 64 bytes without control characters")
	}
	return nil
}

// opening is an attempt to open a database.
type opening struct {
	done chan struct{}
	err  error // valid once done is closed
}

func newOpening() *opening { return &opening{done: make(chan struct{})} }

// NewResource registers a database for a driver adapter, and opens it in the background. It takes over the
// pools. [Resource.Ready] reports any error, and so does each transaction that uses the resource.
func NewResource(c *Client, name string, pools Pools, options DBOptions) *Resource {
	options.LockTimeout = cmp.Or(options.LockTimeout, defaultLockTimeout)
	r := &Resource{
		client:      c,
		name:        name,
		dialect:     options.Dialect,
		pools:       pools,
		options:     options,
		openNow:     make(chan struct{}, 1),
		rescan:      make(chan struct{}, 1),
		reconnected: make(chan struct{}, 1),
		throttle:    newThrottle(name),
	}
	r.server, _ = r.dialect.(serverDialect)
	first := newOpening()
	r.opening.Store(first)

	// Announce the resource before it is open. An announcement replaces the session, so a later one would
	// fail the transaction that has waited for it.
	err := r.checkOptions()
	if err == nil && options.SnapshotsOnly {
		c.workers.Go(r.closeWithClient)
		return r
	}
	if err == nil {
		err = announce(c, c.resources, name, r)
	}
	if err != nil {
		c.log.Error("the database cannot take part in transactions", "resource", name, "error", err)
		r.close()
		first.err = err
		close(first.done)
		return r
	}

	c.workers.Go(r.serve)
	return r
}

func (r *Resource) checkOptions() error {
	switch {
	case r.dialect == nil:
		return errs.BadOptions.With("the driver of "+r.name+" is unknown", "set DBOptions.Dialect")
	case r.options.LockTimeout < time.Millisecond:
		return errs.BadOptions.With("the lock timeout of "+r.name+" is below 1 ms", "raise DBOptions.LockTimeout")
	case r.options.Retention != 0 && r.options.Retention < minRetention:
		return errs.BadOptions.With("the retention of "+r.name+" is below 60 s", "raise DBOptions.Retention")
	case r.options.SnapshotsOnly:
		return nil // the name may be a JDBC URL, which the coordinator checks
	}
	return checkName(r.name)
}

// Ready waits until the database has passed its checks, or an attempt to open it has failed. Call it at
// startup to notice a wrong address or setting before the first transaction does. It needs no coordinator.
//
// With [DBOptions.SnapshotsOnly], Ready only connects.
func (r *Resource) Ready(ctx context.Context) error {
	if r.options.SnapshotsOnly {
		return r.checkReachable(ctx)
	}

	attempt := r.opening.Load()
	select {
	case <-attempt.done:
		return attempt.err
	default:
	}

	async.Notify(r.openNow)
	select {
	case <-attempt.done:
		return attempt.err
	case <-ctx.Done():
		return r.dialect.wrap(opConnect, r.name, ctx.Err())
	case <-r.client.ctx.Done():
		return errs.BadOptions.With(errs.ErrClosed, "create a new client")
	}
}

func (r *Resource) checkReachable(ctx context.Context) error {
	if err := r.checkOptions(); err != nil {
		return err
	}

	conn, err := r.take(ctx, r.pools.snapshots)
	if err == nil {
		conn.release(reuse)
	}
	return err
}

// closeWithClient closes a resource that the client does not list, because it is not announced.
func (r *Resource) closeWithClient() {
	<-r.client.ctx.Done()
	r.close()
}

// serve opens the database, and then monitors it and recovers its branches until the client is closed.
func (r *Resource) serve() {
	c := r.client
	var logged time.Time
	for err := r.attemptOpen(); err != nil; err = r.attemptOpen() {
		if c.ctx.Err() == nil && time.Since(logged) > session.WarningInterval {
			logged = time.Now()
			c.log.Warn("the database cannot take part in transactions yet", "resource", r.name, "error", err)
		}

		select {
		case <-c.ctx.Done():
			return
		case <-r.openNow:
		case <-time.After(monitorInterval):
		}
	}

	if r.server != nil {
		c.workers.Go(r.keepMonitoring)
	}
	r.keepRecovering()
}

// attemptOpen publishes the result of one attempt to the callers of Ready.
func (r *Resource) attemptOpen() error {
	attempt := r.opening.Load()
	attempt.err = r.open(r.client.ctx)
	if attempt.err != nil {
		r.opening.Store(newOpening())
	}
	close(attempt.done)
	return attempt.err
}

// open checks the database, and creates the tables that must exist from the start.
func (r *Resource) open(ctx context.Context) (err error) {
	conn, err := r.take(ctx, r.pools.monitor)
	if err != nil {
		return err
	}
	defer func() { conn.release(err == nil) }()

	// Check the settings before configure does. It would report a read-only server as a retryable failover,
	// but at startup that is a misconfiguration.
	if err := r.dialect.checkSettings(ctx, r, conn); err != nil {
		return err
	}
	if err := conn.configure(ctx); err != nil {
		return err
	}

	for _, table := range []struct {
		name   string
		create bool
	}{
		{"vow_branch", findOnly},
		// Create these two now on SQLite, whose only connection will be in the transaction that needs them.
		{"vow_fence", r.dialect == SQLite},
		{"vow_inbox", r.dialect == SQLite},
		{"vow_xa", r.xaError == nil},
		{"vow_expiry", createIfMissing},
	} {
		if _, err := r.table(ctx, conn, table.name, table.create); err != nil {
			return err
		}
	}
	return nil
}

func (r *Resource) close() { r.pools.each(Pool.Close) }

// The last argument of Resource.table.
const (
	createIfMissing = true
	findOnly        = false
)

// tableName returns the qualified name of a table that has been found or created, or "".
func (r *Resource) tableName(name string) string {
	if qualified, ok := r.tables.Load(name); ok {
		return qualified.(string)
	}
	return ""
}

// table returns the qualified name of one of Vow's tables. Unless it creates the table, a missing one yields
// "".
func (r *Resource) table(ctx context.Context, conn *connection, name string, create bool) (string, error) {
	if qualified := r.tableName(name); qualified != "" {
		return qualified, nil
	}

	text := r.dialect.text()
	rows, err := conn.query(ctx, fmt.Sprintf(text.findTable, name))
	if err == nil && len(rows) == 0 && create {
		err = conn.execAll(ctx, text.createTable[name]...)
		if err == nil || hasState(err, pgDuplicateTable) {
			return r.table(ctx, conn, name, findOnly)
		}
	}
	if err != nil {
		return "", r.dialect.wrap(opQuery, "opening the table "+name, err)
	}
	if len(rows) == 0 {
		return "", nil
	}

	qualified := rows[0][0]
	if r.dialect == MySQL {
		if engine := rows[0][1]; engine != "InnoDB" {
			return "", errs.MySQLWrongEngine.With(qualified, engine, qualified)
		}
	}
	r.tables.Store(name, qualified)
	return qualified, nil
}

// ensureTable is like table, on a connection outside any transaction.
func (r *Resource) ensureTable(ctx context.Context, name string) (qualified string, err error) {
	if qualified := r.tableName(name); qualified != "" {
		return qualified, nil
	}
	err = r.withControl(ctx, func(conn *connection) (err error) {
		qualified, err = r.table(ctx, conn, name, createIfMissing)
		return err
	})
	return qualified, err
}

// The permanent row of vow_branch has a random ID, by which the leader notices a dropped or a second table.
const (
	tableIDXID     = "0000000000000000000000000000000000000000"
	missingTableID = -1
)

// ensureTableID creates vow_branch and its permanent row.
func (r *Resource) ensureTableID(ctx context.Context) error {
	table, err := r.ensureTable(ctx, "vow_branch")
	if err != nil || r.expectsTableID.Load() {
		return err
	}

	return r.withControl(ctx, func(conn *connection) error {
		id, err := r.readTableID(ctx, conn)
		if err != nil {
			return err
		}

		if id == missingTableID {
			err = conn.execAll(ctx, fmt.Sprintf(`insert into %s
				(xid, branch, nonce, kind, action, state, created_at, deadline)
				values ('%s', 'id', %d, 'id', '', 'permanent', 0, 0) %s`,
				table, tableIDXID, wire.NewNonce(), r.dialect.text().onConflict))
			if err != nil {
				return r.dialect.wrap(opQuery, "inserting the ID of vow_branch", err)
			}
		}
		r.expectsTableID.Store(true)
		return nil
	})
}

func (r *Resource) readTableID(ctx context.Context, conn *connection) (int64, error) {
	query := fmt.Sprintf("select nonce from %s where xid = '%s' and branch = 'id' limit 1",
		r.tableName("vow_branch"), tableIDXID)
	rows, err := conn.query(ctx, query)
	switch {
	case err != nil && !isMissingTable(err):
		return 0, r.dialect.wrap(opQuery, "reading the ID of vow_branch", err)
	case len(rows) == 0:
		return missingTableID, nil
	}
	return sqltext.Number(rows[0][0]), nil
}
