"""The writers and the reader of a scenario, each of which the test can stop at a chosen point."""
import contextlib
import re
import threading

from conformance.branches import WITHOUT_RECOVERY
from conformance.calls import Caller
from conformance.fixture import ConformanceTest, background, servers
from conformance.pooler import Pooler
from conformance.program import Database
from conformance.proxy import Message, coordinator_call
from conformance.sdks import CPP
from processes import wait_until

ACQUIRE = coordinator_call(b"acquire_hold", b"holds")
RELEASE = coordinator_call(b"release_hold", rb"holds/\S+", verb=b"DELETE")
# Matches no error, such as `not_leader`. In Thrift, the sequence number precedes the result, which is the field 0.
GRANT = Message("coordinator", ACQUIRE.request, rb'acquire_hold.{4}\x0c\x00\x00|"hold"\s*:')

# The setups on which a proxy sees a reader's statements.
SERVERS = ("postgres", "pgbouncer", "mysql", "mariadb")
SETUPS = (*SERVERS, "sqlite")

# The setups share one cluster, in which each slow hold delays the next by several seconds.
TIMEOUT_SECONDS = 90
# The timeout of a snapshot that cannot succeed.
FAILING_TIMEOUT_MS = 2000


def channel(position):
    """Returns the channel of the connections to one database of a snapshot."""
    return f"reader{position}"


def statement(pattern, position=1):
    return Message(channel(position), pattern.encode())


OPEN = statement("pg_is_in_recovery|consistent snapshot")


def count_entries(transfer):
    return f"SELECT count(*) FROM entry WHERE transfer = '{transfer.id}'"


def landmark(transfer):
    """Returns a statement at which a trap can stop the function. It is unique, because a driver may cache statements."""
    return f"SELECT 'landmark of {transfer.id}'"


class Writers:
    """Two services. The test is their initiator, so it can act between the votes, the decision and phase two."""

    def __init__(self, bank, first, second):
        self.bank, self.first, self.second = bank, first, second

    def new_transfer(self):
        return self.bank.transfer("xa", [self.first, self.second])

    def prepare(self, transfer):
        """Returns the caller that can commit the transfer."""
        caller = Caller(self.bank)
        for position, service in enumerate(transfer.programs):
            reply = caller.call(service, "/serve", {"xa": transfer.work(position)["xa"]})
            assert reply.status == 200, reply
        return caller

    def commit(self, transfer):
        """Returns when both databases show the transfer."""
        transfer.outcome = self.prepare(transfer).commit()
        for service in transfer.programs:
            wait_until_visible(transfer, service)

    @contextlib.contextmanager
    def half_committed(self, transfer):
        """Commits a transfer whose command reaches the second service only after the block. Yields the xid."""
        def delay_commands(name, _, data, is_request):
            if name == "coordinator" and not is_request:
                is_over.wait()
            return data

        caller, is_over = self.prepare(transfer), threading.Event()
        self.second.network.filter = delay_commands
        try:
            transfer.outcome = caller.commit()
            wait_until_visible(transfer, self.first)
            yield caller.xid
            assert transfer.id not in self.second.database.effects(), "the second service has committed too early"
        finally:
            self.second.network.heal()
            is_over.set()


def wait_until_visible(transfer, service):
    wait_until(f"{service.name} shows {transfer.id}", lambda: transfer.id in service.database.effects())


class Reader:
    """A program that takes snapshots. Each instance has its own proxies, so it starts without connections."""

    def __init__(self, program, *databases):
        self.program = program
        self.resources = [[database.name] for database in databases]
        self.urls = [self._proxied_url(position, database) for position, database in enumerate(databases)]

    def read(self, *sql, timeout_ms=1000 * TIMEOUT_SECONDS, **options):
        """Runs the statements on each database, and returns the program's response."""
        readers = [{"resources": resources, "database": url, "sql": sql}
                   for resources, url in zip(self.resources, self.urls)]
        return self.program.post("/snapshot", readers=readers, timeout_ms=timeout_ms, **options)

    @contextlib.contextmanager
    def stopped(self, moment, message, *sql, **options):
        """Starts `read`, and delays a message until the end of the block. Yields the future of the response."""
        def stop():
            is_reached.set()
            return is_over.wait()

        is_reached, is_over = threading.Event(), threading.Event()
        self.program.trap(moment, message, stop)
        running = background.submit(self.read, *sql, **options)
        try:
            wait_until("the snapshot stops or ends", lambda: is_reached.is_set() or running.done(),
                       TIMEOUT_SECONDS, interval=0.005)
            assert is_reached.is_set(), f"the program never reached the point {moment} {message}: {running.result()}"
            yield running
        finally:
            is_over.set()

    def drop(self, moment, message):
        """Closes the connection of the next such message. Returns the trap."""
        return self.program.trap(moment, message, lambda: False)

    def disconnect(self, position):
        self.program.network.disconnect(channel(position))

    def _proxied_url(self, position, database):
        if not (port := database.server.port):
            return database.url
        return database.url.replace(f":{port}/", f":{self.program.network.proxy(channel(position), port)}/")


class SnapshotTest(ConformanceTest):
    """Each bank has two writers, and a program of `sdk` that reads. Only C++ has `xa` branches on every database."""

    def populate(self, bank, setup):
        shared = servers().database
        server = Pooler(bank.sandbox, shared("postgres")) if setup == "pgbouncer" else shared(setup)

        # On MySQL, the first writer's recovery would commit the branch that a scenario withholds from the second.
        # That scenario also costs the second writer its session, for which the next one must wait.
        environment = WITHOUT_RECOVERY | {"BANK_COORDINATOR_TIMEOUT_MS": "600000"}
        bank.add(CPP, Database(server), environment)
        bank.add(CPP, Database(server), environment)
        bank.add(self.sdk, "postgres")

    def assert_values(self, response, *values):
        """Checks that the statements have these values in both databases."""
        self.assertEqual(response, {"values": [list(values)] * 2})

    def assert_fails(self, response, code, cause="."):
        self.assertEqual(response.get("code"), code, response)
        self.assertRegex(response["message"], cause)
        self.assertNotIn("values", response)

    def assert_times_out(self, reader, cause, **options):
        """Repeats the snapshot until its error names the cause, because a busy machine may not get that far in time."""
        def names_cause():
            response = reader.read("SELECT 1", timeout_ms=FAILING_TIMEOUT_MS, **options)
            self.assert_fails(response, "VOW-5087")
            if not re.search(cause, response["message"]):
                raise OSError(response)
            return True

        wait_until(f"the error matches {cause}", names_cause, TIMEOUT_SECONDS)


def on_setups(*setups):
    """Returns a decorator that turns the method `scenario(self, writers, reader)` into a test."""
    def decorate(scenario):
        def test(self):
            def run(bank, first, second, program):
                program.network.heal()
                scenario(self, Writers(bank, first, second), Reader(program, first.database, second.database))
                if not bank.is_checked:  # The check also waits for the branches of another setup on the same server.
                    bank.check(TIMEOUT_SECONDS)

            self.on_banks(run, setups)

        return test

    return decorate
