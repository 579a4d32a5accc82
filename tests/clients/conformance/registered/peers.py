"""A Seata caller and a Seata service, which the runner plays through the coordinator's HTTP API."""
import contextlib
import itertools
import threading

from conformance.branches import post
from conformance.calls import fake_service, send
from conformance.proxy import contains
from conformance.transfers import MESSAGES
from processes import wait_until

HTTP_OVERLOADED = (b"HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\nContent-Length: 44\r\n\r\n"
                   b'{"code":"overloaded","message":"quota full"}')
# The field `verdict` of a TransactionResponse.
THRIFT_INVALID = b"\x08\x00\x01\x00\x00\x00\x0c"
THRIFT_OVERLOADED = b"\x08\x00\x01\x00\x00\x00\x0b"

_numbers = itertools.count(1)


def conclude(cluster, xid, commit):
    """Returns the verdict and its reason."""
    status = post(cluster, f"/v1/registered/{xid}/conclude", commit=commit)
    return status["verdict"], status["reason"]


def at_second_vote(program, action):
    """Passes the program's second vote through `action(data)`, which returns the data for the coordinator."""
    votes = itertools.count(1)

    def intercept(channel, _, data, is_request):
        is_vote = channel == "coordinator" and is_request and contains(MESSAGES["vote"].request, data)
        return action(data) if is_vote and next(votes) == 2 else data

    program.network.filter = intercept


def invalidate_second_vote(program):
    """Makes the coordinator reject the program's second vote, whose resource becomes an invalid name."""
    name = program.name.encode()
    at_second_vote(program, lambda data: data.replace(name, b"\x01" * len(name)))


def overload_first_refusal(program):
    """Makes the coordinator reject the program's first refused vote, and replaces the cause with an overload.

    Returns an event that is set once the program has got that response.
    """
    def intercept(channel, connection, data, is_request):
        if channel != "coordinator" or is_replaced.is_set():
            return data

        if is_request and b"refusal" in data:
            rejected.add(connection)
            return data.replace(b"refusal", b"INVALID")

        if not is_request and connection in rejected and contains(MESSAGES["vote"].response, data):
            is_replaced.set()
            return HTTP_OVERLOADED if data.startswith(b"HTTP/") else data.replace(THRIFT_INVALID, THRIFT_OVERLOADED)
        return data

    rejected, is_replaced = set(), threading.Event()
    program.network.filter = intercept
    return is_replaced


class SeataCaller:
    """The initiator of a new registered transaction. It sends only TX_XID, and commits whatever the responses were."""

    def __init__(self, bank):
        self._cluster = bank.cluster
        self.xid = post(bank.cluster, "/v1/registered", timeout_ms=60_000)["xid"]

    def context(self, path=1):
        """Returns the header that an SDK would have sent to this caller."""
        return {"vow-context": f"1.{self.xid}.{path:016x}"}

    def call(self, program, work, headers=(), route="/serve"):
        return send(program, route, work, {"TX_XID": self.xid, **dict(headers)})

    def branches(self):
        """Returns the names of the branches that have voted."""
        return [branch["branch"] for branch in self._cluster.get(f"/v1/transactions/{self.xid}")["branches"]]

    def commit(self):
        return conclude(self._cluster, self.xid, commit=True)

    def roll_back(self):
        return conclude(self._cluster, self.xid, commit=False)


class SeataService(contextlib.ExitStack):
    """Registers one branch for each request, and confirms phase two unless `is_stuck` is set.

    `respond(xid)` returns the status of the response. `events` has a pair of `try`, `commit` or `rollback` and the xid
    for each effect, in order. A stuck service reports an XA branch as unknown to its database.
    """

    def __init__(self, bank, respond=lambda xid: 200, protocol="tcc"):
        super().__init__()
        self.events = []
        self.is_stuck = False
        self.rejected_commands = 0
        self._cluster, self._respond, self._protocol = bank.cluster, respond, protocol
        self.resource = f"seata{next(_numbers)}"
        self._is_closed = False

        self.call = {"url": self.enter_context(fake_service(self._try)), "work": {}, "seata": True}
        poller = threading.Thread(target=self._poll, daemon=True)
        poller.start()
        self.callback(self._stop, poller)

    def actions(self):
        return [action for action, _ in self.events]

    def register(self, xid):
        """Returns the coordinator's response, and the `branch_id` in it."""
        branch_id = str(2**62 + next(_numbers))  # A floating-point number cannot represent it.
        response = post(self._cluster, f"/v1/registered/{xid}/branches",
                        branch_id=branch_id, protocol=self._protocol, resource=self.resource)
        return response | {"branch_id": branch_id}

    def _try(self, headers, _):
        xid = headers["TX_XID"]
        response = self.register(xid)
        if response["result"] != "ok":
            return 500, {}, response["message"].encode()

        self.events.append(("try", xid))
        return self._respond(xid), {}, b""

    def _poll(self):
        while not self._is_closed:
            # A session ends with its leader, or expires on a loaded machine.
            with contextlib.suppress(AssertionError, OSError):
                session = post(self._cluster, "/v1/sessions", process="seata",
                               participant={"resources": [self.resource]})["session"]
                while not self._is_closed:
                    for command in post(self._cluster, f"/v1/sessions/{session}/poll", wait_ms=100)["commands"]:
                        post(self._cluster, f"/v1/sessions/{session}/reports", reports=[self._execute(command)])

    def _execute(self, command):
        """Returns the report for a command."""
        report = {field: command[field] for field in ("xid", "preparation", "action")}
        if self.is_stuck:
            self.rejected_commands += 1
            failure = {"failure": "unknown_branch"} if self._protocol == "xa" else {}
            return report | {"completed": False, "error": "the service is stuck", **failure}

        event = (command["action"], command["xid"])
        if event not in self.events:
            self.events.append(event)
        return report | {"completed": True}

    def _stop(self, poller):
        """Finishes the remaining branches first, because they would stay in the shared cluster."""
        def is_finished():
            path = f"/v1/transactions?unfinished=true&resource={self.resource}"
            return not self._cluster.get(path)["transactions"]

        self.is_stuck = False
        try:
            wait_until("the branches of the Seata service have finished", is_finished, timeout=15)
        finally:
            self._is_closed = True
            poller.join()
