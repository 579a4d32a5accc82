"""SQLite through the standard library, for tcc actions, saga steps, fences, once() and snapshots."""

from __future__ import annotations

import contextlib
import functools
import inspect
import os
import sqlite3
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from ._client import Client
from ._database import DriverDatabase
from ._drivers.link import READER_OPTIONS, Fault, Guard, Handle, Link, LinkOptions, Result
from ._drivers.sql import SQLITE
from ._errors import Error, fail
from ._messages import Headers, Key, Payload
from ._names import Preparation
from ._resource.connector import Connector
from ._snapshot.reader import DriverReader, Names
from ._transaction.context import essential

__all__ = ["Reader", "SQLite"]

_TABLES = {
    "vow_branch": """CREATE TABLE IF NOT EXISTS main.vow_branch(xid TEXT NOT NULL, branch TEXT NOT NULL,
      nonce INTEGER NOT NULL, kind TEXT NOT NULL, action TEXT NOT NULL, state TEXT NOT NULL, payload BLOB,
      created_at INTEGER NOT NULL, deadline INTEGER NOT NULL, PRIMARY KEY(xid, branch));
      CREATE UNIQUE INDEX IF NOT EXISTS main.vow_branch_one_prepared ON vow_branch(state)
      WHERE state = 'prepared' AND kind = 'xa';
      CREATE INDEX IF NOT EXISTS main.vow_branch_state ON vow_branch(state, created_at)""",
    "vow_fence": "CREATE TABLE IF NOT EXISTS main.vow_fence(name TEXT PRIMARY KEY NOT NULL, token INTEGER NOT NULL)",
    "vow_expiry": "CREATE TABLE IF NOT EXISTS main.vow_expiry(scope INTEGER PRIMARY KEY, deadline INTEGER NOT NULL)",
    "vow_inbox": """CREATE TABLE IF NOT EXISTS main.vow_inbox(consumer TEXT NOT NULL, id TEXT NOT NULL,
      created_at INTEGER NOT NULL, duplicates INTEGER NOT NULL, PRIMARY KEY(consumer, id));
      CREATE INDEX IF NOT EXISTS main.vow_inbox_created_at ON vow_inbox(created_at)""",
}


class _Handle(Handle):
    """A proxy for a connection or cursor, because objects of sqlite3 cannot share their state."""

    _target: Any
    _parent: _Handle | None  # the connection of a cursor

    def __init__(self, guard: Guard[Any], target: object, parent: _Handle | None = None) -> None:
        object.__setattr__(self, "_guard", guard)
        object.__setattr__(self, "_target", target)
        object.__setattr__(self, "_parent", parent)

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._target, name)
        if name == "connection":
            return self._parent or self
        return functools.partial(self._call, value) if inspect.isbuiltin(value) else value

    def __setattr__(self, name: str, value: object) -> None:
        setattr(self._target, name, value)

    def __enter__(self) -> _Handle:
        return self

    def __iter__(self) -> _Handle:
        return self

    def __next__(self) -> Any:
        return self._call(next, self._target)

    def close(self) -> None:
        if self._parent is None:
            super().close()
        self._target.close()

    def _call(self, method: Any, *arguments: object, **options: object) -> Any:
        if arguments and method.__name__ in ("execute", "executemany"):
            self._guard.inspect_sql(arguments[0])

        result = self._guard.guarded(method, *arguments, **options)
        return _Handle(self._guard, result, self._parent or self) if isinstance(result, sqlite3.Cursor) else result


class _Link(Link[sqlite3.Connection]):
    DIALECT = SQLITE
    DRIVER_ERROR = (sqlite3.Error,)
    HANDLE = _Handle
    NOW = "CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER)"
    LIST_TABLES = (
        """SELECT name, printf('"%w"', name) FROM sqlite_master WHERE type = 'table' AND name NOT GLOB 'sqlite_*'"""
    )
    DELETE_BATCH = "DELETE FROM {table} WHERE rowid IN (SELECT rowid FROM {rows})"
    IS_SERVER = False

    def __init__(self, path: str, lock_timeout: float, read_only: bool = False) -> None:
        self._path = path
        name = f"{Path(path).as_uri()}?mode=ro" if read_only else path
        try:
            connection = sqlite3.connect(
                name, timeout=lock_timeout, isolation_level=None, check_same_thread=False, uri=True
            )
        except sqlite3.Error as error:
            raise fail("sqlite.cannot_use", path, error) from error
        super().__init__(connection, LinkOptions(lock_timeout))
        self.facts["without_xa"] = "SQLite"

    def configure(self, is_control: bool) -> None:
        try:
            self.query("PRAGMA synchronous = FULL")
            mode = self.query("PRAGMA journal_mode = WAL")[0][0]
        except sqlite3.Error as error:
            key = "sqlite.busy" if self.classify(error) else "sqlite.cannot_use"
            raise fail(key, self._path, error) from error

        if mode != "wal":
            raise fail("sqlite.no_wal", self._path, mode)

    @classmethod
    def connect_error(cls, error: Exception) -> Error:
        return fail("sqlite.cannot_use", "the file", error)

    @classmethod
    def exhausted_error(cls, resource: str, size: int, timeout: float) -> Error:
        return fail("sqlite.busy", resource, "another thread uses the connection")

    @classmethod
    def classify(cls, error: BaseException) -> Fault | None:
        is_busy = isinstance(error, sqlite3.OperationalError) and "database is locked" in str(error)
        return "conflict" if is_busy else None

    def is_application_error(self, error: BaseException) -> bool:
        return isinstance(error, sqlite3.IntegrityError)

    def is_missing_table(self, error: Exception) -> bool:
        return "no such table" in str(error)

    def translate(self, error: Exception, operation: str, branch: str | None = None) -> Error:
        if self.classify(error):
            return fail("sqlite.busy", self._path, error)
        return fail("sqlite.action_failed", self._path, error, name=branch or operation)

    def execute(self, sql: str, parameters: Sequence[object] = ()) -> Result:
        cursor = self.connection.cursor()
        cursor.row_factory = None
        cursor.execute(sql.replace("%s", "?"), parameters)
        return Result(cursor.fetchall(), cursor.rowcount)

    def find_table(self, name: str) -> str | None:
        return f"main.{name}" if self.query("SELECT 1 FROM main.sqlite_master WHERE name = %s", name) else None

    def create_table(self, name: str) -> None:
        self.connection.executescript(f"BEGIN IMMEDIATE; {_TABLES[name]}; COMMIT")

    def add_to_inbox(self, table: str, consumer: str, message_id: str) -> bool:
        insert = f"INSERT INTO {table} VALUES (%s, %s, {self.NOW}, 0) ON CONFLICT DO NOTHING"
        return self.write(insert, consumer, message_id)

    def begin_local(self, branch: str) -> None:
        try:
            self.query("BEGIN IMMEDIATE")
            self.query("SAVEPOINT vow_work")
        except sqlite3.Error as error:
            raise self.translate(error, "", branch) from error

    def check_local(self, branch: str) -> None:
        try:
            self.query("RELEASE SAVEPOINT vow_work")
        except sqlite3.Error as error:
            if "no such savepoint" in str(error):
                raise fail("sqlite.rolled_back_by_sqlite", self._path) from error
            raise self.translate(error, "", branch) from error

    def commit_local(self, branch: str) -> None:
        try:
            self.query("COMMIT")
        except sqlite3.Error as error:
            raise fail("sqlite.local_commit_in_doubt", error, branch=branch) from error

    def roll_back(self, preparation: Preparation | None) -> None:
        self.query("ROLLBACK")

    def begin_snapshot(self) -> None:
        self.query("BEGIN")

    def open_snapshot(self) -> bool:
        self.query("SELECT count(*) FROM sqlite_master")
        return True


class SQLite(DriverDatabase[sqlite3.Connection]):
    """A SQLite file, which is switched to WAL mode. Create one object for each file. Durations are seconds.

    Example::

        ledger = vow.sqlite.SQLite(client, "ledger", "/var/lib/shop/ledger.db")
    """

    def __init__(
        self,
        client: Client,
        name: str,
        path: str | os.PathLike[str],
        *,
        pool_timeout: float = 5,
        lock_timeout: float = 2,
        retention: float = 24 * 3600,
    ) -> None:
        connect = functools.partial(_Link, os.path.abspath(path), lock_timeout)
        super().__init__(client, Connector(name, _Link, connect, 1, pool_timeout), retention)

        self._forking: list[Link[sqlite3.Connection]] = []
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(
                before=self._before_fork, after_in_parent=self._after_fork, after_in_child=self._forking.clear
            )

    def publish(
        self, topic: str, key: Key, payload: Payload, headers: Headers = None, *, lock_key: bool = False
    ) -> str:
        """Raises Misuse, because only the C++ SDK can run the relay beside an SQLite database."""
        with essential():
            raise fail("outbox_in_sqlite", self.name)

    def _before_fork(self) -> None:
        # SQLite tracks its file locks in process memory, so a child would assume locks that only its parent
        # holds.
        if self._resource.is_open:
            with contextlib.suppress(Error):
                link, _ = self._resource.pools.work.acquire(lambda link: link.close(), is_work=False)
                self._forking.append(link)

    def _after_fork(self) -> None:
        while self._forking:
            self._resource.pools.work.release(self._forking.pop(), reuse=False)


class Reader(DriverReader[sqlite3.Connection]):
    """A SQLite file for Client.snapshot(), which opens it read-only.

    `names` are all resource names under which services write to the file.
    """

    def __init__(self, names: Names, path: str | os.PathLike[str]) -> None:
        connect = functools.partial(_Link, os.path.abspath(path), READER_OPTIONS.lock_timeout, read_only=True)
        super().__init__(names, connect)
