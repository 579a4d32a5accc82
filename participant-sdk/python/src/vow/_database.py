"""The operations that all databases share: xa branches, local transactions, fences, tcc actions and saga steps."""

from __future__ import annotations

import asyncio
import contextlib
import math
import time
import warnings
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Generic, TypeVar, cast

from ._barrier import Action, DatabaseStep, Rows, finish_action
from ._errors import Error, fail, misuse
from ._link import REQUEST_TIMEOUT, C, Link
from ._locks import Lock
from ._markers import Markers
from ._names import MAX_LOCK_NAME_BYTES, Preparation, checked_name
from ._pools import Pool, Pools
from ._transaction import LOCAL, Attempt, current_attempt
from ._work import Work

if TYPE_CHECKING:
    from ._client import Client

T = TypeVar("T")
F = TypeVar("F", bound=Callable[..., Any])
_DEADLINE_GRACE = 0.5  # lets a prepare that began just before the deadline finish


class Database(Generic[C]):
    """The base class of Postgres, MySQL and SQLite. All processes that use a database must give it the same name."""

    _link_type: type[Link[C]]

    def __init__(
        self, client: Client, name: str, connect: Callable[[], Link[C]], max_connections: int, pool_timeout: float
    ) -> None:
        self.name = checked_name("resource", name)
        self._client = client
        self._connect = connect
        self._max_connections = max_connections
        self._pool_timeout = pool_timeout
        self._actions: dict[str, Action[Any]] = {}
        self._tables: dict[str, str] = {}
        self._first_seen: dict[str, float] = {}
        self._inherited: list[Pools[C]] = []
        self._rows = Rows(self)
        self._pools = Pools(self, max_connections)

        try:
            self._without_xa = self._inspect()
            self._markers = Markers(self)
            self._prepare_tables()
            client._register(client._registry.databases, name, self)
        except BaseException:
            self._close()
            raise

    def connection(self) -> C:
        """Returns the connection of the current transaction's xa branch, which begins with the first call.

        In a local transaction or a callback of this database, returns the connection of that instead. The connection
        and its cursors raise Misuse after their transaction has ended.
        """
        return self._work().handle

    @contextlib.contextmanager
    def local(self) -> Iterator[C]:
        """Runs the block in an ordinary transaction of this database, which does not involve the coordinator."""
        with self._local("(local)", self._pools.work) as work:
            work.link.set_timeout(math.inf)
            yield work.handle

    def fence(self, lock: Lock | tuple[str, int]) -> None:
        """Raises LockLost if a later holder of the lock has written, and otherwise blocks it until the commit.

        `lock` may also be a name and a token from another process. Call this method before the first read.
        """
        work = self._work()
        name, token = (lock.name, lock.token) if isinstance(lock, Lock) else lock

        # work.failure prevents the commit even if the application catches the error.
        try:
            if isinstance(lock, Lock) and not lock.held:
                raise fail("lock_is_lost", name, "it was released or revoked, or its lease has expired")

            table = self._table("vow_fence")
            checked_name("lock", name, MAX_LOCK_NAME_BYTES)
            is_latest = work.guarded(work.link.raise_fence, table, name, int(token))
            if not is_latest:
                raise fail("lock_is_lost", name, f"{self.name} has seen a later token than {token}")
            work.has_written = True
        except work.link.DRIVER_ERROR as error:
            if work.link.classify(error):
                work.failure = fail("row_held", f"the fence of '{name}'", self.name, error)
            else:
                work.failure = work.link.translate(error, "checking the fence")
            raise work.failure from error
        except BaseException as error:
            work.failure = error
            raise

    def tcc(
        self,
        name: str,
        try_: Callable[[C, Any], T],
        confirm: Callable[[C, Any], object] | None = None,
        cancel: Callable[[C, Any], object] | None = None,
    ) -> Callable[[Any], T]:
        """Registers a TCC action, and returns a function that tries it in the current transaction.

        Each callback receives a connection and the JSON payload, and takes effect once. Changes of `try_` to the
        payload reach the other callbacks, and its result is returned to the caller.
        """
        action = Action(self, checked_name("action", name), try_, confirm, cancel)
        self._rows.ensure_table_id()
        if self._actions.setdefault(name, action) is not action:
            raise misuse(f"the action '{name}' is already registered", "use each name once in a resource")
        return action

    def step(self, name: str, *, compensate: Callable[[C, Any, Any], object] | None = None) -> Callable[[F], F]:
        """Registers `function(connection, input)` as the saga step "<resource>/<name>", which takes effect once.

        The function returns its JSON output, or raises Refused. `compensate` also receives that output.
        """

        def register(function: F) -> F:
            step = DatabaseStep(self, name, function, compensate)
            self._rows.ensure_table_id()
            self._client._register(self._client._registry.steps, step.name, step)
            return function

        return register

    def _inspect(self) -> str:
        """Checks the settings, and returns `Link.without_xa`. At startup, a read-only server is a misconfiguration."""
        link = self._pools.open(is_control=True, require_writable=False)
        try:
            link.set_timeout(REQUEST_TIMEOUT)
            self._check(link)
            return link.without_xa
        except link.DRIVER_ERROR as error:
            raise link.translate(error, "checking the settings") from error
        finally:
            self._pools.discard(link)

    def _check(self, link: Link[C]) -> None:
        """Raises an error for unsuitable settings."""

    def _prepare_tables(self) -> None:
        """Creates the tables that the database needs from the start."""

    def _exhausted(self, size: int) -> Error:
        raise NotImplementedError

    def _restart_in_child(self) -> None:
        LOCAL.set(())
        self._pools.disown()
        self._inherited.append(self._pools)  # keeps the drivers' finalizers from running
        self._pools = Pools(self, self._max_connections)

    def _close(self) -> None:
        self._pools.close()

    def _scan_after_failover(self) -> None:
        if runtime := self._client._started:
            runtime.scan_after_failover(self.name)

    def _query(self, operation: str, sql: str) -> Sequence[Sequence[Any]]:
        return self._pools.control.run(operation, lambda link: link.query(sql))

    def _find_table(self, name: str) -> str | None:
        if name not in self._tables:
            found = self._pools.control.run(f"finding {name}", lambda link: link.find_table(name))
            if found:
                self._tables[name] = found
        return self._tables.get(name)

    def _table(self, name: str) -> str:
        """Returns the qualified name of the table, which is created if necessary."""
        if not self._find_table(name):
            self._pools.control.run(f"creating {name}", lambda link: link.create_table(name))
        return self._find_table(name) or name

    def _work(self) -> Work[C]:
        """Returns the innermost local transaction of this database, or else the current transaction's xa branch."""
        if asyncio._get_running_loop():
            remedy = "use a `def` endpoint or asyncio.to_thread()"
            message = f"{self.name} blocks the event loop, which stalls under load; {remedy}"
            warnings.warn(message, RuntimeWarning, stacklevel=3)

        for work in reversed(LOCAL.get()):
            if work.database is self:
                if work.closed:
                    raise fail("transaction_finished", self.name)
                return cast("Work[C]", work)

        attempt = current_attempt()
        if self._without_xa:
            raise fail("xa_unsupported", self.name, self._without_xa)
        return attempt.enlist(self, lambda preparation: self._begin(attempt, preparation))

    def _begin(self, attempt: Attempt, preparation: Preparation) -> Work[C]:
        self._check_client(attempt)

        def begin(link: Link[C]) -> None:
            # The deadline also releases the locks of a transaction that hangs between its statements.
            link.set_timeout(attempt.time_left + _DEADLINE_GRACE)
            link.begin(preparation, attempt.time_left)

        link, _ = self._pools.work.acquire(begin)
        work = Work(self, self._pools.work, link, preparation.branch)
        work.deadline = attempt.deadline
        return work

    def _check_client(self, attempt: Attempt) -> None:
        if attempt.runtime.registry is not self._client._registry:
            raise misuse(f"{self.name} belongs to another client than the transaction", "use one client in a process")

    @contextlib.contextmanager
    def _local(self, branch: str, pool: Pool[C]) -> Iterator[Work[C]]:
        link, _ = pool.acquire(lambda link: link.begin_local(branch))
        work = Work(self, pool, link, branch)
        previous = LOCAL.get()

        try:
            LOCAL.set((*previous, work))
            yield work
            work.commit()
        except BaseException as error:
            work.roll_back(None, error)
            if transient := self._as_transient(self.name, error):
                raise transient from error
            raise
        finally:
            LOCAL.set(previous)

    def _as_transient(self, name: str, error: BaseException) -> Error | None:
        """Returns VOW-5023 for a transient error of the driver, which SQLAlchemy may have wrapped."""
        if not self._link_type.classify(getattr(error, "orig", None) or error):
            return None

        transient = fail("transient", name, error)
        transient.__cause__ = error
        return transient

    def _finish(self, preparation: Preparation, action: str, may_probe: bool = True) -> bool:
        """Commits or rolls back a prepared branch. Idempotent. Returns false if a probe is needed but not allowed."""
        if preparation.is_barrier:
            finish_action(self, preparation, action)
            return True

        is_proven = self._pools.control.run(action, lambda link: link.finish(preparation, action))
        if is_proven:
            return True

        # Probe the marker, because only it can show the outcome (proof by update).
        if may_probe:
            self._pools.control.run(action, lambda link: self._markers.verify(link, preparation, action))
        return may_probe

    def _list_open(self, cluster_id: int) -> list[tuple[str, int, bool]]:
        """Returns the name and age of each prepared branch, and whether this process can finish it."""
        prepared = self._pools.control.run("listing the prepared branches", lambda link: link.list_prepared())

        # If the database reports no age, it counts from the first scan that saw the branch.
        now = time.monotonic()
        self._first_seen = {name: self._first_seen.get(name, now) for name, _ in prepared}
        branches = []
        for name, age_ms in prepared:
            if age_ms is None:
                age_ms = round((now - self._first_seen[name]) * 1000)
            branches.append((name, age_ms, not self._without_xa))

        return branches + self._rows.list_open(cluster_id)
