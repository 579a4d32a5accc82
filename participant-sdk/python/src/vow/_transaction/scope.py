"""Context managers for transactions, in threads and in asyncio tasks, and the retry loop."""

from __future__ import annotations

import asyncio
import contextvars
import inspect
import sys
import time
from collections.abc import Callable, Mapping
from concurrent.futures import Future
from typing import Any, Literal, TypeVar, get_args

from .._callbacks import Callback
from .._errors import Error, fail, misuse, verdict_error
from .._names import find_context, format_labels
from .._runtime.holders import Instance
from .._runtime.runtime import Runtime
from .._sagas import reject_in_saga
from .._steps import finished
from .._threads import backoff, log, outlast_cancellation
from .._tracing import Span
from .._uses import Inherited
from .attempt import CURRENT, ENDING, Attempt
from .context import defer_late_work, reject_in_local, reject_in_snapshot
from .initiator import DEFAULT_TIMEOUT, Initiator, is_retried
from .interface import Options, Transaction
from .participant import Incoming, Participant

T = TypeVar("T")
Mode = Literal["supports", "required", "mandatory"]
_ASYNC_THREADS = 64  # for the begins of asyncio tasks, and as many for their commits
_RESPONSE_CLASSES = {
    "starlette.responses": "Response",
    "werkzeug.sansio.response": "Response",
    "django.http.response": "HttpResponseBase",
}


class ErrorResponse(Exception):
    """Ends a transaction whose function has returned a response with an error status."""

    def __init__(self, response: Any) -> None:
        super().__init__(f"the function has returned the status {response.status_code}")
        self.response = response


def successful(result: T) -> T:
    """Returns the result of a transaction's function, unless it stands for a failure or for unfinished work."""
    for module, name in _RESPONSE_CLASSES.items():
        kind = getattr(sys.modules.get(module), name, None)
        if kind and isinstance(result, kind) and result.status_code >= 400:
            raise ErrorResponse(result)
    return finished(result)


class Scope:
    """A `with` or `async with` block that commits when it ends, or rolls back if it raises."""

    def __init__(
        self, runtime: Runtime, begin: Callable[[], Attempt], outer: Attempt | None = None, begin_blocks: bool = False
    ) -> None:
        self._runtime = runtime
        self._begin = begin
        self._begin_blocks = begin_blocks  # even with a session
        self._outer = outer

    def __enter__(self) -> Transaction:
        return self._outer or self._enter(self._begin())

    async def __aenter__(self) -> Transaction:
        if self._outer:
            return self._outer

        # Without a session, the begin would block the event loop.
        if self._runtime.coordinator.current and not self._begin_blocks:
            transaction = self._begin()
        else:
            transaction = await asyncio.wrap_future(self._in_thread("begin", self._begin))

        transaction.loop = asyncio.get_running_loop()
        return self._enter(transaction)

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if self._leave(error):
            self._end(error)
            for callback in self._due_callbacks():
                callback.run()

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if self._leave(error):
            await self._end_async(error)
            for callback in self._due_callbacks():
                await callback.run_async()

    def _due_callbacks(self) -> list[Callback]:
        """Returns the callbacks of a committed initiator. A called service learns of the commit only later."""
        return self._attempt.hooks.callbacks if self._attempt.outcome == "committed" else []

    def _enter(self, transaction: Attempt) -> Transaction:
        self._attempt = transaction
        self._previous = CURRENT.get()
        CURRENT.set(transaction)
        transaction.span.__enter__()
        return transaction

    def _leave(self, error: BaseException | None) -> bool:
        """Returns true if the block has begun the transaction, and must end it."""
        if self._outer:
            if isinstance(error, ErrorResponse):  # the outer function may still return that response
                obstacle = misuse(f"a nested transaction has failed: {error}", "let its failure end the transaction")
                self._outer.failures.obstacles.append(obstacle)
            elif error:
                self._outer.fail(error)
            return False

        # A framework may resume a generator in another copy of the context, and run the code in between in a third.
        if CURRENT.get() is not self._attempt:
            self._report_other_context(error)

        self._attempt.span.__exit__()
        CURRENT.set(self._previous)
        return True

    def _report_other_context(self, error: BaseException | None) -> None:
        message = f"'{self._attempt.name}' began in another context, so the code in its block ran without it"
        mistake = misuse(message, 'do not yield in a transaction; in place of a dependency, use @vow.route("required")')
        self._attempt.fail(mistake)

        # The caller gets the application's own error. The garbage collector closes a generator in any context.
        if isinstance(error, Exception):
            log.error("%s", mistake)

    def _end(self, error: BaseException | None) -> None:
        """Ends the transaction. Raises the resulting error, unless that is the application's own `error`."""
        # Flushing a session may run application code, which needs the transaction.
        previous = CURRENT.get()
        CURRENT.set(self._attempt)
        ending = ENDING.set(self._attempt)
        try:
            result = self._attempt.end(error)
        finally:
            ENDING.reset(ending)
            CURRENT.set(previous)

        if result is not None and (result is not error or isinstance(result, Error)):
            raise result

    async def _end_async(self, error: BaseException | None) -> None:
        """Ends the transaction on a thread. A cancellation is raised only after the outcome is set."""
        attempt = self._attempt
        done, cancellation = await self._await_thread(lambda: self._end(error))
        if cancellation is None:
            return done.result()

        # The cancellation replaces the response, and a Seata caller could commit the votes nevertheless.
        if isinstance(attempt, Participant) and attempt.is_registered and attempt.failures.first is None:
            await self._await_thread(lambda: attempt.withdraw(cancellation))
        raise cancellation from done.exception()

    async def _await_thread(self, end: Callable[[], None]) -> tuple[asyncio.Future[None], BaseException | None]:
        """Runs `end` to completion. Returns its result, and the cancellation that has arrived meanwhile, if any."""
        # A registered transaction may wait long for its rollback, and must not take the threads of the others.
        pool = "commit-registered" if self._attempt.is_registered else "commit"
        done = asyncio.wrap_future(self._in_thread(pool, end))
        return done, await outlast_cancellation(done, self._attempt.cancel)

    def _in_thread(self, pool: str, function: Callable[[], T]) -> Future[T]:
        # Do not use the event loop's executor, which may be full of work that waits for the locks of this
        # transaction.
        context = contextvars.copy_context()
        return self._runtime.scheduler.workers(pool, _ASYNC_THREADS).call(lambda: context.run(function))


def _enclosing(runtime: Runtime) -> Attempt | None:
    """Returns the running transaction that a new block joins."""
    reject_in_local("a transaction")
    reject_in_snapshot("a transaction")
    reject_in_saga("a transaction")
    defer_late_work("a nested transaction")
    outer = CURRENT.get()
    if outer is None or outer.runtime is not runtime or outer.outcome == "committed":
        return None

    # A thread or a response body that outlives its transaction must not commit a part of the work separately.
    outer.check_active("a nested transaction")
    return outer


def check_mode(mode: Mode) -> None:
    if mode not in get_args(Mode):
        raise misuse(f"invalid mode {mode!r}", "use 'supports', 'required' or 'mandatory'")


def runs_in_transaction(name: str, mode: Mode) -> bool:
    """Returns true if a function in this mode joins or begins a transaction."""
    defer_late_work(f"'{name}'")
    outer = CURRENT.get()
    if outer is not None and outer.outcome != "committed":
        return True
    if mode == "mandatory":
        raise fail("transaction_required", f"'{name}'")
    return mode == "required"


def mark_wrapped(function: Callable[..., object]) -> None:
    """Records that @client.transactional has wrapped the function, so that the middleware can recognize it."""
    # A flag would also mark other wrappers, because functools.wraps() copies attributes.
    if inspect.isfunction(function):
        function.__dict__["vow_wrapped"] = id(function)


def is_wrapped(function: object) -> bool:
    return getattr(function, "vow_wrapped", None) == id(function)


def _labels(options: Options) -> list[str]:
    if unknown := options.keys() - Options.__optional_keys__:
        raise TypeError(f"unexpected keyword argument {unknown.pop()!r}")
    return format_labels(options.get("labels"))


def single_attempt(runtime: Runtime, name: str, options: Options) -> Scope:
    labels = _labels(options)

    def begin() -> Attempt:
        span = Span.start("transaction", options.get("traceparent"), name=name)
        return Initiator(runtime, name, span, labels, options)

    return Scope(runtime, begin, _enclosing(runtime), begin_blocks=options.get("registered", False))


class Attempts:
    """The state of a retry loop, which is a context manager for the span around all attempts."""

    def __init__(self, runtime: Runtime, name: str, options: Options, first_attempt: Callable[..., Initiator]) -> None:
        self._runtime = runtime
        self._first_attempt = first_attempt
        self._name = name
        self._options = options
        self._labels = _labels(options)
        self._outer = _enclosing(runtime)
        default_attempts = 1 if first_attempt is Initiator else 2  # a test's check rolls the first one back
        self._left = 1 if self._outer else options.get("max_attempts", default_attempts)
        self._retry_until = time.monotonic() + options.get("timeout", DEFAULT_TIMEOUT)
        self._delays = backoff(0.01, 2)
        self._last: Initiator | None = None
        self._retry_of: list[str] = []
        self._span = Span() if self._outer else Span.start("transaction", options.get("traceparent"), name=name)

    def __enter__(self) -> Attempts:
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        outcome = "rolled_back"
        if self._last:
            self._span.set(xid=self._last.xid)
            outcome = self._last.outcome or "unknown"
        self._span.end(outcome, error)

    def next(self) -> Scope:
        return Scope(self._runtime, self._begin, self._outer, begin_blocks=self._options.get("registered", False))

    def _begin(self) -> Attempt:
        # All later attempts refer to the first.
        if self._last and not self._retry_of:
            self._retry_of = [f"retry_of={self._last.xid}"]

        is_first_of_several = self._last is None and self._left > 1
        begin = self._first_attempt if is_first_of_several else Initiator

        span = self._span.child("attempt", name=self._name)
        self._last = None  # remains if the attempt cannot begin
        self._last = begin(self._runtime, self._name, span, self._labels + self._retry_of, self._options)
        self._last.may_retry = self._left > 1
        return self._last

    def delay(self, error: Error) -> float:
        """Returns the backoff before the next attempt, or raises the error if there must be none."""
        self._left -= 1

        rolled_back = self._last is not None and self._last.outcome == error.outcome == "rolled_back"
        if self._left <= 0 or not is_retried(error) or not rolled_back:
            raise error

        # The limit also rules out a retry after an exceeded deadline, which would only take as long again.
        delay = next(self._delays)
        if time.monotonic() + delay >= self._retry_until:
            raise error

        log.info("retrying '%s' after %s", self._name, error)
        return delay


def parse_request(name: str, headers: Mapping[str, str], share: bool | None, instance: Instance) -> Incoming:
    """Reads headers with names in lowercase. Raises VOW-5008, which names the handler."""
    xid, path = find_context(name, headers)
    try:
        return Incoming(xid, path, Inherited.parse(headers), share, instance)
    except ValueError as error:
        raise fail("bad_context", name) from error


def serve(runtime: Runtime, name: str, request: Incoming, traceparent: str | None) -> Scope:
    xid = request.xid

    def join() -> Attempt:
        runtime.check_open()
        reject_in_local("a served call")
        reject_in_snapshot("a served call")
        if xid.registered and (request.shares or request.inherited.mode == "shared"):
            raise fail("registered_share", f"'{name}'")

        # The session identifies the cluster, and converts the xid's deadline to the local clock.
        session = runtime.coordinator.require(name, xid.timeout_s)
        if xid.cluster_id != session.cluster_id:
            raise verdict_error(name, {"verdict": "wrong_cluster"}, "rolled_back")

        span = Span.start("serve", traceparent, name=name)
        participant = Participant(runtime, session, name, request, span)
        if xid.registered:
            participant.admit()
        return participant

    return Scope(runtime, join, begin_blocks=xid.registered)
