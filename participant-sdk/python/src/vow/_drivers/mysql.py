"""The statements for MySQL and MariaDB, for all of their drivers."""

from __future__ import annotations

import contextlib
import itertools
import math
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, ClassVar

from .._catalog import ERRORS
from .._errors import Error, fail, misuse
from .._messages import Message
from .._names import Preparation
from .link import (
    IDENTITY_COLUMNS,
    MISSING_ID,
    OUTBOX_COLUMNS,
    SEATA_FORMAT_ID,
    C,
    Fault,
    Link,
    Rejection,
    Result,
    SeataBranch,
)
from .sql import MYSQL, Sql, Statement, contains, scan

SERVER_GONE = 2006
_BAD_NULL = 1048
_DUPLICATE_ENTRY = 1062
_TABLE_ACCESS_DENIED = 1142
_NO_SUCH_TABLE = 1146
_LOCK_WAIT_TIMEOUT = 1205
_READ_ONLY = 1290
_NO_SUCH_SAVEPOINT = 1305
_XAER_NOTA = 1397
_XAER_RMFAIL = 1399
_XAER_RMERR = 1401
_XA_RBROLLBACK = 1402
_QUERY_TIMEOUT = 3024

_FORMAT_ID = 7761783  # distinguishes Vow's branches from other XA transactions
_ERRORS = {number: key for key, entry in ERRORS.items() for number in entry.mysql_numbers}
_FAULTS: dict[str, Fault] = {_ERRORS[SERVER_GONE]: "lost", _ERRORS[_READ_ONLY]: "read_only"}
# The errors of a prepare or commit in the SQLSTATE classes 23, 25, 40 and XA. PyMySQL 1.1 drops the SQLSTATE.
_APPLICATION_ERRORS = {1048, 1062, 1792, 1213, 3101, *range(1397, 1403), 1440, 1613, 1614}
_SETTINGS = ("version", "wsrep_on", "read_only", "super_read_only", "innodb_flush_log_at_trx_commit")
_CHANGED_SETTINGS = ("autocommit", "innodb_lock_wait_timeout", "lock_wait_timeout")
_IMPLICIT_COMMITS = {"alter", "analyze", "create", "drop", "grant", "lock", "optimize", "rename", "revoke", "truncate"}
# Only MariaDB executes the first comment. MySQL's shortest timeout for a table lock is a second.
_SELECT_WITHOUT_WAIT = "/*M! SET STATEMENT lock_wait_timeout = 0 FOR */ SELECT /*+ MAX_EXECUTION_TIME(200) */"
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
    "vow_outbox": """seq BIGINT AUTO_INCREMENT PRIMARY KEY, id VARBINARY(36) NOT NULL, topic VARBINARY(249) NOT NULL,
      message_key VARBINARY(255) NOT NULL, payload MEDIUMBLOB NOT NULL, headers BLOB, xid VARBINARY(40),
      created_at BIGINT NOT NULL, error BLOB""",
    "vow_inbox": """consumer VARBINARY(128), id VARBINARY(128), created_at BIGINT NOT NULL, duplicates BIGINT NOT NULL,
      PRIMARY KEY (consumer, id), KEY vow_inbox_created_at (created_at)""",
}


def _xa(preparation: Preparation) -> str:
    return f"'{preparation}','',{_FORMAT_ID}"


def _binary(value: bytes) -> str:
    """Returns a literal that is independent of the connection's character set and of the driver's escaping."""
    return f"X'{value.hex()}'"


def _text(value: str | bytes) -> str:
    return value if isinstance(value, str) else value.decode(errors="replace")


def _number(error: BaseException) -> int:
    if type(error).__name__ == "InterfaceError":  # in every driver, the connection is closed
        return SERVER_GONE
    return error.args[0] if error.args and isinstance(error.args[0], int) else -1


def _has_own_lock_timeout(statement: Statement) -> bool:
    waits = any(word == "wait" and seconds[0].isdigit() for word, seconds in itertools.pairwise(statement))
    return waits or "nowait" in statement


def _takes_shared_locks(statement: Statement) -> bool:
    """Returns true for the locking reads that a read-only transaction accepts. It rejects only FOR UPDATE."""
    # InnoDB also locks the rows of a subquery in SET and DO.
    if statement[0] in ("set", "do") and "select" in statement and statement[1] != "statement":
        return True
    return contains(statement, "for", "share") or contains(statement, "in", "share", "mode")


def translate(error: Exception, operation: str) -> Error:
    number = _number(error)
    message = error.args[-1] if error.args else ""
    return fail(_ERRORS.get(number, "mysql.error.other"), operation, number, message)


def setting_errors(database: str, settings: Mapping[str, str]) -> Iterator[Error]:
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


class MySQLLink(Link[C]):
    CURSOR: ClassVar[type[Any]]  # the plain cursor of a blocking driver
    DIALECT = MYSQL
    MOVE_SAVEPOINT = "savepoint {0}"  # replaces one of the same name
    NOW = "(TIMESTAMPDIFF(MICROSECOND,'1970-01-01',UTC_TIMESTAMP(3)) DIV 1000)"
    LIST_TABLES = (
        "SELECT table_name, CONCAT('`', REPLACE(table_name, '`', '``'), '`') FROM information_schema.tables "
        "WHERE table_schema = DATABASE() AND table_type = 'BASE TABLE'"
    )
    CAN_READ_MARKERS = (
        "SELECT 1 FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name = 'vow_xa' "
        "AND FIND_IN_SET('select', privileges) LIMIT 1"
    )
    FROM_DUAL = "FROM DUAL"
    # INSERT IGNORE would take a shared lock, on which two callers deadlock.
    ON_CONFLICT = "ON DUPLICATE KEY UPDATE state=IF(LAST_INSERT_ID(1),vow_branch.state,NULL)"
    RAISE_BOUND = (
        "INSERT INTO {table} VALUES ({scope}, {cutoff}) ON DUPLICATE KEY UPDATE deadline = GREATEST(deadline, {cutoff})"
    )

    _is_owned = False
    _is_control = False

    @property
    def _database(self) -> str:
        return str(self.facts["database"])

    @property
    def _schema(self) -> str:
        return "`" + self._database.replace("`", "``") + "`"

    def _settings(self, autocommit: bool, lock_timeout: float) -> str:
        seconds = max(1, math.ceil(lock_timeout))
        return (
            f"SESSION autocommit = {int(autocommit)}, innodb_lock_wait_timeout = {seconds}, "
            f"lock_wait_timeout = {seconds}, @vow_session = 1"
        )

    def adopt(self) -> None:
        saved = ", ".join(f"@vow_{name} = @@session.{name}" for name in _CHANGED_SETTINGS)
        self.query(f"SET {saved}, {self._settings(False, self.options.lock_timeout)}")

    def restore(self) -> None:
        restored = ", ".join(f"SESSION {name} = @vow_{name}" for name in _CHANGED_SETTINGS)
        self.query(f"SET {restored}, @vow_session = NULL")

    def inspect(self) -> None:
        [(self.facts["database"],)] = self.query("SELECT DATABASE() LIMIT 1")
        if not self.facts["database"]:
            raise misuse("the MySQL connection has no default database", "add the database's name to its URL")

        variables = self._variables("SESSION", ("version", "xa_detach_on_prepare"))
        if variables.get("xa_detach_on_prepare") != "ON":
            is_mariadb = "MariaDB" in variables["version"]
            self.facts["without_xa"] = "MariaDB" if is_mariadb else "MySQL without xa_detach_on_prepare"

    def configure(self, is_control: bool) -> None:
        self._is_owned = True
        self._is_control = is_control
        if is_control:
            self.query(f"SET {self._settings(True, 2)}")
        self.query("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")

    def check_writable(self) -> None:
        if not self.query("SELECT NOT @@global.read_only LIMIT 1")[0][0]:
            raise Rejection(_READ_ONLY, "read_only is on")

    def is_reusable(self) -> bool:
        # If the application has turned autocommit on, the next barrier row would commit without its work.
        return super().is_reusable() and self._driver.get_autocommit() == self._is_control

    def _variables(self, scope: str, names: tuple[str, ...]) -> dict[str, str]:
        return {row[0]: row[1] for row in self.query(f"SHOW {scope} VARIABLES WHERE Variable_name IN {names}")}

    def check_settings(self) -> None:
        for finding in self._findings():
            if finding.code not in self.options.ignored_findings:
                raise finding

    def _findings(self) -> Iterator[Error]:
        yield from setting_errors(self._database, self._variables("GLOBAL", _SETTINGS))

        # A proxy announces a connection ID of its own in the handshake.
        server_id = self.query("SELECT CONNECTION_ID() LIMIT 1")[0][0]
        if server_id % 2**32 != self._driver.thread_id():
            yield fail("mysql.proxy", self._database)

        try:
            self.list_prepared()
        except self.DRIVER_ERROR as error:
            yield fail("mysql.cannot_recover", self._database, error)

    def check_tables(self) -> None:
        # The lookup rejects a table with the wrong engine.
        for table in _TABLES:
            self.find_table(table)

    @classmethod
    def connect_error(cls, error: Exception) -> Error:
        if isinstance(error, OSError):
            error = Rejection(SERVER_GONE, str(error))
        return translate(error, "connecting")

    @classmethod
    def exhausted_error(cls, resource: str, size: int, timeout: float) -> Error:
        return fail("mysql.pool_exhausted", size, round(timeout * 1000))

    @classmethod
    def classify(cls, error: BaseException) -> Fault | None:
        key = _ERRORS.get(_number(error)) if isinstance(error, cls.DRIVER_ERROR) else None
        if key is None or not ERRORS[key].retryable:
            return None
        if _number(error) == _LOCK_WAIT_TIMEOUT:
            return "lock_timeout"
        return _FAULTS.get(key, "conflict")

    def must_retry(self, error: BaseException, sql: Sql) -> bool:
        # MariaDB reports NOWAIT and WAIT as a timeout too, but the application has requested that one.
        if self.classify(error) == "lock_timeout":
            return not any(map(_has_own_lock_timeout, sql.statements))
        return self.classify(error) not in (None, "lost")

    def commits_implicitly(self, sql: Sql) -> bool:
        return any(statement[0] in _IMPLICIT_COMMITS for statement in sql.statements)

    def is_application_error(self, error: BaseException) -> bool:
        return _number(error) in _APPLICATION_ERRORS

    def is_missing_table(self, error: Exception) -> bool:
        return _number(error) == _NO_SUCH_TABLE

    def translate(self, error: Exception, operation: str, branch: str | None = None) -> Error:
        return translate(error, operation)

    def execute(self, sql: str, parameters: Sequence[object] = ()) -> Result:
        cursor = self.CURSOR(self.connection)
        affected = cursor.execute(sql, parameters or None)
        return Result(cursor.fetchall(), affected, cursor.lastrowid)

    def write(self, sql: str, *parameters: object) -> bool:
        result = self.execute(sql, parameters)
        return result.affected > 0 and not result.insert_id  # ON_CONFLICT sets the ID if the row exists

    def _send(self, operation: str, statement: str) -> None:
        try:
            self.query(statement)
        except self.DRIVER_ERROR as error:
            raise translate(error, operation) from error

    def find_table(self, name: str) -> str | None:
        sql = "SELECT engine FROM information_schema.tables WHERE table_schema = %s AND table_name = %s LIMIT 1"
        for (engine,) in self.query(sql, self._database, name):
            if engine != "InnoDB":
                raise fail("mysql.wrong_engine", name, engine, name)
            return f"{self._schema}.{name}"
        return None

    def create_table(self, name: str) -> None:
        self.query(f"CREATE TABLE IF NOT EXISTS {self._schema}.{name} ({_TABLES[name]}) ENGINE=InnoDB")

    def identify(self, table: str, resource: str, cluster_id: int) -> dict[str, Any]:
        columns = IDENTITY_COLUMNS.format(table=table, resource=_binary(resource.encode()), cluster_id=cluster_id)
        try:
            [(table_id, position)] = self.query(f"{_SELECT_WITHOUT_WAIT} {columns} LIMIT 1")
        except self.DRIVER_ERROR as error:
            if _number(error) == _QUERY_TIMEOUT:
                raise Rejection(_LOCK_WAIT_TIMEOUT, "the table is locked") from error
            if _number(error) not in (_NO_SUCH_TABLE, _TABLE_ACCESS_DENIED):
                raise
            table_id, position = MISSING_ID if self.is_missing_table(error) else 0, 0

        # A connection for work has no autocommit, so the query has begun a transaction.
        if not self._is_control:
            self.roll_back(None)
        return {"found": {"table_id": int(table_id), "position": int(position)}}

    def raise_fence(self, table: str, name: str, token: int) -> bool:
        update = "token = greatest(token, values(token)), uses = uses + 1"
        self.query(f"insert into {table} (name, token) values (%s, {token}) on duplicate key update {update}", name)
        return bool(self.query(f"select 1 from {table} where name = %s and token = {token} limit 1 for update", name))

    def add_to_outbox(self, table: str, message: Message, headers: str | None, xid: str | None) -> None:
        values = f"%s, %s, {_binary(message.key.encode())}, {_binary(message.payload)}, %s, %s, {self.NOW}"
        self.query(f"INSERT INTO {table} ({OUTBOX_COLUMNS}) VALUES ({values})", message.id, message.topic, headers, xid)

    def add_to_inbox(self, table: str, consumer: str, message_id: str) -> bool:
        values = f"{_binary(consumer.encode())}, {_binary(message_id.encode())}, {self.NOW}, 0"
        insert = f"INSERT INTO {table} VALUES ({values}) ON DUPLICATE KEY UPDATE duplicates = duplicates + 1"
        return self.execute(insert).affected == 1

    def begin_local(self, branch: str) -> None:
        # Override the application's isolation level for this transaction, because gap locks on barrier rows
        # would deadlock.
        if not self._is_owned:
            self._send("beginning a local transaction", "SET TRANSACTION ISOLATION LEVEL READ COMMITTED")
        self._send("beginning a local transaction", "SAVEPOINT vow_work")

    def check_local(self, branch: str) -> None:
        try:
            self.query("RELEASE SAVEPOINT vow_work")
        except self.DRIVER_ERROR as error:
            if _number(error) == _NO_SUCH_SAVEPOINT:
                raise fail("mysql.ended_by_application", branch=branch) from error
            raise translate(error, "checking the local transaction") from error

    def commit_local(self, branch: str) -> None:
        try:
            self.query("COMMIT AND NO CHAIN NO RELEASE")
        except self.DRIVER_ERROR as error:
            raise fail("mysql.local_commit_in_doubt", error, branch=branch) from error

    def roll_back(self, preparation: Preparation | None) -> None:
        if preparation is None:
            self._send("ROLLBACK", "ROLLBACK AND NO CHAIN NO RELEASE")
            return

        with contextlib.suppress(*self.DRIVER_ERROR):  # XA END fails after a deadlock
            self.query(f"XA END {_xa(preparation)}")
        self._send("XA ROLLBACK", f"XA ROLLBACK {_xa(preparation)}")

    def begin(self, preparation: Preparation, time_left: float) -> None:
        if self.without_xa:  # the address may lead to another server than at startup
            raise fail("xa_unsupported", self._database, self.without_xa)

        # Override the level of a borrowed connection for this transaction alone. At the server's default, all of its
        # sessions would read the snapshot of the first, even after they have taken a lock.
        if not self._is_owned:
            self._send("XA START", f"SET TRANSACTION ISOLATION LEVEL {self.options.isolation or 'READ COMMITTED'}")
        self._send("XA START", f"XA START {_xa(preparation)}")

    def list_hidden_effects(self, preparation: Preparation) -> list[str]:
        if (self.options.isolation or "READ COMMITTED").upper() != "READ COMMITTED":
            return [""]

        # The server does not tell whether a branch has written, but a read can do so only through a function or a view.
        # The application may also have changed the level of the SDK's own connection.
        rows = self.query(
            "SELECT routine_name FROM information_schema.routines "
            "WHERE routine_type = 'FUNCTION' AND routine_schema <> 'sys' "
            "UNION ALL SELECT routine_name FROM information_schema.role_routine_grants "
            "UNION ALL SELECT '' FROM DUAL WHERE @@mandatory_roles <> '' "
            "UNION ALL SELECT table_name FROM information_schema.views WHERE table_schema <> 'sys' "
            f"UNION ALL SELECT '' FROM DUAL WHERE {self._is_owned} AND @@transaction_isolation <> 'READ-COMMITTED' "
            "LIMIT 1000000"
        )
        return [name.decode(errors="replace") if isinstance(name, bytes) else name for (name,) in rows]

    def prepare(self, preparation: Preparation, table: str, key: str) -> None:
        sent = False
        try:
            # A reset of the session clears the variable, so the marker cannot commit without the work.
            self.query(f"INSERT INTO {table} VALUES ({key}, {preparation.nonce} * @vow_session, 0)")
            self.query(f"XA END {_xa(preparation)}")
            sent = True
            self.query(f"XA PREPARE {_xa(preparation)}")
        except self.DRIVER_ERROR as error:
            number = _number(error)
            if sent and self.classify(error) == "lost":
                raise fail("mysql.prepare_in_doubt", error, name=preparation) from error

            # The marker exists already, the server has rolled the branch back, or the session has left it.
            if number == _DUPLICATE_ENTRY:
                raise fail("duplicate_branch", branch=preparation.branch) from error
            if "ROLLBACK ONLY" in str(error):
                raise fail(_ERRORS[_XA_RBROLLBACK], "XA PREPARE", number, error) from error
            if number in (_BAD_NULL, _XAER_NOTA, _XAER_RMFAIL):
                raise fail("mysql.session_left_branch", "XA PREPARE", number, error, name=preparation) from error
            raise translate(error, f"XA PREPARE of {preparation}") from error

    def finish(self, preparation: Preparation, action: str) -> bool:
        if self.without_xa:
            return super().finish(preparation, action)

        try:
            self.query(f"XA {action.upper()} {_xa(preparation)}")
        except self.DRIVER_ERROR as error:
            if _number(error) in (_XAER_NOTA, _XA_RBROLLBACK):
                return False
            raise self.phase_two_error(error, preparation, action) from error
        return True

    def probe(self, table: str, key: str) -> int:
        update = "probes = probes + 1, nonce = LAST_INSERT_ID(nonce)"
        result = self.execute(f"INSERT INTO {table} VALUES ({key}, 0, 0) ON DUPLICATE KEY UPDATE {update}")
        return result.insert_id or 0

    def phase_two_error(self, error: Exception, preparation: Preparation, action: str) -> Error:
        translated = translate(error, f"XA {action.upper()} of {preparation}")
        translated.outcome = "unknown"
        return translated

    def list_prepared(self) -> list[tuple[str, int | None]]:
        rows = self.query("XA RECOVER")
        names = [data for format_id, _, bqual_length, data in rows if format_id == _FORMAT_ID and not bqual_length]
        return [(_text(name), None) for name in names]

    def begin_snapshot(self) -> None:
        self.send("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY")

    def open_snapshot(self) -> bool:
        self.send("START TRANSACTION WITH CONSISTENT SNAPSHOT")
        read_only = self.query("SELECT @@global.read_only LIMIT 1")[0][0]
        return read_only in (0, "OFF", b"OFF")  # an enumeration since MariaDB 12

    def lacks_standby(self) -> bool:
        rows = self.query(
            "SHOW GLOBAL STATUS WHERE Variable_name IN ('Rpl_semi_sync_source_status', 'Rpl_semi_sync_source_clients', "
            "'Rpl_semi_sync_master_status', 'Rpl_semi_sync_master_clients')"
        )
        return {_text(value) for _, value in rows} == {"ON", "0"}  # a server has one pair of these names

    def bypasses_snapshot(self, statement: object) -> bool:
        if not isinstance(statement, str | bytes):
            return False
        return any(map(_takes_shared_locks, scan(_text(statement), MYSQL).statements))

    def find_prepared(self, branches: Sequence[SeataBranch]) -> list[SeataBranch]:
        try:
            rows = self.query("XA RECOVER")
        except self.DRIVER_ERROR as error:
            if _number(error) != _XAER_RMERR:  # MySQL names the missing privilege only in a warning
                raise
            remedy = "GRANT XA_RECOVER_ADMIN ON *.* TO the reader's user"
            raise fail("snapshot_rejected", "the user may not list Seata's prepared branches", remedy) from error

        prepared = {_text(data) for format_id, _, _, data in rows if format_id == SEATA_FORMAT_ID}
        return [branch for branch in branches if branch.xid + branch.qualifier in prepared]
