"""The choice of the database transaction in which the caller's statements run."""

from __future__ import annotations

import asyncio
import warnings
from typing import Any

from .._drivers.link import C
from .._errors import fail
from .._resource.resource import Resource
from .._resource.work import LOCAL, Work, begin_failure
from .attempt import CURRENT, Attempt
from .context import current_attempt, reject_in_local


def current_work(resource: Resource[C]) -> Work[C]:
    """Returns the innermost local transaction of the database, or else the current transaction's xa branch."""
    if asyncio._get_running_loop() and not resource.connector.suspend:
        remedy = "use a `def` endpoint, asyncio.to_thread() or an asynchronous driver"
        message = f"{resource.name} blocks the event loop, which stalls under load; {remedy}"
        warnings.warn(message, RuntimeWarning, stacklevel=3)

    if local := resource.find_local():
        return local
    reject_in_local(f"work on {resource.name}")

    attempt = current_attempt()
    work = attempt.find(resource) or _enlist(resource, attempt)
    work.open()
    return work


def find_work(resource: Resource[C]) -> Work[C] | None:
    """Returns the work that current_work() would return, if it exists. Does not block."""
    if local := resource.find_local():
        return local
    attempt = CURRENT.get()
    return attempt.find(resource) if attempt and not LOCAL.get() else None


def _enlist(resource: Resource[C], attempt: Attempt) -> Work[C]:
    """Adds the xa branch. A failure prevents the commit, even if the application catches it."""

    def enlist() -> Work[C]:
        attempt.check_client(resource)
        resource.open()
        resource.require_xa()
        return attempt.enlist(resource)

    try:
        return resource.without_stalling(enlist)
    except BaseException as error:
        attempt.fail(begin_failure(resource.name, error))
        raise


def require_transaction(resource: Resource[Any], call: str) -> None:
    """Raises VOW-5065 unless the caller has a transaction in which the database can work."""
    local = LOCAL.get()
    if not local and CURRENT.get() is None:
        reason = (
            "no transaction or local() is running (there is none in on_commit() and after_commit() callbacks, "
            "and a thread has one only through vow.ContextExecutor)"
        )
        raise fail("message_not_allowed", call, resource.name, reason)

    if local and all(work.connector is not resource.connector for work in local):
        reason = f"the caller is in local() or a callback of {local[-1].connector.name}"
        raise fail("message_not_allowed", call, resource.name, reason, remedy="call it on that database")
