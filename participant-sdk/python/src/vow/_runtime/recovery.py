"""Recovery of one database: finishes the branches whose vote or command was lost, and deletes expired rows.

Suppose that a process prepares a branch, and dies before it votes. The coordinator has never heard of that branch, so
it sends no command, and the branch would keep its locks forever. The participant cannot roll it back on its own either:
a prepared branch looks the same if its vote has arrived, and the transaction has committed.

So each process lists the database's prepared branches and open barrier rows every few seconds, sends them to the
leader, and executes only the leader's resolutions. It never finishes a branch that one of its own transactions is
using. The same scan tells the leader whether the database works, and learns below which time all commits are confirmed,
which limits the deletion of markers and barrier rows. "Recovery" in docs/internals/participant-protocol.md has the
rules.
"""

from __future__ import annotations

import functools
import math
import random
import threading
import time
from collections.abc import Callable
from typing import Any

from .._errors import Error, describe
from .._http import REJECTIONS
from .._names import Preparation
from .._resource.resource import Listed, Resource
from .._session import Coordinator
from .._threads import log, spawn
from .checks import Checks
from .scheduler import Scheduler

_PAGE_SIZE = 1000
_REPEAT_DELAY = 0.5  # before a scan that must follow soon
_REJECTED_INTERVAL = 1  # an operator may adopt the database at any time
_MAX_EXPIRY_BATCHES = 20


def _in_batches(expire: Callable[[], bool]) -> bool:
    """Calls the function for as long as its batch is full. Returns true if it reached its limit."""
    return all(expire() for _ in range(_MAX_EXPIRY_BATCHES))


def _warn_of_stuck_branches(page: list[dict[str, Any]], resolutions: list[dict[str, Any]]) -> None:
    for branch, resolution in zip(page, resolutions, strict=True):
        if resolution["action"] == "needs_operator":
            log.warning("%s needs an operator: %s", branch["name"], resolution.get("message"))


class Recovery:
    def __init__(self, coordinator: Coordinator, scheduler: Scheduler, checks: Checks, database: Resource[Any]) -> None:
        self._coordinator = coordinator
        self._scheduler = scheduler
        self._checks = checks
        self._database = database
        self._errors: dict[str, str] = {}  # the errors of the previous scan, by branch name
        self._wants_table_id = False  # the leader has asked for it
        self._positions: dict[int, str] = {}  # the xid after which the expiry continues, by cluster ID
        self._failovers = 0
        self._due = threading.Event()
        self.wake = self._due.set
        database.on_failover = self._wake_after_failover
        spawn(f"recovery-{database.name}", self._run)

    def _wake_after_failover(self) -> None:
        self._failovers += 1
        self.wake()

    def _run(self) -> None:
        settings = self._coordinator.settings
        interval = settings.recovery_interval
        repeat_soon = False
        last_error = ""
        scanned_failovers = 0
        follow_up = math.inf  # the time at which the branches on a new primary have the minimum age

        while True:
            # Wait for the next scan, a follow-up, or a call of wake().
            delay = min(interval, _REPEAT_DELAY) if repeat_soon else interval * random.uniform(0.5, 1.5)
            if self._checks.is_rejected(self._database.name):
                delay = min(delay, _REJECTED_INTERVAL)
            self._due.wait(min(delay, follow_up - time.monotonic()))
            self._due.clear()
            if self._scheduler.closing:
                return
            if follow_up <= time.monotonic():
                follow_up = math.inf

            failovers = self._failovers
            try:
                repeat_soon = self._scan()
                last_error = ""

                # After a failover, schedule a second scan. The coordinator leaves the branches on the new
                # primary alone until they have the minimum age.
                if failovers != scanned_failovers:
                    scanned_failovers = failovers
                    follow_up = time.monotonic() + settings.recovery_age
            except Exception as error:
                if describe(error) != last_error and not self._scheduler.closing:
                    log.warning("the recovery scan of %s failed: %s", self._database.name, error)
                repeat_soon = False
                last_error = describe(error)
                self._reconcile(page=0, error=last_error)

    def _reconcile(self, **fields: object) -> dict[str, Any] | None:
        coordinator = self._coordinator
        body = {
            "resource": self._database.name,
            "process": coordinator.process,
            "interval_ms": round(coordinator.settings.recovery_interval * 1000),
            "min_age_ms": round(coordinator.settings.recovery_age * 1000),
            **fields,
        }
        if write_error := self._database.pools.throttle.write_error():
            body["write_error"] = write_error

        reply = coordinator.request("POST", "/v1/reconcile", body, timeout=0)
        if reply.code == "denied" or reply.code in REJECTIONS:
            log.warning("the leader rejected the recovery scan of %s: %s", self._database.name, reply.message)
        return reply.body if reply.code == "ok" else None

    def _scan(self) -> bool:
        """Returns true after a repair, a new error or a new request for the table ID, and while expired rows remain."""
        database = self._database
        errors: dict[str, str] = {}

        database.open_for_phase_two()
        try:
            self._checks.check(database, renew=True)
        except Error as error:  # the previous verdict remains
            log.debug("cannot check the database of %s: %s", database.name, error)

        # Finish the prepared branches before any access to a table. A statement such as VACUUM FULL waits for
        # their locks, and every later statement on its table waits behind it.
        prepared = database.list_prepared()
        repaired = self._finish_old_branches(prepared, errors)

        # A scan of another database would clear the findings about the resource's.
        if self._checks.is_rejected(database.name):
            return False
        if repaired:
            prepared = database.list_prepared()

        database.open_tables()
        found = self._describe(prepared + database.list_tried(self._coordinator.cluster_id))
        table_id = database.rows.table_id(self._wants_table_id)
        outbox, outbox_error = self._report_outbox()

        # Send the listing in pages, at least one, and execute the leader's resolutions.
        bounds: list[int] = []
        keep_rows = False
        wanted_table_id = self._wants_table_id
        for number, start in enumerate(range(0, len(found) or 1, _PAGE_SIZE), start=1):
            end = start + _PAGE_SIZE
            page = found[start:end]
            fields = {"table_id": table_id, **(outbox if number == 1 else {})}
            response = self._reconcile(branches=page, page=number, has_more=end < len(found), **fields)
            if response is None:
                return False

            keep_rows |= response["keep_rows"]
            self._wants_table_id |= response.get("wants_table_id", False)
            bounds.append(response["finished_before"])
            repaired |= self._resolve(page, response["resolutions"], errors)
            _warn_of_stuck_branches(page, response["resolutions"])

        has_new_error = not errors.keys() <= self._errors.keys()
        self._errors = errors

        has_backlog = self._expire(keep_rows, min(bounds))
        if outbox_error:
            raise outbox_error
        return repaired or has_new_error or has_backlog or self._wants_table_id != wanted_table_id

    def _finish_old_branches(self, prepared: list[Listed], errors: dict[str, str]) -> bool:
        """Returns true if it has finished a branch. It sends no request while all branches are young or in use."""
        min_age_ms = round(self._coordinator.settings.recovery_age * 1000)
        described = self._describe(prepared)
        old = [branch for branch in described if branch["state"] == "prepared" and branch["age_ms"] >= min_age_ms]

        # Send these as the page 0, which is no part of a scan. The leader takes a scan for a complete listing, and
        # would clear its findings about the branches that are missing here.
        repaired = False
        for start in range(0, len(old), _PAGE_SIZE):
            page = old[start : start + _PAGE_SIZE]
            response = self._reconcile(branches=page, page=0)
            if response is None:
                break
            repaired |= self._resolve(page, response["resolutions"], errors)
        return repaired

    def _report_outbox(self) -> tuple[dict[str, Any], Error | None]:
        """Returns the fields for the first page. An error is returned too, because it must not delay the branches."""
        try:
            report = self._database.messages.report_outbox()
        except Error as error:
            return {}, error
        return {"outbox": report} if report else {}, None

    def _describe(self, branches: list[Listed]) -> list[dict[str, Any]]:
        """Returns the branches with valid names, in the form of a reconcile request."""
        found = []
        for name, age_ms, can_finish in branches:
            try:
                in_use = self._scheduler.is_in_use(Preparation.parse(name))
            except ValueError:
                continue

            # List a branch that this process cannot finish as in use, so that the leader does not ask it to.
            # Omitting the branch would clear the leader's findings about it.
            state = "prepared" if can_finish and not in_use else "in_use"
            found.append({"name": name, "state": state, "age_ms": age_ms, "error": self._errors.get(name, "")})
        return found

    def _resolve(self, page: list[dict[str, Any]], resolutions: list[dict[str, Any]], errors: dict[str, str]) -> bool:
        """Executes the leader's resolutions, and returns true if it has finished a branch."""
        repaired = False
        for branch, resolution in zip(page, resolutions, strict=True):
            name, action = branch["name"], resolution["action"]
            if action in ("commit", "rollback") and branch["state"] == "prepared" and name not in errors:
                repaired |= self._finish(name, action, errors)
        return repaired

    def _finish(self, name: str, action: str, errors: dict[str, str]) -> bool:
        """Returns true if it has finished the branch, and adds a failure to `errors`."""
        preparation = Preparation.parse(name)
        if self._scheduler.closing or not self._scheduler.use(preparation, exclusive=True):
            return False

        try:
            # Do not probe a branch from a listing. Its marker may belong to another resource, so the probe
            # would miss it, and report a committed branch as lost.
            if not self._database.finish(preparation, action, may_probe=False):
                return False

            # A rejected database may have only a copy of a branch that is still prepared in the original.
            if not self._checks.is_rejected(self._database.name):
                self._scheduler.finished(preparation, action)
            log.info("recovery: %s of %s in %s", action, name, self._database.name)
        except Exception as error:
            errors[name] = describe(error)
            log.warning("recovery: %s of %s failed: %s", action, name, error)
        finally:
            self._scheduler.release(preparation)
        return name not in errors

    def _expire(self, keep_rows: bool, finished_before: int) -> bool:
        """Returns true while expired rows remain."""
        database = self._database
        sql = database.tables.sql
        now_ms = int(database.tables.query("reading the clock", f"select {sql.NOW} limit 1")[0][0])
        cutoff = now_ms - database.retention_ms

        has_backlog = self._expire_rows(0, cutoff)  # One-phase commits belong to no cluster.

        # Expire only this cluster's rows, and only below the leader's bound. The rows of an unfinished
        # commit, or of any other cluster, may be the only evidence of a commit after a restore.
        if not keep_rows:
            cluster_id = self._coordinator.cluster_id
            cutoff = min(cutoff, finished_before)
            has_backlog |= self._expire_rows(cluster_id, cutoff)
            if not database.without_xa:
                has_backlog |= _in_batches(functools.partial(database.markers.expire, cluster_id, cutoff))

        has_backlog |= _in_batches(functools.partial(database.messages.expire_inbox, now_ms))
        return has_backlog

    def _expire_rows(self, cluster_id: int, cutoff: int) -> bool:
        """Returns true if it reached its limit while it was changing barrier rows."""
        if "vow_branch" not in self._database.tables.known:
            return False

        rows = self._database.rows
        has_changed_rows = False
        for _ in range(_MAX_EXPIRY_BATCHES):
            expired, sagas, after = rows.find_expired(cluster_id, cutoff, self._positions.get(cluster_id, ""))
            self._positions[cluster_id] = after

            # Ask the leader which sagas have finished, because only then may the rows of their steps expire.
            if sagas:
                response = self._reconcile(page=0, branches=[{"name": xid, "state": "finished"} for xid in sagas])
                if response is None or response["keep_rows"]:
                    return False

                resolved = zip(sagas, response["resolutions"], strict=True)
                finished = [xid for xid, resolution in resolved if resolution["action"] == "delete_rows"]
                if finished:
                    rows.release_sagas(finished)
                    has_changed_rows = True

            if expired:
                rows.delete(self._database.markers, cluster_id, cutoff, expired)
                has_changed_rows = True
            if not after:
                return False
        return has_changed_rows
