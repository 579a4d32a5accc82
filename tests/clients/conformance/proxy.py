"""TCP proxies that inject a fault at a chosen message, so that the SDKs need no test hooks.

The proxies parse no protocol. They search the bytes of each read, because a small message arrives in one read.
"""
import contextlib
import itertools
import re
import socket
import threading
import time
from dataclasses import dataclass


@dataclass(frozen=True)
class Message:
    """Regular expressions that identify a request of one channel, such as `coordinator`, `database` or `caller`."""

    channel: str
    request: bytes
    response: bytes = b""  # needed only if a connection has several requests in flight
    preceded_by: bytes = b""  # an earlier request on the same connection


def coordinator_call(method, path, verb=b"POST"):
    """Matches a call in Thrift's binary protocol, whose response repeats the method, or in HTTP."""
    thrift = rb"\x80\x01\x00[\x01\x02]\x00\x00\x00." + method
    return Message("coordinator", thrift + b"|^" + verb + rb" /v1/\S*" + path + b" ", thrift + b"|^HTTP/")


def contains(pattern, data):
    return re.search(pattern, data, re.IGNORECASE | re.DOTALL)


class Trap:
    """Calls `action` once, `before` the server receives a request or `after` it has responded.

    The receiver gets the message only if the action returns true. Otherwise the connection is closed.
    """

    def __init__(self, moment, message, action):
        self._moment, self._message, self._action = moment, message, action
        self._armed, self._awaiting_response = set(), set()
        self._once = threading.Lock()
        self.done = threading.Event()

    def passes_request(self, channel, connection, data):
        if channel != self._message.channel:
            return True
        if contains(self._message.preceded_by, data):
            self._armed.add(connection)
        if connection not in self._armed or not contains(self._message.request, data):
            return True
        if self._moment == "before":
            return self._fire()
        self._awaiting_response.add(connection)
        return True

    def passes_response(self, connection, data):
        return connection not in self._awaiting_response or not contains(self._message.response, data) or self._fire()

    def _fire(self):
        if not self._once.acquire(blocking=False):
            return True
        passes = self._action()
        self.done.set()
        return passes

    def wait(self):
        assert self.done.wait(30), f"the program never reached the point {self._moment} {self._message}"


def shut_down(*sockets):
    for end in sockets:
        with contextlib.suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)


class Network:
    """The proxies of one program."""

    def __init__(self):
        self.trap = None
        self.filter = None  # maps (channel, connection, data, is_request) to the data that is passed on
        self.request_rewrites = {}
        self.accept_seconds = 0  # for each connection to the coordinator, which waits for the earlier ones
        self.received = bytearray()  # all data from the coordinator
        self._addresses = {}
        self._listeners = []
        self._connections = {}
        self._is_partitioned = False

    def proxy(self, channel, port):
        """Starts a proxy for a loopback port, and returns the proxy's port."""
        own_port = self._listen("127.0.0.1", channel, [port])
        if channel == "coordinator":
            # A node names the leader in its responses. The lengths in a message stay valid.
            assert len(str(port)) == len(str(own_port))
            self._addresses[b"127.0.0.1:%d" % port] = b"127.0.0.1:%d" % own_port
        return own_port

    def balancer(self, host, ports):
        """Starts a proxy that passes each connection to the next of these ports, and returns the proxy's port."""
        return self._listen(host, "caller", ports)

    def partition(self):
        """Cuts the program off from the coordinator."""
        self._is_partitioned = True
        self.disconnect("coordinator")

    def disconnect(self, channel):
        """Closes the existing connections of a channel."""
        shut_down(*(client for client, name in self._connections.copy().items() if name == channel))

    def heal(self):
        self.trap, self.request_rewrites, self._is_partitioned = None, {}, False
        self.filter = None
        self.accept_seconds = 0

    def close(self):
        shut_down(*self._listeners, *self._connections.copy())

    def _listen(self, host, channel, ports):
        listener = socket.create_server((host, 0))
        self._listeners.append(listener)
        threading.Thread(target=self._accept, args=(listener, channel, ports), daemon=True).start()
        return listener.getsockname()[1]

    def _accept(self, listener, channel, ports):
        with listener, contextlib.suppress(OSError):
            for port in itertools.cycle(ports):
                client, _ = listener.accept()
                if channel == "coordinator":
                    time.sleep(self.accept_seconds)
                threading.Thread(target=self._serve, args=(client, channel, port), daemon=True).start()

    def _serve(self, client, channel, port):
        self._connections[client] = channel
        with client, contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)) as server:
            responses = threading.Thread(target=self._copy, args=(server, client, channel, False), daemon=True)
            responses.start()
            self._copy(client, server, channel, True)
            responses.join()
        del self._connections[client]

    def _copy(self, source, target, channel, is_request):
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                if transform := self.filter:
                    data = transform(channel, source if is_request else target, data, is_request)
                if trap := self.trap:
                    if not (trap.passes_request(channel, source, data) if is_request else
                            trap.passes_response(target, data)):
                        break
                if channel == "coordinator":
                    if self._is_partitioned:
                        break
                    data = self._rewrite(data, is_request)
                target.sendall(data)
        shut_down(source, target)

    def _rewrite(self, data, is_request):
        for old, new in (self.request_rewrites if is_request else self._addresses).items():
            data = data.replace(old, new)
        if not is_request:
            self.received += data
        return data
