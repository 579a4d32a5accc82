"""The statements that the `checkout` listeners of a SQLAlchemy pool would run for the caller.

A listener may configure each connection for its user, as by setting the search path of the current tenant. A
transaction takes only one connection from the pool, which is right for a session only if the listeners would have
configured it in the same way.

The listeners cannot run on that connection again. A rollback would revert a setting that they have committed and
cached, RESET ALL would erase the settings of the branch, and DISCARD ALL fails in a transaction.
"""

from __future__ import annotations

import contextlib
import inspect
import itertools
from collections.abc import Callable, Generator, Iterator
from typing import Any

from sqlalchemy.exc import DisconnectionError

from ._ambient import without_transaction

Setup = list[object]  # the statements of one listener, and the class of its exception
_STATEMENT_METHODS = ("execute", "fetch", "callproc", "select_db")  # prefixes


class Checkout:
    """A borrowed connection's entry in its pool, with the statements that have configured it for the borrower."""

    def __init__(self, pool: Any, record: Any, borrower: object) -> None:
        self.borrower = borrower  # the session for which the listeners have really run, if any
        self.has_diverged = False  # the listeners may have cached a setting that the connection lacks
        self.info: dict[Any, Any] = record.info
        self._pool = pool
        self._record = record
        self._setups = self._rehearse()

    @property
    def has_listeners(self) -> bool:
        return bool(self._pool.dispatch.checkout)

    def compare(self) -> None:
        """Sets `has_diverged` if the listeners would run other statements for the caller. Not thread-safe."""
        if not self.has_diverged:
            pairs = itertools.zip_longest(self._setups, self._rehearse(), fillvalue=Setup())
            self.has_diverged = not all(itertools.starmap(_agree, pairs))

    def _rehearse(self) -> list[Setup]:
        """Checks the record in and out again with a stand-in for its connection, and returns each listener's setup.

        In this order, the events alternate with the real ones, so a listener can count them or hold a lock.
        """
        dispatch, record = self._pool.dispatch, self._record
        if not self.has_listeners:
            return []

        connection = record.dbapi_connection
        info = dict(record.info)
        try:
            with without_transaction():
                for listener in dispatch.checkin:
                    self._call(listener, is_checkout=False)
                return [self._call(listener, is_checkout=True) for listener in dispatch.checkout]
        finally:
            record.dbapi_connection = connection
            record.info.update(info | record.info)  # the real checkin may need an entry that a failure has omitted

    def _call(self, listener: Callable[..., object], is_checkout: bool) -> Setup:
        setup: Setup = []
        connection = self._record.dbapi_connection = _StandIn(setup)
        proxy: Any = _StandIn(setup)
        proxy.info = self._record.info

        try:
            if is_checkout:
                listener(connection, self._record, proxy)
            else:
                listener(connection, self._record)
        except Exception as error:  # the caller lacks a tenant, or the listener needs a real result
            setup.append(DisconnectionError if isinstance(error, DisconnectionError) else type(error))
        return setup


def _agree(first: Setup, second: Setup) -> bool:
    """Compares setups up to a request for a new connection, as for an expired token, which the next checkout meets."""
    for statements in itertools.zip_longest(first, second):
        if DisconnectionError in statements:
            break
        if statements[0] != statements[1]:
            return False
    return True


class _StandIn:
    """A connection, a cursor or a result. It records statements, and runs none."""

    def __init__(self, setup: Setup, method: str = "") -> None:
        self._setup = setup
        self._method = method

    def __getattr__(self, name: str) -> _StandIn:
        return _StandIn(self._setup, name)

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
