"""The Java SDK's own tests."""
