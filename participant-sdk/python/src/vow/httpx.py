"""httpx transports that pass the current transaction to the called service."""

import httpx

from ._propagation.transports import BaseAsyncTransport, BaseTransport, LimitedStream

__all__ = ["AsyncTransport", "Transport"]


class _Stream(LimitedStream, httpx.SyncByteStream):
    pass


class Transport(BaseTransport[httpx.BaseTransport], httpx.BaseTransport):
    """Passes the current transaction to the listed hosts, and rejects requests to other hosts in it.

    In a transaction, a failed request raises vow.ServiceError, unless vow.expect() lists its status. Outside one, the
    transport changes nothing, or fails in the mode "mandatory". `shared_hosts` and `separate_hosts` have that call mode
    in every transaction. `seata_hosts` run Seata's client, and need a registered transaction.

    `factory` creates the transports that send the requests, for example with TLS settings. They must not repeat a
    request that they have sent, because a registered transaction could commit both executions.

    Example::

        payments = httpx.Client(base_url="http://payments", transport=vow.httpx.Transport(["payments"]))
    """

    _library = httpx
    _stream_type = _Stream


class AsyncTransport(BaseAsyncTransport[httpx.AsyncBaseTransport], httpx.AsyncBaseTransport):
    """The same as Transport, for httpx.AsyncClient."""

    _library = httpx
