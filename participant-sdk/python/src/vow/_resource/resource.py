"""The operations that all databases share. vow.Database is their public face."""

from __future__ import annotations

import asyncio
import contextlib
import threading
import time
import warnings
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING, Any, Generic, TypeVar, cast

from .._drivers.bridge import Suspend, TaskMutex, wait_for
from .._drivers.link import REQUEST_TIMEOUT, C, Fault, Link
from .._errors import Error, fail, misuse, transaction_finished
from .._names import Preparation, checked_name
from .._threads import Workers
from .._transaction import CURRENT, LOCAL, Attempt, current_attempt, reject_in_local, without_transaction
from .barrier import Action, Rows, finish_action
from .markers import Markers
from .messages import Messages
from .pools import Borrow, BorrowedPool, Pool, Pools
from .work import BranchWork, LocalWork, Work

if TYPE_CHECKING:
    from .._client import Client

T = TypeVar("T")
_MIN_RETENTION = 60
_ASYNC_THREADS = 64
_SQLITE_TABLES = ("vow_branch", "vow_fence", "vow_inbox")


def _new_workers() -> dict[str, Workers]:
    """Returns the threads that block on behalf of asyncio tasks. A begin can wait for the other two, so all differ."""
    return {name: Workers(name, _ASYNC_THREADS) for name in ("begin", "setup", "commit")}


class Resource(Generic[C]):
    """A database of a client. It connects on first use.

    `connect` opens a connection for the SDK. An adapter also passes `borrow`, which takes one of the application's
    connections; `unwrap`, which returns the driver's error inside one of its library; and, if it is asynchronous,
    `suspend`.
    """

    markers: Markers  # set by open(), as is `without_xa`
    without_xa = ""

    def __init__(
        self,
        client: Client,
        name: str,
        link_type: type[Link[C]],
        connect: Callable[[], Link[C]],
        max_connections: int = 16,
        pool_timeout: float = 5,
        *,
        retention: float,
        borrow: Borrow[C] | None = None,
        unwrap: Callable[[BaseException], BaseException] = lambda error: error,
        suspend: Suspend | None = None,
    ) -> None:
        if retention < _MIN_RETENTION:
            raise misuse(f"the retention of {name} is below {_MIN_RETENTION} s", "raise the option retention")

        self.client = client
        self.name = checked_name("resource", name)
        self.retention_ms = int(retention * 1000)
        self.link_type = link_type
        self.connect = connect
        self.pool_timeout = pool_timeout
        self.is_borrowed = borrow is not None
        self.on_failover: Callable[[], None] = lambda: None
        self.actions: dict[str, Action[Any]] = {}
        self.tables: dict[str, str] = {}
        self.rows = Rows(self)
        self.messages = Messages(self)
        self.workers = _new_workers()

        self._new_pools: Callable[[], Pools[C]] = lambda: Pools(self, max_connections, borrow)
        self.unwrap = unwrap
        self._suspend = suspend
        self._first_seen: dict[str, float] = {}
        self._inherited: list[Pools[C]] = []
        self._mutex = threading.Lock()  # held by open()
        self._checked: Pools[C] | None = None  # the pools for which open() has succeeded

        self.pools = self._new_pools()
        client.registry.add(client.registry.databases, name, self)

    @property
    def is_open(self) -> bool:
        return self._checked is self.pools and not self.pools.closed.is_set()

    def open(self) -> None:
        """Checks the settings, and creates the tables. Idempotent. Also reverts close()."""
        if self.is_open and not self.rows.lacks_id:
            return

        with self._mutex, without_transaction():
            if self.pools.closed.is_set():
                self.pools = self._new_pools()

            pools = self.pools
            if self._checked is not pools:
                self._inspect()
                self._create_tables()
                self._checked = pools
            if self.rows.lacks_id:
                self.rows.ensure_table_id()

    def _inspect(self) -> None:
        """Checks the settings. At first use, a read-only server is a misconfiguration."""
        link = self.pools.open(is_control=True, require_writable=False)
        try:
            link.set_timeout(REQUEST_TIMEOUT)
            link.check_settings()
            self.without_xa = link.without_xa
        except link.DRIVER_ERROR as error:
            raise link.translate(error, "checking the settings") from error
        finally:
            self.pools.discard(link)

    def _create_tables(self) -> None:
        # Look the tables up again after close(), because a test may have created a new database.
        self.tables = {}
        self.rows.has_id = False
        self.markers = Markers(self)

        if not self.link_type.IS_SERVER:  # a later creation would need a second connection
            for table in _SQLITE_TABLES:
                self.table(table)

    def close(self) -> None:
        self.pools.close()
        for workers in self.workers.values():
            workers.close()

    def restart_in_child(self) -> None:
        LOCAL.set(())
        self._mutex = threading.Lock()
        self.workers = _new_workers()
        self.pools.disown()
        self._inherited.append(self.pools)  # keeps the drivers' finalizers from running
        self.pools = self._new_pools()

    def new_mutex(self) -> AbstractContextManager[object]:
        """Returns a reentrant mutex for the callers of this database."""
        return TaskMutex(self._suspend) if self._suspend else threading.RLock()

    def query(self, operation: str, sql: str) -> Sequence[Sequence[Any]]:
        return self.pools.control.run(operation, lambda link: link.query(sql))

    def look_up_table(self, name: str) -> str | None:
        """Returns the qualified name of the table, if it exists now."""
        return self.pools.control.run(f"finding {name}", lambda link: link.find_table(name))

    def find_table(self, name: str) -> str | None:
        """Returns the qualified name of the table, if it has existed at any call."""
        if name not in self.tables and (found := self.look_up_table(name)):
            self.tables[name] = found
        return self.tables.get(name)

    def table(self, name: str) -> str:
        """Returns the qualified name of the table, which is created if necessary."""
        if not self.find_table(name):
            self.pools.control.run(f"creating {name}", lambda link: link.create_table(name))
        return self.find_table(name) or name

    def find_work(self) -> Work[C] | None:
        """Returns the work that work() would return, if it exists. Does not block."""
        if local := self.find_local():
            return local
        attempt = CURRENT.get()
        return attempt.find(self) if attempt and not LOCAL.get() else None

    def find_local(self) -> Work[C] | None:
        for work in reversed(LOCAL.get()):
            if work.resource is self:
                if work.closed:
                    raise transaction_finished(self.name)
                return cast("Work[C]", work)
        return None

    def work(self) -> Work[C]:
        """Returns the innermost local transaction of this database, or else the current transaction's xa branch."""
        if asyncio._get_running_loop() and not self._suspend:
            remedy = "use a `def` endpoint, asyncio.to_thread() or an asynchronous driver"
            message = f"{self.name} blocks the event loop, which stalls under load; {remedy}"
            warnings.warn(message, RuntimeWarning, stacklevel=3)

        if local := self.find_local():
            return local
        reject_in_local(f"work on {self.name}")

        attempt = current_attempt()
        work = attempt.find(self) or self.without_stalling(lambda: self._enlist(attempt))
        work.open()
        return work

    def without_stalling(self, function: Callable[[], T]) -> T:
        """Calls a blocking function. With an asynchronous driver, the caller's event loop keeps running."""
        if self._suspend and asyncio._get_running_loop():
            return wait_for(self.workers["setup"].call(function), self._suspend)
        return function()

    def _enlist(self, attempt: Attempt) -> Work[C]:
        try:
            self.check_client(attempt)
            self.open()
            if self.without_xa:
                raise fail("xa_unsupported", self.name, self.without_xa)
        except Error as error:
            if error.retryable:
                attempt.record_transient(error)
            else:
                attempt.fail(error)
            raise
        return attempt.enlist(self, lambda preparation: BranchWork(self, attempt, preparation))

    def check_client(self, attempt: Attempt) -> None:
        if attempt.runtime.registry is not self.client.registry:
            raise misuse(f"{self.name} belongs to another client than the transaction", "use one client in a process")

    @contextlib.contextmanager
    def local(self, branch: str, is_confirmation: bool = False) -> Iterator[LocalWork[C]]:
        """Runs the block in a local transaction."""
        self.open()
        pool: Pool[C] | BorrowedPool[C] = self.pools.confirmations if is_confirmation else self.pools.work
        work = LocalWork(self, pool, branch)
        work.attempt = CURRENT.get()
        work.open()
        previous = LOCAL.get()

        try:
            LOCAL.set((*previous, work))
            yield work
            work.commit()
        except BaseException as error:
            work.roll_back(None, error)
            if transient := self.as_transient(self.name, error):
                raise transient from error
            raise
        finally:
            LOCAL.set(previous)

        for callback in work.callbacks:
            callback.run()

    def classify(self, error: BaseException) -> Fault | None:
        return self.link_type.classify(self.unwrap(error))

    def as_transient(self, name: str, error: BaseException) -> Error | None:
        """Returns VOW-5023 for a transient error of the driver, which a library may have wrapped."""
        if not self.classify(error):
            return None

        transient = fail("transient", name, self.unwrap(error))
        transient.__cause__ = error
        return transient

    def finish(self, preparation: Preparation, action: str, may_probe: bool = True) -> bool:
        """Commits or rolls back a prepared branch. Idempotent. Returns false if a probe is needed but not allowed."""
        if preparation.is_barrier:
            finish_action(self, preparation, action)
            return True

        self.open()
        is_proven = self.pools.control.run(action, lambda link: link.finish(preparation, action))
        if is_proven:
            return True

        # Probe the marker, because only it can show the outcome (proof by update).
        if may_probe:
            self.pools.control.run(action, lambda link: self.markers.verify(link, preparation, action))
        return may_probe

    def list_open(self, cluster_id: int) -> list[tuple[str, int, bool]]:
        """Returns the name and age of each prepared branch, and whether this process can finish it."""
        prepared = self.pools.control.run("listing the prepared branches", lambda link: link.list_prepared())

        # If the database reports no age, it counts from the first scan that saw the branch.
        now = time.monotonic()
        self._first_seen = {name: self._first_seen.get(name, now) for name, _ in prepared}
        branches = []
        for name, age_ms in prepared:
            if age_ms is None:
                age_ms = round((now - self._first_seen[name]) * 1000)
            branches.append((name, age_ms, not self.without_xa))

        return branches + self.rows.list_open(cluster_id)
