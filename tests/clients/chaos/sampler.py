"""Samples everything that must not grow without bound: memory, data directories and Vow's tables."""
import contextlib
import re
import sqlite3
import subprocess
import threading

from chaos.system import describe
from conformance.program import Program
from conformance.sdks import GO, JAVA, TYPESCRIPT
from mixed.java import SEATA

INTERVAL_SECONDS = 10
# A fault makes a sample fail. It is retried soon, because a database may be available for only a few seconds between faults.
RETRY_SECONDS = 1
OUTAGES = (OSError, sqlite3.Error, subprocess.TimeoutExpired)
LIST_TABLES = {"postgres": "SELECT tablename FROM pg_tables",
               "sqlite": "SELECT name FROM sqlite_master WHERE type = 'table'"}


class Sampler:
    """Adds to `history.samples` on a thread of its own, for the duration of a `with` block."""

    def __init__(self, system, history):
        self._system, self._history = system, history
        self._is_over = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def __enter__(self):
        self._thread.start()

    def __exit__(self, *_):
        self._is_over.set()
        self._thread.join()

    def _run(self):
        sampled_at = {}
        while not self._is_over.wait(RETRY_SECONDS):
            for owner, sizes in self._sources():
                now = round(self._history.now())
                if now < sampled_at.get(owner, 0) + INTERVAL_SECONDS:
                    continue

                with contextlib.suppress(*OUTAGES):
                    self._record(now, owner, dict(sizes))
                    sampled_at[owner] = now

    def _sources(self):
        """Yields each owner with a generator of its sizes, which measures nothing until it is read."""
        for node in self._system.cluster.nodes:
            yield node.name, node_sizes(node)
        for service in self._system.services:
            yield describe(service), service_sizes(service)
        for number, relay in enumerate(self._system.pipeline.relays if self._system.pipeline else ()):
            yield f"relay-{number}", relay_sizes(relay)

    def _record(self, now, owner, sizes):
        for quantity, value in sizes.items():
            self._history.samples.setdefault(quantity, {}).setdefault(owner, []).append((now, value))


def node_sizes(node):
    gauges = dict(re.findall(r"^vow_(\w+)_bytes (\S+)$", node.metrics(), re.MULTILINE))
    yield "node_memory", node.process.resident_bytes()
    if "state" in gauges:  # It is missing while the node's loop does not respond.
        yield "heap", int(float(gauges["heap"]))
        yield "accounted", int(float(gauges["state"]) + float(gauges["calls"]))
    yield "data_directory", sum(path.stat().st_size for path in node.data.rglob("*") if path.is_file())


def service_sizes(service):
    if service.sdk is SEATA:  # It has neither code nor tables of Vow.
        return

    database = service.database
    names = database.query(LIST_TABLES.get(database.server.name, "SHOW TABLES"))
    tables = [name for name in names if name.startswith("vow_")]
    if tables:
        counts = database.query(";".join(f"SELECT count(*) FROM {table}" for table in tables))
        yield from zip(tables, map(int, counts))

    # Go's conformance program runs under the race detector, whose own memory keeps growing. A JVM and Node.js grow
    # into their heaps after each restart.
    if not (service.sdk is GO and isinstance(service, Program)) and service.sdk.name not in (JAVA.name, TYPESCRIPT.name):
        yield "service_memory", service.process.resident_bytes()


def relay_sizes(relay):
    yield "relay_memory", relay.process.resident_bytes()
