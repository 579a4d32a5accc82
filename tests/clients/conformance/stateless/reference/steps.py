"""The wrapper for an HTTP saga step and its compensation, which share one row."""
import contextlib
import secrets
import time

from . import names
from .databases import DRIVER_ERRORS, new_work
from .errors import VowError, fail
from .service import problem

TIMEOUT = 10
REFUSALS = (402, 422)
UNTIL_RELEASED = 253402300800000


def serve_step(participant, headers, execute, compensate):
    """Returns the response to a request. Both handlers take the local transaction, and return a status and a body."""
    step = headers.get("Vow-Step", "")
    parsed = names.parse_step(headers.get("Vow-Saga", ""), step, headers.get("Idempotency-Key", ""))
    if not parsed:
        return 400, {}, b""

    xid, branch, is_compensation, generation = parsed
    work = new_work(participant, names.ROOT_PATH, time.monotonic() + TIMEOUT)
    try:
        with contextlib.closing(work):
            work.begin()
            row = _Row(work, xid, branch, step, generation)
            status, body = row.compensate(compensate, "Vow-Manual" in headers) if is_compensation else row.execute(execute)
            if _is_completed(status) or (status in REFUSALS and not is_compensation):
                work.commit()
    except VowError as error:
        return problem(error, 500)
    except DRIVER_ERRORS as error:
        return 500, {}, str(error).encode()
    return status, {"Content-Type": "application/json"}, body


def _is_completed(status):
    return 200 <= status < 300 and status != 202


class _Row:
    """The row of a step, which the constructor creates or locks."""

    def __init__(self, work, xid, branch, step, generation):
        self._work, self._generation = work, generation
        self._condition = f"xid = '{xid}' and branch = '{branch}'"

        attempt = secrets.token_hex(8).encode()
        work.execute("insert into vow_branch (xid, branch, nonce, kind, action, state, payload, created_at, deadline) "
                     f"values ('{xid}', '{branch}', 1, 'step', '{step}', 'attempting', %s, {work.NOW}, {UNTIL_RELEASED}) "
                     f"{work.ON_STEP_CONFLICT} created_at = vow_branch.created_at + 1", (attempt,))
        found = work.execute(f"select nonce, state, payload from vow_branch where {self._condition} limit 1 for update")
        self._nonce, self._state, self._payload = found.fetchone()

        self._is_new = self._payload == attempt
        if self._state == "attempting" and not self._is_new:
            raise fail("step_in_doubt")

    def execute(self, handler):
        if not self._payload:
            return 422, b'{"reason": "the step has been compensated"}'

        has_new_key = self._state == "cancelled" and self._generation + 1 > self._nonce
        if not self._is_new and not has_new_key:
            return int(self._payload[:3]), self._payload[3:]

        status, body = self._run(handler)
        self._set("cancelled" if status in REFUSALS else "committed", b"%d%s" % (status, body))
        return status, body

    def compensate(self, handler, is_manual):
        # The row changes first, so that a handler that commits by itself cannot run twice.
        self._set("cancelled", None)
        has_effect = self._state == "committed" or (self._is_new and is_manual)
        return self._run(handler) if has_effect else (200, b"null")

    def _run(self, handler):
        self._work.execute("savepoint vow_work")
        status, body = handler(self._work)
        if not _is_completed(status):
            self._work.execute("rollback to savepoint vow_work")
        self._work.execute("release savepoint vow_work")
        return status, body

    def _set(self, state, payload):
        self._work.execute(f"update vow_branch set nonce = {self._generation + 1}, state = '{state}', payload = %s, "
                           f"created_at = {self._work.NOW} where {self._condition}", (payload,))
