"""The attempt of a called service, which votes and leaves the decision to its caller."""

from __future__ import annotations

import functools

from .._errors import misuse, verdict_error
from .._names import format_branches
from .attempt import Attempt

_CALLBACK_THREADS = 16


class Participant(Attempt):
    """The part of a caller's transaction that one request to this service executes."""

    def start_saga(self, *_: object, **__: object) -> str:
        raise misuse("a called service cannot start a saga in its caller's transaction", "start it in the initiator")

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
