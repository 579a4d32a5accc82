"""What the receivers of messages record, and a receiver for HTTP."""
import contextlib
import http.server
import threading
import time
from dataclasses import dataclass
from urllib.parse import unquote

from processes import wait_until


@dataclass(frozen=True, slots=True)
class Message:
    id: str
    topic: str
    key: str
    payload: bytes
    headers: dict  # with names in lower case
    received_at: float  # as time.time()
    partition: int = None  # only from Kafka
    path: str = None  # only from HTTP


class Recording(contextlib.AbstractContextManager):
    """`messages` grows in the order of arrival, and includes duplicates. Subclasses define `close`."""

    def __init__(self):
        self.messages = []

    def __exit__(self, *_):
        self.close()

    def payloads(self, key):
        return [message.payload.decode() for message in self.messages if message.key == key]

    def first_arrivals(self, key):
        """Returns the payloads of a key without the repeated deliveries."""
        return list({message.id: message.payload.decode() for message in self.messages if message.key == key}.values())

    def wait_for(self, key, payload, timeout=60):
        """Returns the first message with this key and payload."""
        def find():
            return next((each for each in self.messages if (each.key, each.payload) == (key, payload.encode())), None)

        return wait_until(f"the message {payload!r} of the key {key!r} arrives", find, timeout)


class Receiver(Recording):
    """An HTTP service for CloudEvents. `respond(message)` returns the status, and may block. Tests may replace it.

    `requests` has every request from its arrival on, and `messages` those to which the response is 2xx.
    """

    def __init__(self, respond=lambda message: 204):
        super().__init__()
        self.respond, self.requests = respond, []

        self._server = _Server(("127.0.0.1", 0), _Handler)
        self._server.receiver = self
        self.port = self._server.server_port
        self.url = f"http://127.0.0.1:{self.port}"
        threading.Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()

    def close(self):
        self._server.shutdown()
        self._server.server_close()

    def receive(self, message):
        self.requests.append(message)
        status = self.respond(message)
        if 200 <= status < 300:
            self.messages.append(message)
        return status


class _Server(http.server.ThreadingHTTPServer):
    request_queue_size = 1024  # A relay opens many connections together.


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def handle(self):
        with contextlib.suppress(ConnectionError):  # The tests kill relays.
            super().handle()

    def do_POST(self):
        size = int(self.headers.get("Content-Length", -1))
        payload = self.rfile.read(max(size, 0))
        if len(payload) != size:
            self.close_connection = True
            return

        headers = {name.lower(): value for name, value in self.headers.items()}
        message = Message(headers["ce-id"], headers["ce-type"], unquote(headers["ce-partitionkey"]), payload, headers,
                          time.time(), path=self.path)
        self.send_response(self.server.receiver.receive(message))
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass
