"""The transports for httpx and httpx2, which have the same interface but reject each other's objects."""

from __future__ import annotations

import asyncio
import contextlib
import functools
from collections.abc import Callable, Iterable, Iterator
from typing import Any, ClassVar, Generic, TypeVar

from .._errors import misuse
from .._transaction.context import defer_late_task, essential
from .outgoing import Caller, DedicatedPools, Outgoing, TransportMode

T = TypeVar("T")  # the library's base class of transports
_TIMEOUTS = ("connect", "read", "write", "pool")


def _check_library(library: Any, request: object) -> None:
    if not isinstance(request, library.Request):
        other = type(request).__module__.partition(".")[0]
        message = f"cannot use a transport of vow.{library.__name__} in a client of {other}"
        with essential():
            raise misuse(message, f"import the transport from vow.{other}")


def _in_transaction(request: Any, outgoing: Outgoing) -> Any:
    """Begins the call. Returns a copy of the request, which has its headers and does not outlast the deadline."""
    headers = request.headers.copy()
    outgoing.begin(headers)

    given = request.extensions.get("timeout", {})
    timeouts = {name: outgoing.limit(given.get(name)) for name in _TIMEOUTS}
    extensions = {**request.extensions, "timeout": timeouts}
    return type(request)(request.method, request.url, headers=headers, stream=request.stream, extensions=extensions)


class LimitedStream:
    """The body of a response, which fails at the transaction's deadline."""

    def __init__(self, stream: Any, outgoing: Outgoing) -> None:
        self._stream = stream
        self._outgoing = outgoing

    def __iter__(self) -> Iterator[bytes]:
        return self._outgoing.until_deadline(self._stream)

    def close(self) -> None:
        self._stream.close()


class _Transport(Generic[T]):
    _library: Any
    _default_transport: ClassVar[str]  # the name of a class in the library

    def __init__(
        self,
        hosts: Iterable[str] = (),
        *,
        shared_hosts: Iterable[str] = (),
        separate_hosts: Iterable[str] = (),
        seata_hosts: Iterable[str] = (),
        mode: TransportMode = "supports",
        factory: Callable[[], T] | None = None,
    ) -> None:
        default = getattr(self._library, self._default_transport)
        self._caller = Caller(hosts, shared_hosts, separate_hosts, seata_hosts, mode)
        self._factory = factory or functools.partial(default, verify=self._library.create_ssl_context())
        self._transport: Any = self._factory()
        self._dedicated = DedicatedPools[Any]()


class BaseTransport(_Transport[T]):
    """The implementation of vow.httpx.Transport and vow.httpx2.Transport."""

    _default_transport = "HTTPTransport"
    _stream_type: ClassVar[type[LimitedStream]]

    def handle_request(self, request: Any) -> Any:
        _check_library(self._library, request)
        outgoing = self._caller.begin(request.method, request.url)
        if outgoing is None:
            return self._transport.handle_request(request)

        transport = self._dedicated.select(outgoing, self._transport, self._factory)
        with outgoing.thread_turn():
            request = _in_transaction(request, outgoing)
            with outgoing.sending(self._library.TransportError):
                response = transport.handle_request(request)
                response.stream = self._stream_type(response.stream, outgoing)
                with contextlib.closing(response):
                    response.read()

            outgoing.complete(response.status_code, response.headers, response.content)
        return response

    def close(self) -> None:
        for transport in (self._transport, *self._dedicated.take_idle()):
            transport.close()


class BaseAsyncTransport(_Transport[T]):
    """The same as BaseTransport, for an asynchronous client."""

    _default_transport = "AsyncHTTPTransport"

    async def handle_async_request(self, request: Any) -> Any:
        _check_library(self._library, request)
        await defer_late_task("an HTTP client")
        outgoing = self._caller.begin(request.method, request.url)
        if outgoing is None:
            return await self._transport.handle_async_request(request)

        async def exchange(transport: Any, request: Any) -> Any:
            response = await transport.handle_async_request(request)
            async with contextlib.aclosing(response):
                await response.aread()
            return response

        transport = self._dedicated.select(outgoing, self._transport, self._factory)
        async with outgoing.task_turn():
            request = _in_transaction(request, outgoing)
            with outgoing.sending(self._library.TransportError):
                response = await asyncio.wait_for(exchange(transport, request), outgoing.limit(None))

            outgoing.complete(response.status_code, response.headers, response.content)
        return response

    async def aclose(self) -> None:
        for transport in (self._transport, *self._dedicated.take_idle()):
            await transport.aclose()
