"""PostgreSQL through psycopg 3."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from typing import Any, Literal

import psycopg
from psycopg.conninfo import conninfo_to_dict
from psycopg.pq import ExecStatus
from psycopg.rows import tuple_row

from ._client import Client
from ._database import Database
from ._errors import Error, fail
from ._link import REQUEST_TIMEOUT, Fault, Handle, Link
from ._names import Preparation

__all__ = ["Postgres"]

Connection = psycopg.Connection[Any]
Isolation = Literal["read committed", "repeatable read", "serializable"]

_SETTINGS = """select current_setting('server_version_num'), current_setting('max_prepared_transactions'),
  current_setting('max_connections'), current_setting('fsync'), current_setting('full_page_writes'),
  pg_is_in_recovery(), current_setting('default_transaction_read_only')::bool,
  has_table_privilege('pg_catalog.pg_prepared_xacts', 'select')"""
_IS_WRITABLE = "select not pg_is_in_recovery() and not current_setting('default_transaction_read_only')::bool"
_CONTROL_SETTINGS = (
    "set session authorization default; reset role; set synchronous_commit = {}; set client_min_messages = warning; "
    "set statement_timeout = 0; set lock_timeout = 2000"
)
# Makes the transaction wait for synchronous standbys, and report a cancelled wait.
_DURABLE = "set local synchronous_commit = {}; set local client_min_messages = warning"
# PREPARE TRANSACTION and COMMIT roll back a failed transaction without an error. These statements fail
# instead.
_CHECK = "set constraints all immediate; set local session authorization default; set local role to default"
# The setting is empty, and the cast fails, if the application has ended the transaction.
_NONCE = "pg_catalog.current_setting('vow.nonce')::bigint"
# Connection exceptions, terminated sessions, an unknown completion, and the timeout of an idle transaction.
_LOST = ("08", "57P", "40003", "25P03")
_FEATURE_NOT_SUPPORTED = "0A000"
_INVALID_TEXT = "22P02"
_UNIQUE_VIOLATION = "23505"
_READ_ONLY_TRANSACTION = "25006"
_TRANSACTION_ROLLBACK = "40"  # a class
_INSUFFICIENT_PRIVILEGE = "42501"
_UNDEFINED_OBJECT = "42704"
_UNDEFINED_TABLE = "42P01"
_OUT_OF_MEMORY = "53200"
_WRONG_OBJECT_STATE = "55000"
_LOCK_NOT_AVAILABLE = "55P03"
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
}
_UNPREPARABLE = {
    "session-level": "replace pg_advisory_lock() with pg_advisory_xact_lock()",
    "snapshot": "export the snapshot in a separate transaction",
    "temporary": "replace the temporary table with a regular or unlogged table, or a common table expression",
    "LISTEN": "run NOTIFY, LISTEN or UNLISTEN after the commit, or write to an outbox",
    "WITH HOLD": "close the cursor WITH HOLD before the commit, or read it in full",
    "": "a branch must not use temporary tables, NOTIFY, LISTEN or cursors WITH HOLD, or export its snapshot",
}


def _check_settings(row: Sequence[str], allow_non_durable: bool) -> None:
    version, max_prepared, max_connections, fsync, full_page_writes, is_standby, is_read_only, can_list = row

    # One error lists all problems with their remedies, so that a single restart can fix them.
    problems = {}
    if max_prepared == "0":
        problems["max_prepared_transactions is 0: prepared transactions are disabled"] = (
            f"run: alter system set max_prepared_transactions = {max_connections}; and restart the server"
        )
    if can_list != "t":
        problems["this role cannot read pg_prepared_xacts: branches cannot be recovered after a crash"] = (
            "run: grant select on pg_catalog.pg_prepared_xacts to the connecting role"
        )

    turn_on = (
        "run: alter system set {} = on; select pg_reload_conf(); or, for tests, allow it with allow_non_durable=True"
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
    return getattr(error, "sqlstate", None) or ""


def _may_have_succeeded(error: Exception) -> bool:
    return not _state(error) or _state(error).startswith(("08", "57", "40003"))


def _has_lost_nonce(error: Exception) -> bool:
    state = _state(error)
    return state == _INVALID_TEXT or (state == _UNDEFINED_OBJECT and "vow.nonce" in str(error))


def _is_retryable(error: Exception) -> bool:
    # The classes: insufficient resources, operator intervention, and system error.
    return _Link.classify(error) is not None or _state(error).startswith(("53", "57", "58"))


class _Handle(Handle, Connection):
    def wait(self, *arguments: Any, **options: Any) -> Any:
        return self._work.guarded(super().wait, *arguments, **options)


class _Link(Link[Connection]):
    DRIVER_ERROR = psycopg.Error
    HANDLE = _Handle
    NOW = "(extract(epoch from clock_timestamp()) * 1000)::bigint"
    DELETE_BATCH = "delete from {table} where ctid = any (array(select ctid from {rows}))"

    def __init__(self, conninfo: str, options: dict[str, Any], lock_timeout: float, isolation: str | None) -> None:
        self._begin = f"begin isolation level {isolation}" if isolation else "begin"
        self._notice_sources = sources = set[str | None]()

        try:
            defaults = {} if "connect_timeout" in conninfo_to_dict(conninfo) else {"connect_timeout": REQUEST_TIMEOUT}
            self.connection = psycopg.connect(conninfo, **{**defaults, **options, "autocommit": True})
        except psycopg.Error as error:
            raise fail("postgres.connect_failed", error) from error

        self.connection.add_notice_handler(lambda notice: sources.add(notice.source_function))
        super().__init__(lock_timeout)

    def set_up(self, is_control: bool, require_writable: bool) -> None:
        try:
            if require_writable:
                self.check_writable()

            process_id, configured = self.send("select pg_backend_pid(), current_setting('synchronous_commit')")
            level = "remote_apply" if configured == "remote_apply" else "on"
            self._durable = _DURABLE.format(level)

            # Keep no session state behind a pooler, because each transaction may reach another session.
            self._pooled = int(process_id) != self.connection.info.backend_pid
            if self._pooled:
                self.connection.prepare_threshold = None
            elif is_control:
                self.send(_CONTROL_SETTINGS.format(level))
        except psycopg.Error as error:
            raise fail("postgres.connect_failed", error) from error

    def check_writable(self) -> None:
        if self.send(_IS_WRITABLE) != ["t"]:
            raise psycopg.errors.ReadOnlySqlTransaction("the server is a standby or read-only")

    def send(self, sql: str) -> list[str]:
        """Executes statements in one round trip, and returns the first row of the last.

        Unlike a cursor, this method does not cancel the statements on KeyboardInterrupt.
        """
        with self.connection.lock:
            self._notice_sources.clear()
            result = self.connection.pgconn.exec_(sql.encode())

        if result.status not in (ExecStatus.COMMAND_OK, ExecStatus.TUPLES_OK):
            error = psycopg.errors.error_from_result(result)
            if error.sqlstate:
                raise error
            raise psycopg.OperationalError("the server did not respond in time" if self.timed_out else str(error))

        # Treat a cancelled wait for the standbys as a failure. The server reports it as success with a
        # warning, although a failover can lose the write.
        if "SyncRepWaitForLSN" in self._notice_sources:
            raise psycopg.errors.QueryCanceled("the wait for a synchronous standby was cancelled")
        return [(result.get_value(0, column) or b"").decode() for column in range(result.nfields)]

    @staticmethod
    def classify(error: BaseException) -> Fault | None:
        if not isinstance(error, psycopg.Error):
            return None

        state = _state(error)
        if state.startswith(_LOST) or (not state and isinstance(error, psycopg.OperationalError)):
            return "lost"
        if state == _READ_ONLY_TRANSACTION:
            return "read_only"
        if state == _LOCK_NOT_AVAILABLE:
            return "lock_timeout"
        return "conflict" if state.startswith(_TRANSACTION_ROLLBACK) else None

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
        return fail("postgres.local_transaction_failed", error, branch=branch, retryable=_is_retryable(error))

    def query(self, sql: str, *parameters: object) -> Sequence[Sequence[Any]]:
        cursor = psycopg.Cursor(self.connection, row_factory=tuple_row)
        cursor.execute(sql, parameters or None, prepare=False)
        return cursor.fetchall() if cursor.description else []

    def write(self, sql: str, *parameters: object) -> bool:
        return psycopg.Cursor(self.connection).execute(sql, parameters, prepare=False).rowcount > 0

    def find_table(self, name: str) -> str | None:
        sql = f"select relnamespace::regnamespace::text from pg_catalog.pg_class where oid = to_regclass('{name}')"
        return next((f"{schema}.{name}" for (schema,) in self.query(sql)), None)

    def create_table(self, name: str) -> None:
        self.send(f"begin; select pg_advisory_xact_lock(8534170860177681253); {_TABLES[name]}; commit")

    def _start(self, branch: str, begin: str, nonce: int, lock_timeout: float) -> None:
        milliseconds = max(1, int(lock_timeout * 1000))
        try:
            self.send(f"{begin}; set local lock_timeout = {milliseconds}; set local vow.nonce = '{nonce}'")
        except psycopg.Error as error:
            raise fail("postgres.begin_failed", error, branch=branch, retryable=_is_retryable(error)) from error

    def begin_local(self, branch: str) -> None:
        self._start(branch, self._begin, nonce=1, lock_timeout=self.lock_timeout)

    def check_local(self, branch: str) -> None:
        try:
            self.send(f"{_CHECK}; select {_NONCE}; {self._durable}")
        except psycopg.Error as error:
            raise self.translate(error, "", branch) from error

    def commit_local(self, branch: str) -> None:
        try:
            self.send("commit")
        except psycopg.Error as error:
            if _may_have_succeeded(error):
                raise fail("postgres.local_commit_in_doubt", error, branch=branch) from error
            raise self.translate(error, "", branch) from error

    def roll_back(self, preparation: Preparation | None) -> None:
        self.send("rollback")

    def begin(self, preparation: Preparation, time_left: float) -> None:
        # Give the server the deadline too, so that it releases the locks of a frozen or disconnected process.
        timeout_ms = max(1, math.ceil(time_left * 1000))
        begin = f"{self._begin}; set local idle_in_transaction_session_timeout = {timeout_ms}"
        self._start(preparation.branch, begin, preparation.nonce, min(self.lock_timeout, time_left))

    def prepare(self, preparation: Preparation, table: str, key: str) -> None:
        marker = f"insert into {table} values ({key}, {_NONCE}, 0)"
        try:
            self.send(f"{_CHECK}; {marker}; {self._durable}; prepare transaction '{preparation}'")
        except psycopg.Error as error:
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
        return fail("postgres.prepare_failed", error, name=name, retryable=_is_retryable(error))

    def finish(self, preparation: Preparation, action: str) -> bool:
        operation = f"{action.upper()} PREPARED"
        try:
            self.send(f"{operation} '{preparation}'")
        except psycopg.errors.UndefinedObject:
            return False
        except psycopg.Error as error:
            key = _PHASE_TWO_ERRORS.get(_state(error), "phase_two_failed")
            raise fail(f"postgres.{key}", operation, error, name=preparation) from error

        # Report a commit through a pooler as missing, so that the caller probes its marker (proof by update).
        # The pooler's session may have skipped the wait for the standbys, or hidden its cancellation.
        return action == "rollback" or not self._pooled

    def probe(self, table: str, key: str) -> int:
        (nonce,) = self.send(
            f"{self._durable}; set local lock_timeout = 2000; insert into {table} as m values ({key}, 0, 0) "
            "on conflict (scope, deadline, xid, branch) do update set probes = m.probes + 1 returning nonce"
        )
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

    def fileno(self) -> int:
        return self.connection.pgconn.socket

    def close_driver(self) -> None:
        with self.connection.lock:
            self.connection.close()


class Postgres(Database[Connection]):
    """A PostgreSQL database. The constructor connects, and raises Misuse if a setting is unsuitable.

    `conninfo` is a connection string, or a function that returns one for each new connection. Further keyword
    arguments are passed to psycopg.connect(). Durations are seconds.
    """

    _link_type = _Link

    def __init__(
        self,
        client: Client,
        name: str,
        conninfo: str | Callable[[], str] = "",
        *,
        max_connections: int = 16,
        pool_timeout: float = 5,
        lock_timeout: float = 2,
        isolation: Isolation | None = None,
        allow_non_durable: bool = False,
        **options: Any,
    ) -> None:
        def connect() -> _Link:
            return _Link(conninfo if isinstance(conninfo, str) else conninfo(), options, lock_timeout, isolation)

        self._allow_non_durable = allow_non_durable
        super().__init__(client, name, connect, max_connections, pool_timeout)

    def _check(self, link: Link[Connection]) -> None:
        assert isinstance(link, _Link)
        _check_settings(link.send(_SETTINGS), self._allow_non_durable)

    def _exhausted(self, size: int) -> Error:
        return fail("postgres.pool_exhausted", size)
