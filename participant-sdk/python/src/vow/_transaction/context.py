"""The transaction of the calling thread or task."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Iterator

from .._callbacks import Callback
from .._drivers.bridge import Suspend, wait_for
from .._errors import fail, misuse
from .._locks import Lock
from .._resource.work import LOCAL
from .._snapshot.scope import SNAPSHOT
from .attempt import CURRENT, Attempt
from .interface import Transaction


def current() -> Transaction:
    """Returns the transaction of the calling thread or task. Raises Misuse if there is none.

    Example::

        print(f"{vow.current().xid} has {vow.current().time_left:.0f} s left")
    """
    return current_attempt()


def current_attempt() -> Attempt:
    if (attempt := CURRENT.get()) is None:
        remedy = (
            'use @vow.route("required") or @client.transactional, call the endpoint from a transaction through '
            "Vow's transport and middleware, and start threads with vow.ContextExecutor"
        )
        raise misuse("no transaction is running", remedy)
    return attempt


def in_transaction() -> bool:
    """Returns true in a transaction, in local(), and in a step or TCC callback of a database.

    Example::

        bind = engine if vow.in_transaction() else replica_engine
    """
    return CURRENT.get() is not None or bool(LOCAL.get())


def defer_late_work(what: str, suspend: Suspend | None = None) -> None:
    """Makes work that has outlived its transaction wait for the commit, and leave the transaction.

    Does nothing unless the client has the option. Blocking code on an event loop can wait only through `suspend`.
    """
    attempt = CURRENT.get()
    if attempt is None or (suspend is None and asyncio._get_running_loop()):
        return

    if commit := attempt.watch_commit():
        _leave_committed(attempt, what, wait_for(commit, suspend) if suspend else commit.result())


async def defer_late_task(what: str) -> None:
    """The same as defer_late_work(), for a coroutine."""
    attempt = CURRENT.get()
    if attempt and (commit := attempt.watch_commit()):
        _leave_committed(attempt, what, await asyncio.wrap_future(commit))


def _leave_committed(attempt: Attempt, what: str, is_committed: bool) -> None:
    if not is_committed:
        raise fail("late_work_not_committed", what, attempt.name)
    CURRENT.set(None)


def after_commit(callback: Callable[[], object]) -> None:
    """Runs the callback after the current transaction has committed, or immediately if there is none.

    In local() or a saga step of a database, it waits for that commit. Transaction.after_commit() has the details.

    Example::

        with client.transaction():
            orders.connection().execute("insert into purchase values (%s)", ["lamp"])
            vow.after_commit(lambda: send_confirmation("ada"))
    """
    defer_late_work("after_commit()")
    if attempt := CURRENT.get():
        attempt.after_commit(callback)
    elif unfinished := [work for work in LOCAL.get() if not work.closed]:
        unfinished[-1].after_commit(Callback(callback).run)
    else:
        Callback(callback).run()


def reject_in_local(what: str) -> None:
    """Raises Misuse in a local transaction, because the two would commit independently."""
    if any(not work.closed for work in LOCAL.get()):
        message = f"cannot begin {what} in local(), a TCC callback or a saga step of a database"
        raise misuse(message, "use only the connection of the block or callback, or move the work to another step")


def reject_in_snapshot(what: str) -> None:
    """Raises Misuse in a snapshot's block, because the queries of a transaction would read outside the snapshot."""
    if SNAPSHOT.get():
        raise misuse(f"cannot begin {what} in a snapshot", "begin it after the block, or in vow.without_transaction()")


def watch_release(lock: Lock) -> None:
    """Makes the release of a new lock prevent the commit of the caller's transaction, unless that has fenced with it.

    The next holder would miss the uncommitted writes. After a fence, it waits for the fence's row until the commit.
    """
    transaction = LOCAL.get()[-1] if LOCAL.get() else CURRENT.get()
    if transaction is None:
        return

    def on_release() -> None:
        if (lock.name, lock.token) not in transaction.fences:
            message = f"the lock '{lock.name}' was released before its transaction committed"
            remedy = (
                "fence with it first, or hold it around the whole transaction; for an unrelated lock, use "
                "vow.without_transaction()"
            )
            transaction.failures.obstacles.append(misuse(message, remedy))

    lock._on_release = on_release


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
