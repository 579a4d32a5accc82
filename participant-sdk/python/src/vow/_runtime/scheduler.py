"""The threads of a client, and the branches in use, from which commands and recovery must keep away."""

from __future__ import annotations

import threading
import time
from collections import OrderedDict
from collections.abc import Callable, Hashable

from .._names import Preparation
from .._threads import Workers
from .outcomes import Outcomes
from .reports import Reports

_MAX_QUEUED = 10_000  # tasks of one pool; the coordinator resends the commands beyond that
_MAX_FINISHED = 8192
_PHASE_TWO_THREADS = 4  # for each resource, once for xa and once for tcc


class Scheduler:
    def __init__(self, reports: Reports, outcomes: Outcomes) -> None:
        self.closing = False
        self._stopped = False
        self._reports = reports
        self._outcomes = outcomes

        self._mutex = threading.RLock()  # guards the members below
        self._in_use: dict[Hashable, int] = {}
        self._deferred: dict[Hashable, Callable[[], object]] = {}  # submits phase two after the release
        self._finished: OrderedDict[Preparation, str] = OrderedDict()
        self._workers: dict[str, Workers] = {}

    def drain(self, timeout: float) -> None:
        """Sets `closing`, which rejects new work, and waits for the running work."""
        self.closing = True
        until = time.monotonic() + timeout
        while self._in_use and time.monotonic() < until:
            time.sleep(0.01)

    def stop(self) -> None:
        """Skips the submitted tasks that have not begun."""
        self._stopped = True

    def close(self) -> None:
        with self._mutex:
            for workers in self._workers.values():
                workers.close()

    def workers(self, name: str, max_threads: int) -> Workers:
        with self._mutex:
            if name not in self._workers:
                self._workers[name] = Workers(name, max_threads)
            return self._workers[name]

    @property
    def has_branches_in_use(self) -> bool:
        return bool(self._in_use)

    def is_in_use(self, key: Hashable) -> bool:
        return key in self._in_use

    def use(self, key: Hashable, *, exclusive: bool = False) -> bool:
        """Marks a branch as in use, which keeps commands and recovery away from it until release()."""
        with self._mutex:
            count = self._in_use.get(key, 0)
            if exclusive and count:
                return False
            self._in_use[key] = count + 1
            return True

    def release(self, key: Hashable) -> None:
        with self._mutex:
            count = self._in_use.pop(key)
            if count > 1:
                self._in_use[key] = count - 1
                return

            # If the branch was finished meanwhile, its report makes a waiting command unnecessary.
            deferred = self._deferred.pop(key, None)
            if deferred and key not in self._finished and not self.closing:
                deferred()

    def finished(self, preparation: Preparation, action: str) -> None:
        """Reports a committed or rolled-back branch, and remembers it for late commands."""
        with self._mutex:
            self._finished[preparation] = action
            if len(self._finished) > _MAX_FINISHED:
                self._finished.popitem(last=False)
        self._reports.add(preparation, action, {"completed": True})
        self._outcomes.finished(preparation, action)

    def submit_phase_two(self, resource: str, preparation: Preparation, action: str, task: Callable[[], None]) -> bool:
        """Returns true if the commit or rollback was passed to a thread. Defers it while the branch is in use."""
        with self._mutex:
            if self._finished.get(preparation) == action:
                self._reports.add(preparation, action, {"completed": True})
                return False
            if preparation in self._in_use:
                self._deferred[preparation] = lambda: self.submit_phase_two(resource, preparation, action, task)
                return False

            # Confirmations run application code, which may wait for the locks of a prepared xa branch.
            kind = "tcc" if preparation.is_barrier else "xa"
            return self.submit(f"{kind}-{resource}", _PHASE_TWO_THREADS, preparation, task)

    def submit(self, pool: str, max_threads: int, key: Hashable, task: Callable[[], None]) -> bool:
        """Runs the task while its key is in use. Returns false if the key already is, or the pool is full."""

        def execute() -> None:
            try:
                if not self._stopped:
                    task()
            finally:
                self.release(key)

        workers = self.workers(pool, max_threads)
        if workers.pending >= _MAX_QUEUED or not self.use(key, exclusive=True):
            return False

        try:
            workers.submit(execute)
        except RuntimeError:  # no thread could be started
            self.release(key)
            raise
        return True
