"""httpx2 transports that pass the current transaction to the called service."""

import httpx2

from ._propagation.transports import BaseAsyncTransport, BaseTransport, LimitedStream

__all__ = ["AsyncTransport", "Transport"]


class _Stream(LimitedStream, httpx2.SyncByteStream):
    pass


class Transport(BaseTransport[httpx2.BaseTransport], httpx2.BaseTransport):
    """The same as vow.httpx.Transport, for httpx2.Client."""

    _library = httpx2
    _stream_type = _Stream


class AsyncTransport(BaseAsyncTransport[httpx2.AsyncBaseTransport], httpx2.AsyncBaseTransport):
    """The same as Transport, for httpx2.AsyncClient."""

    _library = httpx2
