"""SQLAlchemy engines that take part in Vow's transactions and snapshots.

Importing this module makes SQLAlchemy reject, in a transaction, the statements of all engines that are neither
enlisted nor exempt. In a snapshot, it rejects those of all engines that are neither its readers nor exempt.
"""

from __future__ import annotations

import contextlib
import functools
import weakref
from collections.abc import Awaitable, Callable, Collection, Coroutine
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, TypeVar, cast, overload

from sqlalchemy import Connection, Dialect, Engine, event, exc, inspect, orm, util
from sqlalchemy.pool import NullPool, Pool, PoolProxiedConnection, SingletonThreadPool, StaticPool
from sqlalchemy.pool.base import _ConnectionRecord

from ._checkout import Checkout
from ._client import Client
from ._errors import fail, misuse
from ._messages import Headers, Key, Payload
from ._snapshot.orm import track_origins
from .adapter import (
    Adapter,
    AdapterReader,
    Cursor,
    EnlistedDatabase,
    Loan,
    Names,
    PoolTimeout,
    Reading,
    Session,
    Snapshot,
    SnapshotSession,
    current_snapshot,
    defer_late_work,
    essential,
    in_transaction,
    reject,
    reject_unenlisted,
    watch_rollback,
    watcher,
)

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection, AsyncEngine, AsyncSession, async_scoped_session

    _Writer = orm.Session | orm.scoped_session[Any] | Connection
    _AsyncWriter = AsyncSession | async_scoped_session[Any] | AsyncConnection

__all__ = ["EnlistedEngine", "Reader", "enlist", "exempt"]

T = TypeVar("T")
_Origin = orm.SessionTransactionOrigin
_ROLLED_BACK = "vow_rolled_back"  # marks an object whose insert was rolled back after the commit of its session

# The database of each enlisted engine, or None for an exempt one. The key is the dialect, because the copies that
# Engine.execution_options() returns share it.
_declared: weakref.WeakKeyDictionary[Dialect, EnlistedDatabase | None] = weakref.WeakKeyDictionary()

# The dialects of the engines that have an _Interceptor.
_intercepted: weakref.WeakSet[Dialect] = weakref.WeakSet()

# The sessions of Vow on which each outermost transaction of the ORM has called publish() or once().
_publishers: weakref.WeakKeyDictionary[orm.SessionTransaction, set[Session]] = weakref.WeakKeyDictionary()

# The result of watch_rollback() for each transaction of the ORM that is explicit or has a new object.
_on_rollback: weakref.WeakKeyDictionary[orm.SessionTransaction, Callable[[], None]] = weakref.WeakKeyDictionary()

# The checkout of each borrowed connection, by the connection's id().
_checkouts: dict[int, Checkout] = {}

# Identifies the session that is being opened, and that may have to borrow the connection.
_JOINING: ContextVar[object] = ContextVar("vow.joining", default=None)


def enlist(
    client: Client,
    name: str,
    engine: Engine | AsyncEngine,
    *,
    lock_timeout: float = 2,
    retention: float = 3600,
    allow_non_durable: bool = False,
    ignored_findings: Collection[str] = (),
    phase_two_connect: Engine | AsyncEngine | None = None,
) -> EnlistedEngine:
    """Makes the engine's sessions and connections join the current transaction, step or TCC callback.

    Other work is unchanged. All processes that use the database must give it the same name. This function does not
    connect. EnlistedDatabase describes the options. `phase_two_connect` is a second engine with the same driver, of
    which Vow uses only the way to connect.

    Example::

        orders = vow.sqlalchemy.enlist(client, "orders", engine)
        with client.transaction(), Session(engine) as session:
            session.add(Order(item="lamp"))
            session.commit()  # takes effect when the transaction commits
    """
    engine = _undeclared(engine)
    if name in client.registry.databases:
        message = f"cannot enlist {name} twice: the connections of two engines cannot share a database transaction"
        remedy = (
            "use one engine, and engine.execution_options() for its variants; or enlist this one under another name, "
            "if no transaction uses the same rows through both"
        )
        raise misuse(message, remedy)

    if isinstance(engine.pool, StaticPool | SingletonThreadPool) and engine.dialect.name != "sqlite":
        message = f"cannot enlist {name}: with {type(engine.pool).__name__}, other work could commit a transaction"
        raise misuse(message, "use the default pool, or NullPool")

    separate = _adapter_of(_blocking(phase_two_connect)) if phase_two_connect else None
    if separate and separate.driver != _adapter_of(engine).driver:
        message = f"cannot enlist {name}: phase_two_connect has another driver than the engine"
        raise misuse(message, "create both engines in the same way, with different addresses")

    database = EnlistedEngine(
        client,
        name,
        engine,
        lock_timeout=lock_timeout,
        retention=retention,
        allow_non_durable=allow_non_durable,
        ignored_findings=ignored_findings,
        phase_two_connect=separate.connect if separate else None,
    )

    _declared[engine.dialect] = database
    _intercept_once(engine)
    return database


def exempt(engine: Engine | AsyncEngine) -> None:
    """Lets the engine run statements in transactions and snapshots. They commit alone, and again in each retry.

    Example::

        vow.sqlalchemy.exempt(create_engine("postgresql+psycopg:///analytics"))
    """
    _declared[_undeclared(engine).dialect] = None


class Reader(AdapterReader):
    """An engine for Client.snapshot(). Inside the block, its sessions and connections read the snapshot.

    `names` are all resource names under which services write to the database. The engine need not be enlisted. Each
    snapshot takes one connection from its pool.

    Example::

        with client.snapshot(vow.sqlalchemy.Reader("orders", engine)), Session(engine) as session:
            orders = session.query(Order).all()
    """

    def __init__(self, names: Names, engine: Engine | AsyncEngine) -> None:
        engine = _blocking(engine)
        super().__init__(names, _adapter_of(engine), key=engine.dialect)

        if isinstance(engine.pool, StaticPool | SingletonThreadPool):
            problem = f"with {type(engine.pool).__name__}, other work would share the connection of {self.name}"
            raise fail("snapshot_rejected", problem, "use the default pool, or NullPool")

        _intercept_once(engine)
        track_origins()  # changes SQLAlchemy's classes, so only in a process that takes snapshots


class EnlistedEngine(EnlistedDatabase):
    """The database of an enlisted engine, as enlist() returns it."""

    def __init__(self, client: Client, name: str, engine: Engine, **options: Any) -> None:
        super().__init__(client, name, _adapter_of(engine), **options)
        self._engine = engine

    @overload
    def publish(
        self, topic: str, key: Key, payload: Payload, headers: Headers = None, *, session: _Writer, lock_key: bool = ...
    ) -> str: ...
    @overload
    def publish(
        self,
        topic: str,
        key: Key,
        payload: Payload,
        headers: Headers = None,
        *,
        session: _AsyncWriter,
        lock_key: bool = ...,
    ) -> Coroutine[Any, Any, str]: ...
    def publish(
        self,
        topic: str,
        key: Key,
        payload: Payload,
        headers: Headers = None,
        *,
        session: Any = None,
        lock_key: bool = False,
    ) -> Any:
        """Flushes the session, adds a message to its writes, and returns the message's ID.

        The relay delivers the message if and only if both the session and the transaction commit. `session` may also be
        a connection. If it is asynchronous, await the result. `lock_key` makes the publishers of a topic and key wait
        for each other's commit.

        Example::

            orders = vow.sqlalchemy.enlist(client, "orders", engine)
            with orders.local(), Session(engine) as session, session.begin():
                session.add(Order(id=17, item="lamp"))
                orders.publish("order-placed", 17, json.dumps({"item": "lamp"}), session=session)
        """

        def publish(writer: orm.Session | Connection) -> str:
            # Take the row locks before the message gets its position, so that its key is in commit order. A failed
            # flush rolls the session back, so the application may handle that error as it does without a message.
            if isinstance(writer, orm.Session):
                writer.flush()
            return self._session_of("publish()", writer).publish(topic, key, payload, headers, lock_key=lock_key)

        return self._call("publish()", session, publish)

    @overload
    def once(self, consumer: str, id: Key, *, session: _Writer) -> bool: ...
    @overload
    def once(self, consumer: str, id: Key, *, session: _AsyncWriter) -> Coroutine[Any, Any, bool]: ...
    def once(self, consumer: str, id: Key, *, session: Any = None) -> Any:
        """Records in the session that the consumer has handled the message. Returns false if it has done so before.

        Write the message's effect with the same session, and acknowledge the message only after the transaction or
        local() has committed. `session` may also be a connection. If it is asynchronous, await the result.

        Example::

            billing = vow.sqlalchemy.enlist(client, "billing", engine)
            with billing.local(), Session(engine) as session, session.begin():
                if billing.once("invoicer", request_headers["ce-id"], session=session):
                    session.add(Invoice(order_id=17))
        """
        return self._call("once()", session, lambda writer: self._session_of("once()", writer).once(consumer, id))

    def _call(self, call: str, session: Any, function: Callable[[orm.Session | Connection], object]) -> object:
        """Calls the function with the blocking session or connection, or returns a coroutine that does."""
        if isinstance(getattr(session, "registry", None), util.ScopedRegistry):
            session = session()

        if isinstance(session, orm.Session | Connection):
            return function(session)
        if not hasattr(session, "run_sync"):
            problem = f"{call} on {self.name} needs a session or a connection, but has got {type(session).__name__}"
            remedy = "pass the session of the related writes, as in session=session"
            reject(fail("invalid_message", problem, remedy=remedy))
        return self.must_await(call, lambda: session.run_sync(function))

    def _session_of(self, call: str, writer: orm.Session | Connection) -> Session:
        """Begins the writer's transaction and its nested ones if necessary, and returns Vow's session behind it."""
        with essential():
            connection = self._connection_of(writer) if isinstance(writer, orm.Session) else writer
            if connection.dialect is not self._engine.dialect:
                problem = f"the connection of {call} belongs to another engine than {self.name}"
                raise fail("invalid_message", problem, remedy="call it on the database of that connection")

            session = connection.connection.dbapi_connection
            if not isinstance(session, Session):
                self.require_transaction(call)
                self.reject_earlier_session()

            if not connection.in_transaction():
                connection.begin()
            if isinstance(writer, orm.Session) and (transaction := writer.get_transaction()):
                _publishers.setdefault(transaction, set()).add(session)
            return session

    def _connection_of(self, session: orm.Session) -> Connection:
        # Prefer the session's own bind. It may be a copy of the engine, which would have another connection.
        bind: Engine | Connection = self._engine
        with contextlib.suppress(exc.UnboundExecutionError):
            default = session.get_bind()
            if default.dialect is self._engine.dialect:
                bind = default
        return session.connection(bind_arguments={"bind": bind})


@event.listens_for(orm.Session, "after_soft_rollback")
def _withdraw_messages(session: orm.Session, transaction: orm.SessionTransaction) -> None:
    """Tells a rollback from a close, which a connection cannot. Only the first may drop a message silently."""
    for publisher in _publishers.pop(transaction, ()):
        Session.rollback(publisher)


# The ORM delays its statements, even SAVEPOINT, so a saga or callback can precede all that the connection sees.
def _watch_rollback(transaction: orm.SessionTransaction | None) -> None:
    if transaction and transaction not in _on_rollback and (on_rollback := watch_rollback()):
        _on_rollback[transaction] = on_rollback


@event.listens_for(orm.Session, "after_transaction_create")
def _watch_explicit_begin(_: orm.Session, transaction: orm.SessionTransaction) -> None:
    if transaction.origin in (_Origin.BEGIN, _Origin.BEGIN_NESTED):
        _watch_rollback(transaction)


@event.listens_for(orm.Session, "transient_to_pending")
def _watch_new_object(session: orm.Session, _: object) -> None:
    _watch_rollback(session.get_transaction())


@event.listens_for(orm.Session, "after_soft_rollback")
def _report_rollback(_: orm.Session, transaction: orm.SessionTransaction) -> None:
    # A failed flush rolls back the transaction around its own.
    while transaction.origin is _Origin.SUBTRANSACTION and transaction.parent:
        transaction = transaction.parent
    if on_rollback := _on_rollback.pop(transaction, None):
        on_rollback()


def _blocking(engine: Engine | AsyncEngine) -> Engine:
    """Returns the blocking engine, which an asynchronous one wraps."""
    return engine if isinstance(engine, Engine) else engine.sync_engine


def _undeclared(engine: Engine | AsyncEngine) -> Engine:
    blocking = _blocking(engine)
    if blocking.dialect in _declared:
        raise misuse(f"{blocking!r} is already enlisted or exempt", "declare each engine once")
    return blocking


def _check_statement(cursor: object, *arguments: Any) -> None:
    """Rejects a statement that would commit outside the current transaction, or read outside the current snapshot."""
    session = cursor.session if isinstance(cursor, Cursor) else None

    # The last argument is the execution context. A column's default is evaluated with that of its statement.
    context = arguments[-1]
    if session is None and in_transaction():
        _check_in_transaction(context)
    elif (snapshot := current_snapshot()) and not isinstance(session, SnapshotSession):
        _check_in_snapshot(snapshot, context)


def _check_in_snapshot(snapshot: Snapshot, context: Any) -> None:
    is_exempt = context.dialect in _declared and _declared[context.dialect] is None
    if snapshot.find(context.dialect):
        snapshot.reject_read(repr(context.engine.url), "open sessions and connections inside the snapshot's block")
    if not is_exempt:
        remedy = "add the engine's vow.sqlalchemy.Reader, or use it in vow.without_transaction()"
        snapshot.reject_read(repr(context.engine.url), remedy)


def _check_in_transaction(context: Any) -> None:
    if context.dialect not in _declared:
        remedy = (
            "if it is a replica, use the primary while vow.in_transaction() is true; otherwise pass the engine to "
            "vow.sqlalchemy.enlist(), or to exempt() if it may commit separately"
        )
        reject_unenlisted(repr(context.engine.url), remedy)
    if database := _declared[context.dialect]:
        database.reject_earlier_session()


# Use the events of dialects, because those of engines slow down every statement.
for _name in ("do_execute", "do_execute_no_params", "do_executemany"):
    event.listen(Dialect, _name, _check_statement, insert=True)


class _UnitOfWork:
    """The ORM sessions of one transaction, which hold changes that no statement shows."""

    def __init__(self) -> None:
        self.sessions: set[orm.Session] = set()
        self.inserted: weakref.WeakSet[orm.InstanceState[Any]] = weakref.WeakSet()

    def check(self) -> None:
        for session in list(self.sessions):
            modified = filter(session.is_modified, session.dirty)
            for instance in (*session.new, *session.deleted, *modified):
                if database := _database_of(session, instance):
                    raise fail("uncommitted_writes", database.name)

    def discard(self) -> None:
        """Does what the rollback of a session does to its objects, without using a connection."""
        for state in list(self.inserted):
            state.info[_ROLLED_BACK] = True

        for session in list(self.sessions):
            new = session.new
            deleted = session.deleted
            for instance in list(session):
                if instance not in session or not _database_of(session, instance):
                    continue

                if instance in new or inspect(instance) in self.inserted:
                    session.expunge(instance)
                    continue
                if instance in deleted:
                    session.add(instance)
                session.expire(instance)


def _database_of(session: orm.Session, instance: Any) -> EnlistedDatabase | None:
    try:
        return _declared.get(session.get_bind(inspect(instance).mapper).dialect)
    except Exception:  # the session has no engine, or its own get_bind() needs more than a mapper
        return None


@event.listens_for(orm.Session, "after_begin")
def _watch_session(session: orm.Session, *_: object) -> None:
    if unit := watcher(_UnitOfWork):
        unit.sessions.add(session)


@event.listens_for(orm.Session, "before_attach", raw=True)
def _watch_object(session: orm.Session, state: orm.InstanceState[Any]) -> None:
    if unit := watcher(_UnitOfWork):
        unit.sessions.add(session)

        # SQLAlchemy believes that the row exists, and would silently skip the insert.
        if state.has_identity and _ROLLED_BACK in state.info:
            message = f"cannot add this {state.class_.__name__} again: the transaction that inserted it has failed"
            reject(misuse(message, "create the object inside the transaction, so that each attempt has a new one"))


@event.listens_for(orm.Session, "pending_to_persistent")
def _watch_insert(session: orm.Session, instance: Any) -> None:
    if (unit := watcher(_UnitOfWork)) and _database_of(session, instance):
        state = inspect(instance)
        state.info.pop(_ROLLED_BACK, None)
        unit.inserted.add(state)


def _configured_isolation(dialect: Dialect) -> str | None:
    """Returns the isolation_level of create_engine()."""
    level: str | None = getattr(dialect, "_on_connect_isolation_level", None)
    return level and level.replace("_", " ").upper()


def _branch_isolation(dialect: Dialect) -> str | None:
    """Returns the isolation level of the engine's branches."""
    level = _configured_isolation(dialect)
    if dialect.name != "postgresql" and level in (None, "AUTOCOMMIT"):
        # The server's default is REPEATABLE READ, so a stricter level is a choice on which the application may rely.
        return "SERIALIZABLE" if dialect.default_isolation_level == "SERIALIZABLE" else "READ COMMITTED"
    return level or dialect.default_isolation_level


def _set_read_only(set_real: Callable[[Any, bool], None], dbapi_connection: Any, value: bool) -> None:
    """Applies the option postgresql_readonly. The server cannot enforce it for one session of a transaction."""
    if isinstance(dbapi_connection, Session):
        dbapi_connection.is_read_only = value
    else:
        set_real(dbapi_connection, value)


def _intercept_once(engine: Engine) -> None:
    if engine.dialect not in _intercepted:
        _intercepted.add(engine.dialect)
        _Interceptor(engine)


class _Interceptor:
    """The hooks that give an engine sessions in place of its connections during a transaction or snapshot."""

    def __init__(self, engine: Engine) -> None:
        self._dialect = engine.dialect
        self._sessions = NullPool(self._new_session, dialect=engine.dialect)
        self._intercept(engine.pool)

        self._set_real_isolation = engine.dialect.set_isolation_level
        engine.dialect.set_isolation_level = self._set_isolation  # type: ignore[method-assign]
        self._reset_real_isolation = engine.dialect.reset_isolation_level
        engine.dialect.reset_isolation_level = self._reset_isolation  # type: ignore[method-assign]

        if set_real := getattr(engine.dialect, "set_readonly", None):
            engine.dialect.set_readonly = functools.partial(_set_read_only, set_real)  # type: ignore[attr-defined]

    @property
    def _joined(self) -> EnlistedDatabase | None:
        """The engine's database, if it is enlisted and the caller is in a transaction."""
        return _declared.get(self._dialect) if in_transaction() else None

    @property
    def _reading(self) -> Reading[Any] | None:
        """The engine's part of the caller's snapshot."""
        snapshot = current_snapshot()
        return snapshot.find(self._dialect) if snapshot else None

    def _intercept(self, pool: Pool) -> Pool:
        connect = pool.connect
        recreate = pool.recreate

        def connect_or_join() -> PoolProxiedConnection:
            defer_late_work("a new connection", util.await_only if self._dialect.is_async else None)
            if self._joined or self._reading:
                return self._join()

            # Refer to the connection weakly, so that an abandoned one still returns to the pool immediately.
            connection: Any = connect()
            connection.commit = functools.partial(self._commit_unless_in_transaction, weakref.proxy(connection))
            return cast(PoolProxiedConnection, connection)

        pool.connect = connect_or_join  # type: ignore[method-assign]
        pool.recreate = lambda: self._intercept(recreate())  # type: ignore[method-assign]
        return pool

    def _commit_unless_in_transaction(self, connection: Any) -> None:
        if database := self._joined:
            # SQLAlchemy assumes that a failed commit has ended the work, and would return it to the pool.
            connection.dbapi_connection.rollback()
            database.reject_earlier_session()
        connection.dbapi_connection.commit()

    def _new_session(self) -> Any:
        if database := self._joined:
            return database.session(autocommit=_configured_isolation(self._dialect) == "AUTOCOMMIT")
        return SnapshotSession(cast(Reading[Any], self._reading))

    def _join(self) -> PoolProxiedConnection:
        caller = object()
        token = _JOINING.set(caller)
        try:
            connection = self._sessions.connect()
        finally:
            _JOINING.reset(token)

        session: Any = connection.dbapi_connection
        session.rollback = session.close  # SQLAlchemy also rolls back when it closes; see _withdraw_messages()
        session.cursor = functools.partial(self._client_side_cursor, session)

        checkout = _checkouts.get(id(session.dbapi_connection))
        if checkout is None:  # the transaction has ended, so the session's statements fail
            return connection

        # A listener may note the connection's state in `info`, such as the database of its last USE. With a dictionary
        # for each session, that note would be stale, and later statements would reach the wrong database.
        connection.info = checkout.info  # type: ignore[misc]

        try:
            self._check_setup(session, checkout, caller)
        except BaseException:
            connection.close()
            raise
        return connection

    def _check_setup(self, session: Session | SnapshotSession, checkout: Checkout, caller: object) -> None:
        """Rejects a session for which the pool's listeners would configure the shared connection differently."""
        if checkout.borrower is caller or not checkout.has_listeners:
            return

        session.run_if_live(checkout.compare)
        if not checkout.has_diverged:
            return

        if database := self._joined:
            reject(fail("pool_hook", database.name))
        remedy = "the pool's checkout listeners would now run other statements; select the tenant before the block"
        cast(Snapshot, current_snapshot()).reject_read("another tenant's settings", remedy)

    def _client_side_cursor(self, session: Any, *arguments: Any, **options: Any) -> Cursor:
        """Drops the arguments with which the dialects request a cursor that would occupy the shared connection."""
        streaming = getattr(self._dialect, "_sscursor", None)
        arguments = tuple(value for value in arguments if not isinstance(value, str) and value is not streaming)
        options = {key: value for key, value in options.items() if key not in ("name", "server_side")}
        cursor: Cursor = type(session).cursor(session, *arguments, **options)
        return cursor

    def _set_isolation(self, dbapi_connection: Any, level: Any) -> None:
        if isinstance(dbapi_connection, SnapshotSession):  # which has the snapshot's level
            return
        if not isinstance(dbapi_connection, Session):
            self._set_real_isolation(dbapi_connection, level)
            return

        # The transaction has begun, so its level cannot change.
        dbapi_connection.autocommit = level == "AUTOCOMMIT"
        if level not in ("AUTOCOMMIT", _branch_isolation(self._dialect)):
            database = cast(EnlistedDatabase, _declared[self._dialect])
            message = f"cannot change the isolation level of {database.name} in a transaction"
            reject(misuse(message, "pass isolation_level to create_engine()"))

    def _reset_isolation(self, dbapi_connection: Any) -> None:
        # A session keeps the level of its branch, which may differ from the engine's default.
        if isinstance(dbapi_connection, Session):
            dbapi_connection.autocommit = _configured_isolation(self._dialect) == "AUTOCOMMIT"
        else:
            self._reset_real_isolation(dbapi_connection)


def _adapter_of(engine: Engine) -> Adapter:
    return _AsyncAdapter(engine) if engine.dialect.is_async else _Adapter(engine)


class _Adapter(Adapter):
    def __init__(self, engine: Engine) -> None:
        self._engine = engine
        self.driver = engine.dialect.driver
        if engine.dialect.name not in ("postgresql", "mysql", "mariadb"):
            self.driver = f"{engine.dialect.name}+{self.driver}"

    def connect(self) -> Any:
        # Bypass the pool and its events, but not the engine's arguments, creator and do_connect event.
        pool = self._engine.pool
        connection = pool._invoke_creator(_ConnectionRecord(pool, connect=False))

        # A creator that has run a statement has begun a transaction, in which the driver cannot switch to autocommit.
        if self._engine.dialect.name == "postgresql":
            connection.commit()
        return self._engine.dialect.get_driver_connection(connection)

    def borrow(self) -> Any:
        try:
            pooled = self._engine.pool.connect()
        except exc.TimeoutError as error:
            raise PoolTimeout(error.args[0]) from error

        connection: Any = pooled.dbapi_connection
        loan = Loan(pooled.driver_connection, functools.partial(self._give_back, pooled), pooled.info, connection)

        # Keep the settings of the application's listeners, which PostgreSQL's drivers run in a transaction.
        if self._engine.dialect.name == "postgresql":
            try:
                connection.commit()
            except BaseException:
                pooled.invalidate()
                raise
        else:
            loan.isolation = _branch_isolation(self._engine.dialect)

        _checkouts[id(connection)] = Checkout(self._engine.pool, pooled._connection_record, _JOINING.get())
        return loan

    def _give_back(self, pooled: PoolProxiedConnection, is_reusable: bool) -> None:
        checkout = _checkouts.pop(id(pooled.dbapi_connection), None)
        if is_reusable and not (checkout and checkout.has_diverged):
            pooled.close()
        else:
            pooled.invalidate()

    def unwrap(self, error: BaseException) -> BaseException:
        return error.orig if isinstance(error, exc.DBAPIError) and error.orig else error


class _AsyncAdapter(_Adapter):
    """An adapter whose blocking-style methods run in SQLAlchemy's greenlets."""

    def __init__(self, engine: Engine) -> None:
        super().__init__(engine)
        if self.driver == "psycopg":
            self.driver = "psycopg_async"

    async def connect(self) -> Any:
        return await util.greenlet_spawn(super().connect)

    async def borrow(self) -> Loan:
        loan: Loan = await util.greenlet_spawn(super().borrow)
        give_back = self._take_over_asyncpg(loan) if self.driver == "asyncpg" else loan.give_back
        loan.give_back = functools.partial(util.greenlet_spawn, give_back)
        return loan

    def _take_over_asyncpg(self, loan: Loan) -> Callable[[bool], None]:
        """Keeps SQLAlchemy from beginning transactions, which it does itself for this driver."""
        connection = loan.dbapi_connection
        level = connection.isolation_level
        give_back = loan.give_back

        if level and level != "autocommit":
            loan.isolation = level.replace("_", " ")
        connection.isolation_level = "autocommit"

        def restore(is_reusable: bool) -> None:
            connection.isolation_level = level
            give_back(is_reusable)

        return restore

    def unwrap(self, error: BaseException) -> BaseException:
        # SQLAlchemy translates the errors of asyncpg into DB-API classes of its own.
        error = super().unwrap(error)
        is_translated = self.driver == "asyncpg" and isinstance(error, self._engine.dialect.loaded_dbapi.Error)
        return (error.__cause__ or error) if is_translated else error

    def suspend(self, awaitable: Awaitable[T]) -> T:
        with contextlib.suppress(exc.MissingGreenlet):
            return util.await_only(awaitable)

        message = "cannot wait for an asynchronous engine in blocking code on its event loop"
        raise misuse(message, "begin the transaction with `async with`, and call fence() with asyncio.to_thread()")
