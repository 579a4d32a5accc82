package dialect

import (
	"context"
	"database/sql"
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/sqlconn"
	"vow.invalid/vow/internal/sqltext"
	"vow.invalid/vow/internal/wire"
)

// Postgres is the dialect of PostgreSQL 12 or later.
var Postgres Dialect = postgres{}

type postgres struct{}

// The SQLSTATEs of PostgreSQL that the SDK distinguishes. A shorter value is the prefix of a class.
const (
	pgConnectionException   = "08"
	pgFeatureNotSupported   = "0A000"
	pgInvalidText           = "22P02"
	pgUniqueViolation       = "23505"
	pgReadOnlyTransaction   = "25006"
	pgIdleTimeout           = "25P03"
	pgInvalidSchemaName     = "3F000"
	pgTransactionRollback   = "40"
	pgCompletionUnknown     = "40003"
	pgSyntaxOrAccessError   = "42"
	pgInsufficientPrivilege = "42501"
	pgUndefinedObject       = "42704"
	pgUndefinedTable        = "42P01"
	pgDuplicateTable        = "42P07"
	pgInsufficientResources = "53"
	pgOutOfMemory           = "53200"
	pgWrongObjectState      = "55000"
	pgLockNotAvailable      = "55P03"
	pgOperatorIntervention  = "57"
	pgSessionTerminated     = "57P"
	pgSystemError           = "58"
)

const upsertFence = `insert into %[1]s (name, token) values (%[2]s, %[3]d) on conflict (name)
	do update set token = excluded.token where vow_fence.token <= excluded.token`

const upsertBound = `insert into %s as e values (%d, %d)
	on conflict (scope) do update set deadline = excluded.deadline where e.deadline < excluded.deadline`

// DeadlineGrace lets a statement end through its context, with the clearer error, before its socket is
// closed.
const DeadlineGrace = 500 * time.Millisecond

// busyPause separates the attempts to finish a branch that another session is finishing.
const busyPause = 20 * time.Millisecond

// lockCreation precedes the creation of a table in the same transaction, because concurrent creation can
// fail.
const lockCreation = "set local lock_timeout = 0; select pg_advisory_xact_lock(8534170860177681253);"

// limitLockWait precedes a write on a control connection, which has no settings of its own behind a pooler.
var limitLockWait = fmt.Sprintf("set local lock_timeout = %d;\n", sqlconn.DefaultLockTimeout.Milliseconds())

var postgresText = Statements{
	Syntax:     sqltext.Postgres,
	Now:        "(extract(epoch from clock_timestamp()) * 1000)::bigint",
	OnConflict: "on conflict do nothing",
	ForUpdate:  "for update",
	Arg1:       "$1",
	Arg2:       "$2",
	HexPayload: "encode(payload, 'hex')",
	FindTable: `select relnamespace::regnamespace || '.' || relname
		from pg_catalog.pg_class where oid = to_regclass('%s')::oid`,
	CreateTable: map[string][]string{
		"vow_branch": {lockCreation + `
			create table if not exists vow_branch (xid text collate "C" not null, branch text not null,
				nonce bigint not null, kind text not null, action text not null, state text not null, payload bytea,
				created_at bigint not null, deadline bigint not null, primary key (xid, branch));
			create index if not exists vow_branch_state on vow_branch (state, created_at)`},
		"vow_fence": {lockCreation + `
			create table if not exists vow_fence (name text primary key, token bigint not null)`},
		"vow_xa": {lockCreation + `
			create table if not exists vow_xa (scope bigint, deadline bigint, xid text collate "C",
				branch text collate "C", nonce bigint not null, probes bigint not null,
				primary key (scope, deadline, xid, branch))`},
		"vow_expiry": {lockCreation + `
			create table if not exists vow_expiry (scope bigint primary key, deadline bigint not null)`},

		// These fail if another session has just created the table. Otherwise the statement for the index would
		// wait for that session's transaction, even with "if not exists".
		"vow_outbox": {lockCreation + `
			create table vow_outbox (seq bigint generated always as identity (cache 1) primary key, id text not null,
				topic text collate "C" not null, message_key text collate "C" not null, payload bytea not null,
				headers text, xid text, created_at bigint not null, error text,
				txid bigint not null default pg_catalog.txid_current());
			create index if not exists vow_outbox_txid on vow_outbox (txid)`},
		"vow_inbox": {lockCreation + `
			create table vow_inbox (consumer text collate "C", id text collate "C", created_at bigint not null,
				duplicates bigint not null, primary key (consumer, id));
			create index if not exists vow_inbox_created_at on vow_inbox (created_at)`},
	},
	Commit:         "commit",
	Rollback:       []string{"rollback"},
	MoveSavepoint:  []string{"release savepoint vow_app; savepoint vow_app"},
	BeginSnapshot:  []string{"begin isolation level repeatable read read only"},
	MarkSnapshot:   "set local vow.nonce = '1'", // pg_export_snapshot would reject a savepoint
	CheckSnapshot:  "select " + currentNonce,
	CanReadMarkers: "select 1 where has_table_privilege(to_regclass('vow_xa'), 'select')",
	Fence:          []string{upsertFence},
	RaiseBound:     limitLockWait + upsertBound,
	DeleteOldest: limitLockWait + `delete from %[1]s where ctid = any (array(
		select ctid from %[1]s where %[2]s order by %[3]s limit %[4]d))`,
	UpsertInbox: `insert into %s as i values (%s, %s, %s, 0)
		on conflict (consumer, id) do update set duplicates = i.duplicates + 1 returning duplicates`,
	Retention:  time.Hour,
	QuoteText:  func(text string) string { return fmt.Sprintf("convert_from(decode('%x', 'hex'), 'UTF8')", text) },
	QuoteBytes: func(data []byte) string { return fmt.Sprintf("decode('%x', 'hex')", data) },
}

func (postgres) Text() *Statements { return &postgresText }

func isTrue(text string) bool { return text == "t" || text == "true" }

func (postgres) IsLost(err error) bool {
	return sqlconn.HasState(err, pgConnectionException, pgSessionTerminated, pgIdleTimeout, pgCompletionUnknown) ||
		sqlconn.IsNetworkError(err)
}

func (p postgres) IsTransient(err error) bool {
	return p.IsLost(err) || sqlconn.HasState(err, pgTransactionRollback, pgLockNotAvailable, pgReadOnlyTransaction)
}

func (p postgres) isRetryable(err error) bool {
	return p.IsTransient(err) || sqlconn.HasState(err, pgInsufficientResources, pgOperatorIntervention, pgSystemError)
}

func (p postgres) isInDoubt(err error) bool {
	return p.IsLost(err) || sqlconn.HasState(err, pgOperatorIntervention) || sqlconn.SQLState(err) == ""
}

func (p postgres) Wrap(op Operation, subject string, err error) error {
	switch {
	case op == OpConnect:
		return errs.PgConnectFailed.With(err)
	case op == OpQuery && sqlconn.HasState(err, pgSyntaxOrAccessError, pgInvalidSchemaName):
		return errs.PgQueryRejected.With(subject, err)
	case op == OpQuery:
		return errs.PgQueryFailed.With(subject, err)
	case op == OpCheck && isNonceMissing(err):
		return errs.PgEndedByApplication.With(subject)
	case op == OpCommit && p.isInDoubt(err):
		return errs.PgLocalCommitInDoubt.With(subject, err)
	}
	return errs.PgLocalTransactionFailed.RetryableIf(p.isRetryable(err)).With(subject, err)
}

func (postgres) PoolExhausted(maxConns int, _ time.Duration) error {
	return errs.WithRemedy(errs.PgPoolExhausted.With(maxConns), "raise pgxpool.Config.MaxConns for vowpgx "+
		"or DBOptions.MaxConns for vowsql, or run fewer concurrent transactions")
}

func (p postgres) CheckSettings(ctx context.Context, conn *sqlconn.Conn, o CheckOptions) (xaError *errs.Error, err error) {
	row, err := conn.QueryRow(ctx, `select current_setting('server_version_num'),
		current_setting('max_prepared_transactions'), current_setting('fsync'), current_setting('full_page_writes'),
		pg_is_in_recovery(), current_setting('default_transaction_read_only')::bool,
		has_table_privilege('pg_catalog.pg_prepared_xacts', 'select'), current_setting('max_connections')`)
	if err != nil {
		return nil, p.Wrap(OpConnect, o.Resource, err)
	}
	return CheckPostgres(row, o.AllowNonDurable)
}

// CheckPostgres returns the results of CheckSettings for the row of its query.
func CheckPostgres(row []string, allowNonDurable bool) (xaError *errs.Error, err error) {
	version, maxPrepared, fsync, fullPageWrites := sqltext.Number(row[0]), row[1], row[2], row[3]
	isStandby, isReadOnly, canListPrepared := isTrue(row[4]), isTrue(row[5]), isTrue(row[6])
	maxConnections := row[7]

	// One error lists all problems, so that a single restart can fix them.
	var problems, remedies []string
	check := func(failed bool, problem, remedy string) {
		if failed {
			problems = append(problems, problem)
			remedies = append(remedies, remedy)
		}
	}

	const orManaged = "; or, on a managed service, set it in the parameter group or flags"
	const turnOn = " = on; select pg_reload_conf()" + orManaged + "; or, for tests, allow it with DBOptions.AllowNonDurable"
	check(maxPrepared == "0",
		"max_prepared_transactions is 0: prepared transactions are disabled",
		"run: alter system set max_prepared_transactions = "+maxConnections+orManaged+"; and restart the server")
	check(!canListPrepared,
		"this role cannot read pg_prepared_xacts: branches cannot be recovered after a crash",
		"run: grant select on pg_catalog.pg_prepared_xacts to the connecting role")
	xaProblems := len(problems) // these affect no other work

	check(fsync == "off" && !allowNonDurable,
		"fsync is off: a power failure can lose prepared transactions",
		"run: alter system set fsync"+turnOn)
	check(fullPageWrites == "off" && !allowNonDurable,
		"full_page_writes is off: a power failure can cause torn pages and lose prepared transactions",
		"run: alter system set full_page_writes"+turnOn)
	check(version < 120000,
		fmt.Sprintf("the server's version is %d, but 12 or later is required", version/10000),
		"upgrade the server")
	check(isStandby,
		"the server is a standby and does not accept writes",
		"connect to the primary: add target_session_attrs=read-write to the connection string")
	check(isReadOnly,
		"default_transaction_read_only is on: branches cannot write",
		"set default_transaction_read_only = off for this role and database")

	if problems == nil {
		return nil, nil
	}
	failure := errs.PgMisconfigured.With(strings.Join(problems, "; "), strings.Join(remedies, "; "))
	if len(problems) == xaProblems {
		return failure, nil
	}
	return nil, failure
}

// Connect changes only a direct control connection, because the application or a pooler shares the other
// sessions.
func (postgres) Connect(ctx context.Context, conn *sqlconn.Conn) error {
	row, err := conn.QueryRow(ctx, "select pg_backend_pid(), current_setting('synchronous_commit')")
	if err != nil {
		return err
	}
	serverPID, configuredLevel := sqltext.Number(row[0]), row[1]

	// Commits wait at least until the standbys have flushed them.
	level := "on"
	if configuredLevel == "remote_apply" {
		level = configuredLevel
	}
	conn.State.Durable = "set local synchronous_commit = " + level +
		"; set local client_min_messages = warning"

	// A pooler announces a process ID of its own in the handshake.
	conn.State.Direct = serverPID == int64(conn.State.PID)
	conn.State.Pooled = !conn.State.Direct && conn.State.PID != 0
	if !conn.IsControl || !conn.State.Direct {
		return nil
	}

	// Only the login role can finish a branch.
	settings := fmt.Sprintf("set session authorization default; reset role; "+
		"set synchronous_commit = %s; set client_min_messages = warning; "+
		"set statement_timeout = 0; set lock_timeout = %d",
		level, conn.LockWait().Milliseconds())
	return conn.ExecAll(ctx, settings)
}

// CheckPrimary also checks that the driver suits the server, because a reload can add standbys.
func (postgres) CheckPrimary(ctx context.Context, conn *sqlconn.Conn) error {
	row, err := conn.QueryRow(ctx, `select not pg_is_in_recovery()
		and not current_setting('default_transaction_read_only')::bool, current_setting('synchronous_standby_names')`)
	if err != nil {
		return err
	}

	acceptsWrites, hasStandbys := isTrue(row[0]), row[1] != ""
	switch {
	case !acceptsWrites:
		return sqlconn.ErrReadOnly
	case hasStandbys && !conn.State.ReportsCancelledWaits:
		return errs.PgMisconfigured.With(
			"the server has synchronous standbys, but the driver hides the warning that a commit has not reached them",
			"use the driver pgx, and pass its connector directly to vowsql.Connector")
	}
	return nil
}

func (postgres) Identify(ctx context.Context, conn *sqlconn.Conn, table, resource string, cluster uint64,
) (Identity, error) {
	// Behind a pooler, even a control connection may reach a session in which the application has set a role.
	const prefix = defaultRole + "; set local lock_timeout = 1; select"
	row, err := conn.QueryRow(ctx, prefix+fmt.Sprintf(` rolname, rolsuper, to_regclass(%[1]s) is null,
		has_table_privilege(to_regclass(%[1]s), 'select') is true from pg_catalog.pg_roles where rolname = current_user`,
		postgresText.QuoteText(table)))
	if err != nil {
		return Identity{}, err
	}

	identity := Identity{Role: row[0], IsSuperuser: isTrue(row[1])}
	switch isMissing, canRead := isTrue(row[2]), isTrue(row[3]); {
	case isMissing:
		identity.TableID = MissingTableID
	case canRead:
		err = identity.read(ctx, conn, prefix, table, postgresText.QuoteText(resource), cluster)
	}
	return identity, err
}

const (
	defaultRole = "set local session authorization default; set local role to default"

	// endWork fails in a failed transaction, which a prepare or commit would roll back without an error. It
	// runs the deferred triggers under the application's role, and then returns to the login role.
	endWork = "set constraints all immediate; " + defaultRole

	// currentNonce fails if the application has ended the transaction that the SDK began.
	currentNonce = "pg_catalog.current_setting('vow.nonce')::bigint"
)

func isNonceMissing(err error) bool {
	// After the end of its transaction, the setting is empty. In another session, it does not exist.
	if sqlconn.HasState(err, pgInvalidText) {
		return true
	}
	return sqlconn.HasState(err, pgUndefinedObject) && errs.Mentions(err, "vow.nonce")
}

func postgresBegin(level sql.IsolationLevel, lockWait time.Duration, nonce uint64) string {
	begin := "begin"
	if level != sql.LevelDefault {
		begin += " isolation level " + level.String()
	}
	return fmt.Sprintf("%s; set local lock_timeout = %d; set local vow.nonce = '%d'",
		begin, max(lockWait.Milliseconds(), 1), nonce)
}

func (postgres) BeginLocal(ctx context.Context, conn *sqlconn.Conn) (string, error) {
	check := endWork + "; select " + currentNonce + "; " + conn.State.Durable // accepts any nonce
	return check, conn.ExecAll(ctx, postgresBegin(sql.LevelDefault, conn.LockWait(), 1))
}

func (p postgres) Begin(ctx context.Context, conn *sqlconn.Conn, b Branch, deadline time.Time) error {
	timeLeft := time.Until(deadline)
	statements := postgresBegin(b.Isolation, min(conn.LockWait(), timeLeft), b.Nonce)

	// Make the server end the branch if this process freezes, because its own timer would not fire.
	idleTimeout := max(timeLeft, 0) + DeadlineGrace
	statements += fmt.Sprint("; set local idle_in_transaction_session_timeout = ", idleTimeout.Milliseconds())

	if err := conn.ExecAll(ctx, statements); err != nil {
		return errs.PgBeginFailed.RetryableIf(p.isRetryable(err)).With(b.Branch, err)
	}
	return nil
}

// hiddenEffectsQuery also lists the ways to send a notification or to change a setting, which leave no such trace.
const hiddenEffectsQuery = `select '' where pg_catalog.txid_current_if_assigned() is not null
	or pg_catalog.current_setting('transaction_isolation') <> 'read committed'
	or pg_catalog.current_setting('vow.nonce', true) is distinct from '%d'
	or exists (select from pg_catalog.pg_locks where pid = pg_catalog.pg_backend_pid()
		and (locktype = 'advisory' or locktype <> 'virtualxid' and mode <> 'AccessShareLock'))
	union all select 'pg_notify' union all select 'set_config'
	union all select proname::text from pg_catalog.pg_proc p where oid >= 16384 and prorettype <> 'trigger'::regtype
	  and case prosrc when '' then p::text ~ ':funcid (2078|3036) '
	      else prosrc ~* 'notify|set_config|(^|[;'']|begin|then|else|loop)[[:space:]]*set[[:space:]]' end`

func (postgres) ListHiddenEffects(ctx context.Context, conn *sqlconn.Conn, b Branch) ([]string, error) {
	return queryColumn(ctx, conn, fmt.Sprintf(hiddenEffectsQuery, b.Nonce))
}

func (p postgres) CheckConstraints(ctx context.Context, conn *sqlconn.Conn, b Branch) error {
	err := conn.ExecAll(ctx, "savepoint vow_check; set constraints all immediate; rollback to savepoint vow_check")
	if err != nil {
		return errs.PgPrepareFailed.RetryableIf(p.isRetryable(err)).With(b.BranchID, err)
	}
	return nil
}

func (p postgres) Prepare(ctx context.Context, conn *sqlconn.Conn, b Branch) error {
	name := b.BranchID.String()
	marker := fmt.Sprintf("insert into %s values (%s, %s, 0)",
		b.MarkerTable, b.MarkerKey(), currentNonce)
	statements := fmt.Sprintf("%s; %s; %s; prepare transaction '%s'",
		endWork, marker, conn.State.Durable, name)
	err := conn.ExecAll(ctx, statements)

	switch {
	case err == nil:
		return nil
	case isNonceMissing(err):
		return errs.PgEndedByApplication.With(b.Branch)
	case sqlconn.HasState(err, pgUniqueViolation) && errs.Mentions(err, "vow_xa"):
		return errs.DuplicateBranch.With(b.Branch)
	case errs.Mentions(err, "conn busy"):
		return errs.BadOptions.With("cannot prepare "+name+": a result is still open",
			"close all rows and batches")
	case p.isInDoubt(err):
		return errs.PgPrepareInDoubt.With(name, err)
	case sqlconn.HasState(err, pgWrongObjectState) && !errs.Mentions(err, "session-level"):
		return errs.PgPrepareDisabled.With(name)
	case sqlconn.HasState(err, pgWrongObjectState, pgFeatureNotSupported):
		return errs.PgCannotBePrepared.With(name, err, unpreparableRemedy(err.Error()))
	case sqlconn.HasState(err, pgOutOfMemory):
		return errs.PgTooManyPrepared.With(name, err)
	case sqlconn.HasState(err, pgLockNotAvailable):
		// The marker of a repeated request waits for that of the first.
		return errs.WithRemedy(errs.PgPrepareFailed.RetryableIf(true).With(name, err),
			"if a proxy or an HTTP client has repeated the request, disable its retries; "+
				"otherwise a deferred constraint has waited for a lock")
	}
	return errs.PgPrepareFailed.RetryableIf(p.isRetryable(err)).With(name, err)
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

func (postgres) Abort(ctx context.Context, conn *sqlconn.Conn, b Branch) error {
	return conn.ExecAll(ctx, "rollback")
}

func (postgres) Finish(ctx context.Context, conn *sqlconn.Conn, id wire.BranchID, commit bool) (proven bool, err error) {
	verb := "rollback"
	if commit {
		verb = "commit"
	}

	// The branch is busy while another session finishes it. A longer wait would only occupy the connection.
	for range 10 {
		err = conn.ExecAll(ctx, verb+" prepared '"+id.String()+"'")
		if !sqlconn.HasState(err, pgWrongObjectState) || !async.Sleep(ctx, busyPause) {
			break
		}
	}
	if sqlconn.HasState(err, pgUndefinedObject) {
		return false, nil
	}

	// Do not trust a commit through a pooler, so that the caller probes its marker (proof by update). The
	// pooler's session can have settings that skip the wait for the standbys.
	return conn.State.Direct || !commit, err
}

func (postgres) Probe(ctx context.Context, conn *sqlconn.Conn, b Branch) (uint64, error) {
	upsert := fmt.Sprintf(`insert into %s as m values (%s, 0, 0)
		on conflict (scope, deadline, xid, branch) do update set probes = m.probes + 1 returning nonce`,
		b.MarkerTable, b.MarkerKey())

	row, err := conn.QueryRow(ctx, conn.State.Durable+"; "+limitLockWait+upsert)
	if sqlconn.HasState(err, pgInsufficientPrivilege, pgFeatureNotSupported) {
		// Use %v to hide the SQLSTATE, which WrapFinish would take for that of phase two.
		return 0, fmt.Errorf("the probe failed: %v", err)
	}
	if err != nil {
		return 0, err
	}
	return uint64(sqltext.Number(row[0])), nil
}

func (postgres) WrapFinish(id wire.BranchID, commit bool, err error) error {
	verb := "rolling back"
	if commit {
		verb = "committing"
	}

	switch {
	case sqlconn.HasState(err, pgInsufficientPrivilege):
		return errs.PgNotPermitted.With(verb, id, err)
	case sqlconn.HasState(err, pgFeatureNotSupported):
		return errs.PgWrongDatabase.With(verb, id, err)
	}
	return errs.PgPhaseTwoFailed.With(verb, id, err)
}

func (postgres) ListPrepared(ctx context.Context, conn *sqlconn.Conn) (branches []PreparedBranch, err error) {
	rows, err := conn.Query(ctx,
		`select gid, greatest(0, extract(epoch from statement_timestamp() - prepared) * 1000)::bigint
		from pg_catalog.pg_prepared_xacts where database = current_database() and left(gid, 4) = 'vow.'
		order by prepared`)
	if sqlconn.HasState(err, pgInsufficientPrivilege) {
		return nil, fmt.Errorf("%w: %w", ErrCannotListBranches, err)
	}

	for _, row := range rows {
		branches = append(branches, PreparedBranch{Name: row[0], AgeMs: sqltext.Number(row[1]), HasAge: true})
	}
	return branches, err
}

func (postgres) ListSeataPrepared(ctx context.Context, conn *sqlconn.Conn) (ids []string, err error) {
	rows, err := conn.Query(ctx, "select gid from pg_catalog.pg_prepared_xacts")
	if err != nil {
		return nil, err
	}

	// The JDBC driver joins the format, the global part and the qualifier with underscores, the last two in Base64.
	for _, row := range rows {
		parts := strings.Split(row[0], "_")
		if len(parts) != 3 || parts[0] != seataFormatID {
			continue
		}
		global, globalErr := base64.StdEncoding.DecodeString(parts[1])
		qualifier, qualifierErr := base64.StdEncoding.DecodeString(parts[2])
		if globalErr == nil && qualifierErr == nil {
			ids = append(ids, string(global)+string(qualifier))
		}
	}

	// The query has taken a snapshot before it read the list, so start the transaction again.
	return ids, conn.ExecAll(ctx, "rollback and chain")
}

func (postgres) OpenSnapshot(ctx context.Context, conn *sqlconn.Conn) error {
	row, err := conn.QueryRow(ctx, "select pg_is_in_recovery(), current_setting('synchronous_standby_names')")
	switch {
	case err != nil:
		return err
	case isTrue(row[0]):
		return sqlconn.ErrReadOnly
	case row[1] == "":
		return nil
	}

	// Compare the names, because an ordinary user cannot see sync_state.
	standbys, err := conn.Query(ctx, `select 1 from pg_catalog.pg_stat_replication,
		regexp_matches(lower(current_setting('synchronous_standby_names')), '"[^"]*"|[^[:space:],()]+', 'g') as listed
		where btrim(listed[1], '"') in ('*', lower(application_name)) limit 1`)
	if err == nil && len(standbys) == 0 {
		return sqlconn.ErrNoStandby
	}
	return err
}
