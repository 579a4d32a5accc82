"""Starting, signalling and awaiting sagas, and the replay of sagas as code."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import json
import math
import queue
import secrets
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping
from concurrent.futures import CancelledError, Future
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from typing import Any, Literal, NoReturn
from urllib.parse import quote

from ._ambient import ambient_variable
from ._errors import Error, Refused, describe, fail, misuse
from ._http import REJECTIONS, Reply
from ._names import format_labels, to_json
from ._session import Coordinator, Session
from ._steps import awaited, finished
from ._threads import EventLoop, Tasks, backoff, log, resolve
from ._tracing import current_traceparent

_REQUEST_TIMEOUT = 30  # far below the ten minutes after which a key may expire
_STEP_WAIT_MS = 1000
_MAX_POLL = 2  # the seconds for which the leader holds one request of wait()
_MAX_REQUEST_BYTES = 512 << 10
_UNSET: Any = object()
_IS_REPLAYED = ambient_variable("vow.is_replayed", False)  # true in a saga's function, except in record()


@dataclass(frozen=True)
class SagaStatus:
    id: str
    state: Literal["running", "compensating", "completed", "compensated", "forced"]
    result: Any
    reason: str  # the cause of the abort, or of a missing result


@dataclass(frozen=True)
class UnusableOutput:
    """The output of a completed step that the coordinator could not keep, such as an oversized response."""

    reason: str


def _milliseconds(duration: float | timedelta) -> int:
    seconds = duration.total_seconds() if isinstance(duration, timedelta) else duration
    return max(1, round(seconds * 1000))


def _present(**members: object) -> dict[str, Any]:
    return {name: value for name, value in members.items() if value is not None}


def new_saga(saga: object, input: object, labels: Mapping[str, object] | None, timeout: float | None) -> dict[str, Any]:
    timeout_ms = None if timeout is None else _milliseconds(timeout)
    return _present(saga=saga, input=input, labels=format_labels(labels), timeout_ms=timeout_ms)


def check_size(request: object) -> None:
    size = len(to_json(request))
    if size > _MAX_REQUEST_BYTES:
        raise fail("saga_request_too_large", "request", size)


def _send(coordinator: Coordinator, path: str, body: object, in_doubt: Callable[[str], Error]) -> tuple[Reply, bool]:
    """Repeats a request until it succeeds. Also returns whether an earlier attempt may have taken effect."""
    check_size(body)
    until = time.monotonic() + _REQUEST_TIMEOUT
    delays = backoff(0.05, 2)
    uncertain = False

    while True:
        coordinator.check_open()
        reply = coordinator.request("POST", path, body, timeout=until - time.monotonic())
        if reply.code == "ok":
            return reply, uncertain
        if reply.code in REJECTIONS or (reply.code == "denied" and not uncertain):
            raise fail("saga_request_rejected", reply.message)

        # Remember that the request may have taken effect. The failure of a later attempt would otherwise look
        # definite.
        uncertain |= reply.code in ("lost", "unknown")
        fails_promptly = coordinator.is_in_outage and not uncertain
        if reply.code == "denied" or fails_promptly or time.monotonic() >= until:
            raise in_doubt(reply.message) if uncertain else fail("saga_unavailable", reply.message)
        time.sleep(next(delays))


def start(coordinator: Coordinator, request: dict[str, Any], key: str | None) -> str:
    # Every start has a key, so that a retry of the request cannot start a second saga.
    request.update(current_traceparent(), key=key or secrets.token_hex(16), generated_key=not key)
    reply, _ = _send(coordinator, "/v1/sagas", request, lambda why: fail("saga_start_in_doubt", request["key"], why))
    return str(reply.body["saga"])


def signal(coordinator: Coordinator, saga: str, name: str, body: object, key: str | None) -> str:
    path = f"/v1/sagas/{quote(saga, '')}/signals/{quote(name, '')}"
    request = {"body": body}
    if key is not None:
        path = "/v1/signals"
        request = {"saga_name": saga, "key": key, "signal": name, "body": body}

    reply, uncertain = _send(coordinator, path, request, lambda cause: fail("saga_in_doubt", cause))
    if uncertain and reply.body["result"] == "saga_finished":
        raise fail("saga_in_doubt", "the saga has finished, possibly after an earlier attempt delivered the signal")
    return str(reply.body["result"])


def wait(coordinator: Coordinator, saga: str, timeout: float) -> SagaStatus:
    until = time.monotonic() + timeout
    while True:
        coordinator.check_open()
        wait_ms = math.ceil(max(0, min(until - time.monotonic(), _MAX_POLL)) * 1000)
        path = f"/v1/sagas/{quote(saga, '')}/end?wait_ms={wait_ms}"
        reply = coordinator.request("GET", path, None, timeout=1, wait_ms=wait_ms)
        expired = time.monotonic() >= until

        body = reply.body
        if reply.code == "ok" and (expired or body["state"] not in ("running", "compensating")):
            reason = body.get("result_error") or body["reason"]
            return SagaStatus(saga, body["state"], body.get("result"), reason)

        if reply.code in ("invalid", "not_found", "denied"):
            raise fail("saga_request_rejected", reply.message)
        if expired:
            raise fail("saga_in_doubt", reply.message)
        if reply.code != "ok":
            time.sleep(0.05)


def reject_in_saga(what: str) -> None:
    """Raises Misuse in the function of a saga."""
    if _IS_REPLAYED.get():
        message = f"cannot begin {what} in the function of a saga, because each replay would repeat it"
        raise misuse(message, "move the work to a step; to read a value, use saga.record()")


@contextlib.contextmanager
def _replayed(is_replayed: bool) -> Iterator[None]:
    token = _IS_REPLAYED.set(is_replayed)
    try:
        yield
    finally:
        _IS_REPLAYED.reset(token)


class _RunEnded(BaseException):
    """Unwinds the function of a saga. The coordinator runs the function again when the saga can continue."""


def _in_order(http: Any) -> Any:
    """Returns an HTTP request in the form that all SDKs send, because a replayed step must equal the recorded one."""
    if not isinstance(http, Mapping):
        return http
    maps = {key: dict(sorted(http[key].items())) for key in ("query", "headers") if key in http}
    return {"service": None, "method": "POST", **http, **maps}


class Saga:
    """One run of a saga as code. Each method may end the run with a BaseException, which must propagate."""

    def __init__(
        self, saga_id: str, recorded: int, send: Callable[[str, dict[str, Any]], Reply], loop: EventLoop
    ) -> None:
        self.id = saga_id
        self._recorded = recorded
        self._send = send
        self._loop = loop
        self._position = 0
        self._received: set[str] = set()  # the names of signals
        self._ended = False

    def step(
        self,
        name: str,
        call: str | None = None,
        input: object = None,
        *,
        http: Mapping[str, Any] | None = None,
        compensate: str | Mapping[str, Any] | None = None,
        pivot: bool = False,
        **members: object,
    ) -> Any:
        """Executes a step and returns its output. The arguments are the members of a step in a saga definition.

        Example::

            booking = saga.step("book", "trips/book", {"city": "Oslo"})
        """
        action = _present(call=call, http=_in_order(http), input=input, compensate=_in_order(compensate))
        return self._take({"name": name, **action, **_present(pivot=pivot or None, **members)})

    def record(self, name: str, compute: Callable[[], object]) -> Any:
        """Returns the same value in every run. Use it for the time, a random number or any other changing input.

        Example::

            voucher = saga.record("voucher", lambda: secrets.token_hex(8))
        """
        # The coordinator ignores the value of a step that it already has.
        value = None
        if self._position >= self._recorded and not self._ended:
            try:
                with _replayed(False):
                    value = awaited(self._loop, compute())
                to_json(value)  # fails unless the value can be stored
            except Exception as error:
                log.exception("saga %s cannot compute '%s'", self.id, name)
                self._end({"error": describe(error), "retryable": True})
                self._stop()
        return self._take({"name": name, "value": value})

    def sleep(self, name: str, duration: float | timedelta) -> None:
        self._take({"name": name, "sleep": f"{_milliseconds(duration)}ms"})

    def sleep_until(self, name: str, moment: datetime) -> None:
        if moment.tzinfo is None:
            raise misuse("sleep_until() needs a time zone", "pass an aware datetime")

        rounded_up = moment + timedelta(microseconds=999)  # isoformat() truncates
        text = rounded_up.astimezone(timezone.utc).isoformat(timespec="milliseconds")
        self._take({"name": name, "sleep": {"until": text.replace("+00:00", "Z")}})

    def wait_for(self, signal: str, timeout: float | timedelta | None = None, default: object = _UNSET) -> Any:
        """Returns the body of a signal. After the timeout, returns `default`, or aborts the saga if there is none.

        Example::

            if not saga.wait_for("approval", timeout=3600, default=False):
                raise vow.Refused("the trip was not approved")
        """
        if signal in self._received:
            message = f"the saga has already received the signal '{signal}', and only the first signal of a name counts"
            raise misuse(message, "give each signal a name of its own")

        wait: dict[str, Any] = {"signal": signal}
        if timeout is not None:
            wait["timeout"] = f"{_milliseconds(timeout)}ms"
        if default is not _UNSET:
            wait["default"] = default

        body = self._take({"name": signal, "wait_for": wait})
        if default is _UNSET or body != json.loads(to_json(default)):  # waiting again after a timeout is correct
            self._received.add(signal)
        return body

    def _take(self, step: dict[str, Any]) -> Any:
        """Submits the step at the current position. Returns its output, or ends the run if it has not completed."""
        if self._ended:
            self._stop()

        check_size(step)
        reply = self._send("steps", {"index": self._position, "wait_ms": _STEP_WAIT_MS, "step": step})
        if reply.code in ("invalid", "denied"):
            raise fail("saga_request_rejected", reply.message)
        if reply.code != "ok" or reply.body.get("outcome") != "completed":
            self._stop()

        self._position += 1
        return reply.body["output"] if "output" in reply.body else UnusableOutput(reply.message)

    def _stop(self) -> NoReturn:
        self._ended = True
        raise _RunEnded

    def _end(self, fields: dict[str, Any]) -> None:
        if not self._ended:
            check_size(fields)
            reply = self._send("end", {"steps": self._position, **fields})
            if "result" in fields and reply.code in ("invalid", "denied"):
                raise fail("saga_request_rejected", reply.message)


class AsyncSaga:
    """One run of an `async def` saga, with the methods of Saga.

    The calls take effect one at a time, in the order in which they are made, even if they are awaited in another.
    """

    def __init__(self, saga: Saga, requests: Tasks) -> None:
        self.id = saga.id
        self._saga = saga
        self._requests = requests

    def step(self, name: str, call: str | None = None, input: object = None, **members: Any) -> Awaitable[Any]:
        return self._submit(lambda: self._saga.step(name, call, input, **members))

    def record(self, name: str, compute: Callable[[], object]) -> Awaitable[Any]:
        return self._submit(lambda: self._saga.record(name, compute))

    def sleep(self, name: str, duration: float | timedelta) -> Awaitable[None]:
        return self._submit(lambda: self._saga.sleep(name, duration))

    def sleep_until(self, name: str, moment: datetime) -> Awaitable[None]:
        return self._submit(lambda: self._saga.sleep_until(name, moment))

    def wait_for(
        self, signal: str, timeout: float | timedelta | None = None, default: object = _UNSET
    ) -> Awaitable[Any]:
        return self._submit(lambda: self._saga.wait_for(signal, timeout, default))

    def _submit(self, request: Callable[[], object]) -> Awaitable[Any]:
        # Queue the request now, and not when it is awaited. Otherwise a forgotten `await` would skip the step.
        future: Future[object] = Future()
        future.set_running_or_notify_cancel()
        self._requests.put(lambda: resolve(future, request))
        return asyncio.wrap_future(future)


def _call(function: Callable[[Any, Any], Any], saga: Saga, input: object, loop: EventLoop) -> object:
    """Returns the result of the saga's function. Executes the requests of a coroutine on the calling thread."""
    if not inspect.iscoroutinefunction(function):
        return finished(function(saga, input))

    requests: Tasks = queue.SimpleQueue()
    try:
        return finished(loop.run(function(AsyncSaga(saga, requests), input), requests))
    except CancelledError:
        # The loop is shutting down. Leave the saga to another process, without a finding.
        saga._stop()


def run_saga(
    session: Session,
    function: Callable[[Any, Any], object],
    run: dict[str, Any],
    loop: EventLoop,
    is_closing: Callable[[], bool],
) -> None:
    def send(operation: str, body: dict[str, Any]) -> Reply:
        if is_closing() or not session.is_current:
            return Reply("unsent", {})
        path = f"/v1/sagas/{quote(run['saga'], '')}/{operation}"
        return session.request("POST", path, body, body.get("wait_ms", 0))

    saga = Saga(run["saga"], run["steps"], send, loop)
    try:
        with _replayed(True):
            result = _call(function, saga, run.get("input"), loop)
        saga._end({"result": result})
    except _RunEnded:
        pass
    except Refused as refusal:
        saga._end({"error": describe(refusal)})
    except Exception as error:
        # Keep the saga's steps, because the cause may be a bug, which a deployment can still fix.
        log.exception("the function of saga %s failed, and will be retried", saga.id)
        saga._end({"error": describe(error), "retryable": True})
