"""Clients that contend for named locks, and the check of their history."""
