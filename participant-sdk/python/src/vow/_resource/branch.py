"""A branch of a transaction in this process."""

from __future__ import annotations

from typing import Any

from .._names import Preparation
from .._tracing import Span
from .resource import Resource
from .work import BranchWork


class Branch:
    """An xa branch, which has `work` until it is prepared or rolled back, or a tcc branch, which has none."""

    def __init__(self, database: Resource[Any], preparation: Preparation, work: BranchWork[Any] | None) -> None:
        self.database = database
        self.preparation = preparation
        self.work = work
        self.prepared = False
        self.is_registered = False  # true while its vote may count in a registered transaction of unknown outcome

    def prepare(self, span: Span) -> None:
        """Prepares the work, if there is any, and ends the span. Gives up the connection even if it fails."""
        work, self.work = self.work, None
        try:
            if work:
                work.prepare()
                self.prepared = True
        finally:
            span.end("prepared" if self.prepared else "failed")

    def roll_back_work(self, cause: BaseException) -> None:
        """Rolls back the unprepared work, if there is any."""
        work, self.work = self.work, None
        if work:
            work.roll_back(self.preparation, cause)
