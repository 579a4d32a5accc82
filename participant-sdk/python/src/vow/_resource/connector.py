"""The way to reach one database, and to interpret the errors of its driver."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Generic

from .._drivers.bridge import Suspend
from .._drivers.link import C, Fault, Link
from .._errors import Error, fail

Borrow = Callable[[], tuple[Link[C], Callable[[bool], None]]]


@dataclass(frozen=True, eq=False)
class Connector(Generic[C]):
    """The settings of a database that never change. Only an adapter sets the last four."""

    name: str
    link_type: type[Link[C]]
    connect: Callable[[], Link[C]]  # opens a connection for the SDK
    max_connections: int = 16
    pool_timeout: float = 5
    phase_two_connect: Callable[[], Link[C]] | None = None  # replaces `connect` for control connections
    borrow: Borrow[C] | None = None  # takes one of the application's connections
    unwrap: Callable[[BaseException], BaseException] = lambda error: error  # the driver's error inside a library's
    suspend: Suspend | None = None  # of an asynchronous library
    is_bound_to_thread: bool = False  # a borrowed connection still belongs to the thread that has lent it

    @property
    def is_borrowed(self) -> bool:
        return self.borrow is not None

    def classify(self, error: BaseException) -> Fault | None:
        return self.link_type.classify(self.unwrap(error))

    def as_transient(self, name: str, error: BaseException) -> Error | None:
        """Returns VOW-5023 for a transient error of the driver, which a library may have wrapped."""
        if not self.classify(error):
            return None

        transient = fail("transient", name, self.unwrap(error))
        transient.__cause__ = error
        return transient
