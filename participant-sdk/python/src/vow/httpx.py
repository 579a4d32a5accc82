"""httpx transports that pass the current transaction to the called service."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

import httpx

from ._errors import fail
from ._transaction import CURRENT
from ._transaction.call import Call
from ._transaction.interface import Transaction

__all__ = ["AsyncTransport", "Transport"]


def _target(request: httpx.Request) -> str:
    return f"{request.method} {request.url.netloc.decode()}{request.url.path}"


@contextlib.contextmanager
def _calling(transaction: Transaction, request: httpx.Request) -> Iterator[tuple[Call, httpx.Request]]:
    """Yields a copy of the request, which has the transaction's headers and does not outlast its deadline."""
    call = transaction.call(_target(request))
    headers = request.headers.copy()
    for name, value in call.headers.items():
        if name != "traceparent" or name not in headers:
            headers[name] = value

    left = max(transaction.time_left, 0.001)
    timeouts = {name: min(value or left, left) for name, value in request.extensions.get("timeout", {}).items()}
    extensions = {**request.extensions, "timeout": timeouts}
    outgoing = httpx.Request(request.method, request.url, headers=headers, stream=request.stream, extensions=extensions)

    try:
        yield call, outgoing
    except httpx.TransportError as error:
        raise fail("service_unreachable", _target(request), 1, repr(error)) from error


def _complete(call: Call, request: httpx.Request, response: httpx.Response) -> httpx.Response:
    call.complete(response.headers, response.status_code, response.content)
    return response


class Transport(httpx.BaseTransport):
    """In a transaction, raises vow.ServiceError for a status other than 2xx. Outside, changes nothing.

    Use it only for services that take part in transactions. `transport` sends the requests.
    """

    def __init__(self, transport: httpx.BaseTransport | None = None) -> None:
        self._transport = transport or httpx.HTTPTransport()

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        if (transaction := CURRENT.get()) is None:
            return self._transport.handle_request(request)
        with _calling(transaction, request) as (call, outgoing):
            response = self._transport.handle_request(outgoing)
            response.read()
        return _complete(call, request, response)

    def close(self) -> None:
        self._transport.close()


class AsyncTransport(httpx.AsyncBaseTransport):
    """The same as Transport, for httpx.AsyncClient."""

    def __init__(self, transport: httpx.AsyncBaseTransport | None = None) -> None:
        self._transport = transport or httpx.AsyncHTTPTransport()

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        if (transaction := CURRENT.get()) is None:
            return await self._transport.handle_async_request(request)
        with _calling(transaction, request) as (call, outgoing):
            response = await self._transport.handle_async_request(outgoing)
            await response.aread()
        return _complete(call, request, response)

    async def aclose(self) -> None:
        await self._transport.aclose()
