"""PostgreSQL for applications that use psycopg 3 directly."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any, Literal

import psycopg
from psycopg.conninfo import conninfo_to_dict

from ._client import Client
from ._database import DriverDatabase
from ._drivers.link import READER_OPTIONS, REQUEST_TIMEOUT, LinkOptions
from ._drivers.psycopg import PsycopgLink
from ._resource.connector import Connector
from ._snapshot.reader import DriverReader, Names

__all__ = ["Postgres", "Reader"]

Connection = psycopg.Connection[Any]
Isolation = Literal["read committed", "repeatable read", "serializable"]
_ADDRESS_OPTIONS = ("host", "hostaddr", "port", "dbname")


def _connect(conninfo: str | Callable[[], str], options: dict[str, Any], link_options: LinkOptions) -> PsycopgLink:
    text = conninfo if isinstance(conninfo, str) else conninfo()
    try:
        defaults = {} if "connect_timeout" in conninfo_to_dict(text) else {"connect_timeout": REQUEST_TIMEOUT}
        connection = psycopg.connect(text, **{**defaults, **options, "autocommit": True})
    except psycopg.Error as error:
        raise PsycopgLink.connect_error(error) from error
    return PsycopgLink(connection, link_options)


class Postgres(DriverDatabase[Connection]):
    """A PostgreSQL database with a pool of connections, which are opened on demand.

    `conninfo` is a connection string, or a function that returns one for each new connection. Further keyword
    arguments are passed to psycopg.connect(). Durations are seconds.

    Behind a pooler, set `phase_two_connect` to the connection string of the server, or of a separate pool, with the
    same database and role. Phase two and recovery use it, with the keyword arguments that are no part of an address.

    Example::

        orders = vow.postgres.Postgres(client, "orders", "host=db dbname=orders", max_connections=8)
    """

    def __init__(
        self,
        client: Client,
        name: str,
        conninfo: str | Callable[[], str] = "",
        *,
        max_connections: int = 16,
        pool_timeout: float = 5,
        lock_timeout: float = 2,
        retention: float = 3600,
        isolation: Isolation | None = None,
        allow_non_durable: bool = False,
        phase_two_connect: str | Callable[[], str] | None = None,
        **options: Any,
    ) -> None:
        link_options = LinkOptions(lock_timeout, isolation, allow_non_durable)
        connect = functools.partial(_connect, conninfo, options, link_options)

        separate: Callable[[], PsycopgLink] | None = None
        if phase_two_connect:
            shared = {key: value for key, value in options.items() if key not in _ADDRESS_OPTIONS}
            separate = functools.partial(_connect, phase_two_connect, shared, link_options)

        connector = Connector(name, PsycopgLink, connect, max_connections, pool_timeout, separate)
        super().__init__(client, connector, retention)


class Reader(DriverReader[Connection]):
    """A PostgreSQL database for Client.snapshot(), which opens one connection to it.

    `names` are all resource names under which services write to the database. The other arguments are as for Postgres.
    """

    def __init__(self, names: Names, conninfo: str | Callable[[], str] = "", **options: Any) -> None:
        # Prepare no statements, which would outlive the connection behind a pooler.
        options = {"prepare_threshold": None, **options}
        super().__init__(names, functools.partial(_connect, conninfo, options, READER_OPTIONS))
