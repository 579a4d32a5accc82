"""Snapshots with Django's ORM, on Django's own backends and on Vow's.

A snapshot has a database wrapper of its own, which `connections[alias]` returns inside the block. The wrapper of the
thread stays untouched, because the tasks of an asynchronous server can share it.
"""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any

from django.db import DEFAULT_DB_ALIAS, connections
from django.db.utils import ConnectionHandler, load_backend

from .._ambient import without_transaction
from ..adapter import AdapterReader, Loan, Names, current_snapshot
from ._databases import DjangoAdapter
from ._origins import track_origins


class Reader(AdapterReader):
    """A database of Django's settings, for Client.snapshot(). Inside the block, its queries read the snapshot.

    `names` are all resource names under which services write to the database. Each snapshot opens a connection.

    Example::

        with client.snapshot(vow.django.Reader("orders"), vow.django.Reader("billing", alias="billing")):
            unbilled = Order.objects.count() - Invoice.objects.using("billing").count()
    """

    def __init__(self, names: Names, alias: str = DEFAULT_DB_ALIAS) -> None:
        backend = load_backend(connections.settings[alias]["ENGINE"]).DatabaseWrapper
        super().__init__(names, _Adapter(alias, backend.Database.__name__.lower()), key=alias)

        # Change Django's classes only in a process that takes snapshots.
        _route_queries()
        track_origins()


class _Adapter(DjangoAdapter):
    def borrow(self) -> Loan:
        wrapper = connections.create_connection(self._alias)
        wrapper.inc_thread_sharing()

        # Bypass Django's pool. After an unfinished iterator(), the connection could not return to it.
        options = {key: value for key, value in wrapper.settings_dict["OPTIONS"].items() if key != "pool"}
        wrapper.settings_dict = {**wrapper.settings_dict, "OPTIONS": options}
        wrapper.ensure_connection()
        wrapper.commit()  # without AUTOCOMMIT, the setup of the connection has begun a transaction

        # Pose as an atomic block, in which Django neither commits nor reconnects, and atomic() is a savepoint.
        wrapper.autocommit = False
        wrapper.in_atomic_block = True
        wrapper.on_commit = self._on_commit
        close = wrapper.close
        wrapper.close = lambda: None  # for close_old_connections()

        wrapper.make_cursor = functools.partial(_make_cursor, wrapper.make_cursor)
        wrapper.make_debug_cursor = functools.partial(_make_cursor, wrapper.make_debug_cursor)
        return Loan(wrapper.connection, lambda _: close(), notes={}, dbapi_connection=wrapper)

    def _on_commit(self, func: Callable[[], object], robust: bool = False) -> None:
        """Passes the function to the thread's own wrapper, because that of the snapshot never commits."""
        with without_transaction():
            connections[self._alias].on_commit(func, robust)


def _make_cursor(make: Callable[[Any], Any], driver_cursor: Any) -> Any:
    """Returns a cursor whose close() waits for the statements of other threads, because it uses the connection."""
    cursor = make(driver_cursor)
    if reading := getattr(cursor.db, "vow_reading", None):
        cursor.close = functools.partial(reading.run_if_usable, driver_cursor.close)
    return cursor


@functools.cache
def _route_queries() -> None:
    """Makes `connections` return the wrappers of the current snapshot."""
    own_wrapper = ConnectionHandler.__getitem__

    def find_wrapper(handler: Any, alias: str) -> Any:
        snapshot = current_snapshot()
        reading = snapshot.find(alias) if snapshot and handler is connections else None
        if reading is None:
            return own_wrapper(handler, alias)

        wrapper = reading.link.cursor_source
        wrapper.vow_reading = reading
        return wrapper

    ConnectionHandler.__getitem__ = find_wrapper
