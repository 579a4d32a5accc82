"""The session with the coordinator: finding the leader, polling for commands, and generating xids."""

from __future__ import annotations

import collections
import itertools
import math
import os
import socket
import ssl
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from ._catalog import VERDICT_CODES
from ._errors import Error, fail, misuse
from ._http import REJECTIONS, Channel, Reply
from ._names import MAX_SEQUENCE, Xid
from ._threads import backoff, log

Body = Callable[["Session"], dict[str, Any]]
_VERDICTS = {"committed", "nothing_to_commit", "accepted", *VERDICT_CODES}
_POLL_MS = 1000
_AWAITED_BACKOFF = 0.1  # the longest backoff while callers need a session
_FIRST_WARNING_DELAY = 2  # without a session
_WARNING_INTERVAL = 30


@dataclass(frozen=True)
class Settings:
    endpoints: list[str]
    use_tls: bool
    ca_file: str | None
    cert_file: str | None
    key_file: str | None
    token: str | None = field(repr=False)
    cluster_id: int
    process: str | None
    call_timeout: float
    coordinator_timeout: float
    recovery_interval: float
    recovery_age: float
    lease_ttl: float
    step_threads: int
    defer_late_work: bool = False

    def load_tls(self) -> ssl.SSLContext | None:
        if not self.use_tls:
            return None
        tls = ssl.create_default_context(cafile=self.ca_file)
        if self.cert_file:
            tls.load_cert_chain(self.cert_file, self.key_file)
        return tls


class Session:
    """A session, which is bound to the node that opened it."""

    def __init__(self, coordinator: Coordinator, channel: Channel, opened: dict[str, Any]) -> None:
        self._coordinator = coordinator
        self._opened = opened
        self._sequence = itertools.count(1)
        self._clock_offset_ms: float = opened["clock_ms"] - time.monotonic() * 1000
        self.channel = channel
        self.id: str = opened["session"]
        self.cluster_id: int = opened["cluster_id"]
        self.supports_late_votes: bool = opened.get("supports_late_votes", False)
        self.known_epoch = {key: opened[key] for key in ("incarnation", "term", "epoch")}

    @property
    def is_current(self) -> bool:
        return self._coordinator.current is self

    def request(self, method: str, path: str, body: object = None, wait_ms: int = 0, limit: float = math.inf) -> Reply:
        """Sends one request, and replaces the session if its node has failed. `limit` caps the timeout."""
        timeout = min(self._coordinator.settings.call_timeout + wait_ms / 1000, max(limit, 0.001))
        reply = self.channel.request(method, path, body, timeout)
        if reply.code in ("lost", "unsent", "not_leader", "no_session"):
            self._coordinator.replace(self, reply)
        return reply

    def poll(self) -> Reply:
        timeout = self._coordinator.settings.call_timeout + _POLL_MS / 1000
        path = f"/v1/sessions/{self.id}/poll"
        reply = self.channel.request("POST", path, {"wait_ms": _POLL_MS}, timeout, is_poll=True)

        if reply.code == "ok":
            # The estimate of the leader's clock never goes back.
            offset_ms = reply.body["clock_ms"] - time.monotonic() * 1000
            self._clock_offset_ms = max(self._clock_offset_ms, offset_ms)
            self.known_epoch["epoch"] = reply.body["epoch"]
        return reply

    def new_xid(self, timeout: float) -> Xid | None:
        """Returns an unused xid, or None after replacing a session that has none left."""
        sequence = next(self._sequence)
        if sequence > MAX_SEQUENCE:
            self._coordinator.replace(self)
            return None

        return Xid(
            cluster_id=self.cluster_id,
            term=self._opened["term"],
            begin_ms=int(time.monotonic() * 1000 + self._clock_offset_ms),
            timeout_s=self.timeout_s(timeout),
            epoch=self.known_epoch["epoch"],
            session=int(self.id),
            sequence=sequence,
        )

    def timeout_s(self, timeout: float) -> int:
        """Returns the timeout in whole seconds, within the cluster's limits."""
        return max(1, math.ceil(min(timeout, self._opened["max_timeout_s"])))

    def deadline(self, xid: Xid) -> float:
        """Returns the deadline of the transaction on the clock of time.monotonic()."""
        return (xid.deadline_ms - self._clock_offset_ms) / 1000

    def has_same_term(self, other: Session) -> bool:
        return all(self.known_epoch[key] == other.known_epoch[key] for key in ("incarnation", "term"))

    def close(self) -> None:
        self.channel.request("DELETE", f"/v1/sessions/{self.id}", None, timeout=0.5)


def _usefulness(failure: Reply) -> tuple[bool, bool]:
    """Ranks the failures to open a session. A denial or a rejection says more than an unreachable node."""
    return failure.code == "denied", failure.code == "invalid"


class Coordinator:
    """Keeps one session open, and passes its commands to `on_commands`."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        program = os.path.basename(sys.argv[0]) if sys.argv else ""
        self.process = settings.process or f"{program or 'python'}/{os.getpid()}@{socket.gethostname()}"
        self.current: Session | None = None
        self.closed = False
        self.last_failure = Reply("unsent", {"message": "no node has responded"})

        self._endpoints = list(settings.endpoints)
        self.cluster_id = settings.cluster_id  # if 0, the first session pins it
        self._superseded: set[int] = set()
        self._known_epoch: dict[str, int] | None = None
        self._unclosed: list[Session] = []  # the sessions that have ended here, but maybe not on the leader
        self._deferred: collections.deque[tuple[str, object]] = collections.deque(maxlen=1000)  # see send_later()
        self._closes_sessions = True

        self._changed = threading.Condition()
        self._is_awaited = False  # true if a caller has found no session since the last backoff
        self._outage_begins = time.monotonic() + settings.coordinator_timeout  # unless there is a session by then
        self._thread = threading.Thread(target=self._run, name="vow-session", daemon=True)

    def start(
        self,
        announce: Callable[[], dict[str, Any]],
        on_session: Callable[[], None],
        on_commands: Callable[[Session, list[dict[str, Any]]], None],
    ) -> None:
        self._announce = announce
        self._on_session = on_session
        self._on_commands = on_commands
        self._thread.start()

    @property
    def is_in_outage(self) -> bool:
        """True once the client has had no session for the coordinator timeout, and until it has one again."""
        return self.current is None and time.monotonic() >= self._outage_begins

    def wait(self, timeout: float) -> Session | None:
        """Returns the current session, or None if there is none within the timeout. Does not wait in an outage."""
        if session := self.current:
            return session

        until = time.monotonic() + timeout
        with self._changed:
            while self.current is None and not self.closed:
                self._is_awaited = True
                time_left = min(until, self._outage_begins) - time.monotonic()
                if time_left <= 0:
                    break
                self._changed.wait(min(time_left, _AWAITED_BACKOFF / 2))
            return self.current

    def require(self, name: str, timeout: float) -> Session:
        """Returns the current session, or raises the reason for its absence."""
        if session := self.wait(timeout):
            return session

        self.check_open()
        raise self.no_session_error(name)

    def no_session_error(self, name: str) -> Error:
        key = "access_denied" if self.last_failure.code == "denied" else "no_coordinator"
        return fail(key, name, self.last_failure.message)

    def request(self, method: str, path: str, body: object, timeout: float, wait_ms: int = 0) -> Reply:
        """Sends one request, after waiting up to `timeout` seconds for a session."""
        if session := self.wait(timeout):
            return session.request(method, path, body, wait_ms)
        return Reply("denied" if self.last_failure.code == "denied" else "unsent", self.last_failure.body)

    def request_verdict(
        self, name: str, path: str, body: Body, until: Callable[[], float], *, fails_in_outage: bool = False
    ) -> dict[str, Any]:
        """Repeats a request until it has a verdict. Raises VOW-2008 if it has none by the time that `until` returns.

        `fails_in_outage` is for a request that cannot lead to a commit, and raises the errors of require().
        """
        cause = None
        while True:
            if session := self.wait(0.1):
                request = body(session)
                reply = session.request("POST", f"/v1/transactions/{path}", request, request.get("wait_finished_ms", 0))
                if reply.code in ("invalid", "denied", "overloaded"):
                    return {"verdict": reply.code, "message": reply.message}

                verdict = reply.body.get("verdict") if reply.code == "ok" else None
                if verdict in _VERDICTS:
                    return reply.body
                if verdict == "not_leader":
                    self.replace(session)
                cause = verdict or reply.message

            if fails_in_outage and self.is_in_outage:
                raise self.no_session_error(name)
            if time.monotonic() >= until() or self.closed:
                raise fail("in_doubt", name, cause or self.last_failure.message)
            time.sleep(0.02)

    def send_later(self, path: str, body: object) -> None:
        """Posts a request once, as soon as there is a session. Drops the oldest one if too many are waiting."""
        self._deferred.append((path, body))

    def check_open(self) -> None:
        if self.closed:
            raise misuse("the client is closed", "call Client.close() only after all work has finished")

    def replace(self, session: Session | None, cause: Reply | None = None) -> None:
        """Ends the session if it is still the current one. `cause` is the failure of its node, if any."""
        with self._changed:
            if session is None or self.current is not session:
                return

            # Set the time first, because is_in_outage reads both members without the lock.
            self._outage_begins = time.monotonic() + self.settings.coordinator_timeout
            self.current = None
            if cause:
                self.last_failure = cause
                # The node may be frozen, so it goes last.
                self._endpoints.sort(key=lambda endpoint: endpoint == session.channel.endpoint)

        if cause:
            log.info("replacing the session at %s: %s", session.channel.endpoint, cause.message)
        session.channel.close()

    def close(self, timeout: float, *, is_orderly: bool = True) -> None:
        """Unless the close `is_orderly`, the session expires, and so the leader takes the process for a dead one."""
        with self._changed:
            self._closes_sessions = is_orderly
            self.closed = True
            self._changed.notify_all()
        self.replace(self.current)
        self._thread.join(timeout)

    def _run(self) -> None:
        """Opens a session, polls it until it ends, and starts again."""
        delays = backoff(0.05, 1)
        next_warning = time.monotonic() + _FIRST_WARNING_DELAY

        while not self.closed:
            try:
                session = self._open()
                worked = session is not None and self._serve(session)
            except Exception as error:  # such as an unreadable certificate
                self.last_failure = Reply("unsent", {"message": repr(error)})
                worked = False

            if worked:
                delays = backoff(0.05, 1)
                next_warning = time.monotonic() + _FIRST_WARNING_DELAY
                continue

            if time.monotonic() >= next_warning:
                next_warning = time.monotonic() + _WARNING_INTERVAL
                log.warning("cannot open a session with the Vow cluster: %s", self.last_failure.message)
            self._back_off(next(delays))

        if self._closes_sessions:
            for unclosed in reversed(self._unclosed):
                unclosed.close()

    def _back_off(self, delay: float) -> None:
        """Sleeps for the delay, but only briefly if a caller needs a session."""
        resume = time.monotonic() + delay
        self._is_awaited = False
        while not self.closed and (left := resume - time.monotonic()) > 0:
            time.sleep(min(left, _AWAITED_BACKOFF))
            if self._is_awaited:
                break

    def _open(self) -> Session | None:
        """Tries each endpoint, and returns the new current session, or None after setting `last_failure`."""
        tls = self.settings.load_tls()
        announced = self._announce()
        body = {"process": self.process, **announced}
        if self._known_epoch:
            body["known_epoch"] = self._known_epoch

        # Only the leader accepts the header, so the first round avoids the hop through a follower.
        attempts = [(endpoint, "Vow-Member: self\r\n") for endpoint in list(self._endpoints)]
        failures: list[Reply] = []
        for endpoint, header in attempts:
            if self.closed:
                break

            channel = Channel(endpoint, tls, self.settings.token)
            started = time.monotonic()
            reply = channel.request("POST", "/v1/sessions", body, self.settings.call_timeout, header=header)

            if reply.code == "ok":
                session = Session(self, channel, reply.body)
                problem = self._install(session, reply.body, announced, time.monotonic() - started)
                if not problem:
                    return session
                session.close()
                reply = Reply("invalid", {"message": f"{endpoint}: {problem}"})
            elif header and reply.code in ("not_leader", "not_ready"):
                attempts.append((endpoint, ""))
            elif reply.code == "lost":
                reply.body["message"] += "; check that this is an HTTP port (7480 by default), not a Thrift port"

            channel.close()
            failures.append(reply)
            self.last_failure = max(failures, key=_usefulness)
        return None

    def _install(self, session: Session, opened: dict[str, Any], announced: object, elapsed: float) -> str | None:
        """Makes the session current, or returns the reason against it."""
        if self.cluster_id not in (0, session.cluster_id):
            return f"the node belongs to the cluster {session.cluster_id}, not {self.cluster_id}"
        if opened["incarnation"] in self._superseded:
            return "the node has the state from before a restore"
        if elapsed > self.settings.call_timeout:
            return "the response was late"

        # From now on, the client stays with this cluster and its history.
        self.cluster_id = session.cluster_id
        self._superseded.update(opened.get("superseded_incarnations", ()))
        self._known_epoch = session.known_epoch

        # A registration during the request is unknown to the leader, and needs another session.
        with self._changed:
            if self.closed or announced != self._announce():
                return "the client has changed"
            self.current = session
            self._changed.notify_all()
        return None

    def announce_again(self) -> None:
        with self._changed:
            self.replace(self.current)

    def _serve(self, session: Session) -> bool:
        """Polls until the session is replaced. Returns false if the first poll failed, which calls for a backoff."""
        worked = False
        try:
            self._on_session()
            self._close_replaced(session)
            while session.is_current:
                while self._deferred and session.is_current:
                    session.request("POST", *self._deferred.popleft())

                reply = session.poll()
                if reply.code != "ok":
                    # A poll that another thread has interrupted is no reason for a backoff.
                    worked = worked or not session.is_current
                    self.replace(session, reply)
                    break

                worked = True
                self._on_commands(session, reply.body.get("commands", []))
                self._close_replaced(session)  # repeats a request that the node has not accepted
        finally:
            self.replace(session)
            self._unclosed.append(session)
        return worked

    def _close_replaced(self, session: Session) -> None:
        """Closes the earlier sessions through the new one, because their own nodes may have failed.

        If they expired instead, the leader would roll back the transactions that began in them.
        """
        self._unclosed = [earlier for earlier in self._unclosed if earlier.has_same_term(session)]

        while self._unclosed:
            reply = session.request("DELETE", f"/v1/sessions/{self._unclosed[-1].id}")
            if reply.code not in ("ok", "no_session", "denied", *REJECTIONS):
                return
            self._unclosed.pop()
