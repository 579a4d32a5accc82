package vow

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Postgres is the dialect of PostgreSQL 12 or later.
var Postgres Dialect = postgres{}

type postgres struct{}

const upsertFence = `insert into %[1]s (name, token) values (%[2]s, %[3]d) on conflict (name)
	do update set token = excluded.token where vow_fence.token <= excluded.token`

var postgresText = statements{
	now:        "(extract(epoch from clock_timestamp()) * 1000)::bigint",
	onConflict: "on conflict do nothing", forUpdate: "for update",
	arg1: "$1", arg2: "$2", hexPayload: "encode(payload, 'hex')",
	findTable: `select relnamespace::regnamespace || '.' || relname
		from pg_catalog.pg_class where oid = to_regclass('%s')`,
	createTable: map[string][]string{
		// The statements of one string share a transaction. Without the lock, concurrent creation can fail.
		"vow_branch": {`select pg_advisory_xact_lock(8534170860177681253);
			create table if not exists vow_branch (xid text collate "C" not null, branch text not null,
				nonce bigint not null, kind text not null, action text not null, state text not null, payload bytea,
				created_at bigint not null, deadline bigint not null, primary key (xid, branch));
			create index if not exists vow_branch_state on vow_branch (state, created_at)`},
		"vow_fence": {`select pg_advisory_xact_lock(8534170860177681253);
			create table if not exists vow_fence (name text primary key, token bigint not null)`},
	},
	commit: []string{"commit"}, rollback: []string{"rollback"},
	fence:     []string{upsertFence},
	retention: time.Hour,
}

func (postgres) text() *statements { return &postgresText }

func isTrue(text string) bool { return text == "t" || text == "true" }

func sqlState(err error) string {
	var e interface{ SQLState() string }
	if errors.As(err, &e) {
		return e.SQLState()
	}
	return ""
}

func hasState(err error, prefixes ...string) bool {
	state := sqlState(err)
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(state, prefix) })
}

func (postgres) isLost(err error) bool {
	return hasState(err, "08", "57P", "40003") || isNetworkError(err)
}
func (p postgres) isTransient(err error) bool { return p.isLost(err) || hasState(err, "40", "55P03") }
func (p postgres) isRetryable(err error) bool {
	return p.isTransient(err) || hasState(err, "53", "57", "58")
}
func (p postgres) isInDoubt(err error) bool {
	return p.isLost(err) || hasState(err, "57") || sqlState(err) == ""
}

func (p postgres) wrap(op operation, subject string, err error) error {
	switch {
	case op == opConnect:
		return errPgConnectFailed.with(err)
	case op == opWaitForPool:
		return errPgPoolExhausted.with(subject)
	case op == opQuery && hasState(err, "42", "3F000"):
		return errPgQueryRejected.with(subject, err)
	case op == opQuery:
		return errPgQueryFailed.with(subject, err)
	case op == opCheck && containsAny(err.Error(), "vow.transaction_ended"):
		return errPgEndedByApplication.with(subject)
	case op == opCommit && p.isInDoubt(err):
		return errPgLocalCommitInDoubt.with(subject, err)
	}
	return errPgLocalTransactionFailed.retryableIf(p.isRetryable(err)).with(subject, err)
}

func (p postgres) open(ctx context.Context, r *Resource, conn Conn) error {
	row, err := queryRow(ctx, conn, `select current_setting('server_version_num'),
		current_setting('max_prepared_transactions'), current_setting('fsync'), current_setting('full_page_writes'),
		pg_is_in_recovery(), current_setting('default_transaction_read_only')::bool,
		has_table_privilege('pg_catalog.pg_prepared_xacts', 'select'), current_setting('max_connections')`)
	if err != nil {
		return p.wrap(opConnect, r.name, err)
	}
	if err := checkPostgres(row, r.options.AllowNonDurable); err != nil {
		return err
	}

	// Reading the identity also checks that the driver suits the server.
	if _, err = queryWithIdentity(ctx, conn, "", "1"); err != nil && as[*Error](err) == nil {
		return p.wrap(opConnect, r.name, err)
	}
	return err
}

// checkPostgres checks the result of the query in open.
func checkPostgres(row []string, allowNonDurable bool) error {
	var problems, remedies []string
	check := func(failed bool, problem, remedy string) {
		if failed {
			problems, remedies = append(problems, problem), append(remedies, remedy)
		}
	}
	const turnOn = " = on; select pg_reload_conf(); or, for tests, allow it with DBOptions.AllowNonDurable"
	check(row[1] == "0", "max_prepared_transactions is 0: prepared transactions are disabled",
		"run: alter system set max_prepared_transactions = "+row[7]+"; and restart the server")
	check(!isTrue(row[6]), "this role cannot read pg_prepared_xacts: branches cannot be recovered after a crash",
		"run: grant select on pg_catalog.pg_prepared_xacts to the connecting role")
	check(row[2] == "off" && !allowNonDurable, "fsync is off: a power failure can lose prepared transactions",
		"run: alter system set fsync"+turnOn)
	check(row[3] == "off" && !allowNonDurable,
		"full_page_writes is off: a power failure can cause torn pages and lose prepared transactions",
		"run: alter system set full_page_writes"+turnOn)
	check(number(row[0]) < 120000,
		fmt.Sprintf("the server's version is %d, but 12 or later is required", number(row[0])/10000),
		"upgrade the server")
	check(isTrue(row[4]), "the server is a standby and does not accept writes",
		"connect to the primary: add target_session_attrs=read-write to the connection string")
	check(isTrue(row[5]), "default_transaction_read_only is on: branches cannot write",
		"set default_transaction_read_only = off for this role and database")
	if problems == nil {
		return nil
	}
	return errPgMisconfigured.with(strings.Join(problems, "; "), strings.Join(remedies, "; "))
}

func (postgres) connect(ctx context.Context, conn Conn, control bool) error {
	if control {
		// Only the login role can finish a branch.
		return execAll(ctx, conn, "set session authorization default; reset role")
	}
	return nil
}

// queryWithIdentity runs the prelude and selects the columns. In the same round trip, it updates the identity of the
// server, unless that is known and no pooler can change it.
func queryWithIdentity(ctx context.Context, conn Conn, prelude, columns string) ([]string, error) {
	state := conn.State()
	if state.direct {
		return queryRow(ctx, conn, prelude+"select "+columns)
	}
	row, err := queryRow(ctx, conn, prelude+`select (pg_control_system()).system_identifier,
		case when pg_is_in_recovery() then '0' else left(pg_walfile_name(pg_current_wal_insert_lsn()), 8) end,
		(select oid::bigint from pg_catalog.pg_database where datname = current_database()),
		current_setting('synchronous_standby_names') <> '', current_setting('synchronous_commit'),
		pg_backend_pid(), current_setting('client_min_messages'), `+columns)
	if err != nil {
		return nil, err
	}
	if row[1] == "0" {
		return nil, errors.New("the server is a standby")
	}
	if isTrue(row[3]) && !state.ReportsCancelledWaits {
		return nil, errPgMisconfigured.with(
			"the server has synchronous standbys, but the driver hides the warning that a commit has not reached them",
			"open the database with vowpgx.Open or vowpgx.New")
	}

	state.server = identity{tag: postgresTag(row[0], row[1], row[2]), durable: "on"}
	if row[4] == "remote_apply" {
		state.server.durable = row[4]
	}

	// A reload can add a standby, which a session that skips the wait or hides its cancellation would not notice.
	state.server.standbys = isTrue(row[3]) || row[4] != state.server.durable || row[6] == "error"
	state.direct = number(row[5]) == int64(state.PID)
	return row[7:], nil
}

func postgresTag(system, timeline, database string) uint64 {
	line, _ := strconv.ParseUint(timeline, 16, 32)
	return (uint64(number(system))%255+line+uint64(number(database)))%255 + 1
}

func postgresNonce(tag uint64, txid string) uint64 { return tag<<32 | uint64(uint32(number(txid))) }
func postgresLockKey(id branchID) int64            { return int64(fnv1a("vow." + id.key() + ".")) }

// intact returns statements that fail unless the transaction is the one that the SDK began, and is not in error.
func intact(txid string, server identity) string {
	return "set constraints all immediate; select case when pg_catalog.txid_current() <> " + txid +
		" then pg_catalog.current_setting('vow.transaction_ended') end; set local session authorization default;" +
		" set local role to default; " + durable(server)
}

// durable returns statements that make the transaction wait for synchronous standbys, and report a cancelled wait.
func durable(server identity) string {
	return "set local synchronous_commit = " + server.durable + "; set local client_min_messages = warning"
}

func (postgres) beginLocal(ctx context.Context, conn Conn) (string, error) {
	prelude := fmt.Sprintf("begin; set local lock_timeout = %d;\n", lockTimeout.Milliseconds())
	row, err := queryWithIdentity(ctx, conn, prelude, "txid_current()")
	if err != nil {
		return "", err
	}
	return intact(row[0], conn.State().server), nil
}

func (p postgres) begin(ctx context.Context, t *transaction, b *branch) error {
	begin, columns := "begin", "txid_current()"
	if level := b.resource.options.Isolation; level != sql.LevelDefault {
		begin += " isolation level " + level.String()
	}
	if t.origin == nil {
		columns += fmt.Sprintf(", pg_try_advisory_xact_lock(%d)", postgresLockKey(b.branchID))
	}
	timeout := max(min(lockTimeout, time.Until(t.deadline)).Milliseconds(), 1)
	prelude := fmt.Sprintf("%s; set local lock_timeout = %d;\n", begin, timeout)
	row, err := queryWithIdentity(ctx, b.conn, prelude, columns)
	if err != nil {
		return errPgBeginFailed.retryableIf(p.isRetryable(err)).with(b.Branch, err)
	}
	if t.origin == nil && !isTrue(row[1]) {
		return errPgDuplicateActive.with(b.Branch)
	}
	server := b.conn.State().server
	b.Nonce, b.check = postgresNonce(server.tag, row[0]), intact(row[0], server)
	return nil
}

func (p postgres) prepare(ctx context.Context, b *branch) error {
	name := b.branchID.String()
	_, err := b.conn.Exec(ctx, b.check+"; prepare transaction '"+name+"'")
	switch {
	case err == nil:
		return nil
	case containsAny(err.Error(), "vow.transaction_ended"):
		return errPgEndedByApplication.with(b.Branch)
	case containsAny(err.Error(), "conn busy"):
		return errBadOptions.with("cannot prepare "+name+": a result is still open", "close all rows and batches")
	case p.isInDoubt(err):
		return errPgPrepareInDoubt.with(name, err)
	case hasState(err, "55000") && !containsAny(err.Error(), "session-level"):
		return errPgPrepareDisabled.with(name)
	case hasState(err, "55000", "0A000"):
		return errPgCannotBePrepared.with(name, err, unpreparableRemedy(err.Error()))
	case hasState(err, "53200"):
		return errPgTooManyPrepared.with(name, err)
	}
	return errPgPrepareFailed.retryableIf(p.isRetryable(err)).with(name, err)
}

func unpreparableRemedy(message string) string {
	for _, entry := range [][2]string{
		{"session-level", "do not hold both session-level and transaction-level locks on one object"},
		{"snapshot", "export the snapshot in a separate transaction"},
		{"temporary", "replace the temporary table with a regular or unlogged table, or a common table expression"},
		{"LISTEN", "run NOTIFY, LISTEN or UNLISTEN after the commit, or write to an outbox"},
		{"WITH HOLD", "close the cursor WITH HOLD before the commit, or read it in full"},
	} {
		if strings.Contains(message, entry[0]) {
			return entry[1]
		}
	}
	return "a branch must not use temporary tables, NOTIFY, LISTEN or cursors WITH HOLD, or export its snapshot"
}

func (postgres) abort(ctx context.Context, b *branch) error { return execAll(ctx, b.conn, "rollback") }

func (p postgres) finish(ctx context.Context, conn Conn, id branchID, commit bool) error {
	name, verb, statement := id.String(), "rolling back", "rollback prepared '"
	if commit {
		verb, statement = "committing", "commit prepared '"
	}
	for attempt := 0; ; attempt++ {
		_, err := conn.Exec(ctx, statement+name+"'")
		missing := hasState(err, "42704")
		if missing {
			err = explainMissing(ctx, conn, id, verb, commit)
		}
		again := hasState(err, "55000") // another session is finishing it
		if err == nil && commit {
			again, err = awaitStandbys(ctx, conn, name, missing)
		}
		switch {
		case again && attempt < 100 && sleep(ctx, 20*time.Millisecond):
		case again && err == nil:
			return errPgPhaseTwoFailed.with(verb, name, "it is still prepared after a failover")
		case err == nil || as[*Error](err) != nil:
			return err
		case hasState(err, "42501"):
			return errPgNotPermitted.with(verb, name, err)
		case hasState(err, "0A000"):
			return errPgWrongDatabase.with(verb, name, err)
		default:
			return errPgPhaseTwoFailed.with(verb, name, err)
		}
	}
}

// explainMissing returns nil if a branch that is not prepared has the intended outcome.
func explainMissing(ctx context.Context, conn Conn, id branchID, verb string, commit bool) error {
	row, err := queryWithIdentity(ctx, conn, "", fmt.Sprintf(`(
		select case when number between 1 and next - 1 then txid_status(number) end
		from txid_snapshot_xmax(txid_current_snapshot()) as next,
			lateral (select next + ((%d - next + 2147483648) & 4294967295) - 2147483648 as number) as whole)`,
		uint32(id.Nonce)))
	if err != nil {
		return err
	}
	status, sameServer := row[0], id.Nonce>>32 == conn.State().server.tag
	switch {
	case sameServer && commit && status == "aborted":
		return errPgOutcomeMismatch.with(verb, id, "rolled back")
	case sameServer && !commit && status == "committed":
		return errPgOutcomeMismatch.with(verb, id, status)
	case commit && !sameServer:
		return errPgBranchMissing.with(id, "it was prepared on another server or timeline")
	case commit && status != "committed":
		return errPgBranchMissing.with(id, "the server does not know that it committed")
	}
	return nil
}

// awaitStandbys waits until a commit has reached the synchronous standbys, and reports whether a failover undid it.
// A commit that was only found may have failed in its wait, for a standby that is newer than this connection.
func awaitStandbys(ctx context.Context, conn Conn, name string, found bool) (undone bool, err error) {
	state := conn.State()
	if !state.direct {
		_, err = queryWithIdentity(ctx, conn, "", "1")
	}
	if err != nil || (!state.server.standbys && !found) {
		return false, err
	}
	row, err := queryRow(ctx, conn, "begin; "+durable(state.server)+";\n"+
		"select case when current_setting('synchronous_standby_names') <> '' "+
		"then pg_logical_emit_message(true, 'vow', '')::text end, "+
		"exists (select from pg_catalog.pg_prepared_xacts where gid = '"+name+"')")
	if err != nil {
		return false, err
	}
	return isTrue(row[1]), execAll(ctx, conn, "commit")
}

func (postgres) listPrepared(ctx context.Context, conn Conn) ([][]string, error) {
	return conn.Query(ctx, `select gid, greatest(0, extract(epoch from statement_timestamp() - prepared) * 1000)::bigint
		from pg_catalog.pg_prepared_xacts where database = current_database() and left(gid, 4) = 'vow.'
		order by prepared`)
}
