"""Runs one scripted attack against the leader."""
import asyncio
import collections
import contextlib
import http.client
import inspect
import socket
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from chaos.amplify.connections import ThriftConnection, outcome_of

SOCKET_TIMEOUT_SECONDS = 2
# An attack that has not had its expected outcome by then no longer does what its name says.
MAX_OVERTIME_SECONDS = 15


@dataclass
class Attack:
    name: str
    run: Callable  # takes a Target, and is repeated; it gets a thread unless it is a coroutine function
    expected: str  # an outcome that it must count
    copies: int = 1
    max_p99_ms: int = 100  # of the bystander


class Target:
    def __init__(self, interface, ports, tls):
        """`tls` has the context of each identity, or is empty if the node has no TLS."""
        self.interface, self.ports, self._tls = interface, ports, tls
        self.calls = interface.calls
        self.outcomes = collections.Counter()
        self.is_over = threading.Event()

    async def run(self, attack, seconds):
        """Runs the attack for at least this time, and until it has had its expected outcome."""
        with ThreadPoolExecutor(attack.copies) as threads:
            if inspect.iscoroutinefunction(attack.run):
                copies = [asyncio.create_task(self._repeat(attack.run)) for _ in range(attack.copies)]
            else:
                copies = [asyncio.wrap_future(threads.submit(self._repeat_blocking, attack.run))
                          for _ in range(attack.copies)]

            await asyncio.sleep(seconds)
            deadline = time.monotonic() + MAX_OVERTIME_SECONDS
            while not self.outcomes[attack.expected] and time.monotonic() < deadline:
                await asyncio.sleep(0.05)

            self.is_over.set()
            await asyncio.gather(*copies)
        assert self.outcomes[attack.expected], f"no outcome '{attack.expected}' in {dict(self.outcomes)}"

    def count(self, *responses):
        self.outcomes.update(map(outcome_of, responses))

    def open_socket(self, listener, identity=None):
        """Returns a blocking socket. It starts TLS only with an identity, and only if the node has TLS."""
        connection = socket.create_connection(("127.0.0.1", self.ports[listener]), SOCKET_TIMEOUT_SECONDS)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls := self._tls.get(identity):
            return tls.wrap_socket(connection, server_hostname="127.0.0.1")
        return connection

    @contextlib.asynccontextmanager
    async def connect(self, principal="service"):
        connection = await ThriftConnection.open(self.interface, self.ports, self._tls.get(principal))
        async with contextlib.aclosing(connection):
            yield connection

    async def _repeat(self, run):
        while not self.is_over.is_set():
            with self.counting_errors():
                await run(self)

    def _repeat_blocking(self, run):
        while not self.is_over.is_set():
            with self.counting_errors():
                run(self)

    @contextlib.contextmanager
    def counting_errors(self):
        """Counts an error of a connection as the outcome `rejected`, and suppresses it."""
        try:
            yield
        except (OSError, http.client.HTTPException):
            self.outcomes["rejected"] += 1
