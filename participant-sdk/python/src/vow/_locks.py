"""Named locks, which a process holds under one lease."""

from __future__ import annotations

import itertools
import threading
import time
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any

from ._errors import fail, misuse
from ._http import Reply
from ._names import MAX_LOCK_NAME_BYTES, checked_name
from ._session import Coordinator
from ._threads import log, spawn
from ._tracing import Span

_RENEWALS_PER_TTL = 5
_MAX_POLL = 2  # the seconds for which the leader holds one request for a lock
_MAX_HOLDING = 32
_ENTERED: ContextVar[tuple[Lock, ...]] = ContextVar("vow.locks", default=())


def _now() -> float:
    """Returns a monotonic time that includes system suspends where possible."""
    return time.clock_gettime(time.CLOCK_BOOTTIME) if hasattr(time, "CLOCK_BOOTTIME") else time.monotonic()


class Lock:
    """A granted lock. It is held until release(), the end of a `with` block, or Client.close()."""

    def __init__(self, lease: Lease, name: str, on_lost: Callable[[], object] | None) -> None:
        self._lease = lease
        self._number = next(lease.numbers)
        self._on_lost = on_lost
        self._on_release: Callable[[], None] | None = None
        self._released = False
        self._revoked = False
        self.name = name
        self.token = 0
        lease.locks[self._number] = self

    @property
    def held(self) -> bool:
        """False once the lock is released or lost. True can be outdated immediately, so writes need a fence."""
        return not self._released and not self._revoked and self._lease.is_valid()

    def release(self) -> None:
        if not self._released:
            self._released = True
            if self._on_release:
                self._on_release()

            self._lease.locks.pop(self._number, None)
            self._lease.releasing.add(self._number)
            self._lease.release(self._number)

    def __enter__(self) -> Lock:
        _ENTERED.set((*_ENTERED.get(), self))
        return self

    def __exit__(self, *exception: object) -> None:
        _ENTERED.set(tuple(lock for lock in _ENTERED.get() if lock is not self))
        self.release()

    def _lose(self) -> None:
        if self._released or self._revoked:
            return
        self._revoked = True

        # A lock without a token was never granted.
        if self.token:
            log.warning("the lock '%s' is lost", self.name)
            if self._on_lost:
                spawn("lock-lost", self._on_lost)


class Lease:
    """A lease and the thread that renews it."""

    def __init__(self, owner: Locks, opened: dict[str, Any], sent: float) -> None:
        self._owner = owner
        self._ttl: float = opened["ttl_ms"] / 1000
        self._expiry = sent + self._ttl
        self._ended = threading.Event()
        self.path = f"/v1/leases/{opened['lease']}"
        self.numbers = itertools.count(1)
        self.locks: dict[int, Lock] = {}
        self.releasing: set[int] = set()
        self.end = self._ended.set
        spawn("lease", self._renew)

    def is_valid(self) -> bool:
        if self._owner.inherited:
            return False
        if _now() >= self._expiry:
            self.end()  # permanently, even if a late renewal succeeds
        return not self._ended.is_set()

    def release(self, number: int) -> bool:
        """Makes one attempt. The lease's thread repeats a failed one."""
        if self.is_valid():
            reply = self._request("DELETE", f"/locks/{number}")
            if reply.code not in ("ok", "not_found"):
                return False
        self.releasing.discard(number)
        return True

    def _request(self, method: str, path: str, body: object = None) -> Reply:
        session = self._owner.coordinator.wait(0.05)
        if not session:
            return Reply("", {})
        return session.request(method, self.path + path, body, limit=self._expiry - _now())

    def _renew(self) -> None:
        """Renews the lease and repeats failed releases until the lease ends, and then loses its locks."""
        interval = self._ttl / _RENEWALS_PER_TTL
        due = _now() + interval
        while True:
            pause = max(0.02, min(due - _now(), 0.25))
            if self._ended.wait(pause) or not self.is_valid():
                break

            sent = _now()
            if sent >= due:
                renewed = self._request_renewal(sent)
                if renewed:
                    due = sent + interval

            # The next renewal takes precedence over the releases.
            for number in self.releasing.copy():
                if _now() >= due or not self.release(number):
                    break

        for lock in list(self.locks.values()):
            lock._lose()

    def _request_renewal(self, sent: float) -> bool:
        """Makes one attempt, and returns true if it has extended the lease."""
        reply = self._request("POST", "/renew", {})
        if reply.code == "not_found":
            self.end()
        if reply.code != "ok" or not self.is_valid():
            return False

        # The TTL counts from the sending, so that the lease ends here before it ends on the leader.
        self._expiry = sent + self._ttl
        for number in reply.body["revoked"]:
            if lock := self.locks.get(number):
                lock._lose()
        return True


class Locks:
    def __init__(self, coordinator: Coordinator) -> None:
        self.coordinator = coordinator
        self.inherited = False  # true in a forked child, which does not hold its parent's locks
        self._mutex = threading.Lock()
        self._lease: Lease | None = None

    def close(self) -> None:
        lease = self._lease
        if lease and lease.is_valid():
            lease.end()
            self.coordinator.request("DELETE", lease.path, None, timeout=0)

    def acquire(
        self, name: str, timeout: float, shared: bool, queue: bool, on_lost: Callable[[], object] | None
    ) -> Lock | None:
        request = {"name": checked_name("lock", name, MAX_LOCK_NAME_BYTES), "shared": shared, "queue": queue}
        until = time.monotonic() + timeout
        span = Span.start("lock_wait", resource=name)
        outcome = "failed"

        try:
            # A request ends with its lease, and starts again under a new one.
            while True:
                lease = self._valid_lease(name, until)
                lock = Lock(lease, name, on_lost)
                try:
                    state = self._request(lock, request, until)
                    if state == "held" and lock.held:
                        outcome = "acquired"
                        return lock
                finally:
                    if outcome != "acquired":
                        lock.release()  # the request may be queued or granted

                if state == "busy":
                    outcome = "busy"
                    return None
                if time.monotonic() >= until:
                    raise fail("lock_unavailable", name, "the lease has ended")
        finally:
            span.end(outcome)

    def _valid_lease(self, name: str, until: float) -> Lease:
        """Returns the current lease, and opens one if necessary."""
        settings = self.coordinator.settings
        request = {"process": self.coordinator.process, "ttl_ms": round(settings.lease_ttl * 1000)}
        while True:
            self.coordinator.wait(max(until - time.monotonic(), settings.call_timeout))
            self.coordinator.check_open()

            with self._mutex:
                if self._lease and self._lease.is_valid():
                    return self._lease

                sent = _now()
                reply = self.coordinator.request("POST", "/v1/leases", request, timeout=0)
                if reply.code == "ok":
                    self._lease = Lease(self, reply.body, sent)
                    return self._lease

            self._pause(name, reply, until)

    def _request(self, lock: Lock, request: dict[str, Any], until: float) -> str:
        """Returns the final state of the request: "held", "busy" or "ended"."""
        lease = lock._lease
        holding = [other._number for other in _ENTERED.get() if other._lease is lease and other.held][:_MAX_HOLDING]
        path = f"{lease.path}/locks/{lock._number}"

        while lease.is_valid():
            wait_ms = round(max(0, min(until - time.monotonic(), _MAX_POLL)) * 1000)
            body = {**request, "wait_ms": wait_ms, "holding": holding}
            reply = self.coordinator.request("POST", path, body, timeout=0.1, wait_ms=wait_ms)

            if reply.code == "not_found":
                lease.end()
            elif reply.code != "ok":
                self._pause(lock.name, reply, until)
            elif reply.body["state"] == "deadlock":
                cycle = reply.body.get("cycle") or [lock.name]
                raise fail("lock_cycle", " -> ".join(cycle), cycle[0])
            elif reply.body["state"] != "waiting":
                lock.token = reply.body.get("token", 0)
                return str(reply.body["state"])
            elif time.monotonic() >= until:
                holder = reply.body.get("holder", {}).get("process")
                raise fail("lock_held", lock.name, holder or "another process")
        return "ended"

    def _pause(self, name: str, reply: Reply, until: float) -> None:
        """Waits before the retry of a failed request, or raises its error if there must be none."""
        if reply.code == "invalid":
            raise misuse(f"the request for the lock '{name}' is invalid: {reply.message}", "correct the request")
        if reply.code == "wrong_cluster":
            raise misuse(reply.message, "set the endpoints to the nodes of the home cluster")
        if reply.code == "denied":
            raise fail("access_denied", name, reply.message)

        if time.monotonic() >= until or self.coordinator.is_in_outage:
            raise fail("lock_unavailable", name, reply.message)
        time.sleep(0.05)
