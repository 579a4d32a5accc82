"""PyMySQL."""

from __future__ import annotations

from typing import Any

import pymysql
from pymysql.cursors import Cursor

from .link import Handle, Rejection
from .mysql import SERVER_GONE, MySQLLink


class _Handle(Handle, pymysql.Connection):  # type: ignore[misc]
    def query(self, sql: Any, unbuffered: bool = False) -> Any:
        self._guard.inspect_sql(sql)
        return self._guard.guarded(super().query, sql, unbuffered)

    def _execute_command(self, *arguments: Any) -> Any:
        return self._guard.guarded(super()._execute_command, *arguments)  # type: ignore[misc]

    def connect(self, sock: object = None) -> None:
        """Rejects the reconnection of ping(), because the new session would be outside the transaction."""
        raise pymysql.OperationalError(SERVER_GONE, "cannot reconnect during a transaction")


class PyMySQLLink(MySQLLink[Any]):
    DRIVER_ERROR = (pymysql.MySQLError, Rejection)
    HANDLE = _Handle
    CURSOR = Cursor

    def fileno(self) -> int:
        return int(self.connection._sock.fileno())
