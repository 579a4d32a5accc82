"""The connections to one database. They have deadlines, and follow the primary through a failover.

An open connection does not notice a failover. A frozen primary keeps its sockets open, so a request would wait forever.
A demoted one still lets running transactions prepare, on a server where phase two will never look. So a watchdog shuts
down each socket at its deadline, and a monitor checks every second that the server is writable. If that check fails, a
new *generation* begins, and no connection of an earlier one is used for new work.

Work also must not starve the requests that it waits for. If all connections wait for a row that a prepared branch has
locked, the commit of that branch would find none. On a server, phase two and recovery therefore have a pool of their
own. A connection that is borrowed from the application returns with its settings restored, or else with its socket shut
down. Otherwise the application's next write could join an abandoned transaction, and never commit.
"""

from __future__ import annotations

import contextlib
import math
import queue
import threading
import time
from collections.abc import Callable
from typing import Generic, Literal, TypeVar

from .._drivers.link import REQUEST_TIMEOUT, C, Link
from .._errors import fail
from .._threads import log, spawn
from .connector import Borrow, Connector
from .throttle import Throttle

T = TypeVar("T")
_MIN_PHASE_TWO_CONNECTIONS = 4
_DEADLINE_INTERVAL = 0.2
_MONITOR_INTERVAL = 1
_RECONNECT_INTERVAL = 0.5
_MAX_GENERATION_AGE = 30 * 60
_SLOW_STATEMENT = 0.2
_MAX_UNKNOWN_FAILURES = 3


class PoolTimeout(Exception):
    """The application's pool had no free connection in time."""


class Pool(Generic[C]):
    """At most `size` connections, which are opened on demand."""

    def __init__(self, pools: Pools[C], size: int, is_control: bool = False) -> None:
        self.pools = pools
        self._size = size
        self._is_control = is_control
        self._idle: list[Link[C]] = []

        # A queue of tokens is a semaphore, and takes a fraction of the CPU time of threading.Semaphore.
        self._slots: queue.SimpleQueue[None] = queue.SimpleQueue()
        for _ in range(size):
            self._slots.put(None)

    def acquire(
        self, begin: Callable[[Link[C]], T], is_work: bool = True, max_wait: float = math.inf
    ) -> tuple[Link[C], T]:
        """Returns a connection and the result of `begin`, which is repeated if an idle connection is dead."""
        connector = self.pools.connector
        if is_work:
            self.pools.throttle.record_request()

        timeout = min(connector.pool_timeout, max_wait)
        try:
            self._slots.get(timeout=timeout)
        except queue.Empty:
            raise connector.link_type.exhausted_error(connector.name, self._size, timeout) from None

        try:
            while True:
                idle = self._take_idle()
                link = idle or self._open(is_work)
                try:
                    link.set_timeout(REQUEST_TIMEOUT)
                    return link, begin(link)
                except BaseException as error:
                    self.pools.discard(link)

                    # After a timeout, each further idle connection would probably take as long.
                    if not idle or link.timed_out or link.classify(error.__cause__ or error) != "lost":
                        raise
        except BaseException:
            self._slots.put(None)
            raise

    def release(self, link: Link[C], reuse: bool) -> None:
        if self.pools.inherited:
            return

        if reuse and self.pools.can_reuse(link):
            link.set_timeout(math.inf)
            self._idle.append(link)
            if self.pools.closed.is_set():  # close() may have emptied the list since the check above
                self.close_idle()
        else:
            self.pools.discard(link)
        self._slots.put(None)

    def run(self, operation: str, function: Callable[[Link[C]], T]) -> T:
        """Calls an idempotent function outside any transaction."""

        def translated(link: Link[C]) -> T:
            try:
                return function(link)
            except link.DRIVER_ERROR as error:
                raise link.translate(error, operation) from error

        link, result = self.acquire(translated, is_work=False)
        self.release(link, reuse=True)
        return result

    def close_idle(self) -> None:
        while link := self._take_idle():
            self.pools.discard(link)

    def _open(self, is_work: bool) -> Link[C]:
        with self.pools.throttle.connecting() if is_work else contextlib.nullcontext():
            return self.pools.open(self._is_control)

    def _take_idle(self) -> Link[C] | None:
        while True:
            try:
                link = self._idle.pop()
            except IndexError:
                return None

            if self.pools.can_reuse(link):
                return link
            self.pools.discard(link)


class BorrowedPool(Generic[C]):
    """The application's pool. `borrow` returns one of its connections, and the function that gives it back."""

    def __init__(self, pools: Pools[C], borrow: Borrow[C]) -> None:
        self.pools = pools
        self._borrow = borrow
        self._loans: dict[Link[C], Callable[[bool], None]] = {}

    def acquire(
        self, begin: Callable[[Link[C]], T], is_work: bool = True, max_wait: float = math.inf
    ) -> tuple[Link[C], T]:
        """Returns a connection and the result of `begin`. Discards connections that are dead or were cut off.

        Only the library's own timeout limits the wait for its pool.
        """
        self.pools.throttle.record_request()
        unknown_failures = 0

        while True:
            link = self._take()
            is_known = "generation" in link.facts
            if is_known and self.pools.predates_failure(link.facts["generation"]):
                self.release(link, reuse=False)
                continue

            try:
                self._adopt(link, is_known)
                return link, begin(link)
            except BaseException as error:
                self.release(link, reuse=False)

                # A connection that the SDK has not seen before may be idle, or else new. In the second case,
                # the next one would fail too.
                unknown_failures += not is_known
                is_stale = link.classify(error.__cause__ or error) in ("lost", "read_only") and not link.timed_out
                if not is_stale or unknown_failures > _MAX_UNKNOWN_FAILURES:
                    raise

    def release(self, link: Link[C], reuse: bool) -> None:
        if self.pools.inherited:
            return

        is_restored = False
        try:
            if reuse and link.is_reusable() and not self.pools.predates_failure(link.generation):
                link.set_timeout(REQUEST_TIMEOUT)
                with contextlib.suppress(Exception):
                    link.restore()
                    is_restored = True
        finally:
            # Shut down the socket of any other connection. That rolls back its work, even if the pool cannot
            # close it now.
            if not is_restored:
                link.shut_down()
            self.pools.forget(link)
            self._loans.pop(link)(is_restored and not link.timed_out)

    def close_idle(self) -> None:
        """Leaves the idle connections to the application. acquire() discards those of a failed server."""

    def _take(self) -> Link[C]:
        generation = self.pools.generation
        try:
            with self.pools.throttle.connecting():
                link, give_back = self._borrow()
        except PoolTimeout as error:
            raise fail("transient", self.pools.connector.name, error) from error

        link.generation = generation
        self._loans[link] = give_back
        return link

    def _adopt(self, link: Link[C], is_known: bool) -> None:
        link.set_timeout(REQUEST_TIMEOUT)
        self.pools.watch(link)
        try:
            link.adopt()
            if not is_known:
                link.check_writable()
                link.inspect()
                link.facts["generation"] = link.generation
        except link.DRIVER_ERROR as error:
            failure = link.connect_error(error)
            self.pools.throttle.record_connect_failure(failure, time.monotonic())
            raise failure from error


class Pools(Generic[C]):
    """The pools of a database in one process. Their threads start on first use, so a forked child starts its own."""

    def __init__(self, connector: Connector[C], on_failover: Callable[[], None]) -> None:
        self.connector = connector
        self.throttle = Throttle[C](connector.name)
        self.closed = threading.Event()
        self.inherited = False
        self.generation = 0
        self.check_connection: Callable[[Link[C]], bool] | None = None  # set once the cluster accepts the database
        self._on_failover = on_failover
        self._failed_generation = -1  # the last one that ended with a failure of the server
        self._mutex = threading.Lock()  # guards the members below
        self._links: set[Link[C]] = set()
        self._watchdog: threading.Thread | None = None
        self._monitor: threading.Thread | None = None

        # Several writing connections in a process can corrupt a WAL database before SQLite 3.51.3.
        self.control = Pool(self, connector.max_connections)
        self.work: Pool[C] | BorrowedPool[C] = self.control
        self.confirmations: Pool[C] | BorrowedPool[C] = self.control

        # Application work can wait for the locks that a confirmation releases, and both for a prepared branch.
        if connector.link_type.IS_SERVER:
            self.confirmations = Pool(self, _MIN_PHASE_TWO_CONNECTIONS)
            self.control = Pool(self, max(_MIN_PHASE_TWO_CONNECTIONS, connector.max_connections // 2), is_control=True)

        # Callbacks use the application's library, which works only on its own connections.
        if connector.borrow:
            self.work = self.confirmations = BorrowedPool(self, connector.borrow)

    def open(self, is_control: bool, require_writable: bool = True) -> Link[C]:
        """Returns a new connection, which the caller must pass to discard()."""
        generation = self.generation
        deadline = time.monotonic() + REQUEST_TIMEOUT
        separate = self.connector.phase_two_connect
        link = separate() if separate and is_control else self.connector.connect()
        link.generation = generation

        try:
            # The driver may have spent its timeout on another host of its list.
            link.set_timeout(max(1, deadline - time.monotonic()))
            self.watch(link)
            link.set_up(is_control, require_writable)
        except BaseException:
            self.discard(link)
            raise
        return link

    def can_reuse(self, link: Link[C]) -> bool:
        return link.generation == self.generation and not self.closed.is_set() and link.is_reusable()

    def predates_failure(self, generation: int) -> bool:
        """Returns true if connections of the generation may lead to a former primary."""
        return generation <= self._failed_generation

    def discard(self, link: Link[C]) -> None:
        link.set_timeout(REQUEST_TIMEOUT)
        link.close()
        self.forget(link)

    def forget(self, link: Link[C]) -> None:
        link.detach()
        with self._mutex:
            self._links.discard(link)

    def close(self) -> None:
        """Closes the idle connections, and the others when they are released."""
        self.closed.set()
        self._start_generation()
        if self._monitor:
            self._monitor.join(1)

    def disown(self) -> None:
        """Detaches a forked child from its parent's connections, without ending them."""
        self.inherited = True
        for link in self._links:
            link.disown()

    def _start_generation(self) -> None:
        self.generation += 1
        for pool in (self.work, self.confirmations, self.control):
            pool.close_idle()

    def watch(self, link: Link[C]) -> None:
        with self._mutex:
            self._links.add(link)
            if not link.IS_SERVER:
                return

            if not self._watchdog:
                self._watchdog = spawn(f"deadlines-{self.connector.name}", self._enforce_deadlines)
            if not self._monitor:
                self._monitor = spawn(f"monitor-{self.connector.name}", self._follow_primary)

    def _enforce_deadlines(self) -> None:
        """Runs while there are connections, because a request can outlast close()."""
        while True:
            time.sleep(_DEADLINE_INTERVAL)
            with self._mutex:
                if not self._links:
                    self._watchdog = None
                    return
                for link in self._links:
                    link.enforce_deadline()
                    self._report_if_slow(link)

    def _report_if_slow(self, link: Link[C]) -> None:
        on_slow = link.on_slow
        if on_slow and time.monotonic() - link.busy_since >= _SLOW_STATEMENT:
            link.on_slow = None
            with contextlib.suppress(RuntimeError):  # no thread could be started
                spawn(f"lock-wait-{self.connector.name}", on_slow)

    def _follow_primary(self) -> None:
        link = self._reconnect()
        while link:
            state = self._monitor_generation(link)
            if state:
                self._failed_generation = self.generation
            self._start_generation()
            if state == "read_only":  # the server still lets running transactions prepare and commit
                self._shut_down_old_generations()

            link = self._reconnect()
            if link:
                if state == "silent":
                    self._shut_down_old_generations()
                self._on_failover()

    def _reconnect(self) -> Link[C] | None:
        """Returns a connection to a writable server, or None after close()."""
        while not self.closed.is_set():
            try:
                return self.open(is_control=True)
            except Exception as error:
                log.debug("the monitor of %s cannot connect: %s", self.connector.name, error)
                self.closed.wait(_RECONNECT_INTERVAL)
        return None

    def _monitor_generation(self, link: Link[C]) -> Literal["lost", "read_only", "silent"] | None:
        """Checks the server until the generation must end. Returns the failure, if there is one."""
        until = time.monotonic() + _MAX_GENERATION_AGE
        try:
            link.set_timeout(math.inf)
            while time.monotonic() < until and not self.closed.wait(_MONITOR_INTERVAL):
                link.set_timeout(REQUEST_TIMEOUT)
                link.check_writable()
                link.set_timeout(math.inf)
            return None
        except Exception as error:
            link.enforce_deadline()  # the kernel's timeout may have come before the watchdog
            log.warning("reconnecting to %s: %s", self.connector.name, "no response" if link.timed_out else error)
            if link.classify(error) == "read_only":
                return "read_only"
            return "silent" if link.timed_out else "lost"
        finally:
            self.discard(link)

    def _shut_down_old_generations(self) -> None:
        with self._mutex:
            for link in self._links:
                if link.generation < self.generation:
                    link.shut_down()
