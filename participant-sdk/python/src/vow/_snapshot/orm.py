"""Rejects SQLAlchemy's sessions and queries that would mix a snapshot with another point in time.

The events of a session do not suffice: none precedes a hit in the identity map, and after an exception in after_begin,
the session keeps its connection, so that the next query would succeed.
"""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any

from sqlalchemy import Dialect, event, orm

from .._errors import misuse
from .scope import SNAPSHOT

_ORIGIN = "vow_snapshot"  # the key of a session's info, or a query's execution option, with the ID of its snapshot


@functools.cache
def track_origins() -> None:
    session: Any = orm.Session
    session._connection_for_bind = _checking_connection(session._connection_for_bind)
    session._identity_lookup = _checking_lookup(session._identity_lookup)

    query: Any = orm.Query
    query.__init__ = _marking_query(query.__init__)
    for name in ("do_execute", "do_execute_no_params"):
        event.listen(Dialect, name, _check_query, insert=True)


def _check_session(session: orm.Session, dialect: Dialect) -> None:
    """Rejects a session that takes objects into or out of a snapshot."""
    snapshot = SNAPSHOT.get()
    origin = session.info.get(_ORIGIN)
    has_objects = len(session.identity_map) > 0

    if snapshot and snapshot.find(dialect):
        if has_objects and origin != snapshot.id:
            remedy = "close the session before the snapshot's block, or open a new session inside it"
            snapshot.reject_read("objects that a session has loaded", remedy)
        session.info[_ORIGIN] = snapshot.id
    elif origin and (snapshot is None or origin != snapshot.id):
        if has_objects:
            remedy = "load all attributes inside the snapshot's block, and close the session there"
            raise misuse("the session has objects from a snapshot, and would now read outside it", remedy)
        del session.info[_ORIGIN]


def _checking_connection(connect: Callable[..., Any]) -> Callable[..., Any]:
    """Wraps the method that a session calls for each query."""

    @functools.wraps(connect)
    def check(session: orm.Session, engine: Any, *arguments: Any, **options: Any) -> Any:
        _check_session(session, engine.dialect)
        return connect(session, engine, *arguments, **options)

    return check


def _checking_lookup(look_up: Callable[..., Any]) -> Callable[..., Any]:
    """Wraps the method by which get() and many-to-one relations find an object without a query."""

    @functools.wraps(look_up)
    def check(session: orm.Session, mapper: Any, *arguments: Any, **options: Any) -> Any:
        instance = look_up(session, mapper, *arguments, **options)
        if SNAPSHOT.get() and isinstance(instance, mapper.class_):
            _check_session(session, session.get_bind(mapper, instance=instance).dialect)
        return instance

    return check


def _marking_query(initialize: Callable[..., None]) -> Callable[..., None]:
    @functools.wraps(initialize)
    def mark(query: Any, *arguments: Any, **options: Any) -> None:
        initialize(query, *arguments, **options)
        if snapshot := SNAPSHOT.get():
            query._execution_options = query._execution_options.union({_ORIGIN: snapshot.id})

    return mark


def _check_query(*arguments: Any) -> None:
    """Rejects a Query from a snapshot's block that is evaluated after it. The last argument is its context."""
    origin = arguments[-1].execution_options.get(_ORIGIN)
    snapshot = SNAPSHOT.get()
    if origin and (snapshot is None or snapshot.id != origin):
        message = "a lazy query would read outside the snapshot that it comes from"
        raise misuse(message, "evaluate it inside the block, for example with all()")
