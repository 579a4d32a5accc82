"""The operations that all databases share: xa branches, local transactions, fences, tcc actions and saga steps."""

from __future__ import annotations

import asyncio
import contextlib
import math
import os
import socket
import threading
import time
import warnings
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Generic, Protocol, TypeVar, cast

from ._barrier import Action, DatabaseStep, Rows, finish_action
from ._errors import Error, fail, misuse
from ._link import C, Link, Pool
from ._locks import Lock
from ._names import Preparation, branch_name, checked_name
from ._transaction import LOCAL, Branch, Participant, Transaction, current, flush_all

if TYPE_CHECKING:
    from ._client import Client

T = TypeVar("T")
F = TypeVar("F", bound=Callable[..., Any])
_CONTROL_CONNECTIONS = 4


class Attachment(Protocol):
    """An object, such as an ORM session, that buffers changes for a database transaction."""

    def flush_changes(self) -> bool: ...
    def detach(self) -> None: ...


class Work(Generic[C]):
    """A database transaction on a pooled connection: an xa branch or a local transaction."""

    def __init__(self, database: Database[C], pool: Pool[C], link: Link[C], branch: str) -> None:
        self.database = database
        self.pool = pool
        self.link = link
        self.branch = branch
        self.failure: BaseException | None = None  # prevents the commit even if the application catches it
        self.attachments: dict[object, Attachment] = {}
        self.deadline = math.inf
        self.revoked = False
        self.closed = False
        self._mutex = threading.RLock()  # held during a statement of the application
        self.handle = cast(C, link.HANDLE(self))

    def guarded(self, statement: Callable[..., T], *arguments: object, **options: object) -> T:
        """Executes a statement of the application, unless its handle is revoked."""
        with self._mutex:
            self.expire()
            if self.revoked:
                raise self.failure if self.failure and not self.closed else fail("transaction_finished", "a connection")
            return statement(*arguments, **options)

    def revoke(self) -> None:
        """Waits for the application's running statement, and rejects later ones, such as those of a stray thread."""
        with self._mutex:
            self.revoked = True

    def expire(self) -> None:
        """Makes the server roll back an unprepared branch whose deadline has passed, unless a statement is running."""
        if time.monotonic() >= self.deadline and self._mutex.acquire(blocking=False):
            with contextlib.suppress(Exception):  # the connection is already lost
                if not self.revoked:
                    self.revoked, self.failure = True, fail("deadline_passed", self.database.name, "continue")
                    with socket.socket(fileno=os.dup(cast(int, self.link.fileno()))) as duplicate:
                        duplicate.shutdown(socket.SHUT_RDWR)
            self._mutex.release()

    def query(self, sql: str, *parameters: object) -> Sequence[Sequence[Any]]:
        return self._translated(self.link.query, sql, parameters)

    def write(self, sql: str, *parameters: object) -> bool:
        return self._translated(self.link.write, sql, parameters)

    def _translated(self, method: Callable[..., T], sql: str, parameters: tuple[object, ...]) -> T:
        try:
            return method(sql, *parameters)
        except self.link.DRIVER_ERROR as error:
            raise self.link.translate(error, "accessing vow_branch", self.branch) from error

    def call(self, callback: Callable[..., T], *arguments: object) -> T:
        """Runs the application's callback in the local transaction."""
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

    def roll_back(self, preparation: Preparation | None, reuse: bool) -> None:
        clean = False
        try:
            self.revoke()
            if reuse:
                with contextlib.suppress(Exception):
                    self.link.roll_back(preparation)
                    clean = True
        finally:
            self.close(clean)

    def close(self, reuse: bool) -> None:
        """Returns the connection to the pool, or closes it, which rolls back unprepared work."""
        if not self.closed:
            self.closed = True
            for attachment in self.attachments.values():
                with contextlib.suppress(Exception):
                    attachment.detach()
            self.pool.release(self.link, reuse)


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
        self._inherited: list[Pool[C]] = []
        self._rows = Rows(self)
        self._create_pools()
        try:
            self._without_xa = self._control.run("checking the settings", self._check)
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
        with self._local("(local)", self._pool) as work:
            yield work.handle

    def fence(self, lock: Lock | tuple[str, int]) -> None:
        """Raises LockLost if a later holder of the lock has written, and otherwise blocks it until the commit.

        `lock` may also be a name and a token from another process. Call this method before the first read.
        """
        work = self._work()
        name, token = (lock.name, lock.token) if isinstance(lock, Lock) else lock
        try:
            if isinstance(lock, Lock) and not lock.held:
                raise fail("lock_is_lost", name, "it was released or revoked, or its lease has expired")
            table = self._table("vow_fence")
            if not work.guarded(work.link.raise_fence, table, checked_name("lock", name, 200), int(token)):
                raise fail("lock_is_lost", name, f"{self.name} has seen a later token than {token}")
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
        self._table("vow_branch")
        if self._actions.setdefault(name, action) is not action:
            raise misuse(f"the action '{name}' is already registered", "use each name once in a resource")
        return action

    def step(self, name: str, *, compensate: Callable[[C, Any, Any], object] | None = None) -> Callable[[F], F]:
        """Registers `function(connection, input)` as the saga step "<resource>/<name>", which takes effect once.

        The function returns its JSON output, or raises Refused. `compensate` also receives that output.
        """

        def register(function: F) -> F:
            step = DatabaseStep(self, name, function, compensate)
            self._table("vow_branch")
            self._client._register(self._client._registry.steps, step.name, step)
            return function

        return register

    def _check(self, link: Link[C]) -> str:
        """Raises an error for unsuitable settings, and returns `link.without_xa`."""
        return link.without_xa

    def _prepare_tables(self) -> None:
        """Creates the tables that the database needs from the start."""

    def _exhausted(self, size: int) -> Error:
        raise NotImplementedError

    def _new_pool(self, size: int) -> Pool[C]:
        return Pool(self._connect, size, self._pool_timeout, lambda: self._exhausted(size))

    def _create_pools(self) -> None:
        # Application work can wait for the locks that a confirmation releases, and both for those of a prepared branch.
        self._pool = self._new_pool(self._max_connections)
        self._confirmations = self._new_pool(_CONTROL_CONNECTIONS)
        self._control = self._new_pool(_CONTROL_CONNECTIONS)

    def _restart_in_child(self) -> None:
        LOCAL.set(())
        for pool in {self._pool, self._confirmations, self._control}:
            pool.disown()
            self._inherited.append(pool)  # keeps the drivers' finalizers from running
        self._create_pools()

    def _close(self) -> None:
        for pool in (self._pool, self._confirmations, self._control):
            pool.close()

    def _find_table(self, name: str) -> str | None:
        if name not in self._tables and (found := self._control.run(f"finding {name}", lambda c: c.find_table(name))):
            self._tables[name] = found
        return self._tables.get(name)

    def _table(self, name: str) -> str:
        """Returns the qualified name of the table, which is created if necessary."""
        if not self._find_table(name):
            self._control.run(f"creating {name}", lambda link: link.create_table(name))
        return self._find_table(name) or name

    def _work(self) -> Work[C]:
        if asyncio._get_running_loop():
            remedy = "use a `def` endpoint or asyncio.to_thread()"
            warnings.warn(f"{self.name} blocks the event loop, which stalls under load; {remedy}", RuntimeWarning, 3)
        for work in reversed(LOCAL.get()):
            if work.database is self:
                if work.closed:
                    raise fail("transaction_finished", self.name)
                return cast("Work[C]", work)
        transaction = current()
        if self._without_xa:
            raise fail("xa_unsupported", self.name, self._without_xa)
        with transaction._mutex:
            transaction._check_active(self.name)
            for branch in transaction._branches:
                if branch.work and branch.work.database is self:
                    return branch.work
            self._check_enlistment(transaction)
            name, is_service = branch_name(transaction._path, self.name), isinstance(transaction, Participant)
            link, preparation = self._pool.acquire(
                lambda link: link.begin(transaction.xid, name, transaction.time_left, is_service)
            )
            work = Work(self, self._pool, link, name)
            transaction._add(Branch(self, preparation, work))
            work.deadline = transaction._deadline
            transaction._runtime.unprepared.add(work)
            return work

    def _check_enlistment(self, transaction: Transaction) -> None:
        if transaction._runtime.registry is not self._client._registry:
            raise misuse(f"{self.name} belongs to another client than the transaction", "use one client in a process")
        if transaction.time_left <= 0:
            raise fail("deadline_passed", self.name, "begin")

    @contextlib.contextmanager
    def _local(self, branch: str, pool: Pool[C]) -> Iterator[Work[C]]:
        link, _ = pool.acquire(lambda link: link.begin_local(branch))
        work, previous = Work(self, pool, link, branch), LOCAL.get()
        try:
            LOCAL.set((*previous, work))
            yield work
            if pool.inherited:
                raise fail("used_after_fork")
            work.check()
            link.commit_local(branch)
            work.close(reuse=True)
        except BaseException as error:
            work.roll_back(None, reuse=isinstance(error, Exception) and not pool.inherited)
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

    def _finish(self, preparation: Preparation, action: str) -> None:
        """Commits or rolls back a prepared branch. Idempotent."""
        if preparation.is_barrier:
            finish_action(self, preparation, action)
        else:
            self._control.run(action, lambda link: link.finish(preparation, action))

    def _list_open(self, cluster_id: int) -> list[tuple[str, int, bool]]:
        """Returns the name and age of each prepared branch, and whether this process can finish it."""
        prepared = self._control.run("listing the prepared branches", lambda link: link.list_prepared())
        now = time.monotonic()
        seen = self._first_seen = {name: self._first_seen.get(name, now) for name, _ in prepared}
        ages = [(name, round((now - seen[name]) * 1000) if age is None else age) for name, age in prepared]
        return [(name, age, not self._without_xa) for name, age in ages] + self._rows.list_open(cluster_id)
