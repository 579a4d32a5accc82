"""A minimal HTTP client for the coordinator. http.client would cost more CPU time than the rest of a commit."""

from __future__ import annotations

import contextlib
import json
import re
import socket
import ssl
import threading
import time
from collections import deque
from typing import Any, NamedTuple

from ._errors import misuse
from ._names import to_json

_ENDPOINT = re.compile(r"(?:(https?|vow)://)?(\[[0-9A-Fa-f:.]+\]|[\w.-]+)(?::([0-9]{1,5}))?(?(1)/?)", re.ASCII)
_CONTENT_LENGTH = re.compile(rb"\r\ncontent-length: *([0-9]+)", re.IGNORECASE)
_HTTP_PORT = 7480
_THRIFT_PORT = 7400
_RECEIVE_BYTES = 65536
_MAX_HEAD_BYTES = 65536
_MAX_IDLE_CONNECTIONS = 64
_MAX_IDLE_SECONDS = 20
_MAX_CONNECTING = 2
REJECTIONS = {"invalid", "not_found", "conflict", "wrong_cluster"}  # a retry cannot succeed
_ERROR_CODES = {"not_leader", "not_ready", "overloaded", "no_session", *REJECTIONS}


def parse_endpoints(text: str) -> list[str]:
    """Returns HOST:PORT of each HTTP address in the list, and skips the Thrift addresses."""
    if "=" in text or ";" in text:
        remedy = "list only the nodes of the home cluster, without a name"
        raise misuse(f"the endpoints {text!r} name clusters, but this SDK supports only one", remedy)

    endpoints = []
    for element in text.split(","):
        match = _ENDPOINT.fullmatch(element.strip())
        port = int(match[3] or _HTTP_PORT) if match else 0
        if not match or not 0 < port < 65536:
            raise misuse(f"invalid endpoint {element!r}", "write it as HOST, HOST:PORT or https://HOST:PORT")

        scheme, host = match[1], match[2]
        is_thrift = scheme == "vow" or (not scheme and port == _THRIFT_PORT)
        if not is_thrift:
            endpoints.append(f"{host}:{port}")
    return endpoints


class Reply(NamedTuple):
    """The result of one request.

    `code` is "ok", an error code of the API, "denied" for both kinds of denial, "lost" if no valid response arrived,
    or "unsent".
    """

    code: str
    body: dict[str, Any]

    @property
    def message(self) -> str:
        return str(self.body.get("message") or self.code)


class Channel:
    """Keep-alive connections to one node. Thread-safe."""

    def __init__(self, endpoint: str, tls: ssl.SSLContext | None, token: str | None) -> None:
        self.endpoint = endpoint
        self._tls = tls
        self._headers = f"Host: {endpoint}\r\nContent-Type: application/json\r\n"
        if token:
            self._headers += f"Authorization: Bearer {token}\r\n"
        self._idle: deque[tuple[socket.socket, float]] = deque()
        self._poll: socket.socket | None = None
        self._closed = False

        self._connecting = 0
        self._changed = threading.Condition()  # a connection is idle, or `_connecting` has decreased

    def request(
        self, method: str, path: str, body: object, timeout: float, *, header: str = "", is_poll: bool = False
    ) -> Reply:
        """Sends one request. `body` is None, JSON as bytes, or a value to serialize.

        A network error is returned and not raised: as "unsent" if the request had no effect, and as "lost" if it may
        have had one. `is_poll` lets close() interrupt the request.
        """
        content = _encode(body)
        head = f"{method} {path} HTTP/1.1\r\n{self._headers}{header}Content-Length: {len(content)}\r\n\r\n"

        try:
            connection = self._connection(timeout)
        except (OSError, ValueError) as error:
            return Reply("unsent", {"message": f"{self.endpoint}: {error}"})

        is_reusable = False
        try:
            # Publish the socket before checking _closed. close() does the reverse, so either it shuts this
            # socket down, or this thread sees _closed. Otherwise the poll could block after close().
            if is_poll:
                self._poll = connection
                if self._closed:
                    raise ConnectionAbortedError("the session was replaced")

            connection.sendall(head.encode() + content)
            reply, keep_alive = _read_reply(connection)
            if is_poll:
                self._poll = None

            is_reusable = keep_alive and not self._closed and len(self._idle) < _MAX_IDLE_CONNECTIONS
            return reply
        except (OSError, ValueError) as error:
            return Reply("lost", {"message": f"{self.endpoint}: {error}"})
        finally:
            if is_reusable:
                self._release(connection)
            else:
                connection.close()

    def close(self) -> None:
        """Interrupts the poll and closes the idle connections. Other requests continue."""
        self._closed = True
        if poll := self._poll:
            with contextlib.suppress(OSError):
                socket.socket.shutdown(poll, socket.SHUT_RDWR)  # SSLSocket.shutdown is not thread-safe

        with contextlib.suppress(IndexError):
            while True:
                self._idle.pop()[0].close()

    def _connection(self, timeout: float) -> socket.socket:
        """Returns an idle connection, or opens one."""
        connection = self._take_idle() or self._wait_or_connect(timeout)
        if connection.gettimeout() != timeout:
            connection.settimeout(timeout)
        return connection

    def _take_idle(self) -> socket.socket | None:
        with contextlib.suppress(IndexError):
            while True:
                connection, last_used = self._idle.pop()
                if time.monotonic() - last_used < _MAX_IDLE_SECONDS:
                    return connection
                connection.close()
        return None

    def _release(self, connection: socket.socket) -> None:
        self._idle.append((connection, time.monotonic()))

        # Threads wait only while others connect.
        if self._connecting:
            with self._changed:
                self._changed.notify()

    def _wait_or_connect(self, timeout: float) -> socket.socket:
        """Opens a connection, unless one becomes idle while other threads are connecting.

        After a leader change, all threads of all processes would connect concurrently. Without a limit, their TLS
        handshakes would time out in the node's queue, which replaces the sessions and starts the same burst again.
        """
        deadline = time.monotonic() + timeout
        with self._changed:
            while self._connecting >= _MAX_CONNECTING:
                if connection := self._take_idle():
                    return connection
                if not self._changed.wait(deadline - time.monotonic()):
                    raise TimeoutError("timed out waiting for a connection")
            self._connecting += 1

        try:
            return self._take_idle() or self._connect(max(deadline - time.monotonic(), 0.001))
        finally:
            with self._changed:
                self._connecting -= 1
                self._changed.notify_all()

    def _connect(self, timeout: float) -> socket.socket:
        host, _, port = self.endpoint.rpartition(":")
        host = host.strip("[]")
        connection = socket.create_connection((host, int(port)), timeout)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return self._tls.wrap_socket(connection, server_hostname=host) if self._tls else connection


def _encode(body: object) -> bytes:
    if body is None:
        return b""
    return body if isinstance(body, bytes) else to_json(body)


def _receive(connection: socket.socket) -> bytes:
    if not (data := connection.recv(_RECEIVE_BYTES)):
        raise ConnectionResetError("the connection was closed")
    return data


def _read_reply(connection: socket.socket) -> tuple[Reply, bool]:
    """Returns the reply, and whether the connection stays open."""
    head, content = _read_message(connection)

    status = head[9:12]  # follows "HTTP/1.1 "
    if status == b"408":  # says nothing about the request's content
        raise TimeoutError("the node did not receive the request in time")

    body = json.loads(content.decode(errors="replace"))
    succeeded = status == b"200"
    if not isinstance(body, dict) or not (succeeded or isinstance(body.get("code"), str)):
        raise ValueError(f"unexpected response {head[:40]!r}")

    code = "ok" if succeeded else _error_code(body["code"])
    keep_alive = b"\r\nconnection: close" not in head.lower()
    return Reply(code, body), keep_alive


def _read_message(connection: socket.socket) -> tuple[bytes, bytes]:
    """Returns the head and the content of a response."""
    data = _receive(connection)
    while b"\r\n\r\n" not in data and len(data) < _MAX_HEAD_BYTES:
        data += _receive(connection)
    head, _, content = data.partition(b"\r\n\r\n")

    length = _CONTENT_LENGTH.search(head)
    if not length:
        raise ValueError(f"unexpected response {head[:40]!r}")
    while len(content) < int(length[1]):
        content += _receive(connection)
    return head, content


def _error_code(code: str) -> str:
    """Returns the code of a Reply for an error code of the API."""
    if code in _ERROR_CODES:
        return code
    return "denied" if code in ("unauthenticated", "forbidden") else "unknown"
