"""Registered transactions, with the runner in the place of Seata's clients."""
