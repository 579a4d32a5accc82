"""Consistent snapshots across databases, as specified in docs/internals/participant-snapshots.md."""
