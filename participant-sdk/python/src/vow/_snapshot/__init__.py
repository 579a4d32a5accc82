"""Consistent snapshots across databases, as specified in docs/internals/participant-snapshots.md."""

from .reader import DriverReader, Names, Reader, Reading, Retry
from .scope import Snapshot, SnapshotScope

__all__ = ["DriverReader", "Names", "Reader", "Reading", "Retry", "Snapshot", "SnapshotScope"]
