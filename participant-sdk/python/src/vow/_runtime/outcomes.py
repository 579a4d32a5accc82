"""The outcomes of transactions that other processes decide."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from .._names import Preparation
from .._session import Coordinator
from .._threads import log, spawn

_TICK = 0.05
_MAX_DELAY = 1  # between the queries for one transaction
_NOT_COMMITTED = ("rolled_back", "nothing_to_commit", "forgotten", "wrong_cluster")


@dataclass(eq=False)
class _Watch:
    notify: Callable[[bool], None]
    unfinished: set[Preparation]
    delay: float
    due: float
    until: float


class Outcomes:
    """Notifies called services of the end of their transactions. Thread-safe.

    The commands for a service's branches usually show the outcome. Queries cover the rest: another process may finish
    a branch, a new leader sends no rollback for an unprepared one, and a service may have no branch at all.
    """

    def __init__(self, coordinator: Coordinator) -> None:
        self._coordinator = coordinator
        self._mutex = threading.Lock()  # guards the members below
        self._watches: dict[str, list[_Watch]] = {}
        self._is_polling = False

    def watch(self, xid: str, until: float, branches: Iterable[Preparation], notify: Callable[[bool], None]) -> None:
        """Calls `notify` once: with true after the commit of the transaction and of `branches`, else with false.

        It also gets false if the outcome is still unknown at the time `until`. It must not block.
        """
        unfinished = set(branches)
        delay = _MAX_DELAY if unfinished else _TICK
        watch = _Watch(notify, unfinished, delay, due=time.monotonic() + delay, until=until)

        with self._mutex:
            self._watches.setdefault(xid, []).append(watch)
            if not self._is_polling:
                spawn("outcomes", self._poll)
                self._is_polling = True

    def finished(self, preparation: Preparation, action: str) -> None:
        """Records that this process has committed or rolled back the branch."""
        ended = []
        with self._mutex:
            for watch in self._watches.get(preparation.xid, ()):
                if preparation in watch.unfinished:
                    watch.unfinished.remove(preparation)
                    if not watch.unfinished:
                        ended.append(watch)

        for watch in ended:
            self._end(preparation.xid, watch, committed=action == "commit")

    def _poll(self) -> None:
        """Queries the transactions that are due, until none is watched."""
        while True:
            time.sleep(_TICK)
            with self._mutex:
                if not self._watches or self._coordinator.closed:
                    self._is_polling = False
                    return
                now = time.monotonic()
                due = [xid for xid, watches in self._watches.items() if any(watch.due <= now for watch in watches)]

            for xid in due:
                self._query(xid)

    def _query(self, xid: str) -> None:
        # Omit `involved`, which would roll back a transaction that is still open.
        reply = self._coordinator.request("GET", f"/v1/transactions/{xid}/outcome", None, timeout=0)
        verdict = reply.body.get("verdict")
        committed = verdict == "committed"

        with self._mutex:
            watches = list(self._watches.get(xid, ()))
        now = time.monotonic()

        for watch in watches:
            # Wait for phase two, so that a callback can read what its request wrote.
            is_visible = committed and not reply.body.get("unfinished")
            if is_visible or verdict in _NOT_COMMITTED or now >= watch.until:
                self._end(xid, watch, committed)
            else:
                watch.delay = min(2 * watch.delay, _MAX_DELAY)
                watch.due = now + watch.delay

    def _end(self, xid: str, watch: _Watch, committed: bool) -> None:
        # A command and a query can both show the outcome. Only the first one finds the watch.
        with self._mutex:
            watches = self._watches.get(xid, [])
            if watch not in watches:
                return
            watches.remove(watch)
            if not watches:
                del self._watches[xid]

        try:
            watch.notify(committed)
        except Exception:
            log.exception("cannot process the outcome of %s", xid)
