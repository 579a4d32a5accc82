"""A filter that keeps Alembic from dropping Vow's tables, which the application's models do not declare."""

__all__ = ["include_name"]

_TABLES = frozenset({"vow_branch", "vow_expiry", "vow_fence", "vow_inbox", "vow_outbox", "vow_xa"})


def include_name(name: str | None, type_: str, parent_names: object) -> bool:
    """Returns false for Vow's tables. Pass it as `context.configure(include_name=...)` in Alembic's env.py."""
    return type_ != "table" or name not in _TABLES
