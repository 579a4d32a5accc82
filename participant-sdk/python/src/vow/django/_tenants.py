"""Support for django-tenants, which keeps the current tenant in the database wrapper of each thread."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Any

from django.db import connections

Selection = tuple[Any, bool]  # a tenant, and whether its search path includes the public schema


def capture_tenants() -> contextlib.AbstractContextManager[None]:
    """Returns a block that has the caller's tenants on any thread."""
    wrappers = connections.all(initialized_only=True)
    return _selecting({wrapper.alias: _selection(wrapper) for wrapper in wrappers if hasattr(wrapper, "set_tenant")})


def forget_search_path(wrapper: Any) -> None:
    """Makes the next cursor set the search path, even with TENANT_LIMIT_SET_CALLS."""
    if hasattr(wrapper, "set_tenant"):
        wrapper.search_path_set_schemas = None


def _selection(wrapper: Any) -> Selection:
    return wrapper.tenant, wrapper.include_public_schema


@contextlib.contextmanager
def _selecting(selections: dict[str, Selection]) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for alias, selection in selections.items():
            wrapper = connections[alias]
            if (previous := _selection(wrapper)) != selection:
                stack.callback(wrapper.set_tenant, *previous)
                wrapper.set_tenant(*selection)
        yield
