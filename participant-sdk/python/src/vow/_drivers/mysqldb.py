"""mysqlclient, whose module is MySQLdb."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import MySQLdb
from MySQLdb.cursors import Cursor

from .link import Rejection
from .mysql import MySQLLink, Result


class MySQLdbLink(MySQLLink[Any]):
    DRIVER_ERROR = (MySQLdb.MySQLError, Rejection)

    def execute(self, sql: str, parameters: Sequence[object] | None = None) -> Result:
        cursor = Cursor(self.connection)
        affected = cursor.execute(sql, parameters)
        return Result(cursor.fetchall(), affected, cursor.lastrowid)

    def fileno(self) -> int:
        return int(self.connection.fileno())
