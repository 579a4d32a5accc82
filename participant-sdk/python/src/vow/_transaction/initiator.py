"""The attempt of the process that begins a transaction, and requests its commit."""

from __future__ import annotations

import json
import math
import time
from typing import TYPE_CHECKING, Any, cast

from .._errors import Error, Outcome, describe, misuse, verdict_error
from .._names import to_json
from .._sagas import check_size
from .._tracing import Span
from .attempt import Attempt

if TYPE_CHECKING:
    from .._runtime import Runtime
    from .._session import Session
    from .scope import Options

_MAX_WAIT = 3600  # the coordinator rejects a longer wait


class Initiator(Attempt):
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
        self._sagas: list[dict[str, Any]] = []
        self._outcome_timeout = options.get("outcome_timeout", 30)
        self._completion_timeout = min(options.get("completion_timeout", 5), _MAX_WAIT)

        self._description: dict[str, Any] = {"name": name.encode(errors="replace")[:64].decode(errors="ignore")}
        self._description.update(span.traceparent())
        if labels:
            self._description["labels"] = labels

    @property
    def is_used(self) -> bool:
        return super().is_used or bool(self._sagas)

    def start_saga(self, request: dict[str, Any], key: str | None) -> str:
        if key is not None:
            remedy = "remove the key; the saga starts once, if and only if the transaction commits"
            raise misuse("a saga that starts in a transaction cannot have a key", remedy)

        # Copy the request, because the caller may change its objects before the commit.
        request = json.loads(to_json(request))

        with self._mutex:
            self.check_active("start_saga()")
            check_size([*self._sagas, request])
            self._sagas.append(request)

            # The first saga has the xid as its ID, and the others add their index.
            return self.xid if len(self._sagas) == 1 else f"{self.xid}.{len(self._sagas) - 1}"

    def _commit_request(self) -> dict[str, Any]:
        preparations = [{"branch": branch, "nonce": nonce} for branch, nonce in self._preparations()]
        request = {"preparations": preparations, **self._description}
        if self._sagas:
            request["sagas"] = self._sagas
        return request

    def _decide(self) -> None:
        if not (self._preparations() or self._sagas):
            self.outcome = "committed"
            return

        def body(session: Session) -> object:
            votes = [{"xid": self.xid, **self._vote_of(branch, session)} for branch in self._branches]
            return {**self._commit_request(), "votes": votes}

        span = self.span.child("decision", xid=self.xid)
        try:
            response = self._request("commit", body, self.deadline + self._outcome_timeout)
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
            self.runtime.coordinator.replace(self._session)
        if self.outcome != "committed":
            raise verdict_error(self.name, response, self.outcome or "unknown")

    def _request_rollback(self, reason: str) -> str:
        until = time.monotonic() + self.runtime.coordinator.settings.call_timeout
        try:
            response = self._request("rollback", lambda _: {**self._description, "reason": reason}, until)
            return str(response["verdict"])
        except Error:
            return "unknown"

    def _ended(self, error: BaseException | None) -> None:
        if error is not None:
            # Notify the leader, because the called services may have voted, and would otherwise hold their
            # locks until the deadline.
            if self._calls and not self._voted:
                self._request_rollback(describe(error))
            return

        # Wait for the unfinished branches, so that the caller can read its own writes.
        has_unfinished = self._remote() or any(branch.prepared for branch in self._branches)
        if has_unfinished and self._completion_timeout > 0:
            self._await_completion()

    def _await_completion(self) -> None:
        """Repeats the commit request, which the leader now holds until all branches are finished."""
        wait_ms = math.ceil(self._completion_timeout * 1000)
        path = f"/v1/transactions/{self.xid}/commit"
        body = {**self._commit_request(), "wait_finished_ms": wait_ms}
        self.runtime.coordinator.request("POST", path, body, min(self._completion_timeout, 2), wait_ms)
