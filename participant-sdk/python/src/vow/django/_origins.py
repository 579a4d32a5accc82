"""Rejects the lazy queries of querysets and objects after their snapshot. Django has no hook for that."""

from __future__ import annotations

import copy
import functools
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from .._errors import misuse
from ..adapter import Reading, current_snapshot

_ORIGIN = "vow_snapshot"  # the hint of a queryset, or the attribute of an object's state, with the ID of its snapshot


@functools.cache
def track_origins() -> None:
    # Import the ORM only here, because a database backend imports this package while the ORM is being loaded.
    from django.db.models import Model, query
    from django.db.models.sql.compiler import SQLCompiler

    for kind in (query.QuerySet, query.RawQuerySet):
        kind.__init__ = _marking_queryset(kind.__init__)
        kind.db = property(_checking_queryset(kind.db.fget))

    Model.from_db = classmethod(_marking_object(Model.from_db.__func__))
    query.prefetch_one_level = _checking_prefetch(query.prefetch_one_level)
    SQLCompiler.results_iter = _checking_rows(SQLCompiler.results_iter)


def _origin_of(instance: object) -> str | None:
    return getattr(getattr(instance, "_state", None), _ORIGIN, None)


def _check_origin(origin: str | None, model: type) -> None:
    snapshot = current_snapshot()
    if origin and (snapshot is None or snapshot.id != origin):
        message = f"a lazy query for {model.__name__} would read outside the snapshot that it comes from"
        raise misuse(message, "evaluate it inside the block, with list(), select_related() or prefetch_related()")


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
        snapshot = current_snapshot()
        if snapshot and snapshot.find(instance._state.db):
            setattr(instance._state, _ORIGIN, snapshot.id)
        return instance

    return mark


def _checking_queryset(select_alias: Callable[[Any], str]) -> Callable[[Any], str]:
    """Wraps the property `db`, which a queryset evaluates for each query."""

    def check(queryset: Any) -> str:
        # The query for a relation or a deferred field has its object as a hint.
        hints = queryset._hints
        if hints and not getattr(queryset, "_for_write", False):
            _check_origin(_origin_of(hints.get("instance")) or hints.get(_ORIGIN), queryset.model)
        return select_alias(queryset)

    return check


def _checking_prefetch(prefetch: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(prefetch)
    def check(instances: list[Any], prefetcher: Any, lookup: Any, *arguments: Any) -> Any:
        for instance in instances:
            _check_origin(_origin_of(instance), type(instance))

        # Django adds an object to the hints of the lookup's queryset, which other requests may share. Their
        # queries would then appear to come from this snapshot.
        if current_snapshot() and lookup.queryset is not None:
            queryset = lookup.queryset.all()
            lookup = copy.copy(lookup)
            lookup.queryset = queryset
        return prefetch(instances, prefetcher, lookup, *arguments)

    return check


def _checking_rows(results_iter: Callable[..., Iterable[Any]]) -> Callable[..., Iterable[Any]]:
    """Ends an unfinished iterator() with its snapshot, because the remaining objects would have no mark."""

    @functools.wraps(results_iter)
    def check(compiler: Any, *arguments: Any, **options: Any) -> Iterable[Any]:
        rows = results_iter(compiler, *arguments, **options)
        reading = getattr(compiler.connection, "vow_reading", None)
        return _while_usable(reading, rows) if reading else rows

    return check


def _while_usable(reading: Reading[Any], rows: Iterable[Any]) -> Iterator[Any]:
    for row in rows:
        yield row
        reading.check_usable()
