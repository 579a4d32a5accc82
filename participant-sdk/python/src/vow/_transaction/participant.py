"""The attempt of a called service, which votes and leaves the decision to its caller."""

from __future__ import annotations

import contextvars
import logging
import time
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from .._errors import Error, fail, misuse, to_refusal, verdict_error
from .._names import Xid, branch_name, format_branches
from .._resource.branch import Branch
from .._resource.resource import Resource
from .._resource.work import BranchWork
from .._runtime.holders import Instance
from .._runtime.runtime import Runtime
from .._runtime.shared import RECEIPT_ENLISTMENT, SharedBranch
from .._session import Session
from .._threads import log
from .._tracing import Span
from .._uses import Access, Inherited, Use
from .attempt import CURRENT, Attempt
from .conflicts import KnownUses
from .late_votes import LateVotes, describe_branch
from .state import State

_CALLBACK_THREADS = 16
_OUTCOME_TIMEOUT = 30  # the seconds after the deadline for which callbacks await the outcome
_OVERLOAD_PAUSE = 0.05  # before a refused vote is repeated
_SHARED_POOL_WAIT = 2  # two transactions can each keep a connection of the pool for which the other waits
_HAS_ONLY_READ = Exception("the branch has no work to keep")


class ExpectedError(Exception):
    """The cause of a rollback after which the caller may continue its transaction."""


class HiddenFailure(Exception):
    """The cause of a rollback that the response reports with a 2xx, which a Seata caller takes for a success."""


class Incoming(NamedTuple):
    """A request that carries a transaction."""

    xid: Xid
    path: int
    inherited: Inherited
    share: bool | None  # the option of its route
    instance: Instance

    @property
    def shares(self) -> bool:
        if self.inherited.mode is None:
            return bool(self.share)
        return self.inherited.mode == "shared" and self.share is not False

    @property
    def may_vote_late(self) -> bool:
        """True if the service may respond before it prepares. A caller without a mode would retry every refusal."""
        return self.inherited.mode is not None and self.share is not False and not self.xid.registered


class Participant(Attempt):
    """The part of a caller's transaction that one request to this service executes."""

    def __init__(self, runtime: Runtime, session: Session, name: str, request: Incoming, span: Span) -> None:
        uses = KnownUses(request.inherited.mode or "single", request.inherited.uses)
        super().__init__(runtime, session, name, request.xid, request.path, span, uses)
        self._incoming = request
        self._shared: list[SharedBranch] = []  # that this request has taken or begun
        self._late_votes = LateVotes(runtime, name, self.xid)

    @property
    def is_used(self) -> bool:
        return super().is_used or bool(self._shared)

    @property
    def _open_branches(self) -> Sequence[Branch]:
        return [*self._branches, *self._shared]

    @property
    def _awaits_commit(self) -> bool:
        """True if the request needs the outcome. Its caller sends no commit unless the transaction has a branch."""
        return bool(self.hooks.callbacks) or self.runtime.coordinator.settings.defer_late_work

    def admit(self) -> None:
        """Rejects a duplicate request of a registered transaction, and rolls the transaction back."""
        # Inner middleware sees the request of the outer one, which is no duplicate.
        outer = CURRENT.get()
        if outer and outer.xid == self.xid:
            outer.calls.has_other_votes = True
            if outer.path == self.path:
                return

        if not self.runtime.served_paths.add(self.xid, self.path, self.deadline):
            self._refuse()
            error = fail("duplicate_path", self.name)
            self.span.end("rolled_back", error)
            raise error

    def start_saga(self, request: dict[str, Any], key: str | None) -> str:
        remedy = "start it in the initiator, or with vow.after_commit()"
        raise misuse("a called service cannot start a saga in its caller's transaction", remedy)

    def _begin_branch(self, database: Resource[Any]) -> BranchWork[Any]:
        if not self._incoming.shares:
            return self._begin_own(database)

        self.uses.check_begin(database.encoded_name, may_share=True)
        branch = self.runtime.shared.take(self.xid, database) or self._begin_shared(database)

        # Leave the branch unchanged for a duplicate or late request, because the transaction may still commit.
        if self.path in branch.paths or branch.work is None:
            self.runtime.shared.put_back(branch)
            raise fail("duplicate_call", database.name)

        self._shared.append(branch)
        branch.work.begin_call(self)
        return branch.work

    def _begin_own(self, database: Resource[Any]) -> BranchWork[Any]:
        work = super()._begin_branch(database)
        branch = self._branches[-1]

        def enlist() -> None:
            if work.outlives_request(self.runtime.loop.of_server):
                self._late_votes.enlist(branch)

        if self._incoming.may_vote_late:
            work.on_first_write = enlist
        return work

    def _begin_shared(self, database: Resource[Any]) -> SharedBranch:
        if self.uses.is_shared(database.encoded_name):
            raise fail("shared_branch_unreachable", database.name, "the call has reached a process that lacks it")

        branch = SharedBranch(database, self.xid)
        pool = database.pools.work
        branch.work = BranchWork(pool, database.markers, branch.preparation, self, self.deadline, _SHARED_POOL_WAIT)
        return branch

    def _receipt(self, database: Resource[Any]) -> str:
        return branch_name(self.path, database.name)

    def _send_enlistment(self, database: Resource[Any], name: str, enlistment: int) -> None:
        def body(session: Session) -> dict[str, Any]:
            return {"branch": name, "resource": database.name, "session": session.id, "enlistment": str(enlistment)}

        response = self._request("enlistments", body, self.deadline, fails_in_outage=True)
        if response["verdict"] != "accepted":
            raise verdict_error(self.name, response, "rolled_back")

    def _stop_work(self) -> None:
        super()._stop_work()
        for branch in list(self._branches):
            if branch.work:
                self._end_if_only_read(branch, branch.work)

    def _end_if_only_read(self, branch: Branch, work: BranchWork[Any]) -> None:
        has_only_read = work.end_as_read()
        self.uses.add_own(branch.database.encoded_name, Use(Access.READ if has_only_read else Access.WRITTEN))

        if has_only_read and not self._awaits_commit:
            branch.roll_back_work(_HAS_ONLY_READ)
            self._branches.remove(branch)
            self.runtime.scheduler.release(branch.preparation)
        else:
            branch.database.require_prepare()

    def _may_respond_first(self) -> bool:
        return not self._shared and self._late_votes.allows_response(self._branches)

    def _respond_first(self) -> None:
        self._list_in_response(self._preparations())
        self.hooks.end_watchers(self.name, has_failed=False)

        self._state = State.RESPONDED
        self._has_responded = True
        context = contextvars.copy_context()
        self._late_votes.start(lambda: context.run(self._complete, None))

    def _end_shared_calls(self, keep: bool) -> None:
        """Keeps or reverts the request's work in each shared branch, and enlists those that remain."""
        for branch in list(self._shared):
            if self._is_dispensable(branch, keep):
                self._shared.remove(branch)
                self.runtime.shared.remove(branch, _HAS_ONLY_READ)
                self.uses.add_own(branch.database.encoded_name, Use(Access.READ))
            elif branch.work:
                branch.work.end_call(keep)
                self._enlist_shared(branch)

    def _is_dispensable(self, branch: SharedBranch, keep: bool) -> bool:
        # A request without a mode lists no uses, so only the enlistment shows that another process has the branch.
        if not branch.is_new or self._incoming.inherited.mode is None:
            return False
        return not keep or (not self._awaits_commit and branch.work is not None and branch.work.end_as_read())

    def _enlist_shared(self, branch: SharedBranch) -> None:
        database = branch.database
        branch.paths.add(self.path)

        if branch.is_new:
            database.require_prepare()
            branch.holder = self.runtime.holders.describe(self.xid, database, self._incoming.instance)
            self.runtime.shared.add(branch, self.deadline)
            self._send_enlistment(database, branch.preparation.branch, branch.enlistment)

        self._send_enlistment(database, self._receipt(database), RECEIPT_ENLISTMENT)
        self.uses.add_own(database.encoded_name, Use(Access.SHARED, branch.holder))

    def _list_in_response(self, preparations: list[tuple[str, int]]) -> None:
        self.response_headers["vow-branches"] = format_branches(preparations + self._shared_names())
        self.response_headers["vow-resources"] = self.uses.response_header()

    def _prepare(self) -> None:
        super()._prepare()
        self._end_shared_calls(keep=True)

    def _abort(self, error: BaseException) -> BaseException:
        reverted = [branch.database.encoded_name for branch in self._branches if branch.work]
        result = super()._abort(error)
        if not self._has_responded:
            self._late_votes.withdraw()

        # The caller can continue only if nothing remains of the request, and a nested call may have voted.
        is_clean = not self.calls.begun and not self.recorded_error()
        is_refused = self.is_registered and isinstance(error, HiddenFailure)
        if isinstance(error, ExpectedError) and is_clean and not is_refused:
            for name in reverted:
                self.uses.add_own(name, Use(Access.READ))

            try:
                self._end_shared_calls(keep=False)
                self._list_in_response([])
            except Error as failure:
                # The caller cannot continue, and would take the handler's response for the final result.
                return failure

        for branch in self._shared:
            if transient := branch.database.connector.as_transient(self.name, error):
                return transient
        return result

    def _release(self) -> None:
        # Keep the shared branches only if the response lists them.
        try:
            for branch in self._shared:
                if self.response_headers:
                    self.runtime.shared.put_back(branch)
                else:
                    self.runtime.shared.remove(branch)
        finally:
            super()._release()

    def _shared_names(self) -> list[tuple[str, int]]:
        """Returns the entries for the shared branches and their receipts. The nonce 0 means that none has voted."""
        pairs = [(branch.preparation.branch, self._receipt(branch.database)) for branch in self._shared]
        return [(name, 0) for pair in pairs for name in pair]

    def _decide(self) -> None:
        try:
            self._send_votes()
        except Error:
            self._note_votes(are_accepted=False)
            raise

        self._note_votes(are_accepted=True)
        self._list_in_response(self._preparations())
        self._record_acceptance()

        # Watch before the branches are released, because their commands may follow immediately.
        if self.hooks.callbacks:
            preparations = [branch.preparation for branch in (*self._branches, *self._shared)]
            self.runtime.outcomes.watch(self.xid, self.deadline + _OUTCOME_TIMEOUT, preparations, self._on_outcome)

    def _note_votes(self, are_accepted: bool) -> None:
        for branch in self._branches:
            if not branch.preparation.is_barrier:
                branch.database.has_accepted_vote = are_accepted

    def _record_acceptance(self) -> None:
        if self._state is State.IN_DOUBT:
            self._state = State.VOTED

    def _ended(self, error: BaseException | None) -> BaseException | None:
        if error is not None and self._has_responded and self._state is not State.ROLLED_BACK:
            self._refuse_late(error)

        # A Seata caller may ignore the failure, and its commit would cover the part of the request that has voted.
        if error is not None and self.is_registered:
            has_voted = any(branch.is_registered for branch in self._branches)
            if has_voted or self.calls.begun or self.calls.has_other_votes or isinstance(error, HiddenFailure):
                self._refuse()
        return error

    def withdraw(self, error: BaseException) -> None:
        """Fails a request of a registered transaction that has already ended with success."""
        self.hooks.callbacks.clear()
        self._ended(error)

    def _refuse(self) -> None:
        """Rolls back a registered transaction, with the refused vote of a branch that has no work."""
        # The process's grant must allow the resource.
        resources = [branch.database.name for branch in self._branches]
        resource = next(iter(resources or self.runtime.registry.databases), "relay")
        vote = {"branch": "refusal", "nonce": 1, "resource": resource, "vote_kind": "refused"}

        response = self._send_refusal(vote)

        # A mismatch means that the transaction has committed without this branch.
        if response["verdict"] != "rolled_back" or response.get("reason") == "preparation_mismatch":
            message = "cannot roll back %s after '%s' failed; a commit may include part of the request's work"
            log.warning(message, self.xid, self.name)

    def _refuse_late(self, error: BaseException) -> None:
        """Fails the caller's commit with this error, after the response."""
        refusal = to_refusal(error)
        level = logging.DEBUG if refusal["retryable"] else logging.WARNING
        log.log(level, "'%s' has responded, but fails the commit of %s: %s", self.name, self.xid, error)

        # The branches vote in turn, so the last one has not voted. One refusal fails the commit.
        self._send_refusal({**describe_branch(self._branches[-1]), "vote_kind": "refused", "error": refusal})

    def _send_refusal(self, vote: dict[str, Any]) -> dict[str, Any]:
        """Outlasts a cancellation and an overload, because neither keeps the caller from committing."""
        coordinator = self.runtime.coordinator
        path = f"{self.xid}/votes"

        while True:
            try:
                response = coordinator.request_verdict(self.name, path, lambda _: vote, lambda: self._vote_deadline)
            except Error:
                return {"verdict": "unknown"}

            if response["verdict"] != "overloaded" or time.monotonic() >= self._vote_deadline:
                return response
            time.sleep(_OVERLOAD_PAUSE)

    def _notify_of_commit(self, notify: Callable[[bool], None]) -> None:
        if self._state is State.VOTED:
            self.runtime.outcomes.watch(self.xid, self.deadline + _OUTCOME_TIMEOUT, (), notify)
        else:
            notify(False)

    def _on_outcome(self, committed: bool) -> None:
        def run_callbacks() -> None:
            for callback in self.hooks.callbacks:
                callback.run()

        if committed:
            self.runtime.scheduler.submit("callbacks", _CALLBACK_THREADS, self, run_callbacks)
