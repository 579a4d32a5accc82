"""The link class of each driver that an adapter can name."""

from __future__ import annotations

import importlib
from typing import Any

from .._errors import misuse
from .link import Link

# The module and the class of each driver. A module is imported only when its driver is used.
_DRIVERS = {
    "psycopg": ("psycopg", "PsycopgLink"),
    "psycopg_async": ("psycopg", "AsyncPsycopgLink"),
    "psycopg2": ("psycopg2", "Psycopg2Link"),
    "asyncpg": ("asyncpg", "AsyncpgLink"),
    "pymysql": ("pymysql", "PyMySQLLink"),
    "mysqldb": ("mysqldb", "MySQLdbLink"),
    "aiomysql": ("aiomysql", "AiomysqlLink"),
}


def link_type(driver: str) -> type[Link[Any]]:
    """Returns the class for a driver. Raises Misuse for one whose socket and notices the SDK cannot watch."""
    if driver not in _DRIVERS:
        remedy = (
            "use psycopg, psycopg2 or asyncpg for PostgreSQL, and PyMySQL, mysqlclient or aiomysql for MySQL; "
            "or declare the database exempt, if it may commit outside transactions"
        )
        raise misuse(f"cannot enlist a database with the driver '{driver}'", remedy)

    module, name = _DRIVERS[driver]
    found: type[Link[Any]] = getattr(importlib.import_module(f".{module}", __package__), name)
    return found
