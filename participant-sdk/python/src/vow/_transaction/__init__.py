"""Transactions: their context, their attempts, and the blocks that begin and end them."""
