"""The profile for participants of docs/internals/stateless-protocol.md."""
