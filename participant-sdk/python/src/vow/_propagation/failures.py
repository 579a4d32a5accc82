"""Recognizes a request that has failed, although its status is 2xx."""

from __future__ import annotations

import functools
import json
import weakref
from collections.abc import Callable
from typing import Any

from .._transaction.attempt import CURRENT, Attempt

_MULTI_STATUS = 207
_with_exception: weakref.WeakSet[Attempt] = weakref.WeakSet()


def record_exception() -> None:
    """Records that an exception has left the handler of the caller's request."""
    if attempt := CURRENT.get():
        _with_exception.add(attempt)


def has_had_exception(attempt: Attempt) -> bool:
    return attempt in _with_exception


def watch_exception_handler(owner: object, name: str) -> None:
    """Wraps the method with which a framework turns a handler's exception into a response. Idempotent.

    The frameworks' own hooks do not see an exception that another hook has handled before.
    """
    handle: Callable[..., object] = getattr(owner, name)
    if hasattr(handle, "vow_watches"):
        return

    @functools.wraps(handle)
    def record_and_handle(*arguments: object) -> object:
        record_exception()
        return handle(*arguments)

    record_and_handle.__dict__["vow_watches"] = True
    setattr(owner, name, record_and_handle)


def reports_errors(status: int, body: bytes) -> bool:
    """Returns true for a GraphQL response with errors, and for a batch of GraphQL or tRPC with a failed item."""
    if b'"error' not in body:
        return False
    try:
        value = json.loads(body)
    except (ValueError, RecursionError):
        return False

    if not isinstance(value, list):
        return _has_graphql_errors(value)
    has_failed_item = status == _MULTI_STATUS and any(isinstance(item, dict) and "error" in item for item in value)
    return has_failed_item or any(map(_has_graphql_errors, value))


def _has_graphql_errors(value: Any) -> bool:
    if not isinstance(value, dict) or not value.keys() <= {"data", "errors", "extensions"}:
        return False

    errors = value.get("errors")
    return isinstance(errors, list) and any(isinstance(error, dict) and "message" in error for error in errors)
