"""Passes a request to the instance that has its shared branch, when a load balancer has chosen another one."""

from __future__ import annotations

import contextlib
import http.client
import ipaddress
import os
import re
import socket
import ssl
import time
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple
from urllib.parse import quote, urlsplit

from .._errors import misuse
from .._runtime.holders import Instance

Headers = list[tuple[str, str]]
_INSTANCE_URL = re.compile(r"https?://(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]{1,200})(:[0-9]{1,5})?")
_HOP_BY_HOP = {
    *("connection", "keep-alive", "proxy-authenticate", "proxy-authorization", "proxy-connection"),
    *("te", "trailer", "transfer-encoding", "upgrade"),
    *("content-length", "expect"),  # these describe the transfer of a body that is now buffered
}
_READ_BYTES = 65536


def configured_url() -> str:
    url = os.environ.get("VOW_INSTANCE_URL", "").strip().removesuffix("/")
    if url and not _INSTANCE_URL.fullmatch(url):
        raise misuse(f"invalid VOW_INSTANCE_URL {url!r}", "write it as http://HOST:PORT or https://HOST:PORT")
    return url


def end_to_end(headers: Headers) -> Headers:
    listed = ",".join(value for name, value in headers if name.lower() == "connection")
    omitted = _HOP_BY_HOP | {name.strip().lower() for name in listed.split(",")}
    return [(name, value) for name, value in headers if name.lower() not in omitted]


class Arrival(NamedTuple):
    """A request as it has reached the server."""

    target: str  # the path and the query
    headers: Headers
    is_tls: bool
    local_address: Any  # the host and port of the socket, if the server reveals them

    @staticmethod
    def of(native: Mapping[str, Any]) -> Arrival:
        """Takes an ASGI scope or a WSGI environ."""
        return _asgi_arrival(native) if native.get("type") == "http" else _wsgi_arrival(native)

    @property
    def host(self) -> str:
        return next((value for name, value in self.headers if name.lower() == "host"), "").lower()

    def instance(self, url: str) -> Instance:
        """Returns the identity of this process. The URL is discovered unless one is configured."""
        return Instance(os.environ.get("VOW_SERVICE") or self.host, url or self._discover_url())

    def _discover_url(self) -> str:
        try:
            address = ipaddress.ip_address(self.local_address[0])
        except (TypeError, ValueError, IndexError):  # the server hides its socket, or has a Unix socket
            return ""

        address = getattr(address, "ipv4_mapped", None) or address
        if address.is_unspecified or getattr(address, "scope_id", None):
            return ""
        host = f"[{address}]" if address.version == 6 else str(address)
        return f"{'https' if self.is_tls else 'http'}://{host}:{self.local_address[1]}"


def _asgi_arrival(scope: Mapping[str, Any]) -> Arrival:
    # The other instance's server adds the root path again.
    path = (scope.get("raw_path") or b"").decode("latin-1").partition("?")[0] or quote(scope["path"])
    if (root := scope.get("root_path")) and path.startswith(f"{root}/"):
        path = path.removeprefix(root)

    query = scope.get("query_string", b"")  # a string from Django's test client
    target = _with_query(path, query.decode("latin-1") if isinstance(query, bytes) else query)
    headers = [(name.decode("latin-1"), value.decode("latin-1")) for name, value in scope["headers"]]
    return Arrival(target, headers, scope.get("scheme") == "https", scope.get("server"))


def _wsgi_arrival(environ: Mapping[str, Any]) -> Arrival:
    path = quote(environ.get("SCRIPT_NAME", "") + environ.get("PATH_INFO", ""), encoding="latin-1", errors="replace")
    target = environ.get("RAW_URI") or environ.get("REQUEST_URI") or _with_query(path, environ.get("QUERY_STRING", ""))

    names = [key for key in environ if key.startswith("HTTP_") or key == "CONTENT_TYPE"]
    headers = {key.removeprefix("HTTP_").lower().replace("_", "-"): environ[key] for key in names}

    # SERVER_NAME will not do, because some servers take it from the header Host.
    connection = environ.get("gunicorn.socket") or environ.get("werkzeug.socket")
    if connection is None:
        return Arrival(target, list(headers.items()), environ.get("wsgi.url_scheme") == "https", None)
    return Arrival(target, list(headers.items()), isinstance(connection, ssl.SSLSocket), connection.getsockname())


def _with_query(path: str, query: str) -> str:
    return f"{path}?{query}" if query else path


@contextlib.contextmanager
def forward(
    url: str, method: str, arrival: Arrival, body: bytes, deadline: float
) -> Iterator[tuple[int, Headers, Iterator[bytes]]]:
    """Sends the request once, and yields the status, headers and body of the response. Raises OSError or HTTPException.

    The address comes from `url` alone, whatever the request's target is.
    """
    with contextlib.closing(http.client.HTTPConnection("unused")) as connection:
        connection.sock = channel = _connect(url, arrival, deadline)
        connection.putrequest(method, arrival.target, skip_host=True, skip_accept_encoding=True)
        for name, value in (*end_to_end(arrival.headers), ("vow-forwarded", "1"), ("content-length", str(len(body)))):
            connection.putheader(name, value)
        connection.endheaders(body)

        def read_chunks() -> Iterator[bytes]:
            while not response.isclosed() and response.length != 0:
                channel.settimeout(_time_left(deadline))
                if not (chunk := response.read1(_READ_BYTES)):
                    break
                yield chunk
            if response.length:
                raise http.client.IncompleteRead(b"", response.length)

        with connection.getresponse() as response:
            yield response.status, end_to_end(response.getheaders()), read_chunks()


def _connect(url: str, arrival: Arrival, deadline: float) -> socket.socket:
    parts = urlsplit(url)
    is_tls = parts.scheme == "https"
    channel = socket.create_connection((parts.hostname, parts.port or (443 if is_tls else 80)), _time_left(deadline))
    channel.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    if not is_tls:
        return channel

    # A discovered address is in no certificate. The instances have one for the name by which callers know the service.
    name = parts.hostname if configured_url() else urlsplit(f"//{arrival.host}").hostname
    return ssl.create_default_context().wrap_socket(channel, server_hostname=name)


def _time_left(deadline: float) -> float:
    if (left := deadline - time.monotonic()) <= 0:
        raise TimeoutError("the transaction's deadline has passed")
    return left
