"""Samples the memory and the loop of each node."""
import contextlib
import dataclasses
import http.client
import math
import re
import threading

from processes import wait_until

INTERVAL_SECONDS = 0.2
GAUGES = re.compile(rb"^vow_(heap_bytes|state_bytes|calls_bytes|term) (\S+)$", re.MULTILINE)
ITERATIONS = re.compile(rb'^vow_loop_iteration_cpu_seconds_bucket\{le="(\S+)"\} (\d+)$', re.MULTILINE)


@dataclasses.dataclass
class Sample:
    heap: int
    accounted: int
    term: int
    iterations: dict  # cumulative counts by their upper bound in seconds


@dataclasses.dataclass
class Usage:
    """The maxima of one node in a period."""

    heap: int
    accounted: int
    resident: int
    resident_growth: int
    iteration_seconds: tuple  # the bounds of the longest iteration
    terms: int  # that began in the period


def parse_sample(metrics):
    gauges = {name.decode(): int(float(value)) for name, value in GAUGES.findall(metrics)}
    if "term" not in gauges:
        raise OSError("the node's loop does not respond")
    iterations = {float(bound): int(count) for bound, count in ITERATIONS.findall(metrics)}
    accounted = gauges["state_bytes"] + gauges["calls_bytes"]
    return Sample(gauges["heap_bytes"], accounted, gauges["term"], iterations)


class Monitor:
    def __init__(self, node, tls):
        self.node = node
        self._connection = node.connect(tls, timeout=30)
        self._lock = threading.Lock()  # guards the connection and the samples
        self._is_over = threading.Event()
        self._samples = []
        self._resident_at_start = 0
        self.begin_period()
        threading.Thread(target=self._run, daemon=True).start()

    def stop(self):
        self._is_over.set()

    def sample(self):
        """Takes a sample as soon as the node's loop responds."""
        def try_sample():
            assert self.node.process.is_running(), f"{self.node.name} has exited"
            return self._scrape()

        return wait_until(f"{self.node.name} sends its metrics", try_sample)

    def _scrape(self):
        with self._lock:
            try:
                self._connection.request("GET", "/metrics")
                text = self._connection.getresponse().read()
            except (OSError, http.client.HTTPException) as error:
                self._connection.close()
                raise OSError(f"{self.node.name} has not sent its metrics: {error!r}") from error

            self._samples.append(parse_sample(text))
            return self._samples[-1]

    def begin_period(self):
        self._resident_at_start = self.node.process.reset_peak_memory()
        self._samples = []
        self.sample()

    def forgive_fault(self):
        """Removes the fault's elections from the period. The memory and the loop of the recovery still count."""
        earlier = list(self._samples)
        last = self.sample()
        with self._lock:
            has_restarted = any(each.iterations[math.inf] > last.iterations[math.inf] for each in earlier)
            iterations = dict.fromkeys(last.iterations, 0) if has_restarted else earlier[0].iterations
            self._samples[0] = dataclasses.replace(earlier[0], term=last.term, iterations=iterations)

    def usage(self):
        samples = list(self._samples)
        first, last = samples[0], samples[-1]
        counts = {bound: count - first.iterations[bound] for bound, count in last.iterations.items()}
        upper = min(bound for bound, count in counts.items() if count == counts[math.inf])
        lower = max((bound for bound in counts if bound < upper), default=0)

        resident = self.node.process.peak_memory_bytes()
        return Usage(heap=max(sample.heap for sample in samples),
                     accounted=max(sample.accounted for sample in samples),
                     resident=resident, resident_growth=resident - self._resident_at_start,
                     iteration_seconds=(lower, upper), terms=last.term - first.term)

    def _run(self):
        while not self._is_over.wait(INTERVAL_SECONDS):
            with contextlib.suppress(OSError):
                self._scrape()
