"""ASGI middleware for FastAPI, Starlette and other frameworks. Django has its own, in vow.django.middleware."""

from __future__ import annotations

from http import HTTPStatus

from ._errors import Error
from ._propagation.headers import asgi_has_context, asgi_headers, without_compression
from ._propagation.lifespan import Application, Message, Receive, Send, serve_lifespan
from ._propagation.middleware import Exchange, Middleware, Response
from ._propagation.routes import Request
from ._propagation.starlette import RouteTable, Task, deferring_background_tasks, watch_endpoints
from ._transaction.context import current_attempt, forget_ended_attempt
from ._transaction.participant import Participant

__all__ = ["VowMiddleware"]


class VowMiddleware(Middleware[Application]):
    """Runs each request in its caller's transaction, or in a new one if its mode is "required".

    `trusted` returns True for the requests that may carry a transaction. `mode` and `options` are the defaults for
    vow.route(). In a transaction, a response of up to `max_body` bytes is buffered until the vote or the commit, and
    background tasks run only after the commit. The middleware also starts and closes the client with the server.

    Example::

        trusted = vow.trust_header("X-Service-Token", os.environ["SERVICE_TOKEN"])
        app.add_middleware(vow.asgi.VowMiddleware, client=client, trusted=trusted)
    """

    _routes: RouteTable | None = None

    async def __call__(self, scope: Message, receive: Receive, send: Send) -> None:
        if scope["type"] == "lifespan":
            return await serve_lifespan(self._service.client, self.app, scope, receive, send)

        forget_ended_attempt()
        has_context = asgi_has_context(scope)
        if scope["type"] != "http":
            # A WebSocket cannot join, and must not run outside a transaction that it carries.
            return await (send({"type": "websocket.close"}) if has_context else self.app(scope, receive, send))

        # The application may add its routes after the middleware, but not after its first request.
        self._routes = self._routes or RouteTable.of(self.app, scope)
        route = self._routes.find(scope)
        if not self._service.needs_exchange(has_context, route):
            return await self.app(scope, receive, send)

        watch_endpoints()
        without_compression(scope)
        exchange = Exchange(self._service, _request(scope), route, scope)
        return await _Handler(self.app, exchange, scope, receive).serve(send)


class _Handler:
    """Runs the attempts of one request."""

    def __init__(self, app: Application, exchange: Exchange, scope: Message, receive: Receive) -> None:
        self._app = app
        self._exchange = exchange
        self._scope = scope
        self._receive = receive
        self._received: list[Message] = []  # for each attempt
        self._committed_tasks: list[Task] = []

    async def serve(self, send: Send) -> None:
        try:
            self._exchange.admit()
            body = await self._read_body() if self._exchange.needs_body else b""
        except Error as error:
            response = self._exchange.failure(error)
        else:
            response = await self._exchange.run_async(self._attempt, body)

        # An error of the SDK or a forwarded response has no messages of the application.
        messages: list[Message] = response.native or [
            {"type": "http.response.start", "status": int(response.status)},
            {"type": "http.response.body", "body": b"".join(response.chunks)},
        ]
        headers = [(name.lower().encode("latin-1"), value.encode("latin-1")) for name, value in response.headers]
        messages[0] = {**messages[0], "headers": headers}
        for message in messages:
            await send(message)

        await _run_all(self._committed_tasks)

    async def _read_body(self) -> bytes:
        body = self._exchange.new_body()
        message: Message = {"more_body": True}
        while message.get("more_body"):
            message = await self._receive()
            body.append(message.get("body", b""))

        # Keep one message, because a client can make each of them as small as a byte.
        content = b"".join(body.chunks)
        self._received = [{**message, "body": content}]
        return content

    async def _attempt(self) -> Response:
        """Runs the application to its end, and returns its response."""
        unread = list(self._received)
        sent: list[Message] = []
        body = self._exchange.new_body()
        is_disconnected = False

        async def receive() -> Message:
            nonlocal is_disconnected
            message = unread.pop() if unread else await self._receive()
            is_disconnected |= message["type"] == "http.disconnect"
            return message

        async def send(message: Message) -> None:
            body.append(message.get("body", b""))
            if sent or message["type"] == "http.response.start":
                sent.append(message)

        # The router changes the scope, so a retry needs the original. Outer middleware may want to see the changes.
        scope = dict(self._scope) if self._exchange.needs_body else self._scope
        with deferring_background_tasks() as tasks:
            await self._app(scope, receive, send)
        if tasks:
            self._run_after_commit(tasks)

        # After a disconnect, Starlette stops a streaming body without an error, so part of the work may be missing.
        if not sent or is_disconnected:
            return Response(HTTPStatus.INTERNAL_SERVER_ERROR)
        headers = [(name.decode("latin-1"), value.decode("latin-1")) for name, value in sent[0].get("headers", ())]
        return Response(sent[0]["status"], headers, body.chunks, sent)

    def _run_after_commit(self, tasks: list[Task]) -> None:
        attempt = current_attempt()
        if isinstance(attempt, Participant):
            attempt.after_commit(lambda: _run_all(tasks))
        else:
            # The callbacks of an initiator precede its response, which the tasks must not delay.
            attempt.after_commit(lambda: self._committed_tasks.extend(tasks))


async def _run_all(tasks: list[Task]) -> None:
    for task in tasks:
        await task()


def _request(scope: Message) -> Request:
    peer, _ = scope.get("client") or ("", 0)
    return Request(scope["method"], scope["path"], asgi_headers(scope), peer, scope)
