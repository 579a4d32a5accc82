"""The interface of a database driver, and the deadline of a connection."""

from __future__ import annotations

import contextlib
import math
import os
import socket
import threading
import time
from abc import ABC, abstractmethod
from asyncio import AbstractEventLoop
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, Generic, Literal, NamedTuple, TypeVar

from .._errors import Error, fail, misuse
from .._messages import Message
from .._names import Preparation
from .bridge import Runner, Suspend, TaskMutex
from .sql import Dialect, Sql

C = TypeVar("C")
T = TypeVar("T")
Fault = Literal["lost", "read_only", "lock_timeout", "conflict"]

REQUEST_TIMEOUT = 5
SEATA_FORMAT_ID = 9752
OUTBOX_COLUMNS = "id, topic, message_key, payload, headers, xid, created_at"
ID_XID = "0" * 40  # of the permanent rows of vow_branch
MISSING_ID = -1
# The table ID, and the position of a resource in a cluster.
IDENTITY_COLUMNS = (
    f"coalesce((select nonce from {{table}} where xid = '{ID_XID}' and branch = 'id'), {MISSING_ID}), "
    f"coalesce((select deadline from {{table}} where xid = '{ID_XID}' and kind = 'position' "
    "and action = {resource} and nonce = {cluster_id}), 0)"
)
_TCP_OPTIONS = {"TCP_USER_TIMEOUT": 5000, "TCP_KEEPIDLE": 2, "TCP_KEEPINTVL": 1}


@dataclass(frozen=True)
class LinkOptions:
    lock_timeout: float
    isolation: str | None = None
    allow_non_durable: bool = False
    ignored_findings: Collection[str] = ()


READER_OPTIONS = LinkOptions(lock_timeout=60)  # a reader waits only for the locks of DDL


class SeataBranch(NamedTuple):
    """An XA branch of a Seata client. The xid is the global part of its XA ID."""

    xid: str
    branch_id: int

    @property
    def qualifier(self) -> str:
        return f"-{self.branch_id}"


class Result(NamedTuple):
    rows: Sequence[Sequence[Any]]
    affected: int
    insert_id: int | None = None  # only on MySQL


class Rejection(Exception):
    """A failure that the SDK has detected, in the form of a driver's error. `code` is a SQLSTATE or a MySQL number."""

    def __init__(self, code: str | int, message: str) -> None:
        super().__init__(code, message)
        self.sqlstate = code

    def __str__(self) -> str:
        return str(self.args[1])


class Guard(Generic[C]):
    """The base class of a database transaction in which the application's statements run, one at a time."""

    link: Link[C]  # set when the transaction begins

    def __init__(self, suspend: Suspend | None) -> None:
        self.is_revoked = False
        self._mutex = TaskMutex(suspend) if suspend else threading.RLock()  # held during a statement

    def guarded(self, statement: Callable[..., T], *arguments: object, **options: object) -> T:
        """Executes a statement of the application, unless the handle is revoked."""
        raise NotImplementedError

    def inspect_sql(self, sql: object) -> None:
        """Precedes a statement of the application, and raises Misuse if its SQL is unsafe in this transaction."""

    def watch_rollback(self) -> Callable[[], None]:
        """Returns the function to call if the application's session or savepoint that begins now is rolled back."""
        return lambda: None

    def fail(self, error: BaseException) -> None:
        """Fails the transaction, even if the application catches the error."""
        raise NotImplementedError

    def run_if_usable(self, function: Callable[[], object]) -> None:
        """Calls a function that touches the connection, unless the connection may have another user by now."""
        with self._mutex:
            if not self.is_revoked:
                function()


class Handle:
    """The base class of the application's view of a pooled connection, which is valid for one transaction.

    A subclass also derives from the driver's class, shares the state of the connection, and passes each statement
    through its guard. Cursors refer to the handle, so they are revoked with it.
    """

    __slots__ = ("_guard",)

    def __init__(self, guard: Guard[Any], connection: object) -> None:
        self._guard = guard
        self.__dict__ = connection.__dict__  # type: ignore[misc]

    def __del__(self, *_: Any) -> None:
        """Replaces the driver's finalizer, which would close the connection."""

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if error:
            self._guard.fail(error)

    def commit(self) -> None:
        raise misuse("cannot commit a connection that belongs to Vow", "remove the call; Vow ends the transaction")

    def rollback(self) -> None:
        error = misuse("cannot roll back or close a connection that belongs to Vow", "raise an exception instead")
        self._guard.fail(error)
        raise error

    close = rollback


class Link(ABC, Generic[C]):
    """A connection with the statements of docs/internals/participant-sql.md.

    A subclass for each database has the statements, and its subclasses execute them with a driver. All methods block,
    also with an asynchronous driver. Those that set up the connection, or begin, check or end a transaction, raise
    vow.Error. The others raise the driver's errors.
    """

    DIALECT: ClassVar[Dialect]
    DRIVER_ERROR: ClassVar[tuple[type[Exception], ...]]
    HANDLE: ClassVar[type[Handle]]  # only for the drivers that have a pool in the SDK
    IS_ASYNC: ClassVar[bool] = False
    MOVE_SAVEPOINT: ClassVar[str] = "release savepoint {0}; savepoint {0}"
    NOW: ClassVar[str]
    LIST_TABLES: ClassVar[str]  # returns the plain and the quoted name of each of the application's tables
    CAN_READ_MARKERS: ClassVar[str]  # of a server: returns a row if vow_xa exists and the user may read it
    FROM_DUAL: ClassVar[str] = ""
    ON_CONFLICT: ClassVar[str] = "on conflict do nothing"
    RAISE_BOUND: ClassVar[str] = (
        "insert into {table} as e values ({scope}, {cutoff}) "
        "on conflict (scope) do update set deadline = excluded.deadline where e.deadline < excluded.deadline"
    )
    DELETE_BATCH: ClassVar[str] = "delete from {rows}"
    IS_SERVER: ClassVar[bool] = True
    HAS_LOCAL_SETTINGS: ClassVar[bool] = False
    run: Runner  # of an asynchronous driver: runs a coroutine on the connection's event loop
    loop: AbstractEventLoop | None = None  # that loop, if it is the application's
    cursor_source: Any  # of a borrowed connection: the object from which its library creates cursors

    def __init__(self, connection: C, options: LinkOptions) -> None:
        self.connection = connection
        self.options = options
        self.facts: dict[str, Any] = {}  # found by inspect(); they last as long as the connection
        self.generation = 0
        self.timed_out = False
        self.busy_since = math.inf  # the start of the application's running statement
        self.on_slow: Callable[[], object] | None = None  # called once on a thread, if that statement takes long
        self._mutex = threading.RLock()  # guards the members below
        self._deadline = math.inf
        # Duplicate the descriptor. The driver can close its own at any time, after which the number may
        # belong to another connection.
        self._socket = socket.socket(fileno=socket.dup(self.fileno())) if self.IS_SERVER else None

    @property
    def _driver(self) -> Any:
        """The connection, for the methods that several drivers have."""
        return self.connection

    @property
    def without_xa(self) -> str:
        """The product's name, if it does not support xa."""
        return str(self.facts.get("without_xa", ""))

    def set_up(self, is_control: bool, require_writable: bool) -> None:
        """Configures a new connection of the SDK."""
        if self._socket:
            with contextlib.suppress(OSError):  # a Unix socket has no TCP options
                self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
                for name, value in _TCP_OPTIONS.items():
                    if hasattr(socket, name):
                        self._socket.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)

        try:
            self.adopt()
            if require_writable:
                self.check_writable()
            self.inspect()
            self.configure(is_control)
        except self.DRIVER_ERROR as error:
            raise self.connect_error(error) from error

    def set_timeout(self, seconds: float) -> None:
        """Replaces the deadline at which the socket is shut down."""
        with self._mutex:
            self._deadline = time.monotonic() + seconds

    def enforce_deadline(self) -> None:
        with self._mutex:
            if time.monotonic() >= self._deadline:
                self.timed_out = True
                self.shut_down()

    def shut_down(self) -> None:
        """Fails the running request from any thread. A cancellation would end the server's wait for its standby."""
        with self._mutex, contextlib.suppress(OSError):
            if self._socket:
                self._socket.shutdown(socket.SHUT_RDWR)

    def is_reusable(self) -> bool:
        return not self.timed_out

    def close(self) -> None:
        with contextlib.suppress(Exception):
            self.close_driver()
        self.detach()

    def detach(self) -> None:
        """Stops watching the connection, and leaves it open."""
        with self._mutex:
            if self._socket:
                self._socket.close()

    def disown(self) -> None:
        """Drops the descriptors of a forked child, which would keep the transactions of a dead parent open."""
        self._mutex = threading.RLock()
        if self._socket:
            self._socket.close()
            with open(os.devnull, "rb") as nothing, contextlib.suppress(Exception):
                os.dup2(nothing.fileno(), self.fileno(), inheritable=False)

    @classmethod
    @abstractmethod
    def connect_error(cls, error: Exception) -> Error: ...

    @classmethod
    @abstractmethod
    def exhausted_error(cls, resource: str, size: int, timeout: float) -> Error:
        """Returns the error for a pool of the SDK that has no free connection."""

    @classmethod
    @abstractmethod
    def classify(cls, error: BaseException) -> Fault | None:
        """Returns the kind of a transient error of the driver, or None for any other error."""

    @abstractmethod
    def is_application_error(self, error: BaseException) -> bool:
        """Returns true if the application's work has caused this error of a prepare or commit."""

    @abstractmethod
    def is_missing_table(self, error: Exception) -> bool: ...

    @abstractmethod
    def translate(self, error: Exception, operation: str, branch: str | None = None) -> Error:
        """Returns the error for a failed statement of the SDK. `branch` is set in a local transaction."""

    def execute(self, sql: str, parameters: Sequence[object] = ()) -> Result:
        """Executes a statement. A driver that cannot return both rows and a count overrides the next two instead."""
        raise NotImplementedError

    def query(self, sql: str, *parameters: object) -> Sequence[Sequence[Any]]:
        return self.execute(sql, parameters).rows

    def write(self, sql: str, *parameters: object) -> bool:
        """Returns true if the statement has inserted or changed a row."""
        return self.execute(sql, parameters).affected > 0

    @abstractmethod
    def find_table(self, name: str) -> str | None:
        """Returns the qualified name of the table, if it exists."""

    @abstractmethod
    def create_table(self, name: str) -> None: ...

    @abstractmethod
    def begin_local(self, branch: str) -> None: ...

    @abstractmethod
    def check_local(self, branch: str) -> None:
        """Raises an error if the local transaction has failed or ended."""

    @abstractmethod
    def commit_local(self, branch: str) -> None: ...

    @abstractmethod
    def roll_back(self, preparation: Preparation | None) -> None:
        """Rolls back the unprepared branch, or else the local transaction."""

    def close_driver(self) -> None:
        self._driver.close()

    def adopt(self) -> None:
        """Makes the connection fit for the SDK's transactions."""

    def restore(self) -> None:
        """Reverts adopt(), for a connection that returns to the application."""

    def inspect(self) -> None:
        """Sets `facts`."""

    def configure(self, is_control: bool) -> None:
        """Sets the permanent settings of a connection that the SDK owns."""

    def check_settings(self) -> None:
        """Raises an error if the server's settings are unsuitable."""

    def check_xa_settings(self) -> None:
        """Raises Misuse if the server's settings rule out xa branches, although they suit all other work."""

    def check_tables(self) -> None:
        """Raises an error if an existing table of the SDK is unsuitable."""

    def send(self, sql: str) -> None:
        """Executes a statement that has no parameters and no result."""
        self.query(sql)

    def is_aborted(self, error: BaseException) -> bool:
        """Returns true if the server has rejected a statement because an earlier one has failed the transaction."""
        return False

    def must_retry(self, error: BaseException, sql: Sql) -> bool:
        """Returns true if the server would let the transaction commit without the statement that failed transiently."""
        return False

    def read_settings(self, names: Sequence[str]) -> dict[str, str]:
        """Returns the value of each setting as a literal. Requires HAS_LOCAL_SETTINGS."""
        raise NotImplementedError

    def commits_implicitly(self, sql: Sql) -> bool:
        """Returns true for a statement before which the server commits a local transaction."""
        return False

    def waits_for_own_branch(self, control: Link[C], preparation: Preparation) -> bool:
        """Returns true if this connection waits for a lock of another prepared branch of the same transaction."""
        return False

    def raise_fence(self, table: str, name: str, token: int) -> bool:
        """Returns false if the token is stale."""
        update = "do update set token = excluded.token where vow_fence.token <= excluded.token"
        return self.write(f"insert into {table} (name, token) values (%s, {token}) on conflict (name) {update}", name)

    def add_to_outbox(self, table: str, message: Message, headers: str | None, xid: str | None) -> None:
        """Inserts the message with its encoded headers, whatever the character set of the connection."""
        raise NotImplementedError

    @abstractmethod
    def add_to_inbox(self, table: str, consumer: str, message_id: str) -> bool:
        """Returns false for a duplicate. A server updates its row, so that the commit waits for the standbys."""

    def fileno(self) -> int:
        return int(self._driver.fileno())

    def check_writable(self) -> None:
        """Raises an error of the kind "read_only" unless the server accepts writes."""

    def identify(self, table: str, resource: str, cluster_id: int) -> dict[str, Any]:
        """Returns `found` and the role for a check of the database. `table` is the name of vow_branch."""
        raise NotImplementedError

    def begin(self, preparation: Preparation, time_left: float) -> None:
        raise NotImplementedError

    def list_hidden_effects(self, preparation: Preparation) -> list[str]:
        """Returns the objects through which a read can have an effect, and "" if the branch is known to have one."""
        raise NotImplementedError

    def keep_call(self, preparation: Preparation) -> None:
        """Releases the savepoint of a request on a shared branch. Fails if the request has failed the transaction."""
        self.send("release savepoint vow_call")

    def prepare(self, preparation: Preparation, table: str, key: str) -> None:
        """Inserts the marker with the key, and prepares the branch."""
        raise NotImplementedError

    def finish(self, preparation: Preparation, action: str) -> bool:
        """Commits or rolls back a prepared branch. Returns false if only the probe can tell its outcome."""
        raise fail("xa_unsupported", preparation, self.without_xa)

    def probe(self, table: str, key: str) -> int:
        """Changes the marker, or inserts one with the nonce 0, and returns its nonce."""
        raise NotImplementedError

    def phase_two_error(self, error: Exception, preparation: Preparation, action: str) -> Error:
        raise NotImplementedError

    def list_prepared(self) -> list[tuple[str, int | None]]:
        """Returns the names of the prepared branches, with their ages in milliseconds if the server knows them."""
        return []

    @abstractmethod
    def begin_snapshot(self) -> None:
        """Prepares a read-only transaction, without taking its snapshot."""

    @abstractmethod
    def open_snapshot(self) -> bool:
        """Takes the snapshot. Returns false if the server is a standby or read-only."""

    def lacks_standby(self) -> bool:
        """Returns true if the server's commits must wait for a synchronous standby, and none is connected."""
        return False

    def mark_snapshot(self) -> None:
        """Leaves a mark that ends with the transaction."""
        self.send("SAVEPOINT vow_snapshot")

    def check_snapshot(self) -> None:
        """Raises the driver's error if the mark is gone."""
        self.send("RELEASE SAVEPOINT vow_snapshot")

    def bypasses_snapshot(self, statement: object) -> bool:
        """Returns true for SQL that the server accepts in a snapshot, but executes on the latest rows."""
        return False

    def find_prepared(self, branches: Sequence[SeataBranch]) -> list[SeataBranch]:
        """Returns those of the branches that the server lists as prepared."""
        return []
