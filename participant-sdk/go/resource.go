package vow

import (
	"context"
	"database/sql"
	"fmt"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/recovery"
)

// DBOptions configures a database. The zero value of a field selects its default.
type DBOptions struct {
	// MaxConns limits the connections that vowsql opens for transactions and steps; 16 by default. vowpgx uses
	// the application's pool instead. Tries, phase two and the monitor have their own connections. So do
	// snapshots, up to the same number.
	MaxConns int
	// PhaseTwoDSN is a separate address for phase two, recovery and the monitor, in the driver's format. Set it
	// behind a pooler such as PgBouncer, so that transactions that wait for a row cannot take the connections that
	// would release it. It must lead to the same database with the same role and search path, either directly or
	// through another pool. SQLite ignores it.
	PhaseTwoDSN string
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
type Dialect = dialect.Dialect

// The dialects.
var (
	// Postgres is the dialect of PostgreSQL 12 or later.
	Postgres Dialect = dialect.Postgres
	// MySQL is the dialect of MySQL and MariaDB. Only MySQL 8.0.29 or later supports xa branches.
	MySQL Dialect = dialect.MySQL
	// SQLite is the dialect of SQLite, which supports no xa branches. Open each file only once in a process.
	SQLite Dialect = dialect.SQLite
)

// Resource is a database that takes part in transactions. The types of the packages vowsql and vowpgx
// embed it.
type Resource struct {
	process  *process
	name     string
	options  DBOptions
	dsnError error // the driver has rejected options.PhaseTwoDSN
	db       *database.DB
	checker  *recovery.Checker
	actions  sync.Map // finishers by the name of their action

	escapedName string // as in the header vow-resources

	hasAcceptedVote atomic.Bool // the latest vote of a called service was accepted

	unmarked      sync.Map // the statements that LogUnmarked has logged
	unmarkedCount atomic.Int64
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

func (r *Resource) checkOptions() error {
	switch {
	case r.options.Dialect == nil:
		return errs.BadOptions.With("the driver of "+r.name+" is unknown", "set DBOptions.Dialect")
	case r.dsnError != nil:
		return errs.BadOptions.With(r.dsnError, "correct DBOptions.PhaseTwoDSN of "+r.name)
	case r.options.LockTimeout < time.Millisecond:
		return errs.BadOptions.With("the lock timeout of "+r.name+" is below 1 ms", "raise DBOptions.LockTimeout")
	case r.options.Retention != 0 && r.options.Retention < recovery.MinRetention:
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
	if !r.options.SnapshotsOnly {
		return r.db.Ready(ctx)
	}

	if err := r.checkOptions(); err != nil {
		return err
	}
	return r.db.Ping(ctx)
}
