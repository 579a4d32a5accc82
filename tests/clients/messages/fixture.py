"""The shared database servers, a publishing service, and the base class of the tests."""
import functools
import json
import unittest

from conformance.messages.outbox import outbox_rows, publish
from conformance.program import Database, Program
from conformance.sdks import CPP
from messages.received import Receiver
from messages.relay import Relay
from processes import suite_scope, wait_until
from servers import Cluster, Sandbox

# The time within which `vow status` must show a problem.
FINDING_TIMEOUT = 60


@functools.cache
def shared(server_type):
    """Returns the suite's database server of a type, which starts when a test first needs it."""
    return server_type(suite_scope.enter_context(Sandbox(server_type.name)), durable=True)


class Service(Program):
    """A conformance program that publishes."""

    def commit(self, *sql):
        """Runs the statements in one local transaction."""
        response = self.post("/local", sql=sql)
        assert response["outcome"] == "committed", response

    def publish(self, topic, key, *payloads, **fields):
        self.commit(*(publish(topic, key, payload, **fields) for payload in payloads))

    def run(self, work, headers=(), **fields):
        """Runs the work in a transaction, and returns the outcome."""
        return self.post("/run", headers, work=work, timeout_ms=60_000, attempts=1, **fields)["outcome"]

    def blocked_messages(self):
        return outbox_rows(self.database, "error IS NOT NULL")

    def wait_for_error(self, timeout=60):
        """Returns the error of the oldest blocked message."""
        sql = "SELECT error FROM vow_outbox WHERE error IS NOT NULL ORDER BY seq LIMIT 1"
        return " ".join(wait_until("the relay blocks a message", lambda: self.database.query(sql), timeout, interval=0.2))

    def wait_until_drained(self, timeout=60):
        wait_until(f"the outbox of {self.name} is empty", lambda: not outbox_rows(self.database), timeout, interval=0.2)


class MessagesTest(unittest.TestCase):
    """Gives each test a cluster of its own, so that `vow status` shows only its findings."""

    nodes = 1
    is_secure = False
    maxDiff = None

    def setUp(self):
        self.sandbox = self.enterContext(Sandbox(f"{type(self).__name__}.{self._testMethodName}"))
        self.cluster = Cluster(self.sandbox, self.nodes, ["--delivery.max_backoff=1s"], self.is_secure)

    def service(self, server, sdk=CPP, environment=()):
        """Starts a service on a new database. It scans at the SDKs' default interval."""
        environment = {"BANK_RECOVERY_MS": "5000", **dict(environment)}
        return Service(self.sandbox, sdk, self.cluster, Database(server), environment, is_proxied=False)

    def receiver(self, *respond):
        return self.sandbox.enter_context(Receiver(*respond))

    def relay(self, service, *routes, **options):
        return Relay(self.sandbox, self.cluster, {service.name: service.database.url}, *routes, **options)

    def findings(self):
        return json.loads(self.cluster.vow("status", "--output=json", exit_codes=(0, 1, 2)))["findings"]

    def wait_for_finding(self, kind):
        def find():
            return next((finding for finding in self.findings() if finding["kind"] == kind), None)

        return wait_until(f"`vow status` shows {kind}", find, FINDING_TIMEOUT, interval=0.5)

    def wait_until_no_findings(self):
        def is_clear():
            if findings := self.findings():
                raise OSError(findings)
            return True

        wait_until("`vow status` shows no finding", is_clear, FINDING_TIMEOUT, interval=0.5)
