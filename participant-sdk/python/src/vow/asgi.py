"""ASGI middleware for FastAPI, Starlette, Django and other frameworks on asyncio."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, MutableMapping
from typing import Any

from ._client import Client
from ._errors import Error
from ._lifespan import serve_lifespan
from ._transaction import CURRENT
from ._transaction.scope import ErrorResponse, observe_frameworks, problem_response, response_error

__all__ = ["VowMiddleware"]

Message = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[Message]]
Send = Callable[[Message], Awaitable[None]]
_HEADERS = (b"vow-context", b"tx_xid", b"traceparent")


def _vow_headers(scope: Message) -> dict[str, str]:
    """Returns the headers of an HTTP request that concern its transaction."""
    received = scope["headers"] if scope["type"] == "http" else ()
    return {name.lower().decode(): value.decode("latin-1") for name, value in received if name.lower() in _HEADERS}


def _encode(headers: Iterable[tuple[str, str]]) -> list[tuple[bytes, bytes]]:
    return [(name.encode(), value.encode()) for name, value in headers]


async def _send_problem(send: Send, error: Error) -> None:
    status, headers, body = problem_response(error)
    await send({"type": "http.response.start", "status": status.value, "headers": _encode(headers)})
    await send({"type": "http.response.body", "body": body})


class VowMiddleware:
    """Runs each request that carries a transaction in that transaction, and passes on the others unchanged.

    A 2xx response starts only after the work is prepared and has voted. Any other status rolls the work back.
    """

    def __init__(self, app: Callable[[Message, Receive, Send], Awaitable[None]], client: Client) -> None:
        self.app = app
        self.client = client
        observe_frameworks()

    async def __call__(self, scope: Message, receive: Receive, send: Send) -> None:
        if scope["type"] == "lifespan":
            return await serve_lifespan(self.client, self.app, scope, receive, send)

        headers = _vow_headers(scope)
        if "vow-context" not in headers and "tx_xid" not in headers:
            # Uvicorn can start a request in the context of an earlier one on the same connection.
            token = CURRENT.set(None)
            try:
                return await self.app(scope, receive, send)
            finally:
                CURRENT.reset(token)

        call = self.client.serve(f"{scope['method']} {scope['path']}", headers)
        started = False
        replaced = False  # the application's response, by an error

        async def send_after_vote(message: Message) -> None:
            nonlocal started, replaced
            if message["type"] == "http.response.start" and not started:
                started = True
                given = list(message.get("headers", ()))
                relayed = [value.decode("latin-1") for name, value in given if name.lower() == b"vow-branches"]
                try:
                    await call.end_async(response_error(call.transaction, message["status"], relayed))
                except Error as raised:
                    replaced = True
                    await _send_problem(send, raised)

                # This service's header includes the relayed branches.
                added = _encode(call.transaction.response_headers.items())
                kept = [header for header in given if header[0].lower() != b"vow-branches"]
                message = {**message, "headers": kept + added}

            if not replaced:
                await send(message)

        try:
            async with call:
                await self.app(scope, receive, send_after_vote)
                if not started:
                    await call.end_async(ErrorResponse())
        except Error as error:
            if started:
                raise
            await _send_problem(send, error)
