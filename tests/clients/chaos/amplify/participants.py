"""The other ends of a node's work: a participant that polls for commands, and an HTTP service for steps."""
import asyncio
import contextlib
import random
import re

from chaos.amplify.definitions import MAX_VALUE_BYTES, json_value
from chaos.amplify.encoding import to_json
from chaos.amplify.shape import ALWAYS, OFTEN

MAX_RESPONSE_BYTES = 1 << 20
STEP_ACTIONS = ("execute_step", "compensate_step")


async def serve_commands(connection, session, step_result=None, wait_ms=1000):
    """Polls once and reports on the commands. Returns their number, or None if the session has ended.

    Branches always complete. `step_result` has the fields of a step's report; None leaves steps unanswered.
    """
    response = await connection.call("poll", session=session, max_commands=2000, wait_ms=wait_ms)
    if "commands" not in response:
        return None

    reports = []
    for command in response["commands"]:
        result = step_result if command["action"] in STEP_ACTIONS else {"completed": True}
        if result and command["action"] != "run_saga":
            reports.append({key: command[key] for key in ("xid", "preparation", "action")} | result)

    per_request = 16 if step_result else 2000  # Outputs are large.
    for first in range(0, len(reports), per_request):
        await connection.call("report", session=session, reports=reports[first:first + per_request])
    return len(response["commands"])


def output(shape, name, max_bytes):
    if shape.choice(f"{name}.content", "json", "random bytes") == "json":
        return to_json(json_value(shape, name, max_bytes))
    return random.Random(0).randbytes(shape.size(f"{name}.length", max_bytes, weight=OFTEN))


def step_result(shape):
    """Returns the fields with which a participant reports on a step, or None if it never does."""
    reaction = shape.choice("worker", "completes", "fails", "refuses", "hangs", weight=OFTEN)
    if reaction == "hangs":
        return None
    if reaction == "completes":
        return {"completed": True, "output": output(shape, "worker.output", MAX_VALUE_BYTES)}
    return {"completed": False, "refused": reaction == "refuses",
            "error": output(shape, "worker.error", MAX_VALUE_BYTES)}


class StepService:
    """Gives every request the same response."""

    def __init__(self):
        self._pace, self._response = "hangs", b""
        self._writers = set()

    def behave(self, shape):
        self._pace = shape.choice("service", "fast", "slow", "hangs", "stalls in the body", weight=ALWAYS)
        status = shape.choice("service.status", "200", "202", "402", "500")
        max_bytes = 2 * MAX_RESPONSE_BYTES if shape.choice("service.huge", False, True) else 0
        body = output(shape, "service.body", max_bytes or MAX_VALUE_BYTES)
        headers = b"Header: value\r\n" * shape.size("service.headers", 5000, ordinary=0)
        self._response = b"HTTP/1.1 %s Status\r\n%sContent-Length: %d\r\n\r\n%s" % (
            status.encode(), headers, len(body), body)

    def disconnect(self):
        for writer in self._writers:
            writer.transport.abort()

    async def serve(self, reader, writer):
        self._writers.add(writer)
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            while True:
                head = await reader.readuntil(b"\r\n\r\n")
                length = re.search(rb"\ncontent-length: *(\d+)", head, re.IGNORECASE)
                await reader.readexactly(int(length[1]) if length else 0)
                await self._respond(writer)
        self._writers.remove(writer)
        writer.close()

    async def _respond(self, writer):
        if self._pace == "hangs":
            return
        # Even a fast response is delayed, so that retries do not saturate this process.
        await asyncio.sleep(0.5 if self._pace == "slow" else 0.01)
        if not writer.is_closing():
            writer.write(self._response[:-1] if self._pace == "stalls in the body" else self._response)
            await writer.drain()
