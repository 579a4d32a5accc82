"""The TypeScript SDK's own tests."""
