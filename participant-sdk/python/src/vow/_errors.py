"""The exception classes, and the construction of errors from the catalog."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Literal

from ._catalog import ERRORS, REASONS, VERDICT_CODES, Code

Outcome = Literal["committed", "rolled_back", "unknown"]


class Error(Exception):
    """The base class of the SDK's errors. `vow explain CODE` describes each code."""

    def __init__(
        self,
        code: str,
        message: str,
        remedy: str = "",
        *,
        xid: str = "",
        retryable: bool = False,
        outcome: Outcome = "rolled_back",
    ) -> None:
        super().__init__(code, message, remedy)
        self.code = code
        self.message = message
        self.remedy = remedy
        self.xid = xid
        self.retryable = retryable
        self.outcome = outcome

    def __str__(self) -> str:
        xid = f" [{self.xid}]" if self.xid else ""
        remedy = f"; {self.remedy}" if self.remedy else ""
        return f"{self.code}: {self.message}{xid}{remedy}"


class RolledBack(Error):
    """The transaction can never commit."""


class ServiceError(RolledBack):
    """A called service responded with a status other than 2xx."""

    status = 0
    body = b""


class LockLost(RolledBack):
    """A fence rejected a write, because the lock may have passed to another holder."""


class OutcomeUnknown(Error):
    """The transaction or request may have taken effect, and must not be retried."""


class Unavailable(Error):
    """No coordinator was reached, and nothing took effect."""


class Misuse(Error):
    """A bug or misconfiguration in the application."""


class LockTimeout(Error):
    """A named lock was not granted in time."""


class Deadlock(Error):
    """A request for a named lock would wait forever."""


class Refused(Exception):
    """A business reason for which a saga's step or function declines its work. The saga aborts.

    Example::

        @client.step("cards/check")
        def check(order):
            if order["price_cents"] > 50_000:
                raise vow.Refused("payment limit exceeded")
    """


class Failures:
    """The reasons why a transaction or its work must not commit, even if the application catches their errors."""

    def __init__(self) -> None:
        self.first: BaseException | None = None
        self.obstacles: list[Error] = []  # only a commit raises these, so they never replace another error
        self.effects = 0  # the number of sagas, callbacks and writing calls, which no savepoint can revert

    def add(self, error: BaseException) -> None:
        self.first = self.first or error

    def watch_rollback(self) -> Callable[[], None]:
        """Returns the function to call if the session or savepoint that begins now is rolled back.

        It prevents the commit after a new effect. Dropping that would be wrong if it is another task's.
        """
        effects = self.effects

        def on_rollback() -> None:
            if self.effects > effects:
                message = "a session or savepoint has rolled back around a call, start_saga() or after_commit()"
                remedy = "make them after the session or savepoint has committed, or let its error end the transaction"
                self.obstacles.append(misuse(message, remedy))

        return on_rollback

    def check(self) -> None:
        if self.first:
            raise self.first
        if self.obstacles:
            raise self.obstacles[0]


_KINDS: list[type[Error]] = [Error, ServiceError, LockLost, *Error.__subclasses__()]
_CLASSES = {kind.__name__: kind for kind in _KINDS}


def fail(key: str, /, *details: object, retryable: bool | None = None, remedy: str = "", **names: object) -> Error:
    """Returns the error from the catalog. The details fill the placeholders of the message, then of the remedy.

    `remedy` replaces that of the catalog, which is worded for all SDKs.
    """
    entry = ERRORS[key]
    if retryable is None:
        retryable = entry.retryable

    # One call formats both texts, so that the remedy's placeholders continue where the message's end.
    text = f"{entry.message}\0{entry.remedy}".format(*details, **names)
    message, _, general = text.rpartition("\0")
    return _CLASSES[entry.kind](entry.code, message, remedy or general, retryable=retryable, outcome=entry.outcome)


def misuse(message: str, remedy: str) -> Error:
    return fail("bad_options", message, remedy)


def transaction_finished(what: str) -> Error:
    remedy = (
        "end sessions, tasks and threads before the transaction ends; start work that outlives it with "
        "vow.after_commit(), or in vow.without_transaction()"
    )
    return fail("transaction_finished", what, remedy=remedy)


def verdict_error(name: str, response: Mapping[str, Any], outcome: Outcome) -> Error:
    """Returns the error for a response of the coordinator that did not commit the transaction."""
    verdict = response["verdict"]
    reason = response.get("reason", "none")
    cause = verdict if reason == "none" else reason
    if response.get("message"):
        cause += f" ({response['message']})"

    # The reason has a more specific code than the verdict.
    verdict_code = VERDICT_CODES.get(verdict, VERDICT_CODES["rolled_back"])
    code, retryable = REASONS.get(reason, (verdict_code, False))
    if outcome == "rolled_back":
        message = f"'{name}' was not committed: {cause}"
        if reason == "vote_refused" and response.get("message"):  # the branch supplies its own error
            return RolledBack(response["code"], message, response["remedy"], retryable=response["retryable"])

        has_own_remedy = reason in ("vote_missing", "vote_not_listed")
        advice = (has_own_remedy and response.get("remedy")) or f"see `vow explain {code}`"
        return RolledBack(code, message, advice, retryable=retryable or verdict == "overloaded")

    if verdict != "forgotten":
        code = Code.OUTCOME_UNKNOWN
    message = f"the outcome of '{name}' is unknown: the last response was {cause}"
    remedy = f"do not retry; call Client.wait_for_outcome() to get the outcome; see `vow explain {code}`"
    return OutcomeUnknown(code, message, remedy, outcome="unknown")


def to_refusal(error: BaseException) -> dict[str, Any]:
    """Returns the error that a refused vote passes on to the initiator."""
    if not isinstance(error, Error):
        return {"code": REASONS["vote_refused"][0], "message": describe(error), "retryable": False}

    message = error.message.encode(errors="replace").decode()
    is_retryable = error.retryable or error.outcome == "unknown"
    return {"code": error.code, "message": message, "remedy": error.remedy, "retryable": is_retryable}


def describe(error: BaseException, limit: int = 500) -> str:
    """Returns the text of an error for the coordinator, as valid UTF-8 of at most `limit` bytes."""
    has_own_text = isinstance(error, Error | Refused) and str(error)
    text = str(error) if has_own_text else f"{type(error).__name__}: {error}"
    return text.encode(errors="replace")[:limit].decode(errors="ignore")
