"""The checks of the Python SDK: mypy, ruff, import-linter and pytest."""
