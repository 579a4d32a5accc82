"""The conformance runner for participant SDKs."""
