"""Detects that a transaction uses one resource in two branches, of which one has written.

A branch keeps its writes and locks to itself until the commit. So a second call that updates the order of the first
would find no row, and both would commit. Each request therefore lists the resources that the transaction has written,
and each response those that it has used. docs/internals/participant-calls.md has the rules.
"""

from __future__ import annotations

import threading
from collections.abc import Iterable, Mapping

from .._errors import Error, fail
from .._uses import Access, CallMode, Use, Uses, format_uses, merge


def _conflict(name: str, mode: CallMode) -> Error:
    return fail("repeated_use" if mode == "single" else "unshared_use", name)


class KnownUses:
    """The uses of resources of which one attempt knows. Thread-safe."""

    def __init__(self, mode: CallMode, inherited: Uses) -> None:
        self.mode = mode
        self._mutex = threading.Lock()  # guards the members below
        self._known = dict(inherited)  # by the request and by the responses
        self._reported: Uses = {}  # for the response of this attempt
        self._concurrent_reads: dict[object, set[str]] = {}  # of the calls that have completed during each running one

    def is_shared(self, name: str) -> bool:
        return self._access(name) is Access.SHARED

    def _access(self, name: str) -> Access:
        return self._known[name].access if name in self._known else Access.READ

    def check_begin(self, name: str, may_share: bool) -> None:
        """Raises an error if a branch that begins now would miss earlier writes."""
        if self.mode != "separate" and self._access(name) > (Access.SHARED if may_share else Access.READ):
            raise _conflict(name, self.mode)

    def begin_call(self, call: object, written_here: Iterable[str]) -> str:
        """Returns the header for a request."""
        with self._mutex:
            self._concurrent_reads[call] = set()
            listed = {name: use for name, use in self._known.items() if use.access is not Access.READ}
        return format_uses(listed | dict.fromkeys(written_here, Use(Access.WRITTEN)))

    def end_call(self, call: object, mode: CallMode, uses: Mapping[str, Use]) -> None:
        """Adds the uses of a response. Raises an error if this call or a concurrent one may have missed a write."""
        with self._mutex:
            concurrent_reads = self._concurrent_reads.pop(call, set())
            for name, (access, _) in uses.items() if mode != "separate" else ():
                has_missed = self._access(name) > (Access.SHARED if access is Access.SHARED else Access.READ)
                if has_missed or (access is not Access.READ and name in concurrent_reads):
                    raise _conflict(name, mode)

            merge(self._known, uses)
            merge(self._reported, uses)
            for reads in self._concurrent_reads.values():
                reads.update(name for name, use in uses.items() if use.access is Access.READ)

    def add_own(self, name: str, use: Use) -> None:
        with self._mutex:
            merge(self._reported, {name: use})

    def response_header(self) -> str:
        with self._mutex:
            return format_uses(self._reported)
