"""The names of the SDK's tables in one database, and the statements that run outside any transaction."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, TypeVar

from .._drivers.link import Link
from .._errors import Error
from .pools import Pool

T = TypeVar("T")
_EXPIRY_BATCH = 1000


class Tables:
    """The tables of one database. `control` returns its current pool for phase two and recovery."""

    def __init__(self, sql: type[Link[Any]], control: Callable[[], Pool[Any]]) -> None:
        self.sql = sql  # has the fragments of the dialect
        self.known: dict[str, str] = {}  # the qualified names of the tables that have been found
        self._control = control

    def run(self, operation: str, function: Callable[[Link[Any]], T]) -> T:
        return self._control().run(operation, function)

    def query(self, operation: str, sql: str) -> Sequence[Sequence[Any]]:
        return self.run(operation, lambda link: link.query(sql))

    def look_up(self, name: str) -> str | None:
        """Returns the qualified name of the table, if it exists now."""
        return self.run(f"finding {name}", lambda link: link.find_table(name))

    def find(self, name: str) -> str | None:
        """Returns the qualified name of the table, if it has existed at any call."""
        if name not in self.known and (found := self.look_up(name)):
            self.known[name] = found
        return self.known.get(name)

    def require(self, name: str) -> str:
        """Returns the qualified name of the table, which is created if necessary."""
        if not self.find(name):
            self.run(f"creating {name}", lambda link: link.create_table(name))
        return self.find(name) or name

    def expire_batch(self, table: str, condition: str, order: str, delete: Callable[[str], object]) -> bool:
        """Passes `delete` a statement for the first rows that meet the condition. Returns true for a full batch."""
        expired = f"{table} where {condition}"
        query = f"select count(*) from (select 1 from {expired} limit {_EXPIRY_BATCH}) as expired limit 1"
        count = int(self.query(f"scanning {table}", query)[0][0])
        if not count:
            return False

        # Delete exactly that many rows. With a higher limit, InnoDB would wait for the next row, which may be
        # prepared.
        try:
            delete(self.sql.DELETE_BATCH.format(table=table, rows=f"{expired} order by {order} limit {count}"))
        except Error as error:
            if self.sql.classify(error.__cause__ or error) != "lock_timeout":
                raise
            return False
        return count == _EXPIRY_BATCH
