"""PostgreSQL for applications that use psycopg 3 directly."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Literal

import psycopg
from psycopg.conninfo import conninfo_to_dict

from ._client import Client
from ._database import DriverDatabase
from ._drivers.link import REQUEST_TIMEOUT, LinkOptions
from ._drivers.psycopg import PsycopgLink
from ._resource import Resource

__all__ = ["Postgres"]

Connection = psycopg.Connection[Any]
Isolation = Literal["read committed", "repeatable read", "serializable"]


class Postgres(DriverDatabase[Connection]):
    """A PostgreSQL database with a pool of connections, which are opened on demand.

    `conninfo` is a connection string, or a function that returns one for each new connection. Further keyword
    arguments are passed to psycopg.connect(). Durations are seconds.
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
        isolation: Isolation | None = None,
        allow_non_durable: bool = False,
        **options: Any,
    ) -> None:
        link_options = LinkOptions(lock_timeout, isolation, allow_non_durable)

        def connect() -> PsycopgLink:
            text = conninfo if isinstance(conninfo, str) else conninfo()
            try:
                defaults = {} if "connect_timeout" in conninfo_to_dict(text) else {"connect_timeout": REQUEST_TIMEOUT}
                connection = psycopg.connect(text, **{**defaults, **options, "autocommit": True})
            except psycopg.Error as error:
                raise PsycopgLink.connect_error(error) from error
            return PsycopgLink(connection, link_options)

        super().__init__(Resource(client, name, PsycopgLink, connect, max_connections, pool_timeout))
