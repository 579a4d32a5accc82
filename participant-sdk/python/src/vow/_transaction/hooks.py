"""The functions and objects of the application and its libraries that take part in the end of an attempt."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol, TypeVar, cast

from .._callbacks import Callback
from .._threads import log


class Watcher(Protocol):
    """A library's record of the changes that it holds in memory for one transaction. Its methods must not block."""

    def check(self) -> None:
        """Runs before the prepare, and raises an error if a change has not reached the database."""

    def discard(self) -> None:
        """Runs if the transaction fails, and drops the changes, so that they reach no later one."""


W = TypeVar("W", bound=Watcher)


class Hooks:
    def __init__(self) -> None:
        self.callbacks: list[Callback] = []  # run after a commit
        self.cleanups: list[Callable[[], None]] = []  # run after any outcome
        self._watchers: dict[type[Watcher], Watcher] = {}

    def watcher(self, kind: type[W]) -> W:
        """Returns the attempt's instance of the class, which the first call creates."""
        return cast(W, self._watchers.get(kind) or self._watchers.setdefault(kind, kind()))

    def check_watchers(self) -> None:
        for watcher in list(self._watchers.values()):
            watcher.check()

    def end_watchers(self, name: str, has_failed: bool) -> None:
        while self._watchers:
            _, watcher = self._watchers.popitem()
            try:
                if has_failed:
                    watcher.discard()
            except Exception:  # a stray thread still uses the library's objects
                log.exception("cannot discard the changes of '%s'", name)
