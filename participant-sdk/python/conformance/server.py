"""A threaded WSGI server for POST requests. Unlike wsgiref, it keeps connections alive, as shared calls expect."""

import io
import logging
from collections.abc import Callable, Iterable
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

Application = Callable[[dict[str, Any], Callable[..., Any]], Iterable[bytes]]


class Server(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, port: int, application: Application) -> None:
        super().__init__(("127.0.0.1", port), _Handler)
        self.application = application


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Server

    def do_POST(self) -> None:
        request = self.rfile.read(int(self.headers["Content-Length"]))
        environ: dict[str, Any] = {f"HTTP_{k.upper().replace('-', '_')}": v for k, v in self.headers.items()}
        environ.update(REQUEST_METHOD="POST", PATH_INFO=self.path, CONTENT_LENGTH=str(len(request)))
        environ["wsgi.input"] = io.BytesIO(request)
        environ["gunicorn.socket"] = self.connection  # reveals the address of this instance, as Gunicorn does

        try:
            body = b"".join(self.server.application(environ, self._start_response))
        except Exception:
            logging.exception("POST %s failed", self.path)
            self.send_error(HTTPStatus.INTERNAL_SERVER_ERROR)
            return

        self.end_headers()
        self.wfile.write(body)

    def _start_response(self, status: str, headers: list[tuple[str, str]]) -> None:
        self.send_response(int(status[:3]))
        for name, value in headers:
            self.send_header(name, value)
