"""A database as the SDK sees it: its connections, its transactions and its tables."""

from .resource import Resource
from .work import Work

__all__ = ["Resource", "Work"]
