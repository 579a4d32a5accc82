"""The interface of a database driver, and the pool of its connections."""

from __future__ import annotations

import contextlib
import os
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, ClassVar, Generic, Literal, TypeVar

from ._errors import Error, fail, misuse
from ._names import Preparation

if TYPE_CHECKING:
    from ._database import Work

C = TypeVar("C")
T = TypeVar("T")
Fault = Literal["lost", "lock_timeout", "conflict"]


class Handle:
    """The base class of the application's view of a pooled connection, which is valid for one transaction.

    A subclass also derives from the driver's class, shares the state of the connection, and passes each statement
    through Work.guarded(). Cursors refer to the handle, so they are revoked with it.
    """

    __slots__ = ("_work",)

    def __init__(self, work: Work[Any]) -> None:
        self._work = work
        self.__dict__ = work.link.connection.__dict__  # type: ignore[misc]

    def __del__(self, *_: Any) -> None:
        """Replaces the driver's finalizer, which would close the connection."""

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        self._work.failure = self._work.failure or error

    def commit(self) -> None:
        raise misuse("cannot commit a connection that belongs to Vow", "remove the call; Vow commits at the end")

    def rollback(self) -> None:
        error = misuse("cannot roll back or close a connection that belongs to Vow", "raise an exception instead")
        self._work.failure = self._work.failure or error
        raise error

    close = rollback


class Link(ABC, Generic[C]):
    """A connection with the statements of docs/participant-sql.md.

    query(), write() and the methods for tables raise the driver's errors. The others raise vow.Error.
    """

    DRIVER_ERROR: ClassVar[type[Exception]]
    HANDLE: ClassVar[type[Handle]]
    NOW: ClassVar[str]
    ADD_SUFFIX: ClassVar[str] = "where {condition} on conflict do nothing"
    FOR_UPDATE: ClassVar[str] = "for update"
    RETENTION_MS: ClassVar[int] = 3_600_000
    connection: C
    without_xa = ""  # the product's name, if it does not support xa

    @staticmethod
    @abstractmethod
    def classify(error: BaseException) -> Fault | None:
        """Returns the kind of a transient error of the driver, or None for any other error."""

    @abstractmethod
    def translate(self, error: Exception, operation: str, branch: str | None = None) -> Error:
        """Returns the error for a failed statement of the SDK. `branch` is set in a local transaction."""

    @abstractmethod
    def query(self, sql: str, *parameters: object) -> Sequence[Sequence[Any]]: ...

    @abstractmethod
    def write(self, sql: str, *parameters: object) -> bool:
        """Returns true if the statement has inserted or changed a row."""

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

    @abstractmethod
    def close(self) -> None: ...

    def fileno(self) -> int | None:
        return None

    def raise_fence(self, table: str, name: str, token: int) -> bool:
        """Returns false if the token is stale."""
        update = "do update set token = excluded.token where vow_fence.token <= excluded.token"
        return self.write(f"insert into {table} (name, token) values (%s, {token}) on conflict (name) {update}", name)

    def begin(self, xid: str, branch: str, time_left: float, is_service: bool) -> Preparation:
        raise NotImplementedError

    def prepare(self, preparation: Preparation) -> None:
        raise NotImplementedError

    def finish(self, preparation: Preparation, action: str, is_owner: bool = False) -> None:
        raise fail("xa_unsupported", preparation, self.without_xa)

    def list_prepared(self) -> list[tuple[str, int | None]]:
        """Returns the names of the prepared branches, with their ages in milliseconds if the server knows them."""
        return []


class Pool(Generic[C]):
    """At most `size` connections, which are opened on demand."""

    def __init__(self, connect: Callable[[], Link[C]], size: int, timeout: float, exhausted: Callable[[], Error]):
        self._connect = connect
        self._timeout = timeout
        self._exhausted = exhausted
        self._slots = threading.Semaphore(size)
        self._idle: list[Link[C]] = []
        self._open: set[Link[C]] = set()
        self.closed = False
        self.inherited = False

    def acquire(self, begin: Callable[[Link[C]], T]) -> tuple[Link[C], T]:
        """Returns a connection and the result of `begin`, which is repeated if an idle connection is dead."""
        if not self._slots.acquire(timeout=self._timeout):
            raise self._exhausted()
        try:
            while True:
                try:
                    link, was_idle = self._idle.pop(), True
                except IndexError:
                    was_idle = False
                if not was_idle:
                    self._open.add(link := self._connect())
                try:
                    return link, begin(link)
                except BaseException as error:
                    self._discard(link)
                    if not was_idle or link.classify(error.__cause__ or error) != "lost":
                        raise
        except BaseException:
            self._slots.release()
            raise

    def release(self, link: Link[C], reuse: bool) -> None:
        if self.inherited:
            return
        if reuse and not self.closed:
            self._idle.append(link)
        else:
            self._discard(link)
        self._slots.release()

    def run(self, operation: str, function: Callable[[Link[C]], T]) -> T:
        """Calls an idempotent function outside any transaction."""

        def translated(link: Link[C]) -> T:
            try:
                return function(link)
            except link.DRIVER_ERROR as error:
                raise link.translate(error, operation) from error

        link, result = self.acquire(translated)
        self.release(link, reuse=True)
        return result

    def close(self) -> None:
        self.closed = True
        with contextlib.suppress(IndexError):
            while True:
                self._discard(self._idle.pop())

    def disown(self) -> None:
        """Detaches a forked child from its parent's connections, without ending them.

        The descriptors are redirected, because copies in the child would keep the transactions of a dead parent open.
        """
        self.inherited = True
        with open(os.devnull, "rb") as nothing:
            for link in self._open:
                with contextlib.suppress(Exception):
                    if (descriptor := link.fileno()) is not None:
                        os.dup2(nothing.fileno(), descriptor, inheritable=False)

    def _discard(self, link: Link[C]) -> None:
        self._open.discard(link)
        with contextlib.suppress(Exception):
            link.close()
