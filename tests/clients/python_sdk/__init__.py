"""The checks of the Python SDK: mypy, ruff and pytest."""
