"""One attempt of a transaction, in the initiator or in a called service.

Before its vote may have been sent, any failure rolls a branch back. From then on, only a verdict finishes the branch.
The vote may have arrived although its response was lost, so a rollback could undo part of a committed transaction.
Without a verdict, the branch stays prepared, and is released to the coordinator's commands and to recovery.
state.py has the transitions. An error of the SDK prevents the commit even if the application catches it.

In a registered transaction, whose branches the coordinator records one by one, the verdict of a vote concerns only its
own branch: the transaction may have committed with the earlier ones.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import itertools
import math
import threading
import time
from abc import abstractmethod
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import Any, NoReturn

from .._ambient import ambient_variable
from .._callbacks import Callback
from .._errors import Error, Failures, Outcome, fail, misuse, transaction_finished, verdict_error
from .._names import Preparation, Xid, barrier_name, branch_name, call_path, format_context
from .._resource.branch import Branch
from .._resource.resource import Resource
from .._resource.work import BranchWork
from .._runtime.runtime import Runtime
from .._session import Body, Session
from .._threads import log
from .._tracing import Span
from .call import SEATA, Call, Calls
from .hooks import Hooks
from .interface import Transaction
from .state import State


class Attempt(Transaction):
    """A transaction as the rest of the SDK sees it."""

    def __init__(self, runtime: Runtime, session: Session, name: str, xid: Xid, path: int, span: Span) -> None:
        self.name = name
        self.xid = str(xid)
        self.is_registered = xid.registered
        self.path = path
        self.deadline = session.deadline(xid)
        self.runtime = runtime
        self.span = span
        self.loop: asyncio.AbstractEventLoop | None = None  # of an `async with` block

        self.calls = Calls()
        self.hooks = Hooks()
        self.failures = Failures()
        self.fences: set[tuple[str, int]] = set()  # the names and tokens with which its xa branches have fenced
        self.response_headers = {}
        self._errors: list[Error] = []  # explain the failure of a handler

        self._state = State.ACTIVE
        self._cancelled_until = math.inf  # cancel() sets it from another thread, in any state
        self._mutex = threading.RLock()  # held while a branch is added, and to leave ACTIVE
        self._branches: list[Branch] = []
        self._try_indexes = itertools.count()

        span.set(xid=self.xid)

    @property
    def outcome(self) -> Outcome | None:
        return self._state.outcome

    @property
    def _vote_deadline(self) -> float:
        return self.deadline + self.runtime.coordinator.settings.call_timeout

    @property
    def time_left(self) -> float:
        return self.deadline - time.monotonic()

    @property
    def is_used(self) -> bool:
        """True if the attempt has a branch or a call."""
        return bool(self._branches or self.calls.begun)

    @property
    def _needs_verdict(self) -> bool:
        """True if the attempt ends with a request to the coordinator."""
        return bool(self._branches)

    @abstractmethod
    def start_saga(self, request: dict[str, Any], key: str | None) -> str:
        """Adds a saga that starts if and only if the transaction commits, and returns its ID."""

    def call(self, target: str = "the service", *, seata: bool = False) -> Call:
        is_seata = seata or SEATA.get()
        if is_seata and not self.is_registered:
            self.reject(fail("seata_needs_registered", target))

        # The names are in lowercase, as gRPC requires. With the xid of a native transaction, a Seata service rejects
        # its writes, which it would otherwise commit alone.
        path = call_path(self.path, next(self.calls.indexes))
        headers = {"vow-context": format_context(self.xid, path), "tx_xid": self.xid, **self.span.traceparent()}
        call = Call(target, headers, is_seata, self.fail)

        # Record the call before the check. The prepare does the reverse, so one of the two fails.
        self.calls.begun.append(call)
        self.check_active("call()")
        return call

    def after_commit(self, callback: Callable[[], object]) -> None:
        self.check_active("after_commit()")
        self.hooks.callbacks.append(Callback(callback, self.loop))
        self.failures.effects += 1

    def check_active(self, what: str) -> None:
        if self.runtime.inherited:
            raise fail("used_after_fork")
        if self._state is not State.ACTIVE:
            raise transaction_finished(what)

    def check_client(self, database: Resource[Any]) -> None:
        if self.runtime.registry.databases.get(database.name) is not database:
            message = f"{database.name} belongs to another client than the transaction"
            raise misuse(message, "use one client in a process")

    def fail(self, error: BaseException) -> None:
        """Prevents the commit. The first error is the one that the caller gets."""
        self.failures.add(error)
        if isinstance(error, Error):
            self._errors.append(error)

    def reject(self, error: Error) -> NoReturn:
        """Raises the error, and prevents the commit even if the application catches it."""
        self.fail(error)
        raise error

    def record_transient(self, error: Error) -> None:
        """Remembers a transient error of a database, which the application may turn into a plain failure."""
        self._errors.append(error)

    def recorded_error(self) -> Error | None:
        """Returns the first retryable error of the SDK or a database, or else the first error of the SDK."""
        retryable = [error for error in self._errors if error.retryable]
        return next(iter(retryable or self._errors), None)

    def find(self, database: Resource[Any]) -> BranchWork[Any] | None:
        """Returns the work of the database's xa branch, if it has begun. Does not block."""
        self.check_active(database.name)
        for branch in self._branches:
            if branch.database is database and branch.work:
                return branch.work
        return None

    def enlist(self, database: Resource[Any]) -> BranchWork[Any]:
        """Returns the work of the database's xa branch, which begins if there is none."""
        # The mutex keeps two threads from each beginning a branch.
        with self._mutex:
            if work := self.find(database):
                return work

            try:
                self._check_deadline(database, "begin")
                return self._begin_branch(database)
            except Error as error:
                self.fail(error)
                raise

    @contextlib.contextmanager
    def trying(self, database: Resource[Any]) -> Iterator[Branch]:
        """Adds a tcc branch, whose try the block runs. The block sets `prepared` once the try may take effect."""
        with self._mutex:
            self.check_active(database.name)
            name = barrier_name(self.path, database.name, next(self._try_indexes))
            branch = Branch(database, Preparation.random(self.xid, name), work=None)

            # A failed try prevents the commit even if the application catches its error.
            try:
                self._add(branch)
                self._require_session()
                self._check_deadline(database, "begin")
                yield branch
            except BaseException as error:
                if branch.prepared and isinstance(error, Error) and error.outcome == "unknown":
                    self.failures.first = fail("try_in_doubt", error.message, branch=name)
                    raise self.failures.first from error
                self.fail(error)
                raise

    def _begin_branch(self, database: Resource[Any]) -> BranchWork[Any]:
        preparation = Preparation.random(self.xid, branch_name(self.path, database.name))
        work = self._new_work(database, preparation)
        self._add(Branch(database, preparation, work))
        return work

    def _new_work(self, database: Resource[Any], preparation: Preparation) -> BranchWork[Any]:
        return BranchWork(database.pools.work, database.markers, preparation, self, self.deadline)

    def _add(self, branch: Branch) -> None:
        self.runtime.scheduler.use(branch.preparation)
        self._branches.append(branch)

    def _check_deadline(self, database: Resource[Any], operation: str) -> None:
        if self.time_left <= 0:
            raise fail("deadline_passed", database.name, operation)

    def _require_session(self) -> None:
        """Raises VOW-5001 in an outage, which a prepared branch would have to outlast with its locks."""
        self.runtime.coordinator.require(self.name, self.time_left)

    def cancel(self) -> None:
        """Prevents a vote that has not been sent, and limits the wait for the verdict of one that has."""
        timeout = self.runtime.coordinator.settings.call_timeout
        self._cancelled_until = min(self._cancelled_until, time.monotonic() + timeout)

    def end(self, error: BaseException | None) -> BaseException | None:
        """Commits or votes, or rolls back after `error`. Returns the error for the caller, if any."""
        if self.runtime.inherited:
            return error or fail("used_after_fork")

        try:
            if error is None:
                try:
                    self._prepare()
                    self._vote()
                except BaseException as raised:
                    error = raised

            # Before the vote, roll back on any error. After it, finish the branches only by a verdict. If the
            # outcome is unknown, they must stay prepared, because the transaction may have committed.
            if error is not None and self._state.may_abort:
                error = self._abort(error)
            elif self._state is State.COMMITTED:
                self._finish("commit")
            elif self._state is State.ROLLED_BACK:
                self._finish("rollback")
        finally:
            self._release()

        if isinstance(error, Error) and not error.xid:
            error.xid = self.xid
        self.failures.first = error

        try:
            self.hooks.end_watchers(self.name, has_failed=error is not None)
            error = self._ended(error)
        finally:
            outcome = "prepared" if self._state is State.VOTED else self.outcome
            self.span.end(outcome or "unknown", error)
        return error

    def _prepare(self) -> None:
        """Rejects further work, and prepares the xa branches. Raises an error if the transaction must not vote."""
        with self._mutex:
            if self._state is State.ACTIVE:
                self._state = State.PREPARING

        self.failures.check()
        self.hooks.check_watchers()

        # The work of an incomplete call may be missing, even if the application has ignored its error.
        if not self.calls.are_complete:
            raise fail("incomplete_call", self.name)

        for branch in self._branches:
            if branch.work:
                branch.work.revoke()
                self._require_session()
                self._check_deadline(branch.database, "prepare")
                branch.prepare(self.span.child("prepare", xid=self.xid, resource=branch.database.name))

        # This is the last moment at which an outage can fail the attempt with a known outcome.
        if self._needs_verdict:
            self._require_session()
        self._check_cancelled()

    def _check_cancelled(self) -> None:
        if self._cancelled_until != math.inf:
            raise fail("stopped", self.name)

    def _vote(self) -> None:
        # Record the vote before sending it, so that end() does not roll back after an interrupt in between.
        self._state = State.IN_DOUBT

        try:
            self._decide()
        except Error:
            raise
        except BaseException:  # KeyboardInterrupt, or any exception from a signal handler
            # Wait briefly for the verdict. Without it, the branches keep their locks until a command or
            # recovery finishes them.
            self.cancel()
            with contextlib.suppress(Error):
                self._decide()
            log.warning("'%s' [%s] was interrupted, and its outcome is %s", self.name, self.xid, self.outcome)
            raise

    @abstractmethod
    def _decide(self) -> None:
        """Sends the votes, and records the response, if one arrives. Idempotent."""

    def _record_verdict(self, committed: bool) -> None:
        # The initiator of a registered transaction votes while it is PREPARING. After a rejection, it aborts.
        if not self._state.may_abort:
            self._state = State.COMMITTED if committed else State.ROLLED_BACK

    def _send_votes(self) -> None:
        """Sends each vote in a request of its own. Raises an error unless all are accepted. Idempotent."""
        for branch in self._branches:
            branch.is_registered = self.is_registered
            response = self._request("votes", functools.partial(self._vote_of, branch), self._vote_deadline)

            if response["verdict"] == "rolled_back":
                branch.is_registered = False
                self._record_verdict(committed=False)
            if response["verdict"] != "accepted":
                raise verdict_error(self.name, response, self.outcome or "rolled_back")

    @abstractmethod
    def _ended(self, error: BaseException | None) -> BaseException | None:
        """Runs after all branches are finished or released. Returns the error for the caller."""

    def _abort(self, error: BaseException) -> BaseException:
        """Rolls back all branches before the vote, and returns the error for the caller."""
        with self._mutex:
            self._stop_unvoted()

        for branch in self._branches:
            branch.roll_back_work(error)
        self._finish("rollback")

        # A transient error of a driver becomes one that allows a retry.
        for branch in self._branches:
            if transient := branch.database.connector.as_transient(self.name, error):
                return transient
        return error

    def _stop_unvoted(self) -> None:
        if self._state.may_abort:
            self._state = State.ABORTED

    def _finish(self, action: str) -> None:
        """Commits or rolls back the prepared branches. A failure leaves its branch to commands and recovery."""
        CURRENT.set(None)  # a tcc callback runs outside the transaction, as it does for a command

        # Finish the xa branches first, because a tcc callback may need their locks.
        for branch in sorted(self._branches, key=lambda branch: branch.preparation.is_barrier):
            if not branch.prepared or branch.is_registered:
                continue

            with self.span.child("phase_two", xid=self.xid, resource=branch.database.name) as span:
                try:
                    branch.database.finish(branch.preparation, action)
                except Exception as error:
                    span.end("failed", error)
                    log.warning("%s of %s failed, and will be retried: %s", action, branch.preparation, error)
                    continue
                span.end("committed" if action == "commit" else "rolled_back")

            branch.prepared = False
            if self._state is not State.ABORTED:
                self.runtime.scheduler.finished(branch.preparation, action)

    def _release(self) -> None:
        self._stop_unvoted()  # an interrupt may have prevented the abort
        for branch in self._branches:
            if branch.work:
                branch.work.close(reuse=False)
            self.runtime.scheduler.release(branch.preparation)
        for cleanup in self.hooks.cleanups:
            cleanup()

    def _preparations(self) -> list[tuple[str, int]]:
        """Returns the name and nonce of the own and the remote branches, without duplicates."""
        own = [(branch.preparation.branch, branch.preparation.nonce) for branch in self._branches]
        return list(dict.fromkeys(own + self.calls.branches()))

    def _vote_of(self, branch: Branch, session: Session) -> dict[str, Any]:
        _, name, nonce = branch.preparation
        resource = branch.database.name
        return {"branch": name, "nonce": nonce, "resource": resource, "vote_kind": "prepared", "session": session.id}

    def _request(self, operation: str, body: Body, until: float, *, fails_in_outage: bool = False) -> dict[str, Any]:
        """Repeats a request until it has a verdict. Coordinator.request_verdict() has the errors."""
        path = f"{self.xid}/{operation}"
        return self.runtime.coordinator.request_verdict(
            self.name, path, body, lambda: min(until, self._cancelled_until), fails_in_outage=fails_in_outage
        )


CURRENT: ContextVar[Attempt | None] = ambient_variable("vow.transaction", None)
