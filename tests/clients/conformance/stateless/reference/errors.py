"""The participant's errors. Those that no response supplies come from the catalog, in the wording for Python."""
import re
import runpy
from pathlib import Path

_CATALOG = runpy.run_path(str(Path(__file__).resolve().parents[5] / "common/errors/catalog.py"))["load"]()
_ERRORS = {error.id: error for error in _CATALOG.errors}


class VowError(Exception):
    def __init__(self, code, message, remedy, retryable, outcome="rolled_back", kind="rolled_back"):
        super().__init__(f"{code}: {message}")
        self.code, self.remedy, self.retryable, self.outcome, self.kind = code, remedy, retryable, outcome, kind

    @property
    def status(self):
        """The status with which a called service reports the error."""
        if self.code == "VOW-5008":
            return 400
        if self.kind == "unavailable" or self.outcome == "unknown":
            return 503
        return 409 if self.retryable or self.kind in ("rolled_back", "service_error") else 500


def fail(error_id, *details, retryable=None):
    """Returns an error of the catalog. The details replace the placeholders of its message and then of its remedy."""
    entry, remaining = _ERRORS[error_id], iter(details)
    message, remedy = (re.sub(r"\{\w*}", lambda _: str(next(remaining)), text["python"])
                       for text in (entry.message, entry.remedy))
    is_retryable = entry.retryable if retryable is None else retryable
    return VowError(entry.code, message, remedy, is_retryable, entry.outcome, entry.error_class)


def from_response(response):
    """Returns the error of a failed verdict or a rejection."""
    cause = response.get("message") or response["reason"]
    outcome = "unknown" if response["verdict"] == "forgotten" else "rolled_back"
    return VowError(response["code"], cause, response["remedy"], response["retryable"], outcome)


def from_mysql(number, cause):
    # The last entry has no numbers, and covers all others.
    entry = next(entry for entry in _CATALOG.mysql_errors if number in entry.numbers or not entry.numbers)
    return VowError(entry.code, f"{entry.cause['python']} ({cause})", entry.remedy["python"], entry.retryable, kind="error")
