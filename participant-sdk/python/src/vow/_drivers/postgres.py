"""The statements for PostgreSQL, for all of its drivers."""

from __future__ import annotations

import base64
import json
import math
from abc import abstractmethod
from collections.abc import Sequence
from typing import Any

from .._errors import Error, fail
from .._messages import Message
from .._names import Preparation
from .link import IDENTITY_COLUMNS, MISSING_ID, OUTBOX_COLUMNS, SEATA_FORMAT_ID, C, Fault, Link, Rejection, SeataBranch
from .sql import POSTGRES

_CANCELLED_WAIT = "SyncRepWaitForLSN"  # the source of the notice about a cancelled wait for the standbys
CONNECTION_FAILURE = "08006"

_SETTINGS = """select current_setting('server_version_num'), current_setting('max_prepared_transactions'),
  current_setting('max_connections'), current_setting('fsync'), current_setting('full_page_writes'),
  left(pg_is_in_recovery()::text, 1), left(current_setting('default_transaction_read_only')::bool::text, 1),
  left(has_table_privilege('pg_catalog.pg_prepared_xacts', 'select')::text, 1)"""
_IS_WRITABLE = "select not pg_is_in_recovery() and not current_setting('default_transaction_read_only')::bool"
_CONTROL_SETTINGS = (
    "set session authorization default; reset role; set synchronous_commit = {}; set client_min_messages = warning; "
    "set statement_timeout = 0; set lock_timeout = 2000"
)
# Makes the transaction wait for synchronous standbys, and report a cancelled wait.
_DURABLE = "set local synchronous_commit = {}; set local client_min_messages = warning"
_DEFAULT_ROLE = "set local session authorization default; set local role to default"
# PREPARE TRANSACTION and COMMIT roll back a failed transaction without an error. These statements fail
# instead.
_CHECK = f"set constraints all immediate; {_DEFAULT_ROLE}"
# The setting is empty, and the cast fails, if the application has ended the transaction.
_NONCE = "pg_catalog.current_setting('vow.nonce')::bigint"
_UTF8 = "pg_catalog.convert_from(%s, 'UTF8')"  # a text parameter that is independent of client_encoding
# The privilege is null if the table is missing.
_ROLE = """select json_build_array(rolname, rolsuper, has_table_privilege(to_regclass({table}), 'select'))::text
  from pg_catalog.pg_roles where rolname = current_user"""
# Compares the names, because an ordinary user cannot see sync_state.
_FIND_STANDBY = """
    select 1 from pg_catalog.pg_stat_replication,
      regexp_matches(lower(current_setting('synchronous_standby_names')), '"[^"]*"|[^[:space:],()]+', 'g') as listed
    where btrim(listed[1], '"') in ('*', lower(application_name)) limit 1"""
_WAITS_FOR_OWN_BRANCH = """with locks as materialized (select * from pg_catalog.pg_locks)
  select 1 from locks w join pg_catalog.pg_prepared_xacts on transaction = w.transactionid
  where not w.granted and starts_with(gid, 'vow.{xid}.') and split_part(gid, '.', 3) <> '{branch}'
    and (w.pid = {pid} or w.pid in (
      select head.pid from locks own join locks head using (locktype, database, relation, page, tuple)
      where own.pid = {pid} and not own.granted and head.granted))"""
_HIDDEN_EFFECTS = """select '' where pg_catalog.txid_current_if_assigned() is not null
    or pg_catalog.current_setting('transaction_isolation') <> 'read committed'
    or pg_catalog.current_setting('vow.nonce', true) is distinct from '{nonce}'
    or exists (select from pg_catalog.pg_locks where pid = pg_catalog.pg_backend_pid()
               and (locktype = 'advisory' or locktype <> 'virtualxid' and mode <> 'AccessShareLock'))
  union all select 'pg_notify' union all select 'set_config'
  union all select proname::text from pg_catalog.pg_proc p where oid >= 16384 and prorettype <> 'trigger'::regtype
    and case prosrc when '' then p::text ~ ':funcid (2078|3036) '
        else prosrc ~* 'notify|set_config|(^|[;'']|begin|then|else|loop)[[:space:]]*set[[:space:]]' end"""
# The return to the savepoint keeps the constraints deferred for the next call.
_KEEP_CALL = (
    "savepoint vow_check; set constraints all immediate; rollback to savepoint vow_check; release savepoint vow_call"
)
# Connection exceptions, terminated sessions, an unknown completion, and the timeout of an idle transaction.
_LOST = ("08", "57P", "40003", "25P03")
_FEATURE_NOT_SUPPORTED = "0A000"
_INVALID_TEXT = "22P02"
_UNIQUE_VIOLATION = "23505"
_IN_FAILED_TRANSACTION = "25P02"
_READ_ONLY_TRANSACTION = "25006"
_TRANSACTION_ROLLBACK = "40"  # a class
_INSUFFICIENT_PRIVILEGE = "42501"
_UNDEFINED_OBJECT = "42704"
_UNDEFINED_TABLE = "42P01"
_OUT_OF_MEMORY = "53200"
_WRONG_OBJECT_STATE = "55000"
_LOCK_NOT_AVAILABLE = "55P03"
_QUERY_CANCELED = "57014"
_PHASE_TWO_ERRORS = {_INSUFFICIENT_PRIVILEGE: "not_permitted", _FEATURE_NOT_SUPPORTED: "wrong_database"}
_TABLES = {
    "vow_branch": """create table if not exists vow_branch (xid text collate "C" not null, branch text not null,
      nonce bigint not null, kind text not null, action text not null, state text not null, payload bytea,
      created_at bigint not null, deadline bigint not null, primary key (xid, branch));
      create index if not exists vow_branch_state on vow_branch (state, created_at)""",
    "vow_fence": "create table if not exists vow_fence (name text primary key, token bigint not null)",
    "vow_xa": """create table if not exists vow_xa (scope bigint, deadline bigint, xid text collate "C",
      branch text collate "C", nonce bigint not null, probes bigint not null,
      primary key (scope, deadline, xid, branch))""",
    "vow_expiry": "create table if not exists vow_expiry (scope bigint primary key, deadline bigint not null)",
    "vow_outbox": """create table if not exists vow_outbox (
      seq bigint generated always as identity (cache 1) primary key, id text not null, topic text collate "C" not null,
      message_key text collate "C" not null, payload bytea not null, headers text, xid text,
      created_at bigint not null, error text, txid bigint not null default pg_catalog.txid_current());
      create index if not exists vow_outbox_txid on vow_outbox (txid)""",
    "vow_inbox": """create table if not exists vow_inbox (consumer text collate "C", id text collate "C",
      created_at bigint not null, duplicates bigint not null, primary key (consumer, id));
      create index if not exists vow_inbox_created_at on vow_inbox (created_at)""",
}
_UNPREPARABLE = {
    "session-level": "replace pg_advisory_lock() with pg_advisory_xact_lock()",
    "snapshot": "export the snapshot in a separate transaction",
    "temporary": "replace the temporary table with a regular or unlogged table, or a common table expression",
    "LISTEN": "run NOTIFY, LISTEN or UNLISTEN after the commit, or write to an outbox",
    "WITH HOLD": "close the cursor WITH HOLD before the commit, or read it in full",
    "": "a branch must not use temporary tables, NOTIFY, LISTEN or cursors WITH HOLD, or export its snapshot",
}

_ON_MANAGED_SERVICE = "or, on a managed service, set it in the parameter group or flags"


def check_settings(row: Sequence[str], allow_non_durable: bool, needs_xa: bool) -> None:
    version, max_prepared, max_connections, fsync, full_page_writes, is_standby, is_read_only, can_list = row

    # One error lists all problems with their remedies, so that a single restart can fix them.
    problems = {}
    if needs_xa and max_prepared == "0":
        problems["max_prepared_transactions is 0: prepared transactions are disabled"] = (
            f"run: alter system set max_prepared_transactions = {max_connections}; {_ON_MANAGED_SERVICE}; "
            "and restart the server"
        )
    if needs_xa and can_list != "t":
        problems["this role cannot read pg_prepared_xacts: branches cannot be recovered after a crash"] = (
            "run: grant select on pg_catalog.pg_prepared_xacts to the connecting role"
        )

    turn_on = (
        f"run: alter system set {{}} = on; select pg_reload_conf(); {_ON_MANAGED_SERVICE}; "
        "or, for tests, allow it with allow_non_durable=True"
    )
    if fsync != "on" and not allow_non_durable:
        problems["fsync is off: a power failure can lose prepared transactions"] = turn_on.format("fsync")
    if full_page_writes != "on" and not allow_non_durable:
        problem = "full_page_writes is off: a power failure can cause torn pages and lose prepared transactions"
        problems[problem] = turn_on.format("full_page_writes")

    if int(version) < 120000:
        problems[f"the server's version is {int(version) // 10000}, but 12 or later is required"] = "upgrade the server"
    if is_standby == "t":
        problems["the server is a standby and does not accept writes"] = (
            "connect to the primary: add target_session_attrs=read-write to the connection string"
        )
    elif is_read_only == "t":
        problems["default_transaction_read_only is on: branches cannot write"] = (
            "set default_transaction_read_only = off for this role and database"
        )

    if problems:
        raise fail("postgres.misconfigured", "; ".join(problems), "; ".join(problems.values()))


def _state(error: BaseException) -> str:
    return getattr(error, "sqlstate", None) or getattr(error, "pgcode", None) or ""


def _may_have_succeeded(error: Exception) -> bool:
    return not _state(error) or _state(error).startswith(("08", "57", "40003"))


def _has_lost_nonce(error: Exception) -> bool:
    state = _state(error)
    return state == _INVALID_TEXT or (state == _UNDEFINED_OBJECT and "vow.nonce" in str(error))


def _literal(text: str) -> str:
    return f"pg_catalog.convert_from(pg_catalog.decode('{text.encode().hex()}', 'hex'), 'UTF8')"


def _gid(branch: SeataBranch) -> str:
    """Returns the name under which the JDBC driver prepares the branch."""
    xid, qualifier = (base64.b64encode(part.encode()).decode() for part in (branch.xid, branch.qualifier))
    return f"{SEATA_FORMAT_ID}_{xid}_{qualifier}"


class PostgresLink(Link[C]):
    """A PostgreSQL connection. Its driver is in autocommit mode, so that the SDK sends the begin itself."""

    DIALECT = POSTGRES
    NOW = "(extract(epoch from clock_timestamp()) * 1000)::bigint"
    LIST_TABLES = (
        "select tablename::text, quote_ident(schemaname) || '.' || quote_ident(tablename) from pg_catalog.pg_tables "
        "where schemaname !~ '^(pg_|information_schema$)' and has_schema_privilege(schemaname, 'usage')"
    )
    CAN_READ_MARKERS = "select 1 where has_table_privilege(to_regclass('vow_xa'), 'select')"
    DELETE_BATCH = "delete from {table} where ctid = any (array(select ctid from {rows}))"
    HAS_LOCAL_SETTINGS = True
    _notice_sources: set[str | None]  # filled by the listener that the driver's adopt() adds

    @classmethod
    @abstractmethod
    def is_network_error(cls, error: BaseException) -> bool:
        """Returns true if an error of the driver without a SQLSTATE means that the connection is lost."""

    @abstractmethod
    def process_id(self) -> int:
        """Returns the process ID of the handshake."""

    def send_and_fetch(self, sql: str) -> Any:
        """Executes statements as one transaction, and returns the only value of the last."""
        return self.query(sql)[0][0]

    def take_cancelled_wait(self) -> bool:
        """Returns true if a notice since the last call has reported a cancelled wait for the standbys."""
        is_cancelled = _CANCELLED_WAIT in self._notice_sources
        self._notice_sources.clear()
        return is_cancelled

    def isolation(self) -> str | None:
        """Returns the isolation level with which the driver would begin a transaction."""
        return self.options.isolation

    def inspect(self) -> None:
        sql = "select pg_backend_pid(), current_setting('synchronous_commit'), current_database()::text"
        [(process_id, configured, database)] = self.query(sql)
        self.facts["database"] = database
        self.facts["durable"] = "remote_apply" if configured == "remote_apply" else "on"
        self.facts["process_id"] = process_id
        self.facts["pooled"] = process_id != self.process_id()

    def configure(self, is_control: bool) -> None:
        # Keep no session state behind a pooler, because each transaction may reach another session.
        if is_control and not self.facts["pooled"]:
            self.send(_CONTROL_SETTINGS.format(self.facts["durable"]))

    def check_settings(self) -> None:
        check_settings(self.query(_SETTINGS)[0], self.options.allow_non_durable, needs_xa=False)

    def check_xa_settings(self) -> None:
        check_settings(self.query(_SETTINGS)[0], self.options.allow_non_durable, needs_xa=True)

    def check_writable(self) -> None:
        if not self.query(_IS_WRITABLE)[0][0]:
            raise Rejection(_READ_ONLY_TRANSACTION, "the server is a standby or read-only")

    @property
    def _durable(self) -> str:
        return _DURABLE.format(self.facts["durable"])

    def send_durably(self, statement: str, preceding: str = "") -> None:
        """Executes a prepare or commit after the preceding statements, and fails unless the standbys have it."""
        self.take_cancelled_wait()
        self.send(f"{preceding}; {statement}" if preceding else statement)
        self._check_acknowledged()

    def _check_acknowledged(self) -> None:
        # Treat a cancelled wait for the standbys as a failure. The server reports it as success with a
        # warning, although a failover can lose the write.
        if self.take_cancelled_wait():
            raise Rejection(_QUERY_CANCELED, "the wait for a synchronous standby was cancelled")

    @classmethod
    def connect_error(cls, error: Exception) -> Error:
        return fail("postgres.connect_failed", error)

    @classmethod
    def exhausted_error(cls, resource: str, size: int, timeout: float) -> Error:
        return fail("postgres.pool_exhausted", size)

    @classmethod
    def classify(cls, error: BaseException) -> Fault | None:
        if not isinstance(error, cls.DRIVER_ERROR):
            return None

        state = _state(error)
        if state.startswith(_LOST) or (not state and cls.is_network_error(error)):
            return "lost"
        if state == _READ_ONLY_TRANSACTION:
            return "read_only"
        if state == _LOCK_NOT_AVAILABLE:
            return "lock_timeout"
        return "conflict" if state.startswith(_TRANSACTION_ROLLBACK) else None

    def is_aborted(self, error: BaseException) -> bool:
        return _state(error) == _IN_FAILED_TRANSACTION

    def read_settings(self, names: Sequence[str]) -> dict[str, str]:
        columns = ", ".join(f"pg_catalog.quote_nullable(pg_catalog.current_setting('{name}', true))" for name in names)
        return dict(zip(names, self.query(f"select {columns}")[0], strict=True))

    def _is_retryable(self, error: Exception) -> bool:
        # The classes: insufficient resources, operator intervention, and system error.
        return self.classify(error) is not None or _state(error).startswith(("53", "57", "58"))

    def is_application_error(self, error: BaseException) -> bool:
        # The classes: unsupported feature, invalid data, constraint violation, invalid transaction state,
        # rollback, and PL/pgSQL.
        return _state(error).startswith(("0A", "22", "23", "25", "40", "P0"))

    def is_missing_table(self, error: Exception) -> bool:
        return _state(error) == _UNDEFINED_TABLE

    def translate(self, error: Exception, operation: str, branch: str | None = None) -> Error:
        if branch is None:
            rejected = _state(error).startswith(("42", "3F000"))
            return fail("postgres.query_rejected" if rejected else "postgres.query_failed", operation, error)
        if _has_lost_nonce(error):
            return fail("postgres.ended_by_application", branch=branch)
        return fail("postgres.local_transaction_failed", error, branch=branch, retryable=self._is_retryable(error))

    def find_table(self, name: str) -> str | None:
        sql = f"select relnamespace::regnamespace::text from pg_catalog.pg_class where oid = to_regclass('{name}')::oid"
        return next((f"{schema}.{name}" for (schema,) in self.query(sql)), None)

    def create_table(self, name: str) -> None:
        self.send("begin; select pg_advisory_xact_lock(8534170860177681253)")

        # Look again under the lock. Even for an existing index, `create index` would wait for the table's writers.
        if not self.find_table(name):
            self.send(_TABLES[name])
        self.send("commit")

    def identify(self, table: str, resource: str, cluster_id: int) -> dict[str, Any]:
        # Behind a pooler, even a control connection may reach a session in which the application has set a role.
        def fetch(sql: str) -> Any:
            return json.loads(self.send_and_fetch(f"{_DEFAULT_ROLE}; set local lock_timeout = 1; {sql}"))

        role, is_superuser, can_read = fetch(_ROLE.format(table=_literal(table)))
        table_id, position = MISSING_ID if can_read is None else 0, 0
        if can_read:
            columns = IDENTITY_COLUMNS.format(table=table, resource=_literal(resource), cluster_id=cluster_id)
            table_id, position = fetch(f"select json_build_array({columns})::text")
        return {"found": {"table_id": table_id, "position": position}, "role": role, "is_superuser": is_superuser}

    def add_to_outbox(self, table: str, message: Message, headers: str | None, xid: str | None) -> None:
        insert = f"insert into {table} ({OUTBOX_COLUMNS}) values (%s, %s, {_UTF8}, %s, %s, %s, {self.NOW})"
        self.write(insert, message.id, message.topic, message.key.encode(), message.payload, headers, xid)

    def add_to_inbox(self, table: str, consumer: str, message_id: str) -> bool:
        insert = (
            f"insert into {table} as i values ({_UTF8}, {_UTF8}, {self.NOW}, 0) "
            "on conflict (consumer, id) do update set duplicates = i.duplicates + 1 returning duplicates"
        )
        [(duplicates,)] = self.query(insert, consumer.encode(), message_id.encode())
        return not duplicates

    def _start(self, branch: str, nonce: int, lock_timeout: float, settings: str = "") -> None:
        isolation = self.isolation()
        begin = f"begin isolation level {isolation}" if isolation else "begin"
        milliseconds = max(1, int(lock_timeout * 1000))
        try:
            self.send(f"{begin}; {settings}set local lock_timeout = {milliseconds}; set local vow.nonce = '{nonce}'")
        except self.DRIVER_ERROR as error:
            raise fail("postgres.begin_failed", error, branch=branch, retryable=self._is_retryable(error)) from error

    def begin_local(self, branch: str) -> None:
        self._start(branch, nonce=1, lock_timeout=self.options.lock_timeout)

    def check_local(self, branch: str) -> None:
        try:
            self.send(f"{_CHECK}; select {_NONCE}; {self._durable}")
        except self.DRIVER_ERROR as error:
            raise self.translate(error, "", branch) from error

    def commit_local(self, branch: str) -> None:
        try:
            self.send_durably("commit")
        except self.DRIVER_ERROR as error:
            if _may_have_succeeded(error):
                raise fail("postgres.local_commit_in_doubt", error, branch=branch) from error
            raise self.translate(error, "", branch) from error

    def roll_back(self, preparation: Preparation | None) -> None:
        self.send("rollback")

    def begin(self, preparation: Preparation, time_left: float) -> None:
        # Give the server the deadline too, so that it releases the locks of a frozen or disconnected process.
        timeout_ms = max(1, math.ceil(time_left * 1000))
        idle_timeout = f"set local idle_in_transaction_session_timeout = {timeout_ms}; "
        self._start(preparation.branch, preparation.nonce, min(self.options.lock_timeout, time_left), idle_timeout)

    def list_hidden_effects(self, preparation: Preparation) -> list[str]:
        return [name for (name,) in self.query(_HIDDEN_EFFECTS.format(nonce=preparation.nonce))]

    def keep_call(self, preparation: Preparation) -> None:
        try:
            self.send(_KEEP_CALL)
        except self.DRIVER_ERROR as error:
            if _state(error).startswith(("23", "P0")):  # a deferred constraint or trigger
                raise self._prepare_error(preparation, error) from error
            raise

    def prepare(self, preparation: Preparation, table: str, key: str) -> None:
        marker = f"insert into {table} values ({key}, {_NONCE}, 0)"
        try:
            self.send_durably(f"prepare transaction '{preparation}'", preceding=f"{_CHECK}; {marker}; {self._durable}")
        except self.DRIVER_ERROR as error:
            raise self._prepare_error(preparation, error) from error

    def _prepare_error(self, name: Preparation, error: Exception) -> Error:
        state, text = _state(error), str(error)
        if state == _UNIQUE_VIOLATION and "vow_xa" in text:
            return fail("duplicate_branch", branch=name.branch)
        if _has_lost_nonce(error):
            return fail("postgres.ended_by_application", branch=name.branch)
        if _may_have_succeeded(error):
            return fail("postgres.prepare_in_doubt", error, name=name)
        if state == _WRONG_OBJECT_STATE and "session-level" not in text:
            return fail("postgres.prepare_disabled", name=name)
        if state in (_WRONG_OBJECT_STATE, _FEATURE_NOT_SUPPORTED):
            remedy = next(remedy for keyword, remedy in _UNPREPARABLE.items() if keyword in text)
            return fail("postgres.cannot_be_prepared", error, remedy, name=name)
        if state == _OUT_OF_MEMORY:
            return fail("postgres.too_many_prepared", error, name=name)
        return fail("postgres.prepare_failed", error, name=name, retryable=self._is_retryable(error))

    def finish(self, preparation: Preparation, action: str) -> bool:
        operation = f"{action.upper()} PREPARED"
        try:
            self.send_durably(f"{operation} '{preparation}'")
        except self.DRIVER_ERROR as error:
            if _state(error) == _UNDEFINED_OBJECT:
                return False
            key = _PHASE_TWO_ERRORS.get(_state(error), "phase_two_failed")
            raise fail(f"postgres.{key}", operation, error, name=preparation) from error

        # Report a commit through a pooler as missing, so that the caller writes its marker, which waits for the
        # standbys. The pooler's session may have skipped that wait, or hidden its cancellation.
        return action == "rollback" or not self.facts["pooled"]

    def probe(self, table: str, key: str) -> int:
        self.take_cancelled_wait()
        nonce = self.send_and_fetch(
            f"{self._durable}; set local lock_timeout = 2000; insert into {table} as m values ({key}, 0, 0) "
            "on conflict (scope, deadline, xid, branch) do update set probes = m.probes + 1 returning nonce"
        )
        self._check_acknowledged()
        return int(nonce)

    def phase_two_error(self, error: Exception, preparation: Preparation, action: str) -> Error:
        return fail("postgres.phase_two_failed", f"{action.upper()} PREPARED", error, name=preparation)

    def list_prepared(self) -> list[tuple[str, int | None]]:
        rows = self.query(
            "select gid, greatest(0, extract(epoch from statement_timestamp() - prepared) * 1000)::bigint from "
            "pg_catalog.pg_prepared_xacts where database = current_database() and left(gid, 4) = 'vow.' "
            "order by prepared"
        )
        return [(name, age) for name, age in rows]

    def waits_for_own_branch(self, control: Link[C], preparation: Preparation) -> bool:
        if self.facts["pooled"]:  # the session's process is unknown
            return False
        xid, branch, _ = preparation
        return bool(control.query(_WAITS_FOR_OWN_BRANCH.format(xid=xid, branch=branch, pid=self.facts["process_id"])))

    def begin_snapshot(self) -> None:
        self.send("begin isolation level repeatable read read only")

    def open_snapshot(self) -> bool:
        return not self.query("select pg_is_in_recovery()")[0][0]

    def lacks_standby(self) -> bool:
        [(names,)] = self.query("select current_setting('synchronous_standby_names')")
        return bool(names) and not self.query(_FIND_STANDBY)

    def mark_snapshot(self) -> None:
        # Use no savepoint, because the application could not call pg_export_snapshot() in one.
        self.send("set local vow.nonce = '1'")

    def check_snapshot(self) -> None:
        self.send(f"select {_NONCE}")

    def find_prepared(self, branches: Sequence[SeataBranch]) -> list[SeataBranch]:
        prepared = {gid for (gid,) in self.query("select gid from pg_catalog.pg_prepared_xacts")}
        return [branch for branch in branches if _gid(branch) in prepared]
