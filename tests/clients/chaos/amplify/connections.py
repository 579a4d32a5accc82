"""Pipelined connections that send any bytes as a request, which no SDK would."""
import asyncio
import collections
import contextlib
import itertools
import json
import re
import struct
import sys
from pathlib import Path

from chaos.amplify.encoding import HttpEncoder, ThriftDecoder, ThriftEncoder, render
from processes import ROOT

sys.path.append(str(ROOT / "thrift"))
from interface import Interface  # noqa: E402

CLOSED = {"code": "closed"}  # stands for the response of a request whose connection has ended
# Decoding large responses would only slow the sender down.
MAX_DECODED_BYTES = 4096
# The node stops reading from a connection with this many unanswered calls, until half of them have finished.
MAX_CALLS_IN_FLIGHT = 1024


def load_interface(directory):
    """Returns the interface that client.xml describes, with its calls in a dictionary."""
    interface = Interface(Path(directory))
    interface.calls = {call.name: call for call in interface.calls}
    return interface


def outcome_of(response):
    return response.get("verdict") or response.get("code") or "ok"


def thrift_frame(message):
    return struct.pack(">i", len(message)) + message


def thrift_call(call_name, number, arguments):
    name = call_name.encode()
    return thrift_frame(struct.pack(f">Ii{len(name)}si", 0x80010001, len(name), name, number) + arguments)


def http_request(method_and_target, body):
    return (b"%s HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\n"
            b"Content-Length: %d\r\n\r\n%s" % (method_and_target, len(body), body))


class Connection:
    """Subclasses define `encoder`, `max_request_bytes`, `_write` and `_read_response`."""

    def __init__(self, interface, reader, writer):
        self._interface, self._reader, self._writer = interface, reader, writer
        self._numbers = itertools.count()
        self._pending = collections.OrderedDict()  # the call, the future and `is_whole`, by number
        self._receiver = asyncio.create_task(self._receive())

    @classmethod
    async def open(cls, interface, ports, tls):
        streams = await asyncio.open_connection("127.0.0.1", ports[cls.port], ssl=tls, limit=1 << 20)
        return cls(interface, *streams)

    def send(self, call, request, is_whole=False):
        """Returns the future of a response. A large response is empty unless `is_whole` is set."""
        future = asyncio.get_running_loop().create_future()
        if self.is_closed():
            future.set_result(CLOSED)
            return future

        number = next(self._numbers)
        self._pending[number] = (call, future, is_whole)
        self._write(call, number, request)
        return future

    def template(self, call_name, request):
        return self.encoder(self._interface).request(self._interface.calls[call_name], request)

    def call(self, call_name, /, **fields):
        return self.send(self._interface.calls[call_name], render(self.template(call_name, fields)), is_whole=True)

    def stop_reading(self):
        self._writer.transport.pause_reading()

    def is_closed(self):
        return self._receiver.done() or self._writer.is_closing()

    def room(self):
        """Returns how many more calls may wait indefinitely without keeping the node from reading this connection."""
        return MAX_CALLS_IN_FLIGHT // 2 - len(self._pending)

    def close(self):
        self._writer.transport.abort()

    async def aclose(self):
        self.close()
        await self._receiver

    async def _receive(self):
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            while True:
                future, response = await self._read_response()
                if not future.done():
                    future.set_result(response)

        self.close()
        for _, future, _ in self._pending.values():
            if not future.done():
                future.set_result(CLOSED)


class ThriftConnection(Connection):
    port, encoder, max_request_bytes = "client.listen", ThriftEncoder, (4 << 20) - 64

    def _write(self, call, number, request):
        self._writer.write(thrift_call(call.name, number, request))

    async def _read_response(self):
        size, = struct.unpack(">i", await self._reader.readexactly(4))
        frame = await self._reader.readexactly(size)
        _, message_type, name_size = struct.unpack_from(">hhi", frame)
        number, = struct.unpack_from(">i", frame, 8 + name_size)
        call, future, is_whole = self._pending.pop(number)

        assert message_type == 2, f"the node does not know the call {call.name}"
        if size > MAX_DECODED_BYTES and not (is_whole or call.is_batch):
            return future, {}
        return future, ThriftDecoder(self._interface, frame[12 + name_size:]).result(call)


class HttpConnection(Connection):
    port, encoder, max_request_bytes = "http.listen", HttpEncoder, 1 << 20

    def _write(self, call, number, request):
        target, _, body = request.partition(b"\n")
        self._writer.write(http_request(target, body))

    async def _read_response(self):
        head = await self._reader.readuntil(b"\r\n\r\n")
        length = re.search(rb"content-length: *(\d+)", head, re.IGNORECASE)
        body = await self._reader.readexactly(int(length[1]) if length else 0)
        if not self._pending:
            raise ConnectionError("the node has rejected the connection")
        _, (_, future, is_whole) = self._pending.popitem(last=False)

        response = {}
        if is_whole or len(body) <= MAX_DECODED_BYTES:
            with contextlib.suppress(ValueError):
                response = json.loads(body)
        status = int(head.split()[1])
        return future, response if status < 400 else {"code": f"status {status}"}
