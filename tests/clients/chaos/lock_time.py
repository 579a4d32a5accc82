"""Measures in the databases how long each `xa` branch stays prepared, and so keeps its rows locked."""
import contextlib
import threading
from dataclasses import dataclass

from chaos.sampler import OUTAGES

INTERVAL_SECONDS = 0.5
MAX_SECONDS_WITH_AGENTS = 15


@dataclass
class PreparedSpan:
    """Consecutive listings of a server that have a branch. A failover can bring the branch back, in a new span."""

    server: str
    branch: str
    start: float
    end: float


def prepared_names(server):
    return {value for value in server.prepared_branches() if value.startswith("vow.")}


class PreparedWatch:
    """Adds to `history.prepared_spans` for the duration of a `with` block.

    Each server has its own thread, because a query of a frozen one blocks.
    """

    def __init__(self, servers, history):
        self._history = history
        self._is_over = threading.Event()
        self._threads = [threading.Thread(target=self._run, args=(server,), daemon=True) for server in servers]

    def __enter__(self):
        for thread in self._threads:
            thread.start()

    def __exit__(self, *_):
        self._is_over.set()
        for thread in self._threads:
            thread.join()

    def _run(self, server):
        listed = {}
        while not self._is_over.wait(INTERVAL_SECONDS):
            with contextlib.suppress(*OUTAGES):
                listed = record_listing(self._history, listed, server.name, prepared_names(server))


def record_listing(history, previous, server, names):
    """Returns the spans of a listing by their names. It extends those of the `previous` result, and adds the others."""
    now, spans = history.now(), {}
    for name in names:
        if name in previous:
            spans[name] = previous[name]
            spans[name].end = now
        else:
            spans[name] = PreparedSpan(server, name, now, now)
            history.prepared_spans.append(spans[name])
    return spans


def seconds_prepared(span, history):
    """Returns the length of a span without the outages of databases, each of which lasts until commits have resumed.

    The outage of any database counts, because a transaction that waits for one keeps its branches in the others.
    """
    outages = [(injection.start, injection.end + (injection.pause or 0))
               for injection in history.injections if injection.is_database_outage]
    overlaps = (min(span.end, end) - max(span.start, start) for start, end in outages)
    return span.end - span.start - sum(overlap for overlap in overlaps if overlap > 0)


def longest_prepared(history):
    return max((seconds_prepared(span, history) for span in history.prepared_spans), default=0)


def lock_time(system, history, options):
    """Checks that no branch has stayed prepared for longer than agents allow."""
    if not history.prepared_spans:
        yield "no listing of a database has had a prepared branch, so nothing was measured"

    for span in history.prepared_spans:
        seconds = seconds_prepared(span, history)
        if seconds > MAX_SECONDS_WITH_AGENTS:
            yield f"{span.branch} stayed prepared in {span.server} for {seconds:.1f} s, from {span.start:.1f} s on"
