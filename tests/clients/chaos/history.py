"""The record of a run. All times are seconds since the load began."""
import collections
import time
from collections.abc import Callable
from dataclasses import dataclass, field

OUTCOMES = ("committed", "rolled_back", "unknown")


@dataclass
class Operation:
    kind: str
    services: list
    modes: list  # how each service takes part
    run: Callable[[], str]  # returns the outcome that the caller is told
    start: float = None
    end: float = None
    outcome: str = None
    error: str = None  # set if `run` has raised an exception

    def roles(self):
        return zip(self.services, self.modes)


@dataclass
class Injection:
    """One fault. At its `end`, every process is running and reachable again."""

    name: str
    target: str
    start: float
    end: float
    promoted: object  # the server that has failed over, or None
    pause: float = None  # from the end until the affected services have committed again
    stalled: list = field(default_factory=list)  # the services that never did
    is_database_outage: bool = False

    def __str__(self):
        return f"{self.name} of {self.target}"


class History:
    def __init__(self):
        self._origin = time.monotonic()
        self.operations = []  # in the order of their ends
        self.injections = []
        self.broken_roles = set()  # the pairs of a service and a mode that have not committed after the last fault
        self.samples = {}  # by quantity and owner: pairs of a time and a size
        self.prepared_spans = []  # of the branches that lock_time.py has seen
        self.lock_requests = []  # of the clients in locks/clients.py
        self.seconds = 0  # the time for which faults were injected

    def now(self):
        return time.monotonic() - self._origin

    def outcomes(self):
        counts = collections.Counter(operation.outcome for operation in self.operations)
        return {outcome: counts[outcome] for outcome in OUTCOMES}

    def failovers(self):
        return [injection for injection in self.injections if injection.promoted]

    def kills(self):
        return [injection for injection in self.injections if injection.name.endswith("_kill")]

    def report(self, message):
        print(f"{self.now():7.1f} s  {message}", flush=True)
