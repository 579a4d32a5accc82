"""The operations that all databases share. vow.Database is their public face."""

from __future__ import annotations

import asyncio
import contextlib
import math
import time
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Generic, TypeVar, cast

from .._ambient import without_transaction
from .._drivers.bridge import wait_for
from .._drivers.link import REQUEST_TIMEOUT, C, Link
from .._errors import Error, Misuse, fail, misuse, transaction_finished
from .._names import Preparation, Xid, checked_name
from .._threads import Lazy, Workers, log, new_lock
from .._uses import encode_name
from .barrier import FINISHED, Row, Rows, decode
from .connector import Connector
from .markers import Markers
from .messages import Messages
from .pools import BorrowedPool, Pool, Pools
from .tables import Tables
from .work import LOCAL, Enclosing, LocalWork, Work

T = TypeVar("T")
Completion = Mapping[str, Callable[..., object] | None]  # the callbacks of a tcc action, for "commit" and "rollback"
Listed = tuple[str, int, bool]  # the name and age of an open branch, and whether this process can finish it
_MIN_RETENTION = 60
_ASYNC_THREADS = 64
_POOLER_WARNING = (
    "VOW-5137: %s is behind a connection pooler, in which work that waits for a row can block the commit that releases "
    "the row; set phase_two_connect to the address of the server, or of a separate pool"
)
_SQLITE_TABLES = ("vow_branch", "vow_fence", "vow_inbox")


def _new_workers() -> dict[str, Workers]:
    """Returns the threads that block on behalf of asyncio tasks. A begin can wait for the other two, so all differ."""
    return {name: Workers(name, _ASYNC_THREADS) for name in ("begin", "setup", "commit")}


class Resource(Generic[C]):
    """A database of a client. It connects on first use."""

    markers: Markers  # set by open()
    without_xa = ""  # set by open_for_phase_two()

    def __init__(self, connector: Connector[C], retention: float) -> None:
        if retention < _MIN_RETENTION:
            raise misuse(f"the retention of {connector.name} is below {_MIN_RETENTION} s", "raise the option retention")

        self.name = checked_name("resource", connector.name)
        self.encoded_name = encode_name(self.name)  # as in the header vow-resources
        self.connector = connector
        self.retention_ms = int(retention * 1000)
        self.on_failover: Callable[[], None] = lambda: None
        self.has_accepted_vote = False  # the latest vote of a called service was accepted
        self.actions: dict[str, Completion] = {}

        # The pools are replaced after close() and in a forked child, so the tables get the current one.
        self._pools = Lazy(self._new_pools)
        self.tables = Tables(connector.link_type, lambda: self.pools.control)
        self.rows = Rows(self.tables)
        self.messages = Messages(connector, self.tables, self.without_stalling)
        self._workers = Lazy(_new_workers)

        self._first_seen: dict[str, float] = {}
        self._inherited: list[Pools[C]] = []
        self._settings_mutex = Lazy(new_lock)  # held by open_for_phase_two()
        self._tables_mutex = Lazy(new_lock)  # held by open_tables()
        self._has_warned_of_pooler = False
        self._can_prepare = False  # true once the settings have been found to allow xa branches
        self._inspected: Pools[C] | None = None  # the pools for which open_for_phase_two() has succeeded
        self._with_tables: Pools[C] | None = None  # the same for open_tables()

    def _new_pools(self) -> Pools[C]:
        return Pools(self.connector, lambda: self.on_failover())

    @property
    def pools(self) -> Pools[C]:
        return self._pools.get()

    @property
    def workers(self) -> dict[str, Workers]:
        return self._workers.get()

    @property
    def is_open(self) -> bool:
        """True if the database may have connections, although its tables may still be missing."""
        pools = self.pools
        return self._inspected is pools and not pools.closed.is_set()

    def reopen(self) -> None:
        """Reverts close(). Recovery and phase two must not call it, because they can outlast close()."""
        if not self.pools.closed.is_set():
            return

        with self._settings_mutex.get():
            if self.pools.closed.is_set():
                self._pools = Lazy(self._new_pools)

    def open(self) -> None:
        """Makes the database ready for the application's work. Idempotent."""
        self.reopen()
        self.open_tables()

    def open_for_phase_two(self) -> None:
        """Checks the settings. Idempotent.

        It must not wait for a table, because the holder of a table's lock may be waiting for a prepared branch.
        """
        if self.is_open:
            return

        with self._settings_mutex.get(), without_transaction():
            pools = self.pools
            if self._inspected is not pools:
                self._inspect()
                self._inspected = pools

    def open_tables(self) -> None:
        """Checks the settings, and creates the tables. Idempotent."""
        self.open_for_phase_two()
        if self._with_tables is self.pools and not self.rows.lacks_id:
            return

        with self._tables_mutex.get(), without_transaction():
            pools = self.pools
            if self._with_tables is not pools:
                self._compare_addresses()
                self._create_tables()
                self._with_tables = pools
            if self.rows.lacks_id:
                self.rows.ensure_table_id()

    def _inspect(self) -> None:
        """Checks the settings. At first use, a read-only server is a misconfiguration."""
        link = self.pools.open(is_control=True, require_writable=False)
        try:
            link.set_timeout(REQUEST_TIMEOUT)
            link.check_settings()
            self.without_xa = link.without_xa

            self._can_prepare = False
            with contextlib.suppress(Misuse):
                link.check_xa_settings()
                self._can_prepare = True
        except link.DRIVER_ERROR as error:
            raise link.translate(error, "checking the settings") from error
        finally:
            self.pools.discard(link)

        if link.facts.get("pooled") and not self.connector.phase_two_connect and not self._has_warned_of_pooler:
            self._has_warned_of_pooler = True
            log.warning(_POOLER_WARNING, self.name)

    def _compare_addresses(self) -> None:
        """Rejects an address for phase two that leads to another database, where recovery would find no branch."""
        if not self.connector.phase_two_connect:
            return

        work = self.pools.open(is_control=False)
        self.pools.discard(work)

        expected = work.facts["database"]
        found = self.pools.control.run("checking the database", lambda link: link.facts["database"])
        if found != expected:
            message = f"phase_two_connect of {self.name} leads to the database {found} instead of {expected}"
            raise misuse(message, "use two addresses of the same database")

    def _create_tables(self) -> None:
        self.tables.run("checking the tables", lambda link: link.check_tables())

        # Look the tables up again after close(), because a test may have created a new database.
        self.tables.known.clear()
        self.rows.has_id = False
        self.markers = Markers(self.name, self.tables, has_xa=not self.without_xa)

        if not self.connector.link_type.IS_SERVER:  # a later creation would need a second connection
            for table in _SQLITE_TABLES:
                self.tables.require(table)

    def require_xa(self) -> None:
        """Raises Misuse unless the open database can have xa branches."""
        if self.without_xa:
            raise fail("xa_unsupported", self.name, self.without_xa)

    def require_prepare(self) -> None:
        """Raises Misuse if the settings rule out a prepare. Notices when a setting has been corrected."""
        if not self._can_prepare:
            self.pools.control.run("checking the settings", lambda link: link.check_xa_settings())
            self._can_prepare = True

    def identify(self, cluster_id: int) -> dict[str, Any]:
        """Returns the fields for the second request of a check. Fails instead of waiting for a table lock."""
        self.open_for_phase_two()
        table = self.tables.known.get("vow_branch", "vow_branch")

        def read(link: Link[C]) -> dict[str, Any]:
            identity = link.identify(table, self.name, cluster_id)
            link.check_writable()  # a demoted primary would look like a copy
            return identity

        with without_transaction():
            return self.tables.run("reading the ID of vow_branch", read)

    def identify_connection(self, link: Link[C], cluster_id: int) -> dict[str, Any]:
        """Does the same as identify() on a connection for work, whose search path may hide the table."""
        link.set_timeout(math.inf)
        with without_transaction():
            table = self.without_stalling(lambda: self.tables.find("vow_branch"))

        link.set_timeout(REQUEST_TIMEOUT)
        try:
            return link.identify(table or "vow_branch", self.name, cluster_id)
        except link.DRIVER_ERROR as error:
            raise link.translate(error, "reading the ID of vow_branch") from error
        finally:
            link.set_timeout(math.inf)  # the caller may wait for the cluster next

    def close(self) -> None:
        self.pools.close()
        for workers in self.workers.values():
            workers.close()

    def restart_in_child(self) -> None:
        LOCAL.set(())
        self._settings_mutex = Lazy(new_lock)
        self._tables_mutex = Lazy(new_lock)
        self._workers = Lazy(_new_workers)
        self.pools.disown()
        self._inherited.append(self.pools)  # keeps the drivers' finalizers from running
        self._pools = Lazy(self._new_pools)

    def find_local(self) -> Work[C] | None:
        for work in reversed(LOCAL.get()):
            if work.connector is self.connector:
                if work.closed:
                    raise transaction_finished(self.name)
                return cast("Work[C]", work)
        return None

    def without_stalling(self, function: Callable[[], T]) -> T:
        """Calls a blocking function. With an asynchronous driver, the caller's event loop keeps running."""
        if self.connector.suspend and asyncio._get_running_loop():
            return wait_for(self.workers["setup"].call(function), self.connector.suspend)
        return function()

    @contextlib.contextmanager
    def local(
        self, branch: str, enclosing: Enclosing | None = None, is_confirmation: bool = False
    ) -> Iterator[LocalWork[C]]:
        """Runs the block in a local transaction. That of a try is enclosed by a transaction."""
        if not is_confirmation:
            self.reopen()
        self.open_tables()

        pool: Pool[C] | BorrowedPool[C] = self.pools.confirmations if is_confirmation else self.pools.work
        work = LocalWork(pool, branch, enclosing)
        work.open()
        previous = LOCAL.get()

        try:
            LOCAL.set((*previous, work))
            yield work
            work.commit()
        except BaseException as error:
            work.roll_back(None, error)
            if transient := self.connector.as_transient(self.name, error):
                raise transient from error
            raise
        finally:
            LOCAL.set(previous)

        for callback in work.callbacks:
            callback.run()

    def finish(self, preparation: Preparation, action: str, may_probe: bool = True) -> bool:
        """Commits or rolls back a prepared branch. Idempotent. Returns false if a probe is needed but not allowed."""
        if preparation.is_barrier:
            self._finish_action(preparation, action)
            return True

        self.open_for_phase_two()
        is_proven = self.pools.control.run(action, lambda link: link.finish(preparation, action))
        if is_proven:
            return True

        # The server no longer has the branch, so only its marker shows whether it has committed or was lost.
        if may_probe:
            self.open_tables()
            self.pools.control.run(action, lambda link: self.markers.verify(link, preparation, action))
        return may_probe

    def _finish_action(self, preparation: Preparation, action: str) -> None:
        """Confirms or cancels a tcc branch. Idempotent."""
        xid = preparation.xid
        is_confirm = action == "commit"
        final_state = "committed" if is_confirm else "cancelled"

        with self.local(preparation.branch, is_confirmation=True) as work:
            # Add a tombstone, which blocks a late try. If that succeeds, no try has run that must be undone.
            if not is_confirm:
                tombstone = Row(preparation.nonce, "tcc", "", "cancelled", b"")
                if self.rows.add(work, xid, tombstone, Xid.parse(xid).deadline_ms):
                    return

            # Accept a missing row below the expiry bound, because it was confirmed before its deletion.
            row = self.rows.find(work, xid)
            if row is None and is_confirm and self.markers.has_expired(work.query, preparation):
                return

            # A row with another nonce belongs to another try, and counts as missing.
            state = row.state if row and row.nonce == preparation.nonce else None
            if row and state is not None and state not in FINISHED:
                if row.kind != "tcc" or row.action not in self.actions:
                    raise fail("action_unknown", f" '{row.action}'", name=preparation)
                callback = self.actions[row.action][action]

                # Change the row before the callback runs. A callback that wrongly commits the local transaction
                # then commits the row with its work. Otherwise each retry would repeat the work.
                self.rows.set(work, xid, final_state)
                if callback:
                    work.message_xid = xid if is_confirm else None
                    work.call(callback, decode(row.payload))
                return

        # Keep these checks outside the block, where raising would roll back. find() has updated a finished row,
        # and only the local commit shows that the standbys have it. Otherwise a failover could lose the row
        # after the coordinator has acted on the error.
        if state == final_state:
            return  # an earlier attempt has finished the branch
        if state is None and not is_confirm:
            return  # the try has not taken effect, and no longer can
        if state is None:
            raise fail("cannot_commit", "its row is missing or belongs to another try", name=preparation)
        if state == "cancelled":
            raise fail("cannot_commit", "it is cancelled", name=preparation)
        raise fail("cannot_roll_back", name=preparation)

    def list_prepared(self) -> list[Listed]:
        """Returns the prepared xa branches, without waiting for any table."""
        try:
            prepared = self.pools.control.run("listing the prepared branches", lambda link: link.list_prepared())
        except Error as error:
            # A role that may not list prepared branches has none, and its tcc branches still need recovery.
            if self._can_prepare or error.retryable:
                raise
            prepared = []

        # If the database reports no age, it counts from the first scan that saw the branch.
        now = time.monotonic()
        self._first_seen = {name: self._first_seen.get(name, now) for name, _ in prepared}
        branches = []
        for name, age_ms in prepared:
            if age_ms is None:
                age_ms = round((now - self._first_seen[name]) * 1000)
            branches.append((name, age_ms, not self.without_xa))
        return branches

    def list_tried(self, cluster_id: int) -> list[Listed]:
        """Returns the branches that have an open barrier row."""
        return self.rows.list_open(cluster_id, self.actions)
