"""Tracks the prepares and local commits of one database, and limits them while they time out."""

from __future__ import annotations

import contextlib
import math
import threading
import time
from collections.abc import Iterator
from typing import Generic

from .._drivers.link import C, Link
from .._errors import Error, describe, fail

_TURN_TIMEOUT = 2
_REPORT_DELAY = 5
_MIN_FAILURES = 3
_MAX_IDLE_TIME = 30


class Throttle(Generic[C]):
    """Admits one prepare or local commit at a time after one has timed out, until one succeeds.

    A session that waits for a standby outlives its socket, so unlimited attempts would use up the server's sessions.
    """

    def __init__(self, resource: str) -> None:
        self._resource = resource
        self._mutex = threading.RLock()
        self._changed = threading.Condition(self._mutex)
        self._admitted: Link[C] | None = None
        self._in_flight: set[Link[C]] = set()
        self._reset()

    def _reset(self) -> None:
        self._busy_since = time.monotonic()  # the last success, or the end of the last pause
        self._has_timed_out = False
        self._failures = 0
        self._last_failure = ""
        self._active_at = -math.inf  # the last failure, or the last request for a connection
        self._failing_since = math.inf

    @contextlib.contextmanager
    def admit(self, link: Link[C], has_written: bool = True) -> Iterator[None]:
        """Guards a prepare or commit. One without a write needs no standby, so it counts only if it times out."""
        self._enter(link, has_written)
        failure = None
        counts = has_written

        try:
            yield
        except BaseException as error:
            failure = describe(error)
            counts = link.timed_out or (has_written and not link.is_application_error(error.__cause__ or error))
            raise
        finally:
            with self._mutex:
                self._leave(link)
                if counts and failure:
                    self._record_failure(failure, self._busy_since)
                    self._has_timed_out |= link.timed_out
                elif counts:
                    self._reset()

    def record_request(self) -> None:
        """Keeps the failures current. Work that waits for the locks of a hanging commit never attempts its own."""
        with self._mutex:
            self._active_at = time.monotonic()

    @contextlib.contextmanager
    def connecting(self) -> Iterator[None]:
        """Counts a failure to open a connection for work. It leaves no waiting session, so it limits nothing."""
        began = time.monotonic()
        try:
            yield
        except Error as error:
            self.record_connect_failure(error, began)
            raise

    def record_connect_failure(self, error: Error, began: float) -> None:
        with self._mutex:
            self._record_failure(describe(error), began)

    def write_error(self) -> str:
        """Returns a message while the attempts keep failing or hang, and otherwise an empty string."""
        with self._mutex:
            now = time.monotonic()
            keeps_failing = self._has_timed_out or self._failures >= _MIN_FAILURES
            is_recent = now - self._active_at < _MAX_IDLE_TIME

            if keeps_failing and is_recent and now - self._failing_since >= _REPORT_DELAY:
                return self._last_failure
            if self._in_flight and now - self._busy_since >= _REPORT_DELAY:
                return "commits have not returned for 5 s; check the server and its synchronous standby"
            return ""

    def _enter(self, link: Link[C], has_written: bool) -> None:
        """Waits for the attempt's turn."""
        with self._mutex:
            if not self._has_turn() and not self._changed.wait_for(self._has_turn, _TURN_TIMEOUT):
                raise fail("transient", self._resource, "earlier commits have timed out; check the database's standbys")
            if self._has_timed_out:
                self._admitted = link

            if not self._in_flight:
                self._busy_since = time.monotonic()
            if has_written:
                self._in_flight.add(link)

    def _has_turn(self) -> bool:
        return not (self._has_timed_out and self._admitted)

    def _leave(self, link: Link[C]) -> None:
        self._in_flight.discard(link)
        if self._admitted is link:
            self._admitted = None
        if self._has_timed_out:  # attempts wait for their turn only after a timeout
            self._changed.notify_all()

    def _record_failure(self, message: str, began: float) -> None:
        self._failures += 1
        self._last_failure = message
        self._active_at = time.monotonic()
        self._failing_since = min(self._failing_since, began)
