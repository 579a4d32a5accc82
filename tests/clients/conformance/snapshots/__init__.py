"""Snapshots across databases, as docs/participant-snapshots.md specifies them."""
