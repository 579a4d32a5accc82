"""Snapshots across databases, as docs/internals/participant-snapshots.md specifies them."""
