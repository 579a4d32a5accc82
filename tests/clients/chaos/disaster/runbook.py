"""The commands of docs/operate/runbooks/restore.md. runbook.log records each with its output."""
import json
import shutil
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from chaos.nemesis import STALL_SECONDS
from processes import wait_until
from servers import VOW

CONFIRMATIONS = ("--all-resources", "--participants-restarted")
REASON = "--reason=all volumes were lost"
APPLY = ("--apply", REASON)


@dataclass
class Report:
    """The result of `vow recover resolve`."""

    is_settled: bool
    transactions: list
    missing: list
    rolled_back: list
    conflicts: list

    def planned(self, plan):
        return {transaction["xid"] for transaction in self.transactions if transaction["plan"] == plan}


class Runbook:
    def __init__(self, system):
        self._system, self._cluster = system, system.cluster
        self._cluster_id = self._cluster.get("/v1/cluster")["cluster_id"]
        self._directory = system.sandbox.directory()
        self._log = system.sandbox.logs / "runbook.log"
        self.backups = []  # the oldest first

    def save_backup(self):
        self.backups.append(json.loads(self._vow("backup", "save", self._directory, "--output=json").stdout)["path"])

    def restore(self, node, backup):
        """Restores one node, and lets the others join. Without a backup, the state is empty."""
        source = f"--from={backup}" if backup else "--empty"
        self._run([VOW, "backup", "restore", source, f"--cluster-id={self._cluster_id}", REASON, *node.flags])

        for member in self._cluster.nodes:
            member.process.start()
        wait_until("all nodes are voters", self._has_all_voters)
        if not backup:
            grant_access(self._cluster)

    def restart(self, services):
        """Kills every service, starts the given ones, and waits for their sessions."""
        for service in self._system.services:
            service.kill()
        self.start(services)

    def start(self, services):
        with ThreadPoolExecutor(len(services)) as pool:
            list(pool.map(lambda service: service.start(), services))

        def are_served():
            resources = self._cluster.get("/v1/resources")["resources"]
            served = {resource["resource"] for resource in resources if resource["instances"]}
            return served >= {service.name for service in services}

        wait_until("the services have sessions", are_served, interval=0.2)

    def resolve(self, *flags, omitted=None):
        result = self._vow(*self._resolve_arguments(flags, omitted), exit_codes=(0, 2))
        report = json.loads(result.stdout)
        return Report(result.returncode == 0, report["transactions"], report["missing"], report["rolled_back"],
                      report["conflicts"])

    def resolve_until_settled(self, *flags):
        """Repeats the command, as an operator does while a database still has the session of a killed service."""
        def attempt():
            report = self.resolve(*CONFIRMATIONS, *flags)
            if not report.is_settled and not report.conflicts:  # A conflict is permanent, and the checkers report it.
                raise OSError(f"missing: {report.missing}; see {self._log}")
            return report

        return wait_until("the resolver exits with 0", attempt, STALL_SECONDS, interval=0.5)

    def kill_resolver_after(self, count):
        """Kills the resolver once it has forced this many outcomes. Returns false if it has exited before that."""
        leader = self._cluster.leader()

        def forced_outcomes():
            return leader.get("/v1/recovery")["forced_outcomes"]

        target = forced_outcomes() + count
        command = self._cluster.command(*self._resolve_arguments((*CONFIRMATIONS, *APPLY)))
        resolver = self._system.sandbox.spawn("killed-resolver", command)
        wait_until("the resolver forces outcomes", lambda: not resolver.is_running() or forced_outcomes() >= target,
                   interval=0.005)

        resolver.kill()
        return resolver.wait() < 0

    def finish(self):
        """Repeats the command only while a session delays the search. The resolver must have finished all else."""
        def attempt():
            result = self._vow("recover", "finish", "--all-resources", "--holders-stopped", REASON, *self._databases(),
                               exit_codes=(0, 1))
            assert result.returncode == 0 or "is still running" in result.stderr, result.stderr
            return result.returncode == 0

        wait_until(f"the cluster leaves recovery mode; see {self._log}", attempt, STALL_SECONDS, interval=0.5)

    def audit(self):
        """Returns the output if the audit does not pass."""
        # The limit keeps the cost constant, and exempts forced outcomes. The audit at the end of the run reads all rows.
        result = self._vow("audit", "--max-rows=100", *self._databases(), exit_codes=(0, 1, 2))
        return result.stdout + result.stderr if result.returncode else None

    def _has_all_voters(self):
        members = self._cluster.get("/v1/cluster")["members"]
        return sum(member["role"] in ("leader", "voter") for member in members) == len(self._cluster.nodes)

    def _databases(self, omitted=None):
        services = [service for service in self._system.services if service is not omitted]
        return [f"--db={service.name}={service.database.recovery_url}" for service in services]

    def _resolve_arguments(self, flags, omitted=None):
        return ["recover", "resolve", "--output=json", *flags, *self._databases(omitted)]

    def _vow(self, *arguments, exit_codes=(0,)):
        return self._run(self._cluster.command(*arguments), exit_codes)

    def _run(self, command, exit_codes=(0,)):
        command = list(map(str, command))
        started = time.strftime("%T")
        result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
        with open(self._log, "a") as log:
            print(started, "$", *command, file=log)
            print(f"{result.stdout}{result.stderr}{time.strftime('%T')} exit status {result.returncode}\n", file=log)

        name = " ".join(command[1:3])
        assert result.returncode in exit_codes, f"vow {name} has exited with {result.returncode}: {result.stderr}"
        return result


def grant_access(cluster):
    """Sets the grants, which a restore without a backup loses."""
    cluster.vow("grant", "set", "cert:bank", "--role=initiator,participant", "--serves=*", "--uses=*", "--reason=test")


def destroy(cluster):
    for node in cluster.nodes:
        node.process.kill()
    for node in cluster.nodes:
        shutil.rmtree(node.data)
        node.data.mkdir(mode=0o700)
