"""Snapshots by the services of the SDKs, and the plain reads that serve as their control."""
import collections
import contextlib
import threading

from chaos.snapshots.ledger import Contents, statements
from chaos.system import describe
from mixed.java import JAVA

# After this time, a reader turns to other databases, which may have no stuck branch.
TIMEOUT_MS = 3000
# A fault can prevent a snapshot, or end it. A lost connection in the function is the driver's error, which has no code.
EXPECTED_FAILURES = ("VOW-5087", "VOW-5089", "")


def resource_of(service):
    """Returns the name under which the `xa` branches of a service are registered."""
    return service.database.jdbc_url.partition("?")[0] if service.sdk is JAVA else service.name


def request_snapshot(reader, services, **options):
    """Returns the response of the program `reader` to a snapshot of the services' databases."""
    readers = [{"resources": [resource_of(service)], "database": service.database.url,
                "sql": statements(service.database.server)} for service in services]
    return reader.post("/snapshot", readers=readers, **options)


class Readers:
    def __init__(self, services, ledger):
        self._services, self._ledger = services, ledger
        self.programs = [service for service in services if service.sdk is not JAVA]
        self.violations = []
        self.counts = dict.fromkeys(self.programs, 0)  # of the snapshots that have returned data
        self.failures = collections.Counter()  # by code
        self.plain_reads = 0
        self.plain_errors = collections.Counter()  # by kind
        self._lock = threading.Lock()  # guards `failures`

    def total(self):
        return sum(self.counts.values())

    def check_names(self):
        """Requires that the cluster knows every resource. Later snapshots cannot, because services are killed."""
        response = request_snapshot(self.programs[0], self._services, timeout_ms=60_000)
        assert "values" in response, f"no snapshot even without a fault: {response}"

    def take_snapshot(self, reader, chooser):
        """Returns whether the snapshot has returned data."""
        # Fewer databases mean a shorter pause, and therefore an earlier next hold.
        size = min(chooser.choice((2, 2, 3, len(self._services))), len(self._services))
        services = chooser.sample(self._services, size)

        position = self._ledger.position()
        try:
            response = request_snapshot(reader, services, timeout_ms=TIMEOUT_MS, allow_unknown=True)
        except OSError as error:
            assert not isinstance(error, TimeoutError), f"{describe(reader)} never responded"
            self._count_failure("no_response")
            return False

        if "values" not in response:
            self._count_failure(response["code"] or "driver")
            if response["code"] not in EXPECTED_FAILURES:
                self.violations.append(f"a snapshot by {describe(reader)} has failed with {response}")
            return False

        contents = {service.name: Contents.parse(values) for service, values in zip(services, response["values"])}
        for error in self._ledger.errors(contents, position).values():
            self.violations.append(f"in a snapshot by {describe(reader)}, {error}")
        self.counts[reader] += 1
        return True

    def read_without_hold(self):
        position = self._ledger.position()
        with contextlib.suppress(OSError):  # A database is down.
            contents = {service.name: Contents.query(service.database.server, service.name) for service in self._services}
            self.plain_errors.update(self._ledger.errors(contents, position).keys())
            self.plain_reads += 1

    def _count_failure(self, cause):
        with self._lock:
            self.failures[cause] += 1
