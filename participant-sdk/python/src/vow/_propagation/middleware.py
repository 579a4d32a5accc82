"""Runs an HTTP request in a transaction, and chooses its response."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from .._catalog import Code
from .._client import Client
from .._errors import Error, RolledBack, Unavailable, fail, misuse
from .._threads import log
from .._transaction.attempt import CURRENT, Attempt
from .._transaction.call import is_retryable
from .._transaction.context import current_attempt
from .._transaction.participant import ExpectedError
from .._transaction.scope import Mode, Scope
from .headers import carries_context
from .routes import UNSAFE_METHODS, Request, Route, RouteOptions

if TYPE_CHECKING:
    from typing_extensions import Unpack

A = TypeVar("A")  # the type of an application
MAX_BODY = 16 << 20


class Body:
    """A bounded buffer for the body of a request or response."""

    def __init__(self, name: str, limit: int) -> None:
        self.chunks: list[bytes] = []
        self._name = name
        self._limit = limit
        self._size = 0

    def append(self, chunk: bytes) -> None:
        # A slow, endless stream would take days to reach the limit, and its client would get no response.
        attempt = CURRENT.get()
        if attempt and self._size and chunk and attempt.time_left <= 0:
            message = f"the response of '{self._name}' is still streaming at the deadline of its transaction"
            attempt.reject(misuse(message, "serve endless streams outside transactions, or raise the timeout"))

        self._size += len(chunk)
        if self._size > self._limit:
            error = fail("body_too_large", self._name, self._limit)
            if attempt:
                attempt.fail(error)
            raise error
        self.chunks.append(chunk)


@dataclass
class Response:
    status: int
    headers: list[tuple[str, str]] = field(default_factory=list)
    chunks: list[bytes] = field(default_factory=list)
    native: Any = None  # the application's response in the framework's form; None for an error of the SDK


class Service:
    """The settings of a middleware."""

    def __init__(
        self, client: Client, trusted: Callable[[Request], bool], mode: Mode, max_body: int, options: RouteOptions
    ) -> None:
        if not callable(trusted):
            remedy = "pass a function that returns true for the requests of your own services, such as vow.trust_header"
            raise misuse("the middleware needs a predicate for trusted callers", remedy)

        self.client = client
        self.trusted = trusted
        self.max_body = max_body
        self.default = Route(mode, options)

    def needs_exchange(self, has_context: bool, route: Route | None) -> bool:
        """Returns false for a request that runs without a transaction, which the middleware passes on unchanged."""
        route = route or self.default
        return has_context or route.lacks_wrapper or (route.mode or self.default.mode) != "supports"


class Middleware(Generic[A]):
    """The base class of the middleware for ASGI and for WSGI, which have the same arguments."""

    def __init__(
        self,
        app: A,
        client: Client,
        *,
        trusted: Callable[[Request], bool],
        mode: Mode = "supports",
        max_body: int = MAX_BODY,
        **options: Unpack[RouteOptions],
    ) -> None:
        self.app = app
        self._service = Service(client, trusted, mode, max_body, options)


class Exchange:
    """One request, which joins its caller's transaction or begins one."""

    def __init__(self, service: Service, request: Request, route: Route | None) -> None:
        route = route or service.default
        self._service = service
        self._request = request
        self._name = route.name or f"{request.method} {request.path}"
        self._mode = route.mode or service.default.mode
        self._lacks_wrapper = route.lacks_wrapper
        self._is_called = carries_context(request.headers)

        self._options: dict[str, Any] = {"max_attempts": 1, **service.default.options, **route.options}
        self._share = self._options.pop("share", False)
        self._allow_unused = self._options.pop("allow_unused", False)

        self.may_retry = not self._is_called and self._options["max_attempts"] > 1
        self._attempts: list[Attempt] = []
        self._failed_response: Response | None = None  # of the last attempt

    def new_body(self) -> Body:
        return Body(self._name, self._service.max_body)

    def run(self, handle: Callable[[], Response]) -> Response:
        """Calls `handle` for each attempt, and returns the response to send. Other exceptions than Error pass."""

        def work() -> Response:
            with self._handling():
                response = handle()
            return self._accept(response)

        try:
            self._admit()
            if self._is_called:
                with self._join():
                    response = work()
            else:
                response = self._service.client.transactional(name=self._name, **self._options)(work)()
        except (Error, _ErrorStatus) as error:
            return self.failure(error)
        return self._with_branches(response)

    async def run_async(self, handle: Callable[[], Awaitable[Response]]) -> Response:
        """The same as run(), on an event loop."""

        async def work() -> Response:
            with self._handling():
                response = await handle()
            return self._accept(response)

        try:
            self._admit()
            if self._is_called:
                async with self._join():
                    response = await work()
            else:
                response = await self._service.client.transactional(name=self._name, **self._options)(work)()
        except (Error, _ErrorStatus) as error:
            return self.failure(error)
        return self._with_branches(response)

    def failure(self, error: Exception) -> Response:
        """Returns the response after the transaction has ended with an error."""
        if not isinstance(error, Error):
            assert self._failed_response is not None
            return self._with_branches(self._failed_response)

        # A handler that swallows a transient error and reports success fails only in the prepare.
        recorded = self._attempts[-1].recorded_error() if self._attempts else None
        is_undone = error.outcome == "rolled_back" and error.code != Code.ROLLBACK_NOT_FINISHED
        if recorded and recorded.retryable and not error.retryable and is_undone:
            error = recorded
        return _problem(self._name, error, self._is_called)

    def _admit(self) -> None:
        if not self._is_called:
            if self._mode == "mandatory":
                raise fail("bad_context", self._name)
            if self._mode == "supports" and self._lacks_wrapper:
                message = f"'{self._name}' begins no transaction, because @client.transactional is above its route"
                raise misuse(message, 'replace @client.transactional with @vow.route("required")')
            return

        # Accept only True, because the coroutine of an `async def` predicate would always count as true.
        if self._service.trusted(self._request) is not True:
            raise fail("untrusted_caller", self._name)

    def _join(self) -> Scope:
        return self._service.client.serve(self._name, self._request.headers, share=self._share)

    @contextlib.contextmanager
    def _handling(self) -> Iterator[None]:
        """Treats an exception of the handler as the status 500."""
        self._attempts.append(current_attempt())
        try:
            yield
        except Exception:
            self._raise_recorded_error(HTTPStatus.INTERNAL_SERVER_ERROR)
            raise

    def _accept(self, response: Response) -> Response:
        """Returns the handler's response if the transaction may vote or commit, and raises an error otherwise."""
        attempt = self._attempts[-1]
        relayed = [value for name, value in response.headers if name.lower() == "vow-branches"]
        if relayed:
            attempt.calls.has_other_votes = True

        is_success = 200 <= response.status < (300 if self._is_called else 400)
        if not is_success:
            self._raise_recorded_error(response.status)
            self._failed_response = response
            is_expected = 400 <= response.status < 500 and not relayed
            if is_expected and not is_retryable(response.status, b"".join(response.chunks)):
                raise _ExpectedStatus(response.status)
            raise _ErrorStatus(response.status)

        # This service's header replaces those of a proxied response, so it must include their branches.
        for header in relayed:
            attempt.call().complete({"vow-branches": header})

        # An idempotency cache may have responded for an attempt that was rolled back. A first attempt that the
        # route has begun cannot be such a retry, and may well use nothing, for example to reject a form.
        may_be_retry = self._is_called or len(self._attempts) > 1
        must_be_used = may_be_retry and self._request.method in UNSAFE_METHODS and not self._allow_unused
        if must_be_used and not attempt.is_used:
            attempt.fail(fail("handler_unused", self._name))
        return response

    def _raise_recorded_error(self, status: int) -> None:
        """Raises the error that has caused the handler's failure, unless the handler's response is more useful."""
        error = self._attempts[-1].recorded_error()
        if error is None:
            return

        # A retryable error replaces even a 404, which may be false. A calling service also needs the remedy of any
        # other error, whereas an end user gets the application's own error page.
        if error.retryable or (self._is_called and not 300 <= status < 500):
            raise error

    def _with_branches(self, response: Response) -> Response:
        # A client that follows a failed redirect would take the next response for the success of this request.
        is_failed_redirect = self._is_called and 300 <= response.status < 400
        removed = ("vow-branches", "location") if is_failed_redirect else ("vow-branches",)

        kept = [header for header in response.headers if header[0].lower() not in removed]
        added = self._attempts[-1].response_headers.items() if self._is_called else ()
        response.headers = [*kept, *added]
        return response


class _ErrorStatus(Exception):
    """The cause of a rollback after the handler has responded with an error."""


class _ExpectedStatus(_ErrorStatus, ExpectedError):
    """The same, if the caller may continue."""


def _problem(name: str, error: Error, is_called: bool) -> Response:
    """Returns the response that reports an error of the SDK."""
    headers = [("content-type", "application/problem+json")]

    # A calling service will not commit after an unknown outcome, so it can retry. An end user cannot.
    is_unknown = error.outcome == "unknown"
    retryable = is_called if is_unknown else error.retryable

    if error.code == Code.MISSING_CONTEXT:
        status = HTTPStatus.BAD_REQUEST
    elif error.code == Code.UNTRUSTED_CALLER:
        status = HTTPStatus.FORBIDDEN
    elif is_unknown and not is_called:
        status = HTTPStatus.INTERNAL_SERVER_ERROR
    elif is_unknown or isinstance(error, Unavailable):
        status = HTTPStatus.SERVICE_UNAVAILABLE
        headers.append(("retry-after", "1"))
    elif retryable or error.outcome == "committed" or isinstance(error, RolledBack):
        status = HTTPStatus.CONFLICT
    else:
        status = HTTPStatus.INTERNAL_SERVER_ERROR

    if status == HTTPStatus.INTERNAL_SERVER_ERROR:
        log.error("'%s' failed: %s", name, error, exc_info=error)
    elif not is_called:
        log.warning("'%s' failed: %s", name, error)

    # The message can name hosts, tables and values, which only a trusted caller may see.
    problem = {
        "status": status.value,
        "title": status.phrase,
        "detail": error.message if is_called else "the request failed; the service's log has the cause",
        "code": error.code,
        "remedy": error.remedy,
        "retryable": retryable,
    }
    body = json.dumps(problem).encode()
    return Response(status.value, [*headers, ("content-length", str(len(body)))], [body])
