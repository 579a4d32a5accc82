"""httpx transports that pass the current transaction to the called service."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import threading
from collections.abc import Callable, Iterable, Iterator
from typing import cast

import httpx

from ._propagation.outgoing import Caller, Outgoing, StickyPools, TransportMode
from ._threads import new_lock

__all__ = ["AsyncTransport", "Transport"]

_TIMEOUTS = ("connect", "read", "write", "pool")


def _in_transaction(request: httpx.Request, outgoing: Outgoing) -> httpx.Request:
    """Returns a copy of the request, which has the transaction's headers and does not outlast its deadline."""
    headers = request.headers.copy()
    headers.update(outgoing.headers(headers))

    given = request.extensions.get("timeout", {})
    timeouts = {name: outgoing.limit(given.get(name)) for name in _TIMEOUTS}
    extensions = {**request.extensions, "timeout": timeouts}
    return httpx.Request(request.method, request.url, headers=headers, stream=request.stream, extensions=extensions)


class _LimitedStream(httpx.SyncByteStream):
    """The body of a response, which fails at the transaction's deadline."""

    def __init__(self, stream: httpx.SyncByteStream, outgoing: Outgoing) -> None:
        self._stream = stream
        self._outgoing = outgoing

    def __iter__(self) -> Iterator[bytes]:
        return self._outgoing.until_deadline(self._stream)

    def close(self) -> None:
        self._stream.close()


class Transport(httpx.BaseTransport):
    """Passes the current transaction to the listed hosts, and rejects requests to other hosts in it.

    In a transaction, a status other than 2xx raises vow.ServiceError, unless vow.expect() lists it. Outside one, the
    transport changes nothing, or fails in the mode "mandatory". All calls of a transaction to a sticky host use one
    connection. `seata_hosts` run Seata's client, and need a registered transaction.

    `factory` creates the transports that send the requests, for example with TLS settings. They must not repeat a
    request that they have sent, because a registered transaction could commit both executions.
    """

    def __init__(
        self,
        hosts: Iterable[str] = (),
        *,
        sticky_hosts: Iterable[str] = (),
        seata_hosts: Iterable[str] = (),
        mode: TransportMode = "supports",
        factory: Callable[[], httpx.BaseTransport] | None = None,
    ) -> None:
        self._caller = Caller(hosts, sticky_hosts, seata_hosts, mode)
        self._factory = factory or functools.partial(httpx.HTTPTransport, verify=httpx.create_ssl_context())
        self._transport = self._factory()
        self._sticky = StickyPools[httpx.BaseTransport, threading.Lock](new_lock)

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        outgoing = self._caller.begin(request.method, request.url)
        if outgoing is None:
            return self._transport.handle_request(request)

        transport, lock = self._sticky.select(outgoing, self._transport, self._factory)
        with lock, outgoing.sending(httpx.TransportError):
            response = transport.handle_request(_in_transaction(request, outgoing))
            response.stream = _LimitedStream(cast(httpx.SyncByteStream, response.stream), outgoing)
            with contextlib.closing(response):
                response.read()

        outgoing.complete(response.status_code, response.headers, response.content)
        return response

    def close(self) -> None:
        for transport in (self._transport, *self._sticky.take_idle()):
            transport.close()


class AsyncTransport(httpx.AsyncBaseTransport):
    """The same as Transport, for httpx.AsyncClient."""

    def __init__(
        self,
        hosts: Iterable[str] = (),
        *,
        sticky_hosts: Iterable[str] = (),
        seata_hosts: Iterable[str] = (),
        mode: TransportMode = "supports",
        factory: Callable[[], httpx.AsyncBaseTransport] | None = None,
    ) -> None:
        self._caller = Caller(hosts, sticky_hosts, seata_hosts, mode)
        self._factory = factory or functools.partial(httpx.AsyncHTTPTransport, verify=httpx.create_ssl_context())
        self._transport = self._factory()
        self._sticky = StickyPools[httpx.AsyncBaseTransport, asyncio.Lock](asyncio.Lock)

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        outgoing = self._caller.begin(request.method, request.url)
        if outgoing is None:
            return await self._transport.handle_async_request(request)

        async def exchange(transport: httpx.AsyncBaseTransport) -> httpx.Response:
            response = await transport.handle_async_request(_in_transaction(request, outgoing))
            async with contextlib.aclosing(response):
                await response.aread()
            return response

        transport, lock = self._sticky.select(outgoing, self._transport, self._factory)
        async with lock:
            with outgoing.sending(httpx.TransportError):
                response = await asyncio.wait_for(exchange(transport), outgoing.limit(None))

        outgoing.complete(response.status_code, response.headers, response.content)
        return response

    async def aclose(self) -> None:
        for transport in (self._transport, *self._sticky.take_idle()):
            await transport.aclose()
