"""psycopg 3, with its blocking and its asynchronous connection."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Callable, Iterator, Sequence
from typing import Any, TypeVar

import psycopg
from psycopg.pq import ExecStatus
from psycopg.pq.abc import PGresult
from psycopg.rows import tuple_row

from .link import Handle, Rejection, Result
from .postgres import PostgresLink

P = TypeVar("P", psycopg.Connection[Any], psycopg.AsyncConnection[Any])


@functools.cache
def _inspecting(cursor_class: type[Any]) -> type[Any]:
    """Returns a subclass that shows its SQL to the guard, because the connection never sees that."""

    def override(name: str) -> Callable[..., Any]:
        def method(cursor: Any, query: object, *arguments: Any, **options: Any) -> Any:
            cursor.connection._guard.inspect_sql(query)
            return getattr(cursor_class, name)(cursor, query, *arguments, **options)

        return method

    methods = {name: override(name) for name in ("execute", "executemany", "stream")}
    return type(cursor_class.__name__, (cursor_class,), {"__slots__": (), **methods})


class _Handle(Handle, psycopg.Connection[Any]):
    def cursor(self, *arguments: Any, **options: Any) -> Any:
        cursor = super().cursor(*arguments, **options)
        cursor.__class__ = _inspecting(cursor.__class__)
        return cursor

    @contextlib.contextmanager
    def transaction(self, *arguments: Any, **options: Any) -> Iterator[psycopg.Transaction]:
        """Reports the rollback of the block's savepoint, whose statements pass no cursor."""
        on_rollback = self._guard.watch_rollback()
        with super().transaction(*arguments, **options) as block:
            try:
                yield block
            except BaseException:
                on_rollback()
                raise

    def wait(self, *arguments: Any, **options: Any) -> Any:
        return self._guard.guarded(super().wait, *arguments, **options)


class _BaseLink(PostgresLink[P]):
    DRIVER_ERROR = (psycopg.Error, Rejection)

    @classmethod
    def is_network_error(cls, error: BaseException) -> bool:
        return isinstance(error, psycopg.OperationalError)

    def adopt(self) -> None:
        self._had_autocommit = self.connection.autocommit
        self._notice_sources = sources = set[str | None]()
        self._on_notice = lambda notice: sources.add(notice.source_function)
        self.connection.add_notice_handler(self._on_notice)
        if not self._had_autocommit:
            self._set_autocommit(True)

    def restore(self) -> None:
        self.connection.remove_notice_handler(self._on_notice)
        if not self._had_autocommit:
            self._set_autocommit(False)

    def _set_autocommit(self, value: bool) -> None:
        raise NotImplementedError

    def configure(self, is_control: bool) -> None:
        super().configure(is_control)
        if self.facts["pooled"]:  # prepared statements are session state
            self.connection.prepare_threshold = None

    def isolation(self) -> str | None:
        level = self.connection.isolation_level
        return level.name.replace("_", " ") if level else super().isolation()

    def process_id(self) -> int:
        return self.connection.info.backend_pid

    def fileno(self) -> int:
        return self.connection.pgconn.socket


class PsycopgLink(_BaseLink[psycopg.Connection[Any]]):
    HANDLE = _Handle

    def _set_autocommit(self, value: bool) -> None:
        self.connection.autocommit = value

    def _execute(self, sql: str) -> PGresult:
        """Executes statements in one round trip. Unlike a cursor, it does not cancel them on KeyboardInterrupt."""
        with self.connection.lock:
            result = self.connection.pgconn.exec_(sql.encode())

        if result.status not in (ExecStatus.COMMAND_OK, ExecStatus.TUPLES_OK):
            error = psycopg.errors.error_from_result(result)
            if error.sqlstate:
                raise error
            raise psycopg.OperationalError("the server did not respond in time" if self.timed_out else str(error))

        # A rollback can revert the definition of a table, and a statement that psycopg has prepared for it would then
        # fail. psycopg forgets them after each rollback that it sees, but it has not seen this one.
        if result.command_status == b"ROLLBACK":
            self.connection._prepared.clear()
        return result

    def send(self, sql: str) -> None:
        self._execute(sql)

    def send_and_fetch(self, sql: str) -> Any:
        return self._execute(sql).get_value(0, 0)

    def execute(self, sql: str, parameters: Sequence[object] = ()) -> Result:
        cursor = psycopg.Cursor(self.connection, row_factory=tuple_row)
        cursor.execute(sql, parameters or None, prepare=False)
        return Result(cursor.fetchall() if cursor.description else [], cursor.rowcount)

    def close_driver(self) -> None:
        with self.connection.lock:
            self.connection.close()


class AsyncPsycopgLink(_BaseLink[psycopg.AsyncConnection[Any]]):
    IS_ASYNC = True

    def _set_autocommit(self, value: bool) -> None:
        self.run(self.connection.set_autocommit(value))

    async def _execute(self, sql: str, parameters: Sequence[object]) -> Result:
        """Returns the rows of the last statement, and the number of rows that it has affected."""
        cursor = psycopg.AsyncCursor(self.connection, row_factory=tuple_row)
        await cursor.execute(sql, parameters or None, prepare=False)
        while cursor.nextset():
            pass

        rows = await cursor.fetchall() if cursor.description else []
        return Result(rows, cursor.rowcount)

    def execute(self, sql: str, parameters: Sequence[object] = ()) -> Result:
        return self.run(self._execute(sql, parameters))

    def close_driver(self) -> None:
        self.run(self.connection.close())
