"""`publish`, `once` and their scans, without a relay. See docs/participant-messages.md."""
