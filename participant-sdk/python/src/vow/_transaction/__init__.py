"""Transactions: their context, their attempts, and the blocks that begin and end them."""

from .attempt import Attempt, Branch
from .context import (
    CURRENT,
    LOCAL,
    SNAPSHOT,
    current_attempt,
    essential,
    prevent_commit,
    reject_in_local,
    reject_in_snapshot,
    without_transaction,
)

__all__ = [
    "CURRENT",
    "LOCAL",
    "SNAPSHOT",
    "Attempt",
    "Branch",
    "current_attempt",
    "essential",
    "prevent_commit",
    "reject_in_local",
    "reject_in_snapshot",
    "without_transaction",
]
