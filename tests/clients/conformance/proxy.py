"""TCP proxies that inject a fault at a chosen message, so that the SDKs need no test hooks.

The proxies parse no protocol. They search the bytes of each read, because a small message arrives in one read.
"""
import functools
import re
import threading
from dataclasses import dataclass

from address import Address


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


class Network:
    """The proxies of one program."""

    def __init__(self):
        self.trap = None
        self.filter = None  # maps (channel, connection, data, is_request) to the data that is passed on
        self.request_rewrites = {}
        self.received = bytearray()  # all data from the coordinator
        self._addresses = {}
        self._proxies = []  # pairs of a channel and an Address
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
        for proxy in self._of_channel(channel):
            proxy.close_connections()

    def accept_slowly(self, seconds):
        """Delays each new connection to the coordinator, which also waits for the earlier ones."""
        for proxy in self._of_channel("coordinator"):
            proxy.accept_seconds = seconds

    def heal(self):
        self.trap, self.request_rewrites, self._is_partitioned = None, {}, False
        self.filter = None
        self.accept_slowly(0)

    def close(self):
        for _, proxy in self._proxies:
            proxy.close()

    def _of_channel(self, channel):
        return [proxy for name, proxy in self._proxies if name == channel]

    def _listen(self, host, channel, ports):
        proxy = Address(host, functools.partial(self._transform, channel))
        proxy.lead_to(*ports)
        self._proxies.append((channel, proxy))
        return proxy.port

    def _transform(self, channel, connection, data, is_request):
        if transform := self.filter:
            data = transform(channel, connection, data, is_request)

        if trap := self.trap:
            passes = trap.passes_request(channel, connection, data) if is_request else trap.passes_response(connection, data)
            if not passes:
                return None

        if channel != "coordinator":
            return data
        return None if self._is_partitioned else self._rewrite(data, is_request)

    def _rewrite(self, data, is_request):
        for old, new in (self.request_rewrites if is_request else self._addresses).items():
            data = data.replace(old, new)
        if not is_request:
            self.received += data
        return data
