"""The check that a rollback leaves every table as it was."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Collection
from typing import Any

from .._catalog import VERDICT_CODES
from .._client import Client
from .._errors import RolledBack
from .._names import Preparation, Xid
from .._own_tables import OWN_TABLES
from .._resource.resource import Resource
from .._transaction.initiator import Initiator

Snapshot = dict[str, Counter[str]]  # the rows of each table
_FINISH_TIMEOUT = 30


def _open_branches(database: Resource[Any], cluster_id: int) -> list[str]:
    return [name for name, _, _ in database.list_prepared() + database.list_tried(cluster_id)]


def wait_until_finished(client: Client, cluster_id: int, xid: str | None = None) -> None:
    """Waits until the client's databases have no open branch of the transaction, or else of the cluster."""

    def matches(name: str) -> bool:
        try:
            found = Preparation.parse(name).xid
        except ValueError:
            return False
        return Xid.parse(found).cluster_id == cluster_id and xid in (None, found)

    until = time.monotonic() + _FINISH_TIMEOUT
    for database in list(client.registry.databases.values()):
        database.open()
        while names := [name for name in _open_branches(database, cluster_id) if matches(name)]:
            if time.monotonic() >= until:
                raise AssertionError(f"{database.name} still has the unfinished branches {names}")
            time.sleep(0.02)


class RollbackCheck:
    def __init__(self, client: Client, ignore: Collection[str]) -> None:
        self._client = client
        self._ignore = ignore
        self.failures: list[str] = []

    def first_attempt(self, *arguments: Any) -> Initiator:
        return _Rehearsal(self, *arguments)

    def snapshot(self) -> Snapshot:
        tables = {}
        for database in list(self._client.registry.databases.values()):
            database.open()
            for table, quoted in database.tables.query("listing the tables", database.tables.sql.LIST_TABLES):
                if table not in self._ignore and table not in OWN_TABLES:
                    rows = database.tables.query(f"reading {quoted}", f"select * from {quoted}")
                    tables[f"{quoted} in {database.name}"] = Counter(repr(tuple(row)) for row in rows)
        return tables

    def verify(self, name: str, xid: str, before: Snapshot) -> None:
        """Raises AssertionError if a table differs from the snapshot."""
        # A called service cancels its tcc branches only after the initiator has returned.
        wait_until_finished(self._client, Xid.parse(xid).cluster_id, xid)
        after = self.snapshot()

        changes = []
        for table in sorted(before.keys() | after.keys()):
            old, new = before.get(table, Counter()), after.get(table, Counter())
            changes += [f"  {table}: removed {row}" for row in old - new]
            changes += [f"  {table}: added {row}" for row in new - old]
        if not changes:
            return

        remedy = "write through an enlisted database, or pass a table that may commit separately in `ignore`"
        self.failures.append("\n".join([f"'{name}' changed tables although it was rolled back; {remedy}", *changes]))
        raise AssertionError(self.failures[-1])


class _Rehearsal(Initiator):
    """An attempt that prepares its branches, and then rolls back with a retryable error instead of voting."""

    def __init__(self, check: RollbackCheck, *arguments: Any) -> None:
        self._check = check
        self._before = check.snapshot()
        super().__init__(*arguments)

    def _vote(self) -> None:
        message = f"check_rollback has rolled back the first attempt of '{self.name}'"
        raise RolledBack(VERDICT_CODES["rolled_back"], message, retryable=True)

    def _ended(self, error: BaseException | None) -> BaseException | None:
        error = super()._ended(error)
        self._check.verify(self.name, self.xid, self._before)
        return error
