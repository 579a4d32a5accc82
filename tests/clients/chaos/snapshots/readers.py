"""Snapshots by the services of the SDKs, and the plain reads that serve as their control."""
import collections
import contextlib
from dataclasses import dataclass

from chaos.nemesis import STALL_SECONDS
from chaos.snapshots.ledger import Contents, statements
from chaos.system import describe
from mixed.java import SEATA
from processes import wait_until

# After this time, a reader turns to other databases, which may have no stuck branch.
TIMEOUT_MS = 3000
# Any fault can prevent a snapshot from opening, or leave its reader without a session.
OPENING_FAILURES = ("VOW-5087", "VOW-5001")
# The fault that excuses each other cause of a failure.
EXCUSES = {"VOW-5089": "restart", "driver": "restart", "no_response": "service_kill"}


@dataclass
class Failure:
    reader: str
    start: float
    end: float
    cause: str  # a code, or a key of EXCUSES
    message: str

    def is_expected(self, history):
        return self.cause in OPENING_FAILURES or any(
            injection.name == EXCUSES.get(self.cause) and injection.start <= self.end and self.start <= injection.end
            for injection in history.injections)

    def __str__(self):
        return f"from {self.start:.1f} to {self.end:.1f} s, a snapshot by {self.reader} has failed: {self.message}"


def resource_of(service):
    """Returns the name under which the `xa` branches of a service are registered."""
    return service.database.jdbc_url.partition("?")[0] if service.sdk is SEATA else service.name


def request_snapshot(reader, services, **options):
    """Returns the response of the program `reader` to a snapshot of the services' databases."""
    readers = [{"resources": [resource_of(service)], "database": service.database.url,
                "sql": statements(service.database.server)} for service in services]
    return reader.post("/snapshot", readers=readers, **options)


class Readers:
    def __init__(self, services, ledger):
        self._services, self._ledger = services, ledger
        self.programs = [service for service in services if service.sdk is not SEATA]
        self._errors = []  # in the data of snapshots
        self.counts = dict.fromkeys(self.programs, 0)  # of the snapshots that have returned data
        self.failures = []
        self.plain_reads = 0
        self.plain_errors = collections.Counter()  # by kind

    def total(self):
        return sum(self.counts.values())

    def violations(self, history):
        return [*self._errors, *(str(failure) for failure in self.failures if not failure.is_expected(history))]

    def check_names(self):
        """Requires that the cluster knows every resource. Later snapshots cannot, because services are killed."""
        response = request_snapshot(self.programs[0], self._services, timeout_ms=60_000)
        assert "values" in response, f"no snapshot even without a fault: {response}"

    def take_snapshot(self, reader, chooser, history):
        """Returns whether the snapshot has returned data."""
        # Fewer databases mean a shorter pause, and therefore an earlier next hold.
        size = min(chooser.choice((2, 2, 3, len(self._services))), len(self._services))
        services = chooser.sample(self._services, size)

        start, position = history.now(), self._ledger.position()
        try:
            response = request_snapshot(reader, services, timeout_ms=TIMEOUT_MS, allow_unknown=True)
        except OSError as error:
            assert not isinstance(error, TimeoutError), f"{describe(reader)} never responded"
            response = {"code": "no_response", "message": str(error)}

        if "values" not in response:
            # A connection that is lost in the application's function raises the driver's error, which has no code.
            cause = response["code"] or "driver"
            self.failures.append(Failure(describe(reader), start, history.now(), cause, response["message"]))
            return False

        contents = {service.name: Contents.parse(values) for service, values in zip(services, response["values"])}
        for error in self._ledger.errors(contents, position).values():
            self._errors.append(f"in the snapshot by {describe(reader)} at {start:.1f} s, {error}")
        self.counts[reader] += 1
        return True

    def await_snapshot(self, reader):
        count = self.counts[reader]
        wait_until(f"{describe(reader)} has taken a snapshot", lambda: self.counts[reader] > count, STALL_SECONDS)

    def read_without_hold(self):
        position = self._ledger.position()
        with contextlib.suppress(OSError):  # A database is down.
            contents = {service.name: Contents.query(service.database.server, service.name) for service in self._services}
            self.plain_errors.update(self._ledger.errors(contents, position).keys())
            self.plain_reads += 1
