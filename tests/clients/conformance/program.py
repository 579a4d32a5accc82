"""A conformance program behind its proxies, and its database."""
import contextlib
import itertools
import json
import os
import signal

from conformance.proxy import Network, Trap
from conformance.transfers import MESSAGES
from processes import free_port, wait_until
from servers import SERVICE, Sqlite, request

ACCOUNTS = 20
BALANCE = 1000
LEASE_MS = 2000
RECOVERY_MS = 500
SOCKET_TIMEOUT_MS = 5000
# A proxy can delay a response until an agent has rolled back the branch, which can last 8 s on an idle machine.
PROXIED_SOCKET_TIMEOUT_MS = 20_000

_numbers = itertools.count(1)


def inherited_environment():
    return {name: value for name, value in os.environ.items()
            if not name.startswith("VOW_") and not name.lower().endswith("_proxy")}


class Database:
    """Accounts, and one entry for each effect of a transfer. Entries have no key, so that a duplicate is visible."""

    def __init__(self, server, *options):
        self.server = server
        self.name = f"bank{next(_numbers)}"
        server.create(self.name, *options)
        rows = ", ".join(f"({account}, {BALANCE}, 0)" for account in range(ACCOUNTS))
        self.query("CREATE TABLE account (id int PRIMARY KEY, balance int NOT NULL, reserved int NOT NULL);"
                   "CREATE TABLE entry (transfer varchar(20), effect varchar(20), trace varchar(40));"
                   f"INSERT INTO account VALUES {rows}")

    @property
    def url(self):
        return self.server.url(self.name, SERVICE)

    @property
    def recovery_url(self):
        """The URL for `vow recover`."""
        return self.server.url(self.name, self.server.recovery_user)

    def query(self, sql):
        return self.server.query(self.name, sql)

    def copy(self):
        """Returns another database on the same server, with the committed rows of all tables."""
        copy = Database(self.server)
        self.server.copy_tables(self.name, copy.name)
        return copy

    def position(self):
        """Returns the latest position that an agent has stored, or 0."""
        return int(*self.query("SELECT coalesce(max(deadline), 0) FROM vow_branch WHERE kind = 'position'"))

    def wait_for_positions(self, count=2):
        """Waits until agents have stored more positions. The leader knows all of them but the last."""
        for _ in range(count):
            earlier = self.position()
            wait_until("an agent stores a position", lambda earlier=earlier: self.position() > earlier, interval=0.2)

    def effects(self):
        """Returns the sorted effects of each transfer."""
        values, found = self.query("SELECT transfer, effect FROM entry ORDER BY effect"), {}
        for transfer, effect in zip(values[::2], values[1::2]):
            found.setdefault(transfer, []).append(effect)
        return found

    def trace(self, transfer, effect):
        """Returns the trace ID that the program saw during an effect."""
        [trace] = self.query(f"SELECT trace FROM entry WHERE transfer = '{transfer.id}' AND effect = '{effect}'")
        return trace.removeprefix("trace-")

    def gain(self):
        return int(self.query("SELECT sum(balance) FROM account")[0]) - ACCOUNTS * BALANCE

    def wait_until_unlocked(self, account):
        """Waits until no branch locks the account. The wait is shorter than the timeouts of the transactions."""
        query = f"SELECT id FROM account WHERE id = {account} FOR UPDATE NOWAIT"
        wait_until(f"account {account} is unlocked", lambda: self.query(query), timeout=25)

    def reservations(self):
        """Returns the accounts with a reservation, and the xids of the open rows in vow_branch."""
        return self.query("SELECT id FROM account WHERE reserved <> 0;"
                          "SELECT xid FROM vow_branch WHERE state NOT IN ('committed', 'cancelled', 'permanent')")


class Program:
    """One process of an SDK's program. Several may serve the same database. Traps work only if it `is_proxied`.

    Without the proxies, `route` may map the port of a server to the port to which its clients connect.
    """

    def __init__(self, sandbox, sdk, cluster, database, environment=(), is_proxied=True, route=None):
        self.sdk, self.database, self.name = sdk, database, database.name
        self.modes = sdk.modes(database.server.name)
        self.network = sandbox.enter_context(contextlib.closing(Network()))
        self._sandbox, self._cluster = sandbox, cluster
        self._route = self.network.proxy if is_proxied else lambda channel, port: route(port) if route else port

        self.port = self.entry_port = free_port()
        self.url = f"http://127.0.0.1:{self._route('caller', self.port)}/serve"
        endpoints = [f"{node.host}:{self._route('coordinator', node.ports[sdk.listener])}" for node in cluster.nodes]
        self._environment = inherited_environment() | {
            "VOW_ENDPOINTS": ",".join(endpoints), "BANK_PORT": str(self.port),
            "BANK_NAME": self.name, "BANK_RECOVERY_MS": str(RECOVERY_MS), "BANK_LEASE_MS": str(LEASE_MS),
            "BANK_SOCKET_TIMEOUT_MS": str(PROXIED_SOCKET_TIMEOUT_MS if is_proxied else SOCKET_TIMEOUT_MS),
            "VOW_PROCESS": f"{self.name}:{self.port}", **dict(environment)}
        self.deploy()

    def deploy(self):
        """Starts a process with the database's current URL. An earlier process must have been killed."""
        url = self.database.url
        if port := self.database.server.port:
            url = url.replace(f":{port}/", f":{self._route('database', port)}/")

        self.process = self._sandbox.spawn(f"{self.name}-{self.sdk.name}-{self.port}", self.sdk.command,
                                           environment={"BANK_DATABASE": url} | self._environment)
        self.process.wait_for_port(self.port)

    def call(self, work):
        """Returns the call with which another program sends the work to this one."""
        return {"url": self.url, "work": work}

    def post(self, path, headers=(), **fields):
        """Returns the program's JSON response. Raises OSError if the program dies first."""
        # Some languages sort the members of an object. A replayed step must have the same text in all of them.
        response, body = request(self.entry_port, "POST", path, json.dumps(fields, sort_keys=True).encode(),
                                 {"Content-Type": "application/json", **dict(headers)})
        assert response.status == 200, f"{path} responded with status {response.status}: {body}; see {self.process.log}"
        return json.loads(body)

    def kill(self):
        self.process.kill()

    def start(self):
        self.process.start()
        self.process.wait_for_port(self.port)

    @contextlib.contextmanager
    def paused(self):
        with contextlib.ExitStack() as stack:
            if isinstance(self.database.server, Sqlite):  # A program that stops during a write blocks the whole file.
                stack.enter_context(self.database.server.connect(self.name)).execute("BEGIN IMMEDIATE")
            self.process.signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.process.signal(signal.SIGCONT)

    def sessions(self):
        """Returns the IDs of the program's sessions that the leader has."""
        return {session["session"] for session in self._describe_sessions()}

    def wait_for_final_session(self):
        """Waits until the program polls for its resource, its step and its saga. Each can replace the session before."""
        def is_final():
            return [(session["polling"], len(session["resources"])) for session in self._describe_sessions()] == [(True, 3)]

        wait_until(f"{self.name} has announced everything", is_final)

    def _describe_sessions(self):
        sessions = self._cluster.get("/v1/sessions")["sessions"]
        return [session for session in sessions if session["process"] == self._environment["VOW_PROCESS"]]

    def end_partition(self):
        """Heals the network, and waits for the program's next scan. Until then, it may reject work without waiting."""
        self.network.heal()
        if not self.sdk.is_stateless:  # Only its agent scans.
            self.trap("after", MESSAGES["reconcile"], lambda: True).wait()

    def trap(self, moment, message, action):
        self.network.trap = Trap(moment, message, action)
        return self.network.trap
