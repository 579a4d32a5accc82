"""The readers of the path /snapshot."""

import sys
from typing import Any

from enlisted import Engine

import vow
from vow import mysql, postgres, sqlite


class Source:
    """A reader, and the way to query it. The program's arguments, if any, select an engine instead of a driver."""

    def __init__(self, client: vow.Client, names: list[str], url: str) -> None:
        self.reader: Any
        self._engine: Engine | None = None

        is_mysql = url.startswith("mysql:")
        if url.startswith("sqlite:"):
            self.reader = sqlite.Reader(names, url.removeprefix("sqlite:"))
        elif drivers := sys.argv[1:]:
            self._engine = Engine(client, url, drivers[is_mysql])
            self.reader = self._engine.reader(names)
        elif is_mysql:
            # PyMySQL would otherwise load the system's certificates for each connection, and so for each snapshot.
            self.reader = mysql.Reader(names, url, ssl_disabled=True)
        else:
            self.reader = postgres.Reader(names, url)

    def query(self, view: vow.Snapshot, statement: str) -> str | None:
        """Returns the first value of the result as text."""
        try:
            value = self._first_value(view, statement)
        except Exception:
            if not statement.startswith("-- ignore"):
                raise
            return None

        if isinstance(value, bytes):
            return value.decode()
        return None if value is None else str(value)

    def _first_value(self, view: vow.Snapshot, statement: str) -> object:
        if self._engine:
            return self._engine.execute(statement)

        cursor = view.connection(self.reader).cursor()
        cursor.execute(statement)
        rows = cursor.fetchall() if cursor.description else []
        return rows[0][0] if rows else None
