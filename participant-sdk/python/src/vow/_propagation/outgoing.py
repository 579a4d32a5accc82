"""The requests of an HTTP client in a transaction: participating hosts, shared calls and deadlines."""

from __future__ import annotations

import asyncio
import re
import threading
import weakref
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, MutableMapping
from contextlib import AbstractAsyncContextManager, AbstractContextManager, contextmanager, nullcontext
from typing import Any, Generic, Literal, TypeVar
from urllib.parse import urlsplit

from .._errors import fail, misuse
from .._names import SEATA_HEADERS
from .._threads import log
from .._transaction.attempt import CURRENT, Attempt
from .._transaction.call import Call
from .._transaction.context import defer_late_work
from .._uses import CallMode

C = TypeVar("C")  # a connection pool of the HTTP library
TransportMode = Literal["supports", "mandatory"]
_HOST = re.compile(r"(\*\.)?(\[[0-9a-f:.]+\]|[\w.-]+)(?::([0-9]{1,5}))?")
_unchecked_origins: set[str] = set()  # for which a warning has been logged


class Hosts:
    """A list of patterns: HOST, HOST:PORT, or either with the prefix `*.` for all subdomains."""

    def __init__(self, patterns: Iterable[str]) -> None:
        if isinstance(patterns, str):
            raise misuse(f"the hosts {patterns!r} are a string", "pass a list")

        self._patterns: list[tuple[bool, str, int | None]] = []
        for pattern in patterns:
            match = _HOST.fullmatch(pattern.lower())
            if not match:
                raise misuse(f"invalid host {pattern!r}", "write it as HOST, HOST:PORT or *.DOMAIN, without a scheme")
            self._patterns.append((bool(match[1]), match[2].strip("[]"), int(match[3]) if match[3] else None))

    def match(self, host: str, port: int) -> bool:
        for is_domain, name, listed_port in self._patterns:
            has_name = host.endswith(f".{name}") if is_domain else host == name
            if has_name and listed_port in (None, port):
                return True
        return False


class Outgoing:
    """One request in a transaction. Its transport waits for its turn, and then calls begin() and complete()."""

    _call: Call

    def __init__(self, attempt: Attempt, target: str, origin: str, mode: CallMode, is_seata: bool) -> None:
        self.attempt = attempt
        self.origin = origin
        self.is_shared = mode == "shared"
        self._target = target
        self._mode = mode
        self._is_seata = is_seata

    def thread_turn(self) -> AbstractContextManager[object]:
        return self.attempt.calls.thread_turn if self.is_shared else nullcontext()

    def task_turn(self) -> AbstractAsyncContextManager[object]:
        return self.attempt.calls.task_turn if self.is_shared else nullcontext()

    def begin(self, headers: MutableMapping[str, Any]) -> None:
        """Begins the call, and adds its headers to those of the request, whose names ignore case."""
        self._call = self.attempt.call(self._target, seata=self._is_seata, mode=self._mode)
        for name in (*SEATA_HEADERS, "vow-forwarded"):  # a proxy may have copied them from its own request
            headers.pop(name, None)

        # The application's own trace context takes precedence.
        headers["cache-control"] = "no-cache, no-store"
        for name, value in self._call.headers.items():
            if name != "traceparent" or name not in headers:
                headers[name] = value

    def limit(self, timeout: float | None) -> float:
        """Returns a timeout that does not outlast the transaction."""
        left = max(self.attempt.time_left, 0.001)
        return min(timeout or left, left)

    def until_deadline(self, chunks: Iterable[bytes]) -> Iterator[bytes]:
        """Yields the chunks of a response until the deadline. A library's timeout limits only each single read."""
        for chunk in chunks:
            if self.attempt.time_left <= 0:
                raise TimeoutError("the response is incomplete at the deadline of the transaction")
            yield chunk

    @contextmanager
    def sending(self, network_error: type[Exception]) -> Iterator[None]:
        """Turns the library's error for a missing response into VOW-5021."""
        try:
            yield
        except (network_error, TimeoutError, asyncio.TimeoutError) as cause:
            error = fail("service_unreachable", self._call.target, 1, repr(cause))
            self.attempt.fail(error)
            raise error from cause

    def complete(self, status: int, headers: Mapping[str, str], body: bytes) -> None:
        self._call.complete(headers, status, body)

        if self._call.is_unchecked and self._mode == "single" and self.origin not in _unchecked_origins:
            _unchecked_origins.add(self.origin)
            log.warning("%s has an SDK before 0.3.0, so a second call to it may miss earlier writes", self.origin)


class Caller:
    """The settings of a transport."""

    def __init__(
        self,
        hosts: Iterable[str],
        shared_hosts: Iterable[str],
        separate_hosts: Iterable[str],
        seata_hosts: Iterable[str],
        mode: TransportMode,
    ) -> None:
        if mode not in ("supports", "mandatory"):
            raise misuse(f"invalid mode {mode!r} of a transport", "use 'supports' or 'mandatory'")

        self._hosts = Hosts(hosts)
        self._call_modes: dict[CallMode, Hosts] = {"shared": Hosts(shared_hosts), "separate": Hosts(separate_hosts)}
        self._seata_hosts = Hosts(seata_hosts)
        self._mode = mode

    def begin(self, method: str, url: object) -> Outgoing | None:
        """Returns None for a request outside a transaction, which the transport sends unchanged."""
        defer_late_work("an HTTP client")
        attempt = CURRENT.get()
        if attempt is None and self._mode == "supports":
            return None

        parts = urlsplit(str(url))
        host = parts.hostname or ""
        port = parts.port or (443 if parts.scheme == "https" else 80)
        origin = f"{host}:{port}"
        if attempt is None:
            raise fail("transaction_required", f"the call to {origin}")

        attempt.check_active("an HTTP client")
        own_mode = next((mode for mode, hosts in self._call_modes.items() if hosts.match(host, port)), None)
        is_seata = self._seata_hosts.match(host, port)
        if not (own_mode or is_seata or self._hosts.match(host, port)):
            attempt.reject(fail("host_not_listed", origin))

        return Outgoing(attempt, f"{method} {origin}{parts.path}", origin, own_mode or attempt.uses.mode, is_seata)


class DedicatedPools(Generic[C]):
    """Lends each transaction a connection pool of its own, for its shared calls to one host. Thread-safe.

    Those calls run in sequence, so the pool opens only one connection. They therefore reach one worker of a prefork
    server, which no other worker could forward them to.
    """

    def __init__(self) -> None:
        self._mutex = threading.Lock()  # guards the members below
        self._idle: defaultdict[str, list[C]] = defaultdict(list)
        self._lent: weakref.WeakKeyDictionary[Attempt, dict[str, C]] = weakref.WeakKeyDictionary()

    def select(self, request: Outgoing, common: C, create: Callable[[], C]) -> C:
        if not request.is_shared:
            return common

        attempt, origin = request.attempt, request.origin
        with self._mutex:
            lent = self._lent.setdefault(attempt, {})
            if origin not in lent:
                idle = self._idle[origin]
                lent[origin] = pool = idle.pop() if idle else create()
                attempt.hooks.cleanups.append(lambda: self._give_back(origin, pool))
            return lent[origin]

    def _give_back(self, origin: str, pool: C) -> None:
        with self._mutex:
            self._idle[origin].append(pool)

    def take_idle(self) -> list[C]:
        """Removes and returns the pools that no transaction uses, for the caller to close."""
        with self._mutex:
            pools = [pool for idle in self._idle.values() for pool in idle]
            self._idle.clear()
            return pools
