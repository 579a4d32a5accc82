"""MySQL and MariaDB through PyMySQL. xa needs MySQL 8.0.29 or later."""

from __future__ import annotations

import contextlib
import math
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any
from urllib.parse import unquote, urlsplit

import pymysql
from pymysql.constants import CLIENT, CR, ER
from pymysql.cursors import Cursor

from ._catalog import ERRORS
from ._client import Client
from ._database import Database
from ._errors import Error, fail, misuse
from ._link import REQUEST_TIMEOUT, Fault, Handle, Link
from ._names import Preparation

__all__ = ["MySQL"]

if TYPE_CHECKING:
    Connection = pymysql.Connection[Any]
else:
    Connection = pymysql.Connection

_FORMAT_ID = 7761783  # distinguishes Vow's branches from other XA transactions
_ERRORS = {number: key for key, entry in ERRORS.items() for number in entry.mysql_numbers}
_FAULTS: dict[str, Fault] = {_ERRORS[CR.CR_SERVER_LOST]: "lost", _ERRORS[ER.OPTION_PREVENTS_STATEMENT]: "read_only"}
# The errors of a prepare or commit in the SQLSTATE classes 23, 25, 40 and XA. PyMySQL 1.1 drops the SQLSTATE.
_APPLICATION_ERRORS = {1048, 1062, 1792, 1213, 3101, *range(1397, 1403), 1440, 1613, 1614}
_SETTINGS = ("version", "wsrep_on", "read_only", "super_read_only", "innodb_flush_log_at_trx_commit")
_ASCII = "CHARACTER SET ascii COLLATE ascii_bin NOT NULL"
_TABLES = {
    "vow_branch": f"""xid CHAR(40) {_ASCII}, branch VARCHAR(10) {_ASCII}, nonce BIGINT UNSIGNED NOT NULL,
      kind VARCHAR(8) {_ASCII}, action VARCHAR(64) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL,
      state VARCHAR(10) {_ASCII}, payload LONGBLOB, created_at BIGINT NOT NULL, deadline BIGINT NOT NULL,
      PRIMARY KEY (xid, branch), KEY vow_branch_state (state, created_at)""",
    "vow_fence": "name VARBINARY(200) PRIMARY KEY, token BIGINT NOT NULL, uses BIGINT NOT NULL DEFAULT 0",
    "vow_xa": """scope BIGINT, deadline BIGINT, xid BINARY(40), branch VARBINARY(10), nonce BIGINT NOT NULL,
      probes BIGINT NOT NULL, PRIMARY KEY (scope, deadline, xid, branch)""",
    "vow_expiry": "scope BIGINT PRIMARY KEY, deadline BIGINT NOT NULL",
}


def _xa(preparation: Preparation) -> str:
    return f"'{preparation}','',{_FORMAT_ID}"


def _number(error: BaseException) -> int:
    if isinstance(error, pymysql.InterfaceError):  # the connection is closed
        return CR.CR_SERVER_GONE_ERROR
    return error.args[0] if error.args and isinstance(error.args[0], int) else -1


def _translate(error: Exception, operation: str) -> Error:
    number = _number(error)
    message = error.args[-1] if error.args else ""
    return fail(_ERRORS.get(number, "mysql.error.other"), operation, number, message)


def _setting_errors(database: str, settings: Mapping[str, str]) -> Iterator[Error]:
    version = settings["version"]
    numbers = [int(number) for number in re.findall("[0-9]+", version)[:3]]
    oldest = [10, 5] if "MariaDB" in version else [5, 7, 7]
    if numbers < oldest:
        yield fail("mysql.too_old", database, version)

    if settings.get("wsrep_on") == "ON":
        yield fail("mysql.galera", database)
    if settings["read_only"] != "OFF" or settings.get("super_read_only") == "ON":
        yield fail("mysql.read_only", database)
    if settings["innodb_flush_log_at_trx_commit"] != "1":
        yield fail("mysql.not_durable", database, settings["innodb_flush_log_at_trx_commit"])


class _Handle(Handle, Connection):  # type: ignore[misc]
    def query(self, *arguments: Any, **options: Any) -> Any:
        return self._work.guarded(super().query, *arguments, **options)

    def _execute_command(self, *arguments: Any) -> Any:
        return self._work.guarded(super()._execute_command, *arguments)  # type: ignore[misc]

    def connect(self, sock: object = None) -> None:
        """Rejects the reconnection of ping(), because the new session would be outside the transaction."""
        raise pymysql.OperationalError(CR.CR_SERVER_GONE_ERROR, "cannot reconnect during a transaction")


class _Link(Link[Connection]):
    DRIVER_ERROR = pymysql.MySQLError
    HANDLE = _Handle
    NOW = "(TIMESTAMPDIFF(MICROSECOND,'1970-01-01',UTC_TIMESTAMP(3)) DIV 1000)"
    FROM_DUAL = "FROM DUAL"
    # INSERT IGNORE would take a shared lock, on which two callers deadlock.
    ON_CONFLICT = "ON DUPLICATE KEY UPDATE state=IF(LAST_INSERT_ID(1),vow_branch.state,NULL)"
    RAISE_BOUND = (
        "INSERT INTO {table} VALUES ({scope}, {cutoff}) ON DUPLICATE KEY UPDATE deadline = GREATEST(deadline, {cutoff})"
    )

    def __init__(self, options: dict[str, Any], lock_timeout: float) -> None:
        self._database: str = options["database"]
        self._schema = "`" + self._database.replace("`", "``") + "`"

        # PyMySQL's connect_timeout does not cover the handshake, for which a frozen server would keep it
        # waiting.
        timeout = options.get("connect_timeout", REQUEST_TIMEOUT)
        try:
            self.connection = Connection(**{**options, "connect_timeout": timeout, "read_timeout": timeout})
        except pymysql.MySQLError as error:
            raise _translate(error, "connecting") from error
        self.connection._read_timeout = options.get("read_timeout")  # type: ignore[attr-defined]
        super().__init__(lock_timeout)

    def set_up(self, is_control: bool, require_writable: bool) -> None:
        self._is_control = is_control
        seconds = 2 if is_control else max(1, math.ceil(self.lock_timeout))

        try:
            if require_writable:
                self.check_writable()

            variables = self._variables("SESSION", ("version", "xa_detach_on_prepare"))
            self.query(
                f"SET SESSION autocommit = {int(is_control)}, innodb_lock_wait_timeout = {seconds}, "
                f"lock_wait_timeout = {seconds}, @vow_session = 1"
            )
            self.query("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
        except pymysql.MySQLError as error:
            raise _translate(error, "connecting") from error

        if variables.get("xa_detach_on_prepare") != "ON":
            self.without_xa = "MariaDB" if "MariaDB" in variables["version"] else "MySQL without xa_detach_on_prepare"

    def check_writable(self) -> None:
        if not self.query("SELECT NOT @@global.read_only LIMIT 1")[0][0]:
            raise pymysql.OperationalError(ER.OPTION_PREVENTS_STATEMENT, "read_only is on")

    def is_reusable(self) -> bool:
        # If the application has turned autocommit on, the next barrier row would commit without its work.
        return super().is_reusable() and self.connection.get_autocommit() == self._is_control

    def _variables(self, scope: str, names: tuple[str, ...]) -> dict[str, str]:
        return {row[0]: row[1] for row in self.query(f"SHOW {scope} VARIABLES WHERE Variable_name IN {names}")}

    def findings(self) -> Iterator[Error]:
        yield from _setting_errors(self._database, self._variables("GLOBAL", _SETTINGS))

        # A proxy announces a connection ID of its own in the handshake.
        server_id = self.query("SELECT CONNECTION_ID() LIMIT 1")[0][0]
        if server_id % 2**32 != self.connection.thread_id():  # type: ignore[no-untyped-call]
            yield fail("mysql.proxy", self._database)

        try:
            self.list_prepared()
        except pymysql.MySQLError as error:
            yield fail("mysql.cannot_recover", self._database, error)

        # The lookup rejects a table with the wrong engine.
        for table in _TABLES:
            self.find_table(table)

    @staticmethod
    def classify(error: BaseException) -> Fault | None:
        key = _ERRORS.get(_number(error)) if isinstance(error, pymysql.MySQLError) else None
        if key is None or not ERRORS[key].retryable:
            return None
        if _number(error) == ER.LOCK_WAIT_TIMEOUT:
            return "lock_timeout"
        return _FAULTS.get(key, "conflict")

    def is_application_error(self, error: BaseException) -> bool:
        return _number(error) in _APPLICATION_ERRORS

    def is_missing_table(self, error: Exception) -> bool:
        return _number(error) == ER.NO_SUCH_TABLE

    def translate(self, error: Exception, operation: str, branch: str | None = None) -> Error:
        return _translate(error, operation)

    def query(self, sql: str, *parameters: object) -> Sequence[Sequence[Any]]:
        cursor = Cursor(self.connection)
        cursor.execute(sql, parameters or None)
        return cursor.fetchall()

    def write(self, sql: str, *parameters: object) -> bool:
        cursor = Cursor(self.connection)
        count = cursor.execute(sql, parameters)
        return count > 0 and not cursor.lastrowid  # ON_CONFLICT sets the ID if the row exists

    def _send(self, operation: str, statement: str) -> None:
        try:
            self.query(statement)
        except pymysql.MySQLError as error:
            raise _translate(error, operation) from error

    def find_table(self, name: str) -> str | None:
        sql = "SELECT engine FROM information_schema.tables WHERE table_schema = %s AND table_name = %s LIMIT 1"
        for (engine,) in self.query(sql, self._database, name):
            if engine != "InnoDB":
                raise fail("mysql.wrong_engine", name, engine, name)
            return f"{self._schema}.{name}"
        return None

    def create_table(self, name: str) -> None:
        self.query(f"CREATE TABLE IF NOT EXISTS {self._schema}.{name} ({_TABLES[name]}) ENGINE=InnoDB")

    def raise_fence(self, table: str, name: str, token: int) -> bool:
        update = "token = greatest(token, values(token)), uses = uses + 1"
        self.query(f"insert into {table} (name, token) values (%s, {token}) on duplicate key update {update}", name)
        return bool(self.query(f"select 1 from {table} where name = %s and token = {token} limit 1 for update", name))

    def begin_local(self, branch: str) -> None:
        self._send("beginning a local transaction", "SAVEPOINT vow_work")

    def check_local(self, branch: str) -> None:
        try:
            self.query("RELEASE SAVEPOINT vow_work")
        except pymysql.MySQLError as error:
            if _number(error) == ER.SP_DOES_NOT_EXIST:
                raise fail("mysql.ended_by_application", branch=branch) from error
            raise _translate(error, "checking the local transaction") from error

    def commit_local(self, branch: str) -> None:
        try:
            self.query("COMMIT AND NO CHAIN NO RELEASE")
        except pymysql.MySQLError as error:
            raise fail("mysql.local_commit_in_doubt", error, branch=branch) from error

    def roll_back(self, preparation: Preparation | None) -> None:
        if preparation is None:
            self._send("ROLLBACK", "ROLLBACK AND NO CHAIN NO RELEASE")
            return

        with contextlib.suppress(pymysql.MySQLError):  # XA END fails after a deadlock
            self.query(f"XA END {_xa(preparation)}")
        self._send("XA ROLLBACK", f"XA ROLLBACK {_xa(preparation)}")

    def begin(self, preparation: Preparation, time_left: float) -> None:
        if self.without_xa:  # the address may lead to another server than at startup
            raise fail("xa_unsupported", self._database, self.without_xa)
        self._send("XA START", f"XA START {_xa(preparation)}")

    def prepare(self, preparation: Preparation, table: str, key: str) -> None:
        sent = False
        try:
            # A reset of the session clears the variable, so the marker cannot commit without the work.
            self.query(f"INSERT INTO {table} VALUES ({key}, {preparation.nonce} * @vow_session, 0)")
            self.query(f"XA END {_xa(preparation)}")
            sent = True
            self.query(f"XA PREPARE {_xa(preparation)}")
        except pymysql.MySQLError as error:
            number = _number(error)
            if sent and self.classify(error) == "lost":
                raise fail("mysql.prepare_in_doubt", error, name=preparation) from error

            # The marker exists already, the server has rolled the branch back, or the session has left it.
            if number == ER.DUP_ENTRY:
                raise fail("duplicate_branch", branch=preparation.branch) from error
            if "ROLLBACK ONLY" in str(error):
                raise fail(_ERRORS[ER.XA_RBROLLBACK], "XA PREPARE", number, error) from error
            if number in (ER.BAD_NULL_ERROR, ER.XAER_NOTA, ER.XAER_RMFAIL):
                raise fail("mysql.session_left_branch", "XA PREPARE", number, error, name=preparation) from error
            raise _translate(error, f"XA PREPARE of {preparation}") from error

    def finish(self, preparation: Preparation, action: str) -> bool:
        if self.without_xa:
            return super().finish(preparation, action)

        try:
            self.query(f"XA {action.upper()} {_xa(preparation)}")
        except pymysql.MySQLError as error:
            if _number(error) in (ER.XAER_NOTA, ER.XA_RBROLLBACK):
                return False
            raise self.phase_two_error(error, preparation, action) from error
        return True

    def probe(self, table: str, key: str) -> int:
        update = "probes = probes + 1, nonce = LAST_INSERT_ID(nonce)"
        cursor = Cursor(self.connection)
        cursor.execute(f"INSERT INTO {table} VALUES ({key}, 0, 0) ON DUPLICATE KEY UPDATE {update}")
        return cursor.lastrowid or 0

    def phase_two_error(self, error: Exception, preparation: Preparation, action: str) -> Error:
        translated = _translate(error, f"XA {action.upper()} of {preparation}")
        translated.outcome = "unknown"
        return translated

    def list_prepared(self) -> list[tuple[str, int | None]]:
        rows = self.query("XA RECOVER")
        names = [data for format_id, _, bqual_length, data in rows if format_id == _FORMAT_ID and not bqual_length]
        return [(name if isinstance(name, str) else name.decode(errors="replace"), None) for name in names]

    def fileno(self) -> int:
        return int(self.connection._sock.fileno())  # type: ignore[attr-defined]

    def close_driver(self) -> None:
        self.connection.close()


class MySQL(Database[Connection]):
    """A MySQL or MariaDB database. The constructor connects, and raises Misuse if a setting is unsuitable.

    `url` is mysql://USER:PASSWORD@HOST:PORT/DATABASE. Further keyword arguments are passed to pymysql.connect(), and
    override the URL. `ignored_findings` lists error codes of settings to accept. Durations are seconds.
    """

    _link_type = _Link

    def __init__(
        self,
        client: Client,
        name: str,
        url: str = "",
        *,
        max_connections: int = 16,
        pool_timeout: float = 5,
        lock_timeout: float = 2,
        ignored_findings: Collection[str] = (),
        **options: Any,
    ) -> None:
        parts = urlsplit(url)
        texts = {"user": parts.username, "password": parts.password, "database": parts.path[1:]}
        address = {"host": parts.hostname, "port": parts.port or 3306}
        options = {**address, **{key: unquote(text) for key, text in texts.items() if text}, **options}
        if parts.query or not options.get("database"):
            remedy = "use mysql://USER:PASSWORD@HOST:PORT/DATABASE, and pass other options as keyword arguments"
            raise misuse(f"the URL of {name} has a query or no database", remedy)

        # SQLAlchemy needs the number of matched rows, not of changed ones.
        options.update(autocommit=True, client_flag=options.get("client_flag", 0) | CLIENT.FOUND_ROWS)

        self._ignored_findings = ignored_findings
        super().__init__(client, name, lambda: _Link(options, lock_timeout), max_connections, pool_timeout)

    def _check(self, link: Link[Connection]) -> None:
        assert isinstance(link, _Link)
        for finding in link.findings():
            if finding.code not in self._ignored_findings:
                raise finding

    def _exhausted(self, size: int) -> Error:
        return fail("mysql.pool_exhausted", size, round(self._pool_timeout * 1000))
