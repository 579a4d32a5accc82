"""Xids, branch names and headers, as specified in docs/internals/participant-protocol.md."""

from __future__ import annotations

import functools
import json
import re
import secrets
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from ._errors import fail, misuse

MAX_TERM = (1 << 28) - 1
MAX_SEQUENCE = (1 << 28) - 1
MAX_LOCK_NAME_BYTES = 200
SEATA_HEADERS = ("tx_xid", "tx-xid")  # the second passes servers that drop underscores
_MAX_LABELS = 15
_MAX_LABEL_BYTES = 128
_MAX_HEADER_BRANCHES = 1000
_NONCE_LIMIT = 1 << 40
_DIGITS = "0123456789abcdefghijklmnopqrstuv"
_PAIRS = [first + second for first in _DIGITS for second in _DIGITS]
_XID = "[0-9a-v]{40}"
_BRANCH = "[0-9a-z_-]{1,10}"
_XID_WIDTHS = (32, 28, 42, 18, 24, 28, 28)
_MASK = (1 << 64) - 1
_XXH3_SECRET = bytes.fromhex(
    "b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671f"
    "cb79e64eccc0e578825ad07dccff7221b8084674f743248ee03590e6813a264c"
)
_ENCODER = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"))


def to_json(value: object) -> bytes:
    return _ENCODER.encode(value).encode()


def _base32(value: int, bits: int) -> str:
    return "".join([_PAIRS[value >> shift & 1023] for shift in range(bits - 10, -1, -10)])


class Xid(NamedTuple):
    cluster_id: int
    term: int
    begin_ms: int
    timeout_s: int
    epoch: int
    session: int
    sequence: int

    @classmethod
    @functools.lru_cache(256)  # each branch of a transaction needs its fields
    def parse(cls, text: str) -> Xid:
        if not re.fullmatch(_XID, text):
            raise ValueError(f"invalid xid {text!r}")

        value = int(text, 32)
        fields = []
        for width in reversed(_XID_WIDTHS):
            fields.append(value & ((1 << width) - 1))
            value >>= width
        return cls(*reversed(fields))

    def __str__(self) -> str:
        value = 0
        for field, width in zip(self, _XID_WIDTHS, strict=True):
            value = (value << width) | (field & ((1 << width) - 1))
        return _base32(value, 200)

    @property
    def deadline_ms(self) -> int:
        return self.begin_ms + 1000 * self.timeout_s

    @property
    def registered(self) -> bool:
        return bool(self.session >> 27 & 1)  # a new xid has the whole session ID, of which 28 bits count


class Preparation(NamedTuple):
    """One preparation of a branch. Its string is the name under which the database prepares it."""

    xid: str
    branch: str
    nonce: int

    @classmethod
    def random(cls, xid: str, branch: str) -> Preparation:
        return cls(xid, branch, 1 + secrets.randbelow(_NONCE_LIMIT - 1))

    @classmethod
    def parse(cls, name: str) -> Preparation:
        match = re.fullmatch(rf"vow\.({_XID})\.({_BRANCH})\.(?!0{{8}})([0-9a-v]{{8}})", name)
        if not match:
            raise ValueError(f"invalid branch name {name!r}")
        return cls(match[1], match[2], int(match[3], 32))

    def __str__(self) -> str:
        return f"vow.{self.xid}.{self.branch}.{_base32(self.nonce, 40)}"

    def validated(self) -> Preparation:
        """Raises ValueError unless the fields are safe to format into a statement."""
        is_well_formed = re.fullmatch(rf"{_XID}\.{_BRANCH}", f"{self.xid}.{self.branch}")
        if not is_well_formed or not 0 <= self.nonce < _NONCE_LIMIT:
            raise ValueError(f"invalid branch {self!r}")
        return self

    @property
    def is_barrier(self) -> bool:
        return self.branch.startswith("-")


def call_path(path: int, index: int) -> int:
    return _xxh3(path.to_bytes(8, "little") + index.to_bytes(4, "little"), 0)


@functools.lru_cache(1024)
def branch_name(path: int, resource: str) -> str:
    return _base32(_xxh3(resource.encode(), path), 50)[::-1]


def barrier_name(path: int, resource: str, index: int) -> str:
    return "-" + branch_name(call_path(path, index), resource)[:9]


def format_context(xid: str, path: int) -> str:
    return f"1.{xid}.{path:016x}"


def parse_context(header: str) -> tuple[str, int]:
    match = re.fullmatch(rf"1\.({_XID})\.([0-9a-f]{{16}})(\..*)?", header)
    if not match:
        raise ValueError(f"invalid vow-context {header!r}")
    return match[1], int(match[2], 16)


def find_context(name: str, headers: Mapping[str, str]) -> tuple[Xid, int]:
    """Returns the xid and the path from headers with names in lowercase. Raises VOW-5008, which names the handler."""
    # A server joins the values of a repeated header with commas.
    values = (value.strip() for header in SEATA_HEADERS for value in headers.get(header, "").split(","))
    seata_xids = set(filter(None, values))

    if headers.get("vow-context") or not seata_xids:
        try:
            text, path = parse_context(headers.get("vow-context", ""))
        except ValueError:
            raise fail("bad_context", name) from None
        if seata_xids - {text}:
            raise fail("conflicting_xids", name)
        return Xid.parse(text), path

    text = seata_xids.pop()
    if seata_xids:
        raise fail("conflicting_xids", name)

    # A native commit covers only the branches that its calls have returned, so it would lose the work.
    if not re.fullmatch(_XID, text) or not Xid.parse(text).registered:
        raise fail("unregistered_xid", name)
    return Xid.parse(text), 1 + secrets.randbelow(_MASK - 1)


def format_branches(branches: Iterable[tuple[str, int]]) -> str:
    return ",".join(f"1.{branch}.{nonce}" for branch, nonce in branches) or "1"


def parse_branches(header: str) -> list[tuple[str, int]]:
    if header == "1":
        return []

    branches: list[tuple[str, int]] = []
    for part in header.split(","):
        match = re.fullmatch(rf"1\.({_BRANCH})\.([0-9]{{1,13}})", part)
        if not match or int(match[2]) >= _NONCE_LIMIT or len(branches) == _MAX_HEADER_BRANCHES:
            raise ValueError(f"invalid vow-branches {header[:100]!r}")
        branches.append((match[1], int(match[2])))
    return branches


def format_labels(labels: Mapping[str, object] | None) -> list[str]:
    formatted: list[str] = []
    for name, value in (labels or {}).items():
        label = f"{name}={value}"
        is_valid = re.fullmatch("[A-Za-z0-9_.-]+", name) and is_name(label, _MAX_LABEL_BYTES)
        if not is_valid or len(formatted) == _MAX_LABELS:
            remedy = "use at most 15 labels of up to 128 bytes, with names of letters, digits, '_', '.' and '-'"
            raise misuse(f"invalid label {label!r}", remedy)
        formatted.append(label)
    return formatted


def is_name(text: str, limit: int) -> bool:
    return 0 < len(text.encode()) <= limit and not re.search("[\0-\x1f\x7f]", text)


def checked_name(kind: str, name: str, limit: int = 64) -> str:
    if not is_name(name, limit):
        raise misuse(f"invalid {kind} name {name!r}", f"use 1 to {limit} bytes without control characters")
    return name


def fnv1a(text: str) -> int:
    value = 0xCBF29CE484222325
    for byte in text.encode():
        value = (value ^ byte) * 0x100000001B3 & _MASK
    return value


@functools.lru_cache(1024)
def scope(cluster_id: int, resource: str) -> int:
    """Returns the signed 64-bit hash that separates the clusters and resources that share a table."""
    return (fnv1a(f"{cluster_id}.{resource}") + 2**63) % 2**64 - 2**63


def _xxh3(data: bytes, seed: int) -> int:
    """Returns XXH3_64bits_withSeed of 1 to 64 bytes."""

    def read(source: bytes, offset: int, size: int = 8) -> int:
        return int.from_bytes(source[offset : offset + size], "little")

    def swap(value: int, size: int) -> int:
        return int.from_bytes(value.to_bytes(size, "little"), "big")

    def fold(a: int, b: int) -> int:
        return (a * b ^ a * b >> 64) & _MASK

    def mix(value: int, shift: int, factor: int) -> int:
        return (value ^ value >> shift) * factor & _MASK

    # The algorithm has a separate formula for each range of lengths.
    key, n = _XXH3_SECRET, len(data)
    if n <= 3:
        h = data[0] << 16 | data[n >> 1] << 24 | data[-1] | n << 8
        h ^= (read(key, 0, 4) ^ read(key, 4, 4)) + seed & _MASK
        h = mix(h, 33, 0xC2B2AE3D27D4EB4F)
        h = mix(h, 29, 0x165667B19E3779F9)
        return mix(h, 32, 1)

    if n <= 8:
        seed ^= swap(seed & 0xFFFFFFFF, 4) << 32
        h = (read(data, 0, 4) << 32 | read(data, n - 4, 4)) ^ ((read(key, 8) ^ read(key, 16)) - seed & _MASK)
        h = (h ^ (h << 49 | h >> 15) ^ (h << 24 | h >> 40)) * 0x9FB21C651E98DF25 & _MASK
        h = (h ^ (h >> 35) + n) * 0x9FB21C651E98DF25 & _MASK
        return mix(h, 28, 1)

    if n <= 16:
        low = read(data, 0) ^ ((read(key, 24) ^ read(key, 32)) + seed & _MASK)
        high = read(data, n - 8) ^ ((read(key, 40) ^ read(key, 48)) - seed & _MASK)
        h = n + swap(low, 8) + high + fold(low, high)
    else:
        h = n * 0x9E3779B185EBCA87
        offsets = [0, n - 16] if n <= 32 else [0, n - 16, 16, n - 32]
        for i, offset in enumerate(offsets):
            low = read(data, offset) ^ (read(key, 16 * i) + seed & _MASK)
            high = read(data, offset + 8) ^ (read(key, 16 * i + 8) - seed & _MASK)
            h += fold(low, high)

    h = mix(h & _MASK, 37, 0x165667919E3779F9)
    return mix(h, 32, 1)
