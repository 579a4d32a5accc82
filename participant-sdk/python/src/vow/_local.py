"""The block of Database.local(), in threads and in asyncio tasks."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import math
from collections.abc import Callable, Iterator
from types import TracebackType
from typing import Generic, TypeVar, cast

from ._drivers.link import C
from ._errors import misuse
from ._resource import Resource
from ._threads import outlast_cancellation
from ._transaction import CURRENT, LOCAL

T = TypeVar("T")


class LocalScope(Generic[C]):
    """A `with` or `async with` block that commits a local transaction when it ends, or rolls back if it raises."""

    def __init__(self, resource: Resource[C]) -> None:
        self._resource = resource
        self._block = _local_transaction(resource)

    def __enter__(self) -> C:
        return self._block.__enter__()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._block.__exit__(kind, error, traceback)

    async def __aenter__(self) -> C:
        self._resource.client.loop.adopt_running()
        self._previous = LOCAL.get()
        self._context = contextvars.copy_context()

        begun, cancellation = await self._in_thread("begin", self.__enter__)
        if cancellation:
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

        ended, cancellation = await self._in_thread("commit", functools.partial(self.__exit__, kind, error, traceback))
        if cancellation:
            raise cancellation from ended.exception()
        ended.result()

    async def _in_thread(self, pool: str, function: Callable[[], T]) -> tuple[asyncio.Future[T], BaseException | None]:
        """Runs the function to completion, because abandoning it would leave the transaction open."""
        workers = self._resource.workers[pool]
        return await outlast_cancellation(workers.call(lambda: self._context.run(function)))


@contextlib.contextmanager
def _local_transaction(resource: Resource[C]) -> Iterator[C]:
    if attempt := CURRENT.get():
        remedy = "remove local() to join the transaction, or commit separately in vow.without_transaction()"
        error = misuse(f"cannot begin a local transaction of {resource.name} in a transaction", remedy)
        attempt.fail(error)
        raise error

    with resource.local("(local)") as work:
        work.link.set_timeout(math.inf)
        yield cast(C, None) if resource.is_borrowed else work.handle
