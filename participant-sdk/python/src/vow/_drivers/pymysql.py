"""PyMySQL."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import pymysql
from pymysql.cursors import Cursor

from .link import Handle, Rejection
from .mysql import SERVER_GONE, MySQLLink, Result


class _Handle(Handle, pymysql.Connection):  # type: ignore[misc]
    def query(self, *arguments: Any, **options: Any) -> Any:
        return self._guard.guarded(super().query, *arguments, **options)

    def _execute_command(self, *arguments: Any) -> Any:
        return self._guard.guarded(super()._execute_command, *arguments)  # type: ignore[misc]

    def connect(self, sock: object = None) -> None:
        """Rejects the reconnection of ping(), because the new session would be outside the transaction."""
        raise pymysql.OperationalError(SERVER_GONE, "cannot reconnect during a transaction")


class PyMySQLLink(MySQLLink[Any]):
    DRIVER_ERROR = (pymysql.MySQLError, Rejection)
    HANDLE = _Handle

    def execute(self, sql: str, parameters: Sequence[object] | None = None) -> Result:
        cursor = Cursor(self.connection)
        affected = cursor.execute(sql, parameters)
        return Result(cursor.fetchall(), affected, cursor.lastrowid)

    def fileno(self) -> int:
        return int(self.connection._sock.fileno())
