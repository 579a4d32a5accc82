"""The registrations of a client, which outlast its runtimes."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from .._errors import misuse
from .._resource.resource import Resource
from .._steps import Step


@dataclass
class Registry:
    """The databases, steps and sagas that a client serves. A forked child inherits them."""

    on_change: Callable[[], None]
    databases: dict[str, Resource[Any]] = field(default_factory=dict)
    steps: dict[str, Step] = field(default_factory=dict)
    sagas: dict[str, Callable[[Any, Any], object]] = field(default_factory=dict)

    def add(self, table: dict[str, Any], name: str, value: object) -> None:
        """Adds the value to one of the three tables."""
        if table.setdefault(name, value) is not value:
            raise misuse(f"'{name}' is already registered", "use each name once in a client")
        self.on_change()
