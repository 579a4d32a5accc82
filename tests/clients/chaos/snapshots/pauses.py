"""The pauses of a cluster, from the histogram vow_hold_pause_seconds of its nodes."""
import collections
import contextlib
import math
import re

BUCKET = re.compile(r'^vow_hold_pause_seconds_bucket\{le="(\S+)"\} (\S+)$', re.MULTILINE)
SUM = re.compile(r"^vow_hold_pause_seconds_sum (\S+)$", re.MULTILINE)


class Pauses:
    """Adds up the growth of the histograms, because a node loses its own in a restart."""

    def __init__(self, cluster):
        self._nodes = cluster.nodes
        self._previous = {}  # the buckets and the sum, by node
        self._buckets = collections.Counter()  # cumulative counts by their upper bound in seconds
        self._seconds = 0

    def sample(self):
        for node in self._nodes:
            with contextlib.suppress(OSError):  # The node is down.
                self._add(node, node.metrics())

    def statistics(self, elapsed_seconds):
        count = self._buckets[math.inf]
        if not count:
            return {"pauses": 0}

        return {"pauses": count,
                "pause_mean_ms": round(1000 * self._seconds / count, 1),
                "pause_median_ms": round(1000 * self._quantile(0.5), 1),
                "pause_p99_ms": round(1000 * self._quantile(0.99), 1),
                "paused_share": round(self._seconds / elapsed_seconds, 3)}

    def _add(self, node, metrics):
        if not (total := SUM.search(metrics)):
            return
        buckets = {float(bound): int(float(count)) for bound, count in BUCKET.findall(metrics)}
        seconds = float(total[1])

        old_buckets, old_seconds = self._previous.get(node, ({}, 0))
        if seconds < old_seconds:  # The node has restarted.
            old_buckets, old_seconds = {}, 0
        self._previous[node] = buckets, seconds

        self._buckets.update(buckets)
        self._buckets.subtract(old_buckets)
        self._seconds += seconds - old_seconds

    def _quantile(self, share):
        """Interpolates within a bucket, as Prometheus does."""
        rank = share * self._buckets[math.inf]
        lower_bound, lower_count = 0, 0
        for bound, count in sorted(self._buckets.items())[:-1]:
            if count >= rank:
                return lower_bound + (bound - lower_bound) * (rank - lower_count) / (count - lower_count)
            lower_bound, lower_count = bound, count
        return lower_bound
