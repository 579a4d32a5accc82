"""Threads and backoff. All threads are daemons, because Client.close() runs only after the others have ended."""

from __future__ import annotations

import logging
import queue
import random
import threading
from collections.abc import Callable, Iterator

log = logging.getLogger("vow")


def spawn(name: str, function: Callable[[], object]) -> threading.Thread:
    thread = threading.Thread(target=function, name=f"vow-{name}", daemon=True)
    thread.start()
    return thread


def backoff(initial: float, limit: float) -> Iterator[float]:
    while True:
        yield initial * random.uniform(0.5, 1)
        initial = min(2 * initial, limit)


class Workers:
    """A thread pool that grows on demand. Unlike ThreadPoolExecutor, it works while the interpreter shuts down."""

    def __init__(self, name: str, max_threads: int) -> None:
        self._name = name
        self._max_threads = max_threads
        self._tasks: queue.SimpleQueue[Callable[[], object] | None] = queue.SimpleQueue()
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
