"""Runs an HTTP request in a transaction, and chooses its response."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import json
from collections.abc import Awaitable, Callable, Iterator, Mapping
from dataclasses import dataclass, field
from http import HTTPStatus
from http.client import HTTPException
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from .._catalog import Code
from .._client import Client
from .._errors import Error, RolledBack, Unavailable, fail, misuse
from .._resource.resource import Resource
from .._runtime.holders import Instance
from .._threads import log
from .._transaction.attempt import CURRENT, Attempt
from .._transaction.call import is_retryable
from .._transaction.context import current_attempt
from .._transaction.participant import ExpectedError, HiddenFailure, Incoming
from .._transaction.scope import Mode, Scope, parse_request, serve
from .failures import has_had_exception, reports_errors
from .forwarding import Arrival, configured_url, forward
from .headers import carries_context
from .routes import UNSAFE_METHODS, Request, Route, RouteOptions

if TYPE_CHECKING:
    from typing_extensions import Unpack

A = TypeVar("A")  # the type of an application
MAX_BODY = 16 << 20
_FORWARDING_THREADS = 64
_OWN_HEADERS = ("vow-branches", "vow-resources", "vow-failed")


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
    native: Any = None  # the application's response in the framework's form; None if this process has none
    is_from_exception: bool = False  # as the framework's response itself shows

    def header_values(self, name: str) -> list[str]:
        return [value for key, value in self.headers if key.lower() == name]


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
        self.instance_url = configured_url()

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

    def __init__(self, service: Service, request: Request, route: Route | None, native: Mapping[str, Any]) -> None:
        """`native` is the ASGI scope or the WSGI environ. It is empty for a request that cannot be forwarded."""
        route = route or service.default
        self._service = service
        self._request = request
        self._name = route.name or f"{request.method} {request.path}"
        self._mode = route.mode or service.default.mode
        self._lacks_wrapper = route.lacks_wrapper
        self._is_called = carries_context(request.headers)

        self._native = native

        self._options: dict[str, Any] = {"max_attempts": 1, **service.default.options, **route.options}
        self._share = self._options.pop("share", None)
        self._allow_unused = self._options.pop("allow_unused", False)
        self._is_failure = self._options.pop("is_failure", None)

        self._attempts: list[Attempt] = []
        self._failed_response: Response | None = None  # of the last attempt
        self._incoming: Incoming | None = None
        self._other_holders: list[tuple[Resource[Any], str]] = []  # of the shared branches that this request may need

    def admit(self) -> None:
        """Raises an error if the request must not run. Precedes all other methods but failure()."""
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

        headers = self._request.headers
        has_url = headers.get("vow-calls") == "shared" and bool(self._native)
        instance = Arrival.of(self._native).instance(self._service.instance_url) if has_url else Instance("", "")
        self._incoming = parse_request(self._name, headers, self._share, instance)
        if has_url and "vow-forwarded" not in headers:
            self._other_holders = self._find_other_holders(self._incoming)

    def _find_other_holders(self, incoming: Incoming) -> list[tuple[Resource[Any], str]]:
        runtime = self._service.client._runtime
        served = {database.encoded_name: database for database in list(runtime.registry.databases.values())}
        holders = {name: use.holder for name, use in incoming.inherited.uses.items() if name in served}
        return [(served[name], holder) for name, holder in holders.items() if runtime.holders.is_other(holder)]

    @property
    def needs_body(self) -> bool:
        """True if the middleware must buffer the request's body, because it may be retried or forwarded."""
        return bool(self._other_holders) or (not self._is_called and self._options["max_attempts"] > 1)

    def new_body(self) -> Body:
        return Body(self._name, self._service.max_body)

    def run(self, handle: Callable[[], Response], body: bytes) -> Response:
        """Calls `handle` for each attempt, and returns the response to send. Other exceptions than Error pass."""

        def work() -> Response:
            with self._handling():
                response = handle()
            return self._accept(response)

        try:
            if forwarded := self._forward(body):
                return forwarded

            if self._incoming:
                with self._join(self._incoming):
                    response = work()
            else:
                response = self._service.client.transactional(name=self._name, **self._options)(work)()
        except (Error, _Failure) as error:
            return self.failure(error)
        return self._with_own_headers(response)

    async def run_async(self, handle: Callable[[], Awaitable[Response]], body: bytes) -> Response:
        """The same as run(), on an event loop."""

        async def work() -> Response:
            with self._handling():
                response = await handle()
            return self._accept(response)

        try:
            if self._other_holders:
                threads = self._service.client._runtime.scheduler.workers("forward", _FORWARDING_THREADS)
                if forwarded := await asyncio.wrap_future(threads.call(lambda: self._forward(body))):
                    return forwarded

            if self._incoming:
                async with self._join(self._incoming):
                    response = await work()
            else:
                response = await self._service.client.transactional(name=self._name, **self._options)(work)()
        except (Error, _Failure) as error:
            return self.failure(error)
        return self._with_own_headers(response)

    def _forward(self, body: bytes) -> Response | None:
        """Returns the response of the instance that has the shared branch, or None if this process must serve."""
        if self._incoming is None or not self._other_holders:
            return None

        xid, own, arrival = self._incoming.xid, self._incoming.instance, Arrival.of(self._native)
        holders = self._service.client._runtime.holders
        for database, holder in self._other_holders:
            if url := holders.locate(str(xid), database, own.service, holder):
                break

        # The workers of a prefork server have one URL, which leads to any of them.
        if not url or url == own.url or (arrival.is_tls and not url.startswith("https:")):
            return None

        deadline = self._service.client._runtime.coordinator.require(self._name, xid.timeout_s).deadline(xid)
        buffered = self.new_body()
        try:
            with forward(url, self._request.method, arrival, body, deadline) as (status, headers, chunks):
                for chunk in chunks:
                    buffered.append(chunk)
        except (OSError, ValueError, HTTPException) as error:
            raise fail("shared_branch_unreachable", database.name, f"no response from {url}: {error!r}") from error

        # The server adds its own.
        headers = [(name, value) for name, value in headers if name.lower() not in ("date", "server")]
        return Response(status, [*headers, ("content-length", str(sum(map(len, buffered.chunks))))], buffered.chunks)

    def failure(self, error: Exception) -> Response:
        """Returns the response after the transaction has ended with an error."""
        if not isinstance(error, Error):
            assert self._failed_response is not None
            return self._with_own_headers(self._failed_response, has_failed=True)

        # A handler that swallows a transient error and reports success fails only in the prepare.
        recorded = self._attempts[-1].recorded_error() if self._attempts else None
        is_undone = error.outcome == "rolled_back" and error.code != Code.ROLLBACK_NOT_FINISHED
        if recorded and recorded.retryable and not error.retryable and is_undone:
            error = recorded
        return _problem(self._name, error, self._is_called)

    def _join(self, incoming: Incoming) -> Scope:
        return serve(self._service.client._runtime, self._name, incoming, self._request.headers.get("traceparent"))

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
        relayed = response.header_values("vow-branches")
        if relayed:
            attempt.calls.has_other_votes = True

        if self._has_failed(response):
            self._raise_recorded_error(response.status)
            self._failed_response = response
            raise _failure_of(response)

        # This service's headers replace those of a proxied response, so they must include its branches and uses.
        for branches, uses in itertools.zip_longest(relayed, response.header_values("vow-resources")[: len(relayed)]):
            attempt.call().complete({"vow-branches": branches, "vow-resources": uses or ""})

        # An idempotency cache may have responded for an attempt that was rolled back. A first attempt that the
        # route has begun cannot be such a retry, and may well use nothing, for example to reject a form.
        may_be_retry = self._is_called or len(self._attempts) > 1
        must_be_used = may_be_retry and self._request.method in UNSAFE_METHODS and not self._allow_unused
        if must_be_used and not attempt.is_used:
            attempt.fail(fail("handler_unused", self._name))
        return response

    def _has_failed(self, response: Response) -> bool:
        if not 200 <= response.status < (300 if self._is_called else 400):
            return True
        if response.is_from_exception or has_had_exception(self._attempts[-1]) or response.header_values("vow-failed"):
            return True
        if response.status >= 300:
            return False

        body = b"".join(response.chunks)
        headers = {name.lower(): value for name, value in response.headers}
        is_declared = self._is_failure and self._is_failure(response.status, headers, body)
        return bool(is_declared) or reports_errors(response.status, body)

    def _raise_recorded_error(self, status: int) -> None:
        """Raises the error that has caused the handler's failure, unless the handler's response is more useful."""
        error = self._attempts[-1].recorded_error()
        if error is None:
            return

        # A retryable error replaces even a 404, which may be false. A calling service also needs the remedy of any
        # other error, whereas an end user gets the application's own error page. A 2xx may carry the business message
        # of a nested service.
        keeps_response = 300 <= status < 500 or (status < 300 and error.code == Code.SERVICE_CALL_FAILED)
        if error.retryable or (self._is_called and not keeps_response):
            raise error

    def _with_own_headers(self, response: Response, has_failed: bool = False) -> Response:
        removed = set(_OWN_HEADERS)
        added: dict[str, str] = {}

        if self._is_called:
            # A cache would replay the response in another transaction, and show uncommitted data.
            added = {**self._attempts[-1].response_headers, "cache-control": "no-store"}
            if has_failed and response.status < 300:
                added["vow-failed"] = added.pop("vow-branches", "0")

            # A client that follows a failed redirect would take the next response for the success of this request.
            if 300 <= response.status < 400:
                removed.add("location")

        kept = [header for header in response.headers if header[0].lower() not in removed | added.keys()]
        response.headers = [*kept, *added.items()]
        return response


class _Failure(Exception):
    """The cause of a rollback after the handler has responded with a failure."""


class _ExpectedFailure(_Failure, ExpectedError):
    """The same, if the caller may continue."""


class _HiddenFailure(_Failure, HiddenFailure):
    """A failure with a 2xx."""


class _ExpectedHiddenFailure(_HiddenFailure, ExpectedError):
    """The same, if the caller may continue."""


def _failure_of(response: Response) -> _Failure:
    # A proxied service may have left work, which only its own header lists.
    is_relayed = response.header_values("vow-branches") or response.header_values("vow-failed")
    status = response.status

    if 200 <= status < 300:
        return _HiddenFailure(status) if is_relayed else _ExpectedHiddenFailure(status)
    is_expected = 400 <= status < 500 and not is_relayed and not is_retryable(status, b"".join(response.chunks))
    return _ExpectedFailure(status) if is_expected else _Failure(status)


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
