"""The ASGI lifespan, which starts and closes the client in each worker."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, MutableMapping
from typing import Any

from .._client import Client

Message = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[Message]]
Send = Callable[[Message], Awaitable[None]]
Application = Callable[[Message, Receive, Send], Awaitable[None]]


async def serve_lifespan(client: Client, app: Application, scope: Message, receive: Receive, send: Send) -> None:
    """Serves steps from the end of the application's startup until its shutdown, because they use its resources."""
    supports_lifespan = False

    async def receive_and_close() -> Message:
        nonlocal supports_lifespan
        supports_lifespan = True
        message = await receive()
        if message["type"] == "lifespan.shutdown":
            await client.aclose()
        return message

    async def start_and_send(message: Message) -> None:
        if message["type"] == "lifespan.startup.complete":
            client.loop.of_server = asyncio.get_running_loop()
            client.start()
        await send(message)

    try:
        await app(scope, receive_and_close, start_and_send)
    except Exception:
        if supports_lifespan:
            raise

    # Respond for an application that rejects the protocol, as Django does.
    if not supports_lifespan:
        for phase in ("startup", "shutdown"):
            await receive_and_close()
            await start_and_send({"type": f"lifespan.{phase}.complete"})
