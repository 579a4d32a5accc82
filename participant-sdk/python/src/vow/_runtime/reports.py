"""The results of commands and of phase two, which a thread sends to the coordinator in batches."""

from __future__ import annotations

import threading
from collections import deque
from typing import Any

from .._catalog import Code
from .._errors import Error, describe
from .._names import Preparation, to_json
from .._session import Coordinator
from .._threads import log, spawn

BATCH_PAUSE = 0.005
_MAX_QUEUED = 10_000  # the coordinator resends the commands of the reports beyond that
_MAX_REPORT_BYTES = 400_000
# This process lacks the action, the step or the mode, but another one may have it.
_REASSIGN_CODES = (Code.UNKNOWN_ACTION, Code.SAGA_STEP_NOT_REGISTERED, Code.MODE_NOT_SUPPORTED_BY_THIS_SDK)


class Reports:
    def __init__(self, coordinator: Coordinator) -> None:
        self._coordinator = coordinator
        self._reports: deque[bytes] = deque(maxlen=_MAX_QUEUED)
        self._has_reports = threading.Event()
        self._is_urgent = threading.Event()  # ends the pause after a batch
        self._stopped = False
        self._thread = spawn("reports", self._send_reports)

    def close(self, timeout: float) -> None:
        """Waits until the remaining reports are sent."""
        self._stopped = True
        self._has_reports.set()
        self._thread.join(timeout)

    def add(self, preparation: Preparation, action: str, result: dict[str, Any]) -> None:
        xid, branch, nonce = preparation
        report = {"xid": xid, "preparation": {"branch": branch, "nonce": nonce}, "action": action, **result}
        self._reports.append(to_json(report))
        if not self._has_reports.is_set():
            self._has_reports.set()

    def hurry(self) -> None:
        """Sends the queued reports without the pause between two batches, because a caller waits for one."""
        self._is_urgent.set()

    def add_failure(self, preparation: Preparation, action: str, error: Exception, reassign: bool = False) -> None:
        known = isinstance(error, Error)
        log.warning("%s of %s failed: %s", action, preparation, error, exc_info=None if known else error)

        reassign |= isinstance(error, Error) and error.code in _REASSIGN_CODES
        self.add(preparation, action, {"completed": False, "error": describe(error, 1000), "reassign": reassign})

    def _send_reports(self) -> None:
        while self._reports or not self._stopped:
            self._has_reports.clear()
            if not self._reports and not self._stopped:
                self._has_reports.wait()

            # Without a session, the batch is dropped, and the coordinator resends its commands.
            session = self._coordinator.wait(self._coordinator.settings.call_timeout) if self._reports else None
            self._is_urgent.clear()
            batch = self._take_reports()
            if session:
                body = b'{"reports":[%s]}' % b",".join(batch)
                session.request("POST", f"/v1/sessions/{session.id}/reports", body)
                self._is_urgent.wait(BATCH_PAUSE)

    def _take_reports(self) -> list[bytes]:
        """Removes and returns the oldest reports, as many as fit into a request."""
        batch: list[bytes] = []
        size = 0
        while self._reports and size < _MAX_REPORT_BYTES and len(batch) < _MAX_QUEUED:
            report = self._reports.popleft()
            batch.append(report)
            size += len(report)
        return batch
