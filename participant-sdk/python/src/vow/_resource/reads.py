"""The evidence that a branch has only read, and therefore needs no prepare."""

from __future__ import annotations

import re
from collections.abc import Iterable

from .._drivers.sql import Sql

_WORD = re.compile(r"[a-z0-9_$]+")
_EXECUTABLE_COMMENT = re.compile(r"/\*m?!", re.IGNORECASE)
_UNCERTAIN_BOUNDARY = re.compile(r"""\\['"]|--\x7f|[0-9.](for|lock)\b""", re.IGNORECASE)
_WRITING_WORDS = {"update", "delete", "share"}


def _words(text: str) -> list[str]:
    return _WORD.findall(text.lower())


def _is_ambiguous(text: str) -> bool:
    """Returns true if MySQL may run a part that the scanner skips. That depends on its version and its sql_mode."""
    if _EXECUTABLE_COMMENT.search(text):
        return True
    return bool(_UNCERTAIN_BOUNDARY.search(text)) and not _WRITING_WORDS.isdisjoint(_words(text))


class Reads:
    """The words of a branch's statements, for as long as each statement looks like a read."""

    def __init__(self) -> None:
        self._words: set[str] | None = set()

    @property
    def are_all(self) -> bool:
        return self._words is not None

    def add(self, sql: Sql) -> None:
        # The text is empty if the SDK has not seen it.
        if not (sql.text and sql.reads_or_sets_savepoints) or _is_ambiguous(sql.text):
            self.add_write()
        elif self._words is not None:
            self._words.update(_words(sql.text))

    def add_write(self) -> None:
        self._words = None

    def mention_any(self, names: Iterable[str]) -> bool:
        """Returns true if a statement may have used one of the objects. Each mentions the empty name."""
        return self._words is None or any(self._words.issuperset(_words(name)) for name in names)
