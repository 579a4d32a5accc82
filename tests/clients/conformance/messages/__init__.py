"""`publish`, `once` and their scans, without a relay. See docs/internals/participant-messages.md."""
