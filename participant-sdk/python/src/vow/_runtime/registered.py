"""Registered transactions, which Seata's clients can begin and join.

The coordinator replicates the begin and each vote, and a commit covers every branch that has voted. The initiator does
not know them all, so a commit cannot exclude the work of a failed or repeated request, as a native one does.
"""

from __future__ import annotations

import heapq
import threading
import time

from .._errors import fail, misuse
from .._http import REJECTIONS
from .._names import Xid
from .._session import Coordinator, Session
from .._threads import backoff


def begin_registered(coordinator: Coordinator, name: str, timeout: float) -> tuple[Session, Xid]:
    """Begins a transaction, and waits for up to its timeout. One whose response is lost expires without a branch."""
    until = time.monotonic() + timeout
    delays = backoff(0.02, 1)
    while True:
        session = coordinator.require(name, until - time.monotonic())
        request = {"name": name, "application": coordinator.process, "timeout_ms": 1000 * session.timeout_s(timeout)}
        reply = session.request("POST", "/v1/registered", request)

        if reply.code == "ok":
            return session, Xid.parse(reply.body["xid"])
        if reply.code == "denied":
            raise fail("access_denied", name, reply.message)
        if reply.code in REJECTIONS:
            raise misuse(f"cannot begin '{name}': {reply.message}", "correct the options of the transaction")

        time_left = until - time.monotonic()
        if time_left <= 0:
            raise fail("no_coordinator", name, reply.message)
        time.sleep(min(next(delays), time_left))


class ServedPaths:
    """The calls of registered transactions that this process has served, until their deadlines. Thread-safe."""

    def __init__(self) -> None:
        self._mutex = threading.Lock()  # guards the members below
        self._calls: set[tuple[str, int]] = set()
        self._by_deadline: list[tuple[float, str, int]] = []  # a heap

    def add(self, xid: str, path: int, deadline: float) -> bool:
        """Returns false if the call is a duplicate."""
        with self._mutex:
            now = time.monotonic()
            while self._by_deadline and self._by_deadline[0][0] < now:
                expired = heapq.heappop(self._by_deadline)
                self._calls.remove(expired[1:])

            if (xid, path) in self._calls:
                return False
            self._calls.add((xid, path))
            heapq.heappush(self._by_deadline, (deadline, xid, path))
            return True
