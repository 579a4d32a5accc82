"""Transactions: their context, their attempts, and the blocks that begin and end them."""

from .attempt import Attempt, Branch, flush_all
from .context import CURRENT, LOCAL, current_attempt, reject_in_local

__all__ = ["CURRENT", "LOCAL", "Attempt", "Branch", "current_attempt", "flush_all", "reject_in_local"]
