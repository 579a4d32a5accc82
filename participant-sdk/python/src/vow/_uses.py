"""The headers vow-calls and vow-resources, which reveal that a transaction uses one resource in two branches."""

from __future__ import annotations

import enum
import re
from collections.abc import Mapping
from typing import Literal, NamedTuple, get_args
from urllib.parse import quote

from ._errors import misuse

CallMode = Literal["single", "shared", "separate"]
_ELEMENT = re.compile(r"((?:[\w.-]|%[0-9A-F]{2})+)=(?:([rsw])|s:([\w.:/\[\]-]{1,300}))", re.ASCII)
_MAX_ELEMENTS = 1000


class Access(enum.IntEnum):
    """The effect of a transaction on a resource. The greater of two prevails."""

    READ = 0
    SHARED = 1  # written or locked in the shared branch
    WRITTEN = 2  # written or locked in another branch


class Use(NamedTuple):
    access: Access
    holder: str = ""  # locates the process that has the shared branch


Uses = dict[str, Use]  # by the encoded name of the resource
_LETTERS = "rsw"  # in the order of Access


def checked_call_mode(mode: CallMode) -> CallMode:
    if mode not in get_args(CallMode):
        raise misuse(f"invalid call mode {mode!r}", "use 'single', 'shared' or 'separate'")
    return mode


def encode_name(resource: str) -> str:
    return quote(resource, safe="").replace("~", "%7E")


def merge(known: Uses, added: Mapping[str, Use]) -> None:
    for name, use in added.items():
        known[name] = max(known.get(name, use), use)


def format_uses(uses: Mapping[str, Use]) -> str:
    elements = (f"{name}={_LETTERS[access]}{holder and ':'}{holder}" for name, (access, holder) in uses.items())
    return ",".join(("1", *elements))


def parse_uses(header: str) -> Uses:
    version, *elements = header.split(",")
    uses: Uses = {}
    for match in filter(None, map(_ELEMENT.fullmatch, elements[:_MAX_ELEMENTS])):
        uses[match[1]] = Use(Access(_LETTERS.index(match[2] or "s")), match[3] or "")

    # The counts differ after an invalid element, a repeated name, or too many elements.
    if version != "1" or len(uses) != len(elements):
        raise ValueError(f"invalid vow-resources {header[:100]!r}")
    return uses


class Inherited(NamedTuple):
    """The mode and the uses that a request carries."""

    mode: CallMode | None  # None if the caller is Seata's client, or an SDK before 0.3.0
    uses: Uses

    @staticmethod
    def parse(headers: Mapping[str, str]) -> Inherited:
        """Reads headers with names in lowercase. Raises ValueError."""
        text = headers.get("vow-calls")
        mode = next((mode for mode in get_args(CallMode) if mode == text), None)
        if text and mode is None:
            raise ValueError(f"invalid vow-calls {text[:100]!r}")
        return Inherited(mode, parse_uses(headers.get("vow-resources") or "1"))
