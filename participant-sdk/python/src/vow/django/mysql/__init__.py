"""The database backend for MySQL."""
