"""The statements that the `checkout` listeners of a SQLAlchemy pool would run for the caller.

A listener may configure each connection for its user, as by setting the search path of the current tenant. A
transaction takes only one connection from the pool, which is right for a session only if the listeners would have
configured it in the same way.
"""

from __future__ import annotations

import contextlib
import inspect
from collections.abc import Callable, Generator, Iterator, Mapping
from typing import Any

from ._ambient import without_transaction

Setup = list[object]
_STATEMENT_METHODS = ("execute", "fetch", "callproc", "select_db")  # prefixes


def setup_of(pool: Any, info: Mapping[str, Any]) -> Setup:
    """Calls the listeners with a stand-in for a connection that has this `info`, and returns their statements."""
    setup: Setup = []
    if not pool.dispatch.checkout:
        return setup

    connection = _StandIn(setup, dict(info))
    with without_transaction():
        for listener in pool.dispatch.checkout:
            try:
                listener(connection, connection, connection)
            except Exception as error:  # the caller lacks a tenant, or the listener needs a real result
                setup.append(type(error))

        # Balance the counters of listeners that monitor the pool.
        recorded = list(setup)
        for listener in pool.dispatch.checkin:
            with contextlib.suppress(Exception):
                listener(connection, connection)
    return recorded


class _StandIn:
    """A connection, its entry in the pool, a cursor or a result. It records statements, and runs none."""

    def __init__(self, setup: Setup, info: dict[str, Any], method: str = "") -> None:
        self.info = info
        self._setup = setup
        self._method = method

    def __getattr__(self, name: str) -> _StandIn:
        return _StandIn(self._setup, self.info, name)

    def __call__(self, *arguments: object, **options: object) -> _StandIn:
        if self._method.startswith(_STATEMENT_METHODS):
            self._setup.append((arguments, options))
        return self

    def __getitem__(self, key: object) -> _StandIn:
        return self

    def __iter__(self) -> Iterator[_StandIn]:
        yield self

    # A result may become part of a later statement, which must be the same in each call.
    def __eq__(self, other: object) -> bool:
        return isinstance(other, _StandIn)

    def __hash__(self) -> int:
        return 0

    def __repr__(self) -> str:
        return "<stand-in of vow.sqlalchemy>"

    def __enter__(self) -> _StandIn:
        return self

    def __exit__(self, *exception: object) -> None:
        pass

    def __await__(self) -> Generator[None, None, _StandIn]:
        yield from ()
        return self

    def run_async(self, function: Callable[[_StandIn], object]) -> _StandIn:
        """Stands in for the method of SQLAlchemy's asynchronous connections. Awaiting a stand-in never suspends."""
        result = function(self)
        if inspect.iscoroutine(result):
            with contextlib.closing(result), contextlib.suppress(StopIteration):
                result.send(None)
        return self
