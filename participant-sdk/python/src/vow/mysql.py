"""MySQL and MariaDB for applications that use PyMySQL directly. xa needs MySQL 8.0.29 or later."""

from __future__ import annotations

import functools
from collections.abc import Callable, Collection
from typing import TYPE_CHECKING, Any, ClassVar
from urllib.parse import unquote, urlsplit

import pymysql

from ._client import Client
from ._database import DriverDatabase
from ._drivers.link import READER_OPTIONS, REQUEST_TIMEOUT, LinkOptions
from ._drivers.pymysql import PyMySQLLink
from ._errors import misuse
from ._resource.connector import Connector
from ._snapshot.reader import DriverReader, Names

__all__ = ["MySQL", "Reader"]

if TYPE_CHECKING:
    Connection = pymysql.Connection[Any]
else:
    Connection = pymysql.Connection

_ADDRESS_OPTIONS = ("host", "port", "unix_socket")


class _Connection(Connection):
    """A connection that shares PyMySQL's default TLS context, which verifies nothing and never changes.

    PyMySQL would load the system's certificates for each attempt to connect, which takes 50 ms and 1 MB.
    """

    _default_context: ClassVar[object] = None

    def _create_ssl_ctx(self, settings: object) -> object:
        create = super()._create_ssl_ctx  # type: ignore[misc]
        if settings:
            return create(settings)
        if _Connection._default_context is None:
            _Connection._default_context = create(settings)
        return _Connection._default_context


def _arguments(name: Names, url: str, options: dict[str, Any]) -> dict[str, Any]:
    """Returns the arguments of pymysql.connect()."""
    parts = urlsplit(url)
    texts = {"user": parts.username, "password": parts.password, "database": parts.path[1:]}
    address = {"host": parts.hostname, "port": parts.port or 3306}
    options = {**address, **{key: unquote(text) for key, text in texts.items() if text}, **options}
    if parts.query or not options.get("database"):
        remedy = "use mysql://USER:PASSWORD@HOST:PORT/DATABASE, and pass other options as keyword arguments"
        raise misuse(f"the URL of {name} has a query or no database", remedy)
    return {**options, "autocommit": True}


def _connect(options: dict[str, Any], link_options: LinkOptions) -> PyMySQLLink:
    # PyMySQL's connect_timeout does not cover the handshake, for which a frozen server would keep it waiting.
    timeout = options.get("connect_timeout", REQUEST_TIMEOUT)
    try:
        connection = _Connection(**{**options, "connect_timeout": timeout, "read_timeout": timeout})
    except pymysql.MySQLError as error:
        raise PyMySQLLink.connect_error(error) from error

    connection._read_timeout = options.get("read_timeout")  # type: ignore[attr-defined]
    return PyMySQLLink(connection, link_options)


class MySQL(DriverDatabase[Connection]):
    """A MySQL or MariaDB database with a pool of connections, which are opened on demand.

    `url` is mysql://USER:PASSWORD@HOST:PORT/DATABASE. Further keyword arguments are passed to pymysql.connect(), and
    override the URL. `ignored_findings` lists error codes of settings to accept. Durations are seconds.

    Behind a proxy, set `phase_two_connect` to the URL of the server. Phase two and recovery use it, with the keyword
    arguments that are no part of an address.

    Example::

        stock = vow.mysql.MySQL(client, "stock", "mysql://shop@db/stock", password=os.environ["DB_PASSWORD"])
    """

    def __init__(
        self,
        client: Client,
        name: str,
        url: str = "",
        *,
        max_connections: int = 16,
        pool_timeout: float = 5,
        lock_timeout: float = 2,
        retention: float = 3600,
        ignored_findings: Collection[str] = (),
        phase_two_connect: str | None = None,
        **options: Any,
    ) -> None:
        link_options = LinkOptions(lock_timeout, ignored_findings=ignored_findings)
        connect = functools.partial(_connect, _arguments(name, url, options), link_options)

        separate: Callable[[], PyMySQLLink] | None = None
        if phase_two_connect:
            shared = {key: value for key, value in options.items() if key not in _ADDRESS_OPTIONS}
            separate = functools.partial(_connect, _arguments(name, phase_two_connect, shared), link_options)

        connector = Connector(name, PyMySQLLink, connect, max_connections, pool_timeout, separate)
        super().__init__(client, connector, retention)


class Reader(DriverReader[Connection]):
    """A MySQL or MariaDB database for Client.snapshot(), which opens one connection to it.

    `names` are all resource names under which services write to the database. The other arguments are as for MySQL.
    """

    def __init__(self, names: Names, url: str = "", **options: Any) -> None:
        super().__init__(names, functools.partial(_connect, _arguments(names, url, options), READER_OPTIONS))
