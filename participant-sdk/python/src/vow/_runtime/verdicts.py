"""The requests to which the coordinator responds with a verdict."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any

from .._errors import VERDICT_CODES, fail
from .._session import Coordinator, Session

Body = Callable[[Session], dict[str, Any]]
_VERDICTS = {"committed", "rolled_back", "nothing_to_commit", "accepted", *VERDICT_CODES}


def request_verdict(
    coordinator: Coordinator, name: str, path: str, body: Body, until: Callable[[], float]
) -> dict[str, Any]:
    """Repeats a request until it has a verdict. Raises VOW-2008 if there is none by the time that `until` returns."""
    cause = None
    while True:
        if session := coordinator.wait(0.1):
            request = body(session)
            reply = session.request("POST", f"/v1/transactions/{path}", request, request.get("wait_finished_ms", 0))
            if reply.code in ("invalid", "denied", "overloaded"):
                return {"verdict": reply.code, "message": reply.message}

            verdict = reply.body.get("verdict") if reply.code == "ok" else None
            if verdict in _VERDICTS:
                return reply.body
            if verdict == "not_leader":
                coordinator.replace(session)
            cause = verdict or reply.message
            time.sleep(0.02)

        if time.monotonic() >= until() or coordinator.closed:
            raise fail("in_doubt", name, cause or coordinator.last_failure.message)
