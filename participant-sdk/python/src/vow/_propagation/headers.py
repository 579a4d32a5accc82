"""The headers that carry a transaction, as ASGI and WSGI servers present them."""

from __future__ import annotations

from collections.abc import Mapping, MutableMapping
from typing import Any

from .._names import SEATA_HEADERS
from .._threads import log

_NAMES = ("vow-context", *SEATA_HEADERS)
_ASGI_NAMES = {name.encode() for name in _NAMES}
_DROPPING_SERVERS = ("gunicorn", "waitress", "Werkzeug", "WSGIServer")  # the last is Django's runserver
_JAVA_AGENTS = ("Java", "okhttp", "ReactorNetty")
_may_drop_seata_header = True  # false after the warning, or once a Seata caller's header has arrived


def carries_context(headers: Mapping[str, str]) -> bool:
    """Returns true if headers with names in lowercase carry a transaction. An empty header counts as absent."""
    return any(headers.get(name) for name in _NAMES)


def without_compression(scope_or_environ: MutableMapping[str, Any]) -> None:
    """Keeps inner middleware from compressing the response, whose body may report a failure."""
    scope_or_environ.pop("HTTP_ACCEPT_ENCODING", None)
    if scope_or_environ.get("type") == "http":
        headers = scope_or_environ["headers"]
        scope_or_environ["headers"] = [(name, value) for name, value in headers if name.lower() != b"accept-encoding"]


def asgi_has_context(scope: Mapping[str, Any]) -> bool:
    return any(value and name.lower() in _ASGI_NAMES for name, value in scope["headers"])


def asgi_headers(scope: Mapping[str, Any]) -> dict[str, str]:
    """Returns the headers with names in lowercase."""
    headers: dict[str, str] = {}
    for raw_name, raw_value in scope["headers"]:
        name = raw_name.decode("latin-1").lower()
        value = raw_value.decode("latin-1")

        # Join a repeated context as WSGI does, so that none is ignored.
        if name in (*_NAMES, "vow-calls", "vow-resources") and name in headers:
            value = ",".join(filter(None, (headers[name], value)))
        headers[name] = value
    return headers


def wsgi_has_context(environ: Mapping[str, Any]) -> bool:
    """Returns true if the request carries a transaction. Warns once if the server may have dropped TX_XID."""
    global _may_drop_seata_header
    if environ.get("HTTP_VOW_CONTEXT"):
        return True
    if environ.get("HTTP_TX_XID"):
        _may_drop_seata_header = False
        return True

    # A dropped header leaves no trace, so the request cannot be rejected: its caller may have no transaction.
    if _may_drop_seata_header and _is_from_java_through_dropping_server(environ):
        _may_drop_seata_header = False
        log.warning(
            "a Java client has sent a request without a transaction; if it uses Seata, %s may have dropped the header "
            "TX_XID because of its underscore, and the request commits alone; make the client send TX-XID, or see "
            "'Servers that drop TX_XID' in docs/develop/python/seata.md",
            environ["SERVER_SOFTWARE"],
        )
    return False


def _is_from_java_through_dropping_server(environ: Mapping[str, Any]) -> bool:
    if not environ.get("SERVER_SOFTWARE", "").startswith(_DROPPING_SERVERS):
        return False
    user_agent = environ.get("HTTP_USER_AGENT", "")
    return any(agent in user_agent for agent in _JAVA_AGENTS)
