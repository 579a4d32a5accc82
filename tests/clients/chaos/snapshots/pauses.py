"""The pauses of a cluster, from the histogram vow_hold_pause_seconds of its nodes."""
import collections
import contextlib
import math
import re

BUCKET = re.compile(r'^vow_hold_pause_seconds_bucket\{le="(\S+)"\} (\S+)$', re.MULTILINE)
SUM = re.compile(r"^vow_hold_pause_seconds_sum (\S+)$", re.MULTILINE)
TERM = re.compile(r"^vow_term (\S+)$", re.MULTILINE)


class Pauses:
    """Keeps the last sample of each term, because a histogram ends with the term of its leader."""

    def __init__(self, cluster):
        self._nodes = cluster.nodes
        self._buckets = {}  # for each term, the cumulative counts by their upper bound in seconds
        self._seconds = {}  # by term

    def sample(self):
        for node in self._nodes:
            with contextlib.suppress(OSError):  # The node is down.
                self._record(node.metrics())

    def statistics(self, elapsed_seconds):
        buckets = collections.Counter()
        for counts in self._buckets.values():
            buckets.update(counts)

        count, seconds = buckets[math.inf], sum(self._seconds.values())
        if not count:
            return {"pauses": 0}

        return {"pauses": count,
                "pause_mean_ms": round(1000 * seconds / count, 1),
                "pause_median_ms": round(1000 * quantile(buckets, 0.5), 1),
                "pause_p99_ms": round(1000 * quantile(buckets, 0.99), 1),
                "paused_share": round(seconds / elapsed_seconds, 3)}

    def _record(self, metrics):
        if total := SUM.search(metrics):
            term = TERM.search(metrics)[1]
            self._buckets[term] = {float(bound): int(float(count)) for bound, count in BUCKET.findall(metrics)}
            self._seconds[term] = float(total[1])


def quantile(buckets, share):
    """Interpolates within a bucket, as Prometheus does."""
    rank = share * buckets[math.inf]
    lower_bound, lower_count = 0, 0
    for bound, count in sorted(buckets.items())[:-1]:
        if count >= rank:
            return lower_bound + (bound - lower_bound) * (rank - lower_count) / (count - lower_count)
        lower_bound, lower_count = bound, count
    return lower_bound
