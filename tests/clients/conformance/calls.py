"""Both ends of a call, played by the test: a caller that sees each response, and a service with a fixed response."""
import contextlib
import http.server
import itertools
import json
import threading
from dataclasses import dataclass

from conformance.branches import JSON, new_xid, post
from processes import wait_until
from servers import request

_numbers = itertools.count(1)


class Journal:
    """Statements that leave named entries in a database, for work that is not a transfer."""

    def __init__(self, bank):
        self._bank = bank
        self._id = f"journal{next(_numbers)}"

    def write(self, effect):
        return f"INSERT INTO entry VALUES ('{self._id}', '{effect}', '')"

    def write_if_visible(self, earlier, effect):
        return (f"INSERT INTO entry SELECT transfer, '{effect}', '' FROM entry "
                f"WHERE transfer = '{self._id}' AND effect = '{earlier}'")

    def reservation(self):
        """Returns a TCC action whose callbacks write their names."""
        return {name: [self.write(name)] for name in ("try", "confirm", "cancel")}

    def visible(self, program):
        """Returns the sorted effects that are committed now."""
        return program.database.effects().get(self._id, [])

    def final(self, program):
        """Returns the same once all work has finished."""
        self._bank.check()
        return self.visible(program)


def in_sequence(first, *others):
    """Returns the work that makes these calls in order."""
    return {"call": first} | ({"then": in_sequence(*others)} if others else {})


@dataclass
class Reply:
    status: int
    branches: str  # None without the header
    problem: dict  # empty for another body
    location: str = None

    @property
    def error(self):
        """The problem, in the form that `assert_error` takes."""
        return {"outcome": "rolled_back"} | self.problem


def send(program, route, work, headers=()):
    response, body = request(program.port, "POST", route, json.dumps(work).encode(), JSON | dict(headers))
    is_problem = response.headers.get_content_type() == "application/problem+json"
    return Reply(response.status, response.headers["vow-branches"], json.loads(body) if is_problem else {},
                 response.headers["Location"])


class Caller:
    """The initiator of a new transaction. Its commit lists the branches of every reply."""

    def __init__(self, bank, timeout_s=120):
        self._cluster = bank.cluster
        self.xid = new_xid(bank.cluster, timeout_s)
        self._paths = itertools.count(1)
        self._branches = set()

    def call(self, program, route, work, path=None, headers=(), is_lost=False):
        """Sends a nested call with the next path, which starts at 1, or the given one. The commit omits a lost reply."""
        context = f"1.{self.xid}.{path or next(self._paths):016x}"
        reply = send(program, route, work, {"vow-context": context, **dict(headers)})
        if reply.branches not in (None, "1") and not is_lost:
            self._branches.update(tuple(element.split(".")[1:]) for element in reply.branches.split(","))
        return reply

    def commit(self):
        """Returns the final verdict."""
        preparations = [{"branch": branch, "nonce": int(nonce)} for branch, nonce in self._branches]

        def final_verdict():
            verdict = post(self._cluster, f"/v1/transactions/{self.xid}/commit", preparations=preparations)["verdict"]
            return verdict != "pending" and verdict

        return wait_until("the transaction is decided", final_verdict)

    def roll_back(self):
        post(self._cluster, f"/v1/transactions/{self.xid}/rollback")


@contextlib.contextmanager
def fake_service(respond, host="127.0.0.1", keep_alive=False):
    """Yields the URL of a server that calls `respond(headers, body)` for the status, headers and body of a response.

    If that returns None, the server closes the connection instead.
    """
    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1" if keep_alive else "HTTP/1.0"

        def do_POST(self):
            response = respond(self.headers, self.rfile.read(int(self.headers.get("Content-Length", 0))))
            if response is None:
                self.close_connection = True
                return

            status, headers, body = response
            self.send_response(status)
            for name, value in {**headers, "Content-Length": str(len(body))}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_POST

        def log_message(self, *_):
            pass

    # An idle connection occupies its thread.
    server_class = http.server.ThreadingHTTPServer if keep_alive else http.server.HTTPServer
    with server_class((host, 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield f"http://{host}:{server.server_port}/serve"
        finally:
            server.shutdown()


@contextlib.contextmanager
def fixed_response(status, branches=None, host="127.0.0.1"):
    """Yields the URL of a service that always responds alike, and the list of the headers that it has received."""
    received = []

    def respond(headers, _):
        received.append(headers)
        return status, {"vow-branches": branches} if branches else {}, b""

    with fake_service(respond, host) as url:
        yield url, received
