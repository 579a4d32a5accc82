"""The application's view of a transaction."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from typing import TypedDict

from .._errors import Outcome
from .._uses import CallMode
from .call import Call


class Options(TypedDict, total=False):
    """The keyword arguments of a transaction. Durations are seconds."""

    timeout: float  # limits one attempt; 60
    max_attempts: int  # with more than 1, the function runs again after a transient failure, until `timeout` has passed
    calls: CallMode  # "shared" or "separate" lets a call use a database that an earlier one has written; "single"
    labels: Mapping[str, object]
    outcome_timeout: float  # the time after the deadline for which a lost outcome is queried; 30
    completion_timeout: float  # for which a commit waits until the branches of other services are visible; 5
    registered: bool  # lets Seata services join, at the cost of a log record for the begin and each vote; False
    traceparent: str  # the parent of the transaction's span; the current span


class Transaction(ABC):
    """One attempt of a transaction."""

    name: str
    xid: str
    response_headers: dict[str, str]  # of a called service, once its block has ended
    visible: bool  # in the initiator, true after a commit whose branches are all known to have finished

    @property
    @abstractmethod
    def outcome(self) -> Outcome | None:
        """None until the attempt ends. It is also set if an interrupt or a cancellation ends the attempt."""

    @property
    @abstractmethod
    def time_left(self) -> float:
        """The seconds until the deadline."""

    @abstractmethod
    def call(self, target: str = "the service", *, seata: bool = False, mode: CallMode | None = None) -> Call:
        """Begins a request to another service, for protocols that have no ready-made helper. Errors name `target`.

        `seata` marks a service that runs Seata's client, and needs a registered transaction. `mode` replaces the
        transaction's option `calls`. Complete each shared call before you begin the next.

        Example::

            call = vow.current().call("payments")
            response = rpc_client.send("charge", headers=call.headers)
            call.complete(response.headers, response.status, response.body)
        """

    @abstractmethod
    def after_commit(self, callback: Callable[[], object]) -> None:
        """Registers a function or coroutine function that runs after the commit, outside the transaction.

        The callback is best effort: it is lost if the process ends first, or if the outcome stays unknown. Its
        exceptions are logged.
        """
