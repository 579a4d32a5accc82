"""One database's part of a snapshot: the way to connect, and the transaction that reads."""

from __future__ import annotations

import contextlib
import contextvars
import functools
import os
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from concurrent.futures import Future
from typing import Any, Generic, TypeVar, cast

from .._drivers.bridge import Suspend
from .._drivers.link import C, Guard, Link, SeataBranch
from .._errors import Error, fail, misuse
from .._names import Xid, scope
from .._threads import EventLoop, Workers

T = TypeVar("T")
Names = str | Sequence[str]
GiveBack = Callable[[bool], None]  # its argument is true if the connection can be reused
_RECENT_WRITER_MS = 5 * 60_000  # older commits may come from services that no longer exist


class Retry(Exception):
    """The cause of a failed attempt to open a snapshot, after which another attempt may succeed."""


class Reader(Generic[C]):
    """A way to connect to one database for snapshots. It needs only the right to read, and keeps no connection.

    `names` are all resource names under which services write to the database.
    """

    def __init__(
        self,
        names: Names,
        borrow: Callable[[EventLoop], tuple[Link[C], GiveBack]],
        key: object = None,
        suspend: Suspend | None = None,
    ) -> None:
        self.names = (names,) if isinstance(names, str) else tuple(names)
        if not self.names:
            raise fail("snapshot_rejected", "a reader has no name", "pass the resource name of its database")

        self.name = self.names[0]
        self._borrow = borrow
        self._key = key  # by which a library finds the reader in the current snapshot
        self._suspend = suspend  # of an asynchronous driver


class DriverReader(Reader[C]):
    """A reader that opens a connection of a driver for each snapshot."""

    def __init__(self, names: Names, connect: Callable[[], Link[C]]) -> None:
        def borrow(_: EventLoop) -> tuple[Link[C], GiveBack]:
            link = connect()
            return link, lambda _: link.close()

        super().__init__(names, borrow)


class Reading(Guard[C]):
    """A reader's database transaction in one attempt.

    Its steps, from begin() to close(), block. They run in order on a thread of its own, so that the databases work in
    parallel, and so that close() also cleans up after a step that the caller has abandoned.
    """

    def __init__(self, reader: Reader[C], loop: EventLoop) -> None:
        super().__init__(reader._suspend)
        self.reader = reader
        self.failure: BaseException | None = None  # the application's first mistake
        self.is_abandoned = False
        self._loop = loop
        self._process = os.getpid()
        self._give_back: GiveBack | None = None
        self._worker = Workers("snapshot", 1)

    def submit(self, step: Callable[[Reading[C]], None]) -> Future[None]:
        context = contextvars.copy_context()
        return self._worker.call(lambda: context.run(step, self))

    def submit_close(self) -> Future[None]:
        closed = self.submit(Reading._close)
        self._worker.close()
        return closed

    def abandon(self) -> None:
        """Fails the running step from any thread, and prevents the reuse of the connection."""
        self.is_abandoned = True
        if self._give_back:
            self.link.shut_down()

    def begin(self, cluster_id: int, held: Collection[str]) -> None:
        """Connects, and begins a transaction that has no snapshot yet. `held` has the names of all readers."""
        with self._opening():
            self.link, self._give_back = self.reader._borrow(self._loop)
            if not self.is_abandoned:
                self.link.adopt()
                if self.link.IS_SERVER:
                    self._check_writers(cluster_id, held)
                self.link.begin_snapshot()

    def _check_writers(self, cluster_id: int, held: Collection[str]) -> None:
        """Raises an error if the database has a recent commit of the cluster that the hold would not have paused."""
        self.link.begin_snapshot()
        writers = self._recent_writers() if self.link.query(self.link.CAN_READ_MARKERS) else {}
        self.link.roll_back(None)  # the queries have taken a snapshot

        held_scopes = {scope(cluster_id, name) for name in held}
        for writer, xid in writers.items():
            if writer not in held_scopes and Xid.parse(xid).cluster_id == cluster_id:
                cause = f"transaction {xid} has written the database under a name that no reader has"
                remedy = f"give the reader each name of its database; `vow tx show {xid}` lists the resources"
                raise fail("snapshot_rejected", f"{cause} ({self.reader.name})", remedy)

    def _recent_writers(self) -> dict[int, str]:
        """Returns the xid of a recent marker for each scope that has one. Reads only the last row of each scope."""
        writers = {}
        select = f"select scope, xid, deadline - {self.link.NOW} from vow_xa where nonce <> 0"
        below = ""
        while rows := self.link.query(f"{select} {below} order by scope desc, deadline desc limit 1"):
            [(writer, xid, remaining_ms)] = rows
            if remaining_ms > -_RECENT_WRITER_MS:
                writers[writer] = xid if isinstance(xid, str) else xid.decode()
            below = f"and scope < {writer}"
        return writers

    def open(self, unconfirmed: Sequence[Mapping[str, Any]]) -> None:
        """Takes the snapshot. Commits are paused meanwhile."""
        own = [branch for branch in unconfirmed if branch["resource"] in self.reader.names]
        with self._opening():
            if own:
                self._check_finished([SeataBranch(branch["xid"], int(branch["branch_id"])) for branch in own])
            is_primary = self.link.open_snapshot()
            is_fenced = is_primary and self.link.lacks_standby()

        if not is_primary:
            self.abandon()  # a new connection may reach the new primary
            raise fail("snapshot_rejected", f"{self.reader.name} is a standby or read-only", "connect to the primary")
        if is_fenced:
            self.abandon()
            cause = "the server requires a synchronous standby and has none, so it may be a former primary"
            raise Retry(f"{self.reader.name}: {cause}")

    def _check_finished(self, branches: Sequence[SeataBranch]) -> None:
        # Leave the transaction for the query. It would take the snapshot before the list is read, and a
        # branch that commits in between would be missing from both.
        self.link.roll_back(None)
        if prepared := self.link.find_prepared(branches):
            xid, branch_id = prepared[0]
            raise Retry(f"the branch {branch_id} of {xid} is still prepared in {self.reader.name}")
        self.link.begin_snapshot()

    def mark(self) -> None:
        """Marks the transaction for check()."""
        with self._opening():
            self.link.mark_snapshot()

    def check(self) -> None:
        """Raises an error unless the transaction is still the one that has taken the snapshot."""
        kinds: tuple[type[Exception], ...] = (*self.link.DRIVER_ERROR, OSError)
        with self._mutex:
            try:
                self.link.check_snapshot()
            except kinds as error:
                is_lost = isinstance(error, OSError) or self.link.classify(error) == "lost"
                cause = "the connection was lost" if is_lost else "its transaction has failed, or was ended"
                raise fail("snapshot_ended", self.reader.name, cause) from error

    def _close(self) -> None:
        if self._give_back is None:
            return

        is_restored = False
        if not self.is_abandoned:
            with self._mutex, contextlib.suppress(Exception):
                self.link.roll_back(None)
                self.link.restore()
                is_restored = True

        # Shut down any other connection, which ends its transaction even if the pool cannot close it now.
        if not is_restored:
            self.link.shut_down()

        # Read the flag after detaching. Until then, abandon() can still shut the socket down.
        self.link.detach()
        self._give_back(is_restored and not self.is_abandoned)

    @contextlib.contextmanager
    def _opening(self) -> Iterator[None]:
        """Turns the transient errors of a step into Retry, and the driver's other errors into a rejection."""
        name = self.reader.name
        try:
            yield
        except Error as error:
            if error.retryable:
                raise Retry(f"{name}: {error.message}") from error
            raise
        except OSError as error:
            raise Retry(f"{name}: {error}") from error
        except Exception as error:
            if not self._give_back or not isinstance(error, self.link.DRIVER_ERROR):
                raise
            if self.link.translate(error, "opening a snapshot").retryable:
                raise Retry(f"{name}: {error}") from error
            raise fail("snapshot_rejected", f"{name}: {error}", "check the reader's database and privileges") from error

    @functools.cached_property
    def handle(self) -> C:
        """The application's view of a driver's connection."""
        return cast(C, self.link.HANDLE(self, self.link.connection))

    def fail(self, error: BaseException) -> None:
        """Makes the snapshot's block raise the error, even if the application catches it."""
        self.failure = self.failure or error

    def check_usable(self) -> None:
        if self.is_revoked or os.getpid() != self._process:
            message = f"cannot read {self.reader.name} through a snapshot that has ended, or belongs to another process"
            raise misuse(message, "fetch all results, and close sessions and cursors, inside the snapshot's block")

    def guarded(self, statement: Callable[..., T], *arguments: object, **options: object) -> T:
        """Executes a statement of the application. The first argument is its SQL, if the caller has that."""
        if arguments and self.link.bypasses_snapshot(arguments[0]):
            message = f"a locking read of {self.reader.name} would return the latest rows instead of the snapshot"
            remedy = "remove FOR SHARE or LOCK IN SHARE MODE; instead of SET with a subquery, use SELECT INTO"
            error = misuse(message, remedy)
            self.fail(error)
            raise error

        with self._mutex:
            self.check_usable()
            return statement(*arguments, **options)
