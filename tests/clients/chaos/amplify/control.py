"""Measures how long the machine, and not an attack, has delayed a commit.

A commit also waits while the disk stalls, while the hypervisor suspends the machine, and while other programs have the
cores. A bound on its whole latency would therefore fail by chance. Two measurements show such delays:

- The control is a node that no attack reaches. It commits all the time, so a stall of the machine makes it late too.
- The kernel counts how long each thread was ready to run without having a core. A node under attack needs more CPU time
  than the control, so it waits longer for a busy core.

Both can see the same delay, so only the larger one is subtracted from a commit's latency.
"""
import bisect
import contextlib
import itertools
import math
import statistics
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from chaos.amplify.bystander import Bystander
from processes import wait_until
from servers import Cluster, Node

PAUSE_SECONDS = 0.005  # between the commits of the control


@dataclass
class Commit:
    """A commit on the attacked cluster."""

    start: float
    end: float
    core_wait: float  # the longest time for which one thread of the nodes has meanwhile waited for a core


class Control:
    def __init__(self, sandbox, interface, attacked_nodes):
        self._attacked_nodes = attacked_nodes
        cluster = Cluster(sandbox, 1, new_node=lambda name, tls: Node("control"))
        self._client = Bystander(cluster, interface, hold_limit_ms=None)
        sandbox.callback(self._client.stop)

        self._commits = []
        self._starts = set()  # of the commits in flight

    def measure(self, commit):
        """Calls a function that commits on the attacked cluster, and returns its result."""
        earlier_waits = self._core_waits()
        start = time.monotonic()
        self._starts.add(start)
        try:
            return commit()
        finally:
            end = time.monotonic()
            waits = (seconds - earlier_waits.get(thread, 0) for thread, seconds in self._core_waits().items())
            self._commits.append(Commit(start, end, max(waits)))
            self._starts.discard(start)

    def observe(self, attack):
        """Calls a function, and returns its result and the `p99_delay_ms` of the commits that began meanwhile."""
        start = time.monotonic()
        with self._beating() as beats:
            result = attack()
            end = time.monotonic()
            wait_until("the commits of the attack have ended", lambda: min(self._starts.copy(), default=end) >= end)

        return result, p99_delay_ms([commit for commit in self._commits if start <= commit.start < end], beats)

    @contextlib.contextmanager
    def _beating(self):
        """Keeps the control committing, and yields a growing list of the times at which it has committed."""
        beats = []
        is_over = threading.Event()

        def keep_committing():
            while not is_over.wait(PAUSE_SECONDS):
                self._client.commit()
                beats.append(time.monotonic())

        with ThreadPoolExecutor(1) as thread:
            committing = thread.submit(keep_committing)
            try:
                yield beats
            finally:
                is_over.set()
        committing.result()

    def _core_waits(self):
        return {thread: seconds for node in self._attacked_nodes for thread, seconds in node.process.core_waits().items()}


def p99_delay_ms(commits, beats):
    """Returns the p99 of the latencies without the machine's delays. `beats` are the ends of the control's commits."""
    if len(commits) < 2:
        return math.inf

    usual_gap = statistics.median(later - earlier for earlier, later in itertools.pairwise(beats))

    def delay(commit):
        between = beats[bisect.bisect(beats, commit.start):bisect.bisect(beats, commit.end)]
        gaps = (later - earlier for earlier, later in itertools.pairwise([commit.start, *between, commit.end]))
        stalled = sum(max(0, gap - usual_gap) for gap in gaps)
        return commit.end - commit.start - max(stalled, commit.core_wait)

    return round(1000 * statistics.quantiles(map(delay, commits), n=100, method="inclusive")[98], 1)
