package vow

import (
	"context"
	"database/sql"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// DBOptions configures a database. The zero value of a field selects its default.
type DBOptions struct {
	// MaxConns limits the connections for the application's work; 16 by default. Tries, phase two and the
	// monitor have their own.
	MaxConns int
	// Isolation is the level of xa branches; by default the database's on PostgreSQL, and read committed on
	// MySQL.
	Isolation sql.IsolationLevel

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
	finish(ctx context.Context, conn *connection, id branchID, commit bool) (proven bool, err error)
	// probe changes the marker, which waits for the standbys (proof by update), and returns its nonce. If
	// there is no marker, it inserts one with the nonce 0, so that the branch can never commit.
	probe(ctx context.Context, conn *connection, b *branch) (nonce uint64, err error)
	// wrapFinish turns the driver's error in finish or probe into an Error.
	wrapFinish(id branchID, commit bool, err error) error
	// listPrepared returns the prepared xa branches.
	listPrepared(ctx context.Context, conn *connection) ([]preparedBranch, error)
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
	rollback                             []string
	fence                                []string // with the table, the parameter for the name, and the token
	raiseBound                           string   // with the table, the scope and the cutoff
	deleteMarkers                        string   // with the table, the condition and the count
	retention                            time.Duration
}

// Resource is a database that takes part in transactions. [DB] and vowpgx.DB embed it.
type Resource struct {
	client  *Client
	name    string
	dialect Dialect
	server  serverDialect // nil on SQLite
	pools   Pools
	options DBOptions
	xaError *Error   // the reason why xa is unsupported
	tables  sync.Map // qualified names by plain name
	actions sync.Map // finishers by the name of their action

	rescan      chan struct{} // notifies recovery of a new session
	reconnected chan struct{} // notifies recovery of a new generation
	generation  atomic.Int64
	inUse       sync.Map // the generation of each *connection

	throttle       *throttle
	expectsTableID atomic.Bool // an action or a step is registered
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
func NewResource(ctx context.Context, c *Client, name string, d Dialect, pools Pools, o DBOptions,
) (*Resource, error) {
	r := &Resource{
		client:      c,
		name:        name,
		dialect:     d,
		pools:       pools,
		options:     o,
		rescan:      make(chan struct{}, 1),
		reconnected: make(chan struct{}, 1),
		throttle:    newThrottle(name),
	}
	r.server, _ = d.(serverDialect)

	// Announce the resource only after the database has passed its checks, because the leader then starts to
	// send commands for it.
	err := checkName(name)
	if err == nil {
		err = r.open(ctx)
	}
	if err == nil {
		err = announce(c, c.resources, name, r)
	}
	if err != nil {
		r.close()
		return nil, err
	}

	c.spawn(r.keepRecovering)
	if r.server != nil {
		c.spawn(r.keepMonitoring)
	}
	return r, nil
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
		// Create it now on SQLite, whose only connection will be in the transaction that needs the table.
		{"vow_fence", r.dialect == SQLite},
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
		if err == nil {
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
			return "", errMySQLWrongEngine.with(qualified, engine, qualified)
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
				table, tableIDXID, newNonce(), r.dialect.text().onConflict))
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
	return number(rows[0][0]), nil
}

func containsAny(text string, parts ...string) bool {
	for _, part := range parts {
		if strings.Contains(text, part) {
			return true
		}
	}
	return false
}
