// Package database runs xa branches, local transactions and snapshots on one database, and lends their
// connections to the application. It follows the primary, and knows nothing of the coordinator.
package database

import (
	"context"
	"database/sql"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"vow.invalid/vow/adapter"
	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/sqlconn"
	"vow.invalid/vow/internal/sqltext"
)

// warningInterval separates the warnings about a database that cannot be opened.
const warningInterval = 10 * time.Second

// Config configures a [DB].
type Config struct {
	Name     string
	Lifetime context.Context // ends when the client is closed
	Log      *slog.Logger

	// vow.DBOptions describes these.
	Dialect       dialect.Dialect
	MaxConns      int
	Isolation     sql.IsolationLevel
	LockTimeout   time.Duration
	SnapshotsOnly bool
	Checks        dialect.CheckOptions

	HasPhaseTwoDSN bool
}

// DB is a database with its pools, and with Vow's tables in it.
type DB struct {
	Config
	Server  dialect.Server // nil on SQLite
	Pools   Pools
	XAError *errs.Error // the reason why xa is unsupported; valid once the database is ready
	tables  sync.Map    // qualified names by plain name

	// CheckConnection precedes each use of a connection for work, and fails if that leads to a wrong database.
	CheckConnection func(context.Context, *sqlconn.Conn) error

	holderKey atomic.Pointer[holderKey]

	// xaDisabled is the setting or the missing privilege that keeps PostgreSQL from preparing xa branches. Unlike
	// XAError, it can change at any time, so the process still finishes the branches of others.
	xaDisabled atomic.Pointer[errs.Error]

	opening atomic.Pointer[opening] // the successful attempt, or else the current or next one
	openNow chan struct{}           // ends the pause between two attempts

	Reconnected chan struct{} // notifies recovery of a new generation
	generation  atomic.Int64
	inUse       sync.Map // the generation of each *sqlconn.Conn

	throttle       *throttle
	poolerWarning  sync.Once
	ExpectsTableID atomic.Bool // an action or a step is registered
}

// New takes over the pools. Ready waits until the caller has called either KeepOpening or Reject.
func New(source adapter.Pools, config Config) *DB {
	db := &DB{
		Config:      config,
		Pools:       newPools(source, config.MaxConns),
		openNow:     make(chan struct{}, 1),
		Reconnected: make(chan struct{}, 1),
		throttle:    newThrottle(config.Name),
	}
	db.Server, _ = db.Dialect.(dialect.Server)
	db.opening.Store(newOpening())
	return db
}

// Syntax returns the syntax of the application's SQL. A database with an unknown driver has no dialect and joins no
// transaction, but still serves reads.
func (db *DB) Syntax() sqltext.Syntax {
	if db.Dialect == nil {
		return sqltext.Postgres
	}
	return db.Dialect.Text().Syntax
}

// Reject closes a database that must not be opened, and makes Ready return the reason.
func (db *DB) Reject(reason error) {
	db.Close()
	attempt := db.opening.Load()
	attempt.err = reason
	close(attempt.done)
}

// opening is an attempt to open a database.
type opening struct {
	done chan struct{}
	err  error // valid once done is closed
}

func newOpening() *opening { return &opening{done: make(chan struct{})} }

// Ready waits until the database has passed its checks, or an attempt to open it has failed.
func (db *DB) Ready(ctx context.Context) error {
	attempt := db.opening.Load()
	select {
	case <-attempt.done:
		return attempt.err
	default:
	}

	async.Notify(db.openNow)
	select {
	case <-attempt.done:
		return attempt.err
	case <-ctx.Done():
		return db.Dialect.Wrap(dialect.OpConnect, db.Name, ctx.Err())
	case <-db.Lifetime.Done():
		return errs.BadOptions.With(errs.ErrClosed, "create a new client")
	}
}

// Ping fails unless a snapshot could connect.
func (db *DB) Ping(ctx context.Context) error {
	conn, err := db.take(ctx, db.Pools.snapshots, poolTimeout)
	if err == nil {
		conn.Release(sqlconn.Reuse)
	}
	return err
}

// KeepOpening repeats attempts until the database is open. It returns false if the client is closed first.
func (db *DB) KeepOpening() bool {
	var logged time.Time
	for err := db.attemptOpen(); err != nil; err = db.attemptOpen() {
		if db.Lifetime.Err() == nil && time.Since(logged) > warningInterval {
			logged = time.Now()
			db.Log.Warn("the database cannot take part in transactions yet", "resource", db.Name, "error", err)
		}

		select {
		case <-db.Lifetime.Done():
			return false
		case <-db.openNow:
		case <-time.After(monitorInterval):
		}
	}
	return true
}

// attemptOpen publishes the result of one attempt to the callers of Ready.
func (db *DB) attemptOpen() error {
	attempt := db.opening.Load()
	attempt.err = db.open(db.Lifetime)
	if attempt.err != nil {
		db.opening.Store(newOpening())
	}
	close(attempt.done)
	return attempt.err
}

// open checks the database, and creates the tables that must exist from the start. Phase two waits for it, so it
// looks up tables only in the catalog: a statement on one could wait behind a VACUUM FULL that waits for a branch.
func (db *DB) open(ctx context.Context) (err error) {
	conn, err := db.take(ctx, db.Pools.monitor, poolTimeout)
	if err != nil {
		return err
	}
	defer func() { conn.Release(err == nil) }()

	// Check the settings before configure does. It would report a read-only server as a retryable failover,
	// but at startup that is a misconfiguration.
	xaError, err := db.Dialect.CheckSettings(ctx, conn, db.Checks)
	if err != nil {
		return err
	}
	if db.Dialect == dialect.Postgres {
		db.xaDisabled.Store(xaError)
	} else {
		db.XAError = xaError
	}

	if err := db.configure(ctx, conn); err != nil {
		return err
	}

	for _, table := range []struct {
		name   string
		create bool
	}{
		{"vow_branch", FindOnly},
		// Create these two now on SQLite, whose only connection will be in the transaction that needs them.
		{"vow_fence", db.Dialect == dialect.SQLite},
		{"vow_inbox", db.Dialect == dialect.SQLite},
		{"vow_xa", db.XAError == nil},
		{"vow_expiry", CreateIfMissing},
	} {
		if _, err := db.Table(ctx, conn, table.name, table.create); err != nil {
			return err
		}
	}
	return nil
}

// Close closes the pools.
func (db *DB) Close() { db.Pools.each(adapter.Pool.Close) }

// SnapshotsOnlyError returns the error for work that the option SnapshotsOnly excludes.
func (db *DB) SnapshotsOnlyError() error {
	return errs.BadOptions.With("cannot use "+db.Name+" outside a snapshot, because it has the option SnapshotsOnly",
		"pass the context that the function of Client.Snapshot receives, as in db.WithContext(ctx) or QueryContext")
}

// WriteError returns a message while the prepares and commits keep failing or hang, and otherwise "".
func (db *DB) WriteError() string { return db.throttle.writeError() }
