// Package dialect has the SQL and the errors that differ between PostgreSQL, MySQL and SQLite. It implements
// docs/internals/participant-sql.md on one connection.
package dialect

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/sqlconn"
	"vow.invalid/vow/internal/sqltext"
	"vow.invalid/vow/internal/wire"
)

// Dialect is the SQL and the errors of a kind of database: [Postgres], [MySQL] or [SQLite].
type Dialect interface {
	// Text returns the SQL for Vow's tables.
	Text() *Statements
	// CheckSettings fails if the database is misconfigured, and returns the reason if it does not support xa.
	CheckSettings(ctx context.Context, conn *sqlconn.Conn, o CheckOptions) (xaError *errs.Error, err error)
	// Connect configures a new connection.
	Connect(ctx context.Context, conn *sqlconn.Conn) error
	// BeginLocal begins a local transaction, and returns the statements that verify that it is still intact.
	BeginLocal(ctx context.Context, conn *sqlconn.Conn) (check string, err error)
	// OpenSnapshot follows the statements BeginSnapshot, and fixes the data that the transaction sees. It fails
	// with ErrReadOnly on a replica, and with ErrNoStandby on a server that may be a fenced former primary.
	OpenSnapshot(ctx context.Context, conn *sqlconn.Conn) error
	// Wrap turns the driver's error in one of the SDK's own operations into an Error.
	Wrap(op Operation, subject string, err error) error
	// PoolExhausted returns the Error for a pool whose connections have all stayed in use.
	PoolExhausted(maxConns int, waited time.Duration) error
	// IsTransient reports whether a new transaction may succeed after this error.
	IsTransient(err error) bool
	// IsLost reports whether the error has ended the connection.
	IsLost(err error) bool
}

// Server is implemented by the dialects of servers, which have prepared transactions and can fail
// over.
type Server interface {
	// CheckPrimary fails with ErrReadOnly unless the server accepts writes.
	CheckPrimary(ctx context.Context, conn *sqlconn.Conn) error
	// Identify reads the identity from vow_branch, whose name is table. It fails instead of waiting for a table lock.
	Identify(ctx context.Context, conn *sqlconn.Conn, table, resource string, cluster uint64) (Identity, error)
	// Begin starts the branch on the connection.
	Begin(ctx context.Context, conn *sqlconn.Conn, b Branch, deadline time.Time) error
	// ListHiddenEffects returns the names through which a read in the branch could have had an effect. The list has ""
	// if the branch has written, holds a lock, or is not at the level READ COMMITTED.
	ListHiddenEffects(ctx context.Context, conn *sqlconn.Conn, b Branch) ([]string, error)
	// CheckConstraints fails as Prepare would if a deferred constraint is violated, and otherwise has no effect.
	CheckConstraints(ctx context.Context, conn *sqlconn.Conn, b Branch) error
	// Prepare also inserts the marker.
	Prepare(ctx context.Context, conn *sqlconn.Conn, b Branch) error
	// Abort rolls back a branch that is not prepared.
	Abort(ctx context.Context, conn *sqlconn.Conn, b Branch) error
	// Finish sends phase two, and reports whether the response proves the outcome. It does not for a missing
	// branch.
	Finish(ctx context.Context, conn *sqlconn.Conn, id wire.BranchID, commit bool) (proven bool, err error)
	// Probe changes the marker, which waits for the standbys (proof by update), and returns its nonce. If
	// there is no marker, it inserts one with the nonce 0, so that the branch can never commit.
	Probe(ctx context.Context, conn *sqlconn.Conn, b Branch) (nonce uint64, err error)
	// WrapFinish turns the driver's error in Finish or Probe into an Error.
	WrapFinish(id wire.BranchID, commit bool, err error) error
	// ListPrepared returns the prepared xa branches.
	ListPrepared(ctx context.Context, conn *sqlconn.Conn) ([]PreparedBranch, error)
	// ListSeataPrepared returns the prepared XA branches of Seata's clients, each as its global part followed
	// by its qualifier. It may run between BeginSnapshot and OpenSnapshot.
	ListSeataPrepared(ctx context.Context, conn *sqlconn.Conn) ([]string, error)
}

// Operation is the kind of work that has failed.
type Operation int

// The operations.
const (
	OpConnect Operation = iota
	OpQuery
	OpLocal
	OpCheck
	OpCommit
)

// Statements is the part of the SQL for Vow's tables that differs between databases.
type Statements struct {
	Syntax sqltext.Syntax

	Now, FromDual, OnConflict, ForUpdate string
	Arg1, Arg2, HexPayload               string
	FindTable                            string // yields the qualified name and the engine of the table %s
	CreateTable                          map[string][]string
	Commit                               string
	Rollback, MoveSavepoint              []string
	BeginSnapshot                        []string // must not yet fix the data that the transaction sees
	MarkSnapshot, CheckSnapshot          string   // the second fails outside the transaction that ran the first
	CanReadMarkers                       string   // yields a row if vow_xa exists and the user may read it
	Fence                                []string // with the table, the parameter for the name, and the token
	RaiseBound                           string   // with the table, the scope and the cutoff
	DeleteOldest                         string   // with the table, the condition, the column of the age and the count
	UpsertInbox                          string   // with the table, the consumer, the ID and the time
	Retention                            time.Duration

	// These return literals whose values depend on no setting of the connection, such as its character set.
	QuoteText  func(string) string
	QuoteBytes func([]byte) string
}

// CheckOptions configures [Dialect.CheckSettings].
type CheckOptions struct {
	Resource        string
	AllowNonDurable bool
	IgnoredFindings []string
}

// Branch describes an xa branch.
type Branch struct {
	wire.BranchID
	Resource    string
	MarkerTable string // the qualified name of vow_xa
	Isolation   sql.IsolationLevel
}

// MarkerKey returns the primary key of the branch's row in vow_xa, as SQL. The branch inserts that row as its
// last statement, so the row commits if and only if the work does.
func (b Branch) MarkerKey() string {
	x, _ := wire.ParseXID(b.XID)
	return fmt.Sprintf("%d, %d, '%s', '%s'", wire.ResourceScope(x.Cluster, b.Resource), x.DeadlineMs(), b.XID, b.Branch)
}

// PreparedBranch is an xa branch in the database's list of prepared transactions.
type PreparedBranch struct {
	Name   string
	AgeMs  int64
	HasAge bool // MySQL reports no age
}

// The permanent row of vow_branch has a random ID, by which the leader notices a dropped or a second table.
const (
	TableIDXID     = "0000000000000000000000000000000000000000"
	MissingTableID = -1
)

// Identity is the result of [Server.Identify]. Its numbers are 0 without the privilege to read them.
type Identity struct {
	TableID, Position int64
	Role              string // on PostgreSQL, the one under which the SDK prepares and finishes branches
	IsSuperuser       bool
}

// read sets the table ID and the position. prefix ends with the keyword SELECT, and resource is a literal.
func (i *Identity) read(ctx context.Context, conn *sqlconn.Conn, prefix, table, resource string, cluster uint64) error {
	row, err := conn.QueryRow(ctx, prefix+fmt.Sprintf(`
		coalesce((select nonce from %[1]s where xid = '%[2]s' and branch = 'id'), -1),
		coalesce((select deadline from %[1]s
			where xid = '%[2]s' and kind = 'position' and action = %[3]s and nonce = %[4]d), 0) limit 1`,
		table, TableIDXID, resource, cluster))
	if err == nil {
		i.TableID, i.Position = sqltext.Number(row[0]), sqltext.Number(row[1])
	}
	return err
}

// queryColumn returns the first column of each row.
func queryColumn(ctx context.Context, conn *sqlconn.Conn, query string) (values []string, err error) {
	rows, err := conn.Query(ctx, query)
	for _, row := range rows {
		values = append(values, row[0])
	}
	return values, err
}

// seataFormatID is the format of the XA IDs of Seata's clients.
const seataFormatID = "9752"

// ErrCannotListBranches means that the user may not list the prepared branches.
var ErrCannotListBranches = errors.New("the user lacks a privilege")

// IsLockTimeout reports whether a statement has waited too long for a lock.
func IsLockTimeout(err error) bool {
	return sqlconn.HasState(err, pgLockNotAvailable) || MySQLNumber(err) == mysqlLockWaitTimeout
}

// IsIdentityLocked reports whether [Server.Identify] has failed because of a table lock.
func IsIdentityLocked(err error) bool {
	return IsLockTimeout(err) || MySQLNumber(err) == mysqlQueryTimeout
}

// IsMissingTable reports whether a statement has named a table that does not exist.
func IsMissingTable(err error) bool {
	if err == nil {
		return false
	}
	return sqlconn.HasState(err, pgUndefinedTable) ||
		MySQLNumber(err) == mysqlNoSuchTable ||
		errs.Mentions(err, "no such table")
}

// IsApplicationError reports whether the application's work has caused the failure of a prepare or commit.
func IsApplicationError(err error) bool {
	// These errors replace the driver's.
	for _, t := range []errs.Template{errs.PgEndedByApplication, errs.DuplicateBranch, errs.BadOptions} {
		if e := errs.As[*errs.Error](err); e != nil && e.Code == t.Code {
			return true
		}
	}

	state := cmp.Or(sqlconn.SQLState(err), mysqlState(err))
	if len(state) < 2 {
		return errs.Mentions(err, "constraint failed") // SQLite has no SQLSTATE
	}

	// The classes: unsupported feature, invalid data, constraint violation, invalid transaction state,
	// rollback, PL/pgSQL, and XA.
	return slices.Contains([]string{"0A", "22", "23", "25", "40", "P0", "XA"}, state[:2])
}

// IsDuplicateTable reports whether another session has just created the table that a statement creates.
func IsDuplicateTable(err error) bool { return sqlconn.HasState(err, pgDuplicateTable) }
