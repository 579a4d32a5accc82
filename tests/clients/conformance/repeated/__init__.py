"""Several calls of one transaction to one service, and the other rules of docs/internals/participant-calls.md."""
