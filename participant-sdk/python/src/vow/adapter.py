"""The interface by which a database library joins transactions with the application's own connections.

vow.sqlalchemy and vow.django use nothing else. An adapter lends connections to Vow. Whenever its library wants a
connection in a transaction, step or TCC callback, the adapter gives it a Session instead. In a snapshot, it
gives it a SnapshotSession.
"""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import functools
import os
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Collection, Coroutine, Iterator
from concurrent import futures
from typing import Any, NoReturn, TypeVar

from ._ambient import without_transaction
from ._client import Client
from ._database import Database
from ._drivers.bridge import Runner, run_on
from ._drivers.link import READER_OPTIONS, REQUEST_TIMEOUT, Link, LinkOptions
from ._drivers.lookup import link_type
from ._errors import Error, Misuse, fail, misuse, transaction_finished
from ._messages import Headers, Key, Payload
from ._resource.connector import Connector
from ._resource.pools import PoolTimeout
from ._resource.resource import Resource
from ._resource.work import LOCAL, Work
from ._snapshot.reader import Names, Reader, Reading, Retry
from ._snapshot.scope import SNAPSHOT, Snapshot
from ._threads import EventLoop, resolve, spawn
from ._transaction.attempt import CURRENT
from ._transaction.context import current_attempt, defer_late_work, essential, in_transaction, prevent_commit
from ._transaction.enlistment import current_work, find_work, require_transaction
from ._transaction.hooks import Watcher

__all__ = [
    "Adapter",
    "AdapterReader",
    "Cursor",
    "EnlistedDatabase",
    "Loan",
    "Names",
    "PoolTimeout",
    "Reading",
    "Session",
    "Snapshot",
    "SnapshotSession",
    "Watcher",
    "current_snapshot",
    "defer_late_work",
    "essential",
    "in_transaction",
    "reject",
    "reject_unenlisted",
    "watch_rollback",
    "watcher",
]

T = TypeVar("T")
W = TypeVar("W", bound=Watcher)
_STATEMENT_METHODS = {"callproc", "copy", "copy_expert", "copy_from", "copy_to", "stream"}
# The attributes of a connection through which the application can run a statement without a cursor.
_UNSEEN_STATEMENTS = {"query", "send_query", "pgconn", "driver_connection", "_connection", "run_async"}
_own_loop = EventLoop()  # of the SDK's asynchronous connections, so that phase two does not depend on the application


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_own_loop.reset)


@dataclasses.dataclass
class Loan:
    """One of the application's connections, outside any transaction, for Vow's exclusive use."""

    connection: Any  # the driver's object
    give_back: Callable[[bool], Any]  # called once, on any thread; after false, the connection must be closed
    notes: dict[str, Any]  # for Vow's use; a dictionary that lasts as long as the connection saves round trips
    dbapi_connection: Any = None  # the source of cursors, if the library wraps the driver's object
    isolation: str | None = None  # such as "repeatable read", if the application has chosen a level in its library


class Adapter(ABC):
    """A library's pool, as Vow needs it.

    With an asynchronous driver, connect(), borrow() and Loan.give_back() return awaitables, and suspend() is required.
    """

    driver: str  # psycopg, psycopg_async, psycopg2, asyncpg, pymysql, mysqldb or aiomysql
    is_bound_to_thread = False  # true if the thread of a request uses its connection again after the response

    @abstractmethod
    def connect(self) -> Any:
        """Returns a new connection of the driver for phase two and recovery, which the pool does not count."""

    @abstractmethod
    def borrow(self) -> Loan | Awaitable[Loan]:
        """Takes a connection from the pool, or raises PoolTimeout. Runs outside the transaction."""

    def unwrap(self, error: BaseException) -> BaseException:
        """Returns the driver's error inside one of the library, or else the argument."""
        return error

    def suspend(self, awaitable: Awaitable[T]) -> T:
        """Awaits on behalf of blocking-style code that the library runs on an event loop."""
        raise NotImplementedError


def current_snapshot() -> Snapshot | None:
    """Returns the snapshot in whose block the caller runs."""
    return SNAPSHOT.get()


def watcher(kind: type[W]) -> W | None:
    """Returns the current transaction's instance of the class, or None outside one and in a step or TCC callback."""
    attempt = CURRENT.get()
    if attempt is None or attempt.outcome is not None or LOCAL.get():
        return None
    return attempt.hooks.watcher(kind)


def watch_rollback() -> Callable[[], None] | None:
    """Returns the function to call if the library rolls back the changes that begin now, or None outside a transaction.

    It prevents the commit after a saga, a callback or a writing call in between, as a Session does.
    """
    transaction = CURRENT.get() or next(reversed(LOCAL.get()), None)
    return transaction.failures.watch_rollback() if transaction else None


def reject(error: Error) -> NoReturn:
    """Raises the error, and prevents the commit even if the application catches it."""
    prevent_commit(error)
    raise error


def reject_unenlisted(database: str, remedy: str) -> NoReturn:
    """Rejects a statement on a database that is neither enlisted nor exempt. `remedy` says how to make it either."""
    reject(fail("database_not_enlisted", database, remedy))


class EnlistedDatabase(Database[None]):
    """A database whose connections belong to the application. The constructor does not connect.

    `lock_timeout` limits the wait for a row lock in a transaction, in seconds. `retention` is the time for which the
    rows of finished branches reject late duplicates, also in seconds. `allow_non_durable` accepts a PostgreSQL server
    without fsync, for tests. `ignored_findings` lists error codes of MySQL settings to accept.

    `phase_two_connect` replaces Adapter.connect() behind a pooler, and must lead to the server or to a separate pool.
    """

    def __init__(
        self,
        client: Client,
        name: str,
        adapter: Adapter,
        *,
        lock_timeout: float = 2,
        retention: float = 3600,
        allow_non_durable: bool = False,
        ignored_findings: Collection[str] = (),
        phase_two_connect: Callable[[], Any] | None = None,
    ) -> None:
        options = LinkOptions(lock_timeout, None, allow_non_durable, ignored_findings)
        source = _Source(client.loop, adapter, options)
        suspend = adapter.suspend if source.link_type.IS_ASYNC else None

        connector = Connector(
            name,
            source.link_type,
            functools.partial(source.connect, adapter.connect),
            phase_two_connect=functools.partial(source.connect, phase_two_connect) if phase_two_connect else None,
            borrow=source.borrow,
            unwrap=adapter.unwrap,
            suspend=suspend,
            is_bound_to_thread=adapter.is_bound_to_thread,
        )
        super().__init__(client, connector, retention)

    def session(self, *, autocommit: bool = False) -> Session:
        """Returns a new session of the current transaction, which borrows a connection on first use."""
        return Session(self._resource, current_work(self._resource), autocommit)

    def reject_earlier_session(self) -> NoReturn:
        """Rejects a statement of a library's session that has a connection from before the transaction."""
        reject(fail("earlier_session", self.name))

    def require_transaction(self, call: str) -> None:
        """Raises Misuse where `call`, which is "publish()" or "once()", has no transaction of this database."""
        with essential():
            require_transaction(self._resource, call)

    def must_await(self, call: str, function: Callable[[], Awaitable[T]]) -> Coroutine[Any, Any, T]:
        """Returns a coroutine for an asynchronous publish() or once(). No commit is possible until it has finished."""
        self.require_transaction(call)
        transaction = self._resource.find_local() or current_attempt()
        mistake = misuse(f"{call} on {self.name} has not finished before the commit", "await the call")
        transaction.failures.obstacles.append(mistake)

        async def run() -> T:
            try:
                return await function()
            except asyncio.CancelledError:
                transaction.fail(mistake)
                raise
            finally:
                transaction.failures.obstacles.remove(mistake)

        return run()


class Session:
    """A DB-API connection for one of the library's sessions. All sessions of a transaction share one real connection.

    commit() keeps the session's writes for the transaction's commit, and rollback() and close() revert them. None of
    the three blocks. Other attributes are those of the real connection.
    """

    def __init__(self, resource: Resource[Any], work: Work[Any], autocommit: bool) -> None:
        self.autocommit = autocommit  # each statement is followed by commit()
        self.is_read_only = False
        self.dbapi_connection = work.link.cursor_source
        self._resource = resource
        self._work = work
        self._savepoint = work.savepoint
        self._on_rollback: Callable[[], None] | None = None  # set while the session has uncommitted changes

    def __getattr__(self, name: str) -> Any:
        if name in _UNSEEN_STATEMENTS:
            self._work.reads.add_write()
        return getattr(self.dbapi_connection, name)

    @property
    def is_current(self) -> bool:
        """True if the session belongs to the caller's transaction, and that has not ended."""
        return self._is_live and find_work(self._resource) is self._work

    @property
    def _is_live(self) -> bool:
        # Each request on a shared branch has a new savepoint.
        return not self._work.is_revoked and self._work.savepoint is self._savepoint

    def cursor(self, *arguments: Any, **options: Any) -> Cursor:
        """Returns a cursor, which must fetch its rows when it executes, because the connection is shared."""
        self._check_live()
        return Cursor(self, self.dbapi_connection.cursor(*arguments, **options))

    def execute(self, *arguments: Any, **options: Any) -> Any:
        """Executes a statement with a new cursor, as the connections of psycopg do."""
        return self.cursor().execute(*arguments, **options)

    def commit(self) -> None:
        # A commit after the end must not appear to succeed, because the writes were rejected or rolled back.
        if not self._is_live and self._savepoint.is_owned_by(self):
            raise transaction_finished("a database session")
        self._end(is_kept=True)
        self._savepoint.commit(self)

    def rollback(self) -> None:
        self._end(is_kept=False)
        self._savepoint.roll_back(self)

    def close(self) -> None:
        self._end(is_kept=False)
        self._savepoint.close(self)

    terminate = close

    def _end(self, is_kept: bool) -> None:
        on_rollback, self._on_rollback = self._on_rollback, None
        if on_rollback and not is_kept:
            on_rollback()
        self._work.settings.end(self)

    def publish(
        self, topic: str, key: Key, payload: Payload, headers: Headers = None, *, lock_key: bool = False
    ) -> str:
        """Publishes a message as a write of this session. The library must have sent its own changes before."""
        with self._essential():
            messages = self._resource.messages
            return messages.publish(self._work, self._write_message, topic, key, payload, headers, lock_key)

    def once(self, consumer: str, id: Key) -> bool:
        """Records a message as a write of this session, and returns false if it is a duplicate."""
        with self._essential():
            was_owner = self._savepoint.is_owned_by(self)
            is_new = self._resource.messages.once(self._work, self._write_message, consumer, id)

            # Keep the update of a duplicate's row, because the application sees no reason to commit the session.
            if not is_new and not was_owner:
                self.commit()
            return is_new

    @contextlib.contextmanager
    def _essential(self) -> Iterator[None]:
        """Extends essential() to a thread that has lost the context."""
        try:
            with essential():
                yield
        except BaseException as error:
            if self._is_live:
                self._work.fail(error)
            raise

    def _write_message(self, statement: Callable[[], T]) -> T:
        is_alone = not self.autocommit and not self._savepoint.has_own_writes(self)
        result = self.run(None, statement)

        # After `commit(); publish(); close()`, the transaction would commit the writes without their message.
        if is_alone:
            self._savepoint.expect_end(self)
        return result

    def after_commit(self, callback: Callable[[], object]) -> None:
        """Calls the function once the transaction has really committed. It is lost in a crash."""
        self._work.after_commit(callback)

    def run(self, statement: object, execute: Callable[[], T], parameters: object = None) -> T:
        """Calls a function that executes the statement. Anything but a string with a read counts as a write."""
        return self._work.guarded(lambda: self._run(statement, execute, parameters))

    def run_if_live(self, function: Callable[[], object]) -> None:
        """Calls a function that releases an object of the connection, unless that has returned to its pool."""
        self._work.run_if_usable(function)

    def _run(self, statement: object, execute: Callable[[], T], parameters: object) -> T:
        self._check_live()
        work = self._work
        self._check_caller()
        work.inspect_sql(statement)

        is_text = isinstance(statement, str)
        is_write = not (is_text and work.sql.is_read)
        changes_data = not is_text or work.sql.changes_data

        try:
            if work.sql.sets_isolation:
                remedy = "set it in the database's connection options"
                raise misuse("cannot change the isolation level in a transaction", remedy)
            if self.is_read_only and changes_data:
                raise misuse(f"cannot write to {self._resource.name} in a read-only session", "use another session")
            if is_text and work.sql.takes_transaction_lock:
                self._savepoint.reject_other_owner(self)
            preceding = self._savepoint.admit(self, is_write, self.autocommit, work.settings.take_restores())
        except Error as error:
            work.fail(error)
            raise
        work.send_savepoints(preceding)

        try:
            result = execute() if self.autocommit else work.keep_settings(self, parameters, execute)
        except Exception as error:
            self._savepoint.record_failure(self)
            if self.autocommit:  # the application has no reason to expect a failed transaction
                work.explain_aborted(error)
            raise

        if not self._on_rollback and not self.autocommit and changes_data:
            self._on_rollback = work.watch_rollback()
        return result

    def _check_live(self) -> None:
        if not self._is_live:
            if in_transaction():
                remedy = (
                    "the session is still open from an earlier request or attempt; open it inside the transaction, "
                    "and close it before that ends, as with scoped_session.remove()"
                )
                reject(fail("earlier_session", self._resource.name, remedy=remedy))
            raise transaction_finished("a database session")

    def _check_caller(self) -> None:
        # A thread that has lost the context may use the session, whose statements join its transaction anyway.
        if in_transaction() and not self.is_current:
            reject(fail("earlier_session", self._resource.name))

        loop = self._work.link.loop
        if loop and asyncio._get_running_loop() not in (None, loop):
            message = f"{self._resource.name} is used on two event loops in one transaction or step"
            reject(misuse(message, "use one loop in a process, and call Client.start() on it"))


class AdapterReader(Reader[None]):
    """A reader whose connections belong to the application. Snapshot.find() returns its transaction for `key`."""

    def __init__(self, names: Names, adapter: Adapter, key: object) -> None:
        try:
            is_async = link_type(adapter.driver).IS_ASYNC
        except Misuse:
            remedy = "use a driver that Vow can enlist, or the Reader of vow.postgres, vow.mysql or vow.sqlite"
            raise fail("snapshot_rejected", f"the driver '{adapter.driver}' is not supported", remedy) from None

        def borrow(loop: EventLoop) -> tuple[Link[Any], Callable[[bool], None]]:
            try:
                return _Source(loop, adapter, READER_OPTIONS).borrow()
            except PoolTimeout as error:
                raise Retry(f"{self.name}: {error}") from error

        super().__init__(names, borrow, key, adapter.suspend if is_async else None)


class SnapshotSession:
    """A DB-API connection for one of the library's sessions in a snapshot. All of them share one real connection.

    Other attributes are those of the real connection.
    """

    def __init__(self, reading: Reading[Any]) -> None:
        self.dbapi_connection = reading.link.cursor_source
        self._reading = reading

    def __getattr__(self, name: str) -> Any:
        return getattr(self.dbapi_connection, name)

    def cursor(self, *arguments: Any, **options: Any) -> Cursor:
        """Returns a cursor, which must fetch its rows when it executes, because the connection is shared."""
        self._reading.check_usable()
        return Cursor(self, self.dbapi_connection.cursor(*arguments, **options))

    def execute(self, *arguments: Any, **options: Any) -> Any:
        """Executes a statement with a new cursor, as the connections of psycopg do."""
        return self.cursor().execute(*arguments, **options)

    def close(self) -> None:
        """Does nothing. The session has no writes, and the snapshot lasts until the end of its block."""

    commit = rollback = terminate = close

    def set_read_only(self, value: object) -> None:
        """Does nothing, unlike the method of psycopg, which would fail in the open transaction."""

    set_deferrable = set_read_only

    def run(self, statement: object, execute: Callable[[], T], parameters: object = None) -> T:
        return self._reading.guarded(lambda _: execute(), statement)

    def run_if_live(self, function: Callable[[], object]) -> None:
        self._reading.run_if_usable(function)


class Cursor:
    """A DB-API cursor whose statements belong to a session."""

    session: Session | SnapshotSession
    _cursor: Any

    def __init__(self, session: Session | SnapshotSession, cursor: Any) -> None:
        self.__dict__.update(session=session, _cursor=cursor)

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._cursor, name)
        return functools.partial(self._call, None, value) if name in _STATEMENT_METHODS else value

    def __setattr__(self, name: str, value: object) -> None:
        setattr(self._cursor, name, value)

    def __iter__(self) -> Iterator[Any]:
        yield from self._cursor

    def __enter__(self) -> Cursor:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    @property
    def connection(self) -> Session | SnapshotSession:
        """The session, because a commit of the driver's connection would end the branch."""
        return self.session

    def execute(self, statement: object, *arguments: Any, **options: Any) -> Any:
        return self._call(statement, self._cursor.execute, statement, *arguments, **options)

    def executemany(self, statement: object, *arguments: Any, **options: Any) -> Any:
        return self._call(statement, self._cursor.executemany, statement, *arguments, **options)

    def close(self) -> None:
        self.session.run_if_live(self._cursor.close)

    def _call(self, statement: object, method: Callable[..., Any], /, *arguments: Any, **options: Any) -> Any:
        parameters = arguments[1] if len(arguments) > 1 else options.get("params", options.get("vars"))
        result = self.session.run(statement, lambda: method(*arguments, **options), parameters)
        return self if result is self._cursor else result


class _Source:
    """An adapter's connections, as links."""

    def __init__(self, loop: EventLoop, adapter: Adapter, options: LinkOptions) -> None:
        self.link_type = link_type(adapter.driver)
        self._loop = loop
        self._adapter = adapter
        self._options = options

    def connect(self, connect_driver: Callable[[], Any]) -> Link[Any]:
        """Opens a connection for the SDK. The application's settings may have no timeout, so a thread does that."""
        future: futures.Future[Link[Any]] = futures.Future()
        spawn("connect", lambda: resolve(future, lambda: self._connect(connect_driver)))

        if not futures.wait([future], REQUEST_TIMEOUT).done:
            future.add_done_callback(lambda late: None if late.exception() else late.result().close())
            raise self.link_type.connect_error(TimeoutError("the server did not respond in time"))
        return future.result()

    def _connect(self, connect_driver: Callable[[], Any]) -> Link[Any]:
        with self._connecting():
            if not self.link_type.IS_ASYNC:
                return self.link_type(connect_driver(), self._options)

            link = self.link_type(_own_loop.run(_connected(connect_driver, REQUEST_TIMEOUT)), self._options)
            link.run = _own_loop.run
            return link

    def borrow(self) -> tuple[Link[Any], Callable[[bool], None]]:
        loop = self._select_loop() if self.link_type.IS_ASYNC else None
        run: Runner | None = functools.partial(run_on, loop, self._adapter.suspend) if loop else None

        attempt = CURRENT.get()
        timeout = max(attempt.time_left, REQUEST_TIMEOUT) if attempt else None

        with without_transaction(), self._connecting():
            loan: Loan = run(_connected(self._adapter.borrow, timeout)) if run else self._adapter.borrow()  # type: ignore[assignment]
            give_back = functools.partial(self._give_back, loan, loop)

            options = dataclasses.replace(self._options, isolation=loan.isolation) if loan.isolation else self._options
            try:
                link = self.link_type(loan.connection, options)
            except Exception as error:  # the connection has no socket
                give_back(False)
                raise ConnectionError("the pool returned a closed connection") from error

        link.facts = loan.notes.setdefault("vow", {})
        link.cursor_source = loan.dbapi_connection or loan.connection
        link.loop = loop
        if run:
            link.run = run
        return link, give_back

    def _select_loop(self) -> asyncio.AbstractEventLoop:
        """Returns the application's loop, because an asynchronous pool works only on that."""
        self._loop.adopt_running()
        attempt = CURRENT.get()
        return asyncio._get_running_loop() or (attempt.loop if attempt else None) or self._loop.select()

    def _give_back(self, loan: Loan, loop: asyncio.AbstractEventLoop | None, is_reusable: bool) -> None:
        # The transaction has ended, so a failure of the pool must not change its result.
        with without_transaction(), contextlib.suppress(Exception):
            if loop is None:
                loan.give_back(is_reusable)
            elif asyncio._get_running_loop() is loop:
                # Use a task, which completes even if the caller is cancelled, or cannot be suspended.
                self._adapter.suspend(asyncio.shield(loan.give_back(is_reusable)))
            else:
                run_on(loop, self._adapter.suspend, _awaited(lambda: loan.give_back(is_reusable)))

    @contextlib.contextmanager
    def _connecting(self) -> Iterator[None]:
        try:
            yield
        except Exception as error:
            cause = self._adapter.unwrap(error)
            kinds: tuple[type[Exception], ...] = (*self.link_type.DRIVER_ERROR, OSError, asyncio.TimeoutError)
            if isinstance(cause, kinds):
                raise self.link_type.connect_error(cause) from error
            raise


async def _connected(connect: Callable[[], Any], timeout: float | None) -> Any:
    """Limits the wait for a connection, because a driver may wait forever for the handshake of a frozen server."""
    try:
        return await asyncio.wait_for(connect(), timeout)
    except asyncio.TimeoutError as error:
        raise TimeoutError("the server did not respond in time, or the pool had no free connection") from error


async def _awaited(function: Callable[[], Any]) -> Any:
    return await function()
