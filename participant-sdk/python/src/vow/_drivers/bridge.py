"""Blocking calls for asynchronous drivers, so that one implementation serves both kinds.

A caller is either a thread, which blocks, or blocking-style code in a task, which its library can suspend. SQLAlchemy,
for example, runs such code in a greenlet.
"""

from __future__ import annotations

import asyncio
import collections
import concurrent.futures
import contextlib
import threading
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Protocol, TypeVar

T = TypeVar("T")
Suspend = Callable[[Awaitable[Any]], Any]
_LOOP_CHECK_INTERVAL = 1


class Runner(Protocol):
    def __call__(self, coroutine: Coroutine[Any, Any, T], /) -> T: ...


def run_on(loop: asyncio.AbstractEventLoop, suspend: Suspend, coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs the coroutine on the loop, and returns its result. Raises ConnectionError if the loop stops first."""
    if asyncio._get_running_loop() is loop:
        result: T = suspend(coroutine)
        return result

    if not loop.is_closed():
        future = asyncio.run_coroutine_threadsafe(coroutine, loop)
        while not concurrent.futures.wait([future], _LOOP_CHECK_INTERVAL).done and loop.is_running():
            pass
        if future.done() and not future.cancelled():
            return future.result()
    else:
        coroutine.close()
    raise ConnectionError("the event loop of the connection has stopped")


def wait_for(future: concurrent.futures.Future[T], suspend: Suspend) -> T:
    """Returns the result of the future, without blocking the caller's event loop."""
    if asyncio._get_running_loop() is None:
        return future.result()
    result: T = suspend(asyncio.wrap_future(future))
    return result


class TaskMutex:
    """A reentrant mutex for both threads and tasks."""

    def __init__(self, suspend: Suspend) -> None:
        self._suspend = suspend
        self._lock = threading.Lock()
        self._waiters: collections.deque[concurrent.futures.Future[None]] = collections.deque()
        self._owner: object = None
        self._depth = 0

    def __enter__(self) -> None:
        caller = asyncio.current_task() if asyncio._get_running_loop() else threading.current_thread()
        if self._owner is not caller:
            while not self._lock.acquire(blocking=False):
                # Register before the second look. A release in between would otherwise wake no one.
                released: concurrent.futures.Future[None] = concurrent.futures.Future()
                self._waiters.append(released)
                if self._lock.locked():
                    wait_for(released, self._suspend)
            self._owner = caller
        self._depth += 1

    def __exit__(self, *exception: object) -> None:
        self._depth -= 1
        if self._depth:
            return

        self._owner = None
        self._lock.release()
        for _ in range(len(self._waiters)):
            with contextlib.suppress(IndexError, concurrent.futures.InvalidStateError):  # woken or cancelled
                self._waiters.popleft().set_result(None)
