"""Transactions: their context, their attempts, and the blocks that begin and end them."""

from .attempt import Attempt, Branch
from .context import CURRENT, LOCAL, current_attempt, essential, prevent_commit, reject_in_local, without_transaction

__all__ = [
    "CURRENT",
    "LOCAL",
    "Attempt",
    "Branch",
    "current_attempt",
    "essential",
    "prevent_commit",
    "reject_in_local",
    "without_transaction",
]
