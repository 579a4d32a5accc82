"""Batches of requests that are cheap to send and expensive to serve, beside ordinary transactions."""
import collections
import contextlib
import itertools
import json
import math
import random
import shutil
import time

from chaos.amplify.bystander import bystander, latency_percentiles
from chaos.amplify.definitions import MAX_HEADERS, SERVICE_NAME
from chaos.amplify.monitor import Monitor
from chaos.amplify.parties import Parties
from chaos.checkers import memory_kills, processes
from chaos.history import Injection
from chaos.nemesis import schedule
from chaos.system import System
from processes import free_port, wait_until
from servers import VOW, client_context, output_of

MIB = 1 << 20
BUDGET = 512 * MIB
# ../README.md justifies these bounds. Each allowance is in addition to the heap of an idle node.
PEAK_FACTOR, PEAK_ALLOWANCE = 2, 48 * MIB
REST_FACTOR, REST_ALLOWANCE = 1.25, 24 * MIB
KEPT_FRACTION = 1 / 3  # of the highest accounted bytes so far
MAX_ITERATION_SECONDS = 0.1

RELEASE_TIMEOUT_SECONDS = 10
HOLD_LIMIT_MS = 1500  # of the bystander; the maximum, because a batch saturates the leader
# Short retentions let the work of a batch end soon.
NODE_FLAGS = (f"--memory.budget={BUDGET}", "--transactions.default_timeout=10s",
              "--transactions.max_timeout=10s", "--transactions.grace_period=1s", "--sessions.timeout=3s",
              "--raft.trailing_entries=100", "--sagas.allowed_hosts=127.0.0.1", "--client.allow_admin=true")


class Amplify:
    defaults = {"faults": [], "sdks": [], "databases": [], "callers": 2, "rate": 40}

    def __init__(self, sandbox, options):
        service_port = free_port()
        headers = ",".join(map(str, range(MAX_HEADERS)))
        self.system = System(sandbox, options, [
            *NODE_FLAGS, f"--services={SERVICE_NAME}.url=http://127.0.0.1:{service_port}",
            f"--services={SERVICE_NAME}.allowed_headers={headers}", f"--sagas.allowed_headers={headers}"])
        self._cluster = cluster = self.system.cluster
        self.system.spared_node = cluster.nodes[0]
        self._parties = Parties(sandbox, cluster, service_port, HOLD_LIMIT_MS)
        self.next_operation = self._parties.next_operation
        self._directory = sandbox.directory()

        tls = client_context(cluster.certificates, "admin")
        self._monitors = [Monitor(node, tls) for node in cluster.nodes]
        for monitor in self._monitors:
            sandbox.callback(monitor.stop)
        self._idle_heap = max(monitor.sample().heap for monitor in self._monitors)

        self._log = sandbox.logs / "batches.log"
        self._batches = 0
        self._peak_accounted = 0
        self._maxima = collections.defaultdict(float)
        self._violations = collections.defaultdict(list)  # by checker
        self._found = []  # the checker and the message of each violation in the current batch
        self.checkers = (*map(self._checker, ("heap", "release", "snapshot", "elections")),
                         bystander, processes, memory_kills)
        if not options.unoptimized:
            self.checkers += (self._checker("loop"),)

    def drive(self, system, history, options):
        faults = schedule(system, options) if options.faults else itertools.repeat(None)
        for number, fault in zip(options.batches or itertools.count(), faults):
            is_usable = self._run_batch(number, fault, history, options)
            if not is_usable or (not options.batches and history.now() >= options.seconds):
                return

    def _run_batch(self, number, fault, history, options):
        """Returns false if the cluster cannot run another batch."""
        self._found = []
        usages, is_usable = [], True
        try:
            for monitor in self._monitors:
                monitor.begin_period()
            self._parties.ask("attack", self._parties.ports(), options.seed, number)
            self._check_snapshot()

            # A kill would hide whether the leader releases its memory, so half of the batches have none.
            chooser = random.Random(f"{options.seed} fault {number}")
            if fault and chooser.random() < 0.5:
                usages += self._check_peaks(options)
                self._inject(*fault, history, chooser)

            self._parties.ask("end_work", self._parties.ports())
            self._check_release()
            usages += self._check_peaks(options)
        except (AssertionError, OSError) as error:
            self._found.append(("release", f"the batch did not end: {error}"))
            is_usable = False
            with contextlib.suppress(AssertionError, OSError):
                usages += self._check_peaks(options)

        self._report(number, usages, history, options)
        return is_usable

    def _inject(self, fault, description, target, history, chooser):
        """Makes a new leader take over, and a restarted node recover, with the batch's work unfinished."""
        for monitor in self._monitors:
            monitor.begin_period()

        start = history.now()
        fault.inject(self.system, target, chooser)
        wait_until("the bystander commits again", self._is_committing)
        history.injections.append(Injection(fault.name, description, start, history.now(), None, pause=0))
        for monitor in self._monitors:
            monitor.forgive_fault()

    def _is_committing(self):
        with contextlib.suppress(AssertionError):
            return self._parties.bystander.commit()

    def _check_snapshot(self):
        path = self._directory / "snapshot"
        try:
            self._cluster.vow("backup", "save", path)
            loaded = json.loads(output_of(VOW, "backup", "verify", path, "--output=json"))
            if loaded["digest"] != loaded["reencoded_digest"]:
                kept = shutil.copy(path, self._log.with_name(f"index-{loaded['index']}.snapshot"))
                self._found.append(("snapshot", f"loading has changed the state in {kept}"))
        except OSError as error:
            self._found.append(("snapshot", str(error).partition(" failed: ")[2]))
        path.unlink(missing_ok=True)

    def _check_release(self):
        """Waits until the heap of each node is back at its base, apart from the pages that tables keep."""
        peak = max(monitor.usage().accounted for monitor in self._monitors)
        self._peak_accounted = max(self._peak_accounted, peak)
        base = self._idle_heap + KEPT_FRACTION * self._peak_accounted

        def excess(sample):
            return sample.heap - base - REST_FACTOR * sample.accounted

        deadline = time.monotonic() + RELEASE_TIMEOUT_SECONDS
        for monitor in self._monitors:
            while excess(sample := monitor.sample()) > REST_ALLOWANCE:
                if time.monotonic() > deadline:
                    self._found.append(("release", f"{monitor.node.name} keeps a heap of {mib(sample.heap)}, "
                                                   f"with {mib(sample.accounted)} accounted"))
                    break
                time.sleep(0.2)

    def _check_peaks(self, options):
        usages = []
        for monitor in self._monitors:
            name = monitor.node.name
            if not monitor.node.process.is_running():
                continue
            monitor.sample()
            usage = monitor.usage()
            usages.append(usage)

            # Samples miss a short peak of the heap, but the kernel's high-water mark does not.
            growth = max(usage.heap - self._idle_heap, usage.resident_growth)
            excess = growth - PEAK_FACTOR * usage.accounted
            if excess > PEAK_ALLOWANCE or usage.resident > BUDGET:
                resident = f"{mib(usage.resident)} resident (+{mib(usage.resident_growth)})"
                self._found.append(("heap", f"{name} reached a heap of {mib(usage.heap)} and {resident}, "
                                            f"with {mib(usage.accounted)} accounted"))

            lower, upper = usage.iteration_seconds
            if upper > MAX_ITERATION_SECONDS and not options.unoptimized:
                self._found.append(("loop", f"an iteration of {name} used {lower} to {upper} s of CPU time"))
            if usage.terms:
                self._found.append(("elections", f"the term of {name} has risen by {usage.terms}"))

            for key, value in (("max_resident_mib", usage.resident // MIB), ("max_excess_mib", excess // MIB),
                               ("max_iteration_seconds", upper if math.isfinite(upper) else lower)):
                self._maxima[key] = max(self._maxima[key], value)
        return usages

    def _report(self, number, usages, history, options):
        self._batches += 1
        subject, *details = self._parties.ask("describe")
        summary = f"batch {number}, {subject}"
        if usages:
            summary += (f": heap {mib(max(usage.heap for usage in usages))}, "
                        f"accounted {mib(max(usage.accounted for usage in usages))}, "
                        f"resident {mib(max(usage.resident for usage in usages))}, "
                        f"iterations up to {max(usage.iteration_seconds[1] for usage in usages)} s")
        history.report(summary)

        replay = f"--seed {options.seed} --batches {number}" + (" --faults leader_kill" if options.faults else "")
        lines = [*(f"VIOLATION: {message}" for _, message in self._found), *details,
                 f"to replay: ./dev chaos amplify {replay}"]
        text = "".join(f"           {line}\n" for line in lines)
        with self._log.open("a") as log:
            log.write(f"{history.now():7.1f} s  {summary}\n{text}")
        if self._found:
            print(text, end="", flush=True)
        for checker, message in self._found:
            self._violations[checker].append(f"{replay}: {message}")

    def _checker(self, name):
        def checker(system, history, options):
            return self._violations[name]

        checker.__name__ = name
        return checker

    def statistics(self, history):
        return {"batches": self._batches, **self._maxima, **latency_percentiles(history)}


def mib(size):
    return f"{size / MIB:.0f} MiB"
