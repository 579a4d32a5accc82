"""A rolling upgrade from the previous release, under the transfers of `bank` and `messages`."""
import itertools
import json
import signal
import time
from dataclasses import replace

from chaos.faults import FAULTS, kill_during_commit
from chaos.history import Injection
from chaos.nemesis import inject_faults, observe_recovery
from chaos.workloads.bank import Bank
from chaos.workloads.messages import Messages
from conformance.program import Program
from conformance.sdks import JAVA, PREVIOUS, PREVIOUS_SDKS, TYPESCRIPT
from processes import wait_until
from servers import VOW, Node, output_of

PREVIOUS_VOW = PREVIOUS / "build/dev/cli/vow"
CURRENT_SDKS = {previous: sdk for sdk, previous in PREVIOUS_SDKS.items()}

# A leader of the previous release rejects the TCC branches and saga steps of these SDKs, which therefore get none at first.
XA_ONLY_SDKS = {replace(sdk, has_callbacks=False): sdk for sdk in (JAVA, TYPESCRIPT)}

FAULT_NAMES = ("service_kill", "service_pause", "leader_kill", "relay_kill", "restart")
PUBLISHING_SHARE = 0.2
RESPONSIVE_SECONDS = 1


class Upgrade(Messages):
    """Each service has two processes, so that two releases can share its database. One fault follows each step."""

    # Each caller starts two operations per second even if none ends. Six callers can exceed what two cores complete, and
    # `pauses` would then measure the queue instead of the replacement.
    defaults = {"callers": 3, "rate": 30, "max_pause": 3, "seconds": 0,
                "faults": [fault for fault in FAULTS if fault.name in FAULT_NAMES]}
    has_standbys = False  # No database fails over.
    vow = PREVIOUS_VOW
    relay_command = (PREVIOUS_VOW, "agent")
    has_rabbitmq = False  # The previous release lacks this sink.

    def __init__(self, sandbox, options):
        self._seed = options.seed
        super().__init__(sandbox, options)
        self.checkers += (self.pauses,)
        self._cluster = self.system.cluster
        self._previous_version = supported_version(PREVIOUS_VOW)
        self._backup = sandbox.directory() / "backup"
        self._pauses = []  # for each replaced node: a description, the longest pause of all commits, that of one SDK, and its name
        self._last_turns = {}  # the time at which each SDK was last chosen for a distributed operation

        for service in self._services:
            self._add_process(service, service.sdk)
        for relay in self._pipeline.relays:
            self._pipeline.replace_with_agent(relay, PREVIOUS_VOW)

    def next_operation(self, chooser):
        workload = Messages if chooser.random() < PUBLISHING_SHARE else Bank
        return workload.next_operation(self, chooser)

    def drive(self, system, history, options):
        self._history = history
        steps = self._steps()

        def take_step():
            """Returns true if none is left."""
            return next(steps, "finished") == "finished"

        inject_faults(system, history, options, after_recovery=take_step)

    def _steps(self):
        """Yields after each step. The order is harsher than the runbook's: it rolls back beneath newer clients."""
        first_relay, second_relay = self._pipeline.relays
        second_processes = [processes[0] for processes in self.system.further_processes.values()]

        self._cluster.vow("backup", "save", self._backup)
        yield from self._replace_nodes(VOW)
        yield self._bind_outboxes()
        yield self._replace_agent(first_relay, VOW)
        yield self._replace_processes(second_processes, CURRENT_SDKS)

        yield from self._replace_nodes(PREVIOUS_VOW)
        yield self._replace_processes(second_processes, PREVIOUS_SDKS)
        yield self._replace_processes(second_processes, CURRENT_SDKS)
        yield self._replace_agent(first_relay, PREVIOUS_VOW)
        yield self._add_stateless_processes()

        yield from self._replace_nodes(VOW)
        yield self._use_callbacks_of_stateless_processes()
        yield self._finalize()
        yield self._replace_agent(second_relay, VOW)
        yield self._replace_agent(first_relay, VOW)
        yield self._replace_processes(self._services, CURRENT_SDKS)
        self._restore_backup()

    def _admit(self, cluster):
        """The services scan at the SDKs' default interval. The rapid scans of so many processes would overload two cores."""
        return super()._admit(cluster) | {"BANK_RECOVERY_MS": "5000"}

    def _place(self, sdks, servers):
        """Returns two services each for PostgreSQL and MySQL, and one for each other server. The seed rotates the SDKs.

        After a leader change, all processes reconnect and scan concurrently. With every SDK on every server, that alone
        can occupy two cores for seconds.
        """
        rotation = itertools.islice(itertools.cycle(sdks), self._seed % len(sdks), None)
        return [(PREVIOUS_SDKS[next(rotation)], server) for server in servers + self.system.agent_servers()]

    def _choose_publishers(self):
        """Returns the services that the agents relay and serve.

        A relay polls an active outbox every 10 ms for each sink, so further outboxes would occupy all idle CPU time.
        """
        return [self.system.services_on(server)[0] for server in self.system.agent_servers()]

    def _choose_participants(self, chooser, services):
        """Includes the SDK that has gone longest without a distributed operation.

        Java and TypeScript have few processes. A purely random choice would leave them idle for seconds, and the checker
        `pauses` cannot tell an SDK that had no work from one that could not commit.
        """
        sdks = [process.sdk for service in services for process in self._processes_of(service)]
        most_overdue = min(sdks, key=lambda sdk: self._last_turns.get(sdk, 0))

        while True:
            chosen = super()._choose_participants(chooser, services)
            processes = [chooser.choice(self._processes_of(service)) for service in chosen]
            if any(process.sdk == most_overdue for process in processes):
                break

        if len(processes) > 1:
            self._last_turns.update({process.sdk: time.monotonic() for process in processes})
        return processes

    def _processes_of(self, service):
        return [service, *self.system.further_processes[service]]

    def _add_process(self, service, sdk):
        process = Program(self.system.sandbox, sdk, self._cluster, service.database, self._environment, is_proxied=False)
        self.system.further_processes.setdefault(service, []).append(process)

    def _replace_nodes(self, vow):
        """Replaces the leader first, so that a leader of one release has followers of the other in the next steps."""
        leader = self._cluster.leader()
        for node in sorted(self._cluster.nodes, key=lambda node: node is not leader):
            self._expect_failed_finalization(vow)
            yield self._replace_node(node, vow)

    def _expect_failed_finalization(self, vow):
        if vow == VOW:  # At least one node still has the previous release.
            self._cluster.vow("cluster", "finalize", "--reason", "too early", exit_codes=(0, 1))
            assert self._cluster_version() == self._previous_version, "a mixed cluster was finalized"

    def _cluster_version(self):
        return self._cluster.get("/v1/cluster/versions")["cluster_version"]

    def _replace_node(self, node, vow):
        wait_until("the backlog of the previous fault is gone", self._is_responsive)

        role = "leader" if node.is_leader() else "follower"
        description = f"the replacement of the {role} {node.name} with the {release_of(vow)} release"
        self._history.report(description)

        start = self._history.now()
        node.process.signal(signal.SIGTERM)
        assert node.process.wait() == 0, f"{node.name} has not stopped cleanly; see {node.process.log}"
        node.respawn(self.system.sandbox, vow)
        self._cluster.use_binary(vow)
        self._cluster.wait_until_healthy()

        self._await_commits("node_replacement", description, start)
        self._pauses.append((description, *self._longest_pauses(start)))

    def _is_responsive(self):
        return all(operation.end - operation.start < RESPONSIVE_SECONDS for operation in self._history.operations[-10:])

    def _longest_pauses(self, start):
        """Returns the longest time since `start` without a distributed commit, that without one of some SDK, and that SDK."""
        ends = {process.sdk: [] for process in self.system.processes_of_services()}
        for operation in list(self._history.operations):
            if operation.outcome == "committed" and operation.end > start and len(operation.services) > 1:
                for service in operation.services:
                    ends[service.sdk].append(operation.end)

        def longest_gap(times):
            bounds = [start, *sorted(times), self._history.now()]
            return max(later - earlier for earlier, later in itertools.pairwise(bounds))

        slowest = max(ends, key=lambda sdk: longest_gap(ends[sdk]))
        return longest_gap(itertools.chain(*ends.values())), longest_gap(ends[slowest]), slowest.name

    def _bind_outboxes(self):
        self._history.report("the binding of the outboxes")
        for service in self._publishers:
            self._cluster.vow("outbox", "bind", "--db", service.database.url, "--reason", "upgrade")

    def _replace_agent(self, relay, vow):
        self._history.report(f"the replacement of an agent with the {release_of(vow)} release")
        self._pipeline.replace_with_agent(relay, vow)

    def _replace_processes(self, processes, sdks):
        """Kills each process, if possible while a branch is prepared, which the other release must then finish."""
        description = f"the replacement of {len(processes)} processes with the {release_of(sdks)} SDKs"
        self._history.report(description)

        start = self._history.now()
        for process in processes:
            kill_during_commit(self.system, process, seconds=5)
            process.sdk = sdks[process.sdk]
            process.deploy()
        self._await_commits("service_replacement", description, start)

    def _finalize(self):
        self._history.report("the finalization")
        version = supported_version(VOW)
        is_raised = version > self._previous_version
        assert ("upgrade_not_finalized" in str(self._cluster.get("/v1/status")["findings"])) == is_raised

        self._cluster.vow("cluster", "finalize", "--reason", "test")
        assert self._cluster_version() == version
        if is_raised:
            self._expect_failed_rollback()

    def _expect_failed_rollback(self):
        # The leader has the new version in its log, whereas a follower may still lack it.
        node = self._cluster.leader()
        node.process.kill()
        node.respawn(self.system.sandbox, PREVIOUS_VOW)
        assert node.process.wait() != 0 and "VOW-1009" in node.process.log.read_text(), "a rollback is still possible"
        node.respawn(self.system.sandbox, VOW)
        self._cluster.wait_until_healthy()

    def _add_stateless_processes(self):
        """Adds processes in Java and TypeScript to services whose tables the previous release has created, and still uses."""
        self._history.report("the start of processes in Java and TypeScript")
        for service, sdk in itertools.product(self._publishers, XA_ONLY_SDKS):
            self._add_process(service, sdk)

    def _use_callbacks_of_stateless_processes(self):
        """These processes have not restarted since the previous release rejected their sessions."""
        self._history.report("the first TCC branches and saga steps in Java and TypeScript")
        for process in self.system.processes_of_services():
            process.sdk = XA_ONLY_SDKS.get(process.sdk, process.sdk)
            process.modes = process.sdk.modes(process.database.server.name)

    def _restore_backup(self):
        """Starts a separate node from the backup that the previous release has saved under load."""
        self._history.report("the restore of the previous release's backup")
        data = self.system.sandbox.directory() / "data"
        output_of(VOW, "backup", "restore", "--from", self._backup, "--node.data", data, "--reason", "test")

        node = Node("restored")
        node.spawn(self.system.sandbox, data)
        wait_until("the restored node is the leader", node.is_leader)
        assert node.get("/v1/cluster")["cluster_id"] == self._cluster.get("/v1/cluster")["cluster_id"]
        assert node.get("/v1/cluster/versions")["cluster_version"] == self._previous_version, "the cluster version has changed"
        assert "token:bank" in str(node.get("/v1/grants")), "the backup has lost a grant"
        node.process.kill()

    def _await_commits(self, name, description, start):
        injection = Injection(name, description, start, self._history.now(), None)
        self._history.injections.append(injection)
        observe_recovery(self.system, self._history, injection)

    def pauses(self, system, history, options):
        for description, _, pause, sdk in self._pauses:
            if pause > options.max_pause:
                yield f"{sdk} did not commit for {pause:.1f} s during {description}"

    def statistics(self, history):
        return super().statistics(history) | {
            "replacement_pauses_s": [round(pause, 2) for _, pause, _, _ in self._pauses],
            "replacement_pauses_of_one_sdk_s": [round(pause, 2) for _, _, pause, _ in self._pauses]}


def supported_version(vow):
    return json.loads(output_of(vow, "version", "-o", "json"))["supported_version"]


def release_of(binary_or_sdks):
    return "previous" if binary_or_sdks in (PREVIOUS_VOW, PREVIOUS_SDKS) else "current"
