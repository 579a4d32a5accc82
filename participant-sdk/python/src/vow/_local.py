"""The block of Database.local(), in threads and in asyncio tasks."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import math
from collections.abc import Awaitable, Callable, Iterator
from types import TracebackType
from typing import Generic, cast

from ._drivers.link import C
from ._errors import misuse
from ._resource.resource import Resource
from ._resource.work import LOCAL
from ._sagas import reject_in_saga
from ._threads import EventLoop, outlast_cancellation
from ._transaction.attempt import CURRENT
from ._transaction.context import defer_late_work, reject_in_snapshot

ToThread = Callable[[Callable[[], C]], Awaitable[C]]


class LocalScope(Generic[C]):
    """A `with` or `async with` block that commits a local transaction when it ends, or rolls back if it raises.

    `to_thread` runs the begin of an `async with` block, if the library's connections belong to a particular thread.
    """

    def __init__(self, resource: Resource[C], loop: EventLoop, to_thread: ToThread[C] | None = None) -> None:
        self._resource = resource
        self._loop = loop
        self._to_thread = to_thread or (lambda begin: asyncio.wrap_future(resource.workers["begin"].call(begin)))
        self._block = _local_transaction(resource)

    def __enter__(self) -> C:
        return self._block.__enter__()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._block.__exit__(kind, error, traceback)

    async def __aenter__(self) -> C:
        self._loop.adopt_running()
        self._previous = LOCAL.get()
        self._context = contextvars.copy_context()

        # Wait for the begin even after a cancellation, because its transaction would otherwise stay open.
        begun = asyncio.ensure_future(self._to_thread(lambda: self._context.run(self.__enter__)))
        if cancellation := await outlast_cancellation(begun):
            if not begun.exception():
                await self.__aexit__(type(cancellation), cancellation, None)
            raise cancellation

        connection = begun.result()
        LOCAL.set(self._context[LOCAL])
        return connection

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        LOCAL.set(self._previous)

        workers = self._resource.workers["commit"]
        ended = asyncio.wrap_future(workers.call(lambda: self._context.run(self.__exit__, kind, error, traceback)))
        if cancellation := await outlast_cancellation(ended):
            raise cancellation from ended.exception()
        ended.result()


@contextlib.contextmanager
def _local_transaction(resource: Resource[C]) -> Iterator[C]:
    reject_in_snapshot("a local transaction")
    reject_in_saga("a local transaction")
    defer_late_work("a local transaction")
    if attempt := CURRENT.get():
        attempt.check_active("a local transaction")
        remedy = "remove local() to join the transaction, or commit separately in vow.without_transaction()"
        attempt.reject(misuse(f"cannot begin a local transaction of {resource.name} in a transaction", remedy))

    with resource.local("(local)") as work:
        work.link.set_timeout(math.inf)
        yield cast(C, None) if resource.connector.is_borrowed else work.handle
