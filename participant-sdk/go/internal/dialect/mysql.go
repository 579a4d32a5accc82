package dialect

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/sqlconn"
	"vow.invalid/vow/internal/sqltext"
	"vow.invalid/vow/internal/wire"
)

// MySQL is the dialect of MySQL and MariaDB.
var MySQL Dialect = mysql{}

type mysql struct{}

// The error numbers of MySQL that the SDK distinguishes.
const (
	mysqlNullValue        = 1048 // ER_BAD_NULL_ERROR
	mysqlDuplicateKey     = 1062 // ER_DUP_ENTRY
	mysqlTableDenied      = 1142 // ER_TABLEACCESS_DENIED_ERROR
	mysqlNoSuchTable      = 1146 // ER_NO_SUCH_TABLE
	mysqlLockWaitTimeout  = 1205 // ER_LOCK_WAIT_TIMEOUT
	mysqlReadOnly         = 1290 // ER_OPTION_PREVENTS_STATEMENT
	mysqlNoSuchSavepoint  = 1305 // ER_SP_DOES_NOT_EXIST
	mysqlUnknownBranch    = 1397 // ER_XAER_NOTA
	mysqlWrongBranchState = 1399 // ER_XAER_RMFAIL
	mysqlBranchError      = 1401 // ER_XAER_RMERR
	mysqlBranchRolledBack = 1402 // ER_XA_RBROLLBACK
	mysqlConnectionLost   = 2013 // CR_SERVER_LOST
	mysqlQueryTimeout     = 3024 // ER_QUERY_TIMEOUT
)

// xaFormatID distinguishes Vow's branches from other XA transactions. It is "vow" in ASCII.
const xaFormatID = "7761783"

var mysqlText = Statements{
	Syntax:     sqltext.MySQL,
	Now:        "(TIMESTAMPDIFF(MICROSECOND,'1970-01-01',UTC_TIMESTAMP(3)) DIV 1000)",
	FromDual:   "FROM DUAL",
	ForUpdate:  "FOR UPDATE",
	OnConflict: "ON DUPLICATE KEY UPDATE state = IF(LAST_INSERT_ID(1), vow_branch.state, NULL)",
	Arg1:       "?",
	Arg2:       "?",
	HexPayload: "HEX(payload)",
	FindTable: "SELECT CONCAT('`', REPLACE(table_schema, '`', '``'), '`.', table_name), engine " +
		"FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name = '%s' LIMIT 1",
	CreateTable: map[string][]string{
		"vow_branch": {`CREATE TABLE IF NOT EXISTS vow_branch (
			xid CHAR(40) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
			branch VARCHAR(10) CHARACTER SET ascii COLLATE ascii_bin NOT NULL, nonce BIGINT UNSIGNED NOT NULL,
			kind VARCHAR(8) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
			action VARCHAR(64) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,
			state VARCHAR(10) CHARACTER SET ascii COLLATE ascii_bin NOT NULL, payload LONGBLOB,
			created_at BIGINT NOT NULL, deadline BIGINT NOT NULL, PRIMARY KEY (xid, branch),
			KEY vow_branch_state (state, created_at)) ENGINE=InnoDB`},
		"vow_fence": {`CREATE TABLE IF NOT EXISTS vow_fence (name VARBINARY(200) PRIMARY KEY, token BIGINT NOT NULL,
			uses BIGINT NOT NULL DEFAULT 0) ENGINE=InnoDB`},
		"vow_xa": {`CREATE TABLE IF NOT EXISTS vow_xa (scope BIGINT, deadline BIGINT, xid BINARY(40),
			branch VARBINARY(10), nonce BIGINT NOT NULL, probes BIGINT NOT NULL,
			PRIMARY KEY (scope, deadline, xid, branch)) ENGINE=InnoDB`},
		"vow_expiry": {
			"CREATE TABLE IF NOT EXISTS vow_expiry (scope BIGINT PRIMARY KEY, deadline BIGINT NOT NULL) ENGINE=InnoDB"},
		"vow_outbox": {`CREATE TABLE IF NOT EXISTS vow_outbox (seq BIGINT AUTO_INCREMENT PRIMARY KEY,
			id VARBINARY(36) NOT NULL, topic VARBINARY(249) NOT NULL, message_key VARBINARY(255) NOT NULL,
			payload MEDIUMBLOB NOT NULL, headers BLOB, xid VARBINARY(40), created_at BIGINT NOT NULL, error BLOB)
			ENGINE=InnoDB`},
		"vow_inbox": {`CREATE TABLE IF NOT EXISTS vow_inbox (consumer VARBINARY(128), id VARBINARY(128),
			created_at BIGINT NOT NULL, duplicates BIGINT NOT NULL, PRIMARY KEY (consumer, id),
			KEY vow_inbox_created_at (created_at)) ENGINE=InnoDB`},
	},
	Commit: "COMMIT AND NO CHAIN NO RELEASE",
	// Also turn autocommit off. A callback that has turned it on fails the check, and so ends here. Otherwise
	// the connection's next barrier row would commit without its work.
	Rollback:      []string{"ROLLBACK AND NO CHAIN NO RELEASE", "SET autocommit = 0"},
	MoveSavepoint: []string{"SAVEPOINT vow_app"}, // replaces the earlier one
	// The session's setting also covers a transaction that follows a COMMIT of the application.
	BeginSnapshot: []string{"SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY",
		"SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY"},
	MarkSnapshot:  "SAVEPOINT vow_snapshot",
	CheckSnapshot: "RELEASE SAVEPOINT vow_snapshot",
	CanReadMarkers: "SELECT 1 FROM information_schema.columns WHERE table_schema = DATABASE() " +
		"AND table_name = 'vow_xa' AND FIND_IN_SET('select', privileges) LIMIT 1",
	Fence: []string{`INSERT INTO %[1]s (name, token) VALUES (%[2]s, %[3]d)
		ON DUPLICATE KEY UPDATE token = GREATEST(token, VALUES(token)), uses = uses + 1`,
		"SELECT 1 FROM %[1]s WHERE name = %[2]s AND token = %[3]d LIMIT 1 FOR UPDATE"},
	RaiseBound:   "INSERT INTO %s VALUES (%d, %d) ON DUPLICATE KEY UPDATE deadline = GREATEST(deadline, %[3]d)",
	DeleteOldest: "DELETE FROM %s WHERE %s ORDER BY %s LIMIT %d",
	UpsertInbox:  "INSERT INTO %s VALUES (%s, %s, %s, 0) ON DUPLICATE KEY UPDATE duplicates = duplicates + 1",
	Retention:    time.Hour,
	QuoteText:    func(text string) string { return fmt.Sprintf("X'%x'", text) },
	QuoteBytes:   func(data []byte) string { return fmt.Sprintf("X'%x'", data) },
}

func (mysql) Text() *Statements { return &mysqlText }

// mysqlErrorPattern matches the errors of github.com/go-sql-driver/mysql, which this package does not import.
var mysqlErrorPattern = regexp.MustCompile(`\bError (\d{4})(?: \((\w{5})\))?: `)

// MySQLNumber returns the server's error number, or 0.
func MySQLNumber(err error) int {
	if err == nil {
		return 0
	}
	if parts := mysqlErrorPattern.FindStringSubmatch(err.Error()); parts != nil {
		return int(sqltext.Number(parts[1]))
	}

	// The SDK's own errors get the numbers of their equivalents.
	if errors.Is(err, sqlconn.ErrReadOnly) {
		return mysqlReadOnly
	}
	if sqlconn.IsNetworkError(err) {
		return mysqlConnectionLost
	}
	return 0
}

// mysqlState returns the server's SQLSTATE, or "".
func mysqlState(err error) string {
	if parts := mysqlErrorPattern.FindStringSubmatch(err.Error()); parts != nil {
		return parts[2]
	}
	return ""
}

// ExplainImplicitCommit adds a remedy to the error with which MySQL rejects a statement that would end a branch.
func ExplainImplicitCommit(err error) error {
	if MySQLNumber(err) != mysqlWrongBranchState || !errs.Mentions(err, "ACTIVE state") {
		return err
	}
	return errs.BadOptions.With(fmt.Errorf("the statement would end the transaction: %w", err),
		"run DDL, TRUNCATE, LOCK TABLES and procedures that begin or commit outside the transaction")
}

// MustRetryOnMySQL reports whether the error of an application's statement prevents the commit. After most
// transient errors, the server would commit the rest of the work.
func MustRetryOnMySQL(err error, statements []sqltext.Statement) bool {
	// MariaDB reports NOWAIT and WAIT as a timeout too, but the application has requested that one.
	if MySQLNumber(err) == mysqlLockWaitTimeout {
		return !slices.ContainsFunc(statements, sqltext.Statement.HasOwnLockTimeout)
	}
	return MySQL.IsTransient(err) && !MySQL.IsLost(err)
}

// MySQLTemplate returns the catalog's entry for an error number. The last entry covers all other numbers.
func MySQLTemplate(n int) errs.Template {
	for _, entry := range errs.MySQLErrors {
		if slices.Contains(entry.Numbers, n) {
			return entry.Template
		}
	}
	return errs.MySQLErrors[len(errs.MySQLErrors)-1].Template
}

func (mysql) IsLost(err error) bool {
	return MySQLTemplate(MySQLNumber(err)).Code == errs.CodeDatabaseConnectionFailed
}

func (mysql) IsTransient(err error) bool { return MySQLTemplate(MySQLNumber(err)).Retryable }

func (mysql) Wrap(op Operation, subject string, err error) error {
	switch {
	case op == OpCheck && MySQLNumber(err) == mysqlNoSuchSavepoint:
		return errs.MySQLEndedByApplication.With(subject)
	case op == OpCommit:
		return errs.MySQLLocalCommitInDoubt.With(subject, err)
	case op == OpConnect:
		subject = "connecting to " + subject
	case op != OpQuery:
		subject = "the local transaction of branch " + subject
	}
	return MySQLTemplate(MySQLNumber(err)).With(subject, err)
}

func (mysql) PoolExhausted(maxConns int, waited time.Duration) error {
	return errs.MySQLPoolExhausted.With(maxConns, waited.Milliseconds())
}

// Connect ensures that a marker cannot commit without its work, even if the application leaves the branch:
// autocommit is off, and a reset of the session clears @vow_session.
func (mysql) Connect(ctx context.Context, conn *sqlconn.Conn) error {
	settings := fmt.Sprintf("SET SESSION autocommit = %t, "+
		"innodb_lock_wait_timeout = %d, lock_wait_timeout = %[2]d, @vow_session = 1",
		conn.IsControl, (conn.LockWait()+time.Second-1)/time.Second)
	err := conn.ExecAll(ctx, settings, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
	if err != nil || conn.IsControl {
		return err
	}

	// Check each session, because a new primary may have another default. Setting the variable would need the
	// privilege SESSION_VARIABLES_ADMIN.
	rows, err := conn.Query(ctx, showDetach)
	conn.State.Detaches = len(rows) > 0 && rows[0][1] == "ON"
	return err
}

// showDetach yields no row on MariaDB, and on MySQL before 8.0.29.
const showDetach = "SHOW SESSION VARIABLES WHERE Variable_name = 'xa_detach_on_prepare'"

func (mysql) Identify(ctx context.Context, conn *sqlconn.Conn, table, resource string, cluster uint64,
) (identity Identity, err error) {
	// Only MariaDB executes the first comment. MySQL's shortest timeout for a table lock is a second.
	const prefix = "/*M! SET STATEMENT lock_wait_timeout = 0 FOR */ SELECT /*+ MAX_EXECUTION_TIME(200) */"
	err = identity.read(ctx, conn, prefix, table, mysqlText.QuoteText(resource), cluster)

	switch MySQLNumber(err) {
	case mysqlNoSuchTable:
		return Identity{TableID: MissingTableID}, nil
	case mysqlTableDenied:
		return Identity{}, nil
	case mysqlQueryTimeout:
		err = MySQLTemplate(mysqlLockWaitTimeout).With("reading the ID of vow_branch", err)
	}
	return identity, err
}

func (mysql) CheckPrimary(ctx context.Context, conn *sqlconn.Conn) error {
	row, err := conn.QueryRow(ctx, "SELECT NOT @@global.read_only LIMIT 1")
	if err == nil && row[0] != "1" {
		return sqlconn.ErrReadOnly
	}
	return err
}

func (m mysql) CheckSettings(ctx context.Context, conn *sqlconn.Conn, o CheckOptions) (xaError *errs.Error, err error) {
	global, err := conn.Query(ctx, "SHOW GLOBAL VARIABLES WHERE Variable_name IN "+
		"('version', 'wsrep_on', 'read_only', 'super_read_only', 'innodb_flush_log_at_trx_commit')")
	own, ownErr := conn.Query(ctx, showDetach)
	if err = cmp.Or(err, ownErr); err != nil {
		return nil, m.Wrap(OpConnect, o.Resource, err)
	}

	settings := map[string]string{}
	for _, row := range append(global, own...) {
		settings[row[0]] = row[1]
	}

	_, recoverErr := m.ListPrepared(ctx, conn)
	if err := CheckMySQL(o.Resource, settings, recoverErr, o.IgnoredFindings); err != nil {
		return nil, err
	}

	// Support xa only if the prepare detaches the branch, because phase two runs on another connection.
	if settings["xa_detach_on_prepare"] != "ON" {
		server := "a server without xa_detach_on_prepare (" + settings["version"] + ")"
		return errs.XAUnsupported.With(o.Resource, server), nil
	}
	return nil, nil
}

// CheckMySQL returns the first finding that applies to the settings and is not ignored.
func CheckMySQL(name string, settings map[string]string, recoverErr error, ignored []string) error {
	for _, finding := range mysqlFindings(settings, recoverErr) {
		if !finding.applies || slices.Contains(ignored, finding.code) {
			continue
		}

		if finding.code != errs.CodeDatabaseReadOnly { // the pools reject a read-only server in any case
			finding.remedy += "; or accept the risk by adding this code to DBOptions.IgnoredFindings"
		}
		t := errs.Template{
			Code:    finding.code,
			Class:   errs.ErrMisuse,
			Outcome: errs.RolledBack,
			Message: "the database %v is misconfigured: %v",
			Remedy:  "%v",
		}
		return t.With(name, finding.problem, finding.remedy)
	}
	return nil
}

// mysqlFinding is a setting that would make prepared transactions unsafe.
type mysqlFinding struct {
	code            string
	applies         bool
	problem, remedy string
}

func mysqlFindings(settings map[string]string, recoverErr error) []mysqlFinding {
	version := settings["version"]
	isReadOnly := cmp.Or(settings["read_only"], "OFF") != "OFF" || settings["super_read_only"] == "ON"
	flush := settings["innodb_flush_log_at_trx_commit"]

	return []mysqlFinding{
		{errs.CodeDatabaseVersionUnsupported, isOldMySQL(version),
			"server version " + version + " rolls back prepared transactions on disconnect",
			"upgrade to MariaDB 10.5 or MySQL 5.7.7, or later"},
		{errs.CodeGaleraOrGroupReplication, settings["wsrep_on"] == "ON",
			"the server is a node of a Galera cluster (wsrep_on), which does not replicate prepared transactions",
			"use a server outside the cluster, with standard replication"},
		{errs.CodeDatabaseReadOnly, isReadOnly,
			"the server is read_only and may be a replica",
			"connect to the primary, or SET GLOBAL read_only = 0"},
		{errs.CodeCommitsNotDurable, flush != "1",
			"innodb_flush_log_at_trx_commit is " + flush + ": a power failure can lose prepared transactions",
			"SET GLOBAL innodb_flush_log_at_trx_commit = 1, and update the server's configuration file"},
		{errs.CodeCannotListPreparedTransactions, recoverErr != nil,
			fmt.Sprintf("this user is not allowed to list prepared transactions (XA RECOVER: %v)", recoverErr),
			"on MySQL 8: GRANT XA_RECOVER_ADMIN ON *.* TO the user"},
	}
}

// isOldMySQL reports whether a server of this version rolls back prepared transactions on disconnect.
func isOldMySQL(text string) bool {
	version := make([]int, 3)
	// If parsing fails, the remaining parts stay 0, so an unreadable version counts as too old.
	_, _ = fmt.Sscanf(text, "%d.%d.%d", &version[0], &version[1], &version[2])

	oldest := []int{5, 7, 7}
	if strings.Contains(text, "MariaDB") {
		oldest = []int{10, 5, 0}
	}
	return slices.Compare(version, oldest) < 0
}

func (mysql) BeginLocal(ctx context.Context, conn *sqlconn.Conn) (string, error) {
	return "RELEASE SAVEPOINT vow_work", conn.ExecAll(ctx, "SAVEPOINT vow_work")
}

func XAID(id wire.BranchID) string { return "'" + id.String() + "',''," + xaFormatID }

func (m mysql) Begin(ctx context.Context, conn *sqlconn.Conn, b Branch, _ time.Time) error {
	if !conn.State.Detaches {
		return errs.XAUnsupported.With(b.Resource, "a server without xa_detach_on_prepare")
	}

	var statements []string
	if level := b.Isolation; level != sql.LevelDefault {
		statements = append(statements, "SET TRANSACTION ISOLATION LEVEL "+level.String())
	}
	statements = append(statements, "XA START "+XAID(b.BranchID))

	if err := conn.ExecAll(ctx, statements...); err != nil {
		return m.Wrap(OpQuery, "XA START", err)
	}
	return nil
}

// ListHiddenEffects returns all stored functions and views, because only they can write or lock during a read, and the
// server does not tell an unprivileged user whether one has.
func (mysql) ListHiddenEffects(ctx context.Context, conn *sqlconn.Conn, b Branch) ([]string, error) {
	if b.Isolation != sql.LevelDefault && b.Isolation != sql.LevelReadCommitted {
		return []string{""}, nil
	}

	return queryColumn(ctx, conn, `SELECT routine_name FROM information_schema.routines
		WHERE routine_type = 'FUNCTION' AND routine_schema <> 'sys'
		UNION ALL SELECT routine_name FROM information_schema.role_routine_grants
		UNION ALL SELECT '' FROM DUAL WHERE @@mandatory_roles <> ''
		UNION ALL SELECT table_name FROM information_schema.views WHERE table_schema <> 'sys' LIMIT 1000000`)
}

// CheckConstraints does nothing, because MySQL defers no constraints.
func (mysql) CheckConstraints(context.Context, *sqlconn.Conn, Branch) error { return nil }

func (m mysql) Prepare(ctx context.Context, conn *sqlconn.Conn, b Branch) error {
	// If the session was reset, @vow_session is NULL, and the insert fails.
	marker := fmt.Sprintf("INSERT INTO %s VALUES (%s, %d * @vow_session, 0)",
		b.MarkerTable, b.MarkerKey(), b.Nonce)
	err := conn.ExecAll(ctx, marker, "XA END "+XAID(b.BranchID))
	if err == nil {
		err = conn.ExecAll(ctx, "XA PREPARE "+XAID(b.BranchID))
		if m.IsLost(err) {
			return errs.MySQLPrepareInDoubt.With(b.BranchID, err)
		}
	}

	switch n := MySQLNumber(err); {
	case err == nil:
		return nil
	case n == mysqlDuplicateKey:
		return errs.DuplicateBranch.With(b.Branch)
	case errs.Mentions(err, "ROLLBACK ONLY"):
		return MySQLTemplate(mysqlBranchRolledBack).With("XA PREPARE", err)
	case n == mysqlNullValue || n == mysqlUnknownBranch || n == mysqlWrongBranchState:
		return errs.MySQLSessionLeftBranch.With("XA PREPARE", b.BranchID, n, err)
	}
	return m.Wrap(OpQuery, "XA PREPARE", err)
}

func (mysql) Abort(ctx context.Context, conn *sqlconn.Conn, b Branch) error {
	// Ignore the error of XA END. It fails after a deadlock, and the branch still needs XA ROLLBACK.
	_ = conn.ExecAll(ctx, "XA END "+XAID(b.BranchID))
	return conn.ExecAll(ctx, "XA ROLLBACK "+XAID(b.BranchID))
}

func xaVerb(commit bool) string {
	if commit {
		return "XA COMMIT"
	}
	return "XA ROLLBACK"
}

func (mysql) Finish(ctx context.Context, conn *sqlconn.Conn, id wire.BranchID, commit bool) (proven bool, err error) {
	err = conn.ExecAll(ctx, xaVerb(commit)+" "+XAID(id))
	if n := MySQLNumber(err); n == mysqlUnknownBranch || n == mysqlBranchRolledBack {
		return false, nil
	}
	return true, err
}

func (mysql) Probe(ctx context.Context, conn *sqlconn.Conn, b Branch) (uint64, error) {
	upsert := fmt.Sprintf("INSERT INTO %s VALUES (%s, 0, 0) "+
		"ON DUPLICATE KEY UPDATE probes = probes + 1, nonce = LAST_INSERT_ID(nonce)",
		b.MarkerTable, b.MarkerKey())

	result, err := conn.Exec(ctx, upsert)
	if err != nil {
		return 0, err
	}
	nonce, err := result.LastInsertId()
	return uint64(nonce), err
}

func (mysql) WrapFinish(id wire.BranchID, commit bool, err error) error {
	failure := MySQLTemplate(MySQLNumber(err)).With(xaVerb(commit)+" of "+id.String(), err)
	failure.Outcome = errs.Unknown
	return failure
}

func (mysql) ListPrepared(ctx context.Context, conn *sqlconn.Conn) (branches []PreparedBranch, err error) {
	rows, err := conn.Query(ctx, "XA RECOVER")
	for _, row := range rows {
		format, qualifierLength, name := row[0], row[2], row[3]
		if format == xaFormatID && qualifierLength == "0" {
			branches = append(branches, PreparedBranch{Name: name})
		}
	}
	return branches, err
}

func (mysql) ListSeataPrepared(ctx context.Context, conn *sqlconn.Conn) (ids []string, err error) {
	rows, err := conn.Query(ctx, "XA RECOVER")
	if MySQLNumber(err) == mysqlBranchError { // MySQL names the missing privilege only in a warning
		return nil, ErrCannotListBranches
	}

	for _, row := range rows {
		if format, id := row[0], row[3]; format == seataFormatID {
			ids = append(ids, id)
		}
	}
	return ids, err
}

func (mysql) OpenSnapshot(ctx context.Context, conn *sqlconn.Conn) error {
	if err := conn.ExecAll(ctx, "START TRANSACTION WITH CONSISTENT SNAPSHOT"); err != nil {
		return err
	}

	// MariaDB 12 reports the setting as a word.
	row, err := conn.QueryRow(ctx, "SELECT @@global.read_only LIMIT 1")
	if err != nil {
		return err
	}
	if row[0] != "0" && row[0] != "OFF" {
		return sqlconn.ErrReadOnly
	}

	// A server has at most one pair of these names.
	status, err := conn.Query(ctx, "SHOW GLOBAL STATUS WHERE Variable_name IN ('Rpl_semi_sync_source_status', "+
		"'Rpl_semi_sync_source_clients', 'Rpl_semi_sync_master_status', 'Rpl_semi_sync_master_clients')")
	has := func(value string) bool {
		return slices.ContainsFunc(status, func(row []string) bool { return row[1] == value })
	}
	if err == nil && has("ON") && has("0") {
		return sqlconn.ErrNoStandby
	}
	return err
}
