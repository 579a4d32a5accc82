"""A request to another service within a transaction."""

from __future__ import annotations

import contextlib
import itertools
import json
from collections.abc import Callable, Iterator, Mapping
from contextvars import ContextVar
from typing import Any, cast

from .._errors import Error, ServiceError, fail, misuse
from .._names import parse_branches

_EXPECTED: ContextVar[frozenset[int]] = ContextVar("vow.expected_statuses", default=frozenset())
SEATA: ContextVar[bool] = ContextVar("vow.calls_seata", default=False)
_RETRYABLE_STATUSES = (429, 502, 503, 504)  # unless a problem in the body says otherwise


@contextlib.contextmanager
def expect(*statuses: int) -> Iterator[None]:
    """Makes the calls in the block return a response with one of these 4xx statuses, instead of raising ServiceError.

    The transaction can then commit without the work of that request.

    Example::

        with vow.expect(404):
            has_voucher = payments.get("/vouchers/17").status_code == 200
    """
    if not all(400 <= status < 500 for status in statuses):
        raise misuse(f"cannot expect the statuses {statuses}", "list only statuses from 400 to 499")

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


class Call:
    """A request to another service. The transaction cannot commit until complete() has accepted the response."""

    def __init__(
        self, target: str, headers: dict[str, str], is_seata: bool, on_failure: Callable[[Error], None]
    ) -> None:
        self.target = target
        self.headers = headers  # for the request
        self.branches: list[tuple[str, int]] | None = None  # of the response, once the call is complete
        self._is_seata = is_seata
        self._on_failure = on_failure
        self._expected = _EXPECTED.get()

    def complete(self, headers: Mapping[str, str], status: int = 200, body: bytes = b"") -> None:
        """Takes the response. Raises ServiceError unless its status is 2xx, or is listed by vow.expect().

        An error prevents the commit even if the application catches it.
        """
        try:
            self.branches = self._read(headers, status, body)
        except Error as error:
            self._on_failure(error)
            raise

    def _read(self, headers: Mapping[str, str], status: int, body: bytes) -> list[tuple[str, int]]:
        # A Seata service lists no branches, and does not undo a failed request.
        if self._is_seata:
            if not 200 <= status < 300:
                raise self._service_error(status, body)
            return []

        header = next((value for name, value in headers.items() if name.lower() == "vow-branches"), None)

        if not 200 <= status < 300:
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

    def _service_error(self, status: int, body: bytes) -> ServiceError:
        problem = _parse_problem(body)
        retryable = is_retryable(status, body)
        remedy = "the transaction is rolled back" if retryable else "check the request and the service's log"
        detail = "".join(f": {problem[key]}" for key in ("code", "detail") if problem.get(key))

        error = fail("service_failed", self.target, f"status {status}", detail, problem.get("remedy") or remedy)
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
        self.written_hosts: set[str] = set()  # that have prepared a branch for an unsafe method
        self.has_other_votes = False  # true if inner middleware or a proxied service may have voted for this request

    @property
    def are_complete(self) -> bool:
        return all(call.branches is not None for call in self.begun)

    def branches(self) -> list[tuple[str, int]]:
        """Returns the name and nonce of each branch that a response has listed."""
        return [branch for call in self.begun for branch in call.branches or ()]
