"""SQLAlchemy engines with the interfaces of plain drivers, so that the scenarios can test them."""

import contextlib
import functools
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import Any

import vow

# PgBouncer before 1.21 loses prepared statements, and the runner recognizes a statement only by its text.
ASYNCPG_ARGUMENTS = {
    "statement_cache_size": 0,
    "prepared_statement_cache_size": 0,
    "prepared_statement_name_func": lambda: "",
}

TENANT: ContextVar[str | None] = ContextVar("tenant", default=None)


def select_tenant(connection: Any, *_: object) -> None:
    if tenant := TENANT.get():
        connection.cursor().execute(f"SET application_name = {tenant}")


class Engine:
    """A blocking or asynchronous engine, for callers on threads."""

    def __init__(self, client: vow.Client, url: str, driver: str) -> None:
        # Import SQLAlchemy only here, because that takes longer than the rest of the program's startup.
        from sqlalchemy import create_engine, make_url
        from sqlalchemy.ext.asyncio import create_async_engine
        from sqlalchemy.util import greenlet_spawn

        parsed = make_url(url)
        parsed = parsed.set(drivername=f"{parsed.drivername}+{driver}")
        is_async = parsed.get_dialect().is_async
        arguments = ASYNCPG_ARGUMENTS if driver == "asyncpg" else {}
        engine = create_async_engine(parsed, connect_args=arguments) if is_async else create_engine(parsed)

        self._run: Callable[[Any], Any] = lambda function: (
            client.loop.run(greenlet_spawn(function)) if is_async else function()
        )
        self._original: Any = engine
        self._engine: Any = getattr(engine, "sync_engine", engine).execution_options(isolation_level="AUTOCOMMIT")

    def _call(self, function: Callable[[Any], Any]) -> Any:
        """Calls the function with a new connection of the engine."""

        def call() -> Any:
            with self._engine.connect() as connection:
                return function(connection)

        return self._run(call)

    def execute(self, statement: str) -> object:
        """Returns the first value of the result, if there is one."""

        def execute(connection: Any) -> object:
            result = connection.exec_driver_sql(statement, execution_options={"no_parameters": True})
            return result.scalar() if result.returns_rows else None

        return self._call(execute)

    def reader(self, names: list[str]) -> vow.Reader[None]:
        from vow.sqlalchemy import Reader

        return Reader(names, self._original)


class Enlisted(Engine):
    """The database, which also serves as its own connection and cursor."""

    def __init__(self, client: vow.Client, name: str, url: str, driver: str, **options: Any) -> None:
        from sqlalchemy import event

        from vow.sqlalchemy import enlist

        super().__init__(client, url, driver)
        event.listen(self._engine.pool, "checkout", select_tenant)
        if control_url := options.get("phase_two_connect"):
            options["phase_two_connect"] = Engine(client, control_url, driver)._original
        self._database = enlist(client, name, self._original, **options)
        self.check = self._database.check
        self.fence = self._database.fence

    def connection(self) -> "Enlisted":
        return self

    cursor = connection

    def publish(
        self, topic: str, key: str, payload: str | bytes, headers: dict[str, str] | None, lock_key: bool
    ) -> str:
        def publish(session: Any) -> Any:
            return self._database.publish(topic, key, payload, headers, session=session, lock_key=lock_key)

        return str(self._call(publish))

    def once(self, consumer: str, id: str) -> bool:
        return bool(self._call(lambda session: self._database.once(consumer, id, session=session)))

    @contextlib.contextmanager
    def local(self) -> Iterator["Enlisted"]:
        with self._database.local():
            yield self

    def tcc(self, name: str, *callbacks: Callable[..., Any]) -> Callable[[Any], Any]:
        return self._database.tcc(name, *(functools.partial(callback, self) for callback in callbacks))

    def step(self, name: str, *, compensate: Callable[..., Any]) -> Callable[[Callable[..., Any]], object]:
        register = self._database.step(name, compensate=functools.partial(compensate, self))
        return lambda function: register(functools.partial(function, self))
