"""The block of Client.snapshot(), in threads and in asyncio tasks, and the attempts that open it."""

from __future__ import annotations

import asyncio
import contextvars
import functools
import secrets
import threading
import time
from collections.abc import Callable, Sequence
from concurrent import futures
from contextvars import ContextVar
from types import TracebackType
from typing import Any, NoReturn

from .._ambient import ambient_variable
from .._drivers.link import REQUEST_TIMEOUT, C
from .._errors import Error, fail, misuse
from .._http import REJECTIONS, Reply
from .._session import Coordinator, Session
from .._steps import in_step
from .._threads import EventLoop, Workers, backoff, outlast_cancellation
from .reader import DriverReader, Reader, Reading, Retry

_MAX_CONNECT = 3 * REQUEST_TIMEOUT  # leaves time for a list of hosts
_REPORTED_CAUSES = 3

# The wait for one grant. It is long, because the next request starts at the end of the leader's queue. A cancelled
# snapshot keeps its connections until the wait ends.
_MAX_WAIT = 30


class Snapshot:
    """An open snapshot, as the block of Client.snapshot() receives it."""

    def __init__(self, readings: Sequence[Reading[Any]]) -> None:
        self.id = secrets.token_hex(8)
        self._readings = readings

    @property
    def has_ended(self) -> bool:
        return self._readings[0].is_revoked

    def connection(self, reader: DriverReader[C]) -> C:
        """Returns the driver's connection that reads the snapshot. It and its cursors raise Misuse after the block."""
        if not isinstance(reader, DriverReader):
            raise misuse("the reader of a library has no connection", "use the library as usual inside the block")

        reading: Reading[C] | None = next((each for each in self._readings if each.reader is reader), None)
        if reading is None:
            self.reject_read(reader.name, "pass its reader to Client.snapshot()")
        return reading.handle

    def find(self, key: object) -> Reading[Any] | None:
        """Returns the transaction of the library's reader with this key. For adapters."""
        return next((reading for reading in self._readings if reading.reader._key == key), None)

    def reject_read(self, database: str, remedy: str) -> NoReturn:
        """Rejects a read outside the snapshot. The block fails even if the application catches that. For adapters."""
        error = misuse(f"cannot use {database} outside the current snapshot", remedy)
        self._readings[0].fail(error)
        raise error


SNAPSHOT: ContextVar[Snapshot | None] = ambient_variable("vow.snapshot", None)


class SnapshotScope:
    """A `with` or `async with` block that opens a snapshot, and checks at its end that the snapshot has lasted.

    Both happen on a thread, which no cancellation or KeyboardInterrupt reaches. A hold is therefore always released.
    """

    _snapshot: Snapshot  # set on entry

    def __init__(
        self,
        coordinator: Callable[[], Coordinator],
        loop: EventLoop,
        in_transaction: Callable[[], bool],
        readers: Sequence[Reader[Any]],
        timeout: float,
        pause_limit: float,
        allow_unknown: bool,
    ) -> None:
        _check_readers(readers)
        self._coordinator = coordinator  # starts the client on first use
        self._loop = loop
        self._in_transaction = in_transaction
        self._readers = readers
        self._names = [name for reader in readers for name in reader.names]
        self._timeout = timeout
        self._pause_limit = pause_limit
        self._allow_unknown = allow_unknown
        self._worker = Workers("snapshot", 1)
        self._has_started = False
        self._cancelled = threading.Event()
        self._readings: list[Reading[Any]] = []  # of the current attempt

    def __enter__(self) -> Snapshot:
        if asyncio._get_running_loop() and any(reader._suspend for reader in self._readers):
            raise fail("snapshot_rejected", "`with` would block the loop of an asynchronous reader", "use `async with`")

        opened = self._start()
        try:
            opened.result()
        except BaseException:
            self._cancel()
            raise
        return self._enter()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._leave(has_failed=error is not None).result()

    async def __aenter__(self) -> Snapshot:
        self._loop.adopt_running()

        opened = self._start()
        try:
            await asyncio.wrap_future(opened)
        except BaseException:
            self._cancel()
            raise
        return self._enter()

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        ended = asyncio.wrap_future(self._leave(has_failed=error is not None))
        if cancellation := await outlast_cancellation(ended):
            raise cancellation from ended.exception()
        ended.result()

    def _start(self) -> futures.Future[None]:
        if self._in_transaction() or in_step():
            remedy = "take it before or after; it would miss the caller's own writes, and could hold up other commits"
            raise fail("snapshot_rejected", "the caller is in a transaction or a step", remedy)
        if SNAPSHOT.get():
            raise fail("snapshot_rejected", "the caller is in another snapshot", "pass all readers to one snapshot")
        if self._has_started:
            raise misuse("the result of snapshot() is used for a second block", "call snapshot() for each block")

        self._has_started = True
        context = contextvars.copy_context()
        return self._worker.call(lambda: context.run(self._open))

    def _cancel(self) -> None:
        """Stops the attempts without waiting for them. The thread then closes a snapshot that has opened meanwhile."""
        self._cancelled.set()
        self._worker.submit(self._close)
        self._worker.close()

    def _enter(self) -> Snapshot:
        self._snapshot = Snapshot(self._readings)
        SNAPSHOT.set(self._snapshot)
        return self._snapshot

    def _leave(self, has_failed: bool) -> futures.Future[None]:
        if SNAPSHOT.get() is self._snapshot:
            SNAPSHOT.set(None)
        elif not all(isinstance(reader, DriverReader) for reader in self._readers):
            # FastAPI runs each half of a `def` dependency in a context that the endpoint does not see.
            message = "the snapshot's block has ended in another context, so its queries may have missed the snapshot"
            self._readings[0].fail(misuse(message, "open the snapshot in the function that reads, not in a dependency"))

        for reading in self._readings:
            reading.is_revoked = True

        ended = self._worker.call(self._close if has_failed else self._check_and_close)
        self._worker.close()
        return ended

    def _open(self) -> None:
        """Makes attempts until one has opened the snapshot, or the caller has given up."""
        until = time.monotonic() + self._timeout
        delays = backoff(0.02, 0.5)
        causes: list[str] = []

        while not self._cancelled.is_set():
            try:
                self._attempt(until)
                return
            except BaseException as error:
                self._close()
                if not isinstance(error, Retry):
                    raise
                causes = list(dict.fromkeys([str(error), *causes]))[:_REPORTED_CAUSES]

            # Report several causes, because the last attempt may only have run out of time.
            self._cancelled.wait(min(next(delays), _left(until)))
            if not _left(until):
                raise fail("snapshot_unavailable", round(self._timeout * 1000), "; before that, ".join(causes))

    def _attempt(self, until: float) -> None:
        session = self._session(until)
        self._readings = [Reading(reader, self._loop) for reader in self._readers]
        begin = functools.partial(Reading.begin, cluster_id=session.cluster_id, held=self._names)
        self._run(begin, min(_left(until), _MAX_CONNECT), "has not provided a connection in time")
        self._check_cancelled()

        grant = self._acquire(session, until)
        try:
            self._check_cancelled()
            unconfirmed = grant.get("unconfirmed", [])
            self._run(lambda reading: reading.open(unconfirmed), self._pause_limit, "has exceeded the pause limit")
        finally:
            released = session.request("DELETE", f"/v1/holds/{grant['hold']}")

        # Only this response proves that nothing has committed between the snapshots.
        if released.code != "ok":
            raise Retry(f"the release of the hold has failed: {released.message}")
        if not released.body.get("intact"):
            raise Retry(f"the hold was not intact: {released.body.get('reason')}")
        self._run(Reading.mark, REQUEST_TIMEOUT, "has not responded in time")

    def _check_cancelled(self) -> None:
        if self._cancelled.is_set():
            raise Retry("the caller has given up")

    def _session(self, until: float) -> Session:
        coordinator = self._coordinator()
        if session := coordinator.wait(min(_left(until), coordinator.settings.call_timeout)):
            return session

        coordinator.check_open()
        if coordinator.is_in_outage or coordinator.last_failure.code == "denied":
            raise coordinator.no_session_error("snapshot")
        raise Retry(f"no leader was reached: {coordinator.last_failure.message}")

    def _acquire(self, session: Session, until: float) -> dict[str, Any]:
        """Returns the grant. A hold whose grant is lost cannot be released, and expires."""
        wait_ms = round(min(_left(until), _MAX_WAIT) * 1000)
        request = {
            "resources": self._names,
            "limit_ms": round(self._pause_limit * 1000),
            "wait_ms": wait_ms,
            "allow_unknown": self._allow_unknown,
        }

        reply = session.request("POST", "/v1/holds", request, wait_ms)
        if reply.code != "ok":
            raise _refusal(reply)
        return reply.body

    def _run(self, step: Callable[[Reading[Any]], None], timeout: float, if_late: str) -> None:
        """Runs the step on all databases in parallel. Raises their first error, and a Retry only if there is none."""
        running = {reading.submit(step): reading for reading in self._readings}
        done, late = futures.wait(running, timeout)
        for future in late:
            running[future].abandon()

        errors = [error for future in running if future in done and (error := future.exception())]
        errors += [Retry(f"{running[future].reader.name} {if_late}") for future in late]
        if errors:
            raise min(errors, key=lambda error: isinstance(error, Retry))

    def _check_and_close(self) -> None:
        try:
            for reading in self._readings:
                if reading.failure:
                    raise reading.failure
            self._run(Reading.check, REQUEST_TIMEOUT, "has not responded in time")
        except Retry as late:
            names = ", ".join(reading.reader.name for reading in self._readings if reading.is_abandoned)
            raise fail("snapshot_ended", names, late) from None
        finally:
            self._close()

    def _close(self) -> None:
        """Rolls back everywhere. Does not wait for an abandoned transaction, whose step may still be connecting."""
        readings, self._readings = self._readings, []
        closing = {reading.submit_close(): reading for reading in readings}

        awaited = [future for future, reading in closing.items() if not reading.is_abandoned]
        for future in futures.wait(awaited, REQUEST_TIMEOUT).not_done:
            closing[future].abandon()


def _left(until: float) -> float:
    return max(0, until - time.monotonic())


def _check_readers(readers: Sequence[Reader[Any]]) -> None:
    if not readers or not all(isinstance(reader, Reader) for reader in readers):
        remedy = "pass a Reader of vow.postgres, vow.mysql, vow.sqlite, vow.sqlalchemy or vow.django for each database"
        raise fail("snapshot_rejected", "its arguments are not one or more readers", remedy)

    names = [name for reader in readers for name in reader.names]
    keys = [reader._key for reader in readers if reader._key is not None]
    if len(set(names)) < len(names) or len(set(keys)) < len(keys):
        remedy = "use one reader for each database, with the list of its names"
        raise fail("snapshot_rejected", f"a name or a database is repeated in {', '.join(names)}", remedy)


def _refusal(reply: Reply) -> Error | Retry:
    """Returns the error for a request that the coordinator has not granted."""
    if reply.code == "denied":
        return fail("access_denied", "snapshot", reply.message)
    if reply.code in REJECTIONS:
        remedy = "check the readers' names and pause_limit; if a service is stopped, pass allow_unknown=True"
        return fail("snapshot_rejected", reply.message, remedy)
    return Retry(reply.message)
