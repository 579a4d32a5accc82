"""The transaction of the calling thread or task."""

from __future__ import annotations

import concurrent.futures
import contextlib
import contextvars
import functools
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, ParamSpec, TypeVar

from .._errors import misuse

if TYPE_CHECKING:
    from .._resource import Work
    from .._snapshot import Snapshot
    from .attempt import Attempt
    from .interface import Transaction

P = ParamSpec("P")
T = TypeVar("T")
CURRENT: ContextVar[Attempt | None] = ContextVar("vow.transaction", default=None)
LOCAL: ContextVar[tuple[Work[Any], ...]] = ContextVar("vow.local_transactions", default=())
SNAPSHOT: ContextVar[Snapshot | None] = ContextVar("vow.snapshot", default=None)


def current() -> Transaction:
    """Returns the transaction of the calling thread or task. Raises Misuse if there is none."""
    return current_attempt()


def current_attempt() -> Attempt:
    if (attempt := CURRENT.get()) is None:
        remedy = (
            'use @vow.route("required") or @client.transactional, call the endpoint from a transaction through '
            "Vow's transport and middleware, and start threads with vow.ContextExecutor"
        )
        raise misuse("no transaction is running", remedy)
    return attempt


def reject_in_local(what: str) -> None:
    """Raises Misuse in a local transaction, because the two would commit independently."""
    if any(not work.closed for work in LOCAL.get()):
        message = f"cannot begin {what} in local(), a TCC callback or a saga step of a database"
        raise misuse(message, "use only the connection of the block or callback, or move the work to another step")


def reject_in_snapshot(what: str) -> None:
    """Raises Misuse in a snapshot's block, because the queries of a transaction would read outside the snapshot."""
    if SNAPSHOT.get():
        raise misuse(f"cannot begin {what} in a snapshot", "begin it after the block, or in vow.without_transaction()")


def prevent_commit(error: BaseException) -> None:
    """Fails the caller's transaction and local transactions, even if the application catches the error."""
    for work in LOCAL.get():
        work.fail(error)
    if attempt := CURRENT.get():
        attempt.fail(error)


@contextlib.contextmanager
def essential() -> Iterator[None]:
    """Prevents the commit if the block raises, even if the application catches the error."""
    try:
        yield
    except BaseException as error:
        prevent_commit(error)
        raise


def forget_ended_attempt() -> None:
    """Clears the transaction or snapshot of an earlier request, in whose context Uvicorn can start the next one."""
    attempt = CURRENT.get()
    if attempt and attempt.outcome is not None:
        CURRENT.set(None)

    snapshot = SNAPSHOT.get()
    if snapshot and snapshot.has_ended:
        SNAPSHOT.set(None)


@contextlib.contextmanager
def without_transaction() -> Iterator[None]:
    """Runs the block outside the transaction or snapshot. Its effects survive a rollback, and repeat in a retry."""
    attempt = CURRENT.set(None)
    local = LOCAL.set(())
    snapshot = SNAPSHOT.set(None)
    try:
        yield
    finally:
        SNAPSHOT.reset(snapshot)
        LOCAL.reset(local)
        CURRENT.reset(attempt)


class ContextExecutor(concurrent.futures.ThreadPoolExecutor):
    """A thread pool that runs each function in the transaction or snapshot of the code that submits it."""

    def submit(self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> concurrent.futures.Future[T]:
        context = contextvars.copy_context()
        return super().submit(context.run, functools.partial(fn, *args, **kwargs))
