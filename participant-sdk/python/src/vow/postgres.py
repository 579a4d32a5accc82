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
from ._link import Fault, Handle, Link
from ._names import Preparation, fnv1a

__all__ = ["Postgres"]

Connection = psycopg.Connection[Any]
Isolation = Literal["read committed", "repeatable read", "serializable"]

_SETTINGS = """select current_setting('server_version_num'), current_setting('max_prepared_transactions'),
  current_setting('max_connections'), current_setting('fsync'), current_setting('full_page_writes'),
  pg_is_in_recovery(), current_setting('default_transaction_read_only')::bool,
  has_table_privilege('pg_catalog.pg_prepared_xacts', 'select')"""
_IDENTITY = """(pg_control_system()).system_identifier,
  case when pg_is_in_recovery() then '0' else left(pg_walfile_name(pg_current_wal_insert_lsn()), 8) end,
  (select oid from pg_catalog.pg_database where datname = current_database()),
  current_setting('synchronous_standby_names') <> '', current_setting('synchronous_commit'), pg_backend_pid(),
  current_setting('client_min_messages')"""
_STATUS = """(select case when number between 1 and next - 1 then txid_status(number) end
  from txid_snapshot_xmax(txid_current_snapshot()) as next,
  lateral (select next + (({} - next + 2147483648) & 4294967295) - 2147483648 as number) as whole)"""
# Makes the transaction wait for synchronous standbys, and report a cancelled wait.
_DURABLE = "set local synchronous_commit = {}; set local client_min_messages = warning"
# PREPARE TRANSACTION and COMMIT roll back a failed transaction without an error. These statements fail instead.
_CHECK = (
    "set constraints all immediate; select case when pg_catalog.txid_current() <> {} "
    "then pg_catalog.current_setting('vow.transaction_ended') end; "
    f"set local session authorization default; set local role to default; {_DURABLE}"
)
_LOST = ("08", "57P", "40003", "25P03")
_TABLES = {
    "vow_branch": """create table if not exists vow_branch (xid text collate "C" not null, branch text not null,
      nonce bigint not null, kind text not null, action text not null, state text not null, payload bytea,
      created_at bigint not null, deadline bigint not null, primary key (xid, branch));
      create index if not exists vow_branch_state on vow_branch (state, created_at)""",
    "vow_fence": "create table if not exists vow_fence (name text primary key, token bigint not null)",
}
_UNPREPARABLE = {
    "session-level": "replace pg_advisory_lock() with pg_advisory_xact_lock()",
    "snapshot": "export the snapshot in a separate transaction",
    "temporary": "replace the temporary table with a regular or unlogged table, or a common table expression",
    "LISTEN": "run NOTIFY, LISTEN or UNLISTEN after the commit, or write to an outbox",
    "WITH HOLD": "close the cursor WITH HOLD before the commit, or read it in full",
    "": "a branch must not use temporary tables, NOTIFY, LISTEN or cursors WITH HOLD, or export its snapshot",
}


def _tag(system: int, timeline: int, database: int) -> int:
    return (system % 2**64 % 255 + timeline + database) % 255 + 1


def _lock_key(xid: str, branch: str) -> int:
    return (fnv1a(f"vow.{xid}.{branch}.") + 2**63) % 2**64 - 2**63


def _check_settings(row: Sequence[str], allow_non_durable: bool) -> None:
    version, max_prepared, max_connections, fsync, full_page_writes, is_standby, is_read_only, can_list = row
    problems = {}
    if max_prepared == "0":
        problems["max_prepared_transactions is 0: prepared transactions are disabled"] = (
            f"run: alter system set max_prepared_transactions = {max_connections}; and restart the server"
        )
    if can_list != "t":
        problems["this role cannot read pg_prepared_xacts: branches cannot be recovered after a crash"] = (
            "run: grant select on pg_catalog.pg_prepared_xacts to the connecting role"
        )
    for name, value, risk in (("fsync", fsync, ""), ("full_page_writes", full_page_writes, "cause torn pages and ")):
        if value != "on" and not allow_non_durable:
            problems[f"{name} is off: a power failure can {risk}lose prepared transactions"] = (
                f"run: alter system set {name} = on; select pg_reload_conf(); "
                "or, for tests, allow it with allow_non_durable=True"
            )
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


def _is_retryable(error: Exception) -> bool:
    return _Link.classify(error) is not None or _state(error).startswith(("53", "57", "58"))


class _Handle(Handle, Connection):
    def wait(self, *arguments: Any, **options: Any) -> Any:
        return self._work.guarded(super().wait, *arguments, **options)


class _Link(Link[Connection]):
    DRIVER_ERROR = psycopg.Error
    HANDLE = _Handle
    NOW = "(extract(epoch from clock_timestamp()) * 1000)::bigint"

    def __init__(self, conninfo: str, options: dict[str, Any], lock_timeout: float, isolation: str | None) -> None:
        self._lock_timeout = lock_timeout
        self._begin = f"begin isolation level {isolation}" if isolation else "begin"
        self._txid = 0
        self._notice_sources = sources = set[str | None]()
        try:
            defaults = {} if "connect_timeout" in conninfo_to_dict(conninfo) else {"connect_timeout": 5}
            self.connection = psycopg.connect(conninfo, **{**defaults, **options, "autocommit": True})
            self.connection.add_notice_handler(lambda notice: sources.add(notice.source_function))
            identity = self.send(f"select {_IDENTITY}")
        except psycopg.Error as error:
            raise fail("postgres.connect_failed", error) from error
        self._identify(identity)
        # Through a pooler, each transaction may reach another server.
        self._pooled = int(identity[5]) != self.connection.info.backend_pid
        if self._pooled:
            self.connection.prepare_threshold = None

    def _identify(self, row: Sequence[str]) -> None:
        self.is_standby = row[1] == "0"
        self._tag = _tag(int(row[0]), int(row[1], 16), int(row[2]))
        self._durable = "remote_apply" if row[4] == "remote_apply" else "on"

        # A reload can add a standby, which a session that skips the wait or hides its cancellation would not notice.
        self._must_await_standbys = row[3] == "t" or row[4] != self._durable or row[6] == "error"

    def send(self, sql: str) -> list[str]:
        """Executes statements in one round trip, and returns the first row of the last. It is cheaper than a cursor."""
        with self.connection.lock:
            self._notice_sources.clear()
            result = self.connection.pgconn.exec_(sql.encode())

        status = result.status
        if status == ExecStatus.COMMAND_OK:
            # The server reports a cancelled wait as success with a warning, although a failover can lose the write.
            if "SyncRepWaitForLSN" in self._notice_sources:
                raise psycopg.errors.QueryCanceled("the wait for a synchronous standby was cancelled")
            return []
        if status == ExecStatus.TUPLES_OK:
            return [(result.get_value(0, column) or b"").decode() for column in range(result.nfields)]
        error = psycopg.errors.error_from_result(result)
        raise error if error.sqlstate else psycopg.OperationalError(str(error))

    @staticmethod
    def classify(error: BaseException) -> Fault | None:
        if not isinstance(error, psycopg.Error):
            return None
        state = _state(error)
        if state.startswith(_LOST) or (not state and isinstance(error, psycopg.OperationalError)):
            return "lost"
        return "lock_timeout" if state == "55P03" else "conflict" if state.startswith("40") else None

    def translate(self, error: Exception, operation: str, branch: str | None = None) -> Error:
        if branch is None:
            rejected = _state(error).startswith(("42", "3F000"))
            return fail("postgres.query_rejected" if rejected else "postgres.query_failed", operation, error)
        if "vow.transaction_ended" in str(error):
            return fail("postgres.ended_by_application", branch=branch)
        return fail("postgres.local_transaction_failed", error, branch=branch, retryable=_is_retryable(error))

    def query(self, sql: str, *parameters: object) -> Sequence[Sequence[Any]]:
        cursor = psycopg.Cursor(self.connection, row_factory=tuple_row).execute(sql, parameters or None, prepare=False)
        return cursor.fetchall() if cursor.description else []

    def write(self, sql: str, *parameters: object) -> bool:
        return psycopg.Cursor(self.connection).execute(sql, parameters, prepare=False).rowcount > 0

    def find_table(self, name: str) -> str | None:
        sql = f"select relnamespace::regnamespace::text from pg_catalog.pg_class where oid = to_regclass('{name}')"
        return next((f"{schema}.{name}" for (schema,) in self.query(sql)), None)

    def create_table(self, name: str) -> None:
        self.send(f"begin; select pg_advisory_xact_lock(8534170860177681253); {_TABLES[name]}; commit")

    def _start(self, branch: str, begin: str, timeout: float, condition: str = "true") -> bool:
        """Begins a transaction, and returns the value of the condition."""
        columns = f"txid_current(), {condition}, {_IDENTITY}" if self._pooled else f"txid_current(), {condition}"
        try:
            row = self.send(f"{begin}; set local lock_timeout = {max(1, int(timeout * 1000))}; select {columns}")
        except psycopg.Error as error:
            # A standby cannot assign a transaction ID. The next connection may reach the new primary.
            retryable = _is_retryable(error) or _state(error) == "25006"
            raise fail("postgres.begin_failed", error, branch=branch, retryable=retryable) from error
        self._txid = int(row[0])
        if self._pooled:
            self._identify(row[2:])
        return row[1] == "t"

    def begin_local(self, branch: str) -> None:
        self._start(branch, self._begin, self._lock_timeout)

    def check_local(self, branch: str) -> None:
        try:
            self.send(_CHECK.format(self._txid, self._durable))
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

    def begin(self, xid: str, branch: str, time_left: float, is_service: bool) -> Preparation:
        is_first = f"pg_try_advisory_xact_lock({_lock_key(xid, branch)})" if is_service else "true"
        # The server also releases the locks of a frozen or disconnected process.
        begin = f"{self._begin}; set local idle_in_transaction_session_timeout = {max(1, math.ceil(time_left * 1000))}"
        if not self._start(branch, begin, min(self._lock_timeout, time_left), is_first):
            raise fail("postgres.duplicate_active", branch=branch)
        return Preparation(xid, branch, self._tag << 32 | self._txid % 2**32)

    def prepare(self, preparation: Preparation) -> None:
        try:
            self.send(f"{_CHECK.format(self._txid, self._durable)}; prepare transaction '{preparation}'")
        except psycopg.Error as error:
            raise self._prepare_error(preparation, error) from error

    def _prepare_error(self, name: Preparation, error: Exception) -> Error:
        state, text = _state(error), str(error)
        if "vow.transaction_ended" in text:
            return fail("postgres.ended_by_application", branch=name.branch)
        if _may_have_succeeded(error):
            return fail("postgres.prepare_in_doubt", error, name=name)
        if state == "55000" and "session-level" not in text:
            return fail("postgres.prepare_disabled", name=name)
        if state in ("55000", "0A000"):
            remedy = next(remedy for keyword, remedy in _UNPREPARABLE.items() if keyword in text)
            return fail("postgres.cannot_be_prepared", error, remedy, name=name)
        if state == "53200":
            return fail("postgres.too_many_prepared", error, name=name)
        return fail("postgres.prepare_failed", error, name=name, retryable=_is_retryable(error))

    def finish(self, preparation: Preparation, action: str, is_owner: bool = False) -> None:
        operation = f"{action.upper()} PREPARED"
        try:
            try:
                self.send(f"{operation} '{preparation}'")
                is_replicated = not self._must_await_standbys
            except psycopg.errors.UndefinedObject:
                self._verify_finished(preparation, action, operation)
                is_replicated = False  # an earlier commit is visible even if its wait failed
            if action == "commit" and not is_replicated:
                self._replicate(preparation, operation)
        except psycopg.Error as error:
            key = {"42501": "not_permitted", "0A000": "wrong_database"}.get(_state(error), "phase_two_failed")
            raise fail(f"postgres.{key}", operation, error, name=preparation) from error

    def _verify_finished(self, preparation: Preparation, action: str, operation: str) -> None:
        """Raises an error unless a branch that is no longer prepared has the intended outcome."""
        status, *identity = self.send(f"select {_STATUS.format(preparation.nonce % 2**32)}, {_IDENTITY}")
        self._identify(identity)
        if self.is_standby:
            raise fail("postgres.phase_two_failed", operation, "the server is a standby", name=preparation)
        if preparation.nonce >> 32 != self._tag:
            status = "from another server or timeline"
        if status == ("aborted" if action == "commit" else "committed"):
            outcome = "rolled back" if action == "commit" else "committed"
            raise fail("postgres.outcome_mismatch", operation, outcome, name=preparation)
        if action == "commit" and status != "committed":
            raise fail("postgres.branch_missing", f"its transaction ID is {status or 'unknown'}", name=preparation)

    def _replicate(self, preparation: Preparation, operation: str) -> None:
        """Waits until the synchronous standbys have the commit."""
        _, is_prepared = self.send(
            f"begin; {_DURABLE.format(self._durable)}; select case when "
            "current_setting('synchronous_standby_names') <> '' then pg_logical_emit_message(true, 'vow', '') end, "
            f"exists (select from pg_catalog.pg_prepared_xacts where gid = '{preparation}')"
        )
        self.send("commit")
        if is_prepared == "t":
            raise fail("postgres.phase_two_failed", operation, "a failover came first", name=preparation)

    def list_prepared(self) -> list[tuple[str, int | None]]:
        if self.is_standby:
            raise fail("postgres.connect_failed", "the server is a standby")
        rows = self.query(
            "select gid, greatest(0, extract(epoch from statement_timestamp() - prepared) * 1000)::bigint from "
            "pg_catalog.pg_prepared_xacts where database = current_database() and left(gid, 4) = 'vow.' "
            "order by prepared"
        )
        return [(name, age) for name, age in rows]

    def fileno(self) -> int:
        return self.connection.pgconn.socket

    def close(self) -> None:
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

    def _check(self, link: Link[Connection]) -> str:
        assert isinstance(link, _Link)
        _check_settings(link.send(_SETTINGS), self._allow_non_durable)
        return ""

    def _exhausted(self, size: int) -> Error:
        return fail("postgres.pool_exhausted", size)
