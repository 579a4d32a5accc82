"""A database transaction on a pooled connection, from its begin until it is prepared, committed or rolled back."""

from __future__ import annotations

import contextlib
import math
import threading
import time
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Generic, Protocol, TypeVar, cast

from ._errors import fail
from ._link import REQUEST_TIMEOUT, C, Link
from ._names import Preparation
from ._pools import Pool
from ._transaction import flush_all

if TYPE_CHECKING:
    from ._database import Database

T = TypeVar("T")


class Attachment(Protocol):
    """An object, such as an ORM session, that buffers changes for a database transaction."""

    def flush_changes(self) -> bool: ...
    def detach(self) -> None: ...


class Work(Generic[C]):
    """An xa branch or a local transaction."""

    def __init__(self, database: Database[C], pool: Pool[C], link: Link[C], branch: str) -> None:
        self.database = database
        self.pool = pool
        self.link = link
        self.branch = branch
        self.failure: BaseException | None = None  # prevents the commit even if the application catches it
        self.attachments: dict[object, Attachment] = {}
        self.deadline = math.inf
        self.has_written = False  # by a statement of the SDK
        self.revoked = False
        self.closed = False
        self._mutex = threading.RLock()  # held during a statement of the application
        self.handle = cast(C, link.HANDLE(self))

    def guarded(self, statement: Callable[..., T], *arguments: object, **options: object) -> T:
        """Executes a statement of the application, unless its handle is revoked."""
        with self._mutex:
            if self.revoked:
                if self.failure and not self.closed:
                    raise self.failure
                raise fail("transaction_finished", "a connection")

            self._check_deadline()
            try:
                return statement(*arguments, **options)
            except self.link.DRIVER_ERROR:
                if self.link.timed_out:
                    self._check_deadline()
                raise

    def _check_deadline(self) -> None:
        if time.monotonic() >= self.deadline:
            raise fail("deadline_passed", self.database.name, "continue")

    def revoke(self) -> None:
        """Waits for the application's running statement, and rejects later ones, such as those of a stray thread."""
        with self._mutex:
            self.revoked = True

    def query(self, sql: str, *parameters: object) -> Sequence[Sequence[Any]]:
        return self._translated(self.link.query, sql, parameters)

    def write(self, sql: str, *parameters: object) -> bool:
        changed = self._translated(self.link.write, sql, parameters)
        self.has_written |= changed
        return changed

    def _translated(self, method: Callable[..., T], sql: str, parameters: tuple[object, ...]) -> T:
        self.link.set_timeout(REQUEST_TIMEOUT + self.link.lock_timeout)
        try:
            return method(sql, *parameters)
        except self.link.DRIVER_ERROR as error:
            raise self.link.translate(error, "accessing vow_branch", self.branch) from error

    def call(self, callback: Callable[..., T], *arguments: object) -> T:
        """Runs the application's callback in the local transaction."""
        self.link.set_timeout(math.inf)  # the monitor ends a callback that waits for a failed server
        result = callback(self.handle, *arguments)
        self.check()
        return result

    def flush(self) -> bool:
        """Returns true if there were buffered changes."""
        if self.failure:
            raise self.failure
        changed = False
        for attachment in list(self.attachments.values()):
            changed |= attachment.flush_changes()
        return changed

    def check(self) -> None:
        if not self.revoked:
            flush_all(self.flush)
            self.revoke()
            self.link.check_local(self.branch)

    def commit(self) -> None:
        """Commits the local transaction, and gives up the connection."""
        if self.pool.pools.inherited:
            raise fail("used_after_fork")
        self.check()

        with self.pool.pools.throttle.admit(self.link, self.has_written):
            self.link.set_timeout(REQUEST_TIMEOUT)
            self.link.commit_local(self.branch)
        self.close(reuse=True)

    def prepare(self, preparation: Preparation) -> None:
        """Prepares the branch, and gives up the connection. After a failure, the branch is left to recovery."""
        prepared = False
        try:
            self._check_deadline()  # slow work must not count as a failure of the database
            with self.pool.pools.throttle.admit(self.link):
                self._check_deadline()
                self.database._markers.prepare(self.link, preparation)
            prepared = True
        finally:
            self.close(reuse=prepared)

    def roll_back(self, preparation: Preparation | None, cause: BaseException) -> None:
        """Gives up the connection. It is reused only after a successful rollback; otherwise closing it rolls back."""
        is_read_only = self.link.classify(cause.__cause__ or cause) == "read_only"
        clean = False

        try:
            self.revoke()
            if isinstance(cause, Exception) and not is_read_only and not self.pool.pools.inherited:
                self.link.set_timeout(REQUEST_TIMEOUT)
                with contextlib.suppress(Exception):
                    self.link.roll_back(preparation)
                    clean = True
        finally:
            self.close(reuse=clean)

    def close(self, reuse: bool) -> None:
        """Returns the connection to the pool, or closes it, which rolls back unprepared work."""
        if not self.closed:
            self.closed = True
            for attachment in self.attachments.values():
                with contextlib.suppress(Exception):
                    attachment.detach()
            self.pool.release(self.link, reuse)
