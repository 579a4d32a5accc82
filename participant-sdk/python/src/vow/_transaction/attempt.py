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
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future
from contextvars import ContextVar
from typing import Any, NoReturn

from .._ambient import ambient_variable
from .._callbacks import Callback
from .._errors import Error, Failures, Outcome, ServiceError, fail, misuse, verdict_error
from .._names import Preparation, Xid, barrier_name, branch_name, call_path, format_context
from .._resource.branch import Branch
from .._resource.resource import Resource
from .._resource.work import BranchWork
from .._runtime.runtime import Runtime
from .._session import Body, Session
from .._threads import log
from .._tracing import Span
from .._uses import Access, CallMode, Uses, checked_call_mode
from .call import SEATA, Call, Calls
from .conflicts import KnownUses
from .hooks import Hooks
from .interface import Transaction
from .late_votes import describe_branch
from .state import State


class Attempt(Transaction):
    """A transaction as the rest of the SDK sees it."""

    def __init__(
        self, runtime: Runtime, session: Session, name: str, xid: Xid, path: int, span: Span, uses: KnownUses
    ) -> None:
        self.name = name
        self.xid = str(xid)
        self.is_registered = xid.registered
        self.path = path
        self.deadline = session.deadline(xid)
        self.runtime = runtime
        self.span = span
        self.loop: asyncio.AbstractEventLoop | None = None  # of an `async with` block

        self.calls = Calls()
        self.uses = uses
        self.hooks = Hooks()
        self.failures = Failures()
        self.fences: set[tuple[str, int]] = set()  # the names and tokens with which its xa branches have fenced
        self.response_headers = {}
        self.visible = False
        self._errors: list[Error] = []  # explain the failure of a handler

        self._state = State.ACTIVE
        self._cancelled_until = math.inf  # cancel() sets it from another thread, in any state
        self._mutex = threading.RLock()  # held while a branch is added, and to leave ACTIVE
        self._branches: list[Branch] = []
        self._try_indexes = itertools.count()
        self._has_logged_late_work = False
        self._has_responded = False
        self._end = Future[None]() if runtime.coordinator.settings.defer_late_work else None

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

    @property
    def _open_branches(self) -> Sequence[Branch]:
        return self._branches

    def _open_work(self) -> dict[str, BranchWork[Any]]:
        """Returns the work of each unprepared xa branch, by the encoded name of its resource."""
        return {branch.database.encoded_name: branch.work for branch in self._open_branches if branch.work}

    def call(self, target: str = "the service", *, seata: bool = False, mode: CallMode | None = None) -> Call:
        is_seata = seata or SEATA.get()
        mode = checked_call_mode(mode or self.uses.mode)
        if is_seata and not self.is_registered:
            self.reject(fail("seata_needs_registered", target))
        if mode == "shared" and self.is_registered:
            self.reject(fail("registered_share", target))

        # A failed call has rolled its shared branch back. This one would report that as retryable, and hide the cause.
        if mode == "shared" and self.failures.first:
            raise self.failures.first

        # The names are in lowercase, as gRPC requires.
        path = call_path(self.path, next(self.calls.indexes))
        headers = {"vow-context": format_context(self.xid, path), "vow-calls": mode, **self.span.traceparent()}
        if self.is_registered:
            headers["tx_xid"] = self.xid

        call = Call(target, headers, mode, is_seata, self)
        written = [name for name, work in self._open_work().items() if work.looks_written]
        headers["vow-resources"] = self.uses.begin_call(call, written)

        # Record the call before the check. The prepare does the reverse, so one of the two fails.
        self.calls.begun.append(call)
        self.check_active("call()")
        return call

    def record_response(self, call: Call, uses: Uses, has_branches: bool) -> None:
        """Takes the uses of a completed call. Raises an error if they conflict with those of another branch."""
        self.uses.end_call(call, call.mode, uses)
        self.failures.effects += has_branches
        if call.mode == "separate":
            return

        # A callback has used the resource of an open branch, and neither can see the other's writes.
        for name, work in self._open_work().items():
            if name in uses and work.looks_written:
                raise fail("unshared_use", name)
            if name in uses:
                work.overlap(has_other_written=uses[name].access is not Access.READ)

    def after_commit(self, callback: Callable[[], object]) -> None:
        self.check_active("after_commit()")
        self.hooks.callbacks.append(Callback(callback, self.loop))
        self.failures.effects += 1

    def check_active(self, what: str) -> None:
        if self.runtime.inherited:
            raise fail("used_after_fork")
        if self._state is State.ACTIVE:
            return

        # A task that nothing awaits drops its error, while the transaction may commit without its work.
        error = fail("late_work", what)
        if not self._has_logged_late_work:
            self._has_logged_late_work = True
            log.error("'%s' [%s] has lost work: %s", self.name, self.xid, error, stack_info=True)
        raise error

    def watch_commit(self) -> Future[bool] | None:
        """Returns whether the commit becomes visible, for late work that waits. Returns None for any other work."""
        if self._end is None or self._state is State.ACTIVE or ENDING.get() is self:
            return None

        result = Future[bool]()
        result.set_running_or_notify_cancel()  # the cancellation of a waiting task must not reach it
        self._end.add_done_callback(lambda _: self._notify_of_commit(result.set_result))
        return result

    def _notify_of_commit(self, notify: Callable[[bool], None]) -> None:
        notify(self._state is State.COMMITTED)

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
        return self._refusal or next(iter(retryable or self._errors), None)

    @property
    def _refusal(self) -> Error | None:
        """The first error, if a call has failed permanently. It would recur, and may have caused the later ones."""
        first = self._errors[0] if self._errors else None
        return first if isinstance(first, ServiceError) and not first.retryable else None

    def find(self, database: Resource[Any]) -> BranchWork[Any] | None:
        """Returns the work of the database's xa branch, if it has begun. Does not block."""
        self.check_active(database.name)
        for branch in self._open_branches:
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
                self.runtime.checks.raise_if_rejected(database.name)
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
                self.uses.check_begin(database.encoded_name, may_share=False)
                self._add(branch)
                self._require_session()
                self._check_deadline(database, "begin")
                self.check_client(database)
                self.runtime.checks.require(database)
                yield branch
            except BaseException as error:
                if branch.prepared and isinstance(error, Error) and error.outcome == "unknown":
                    self.failures.first = fail("try_in_doubt", error.message, branch=name)
                    raise self.failures.first from error
                self.fail(error)
                raise

    def _begin_branch(self, database: Resource[Any]) -> BranchWork[Any]:
        self.uses.check_begin(database.encoded_name, may_share=False)

        preparation = Preparation.random(self.xid, branch_name(self.path, database.name))
        work = BranchWork(database.pools.work, database.markers, preparation, self, self.deadline)
        self._add(Branch(database, preparation, work))
        return work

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
                self._stop_work()
                if self._may_respond_first():
                    self._respond_first()
                    return None
        except BaseException as raised:
            # After the response, the branches belong to another thread.
            if self._has_responded:
                raise
            error = raised
        return self._complete(error)

    def _may_respond_first(self) -> bool:
        return False

    def _respond_first(self) -> None:
        """Sets the response, and leaves _complete() to another thread."""
        raise NotImplementedError

    def _complete(self, error: BaseException | None) -> BaseException | None:
        """Continues end() once the work has stopped."""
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
                if isinstance(error, Error) and error.retryable:
                    error = self._refusal or error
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
            if self._end:
                self._end.set_result(None)
        return error

    def _stop_work(self) -> None:
        """Rejects further work. Raises an error if the transaction must not commit."""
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

    def _prepare(self) -> None:
        """Prepares the xa branches. Raises an error if the transaction must not vote."""
        for branch in self._branches:
            if branch.work:
                self._prepare_branch(branch)

        # This is the last moment at which an outage can fail the attempt with a known outcome.
        if self._needs_verdict:
            self._require_session()
        self._check_cancelled()

    def _prepare_branch(self, branch: Branch) -> None:
        self._require_session()
        self._check_deadline(branch.database, "prepare")
        self.runtime.checks.require(branch.database)
        branch.prepare(self.span.child("prepare", xid=self.xid, resource=branch.database.name))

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
        return {**describe_branch(branch), "vote_kind": "prepared", "session": session.id}

    def _request(self, operation: str, body: Body, until: float, *, fails_in_outage: bool = False) -> dict[str, Any]:
        """Repeats a request until it has a verdict. Coordinator.request_verdict() has the errors."""
        path = f"{self.xid}/{operation}"
        return self.runtime.coordinator.request_verdict(
            self.name, path, body, lambda: min(until, self._cancelled_until), fails_in_outage=fails_in_outage
        )


CURRENT: ContextVar[Attempt | None] = ambient_variable("vow.transaction", None)
ENDING: ContextVar[Attempt | None] = ContextVar("vow.ending", default=None)  # the caller is in its end()
