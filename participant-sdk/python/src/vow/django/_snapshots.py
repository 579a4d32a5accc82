"""Snapshots with Django's ORM, on Django's own backends and on Vow's.

A snapshot has a database wrapper of its own, which `connections[alias]` returns inside the block. The wrapper of the
thread stays untouched, because the tasks of an asynchronous server can share it.
"""

from __future__ import annotations

import contextlib
import functools
import threading
from collections.abc import Callable
from typing import Any

from django.db import DEFAULT_DB_ALIAS, connections
from django.db.utils import ConnectionHandler, load_backend

from .._errors import misuse
from ..adapter import AdapterReader, Loan, Names, current_snapshot
from ._databases import DjangoAdapter, guard_connections

_ORIGIN = "vow_snapshot"  # the hint of a queryset, or the attribute of an object's state, with the ID of its snapshot
_mutex = threading.Lock()  # held while an alias is added
_aliases: set[str] = set()  # of all readers


class Reader(AdapterReader):
    """A database of Django's settings, for Client.snapshot(). Inside the block, its queries read the snapshot.

    `names` are all resource names under which services write to the database. Each snapshot opens a connection.
    """

    def __init__(self, names: Names, alias: str = DEFAULT_DB_ALIAS) -> None:
        backend = load_backend(connections.settings[alias]["ENGINE"]).DatabaseWrapper
        super().__init__(names, _Adapter(alias, backend.Database.__name__.lower()), key=alias)

        # Change Django only in a process that takes snapshots.
        with _mutex:
            if not _aliases:
                _route_queries()
                _track_origins()
            _aliases.add(alias)


class _Adapter(DjangoAdapter):
    def borrow(self) -> Loan:
        wrapper = connections.create_connection(self._alias)
        wrapper.inc_thread_sharing()
        wrapper.ensure_connection()
        wrapper.commit()  # without AUTOCOMMIT, the setup of the connection has begun a transaction
        connection = wrapper.connection

        # Pose as an atomic block, in which Django neither commits nor reconnects, and atomic() is a savepoint.
        wrapper.autocommit = False
        wrapper.in_atomic_block = True
        close = wrapper.close
        wrapper.close = lambda: None  # for close_old_connections()

        def give_back(_: bool) -> None:
            # Close even a connection of a pool, because an unfinished iterator() still has a cursor on it.
            with contextlib.suppress(Exception):
                connection.close()
            close()

        return Loan(connection, give_back, notes={}, dbapi_connection=wrapper)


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


def _check_statement(execute: Callable[..., Any], sql: str, params: Any, many: bool, context: Any) -> Any:
    wrapper = context["connection"]
    if reading := getattr(wrapper, "vow_reading", None):
        return reading.guarded(execute, sql, params, many, context)

    if snapshot := current_snapshot():
        database = f"DATABASES['{wrapper.alias}']"
        if snapshot.find(wrapper.alias):
            snapshot.reject_read(database, "create cursors inside the snapshot's block")
        if not wrapper.settings_dict.get("VOW_EXEMPT"):
            snapshot.reject_read(database, "add its vow.django.Reader, or use it in vow.without_transaction()")
    return execute(sql, params, many, context)


def _guard(connection: Any, **_: object) -> None:
    # Insert it first, because the block of execute_wrapper() removes the last element.
    if _check_statement not in connection.execute_wrappers:
        connection.execute_wrappers.insert(0, _check_statement)


def _track_origins() -> None:
    """Rejects the lazy queries of querysets and objects after their snapshot. Django has no hook for that."""
    # Import the ORM only here, because a database backend imports this package while the ORM is being loaded.
    from django.db.models import Model
    from django.db.models.query import QuerySet, RawQuerySet

    for kind in (QuerySet, RawQuerySet):
        kind.__init__ = _marking_queryset(kind.__init__)
        kind.db = property(_checking_origin(kind.db.fget))
    Model.from_db = classmethod(_marking_object(Model.from_db.__func__))


def _marking_queryset(initialize: Callable[..., None]) -> Callable[..., None]:
    @functools.wraps(initialize)
    def mark(queryset: Any, *arguments: Any, **options: Any) -> None:
        initialize(queryset, *arguments, **options)

        # Copy the hints, which the queryset shares with its source. Its own copies inherit them.
        if snapshot := current_snapshot():
            queryset._hints = {_ORIGIN: snapshot.id, **queryset._hints}

    return mark


def _marking_object(from_db: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(from_db)
    def mark(*arguments: Any, **options: Any) -> Any:
        instance = from_db(*arguments, **options)
        if snapshot := current_snapshot():
            setattr(instance._state, _ORIGIN, snapshot.id)
        return instance

    return mark


def _checking_origin(select_alias: Callable[[Any], str]) -> Callable[[Any], str]:
    """Wraps the property `db`, which a queryset evaluates for each query."""

    def check(queryset: Any) -> str:
        alias = select_alias(queryset)
        if alias not in _aliases or getattr(queryset, "_for_write", False):
            return alias

        # The query for a relation or a deferred field has its object as a hint.
        state = getattr(queryset._hints.get("instance"), "_state", None)
        origin = getattr(state, _ORIGIN, None) or queryset._hints.get(_ORIGIN)
        snapshot = current_snapshot()
        if origin and (snapshot is None or snapshot.id != origin):
            message = f"a lazy query for {queryset.model.__name__} would read outside the snapshot that it comes from"
            remedy = "evaluate it inside the block, with list(), select_related() or prefetch_related()"
            raise misuse(message, remedy)
        return alias

    return check


guard_connections(_guard)
