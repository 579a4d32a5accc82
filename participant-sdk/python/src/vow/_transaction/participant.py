"""The attempt of a called service, which votes and leaves the decision to its caller."""

from __future__ import annotations

import functools
from typing import Any

from .._errors import misuse, verdict_error
from .._names import format_branches
from .attempt import Attempt

_CALLBACK_THREADS = 16


class ExpectedError(Exception):
    """The cause of a rollback after which the caller may continue its transaction."""


class Participant(Attempt):
    """The part of a caller's transaction that one request to this service executes."""

    def start_saga(self, request: dict[str, Any], key: str | None) -> str:
        remedy = "start it in the initiator, or with vow.after_commit()"
        raise misuse("a called service cannot start a saga in its caller's transaction", remedy)

    def _abort(self, error: BaseException) -> BaseException:
        # The caller can continue only if nothing remains of the request. A nested call may have voted.
        is_expected = isinstance(error, ExpectedError) and not self._calls and not self.recorded_error()
        error = super()._abort(error)
        if is_expected:
            self.response_headers["vow-branches"] = format_branches([])
        return error

    def _decide(self) -> None:
        until = self.deadline + self.runtime.coordinator.settings.call_timeout
        for branch in self._branches:
            response = self._request("votes", functools.partial(self._vote_of, branch), until)
            if response["verdict"] == "rolled_back":
                self.outcome = "rolled_back"
            if response["verdict"] != "accepted":
                raise verdict_error(self.name, response, self.outcome or "unknown")

        self.response_headers["vow-branches"] = format_branches(self._preparations())

        # Watch before the branches are released, because their commands may follow immediately.
        if self.callbacks:
            preparations = [branch.preparation for branch in self._branches]
            self.runtime.outcomes.watch(self.xid, self.deadline, preparations, self._on_outcome)

    def _on_outcome(self, committed: bool) -> None:
        def run_callbacks() -> None:
            for callback in self.callbacks:
                callback.run()

        if committed:
            self.runtime.submit("callbacks", _CALLBACK_THREADS, self, run_callbacks)
