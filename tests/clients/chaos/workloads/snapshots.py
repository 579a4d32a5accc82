"""Transfers with only `xa` branches, while the SDKs take snapshots and `vow dump` saves all databases."""
import collections
import functools
import itertools
import math
import random
import threading
from concurrent.futures import ThreadPoolExecutor

from chaos.faults import FAULTS, one_round
from chaos.history import Operation
from chaos.nemesis import STALL_SECONDS, inject_faults
from chaos.snapshots.dumps import Dumps
from chaos.snapshots.ledger import Ledger
from chaos.snapshots.pauses import Pauses
from chaos.snapshots.readers import Readers
from chaos.snapshots.seata_xa import tolerate_unknown_branches
from chaos.workloads.bank import Bank, choose_account
from chaos.workloads.languages import in_lock_order, start_java_services
from conformance.pooler import Pooler
from conformance.transfers import Transfer
from mixed.java import SEATA, TIMEOUT_MS
from processes import wait_until

REPEATS = {"service_kill": 2, "leader_kill": 2}
# The guarantee of snapshots excludes these.
FAILOVERS = [fault.name for fault in FAULTS if fault.promotes]
SNAPSHOTS_PER_DUMP = 100
# Each reader takes a number of snapshots between two faults. It grows with --snapshots, so that outages do not prolong the run.
MIN_SNAPSHOTS_PER_FAULT = 3
MAX_FAULTS = 50
# With short retentions, periods with and without kills of the leader alternate.
LEADER_KILL_SECONDS, CALM_SECONDS = 80, 130


class Snapshots(Bank):
    defaults = {"databases": ["postgres", "mysql"], "rate": 20, "faults": one_round(REPEATS, without=FAILOVERS)}
    has_standbys = False

    def __init__(self, sandbox, options):
        super().__init__(sandbox, options)
        self.checkers = (*tolerate_unknown_branches(self.checkers), self.snapshots, self.dumps, self.control, self.availability)
        self._services.extend(start_java_services(self.system))

        self._ledger = Ledger(service.name for service in self._services)
        self._readers = Readers(self._services, self._ledger)
        self._dumps = Dumps(self.system, self._ledger)
        self._pauses = Pauses(self.system.cluster)
        self._is_over = threading.Event()
        self._stalls = []
        self._seconds = 0

    def next_operation(self, chooser):
        account = choose_account(chooser)
        count = min(chooser.choice((2, 3, 3)), len(self._services))
        services = in_lock_order(chooser.sample(self._services, count), self._services, account)
        transfer = Transfer(services, ["xa"] * count, account)

        # A registered transaction has no shared branches.
        has_java = any(service.sdk is SEATA for service in services)
        kind = "seata" if has_java else chooser.choice(("native", "shared"))

        send = functools.partial(self._send, kind)
        fails = chooser.random() < 0.1
        return Operation(kind, services, transfer.modes, functools.partial(self._run, send, transfer, fails))

    def drive(self, system, history, options):
        self._readers.check_names()

        tasks = [functools.partial(self._take_snapshot, reader, random.Random(f"{options.seed} reader {number}"), history)
                 for number, reader in enumerate(self._readers.programs)]
        tasks += [self._dump_if_due, self._observe]

        with ThreadPoolExecutor(len(tasks)) as pool:
            loops = [pool.submit(self._repeat, task) for task in tasks]
            try:
                inject_faults(system, history, options, functools.partial(self._await_reads, history, options),
                              functools.partial(is_allowed, history, options))
            finally:
                self._is_over.set()
                self._seconds = history.now()

        failures = [*self._readers.failures, *self._dumps.failures]
        (system.sandbox.logs / "failures.log").write_text("".join(f"{failure}\n" for failure in failures))
        for loop in loops:
            loop.result()

    def _place(self, sdks, servers):
        """Gives each SDK one database, so that any two databases have many transfers in common."""
        pooled = [Pooler(self.system.sandbox, server) if server.name == "postgres" else server for server in servers]
        return list(zip(sdks, itertools.cycle(pooled)))

    def _send(self, kind, transfer, fails):
        work = transfer.work() | ({"fail": True} if fails else {})
        if kind == "shared":
            share_branches(work)

        self._ledger.begin(transfer.id, [service.name for service in transfer.programs])
        transfer.run(work, TIMEOUT_MS, registered=kind == "seata")
        if transfer.outcome == "committed":
            self._ledger.acknowledge(transfer.id)

    def _repeat(self, task):
        """Calls the task, which returns the seconds until its next call, until the faults have ended."""
        while not self._is_over.is_set():
            self._is_over.wait(task())

    def _take_snapshot(self, reader, chooser, history):
        # Only the leader's rationing limits the rate. A dead service fails immediately.
        return 0 if self._readers.take_snapshot(reader, chooser, history) else 0.1

    def _due_dumps(self):
        return math.ceil(self._readers.total() / SNAPSHOTS_PER_DUMP)

    def _dump_if_due(self):
        if len(self._dumps.complete) < self._due_dumps():
            self._dumps.take()
        return 1

    def _observe(self):
        self._pauses.sample()
        self._readers.read_without_hold()
        return 2

    def _await_reads(self, history, options):
        """Waits for further snapshots and the due dumps. Returns whether the run has enough of them, or has stalled."""
        readers, dumps = self._readers, self._dumps
        quota = max(MIN_SNAPSHOTS_PER_FAULT, math.ceil(options.snapshots / MAX_FAULTS / len(readers.programs)))
        targets = {reader: count + quota for reader, count in readers.counts.items()}
        try:
            for reader, target in targets.items():
                while readers.counts[reader] < target:
                    readers.await_snapshot(reader)

            is_enough = readers.total() >= options.snapshots
            due = self._due_dumps()
            wait_until("a dump has succeeded", lambda: len(dumps.complete) >= due, STALL_SECONDS)
        except AssertionError as error:
            self._stalls.append(f"after the {history.injections[-1]}: {error}; see failures.log")
            return True

        history.report(f"  {readers.total()} snapshots and {len(dumps.complete)} dumps so far")
        return is_enough

    def snapshots(self, system, history, options):
        return self._readers.violations(history)

    def dumps(self, system, history, options):
        return self._dumps.violations()

    def control(self, system, history, options):
        if not self._readers.plain_errors["torn"]:
            yield f"none of {self._readers.plain_reads} reads without a hold has seen half a transfer"

    def availability(self, system, history, options):
        return self._stalls

    def statistics(self, history):
        readers, dumps = self._readers, self._dumps
        return {"snapshots": readers.total(),
                "snapshots_by_sdk": {reader.sdk.name.lower(): count for reader, count in readers.counts.items()},
                "failed_snapshots": collections.Counter(sorted(failure.cause for failure in readers.failures)),
                "dumps": len(dumps.complete),
                "failed_dumps": len(dumps.failures),
                "plain_reads": readers.plain_reads,
                "plain_read_errors": readers.plain_errors,
                **self._pauses.statistics(self._seconds)}


def is_allowed(history, options, fault):
    """Lets a leader last long enough to give up the unknown Seata branches, which hold back the expiry of rows."""
    is_calm = options.short_retentions and history.now() % (LEADER_KILL_SECONDS + CALM_SECONDS) >= LEADER_KILL_SECONDS
    return not (is_calm and fault.name == "leader_kill")


def share_branches(work):
    """Directs every call of the work to the route with shared branches."""
    while call := work.get("call"):
        call["url"] += "/shared"
        work = call["work"]
