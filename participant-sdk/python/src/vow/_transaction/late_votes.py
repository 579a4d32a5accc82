"""The enlistments that let a called service respond before it prepares.

The leader must know each branch before the caller can request the commit. So a branch enlists its nonce together with
its first write, and the service responds first only if every enlistment was accepted. Otherwise it prepares first, and
sends the same vote.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Sequence
from concurrent import futures
from typing import Any

from .._errors import Error
from .._resource.branch import Branch
from .._runtime.runtime import Runtime

# A process with more pending votes is saturated. It gains no time by responding first, and saves the enlistment.
_MAX_PENDING = 8


def describe_branch(branch: Branch) -> dict[str, Any]:
    _, name, nonce = branch.preparation
    return {"branch": name, "nonce": nonce, "resource": branch.database.name}


class LateVotes:
    """The late votes of one request."""

    def __init__(self, runtime: Runtime, name: str, xid: str) -> None:
        self._runtime = runtime
        self._name = name
        self._xid = xid
        self._voters = runtime.scheduler.workers("vote", _MAX_PENDING)
        self._acceptances: dict[Branch, futures.Future[bool]] = {}

    def enlist(self, branch: Branch) -> None:
        """Sends the enlistment if the branch could vote late. Does not block."""
        # A mistake in the configuration should fail the response, where it is easier to find.
        session = self._runtime.coordinator.current
        if not (session and session.supports_late_votes and branch.database.has_accepted_vote) or self._is_full:
            return

        def send() -> bool:
            body = {**describe_branch(branch), "session": session.id}
            reply = session.request("POST", f"/v1/transactions/{self._xid}/enlistments", body)
            return reply.code == "ok" and reply.body.get("verdict") == "accepted"

        self._acceptances[branch] = self._runtime.scheduler.workers("enlist", _MAX_PENDING).call(send)

    def allows_response(self, branches: Sequence[Branch]) -> bool:
        """Returns true if the service may respond before it prepares these branches."""
        is_ready = bool(branches) and all(self._is_accepted(branch) for branch in branches)
        return is_ready and not self._is_full and not self._runtime.scheduler.closing

    def start(self, vote: Callable[[], object]) -> None:
        try:
            self._voters.submit(vote)
        except RuntimeError:  # no thread could be started
            vote()

    def withdraw(self) -> None:
        """Lets the caller commit without the branches, after the request has failed without a vote."""
        for branch in list(self._acceptances):
            # The withdrawal must not overtake the enlistment, which may have been accepted even without a response.
            self._is_accepted(branch)
            self._send_briefly({**describe_branch(branch), "vote_kind": "withdrawn"})

    def _send_briefly(self, vote: dict[str, Any]) -> None:
        coordinator = self._runtime.coordinator
        until = time.monotonic() + coordinator.settings.call_timeout
        with contextlib.suppress(Error):
            coordinator.request_verdict(self._name, f"{self._xid}/votes", lambda _: vote, lambda: until)

    @property
    def _is_full(self) -> bool:
        return self._voters.pending >= _MAX_PENDING

    def _is_accepted(self, branch: Branch) -> bool:
        acceptance = self._acceptances.get(branch)
        try:
            return acceptance is not None and acceptance.result(self._runtime.coordinator.settings.call_timeout)
        except futures.TimeoutError:
            return False
