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
    headers: object
    body: bytes

    @property
    def branches(self):
        """None without the header."""
        return self.headers["vow-branches"]

    @property
    def location(self):
        return self.headers["Location"]

    @property
    def uses(self):
        """The elements of vow-resources, by the name of the resource."""
        return dict(element.split("=", 1) for element in self.headers.get("vow-resources", "1").split(",")[1:])

    @property
    def problem(self):
        """Empty for another body."""
        is_problem = self.headers.get_content_type() == "application/problem+json"
        return json.loads(self.body) if is_problem else {}

    @property
    def error(self):
        """The problem, in the form that `assert_error` takes."""
        return {"outcome": "rolled_back"} | self.problem

    def __repr__(self):
        return f"Reply({self.status}, {dict(self.headers)}, {self.body})"


def send(program, route, work, headers=()):
    response, body = request(program.port, "POST", route, json.dumps(work).encode(), JSON | dict(headers))
    return Reply(response.status, response.headers, body)


class Caller:
    """The initiator of a new transaction. Its commit lists the branches of every reply.

    Without a call mode, it sends only the headers of release 0.2.0.
    """

    def __init__(self, bank, timeout_s=120, calls=None):
        self._cluster = bank.cluster
        self.xid = new_xid(bank.cluster, timeout_s)
        self.uses = {}  # the known uses other than reads, by resource
        self.outcome = None
        self._mode = calls
        self._paths = itertools.count(1)
        self._branches = set()

    def call(self, program, route, work, path=None, headers=(), is_lost=False):
        """Sends a nested call with the next path, which starts at 1, or the given one. The commit omits a lost reply."""
        own = {"vow-context": f"1.{self.xid}.{path or next(self._paths):016x}"}
        if self._mode:
            elements = [f"{name}={use}" for name, use in self.uses.items()]
            own |= {"vow-calls": self._mode, "vow-resources": ",".join(["1", *elements])}

        reply = send(program, route, work, own | dict(headers))
        if not is_lost:
            self._record(reply)
        return reply

    def _record(self, reply):
        self.uses |= {name: use for name, use in reply.uses.items() if use != "r"}

        listed = reply.branches or reply.headers["vow-failed"]
        if listed not in (None, "0", "1"):
            self._branches.update(tuple(element.split(".")[1:]) for element in listed.split(","))

    def commit(self):
        """Returns the final verdict, and keeps the whole response in `outcome`."""
        preparations = [{"branch": branch, "nonce": int(nonce)} for branch, nonce in self._branches]

        def final_verdict():
            self.outcome = post(self._cluster, f"/v1/transactions/{self.xid}/commit", preparations=preparations)
            return self.outcome["verdict"] != "pending" and self.outcome["verdict"]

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


def round_robin(programs):
    """Returns a fake_service() that passes each request to the next program, as an HTTP proxy does."""
    ports = itertools.cycle(program.port for program in programs)

    def respond(headers, body):
        response, content = request(next(ports), "POST", "/serve", body, dict(headers))
        kept = {name: value for name, value in response.headers.items() if name.lower().startswith(("vow-", "content-type"))}
        return response.status, kept, content

    return fake_service(respond, keep_alive=True)


@contextlib.contextmanager
def fixed_response(status, branches=None, host="127.0.0.1", headers=()):
    """Yields the URL of a service that always responds alike, and the list of the headers that it has received."""
    received = []

    def respond(request_headers, _):
        received.append(request_headers)
        return status, ({"vow-branches": branches} if branches else {}) | dict(headers), b""

    with fake_service(respond, host) as url:
        yield url, received
