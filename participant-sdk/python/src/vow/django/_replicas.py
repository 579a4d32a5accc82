"""The routing of reads in a transaction, whose writes a replica does not have."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from django.db import connections, router

from ..adapter import in_transaction


def db_for_read(route: Callable[..., str], model: Any, **hints: Any) -> str:
    """Returns the alias that the application's routers select, or in a transaction the primary of that replica."""
    alias = route(model, **hints)
    if not in_transaction():
        return alias

    # Compare the settings first, because db_for_write() of some routers has side effects.
    primaries = [other for other in connections if _may_replicate(alias, other)]
    if primaries and (written := router.db_for_write(model, **hints)) in primaries:
        return str(written)
    return alias


def _may_replicate(alias: str, primary: str) -> bool:
    """Returns true if the first alias names the same database as the second, which is enlisted."""
    own, other = connections.settings.get(alias), connections.settings[primary]
    if own is None or alias == primary or "VOW_RESOURCE" not in other:
        return False
    return bool(own["NAME"] == other["NAME"] or own["TEST"]["MIRROR"] == primary)
