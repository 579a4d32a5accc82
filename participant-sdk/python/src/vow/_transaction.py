"""One attempt of a transaction, in the initiator or in a called service.

Before its vote may have been sent, any failure rolls a branch back. From then on, only a verdict finishes the branch.
Without one, the branch stays prepared, and is released to the coordinator's commands and to recovery.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import json
import math
import threading
import time
from collections.abc import Callable, Mapping
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, cast

from ._errors import VERDICT_CODES, Error, Outcome, ServiceError, describe, fail, misuse, verdict_error
from ._names import Preparation, Xid, call_path, format_branches, format_context, parse_branches, to_json
from ._sagas import check_size, new_saga
from ._threads import log
from ._tracing import Span

if TYPE_CHECKING:
    from ._database import Database
    from ._runtime import Runtime
    from ._scope import Options
    from ._session import Session
    from ._work import Work

CURRENT: ContextVar[Transaction | None] = ContextVar("vow.transaction", default=None)
LOCAL: ContextVar[tuple[Work[Any], ...]] = ContextVar("vow.local_transactions", default=())
_VERDICTS = {"committed", "rolled_back", "nothing_to_commit", "accepted", "open", *VERDICT_CODES}
_RETRYABLE_STATUSES = (409, 429, 502, 503, 504)  # unless a problem in the body says otherwise
_MAX_FLUSHES = 100
_MAX_WAIT = 3600  # the coordinator rejects a longer wait


def current() -> Transaction:
    """Returns the transaction of the calling thread or task. Raises Misuse if there is none."""
    if (transaction := CURRENT.get()) is None:
        remedy = (
            "use @client.transactional, below a route's decorator, or call the endpoint from a transaction through "
            "Vow's transport and middleware; Depends() runs before the decorator, so call session() in the function"
        )
        raise misuse("no transaction is running", remedy)
    return transaction


def reject_in_local(what: str) -> None:
    """Raises Misuse in a local transaction, because the two would commit independently."""
    if any(not work.closed for work in LOCAL.get()):
        message = f"cannot begin {what} in local(), a TCC callback or a saga step of a database"
        raise misuse(message, "use only the connection of the block or callback, or move the work to another step")


def flush_all(flush: Callable[[], bool]) -> None:
    """Repeats `flush` until it finds no changes, because the hooks of one flush may make further changes."""
    for _ in range(_MAX_FLUSHES):
        had_changes = flush()
        if not had_changes:
            return
    raise misuse(f"a session still has changes after {_MAX_FLUSHES} flushes", "check its flush hooks for a cycle")


class Branch:
    """A branch of this process. An xa branch has `work` until it is prepared; a tcc branch has none."""

    def __init__(self, database: Database[Any], preparation: Preparation, work: Work[Any] | None) -> None:
        self.database = database
        self.preparation = preparation
        self.work = work
        self.prepared = False


class Call:
    """A request to another service. The transaction cannot commit until complete() has accepted the response."""

    def __init__(self, transaction: Transaction, path: int) -> None:
        self._transaction = transaction
        self.headers = {"vow-context": format_context(transaction.xid, path), **transaction._span.traceparent()}

    def complete(self, headers: Mapping[str, str]) -> None:
        """Takes the headers of a successful response."""
        header = next((value for name, value in headers.items() if name.lower() == "vow-branches"), None)
        if header is None:
            raise fail("bad_response", "the header vow-branches is missing")

        try:
            self._transaction._remote.extend(parse_branches(header))
        except ValueError as error:
            raise fail("bad_response", error) from None
        self._transaction._incomplete.discard(self)

    def error(self, target: str, status: int, body: bytes) -> ServiceError:
        """Returns the error to raise for a response with a status other than 2xx."""
        problem: Any = None
        with contextlib.suppress(ValueError):
            problem = json.loads(body)
        if not isinstance(problem, dict):
            problem = {}

        retryable = problem.get("retryable", status in _RETRYABLE_STATUSES) is True
        remedy = "the transaction is rolled back" if retryable else "check the request and the service's log"
        detail = "".join(f": {problem[key]}" for key in ("code", "detail") if problem.get(key))

        error = fail("service_failed", target, f"status {status}", detail, problem.get("remedy") or remedy)
        error = cast(ServiceError, error)
        error.status = status
        error.body = body
        error.retryable = retryable
        return error


class Transaction:
    """One attempt of a transaction.

    `outcome` is None until the attempt ends. It is also set if an interrupt or a cancellation ends the attempt.
    """

    def __init__(self, runtime: Runtime, session: Session, name: str, xid: Xid, path: int, span: Span) -> None:
        self.name = name
        self.xid = str(xid)
        self.outcome: Outcome | None = None
        self.response_headers: dict[str, str] = {}

        self._runtime = runtime
        self._session = session
        self._deadline = session.deadline(xid)
        self._deadline_ms = xid.deadline_ms
        self._path = path
        self._span = span

        self._mutex = threading.RLock()  # held while a branch is added
        self._branches: list[Branch] = []
        self._remote: list[tuple[str, int]] = []
        self._sagas: list[dict[str, Any]] = []
        self._incomplete: set[Call] = set()
        self._calls = itertools.count()
        self._tries = itertools.count()

        self._has_called = False
        self._active = True
        self._failure: BaseException | None = None  # prevents the commit even if the application catches it
        self._cancelled_until = math.inf
        self._voted = False

        span.set(xid=self.xid)

    @property
    def time_left(self) -> float:
        """The seconds until the deadline."""
        return self._deadline - time.monotonic()

    def call(self) -> Call:
        """Begins a request to another service, for protocols that have no ready-made helper."""
        call = Call(self, call_path(self._path, next(self._calls)))
        self._incomplete.add(call)
        self._has_called = True
        self._check_active("call()")
        return call

    def start_saga(
        self,
        saga: str | Mapping[str, Any],
        input: object = None,
        *,
        labels: Mapping[str, object] | None = None,
        timeout: float | None = None,
    ) -> str:
        """Starts a saga if and only if this transaction commits, and returns its ID."""
        if isinstance(self, Participant):
            raise misuse(
                "a called service cannot start a saga in its caller's transaction", "start it in the initiator"
            )

        # Copy the request, because the caller may change its objects before the commit.
        request = json.loads(to_json(new_saga(saga, input, labels, timeout)))

        with self._mutex:
            self._check_active("start_saga()")
            check_size([*self._sagas, request])
            self._sagas.append(request)

            # The first saga has the xid as its ID, and the others add their index.
            return self.xid if len(self._sagas) == 1 else f"{self.xid}.{len(self._sagas) - 1}"

    def _check_active(self, what: str) -> None:
        if self._runtime.inherited:
            raise fail("used_after_fork")
        if not self._active:
            raise fail("transaction_finished", what)

    def _add(self, branch: Branch) -> None:
        self._runtime.use(branch.preparation)
        self._branches.append(branch)

    def _cancel(self) -> None:
        """Prevents a vote that has not been sent, and limits the wait for the verdict of one that has."""
        timeout = self._runtime.coordinator.settings.call_timeout
        self._cancelled_until = min(self._cancelled_until, time.monotonic() + timeout)

    def _end(self, error: BaseException | None) -> BaseException | None:
        """Commits or votes, or rolls back after `error`. Returns the error for the caller, if any."""
        if self._runtime.inherited:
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
            if error is not None and not self._voted:
                error = self._abort(error)
            elif self.outcome != "unknown":
                self._finish("commit" if self.outcome == "committed" else "rollback")
        finally:
            self._release()

        if isinstance(error, Error) and not error.xid:
            error.xid = self.xid
        self._failure = error

        try:
            self._ended(error)
        finally:
            outcome = "prepared" if self.response_headers else self.outcome
            self._span.end(outcome or "unknown", error)
        return error

    def _flush(self) -> bool:
        """Flushes all branches, and returns true if any had buffered changes."""
        if self._failure:
            raise self._failure

        changed = False
        for branch in self._branches:
            if branch.work:
                changed |= branch.work.flush()
        return changed

    def _prepare(self) -> None:
        """Rejects further work, and prepares the xa branches. Raises an error if the transaction must not vote."""
        with self._mutex:
            flush_all(self._flush)
            self._active = False
        if self._incomplete:
            raise fail("incomplete_call", self.name)

        for branch in self._branches:
            if branch.work:
                self._prepare_branch(branch, branch.work)

        # Check for a cancellation one last time. No vote has been sent yet, so the branches can still roll
        # back.
        if self._cancelled_until != math.inf:
            raise fail("stopped", self.name)

    def _prepare_branch(self, branch: Branch, work: Work[Any]) -> None:
        work.revoke()
        if self.time_left <= 0:
            raise fail("deadline_passed", branch.database.name, "prepare")

        span = self._span.child("prepare", xid=self.xid, resource=branch.database.name)
        branch.work = None  # the prepare gives up the connection, even if it fails
        try:
            work.prepare(branch.preparation)
            branch.prepared = True
        finally:
            span.end("prepared" if branch.prepared else "failed")

    def _vote(self) -> None:
        # Record the vote before sending it, so that _end() does not roll back after an interrupt in between.
        self.outcome = "unknown"
        self._voted = True

        try:
            self._decide()
        except Error:
            raise
        except BaseException:  # KeyboardInterrupt, or any exception from a signal handler
            # Wait briefly for the verdict. Without it, the branches keep their locks until a command or
            # recovery finishes them.
            self._cancel()
            with contextlib.suppress(Error):
                self._decide()
            log.warning("'%s' [%s] was interrupted, and its outcome is %s", self.name, self.xid, self.outcome)
            raise

    def _decide(self) -> None:
        """Sends the votes, and sets `outcome` if a verdict arrives. Idempotent."""
        raise NotImplementedError

    def _ended(self, error: BaseException | None) -> None:
        """Runs after all branches are finished or released."""

    def _abort(self, error: BaseException) -> BaseException:
        """Rolls back all branches before the vote, and returns the error for the caller."""
        self.outcome = "rolled_back"
        with self._mutex:
            self._active = False

        for branch in self._branches:
            if branch.work:
                work = branch.work
                branch.work = None
                work.roll_back(branch.preparation, error)
        self._finish("rollback")

        # A transient error of a driver becomes one that allows a retry.
        for branch in self._branches:
            if transient := branch.database._as_transient(self.name, error):
                return transient
        return error

    def _finish(self, action: str) -> None:
        """Commits or rolls back the prepared branches. A failure leaves its branch to commands and recovery."""
        CURRENT.set(None)  # a tcc callback runs outside the transaction, as it does for a command

        # Finish the xa branches first, because a tcc callback may need their locks.
        for branch in sorted(self._branches, key=lambda branch: branch.preparation.is_barrier):
            if not branch.prepared:
                continue

            with self._span.child("phase_two", xid=self.xid, resource=branch.database.name) as span:
                try:
                    branch.database._finish(branch.preparation, action)
                except Exception as error:
                    span.end("failed", error)
                    log.warning("%s of %s failed, and will be retried: %s", action, branch.preparation, error)
                    continue
                span.end("committed" if action == "commit" else "rolled_back")

            branch.prepared = False
            if self._voted:
                self._runtime.finished(branch.preparation, action)

    def _release(self) -> None:
        self._active = False
        for branch in self._branches:
            if branch.work:
                branch.work.close(reuse=False)
            self._runtime.release(branch.preparation)

    def _preparations(self) -> list[tuple[str, int]]:
        """Returns the name and nonce of the own and the remote branches, without duplicates."""
        own = [(branch.preparation.branch, branch.preparation.nonce) for branch in self._branches]
        return list(dict.fromkeys(own + self._remote))

    def _vote_of(self, branch: Branch, session: Session) -> dict[str, Any]:
        _, name, nonce = branch.preparation
        resource = branch.database.name
        return {"branch": name, "nonce": nonce, "resource": resource, "vote_kind": "prepared", "session": session.id}

    def _request(self, operation: str, body: Callable[[Session], object], until: float) -> dict[str, Any]:
        """Repeats a request until it has a verdict. Raises VOW-2008 if there is none in time."""
        coordinator = self._runtime.coordinator
        cause = None

        while True:
            if session := coordinator.wait(0.1):
                reply = session.request("POST", f"/v1/transactions/{self.xid}/{operation}", body(session))
                if reply.code in ("invalid", "denied", "overloaded"):
                    return {"verdict": reply.code, "message": reply.message}

                verdict = reply.body.get("verdict") if reply.code == "ok" else None
                if verdict in _VERDICTS:
                    return reply.body
                if verdict == "not_leader":
                    coordinator.replace(session)
                cause = verdict or reply.message
                time.sleep(0.02)

            if time.monotonic() >= min(until, self._cancelled_until) or coordinator.closed:
                raise fail("in_doubt", self.name, cause or coordinator.last_failure.message)


class Initiator(Transaction):
    def __init__(self, runtime: Runtime, name: str, span: Span, labels: list[str], options: Options) -> None:
        xid = None
        timeout = options.get("timeout", 60)
        try:
            runtime.check_open()
            while xid is None:
                session = runtime.coordinator.require(name, timeout)
                xid = session.new_xid(timeout)
        except BaseException as error:
            span.end("rolled_back", error)
            raise

        super().__init__(runtime, session, name, xid, path=0, span=span)
        self._outcome_timeout = options.get("outcome_timeout", 30)
        self._completion_timeout = min(options.get("completion_timeout", 5), _MAX_WAIT)

        self._description: dict[str, Any] = {"name": name.encode(errors="replace")[:64].decode(errors="ignore")}
        self._description.update(span.traceparent())
        if labels:
            self._description["labels"] = labels

    def _commit_request(self) -> dict[str, Any]:
        preparations = [{"branch": branch, "nonce": nonce} for branch, nonce in self._preparations()]
        request = {"preparations": preparations, **self._description}
        if self._sagas:
            request["sagas"] = self._sagas
        return request

    def _decide(self) -> None:
        if not (self._branches or self._remote or self._sagas):
            self.outcome = "committed"
            return

        def body(session: Session) -> object:
            votes = [{"xid": self.xid, **self._vote_of(branch, session)} for branch in self._branches]
            return {**self._commit_request(), "votes": votes}

        span = self._span.child("decision", xid=self.xid)
        try:
            response = self._request("commit", body, self._deadline + self._outcome_timeout)
            self._resolve_outcome(response)
        finally:
            span.end(self.outcome or "unknown")

    def _resolve_outcome(self, response: dict[str, Any]) -> None:
        """Sets `outcome` from the response to the commit request, and raises an error unless it is "committed"."""
        verdict = response["verdict"]
        if verdict in ("committed", "nothing_to_commit"):
            self.outcome = "committed"
            return

        # Any other verdict rejects only this request, and an earlier one whose response was lost may have
        # committed. Request a rollback, whose verdict shows the outcome.
        if verdict != "rolled_back":
            verdict = self._request_rollback(f"the commit was rejected as {verdict}")
        if verdict in ("committed", "rolled_back"):
            self.outcome = cast(Outcome, verdict)

        # Replace the session that issued the xid, because its further xids would fail for the same reason.
        if response.get("reason") in ("leader_changed", "unknown_session", "session_retired"):
            self._runtime.coordinator.replace(self._session)
        if self.outcome != "committed":
            raise verdict_error(self.name, response, self.outcome or "unknown")

    def _request_rollback(self, reason: str) -> str:
        until = time.monotonic() + self._runtime.coordinator.settings.call_timeout
        try:
            response = self._request("rollback", lambda _: {**self._description, "reason": reason}, until)
            return str(response["verdict"])
        except Error:
            return "unknown"

    def _ended(self, error: BaseException | None) -> None:
        if error is not None:
            # Notify the leader, because the called services may have voted, and would otherwise hold their
            # locks until the deadline.
            if self._has_called and not self._voted:
                self._request_rollback(describe(error))
            return

        # Wait for the unfinished branches, so that the caller can read its own writes.
        has_unfinished = self._remote or any(branch.prepared for branch in self._branches)
        if has_unfinished and self._completion_timeout > 0:
            self._await_completion()

    def _await_completion(self) -> None:
        """Repeats the commit request, which the leader now holds until all branches are finished."""
        wait_ms = math.ceil(self._completion_timeout * 1000)
        path = f"/v1/transactions/{self.xid}/commit"
        body = {**self._commit_request(), "wait_finished_ms": wait_ms}
        self._runtime.coordinator.request("POST", path, body, min(self._completion_timeout, 2), wait_ms)


class Participant(Transaction):
    """The part of a caller's transaction that one request to this service executes."""

    def _decide(self) -> None:
        until = self._deadline + self._runtime.coordinator.settings.call_timeout
        for branch in self._branches:
            response = self._request("votes", functools.partial(self._vote_of, branch), until)
            if response["verdict"] == "rolled_back":
                self.outcome = "rolled_back"
            if response["verdict"] != "accepted":
                raise verdict_error(self.name, response, self.outcome or "unknown")

        self.response_headers["vow-branches"] = format_branches(self._preparations())
