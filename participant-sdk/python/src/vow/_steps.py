"""Saga steps without a database. _actions.py adds the row that makes a step take effect once."""

from __future__ import annotations

import inspect
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any, Literal, NamedTuple, TypeVar

from ._errors import Refused, describe, fail, misuse
from ._names import Preparation, is_name, to_json
from ._threads import EventLoop

T = TypeVar("T")
_MAX_OUTPUT_BYTES = 64 << 10


@dataclass(frozen=True)
class StepResult:
    """The result of a step or a compensation that has not failed."""

    outcome: Literal["completed", "refused", "compensated", "duplicate"]  # for the span
    report: dict[str, Any] | None  # the fields for the coordinator, or None if another attempt will send them


class _Running(NamedTuple):
    key: str
    loop: EventLoop


_RUNNING: ContextVar[_Running] = ContextVar("vow.step")


def idempotency_key() -> str:
    """Returns a string that is the same in all attempts of the running saga step and of its compensation.

    Example::

        @client.step("cards/charge")
        def charge(order):
            card_provider.charge(order["price_cents"], idempotency_key=vow.idempotency_key())
    """
    if running := _RUNNING.get(None):
        return running.key
    raise misuse("no saga step is running", "call idempotency_key() in a step or a compensation")


def in_step() -> bool:
    return _RUNNING.get(None) is not None


def finished(result: T) -> T:
    """Rejects a result whose work has yet to run, because the function would only appear to have succeeded."""
    if isinstance(result, Awaitable | Generator | AsyncGenerator):
        if inspect.iscoroutine(result):
            result.close()
        remedy = "finish the work before returning; only steps, sagas and @client.transactional accept `async def`"
        raise misuse(f"the function returned {result!r}, which has not run", remedy)
    return result


def awaited(loop: EventLoop, result: object) -> object:
    """Returns the result of a callback, after running it on the loop if it is a coroutine."""
    return finished(loop.run(result) if inspect.iscoroutine(result) else result)


def _awaiting(callback: Callable[..., object]) -> Callable[..., object]:
    """Returns a function that blocks the step's thread until the callback, with or without `async`, has finished."""
    return lambda *arguments: awaited(_RUNNING.get().loop, callback(*arguments))


def completed(output: object) -> StepResult:
    return StepResult("completed", {"completed": True, "output": output})


def refused(reason: str) -> StepResult:
    return StepResult("refused", {"completed": False, "refused": True, "error": reason})


class Step:
    def __init__(self, name: str, execute: Callable[..., object], compensate: Callable[..., object] | None) -> None:
        if name.count("/") != 1 or not all(is_name(part, 64) for part in name.split("/")):
            raise misuse(f"invalid step name {name!r}", "use RESOURCE/ACTION, each with 1 to 64 bytes and without '/'")
        self.name = name
        self._execute = _awaiting(execute)
        self._compensate = _awaiting(compensate) if compensate else None

    def run(self, action: str, preparation: Preparation, task: dict[str, Any], loop: EventLoop) -> StepResult:
        token = _RUNNING.set(_Running(f"{preparation.xid}.{preparation.branch}", loop))
        try:
            if action == "compensate_step":
                self.compensate(preparation, task)
                return StepResult("compensated", {"completed": True})

            if task["compensable"] and not self._compensate:
                raise Refused(f"'{self.name}' has no compensation; make it the pivot, or set compensate to 'none'")
            return self.execute(preparation, task)
        except Refused as refusal:
            if action == "compensate_step" or not task["may_refuse"]:
                raise
            return self.refuse(preparation, describe(refusal))
        finally:
            _RUNNING.reset(token)

    def execute(self, preparation: Preparation, task: dict[str, Any]) -> StepResult:
        output = self._execute(task.get("input"))
        self._encode(output)  # fails unless the output can be reported
        return completed(output)

    def refuse(self, preparation: Preparation, reason: str) -> StepResult:
        return refused(reason)

    def compensate(self, preparation: Preparation, task: dict[str, Any]) -> None:
        self._compensation()(task.get("input"), task.get("output"))

    def _compensation(self) -> Callable[..., object]:
        if self._compensate is None:
            raise fail("missing_compensation", self.name)
        return self._compensate

    def _encode(self, output: object) -> bytes:
        encoded = to_json(output)
        if len(encoded) > _MAX_OUTPUT_BYTES:
            raise fail("output_too_long", self.name, len(encoded))
        return encoded
