"""WSGI middleware for Flask and other frameworks. Django has its own, in vow.django.middleware."""

from __future__ import annotations

import functools
import io
import math
from collections.abc import Callable, Iterable
from http import HTTPStatus
from http.client import responses as phrases
from typing import Any

from ._errors import Error
from ._propagation.failures import watch_exception_handler
from ._propagation.headers import without_compression, wsgi_has_context
from ._propagation.middleware import Exchange, Middleware, Response
from ._propagation.routes import Request, Route, declared_route, find_in_wrapped, is_any_declared, lacks_wrapper

__all__ = ["VowMiddleware"]

Environ = dict[str, Any]
Application = Callable[[Environ, Callable[..., Any]], Iterable[bytes]]
_READ_BYTES = 65536


class VowMiddleware(Middleware[Application]):
    """Runs each request in its caller's transaction, or in a new one if its mode is "required".

    `trusted` returns True for the requests that may carry a transaction. `mode` and `options` are the defaults for
    vow.route(). In a transaction, a response of up to `max_body` bytes is buffered until the vote or the commit.

    Example::

        trusted = vow.trust_header("X-Service-Token", os.environ["SERVICE_TOKEN"])
        app.wsgi_app = vow.wsgi.VowMiddleware(app.wsgi_app, client, trusted=trusted)
    """

    def __call__(self, environ: Environ, start_response: Callable[..., Any]) -> Iterable[bytes]:
        route = self._find_route(environ)
        if not self._service.needs_exchange(wsgi_has_context(environ), route):
            return self.app(environ, start_response)

        if flask := find_in_wrapped(self.app, "handle_user_exception"):
            watch_exception_handler(flask, "handle_user_exception")
        without_compression(environ)

        response = self._respond(Exchange(self._service, _request(environ), route, environ), environ)
        status = response.native or f"{response.status} {phrases.get(response.status, 'Unknown')}"
        start_response(status, response.headers)
        return response.chunks

    @functools.cached_property
    def _has_view_without_wrapper(self) -> bool:
        # Flask may add its views after the middleware, but not after its first request.
        flask = find_in_wrapped(self.app, "view_functions")
        return flask is not None and any(lacks_wrapper(view) for view in flask.view_functions.values())

    def _find_route(self, environ: Environ) -> Route | None:
        """Returns the route of a Flask view."""
        has_routes = is_any_declared() or self._has_view_without_wrapper
        flask = find_in_wrapped(self.app, "view_functions") if has_routes else None
        if flask is None:
            return None

        try:
            endpoint, _ = flask.create_url_adapter(flask.request_class(environ, populate_request=False)).match()
        except Exception:  # Flask responds to the same error, such as NotFound
            return None
        return declared_route(flask.view_functions.get(endpoint), environ["REQUEST_METHOD"])

    def _respond(self, exchange: Exchange, environ: Environ) -> Response:
        try:
            exchange.admit()
            body = _read_body(exchange, environ) if exchange.needs_body else b""
        except Error as error:
            return exchange.failure(error)

        # Each attempt needs its own copy of a buffered request, because the application consumes and changes it.
        def attempt() -> Response:
            copy = {**environ, "wsgi.input": io.BytesIO(body)} if exchange.needs_body else environ
            return self._buffer(exchange, copy)

        return exchange.run(attempt, body)

    def _buffer(self, exchange: Exchange, environ: Environ) -> Response:
        """Runs the application to its end, and returns its response."""
        response = Response(HTTPStatus.INTERNAL_SERVER_ERROR)
        body = exchange.new_body()

        def start_response(status: str, headers: list[tuple[str, str]], exc_info: object = None) -> object:
            body.chunks.clear()  # a second start replaces the response with an error page
            response.status = int(status[:3])
            response.headers = headers
            response.native = status
            return body.append

        result = self.app(environ, start_response)
        try:
            for chunk in result:
                body.append(chunk)
        finally:
            if hasattr(result, "close"):
                result.close()

        response.chunks = body.chunks
        return response


def _request(environ: Environ) -> Request:
    headers = {key[5:].lower().replace("_", "-"): value for key, value in environ.items() if key.startswith("HTTP_")}
    path = environ.get("PATH_INFO", "")
    return Request(environ["REQUEST_METHOD"], path, headers, environ.get("REMOTE_ADDR", ""), environ)


def _read_body(exchange: Exchange, environ: Environ) -> bytes:
    # Without a length, reading to the end is safe only if the server says so.
    left = math.inf if environ.get("wsgi.input_terminated") else int(environ.get("CONTENT_LENGTH") or 0)
    body = exchange.new_body()
    while left > 0 and (chunk := environ["wsgi.input"].read(min(left, _READ_BYTES))):
        body.append(chunk)
        left -= len(chunk)
    return b"".join(body.chunks)
