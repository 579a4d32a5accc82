"""Threads, event loops and backoff.

All threads are daemons, because Client.close() runs only after the others have ended.
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import logging
import queue
import random
import threading
from collections.abc import Callable, Coroutine, Iterator
from typing import Any, Generic, TypeVar

T = TypeVar("T")
Tasks = queue.SimpleQueue[Callable[[], object] | None]  # None ends the queue
log = logging.getLogger("vow")
_LOOP_CHECK_INTERVAL = 1


def spawn(name: str, function: Callable[[], object]) -> threading.Thread:
    thread = threading.Thread(target=function, name=f"vow-{name}", daemon=True)
    thread.start()
    return thread


def new_lock() -> threading.Lock:
    """Returns a lock of the class that `threading` has now, which gevent may have replaced since the import."""
    return threading.Lock()


class Lazy(Generic[T]):
    """A value that is created at its first use. Threads that race may each create one, but all get the same.

    It holds the locks and queues of an object that exists before a worker starts. Gunicorn lets gevent patch a worker
    only after the fork, and a lock from before the patching blocks all greenlets, including the one that holds it.
    """

    def __init__(self, create: Callable[[], T]) -> None:
        self._create = create
        self._created: list[T] = []

    def get(self) -> T:
        if not self._created:
            self._created.append(self._create())
        return self._created[0]


def backoff(initial: float, limit: float) -> Iterator[float]:
    while True:
        yield initial * random.uniform(0.5, 1)
        initial = min(2 * initial, limit)


def resolve(future: concurrent.futures.Future[T], function: Callable[[], T]) -> None:
    """Calls the function, and passes its result or its exception to the future."""
    try:
        future.set_result(function())
    except BaseException as error:
        future.set_exception(error)


async def outlast_cancellation(
    future: asyncio.Future[Any], on_cancel: Callable[[], None] = lambda: None
) -> BaseException | None:
    """Waits until the future is done. Returns the cancellation that has arrived meanwhile, if any."""
    cancellation = None
    while not future.done():
        try:
            await asyncio.wait([future])
        except asyncio.CancelledError as raised:
            cancellation = raised
            on_cancel()
    return cancellation


class Workers:
    """A thread pool that grows on demand. Unlike ThreadPoolExecutor, it works while the interpreter shuts down."""

    def __init__(self, name: str, max_threads: int) -> None:
        self._name = name
        self._max_threads = max_threads
        self._tasks: Tasks = queue.SimpleQueue()
        self._mutex = threading.Lock()
        self._threads = 0
        self.pending = 0

    def submit(self, task: Callable[[], object]) -> None:
        with self._mutex:
            if self._threads <= self.pending and self._threads < self._max_threads:
                spawn(self._name, self._work)
                self._threads += 1
            self.pending += 1
            self._tasks.put(task)

    def call(self, function: Callable[[], T]) -> concurrent.futures.Future[T]:
        """Submits the function, and returns the future of its result."""
        future: concurrent.futures.Future[T] = concurrent.futures.Future()

        def execute() -> None:
            if future.set_running_or_notify_cancel():
                resolve(future, function)

        self.submit(execute)
        return future

    def close(self) -> None:
        """Ends the threads once they have executed the queued tasks."""
        with self._mutex:
            for _ in range(self._threads):
                self._tasks.put(None)
            self._threads = 0

    def _work(self) -> None:
        while task := self._tasks.get():
            try:
                task()
            except BaseException:
                log.exception("a task of the pool %s failed", self._name)
            with self._mutex:
                self.pending -= 1


class EventLoop:
    """The event loop of `async def` steps and sagas: the application's, or else one on a thread of its own."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        """Forgets both loops, which do not run in a forked child."""
        self._mutex = Lazy(new_lock)
        self._adopted: asyncio.AbstractEventLoop | None = None
        self._own: asyncio.AbstractEventLoop | None = None
        self.of_server: asyncio.AbstractEventLoop | None = None  # runs until the ASGI lifespan has closed the client

    def adopt_running(self) -> None:
        """Selects the caller's loop, if there is one, because the application's pools work only on that loop."""
        self._adopted = asyncio._get_running_loop() or self._adopted

    @property
    def is_current(self) -> bool:
        running = asyncio._get_running_loop()
        return running is not None and running in (self._adopted, self._own)

    def run(self, coroutine: Coroutine[Any, Any, T], tasks: Tasks | None = None) -> T:
        """Runs the coroutine in a copy of the caller's context, and returns its result.

        Meanwhile, the calling thread executes the tasks that the coroutine submits. Raises
        concurrent.futures.CancelledError if the loop cancels the coroutine, or closes without having finished it.
        """
        tasks = tasks or queue.SimpleQueue()
        loop = self.select()
        future = asyncio.run_coroutine_threadsafe(coroutine, loop)
        future.add_done_callback(lambda _: tasks.put(None))

        while True:
            try:
                task = tasks.get(timeout=_LOOP_CHECK_INTERVAL)
            except queue.Empty:
                if loop.is_closed():
                    raise concurrent.futures.CancelledError("the event loop is closed") from None
                continue

            if task is None:
                return future.result()
            task()

    def select(self) -> asyncio.AbstractEventLoop:
        if self._adopted and not self._adopted.is_closed():
            return self._adopted

        with self._mutex.get():
            if self._own is None:
                self._own = asyncio.new_event_loop()
                spawn("event-loop", self._own.run_forever)
            return self._own
