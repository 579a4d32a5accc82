"""A session of the library Requests that passes the current transaction to the called service."""

from __future__ import annotations

import copy
from collections.abc import Iterable, Iterator
from typing import Any

import requests
from requests.adapters import BaseAdapter, HTTPAdapter, Retry

from ._propagation.outgoing import Caller, DedicatedPools, Outgoing, TransportMode

__all__ = ["Session"]


class Session(requests.Session):
    """Passes the current transaction to the listed hosts, and rejects requests to other hosts in it.

    In a transaction, a failed request raises vow.ServiceError, unless vow.expect() lists its status. Outside one, the
    session changes nothing, or fails in the mode "mandatory". `shared_hosts` and `separate_hosts` have that call mode
    in every transaction. `seata_hosts` run Seata's client, and need a registered transaction, in which an adapter's
    `max_retries` does not apply.

    Example::

        session = vow.requests.Session(["payments"])
        with client.transaction():
            session.post("http://payments/charges", json={"item": "lamp"})
    """

    def __init__(
        self,
        hosts: Iterable[str] = (),
        *,
        shared_hosts: Iterable[str] = (),
        separate_hosts: Iterable[str] = (),
        seata_hosts: Iterable[str] = (),
        mode: TransportMode = "supports",
    ) -> None:
        super().__init__()
        self._caller = Caller(hosts, shared_hosts, separate_hosts, seata_hosts, mode)
        self._dedicated = DedicatedPools[BaseAdapter]()

    def get_adapter(self, url: str) -> BaseAdapter:
        # Wrap the adapter here, so that one that the application mounts cannot bypass the transaction.
        return _Adapter(super().get_adapter(url), self._caller, self._dedicated)

    def close(self) -> None:
        super().close()
        for adapter in self._dedicated.take_idle():
            adapter.close()


class _Adapter(BaseAdapter):
    def __init__(self, adapter: BaseAdapter, caller: Caller, dedicated: DedicatedPools[BaseAdapter]) -> None:
        self._adapter = adapter
        self._caller = caller
        self._dedicated = dedicated

    def send(self, request: requests.PreparedRequest, *args: Any, **options: Any) -> requests.Response:
        outgoing = self._caller.begin(request.method or "", request.url)
        if outgoing is None:
            return self._adapter.send(request, *args, **options)

        # A copy of an HTTPAdapter has the same settings, and new connections.
        adapter = self._dedicated.select(outgoing, self._adapter, lambda: copy.copy(self._adapter))

        # A registered transaction could commit both executions of a repeated request.
        if outgoing.attempt.is_registered and isinstance(adapter, HTTPAdapter):
            adapter = _without_retries(adapter)

        request = request.copy()
        with outgoing.thread_turn():
            outgoing.begin(request.headers)
            options["timeout"] = _limit(options.get("timeout"), outgoing)

            with outgoing.sending(requests.RequestException):
                response = adapter.send(request, **options)
                _limit_body(response.raw, outgoing)
                with response:
                    body = response.content

            outgoing.complete(response.status_code, response.headers, body)
        return response

    def close(self) -> None:
        self._adapter.close()


def _limit(timeout: Any, outgoing: Outgoing) -> object:
    """Limits a timeout in any of the library's forms: a number or None, a pair of those, or urllib3's Timeout."""
    if isinstance(timeout, tuple):
        return tuple(outgoing.limit(part) for part in timeout)
    if hasattr(timeout, "clone"):
        timeout = timeout.clone()
        timeout.total = outgoing.limit(timeout.total)
        return timeout
    return outgoing.limit(timeout)


def _without_retries(adapter: HTTPAdapter) -> HTTPAdapter:
    """Returns an adapter that uses the same connections, which copy.copy() would replace."""
    single = object.__new__(type(adapter))
    single.__dict__.update(adapter.__dict__)
    single.max_retries = Retry(0, read=False)
    return single


def _limit_body(raw: Any, outgoing: Outgoing) -> None:
    """Makes the body of urllib3's response fail at the deadline. Its own stream() blocks until a chunk is full."""

    def stream(size: int, decode_content: bool) -> Iterator[bytes]:
        return outgoing.until_deadline(iter(lambda: raw.read1(size, decode_content) or b"", b""))

    if hasattr(raw, "stream") and hasattr(raw, "read1"):  # since urllib3 2.2
        raw.stream = stream
