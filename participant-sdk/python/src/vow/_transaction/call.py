"""A request to another service within a transaction."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import json
import threading
from collections.abc import Iterator, Mapping
from contextvars import ContextVar
from typing import Any, Protocol, cast

from .._errors import Error, ServiceError, fail, misuse
from .._names import parse_branches
from .._uses import CallMode, Uses, parse_uses

_EXPECTED: ContextVar[frozenset[int]] = ContextVar("vow.expected_statuses", default=frozenset())
SEATA: ContextVar[bool] = ContextVar("vow.calls_seata", default=False)
_RETRYABLE_STATUSES = (429, 502, 503, 504)  # unless a problem in the body says otherwise


@contextlib.contextmanager
def expect(*statuses: int) -> Iterator[None]:
    """Makes the calls in the block return a response with one of these statuses, instead of raising ServiceError.

    The transaction can then commit without the work of that request. A status is a 4xx, or else the 2xx with which
    the service reports a failure, as GraphQL does.

    Example::

        with vow.expect(404):
            has_voucher = payments.get("/vouchers/17").status_code == 200
    """
    if not all(status // 100 in (2, 4) for status in statuses):
        raise misuse(f"cannot expect the statuses {statuses}", "list only statuses from 400 to 499, or from 200 to 299")

    token = _EXPECTED.set(_EXPECTED.get().union(statuses))
    try:
        yield
    finally:
        _EXPECTED.reset(token)


@contextlib.contextmanager
def seata_calls() -> Iterator[None]:
    """Marks the calls in the block as calls to Seata services, like those to a transport's `seata_hosts`.

    Such a call needs a registered transaction. Any 2xx completes it, and no other status does.

    Example::

        with client.transaction(registered=True), vow.seata_calls():
            payments.post("/charges", json={"item": "lamp"})
    """
    token = SEATA.set(True)
    try:
        yield
    finally:
        SEATA.reset(token)


def is_retryable(status: int, body: bytes) -> bool:
    """Returns true if a new transaction may succeed after this error response."""
    return _parse_problem(body).get("retryable", status in _RETRYABLE_STATUSES) is True


def _parse_problem(body: bytes) -> dict[str, Any]:
    try:
        problem = json.loads(body)
    except ValueError:
        return {}
    return problem if isinstance(problem, dict) else {}


class Caller(Protocol):
    """The transaction that makes a call."""

    def fail(self, error: BaseException) -> None: ...

    def record_response(self, call: Call, uses: Uses, has_branches: bool) -> None: ...


class Call:
    """A request to another service. The transaction cannot commit until complete() has accepted the response."""

    def __init__(self, target: str, headers: dict[str, str], mode: CallMode, is_seata: bool, caller: Caller) -> None:
        self.target = target
        self.headers = headers  # for the request
        self.mode = mode
        self.branches: list[tuple[str, int]] | None = None  # of the response, once the call is complete
        self.is_unchecked = False  # the service has prepared a branch, and its SDK does not name the resource
        self._is_seata = is_seata
        self._caller = caller
        self._expected = _EXPECTED.get()

    def complete(self, headers: Mapping[str, str], status: int = 200, body: bytes = b"") -> None:
        """Takes the response. Raises ServiceError after a failure, unless vow.expect() lists its status.

        An error prevents the commit even if the application catches it.
        """
        own = {name.lower(): value for name, value in headers.items() if name[:4].lower() == "vow-"}
        try:
            branches = self._read_branches(own, status, body)
            self._caller.record_response(self, self._read_uses(own, branches), has_branches=bool(branches))
        except Error as error:
            self._caller.fail(error)
            raise
        self.branches = branches

    def _read_branches(self, headers: Mapping[str, str], status: int, body: bytes) -> list[tuple[str, int]]:
        has_failed = not 200 <= status < 300 or "vow-failed" in headers

        # A Seata service lists no branches, and does not undo a failed request.
        if self._is_seata:
            if has_failed:
                raise self._service_error(status, body)
            return []

        header = headers.get("vow-failed", headers.get("vow-branches"))
        if has_failed:
            # The header shows that the service has undone the request. It may list only shared branches, which
            # hold the work of earlier calls.
            if status in self._expected and header is not None:
                with contextlib.suppress(ValueError):
                    branches = parse_branches(header)
                    if all(nonce == 0 for _, nonce in branches):
                        return branches
            raise self._service_error(status, body)

        if header is None:
            raise fail("bad_response", "the header vow-branches is missing")
        try:
            return parse_branches(header)
        except ValueError as error:
            raise fail("bad_response", error) from None

    def _read_uses(self, headers: Mapping[str, str], branches: list[tuple[str, int]]) -> Uses:
        if header := headers.get("vow-resources"):
            try:
                return parse_uses(header)
            except ValueError as error:
                raise fail("bad_response", error) from None

        # The name of a tcc branch starts with a hyphen, and a shared branch has the nonce 0.
        self.is_unchecked = any(nonce and not name.startswith("-") for name, nonce in branches)
        if self.is_unchecked and self.mode == "shared":
            raise fail("sharing_unsupported", f"the SDK of {self.target}")
        return {}

    def _service_error(self, status: int, body: bytes) -> ServiceError:
        problem = _parse_problem(body)
        is_hidden = status < 300
        retryable = not is_hidden and is_retryable(status, body)
        remedy = "the transaction is rolled back" if retryable else "check the request and the service's log"
        detail = "".join(f": {problem[key]}" for key in ("code", "detail") if problem.get(key))

        cause = f"a failure with the status {status}" if is_hidden else f"status {status}"
        error = fail("service_failed", self.target, cause, detail, problem.get("remedy") or remedy)
        error = cast(ServiceError, error)
        error.status = status
        error.body = body
        error.retryable = retryable
        return error


class Calls:
    """The requests of one attempt to other services."""

    def __init__(self) -> None:
        self.begun: list[Call] = []
        self.indexes = itertools.count()
        # A transport holds one of these during a shared call, so that the next request names its branches.
        self.thread_turn = threading.Lock()
        self.task_turn = asyncio.Lock()
        self.has_other_votes = False  # true if inner middleware or a proxied service may have voted for this request

    @property
    def are_complete(self) -> bool:
        return all(call.branches is not None for call in self.begun)

    def branches(self) -> list[tuple[str, int]]:
        """Returns the name and nonce of each branch that a response has listed."""
        return [branch for call in self.begun for branch in call.branches or ()]
