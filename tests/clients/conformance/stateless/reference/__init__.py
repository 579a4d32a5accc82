"""A reference participant, which follows docs/internals/stateless-protocol.md and uses no SDK."""
