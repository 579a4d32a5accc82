"""WSGI middleware for Flask, Django and other frameworks."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

from ._client import Client
from ._errors import Error
from ._transaction.scope import observe_frameworks, problem_response, response_error

__all__ = ["VowMiddleware"]

Application = Callable[[dict[str, Any], Callable[..., Any]], Iterable[bytes]]
_HEADERS = {"HTTP_VOW_CONTEXT": "vow-context", "HTTP_TX_XID": "tx_xid", "HTTP_TRACEPARENT": "traceparent"}


class VowMiddleware:
    """Runs each request that carries a transaction in that transaction, and passes on the others unchanged.

    The response is buffered until the work is prepared and has voted. A status other than 2xx rolls the work back.
    """

    def __init__(self, app: Application, client: Client) -> None:
        self.app = app
        self.client = client
        observe_frameworks()

    def __call__(self, environ: dict[str, Any], start_response: Callable[..., Any]) -> Iterable[bytes]:
        headers = {name: environ[key] for key, name in _HEADERS.items() if key in environ}
        if "vow-context" not in headers and "tx_xid" not in headers:
            return self.app(environ, start_response)

        call = self.client.serve(f"{environ['REQUEST_METHOD']} {environ.get('PATH_INFO', '')}", headers)
        try:
            with call as transaction:
                status, response_headers, chunks = self._buffer(environ)
                relayed = [value for name, value in response_headers if name.lower() == "vow-branches"]
                call.end(response_error(call.transaction, int(status[:3]), relayed))
        except Error as error:
            code, response_headers, body = problem_response(error)
            start_response(f"{code.value} {code.phrase}", response_headers)
            return [body]

        # This service's header includes the relayed branches.
        kept = [header for header in response_headers if header[0].lower() != "vow-branches"]
        start_response(status, [*kept, *transaction.response_headers.items()])
        return chunks

    def _buffer(self, environ: dict[str, Any]) -> tuple[str, list[tuple[str, str]], list[bytes]]:
        """Runs the application, and returns the status, headers and body of its response."""
        started: list[tuple[str, list[tuple[str, str]]]] = []
        chunks: list[bytes] = []

        def start_response(status: str, headers: list[tuple[str, str]], exc_info: object = None) -> object:
            started.append((status, headers))
            chunks.clear()
            return chunks.append

        body = self.app(environ, start_response)
        try:
            chunks.extend(body)
        finally:
            if hasattr(body, "close"):
                body.close()

        # A later start replaces the response with an error page.
        status, headers = started[-1]
        return status, headers, chunks
