"""Branches that several calls of one transaction share, and that the coordinator has prepared at the commit.

            first write           end of a call            prepare
    (none) ───────────▶ in use ─────────────────▶ idle ───────────────▶ prepared
                          ▲        next call        │
                          └─────────────────────────┘

A failed call, a rollback, the deadline or any final outcome removes the branch. A removed branch never returns: its
successor has another enlistment, from which the coordinator detects the lost work.

Each call also enlists a receipt, which is a branch without work. The commit must list it, so the coordinator detects
a call whose response has not reached the initiator.
"""

from __future__ import annotations

import math
import secrets
import threading
import time
from typing import Any

from .._errors import fail, to_refusal
from .._names import Preparation, branch_name
from .._resource.branch import Branch
from .._resource.resource import Resource
from .._session import Coordinator, Session
from .._threads import log
from .._tracing import Span
from .checks import Checks
from .outcomes import Outcomes
from .scheduler import Scheduler

RECEIPT_ENLISTMENT = 1
_SHARED_PATH = (1 << 64) - 1
_CLEANUP_THREADS = 4


class SharedBranch(Branch):
    def __init__(self, resource: Resource[Any], xid: str) -> None:
        super().__init__(resource, Preparation.random(xid, branch_name(_SHARED_PATH, resource.name)), work=None)
        self.is_new = True  # it is not in the table yet, and belongs to the request that has begun it
        self.holder = ""
        self.enlistment = 1 + secrets.randbelow((1 << 63) - 1)
        self.paths: set[int] = set()  # of the calls that it has served
        self.in_use = False
        self.is_obsolete = False  # its transaction has ended


class SharedBranches:
    """The shared branches of this process. Thread-safe; only the thread that has taken a branch may use it."""

    def __init__(self, coordinator: Coordinator, scheduler: Scheduler, outcomes: Outcomes, checks: Checks) -> None:
        self._coordinator = coordinator
        self._scheduler = scheduler
        self._outcomes = outcomes
        self._checks = checks
        self._changed = threading.Condition()  # guards the table, `in_use` and `is_obsolete`
        self._branches: dict[tuple[str, str], SharedBranch] = {}

    def take(self, xid: str, resource: Resource[Any]) -> SharedBranch | None:
        """Takes the transaction's branch, if there is one. The caller must put it back or remove it."""
        return self._take_existing(xid, branch_name(_SHARED_PATH, resource.name), resource)

    def add(self, branch: SharedBranch, deadline: float) -> None:
        """Adds a new branch, which is then taken. Fails if a concurrent request has added another."""
        xid, name, _ = branch.preparation
        with self._changed:
            if self._branches.setdefault((xid, name), branch) is not branch:
                raise fail("shared_in_use", branch.database.name)
            branch.is_new = False
            self._mark_in_use(branch)

        self._outcomes.watch(xid, deadline, [branch.preparation], lambda _: self._expire(branch))

    def put_back(self, branch: SharedBranch) -> None:
        with self._changed:
            if not branch.is_obsolete:
                self._mark_idle(branch)
                return
        self.remove(branch)

    def remove(self, branch: SharedBranch, cause: BaseException | None = None) -> None:
        """Removes a taken branch, and rolls back its work. A prepared branch is left to commands and recovery."""
        try:
            branch.roll_back_work(cause or Exception("the transaction has ended"))
        finally:
            if not branch.is_new:
                self._forget(branch)

    def _forget(self, branch: SharedBranch) -> None:
        with self._changed:
            del self._branches[branch.preparation.xid, branch.preparation.branch]
            branch.is_obsolete = True
            self._mark_idle(branch)

    def close(self) -> None:
        """Rolls back the idle branches, and each of the others when it is put back."""
        with self._changed:
            branches = list(self._branches.values())
        for branch in branches:
            if self._take_as_obsolete(branch):
                self.remove(branch)

    def roll_back(self, xid: str, name: str, resource: Resource[Any]) -> None:
        """Executes the command `rollback` with the nonce 0."""
        branch = self._take_existing(xid, name, resource)
        if branch is None:
            return

        # The coordinator lacks the nonce of a prepared branch if its vote has not arrived.
        try:
            self._roll_back_prepared(branch)
        finally:
            self.remove(branch)

    def prepare(self, xid: str, name: str, resource: Resource[Any], traceparent: str | None) -> None:
        """Executes the command `prepare`. Raises an error if the vote gets no response."""
        vote: dict[str, Any] = {"branch": name, "resource": resource.name, "vote_kind": "refused", "nonce": 1}
        is_receipt = name != branch_name(_SHARED_PATH, resource.name)
        if is_receipt:
            self._send_vote(xid, {**vote, "vote_kind": "read_only", "enlistment": str(RECEIPT_ENLISTMENT)})
            return

        branch = self._take_existing(xid, name, resource)
        if branch is None:
            self._send_vote(xid, vote)
            return

        # The command is repeated until the vote arrives, so the branch may already be prepared. It stays in the
        # table for the same reason.
        try:
            if error := self._prepare_work(branch, traceparent):
                vote.update(error=to_refusal(error))
            vote.update(nonce=branch.preparation.nonce, enlistment=str(branch.enlistment))
            if branch.prepared:
                vote.update(vote_kind="prepared")

            # After any other verdict, or none, the vote may count, so only a command may finish the branch.
            if self._send_vote(xid, vote) == "rolled_back":
                self._roll_back_prepared(branch)
        finally:
            if branch.prepared:
                self.put_back(branch)
            else:
                self.remove(branch)

    def _prepare_work(self, branch: SharedBranch, traceparent: str | None) -> Exception | None:
        """Sets `prepared` if it succeeds. Returns a failure, which the vote reports."""
        if branch.work is None:
            return None

        xid = branch.preparation.xid
        try:
            self._coordinator.require(xid, math.inf)  # no branch is prepared in an outage
            self._checks.require(branch.database)
            branch.prepare(Span.start("prepare", traceparent, xid=xid, resource=branch.database.name))
        except Exception as error:
            log.warning("the shared branch %s cannot be prepared: %s", branch.preparation, error)
            return error
        return None

    def _send_vote(self, xid: str, vote: dict[str, Any]) -> str:
        def body(session: Session) -> dict[str, Any]:
            fields = {**vote, "session": session.id}
            if not session.supports_late_votes:  # release 0.2.0 rejects the field
                fields.pop("error", None)
            return fields

        until = time.monotonic() + self._coordinator.settings.call_timeout
        return str(self._coordinator.request_verdict(xid, f"{xid}/votes", body, lambda: until)["verdict"])

    def _roll_back_prepared(self, branch: SharedBranch) -> None:
        if branch.prepared:
            branch.database.finish(branch.preparation, "rollback")
            branch.prepared = False
            self._scheduler.finished(branch.preparation, "rollback")

    def _expire(self, branch: SharedBranch) -> None:
        """Removes the branch after its transaction has ended, without blocking the caller."""
        if not self._take_as_obsolete(branch):
            return
        if branch.work:
            self._scheduler.workers("shared", _CLEANUP_THREADS).submit(lambda: self.remove(branch))
        else:
            self.remove(branch)

    def _take_as_obsolete(self, branch: SharedBranch) -> bool:
        """Returns false if the branch is already gone, or is in use, in which case put_back() removes it."""
        with self._changed:
            is_idle = not branch.in_use and not branch.is_obsolete
            branch.is_obsolete = True
            if is_idle:
                self._mark_in_use(branch)
            return is_idle

    def _take_existing(self, xid: str, name: str, resource: Resource[Any]) -> SharedBranch | None:
        def is_free() -> bool:
            branch = self._branches.get((xid, name))
            return branch is None or not branch.in_use

        with self._changed:
            if not self._changed.wait_for(is_free, self._coordinator.settings.call_timeout):
                raise fail("shared_in_use", resource.name)
            if branch := self._branches.get((xid, name)):
                self._mark_in_use(branch)
            return branch

    def _mark_in_use(self, branch: SharedBranch) -> None:
        # Also tell the scheduler, which keeps phase two and recovery away while the branch is prepared and votes.
        branch.in_use = True
        self._scheduler.use(branch.preparation)

    def _mark_idle(self, branch: SharedBranch) -> None:
        branch.in_use = False
        self._scheduler.release(branch.preparation)
        self._changed.notify_all()
