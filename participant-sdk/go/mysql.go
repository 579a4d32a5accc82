package vow

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"
)

// MySQL is the dialect of MySQL and MariaDB. Only MySQL 8.0.29 or later supports xa branches.
var MySQL Dialect = mysql{}

type mysql struct{}

var mysqlText = statements{
	now:      "(TIMESTAMPDIFF(MICROSECOND,'1970-01-01',UTC_TIMESTAMP(3)) DIV 1000)",
	fromDual: "FROM DUAL", forUpdate: "FOR UPDATE",
	onConflict: "ON DUPLICATE KEY UPDATE state = IF(LAST_INSERT_ID(1), vow_branch.state, NULL)",
	arg1:       "?", arg2: "?", hexPayload: "HEX(payload)",
	findTable: "SELECT CONCAT('`', REPLACE(table_schema, '`', '``'), '`.', table_name), engine " +
		"FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name = '%s'",
	createTable: map[string][]string{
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
	},
	commit:   []string{"COMMIT AND NO CHAIN NO RELEASE", "SET autocommit = 1"},
	rollback: []string{"ROLLBACK AND NO CHAIN NO RELEASE", "SET autocommit = 1"},
	fence: []string{`INSERT INTO %[1]s (name, token) VALUES (%[2]s, %[3]d)
		ON DUPLICATE KEY UPDATE token = GREATEST(token, VALUES(token)), uses = uses + 1`,
		"SELECT 1 FROM %[1]s WHERE name = %[2]s AND token = %[3]d FOR UPDATE"},
	retention: time.Hour,
}

func (mysql) text() *statements { return &mysqlText }

// mysqlErrorPattern matches the errors of github.com/go-sql-driver/mysql, which this package does not import.
var mysqlErrorPattern = regexp.MustCompile(`\bError (\d{4})(?: \(\w{5}\))?: `)

// mysqlNumber returns the server's error number, or 0.
func mysqlNumber(err error) int {
	if err == nil {
		return 0
	}
	if parts := mysqlErrorPattern.FindStringSubmatch(err.Error()); parts != nil {
		return int(number(parts[1]))
	}
	if isNetworkError(err) {
		return 2013
	}
	return 0
}

func mysqlTemplate(n int) template {
	for _, entry := range mysqlErrors {
		if slices.Contains(entry.numbers, n) {
			return entry.template
		}
	}
	return mysqlErrors[len(mysqlErrors)-1].template
}

func (mysql) isLost(err error) bool      { return mysqlTemplate(mysqlNumber(err)).code == 5230 }
func (mysql) isTransient(err error) bool { return mysqlTemplate(mysqlNumber(err)).retryable }

func (mysql) wrap(op operation, subject string, err error) error {
	switch {
	case op == opWaitForPool:
		return errMySQLPoolExhausted.with(subject, poolTimeout.Milliseconds())
	case op == opCheck && mysqlNumber(err) == 1305:
		return errMySQLEndedByApplication.with(subject)
	case op == opCommit:
		return errMySQLLocalCommitInDoubt.with(subject, err)
	case op == opConnect:
		subject = "connecting to " + subject
	case op != opQuery:
		subject = "the local transaction of branch " + subject
	}
	return mysqlTemplate(mysqlNumber(err)).with(subject, err)
}

func (mysql) connect(ctx context.Context, conn Conn, _ bool) error {
	err := execAll(ctx, conn, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", fmt.Sprintf(
		"SET SESSION autocommit = 1, innodb_lock_wait_timeout = %[1]d, lock_wait_timeout = %[1]d",
		lockTimeout/time.Second))
	if err != nil {
		return err
	}
	rows, err := conn.Query(ctx, "SHOW SESSION VARIABLES WHERE Variable_name IN "+
		"('datadir', 'hostname', 'port', 'server_id', 'server_uid', 'server_uuid')")
	slices.SortFunc(rows, slices.Compare)
	text := ""
	for _, row := range rows {
		text += row[0] + "=" + row[1] + " "
	}
	conn.State().server.tag = mysqlTag(text)
	return err
}

func mysqlTag(identity string) uint64      { return 1 + fnv1a(identity)%4095 }
func mysqlNonce(tag, random uint64) uint64 { return tag<<28 | random%(1<<28) }
func xaID(id branchID) string              { return "'" + id.String() + "','',7761783" }
func xaLock(id branchID) string            { return "'vow." + id.key() + "'" }

func (m mysql) open(ctx context.Context, r *Resource, conn Conn) error {
	global, err := conn.Query(ctx, "SHOW GLOBAL VARIABLES WHERE Variable_name IN "+
		"('version', 'wsrep_on', 'read_only', 'super_read_only', 'innodb_flush_log_at_trx_commit')")
	own, ownErr := conn.Query(ctx, "SHOW SESSION VARIABLES WHERE Variable_name = 'xa_detach_on_prepare'")
	if err = cmp.Or(err, ownErr); err != nil {
		return m.wrap(opConnect, r.name, err)
	}
	settings := map[string]string{}
	for _, row := range append(global, own...) {
		settings[row[0]] = row[1]
	}
	_, recoverErr := m.listPrepared(ctx, conn)
	if err := checkMySQL(r.name, settings, recoverErr, r.options.IgnoredFindings); err != nil {
		return err
	}
	if settings["xa_detach_on_prepare"] != "ON" {
		r.xaError = errXAUnsupported.with(r.name, "a server without xa_detach_on_prepare ("+settings["version"]+")")
	}
	if _, err = r.table(ctx, conn, "vow_fence", false); err == nil {
		_, err = r.table(ctx, conn, "vow_branch", r.xaError == nil)
	}
	return err
}

func checkMySQL(name string, settings map[string]string, recoverErr error, ignored []string) error {
	version, oldest := make([]int, 3), []int{5, 7, 7}
	_, _ = fmt.Sscanf(settings["version"], "%d.%d.%d", &version[0], &version[1], &version[2]) // or it counts as too old
	if strings.Contains(settings["version"], "MariaDB") {
		oldest = []int{10, 5, 0}
	}
	flush := settings["innodb_flush_log_at_trx_commit"]
	for _, finding := range []struct {
		code            int
		applies         bool
		problem, remedy string
	}{
		{5130, slices.Compare(version, oldest) < 0,
			"server version " + settings["version"] + " rolls back prepared transactions on disconnect",
			"upgrade to MariaDB 10.5 or MySQL 5.7.7, or later"},
		{5131, settings["wsrep_on"] == "ON",
			"the server is a node of a Galera cluster (wsrep_on), which does not replicate prepared transactions",
			"use a server outside the cluster, with standard replication"},
		{5133, cmp.Or(settings["read_only"], "OFF") != "OFF" || settings["super_read_only"] == "ON",
			"the server is read_only and may be a replica", "connect to the primary, or SET GLOBAL read_only = 0"},
		{5132, flush != "1",
			"innodb_flush_log_at_trx_commit is " + flush + ": a power failure can lose prepared transactions",
			"SET GLOBAL innodb_flush_log_at_trx_commit = 1, and update the server's configuration file"},
		{5138, recoverErr != nil,
			fmt.Sprintf("this user is not allowed to list prepared transactions (XA RECOVER: %v)", recoverErr),
			"on MySQL 8: GRANT XA_RECOVER_ADMIN ON *.* TO the user"},
	} {
		if finding.applies && !slices.Contains(ignored, fmt.Sprint("VOW-", finding.code)) {
			return define(finding.code, ErrMisuse, permanent, RolledBack, "the database %v is misconfigured: %v",
				"%v; or accept the risk by adding this code to DBOptions.IgnoredFindings").
				with(name, finding.problem, finding.remedy)
		}
	}
	return nil
}

func (mysql) beginLocal(ctx context.Context, conn Conn) (string, error) {
	return "RELEASE SAVEPOINT vow_work", execAll(ctx, conn, "SET autocommit = 0", "SAVEPOINT vow_work")
}

func (m mysql) begin(ctx context.Context, t *transaction, b *branch) error {
	b.Nonce = mysqlNonce(b.conn.State().server.tag, rand.Uint64())
	row, err := queryRow(ctx, b.conn, "SELECT GET_LOCK("+xaLock(b.branchID)+", 0)")
	if err == nil && row[0] != "1" {
		return errMySQLDuplicateRequest.with(b.Branch, "active in another session")
	}
	if err == nil && t.origin == nil {
		var prepared bool
		if prepared, err = m.isPrepared(ctx, b.conn, "vow."+b.key()+"."); prepared {
			return errMySQLDuplicateRequest.with(b.Branch, "already prepared")
		}
	}
	if level := b.resource.options.Isolation; err == nil && level != sql.LevelDefault {
		err = execAll(ctx, b.conn, "SET TRANSACTION ISOLATION LEVEL "+level.String())
	}
	if err == nil {
		err = execAll(ctx, b.conn, "XA START "+xaID(b.branchID))
	}
	if err != nil {
		return m.wrap(opQuery, "XA START", err)
	}
	return nil
}

func (m mysql) prepare(ctx context.Context, b *branch) error {
	// MySQL drops the locks of a branch that is prepared without changes.
	table, _ := b.resource.tables.Load("vow_branch")
	err := execAll(ctx, b.conn,
		fmt.Sprintf("INSERT INTO %s VALUES ('%s', '%s', %d, '', '', '', NULL, 0, 0)", table, b.XID, b.Branch, b.Nonce),
		fmt.Sprintf("DELETE FROM %s WHERE xid = '%s' AND branch = '%s'", table, b.XID, b.Branch),
		"XA END "+xaID(b.branchID))
	if err == nil {
		if err = execAll(ctx, b.conn, "XA PREPARE "+xaID(b.branchID)); err == nil {
			if execAll(ctx, b.conn, "DO RELEASE_LOCK("+xaLock(b.branchID)+")") != nil {
				b.conn.Release(false)
				b.conn = nil
			}
			return nil
		} else if m.isLost(err) || ctx.Err() != nil {
			return errMySQLPrepareInDoubt.with(b.branchID, err)
		}
	}
	if containsAny(err.Error(), "ROLLBACK ONLY") {
		return mysqlTemplate(1402).with("XA PREPARE", err)
	}
	if n := mysqlNumber(err); n == 1397 || n == 1399 {
		return errMySQLSessionLeftBranch.with("XA PREPARE", b.branchID, n, err)
	}
	return m.wrap(opQuery, "XA PREPARE", err)
}

func (mysql) abort(ctx context.Context, b *branch) error {
	_ = execAll(ctx, b.conn, "XA END "+xaID(b.branchID)) // fails after a deadlock
	return execAll(ctx, b.conn, "XA ROLLBACK "+xaID(b.branchID), "DO RELEASE_LOCK("+xaLock(b.branchID)+")")
}

// finish may leave the branch's lock held after an error; the caller then closes the connection.
func (m mysql) finish(ctx context.Context, conn Conn, id branchID, commit bool) error {
	verb := "XA ROLLBACK"
	if commit {
		verb = "XA COMMIT"
	}
	row, err := queryRow(ctx, conn, "SELECT GET_LOCK("+xaLock(id)+", 2)")
	held := err == nil && row[0] != "1"
	if err == nil && !held {
		_, err = conn.Exec(ctx, verb+" "+xaID(id))
	}
	if mysqlNumber(err) == 1397 {
		tag := conn.State().server.tag
		if held, err = m.isPrepared(ctx, conn, id.String()); err == nil && !held && commit && id.Nonce>>28 != tag {
			return errMySQLServerChanged.with(id, fmt.Sprint("tag ", id.Nonce>>28), fmt.Sprint("tag ", tag))
		}
	}
	if held {
		return errMySQLAttachedToSession.with(verb, id, "another session")
	}
	if err == nil || mysqlNumber(err) == 1402 {
		err = execAll(ctx, conn, "DO RELEASE_LOCK("+xaLock(id)+")")
	}
	if err != nil {
		failure := mysqlTemplate(mysqlNumber(err)).with(verb+" of "+id.String(), err)
		failure.Outcome = Unknown
		return failure
	}
	return nil
}

func (mysql) listPrepared(ctx context.Context, conn Conn) (names [][]string, err error) {
	rows, err := conn.Query(ctx, "XA RECOVER")
	for _, row := range rows {
		if format, qualifierLength := row[0], row[2]; format == "7761783" && qualifierLength == "0" {
			names = append(names, row[3:4])
		}
	}
	return names, err
}

func (m mysql) isPrepared(ctx context.Context, conn Conn, prefix string) (bool, error) {
	rows, err := m.listPrepared(ctx, conn)
	return slices.ContainsFunc(rows, func(row []string) bool { return strings.HasPrefix(row[0], prefix) }), err
}
