"""Limits the prepares and local commits of one database while they time out, and reports that its writes fail.

With synchronous replication, a prepare or commit waits until a standby has it. If the standby is down, the SDK closes
the socket at its deadline, but the server's session keeps waiting, and keeps its locks. Each retry would leave one more
such session, until the server has none left, even for an administrator. So after one timeout, this process sends only
one prepare or commit at a time, until one that has written succeeds. The others wait for up to 2 s, and then fail with
a retryable error.

Such a server still answers reads, so the recovery scan succeeds, and `vow status` would report a healthy database while
nothing commits. The results of the attempts are therefore recorded here, and each scan sends write_error() to the
leader. "Connections" in docs/internals/participant-sql.md has the limits.
"""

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
    """The prepares and local commits of one database, which are called attempts here. Thread-safe."""

    def __init__(self, resource: str) -> None:
        self._resource = resource
        self._mutex = threading.RLock()
        self._changed = threading.Condition(self._mutex)
        self._admitted: Link[C] | None = None  # the only attempt that may run after a timeout
        self._in_flight: set[Link[C]] = set()  # the running attempts that have written
        self._reset()

    def _reset(self) -> None:
        self._busy_since = time.monotonic()  # the last success, or the start of an attempt while none was in flight
        self._has_timed_out = False
        self._failures = 0
        self._last_failure = ""
        self._active_at = -math.inf  # the last failure, or the last request for a connection
        self._failing_since = math.inf

    @contextlib.contextmanager
    def admit(self, link: Link[C], has_written: bool = True) -> Iterator[None]:
        """Runs the block, which sends a prepare or commit, in its turn, and records the result.

        A commit without a write does not wait for the standby, so its success proves nothing, and only its timeout
        counts. An error that the application has caused, such as a deferred constraint, does not count either.
        """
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
        """Notes that work has requested a connection, so that write_error() keeps reporting the earlier failures.

        The report ends after 30 s without a failure, because the process may be idle. But new work can also be stuck
        behind the row locks of a hanging commit. It then fails before its own commit, and adds no failure here.
        """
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
