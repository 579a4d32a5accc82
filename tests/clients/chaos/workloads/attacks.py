"""`amplify --attacks`: scripted attacks on nodes with mostly default settings, beside ordinary transactions."""
import concurrent.futures
import functools
import math

from chaos.amplify.bystander import bystander, latency_percentiles
from chaos.amplify.control import Control
from chaos.amplify.parties import Parties
from chaos.amplify.suites import SUITES
from chaos.checkers import memory_kills, processes
from chaos.system import System

MAX_RESIDENT_MIB = 512
NEW_PROCESS_INTERVAL_SECONDS = 0.2


class Attacks:
    defaults = {"faults": [], "sdks": [], "databases": [], "callers": 1, "rate": math.inf, "seconds": 5}

    def __init__(self, sandbox, options):
        self._suite = SUITES[options.attacks]
        node_flags = [f"--memory.budget={self._suite.memory_budget_mib}MiB"]
        self.system = System(sandbox, options, node_flags, nodes=self._suite.nodes, has_tls=self._suite.has_tls)
        self._cluster = self.system.cluster
        self._parties = Parties(sandbox, self._cluster)
        self._control = Control(sandbox, self._parties.interface, self._cluster.nodes)

        self._leader = self._cluster.leader()
        self._term = self._leader.get("/v1/cluster")["term"]
        self._delays_ms = {}  # the p99 of the latency that each attack has caused, by its name
        self._max_resident_mib = 0
        self._exclusions = []  # the errors of the bystander's new processes
        self.checkers = (self.admission, self.memory, self.elections, bystander, processes, memory_kills)
        if not options.unoptimized:
            self.checkers += (self.latency,)

    def next_operation(self, chooser):
        operation = self._parties.next_operation(chooser)
        if operation.kind == "ordinary":
            operation.run = functools.partial(self._control.measure, operation.run)
        return operation

    def drive(self, system, history, options):
        for position, attack in enumerate(self._suite.attacks):
            if options.only not in attack.name:
                continue

            start = history.now()
            outcomes, delay_ms = self._control.observe(functools.partial(self._run_attack, position, options))
            self._delays_ms[attack.name] = delay_ms
            self._max_resident_mib = self._leader.process.peak_memory_bytes() >> 20

            p99_ms = latency_percentiles(history, start).get("p99_ms", math.inf)
            history.report(f"{attack.name}: p99 {p99_ms} ms, {delay_ms} ms without the machine's delays, "
                           f"peak {self._max_resident_mib} MiB, outcomes {outcomes}")
        assert self._delays_ms, f"no attack has '{options.only}' in its name"

    def _run_attack(self, position, options):
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            attack = thread.submit(self._parties.ask, "run_script", self._leader.ports, options.attacks, position,
                                   options.seconds)

            # Only with TLS does the bystander have a quota, which must leave room for its new processes.
            while self._suite.has_tls and not attack.done():
                try:
                    self._parties.bystander.start_process()
                except (AssertionError, OSError) as error:
                    self._exclusions.append(f"{self._suite.attacks[position].name}: {error!r}")
                concurrent.futures.wait([attack], NEW_PROCESS_INTERVAL_SECONDS)
            return attack.result()

    def latency(self, system, history, options):
        limits = {attack.name: attack.max_p99_ms for attack in self._suite.attacks}
        for name, p99_ms in self._delays_ms.items():
            if p99_ms > limits[name]:
                yield f"{name}: the p99 latency was {p99_ms} ms without the machine's delays"

    def admission(self, system, history, options):
        return self._exclusions

    def memory(self, system, history, options):
        if self._max_resident_mib > MAX_RESIDENT_MIB:
            yield f"{self._leader.name} reached {self._max_resident_mib} MiB of resident memory"

    def elections(self, system, history, options):
        term = self._cluster.get("/v1/cluster")["term"]
        if term != self._term:
            yield f"the term has risen from {self._term} to {term}"

    def statistics(self, history):
        return {"attacks": len(self._delays_ms), "max_resident_mib": self._max_resident_mib,
                "max_p99_ms": max(self._delays_ms.values(), default=0)}
