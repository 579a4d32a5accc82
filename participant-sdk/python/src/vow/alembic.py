"""A filter that keeps Alembic from dropping Vow's tables, which the application's models do not declare."""

from ._own_tables import OWN_TABLES

__all__ = ["include_name"]


def include_name(name: str | None, type_: str, parent_names: object) -> bool:
    """Returns false for Vow's tables. Pass it as `context.configure(include_name=...)` in Alembic's env.py."""
    return type_ != "table" or name not in OWN_TABLES
