"""Transactions across Java, C++, Go and Python."""
