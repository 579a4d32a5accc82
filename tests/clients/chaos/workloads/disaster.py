"""The transactions of `bank`, while the coordinator repeatedly loses all its data and an operator follows the runbook."""
import collections
import random
import re
import time
from concurrent.futures import ThreadPoolExecutor

from chaos.disaster.runbook import APPLY, CONFIRMATIONS, Runbook, destroy, grant_access
from chaos.disaster.staging import committed_branches, stage_commit
from chaos.faults import one_round
from chaos.nemesis import shuffled_rounds
from chaos.system import describe
from chaos.workloads.bank import Bank
from servers import VOW, output_of

# An initiator, the victim of the partial commit, and the two victims of the commit that reaches no database.
MIN_SERVICES = 4
# The faults that occur more than once in a round.
REPEATS = {"data_loss": 5, "total_loss": 5}
XID = re.compile(r"\b[0-9a-v]{40}\b")


class Disaster(Bank):
    defaults = {"rate": 20, "faults": one_round(REPEATS)}
    saga_share = 0  # A restored saga needs an operator who knows the application.

    def __init__(self, sandbox, options):
        super().__init__(sandbox, options)
        self.checkers = (*self.checkers, self.runbook, self.coverage)
        self.system.strike = self._strike

        self._runbook = Runbook(self.system)
        self._kills_resolver = shuffled_rounds((True, False), random.Random(f"{options.seed} resolver"))
        self._counts, self._complications = collections.Counter(), collections.Counter()
        self._forced_commits, self._listed = set(), set()  # xids
        self._problems = []

    def _admit(self, cluster):
        """Uses a certificate, because a token would not outlive a restore without a backup."""
        output_of(VOW, "cert", "create-client", "bank", "--dir", cluster.certificates)
        grant_access(cluster)
        return {"VOW_CA_FILE": str(cluster.ca_file), "VOW_CERT_FILE": str(cluster.certificates / "bank.crt"),
                "VOW_KEY_FILE": str(cluster.certificates / "bank.key")}

    def _strike(self, has_backup, complication, chooser):
        """Destroys the cluster, and returns after it has left recovery mode."""
        runbook, cluster = self._runbook, self.system.cluster
        runbook.save_backup()
        partial, unapplied = self._stage_commits(chooser)
        destroy(cluster)
        lost = self._pending_xids()
        self._counts.update(disasters=1, without_backup=not has_backup)
        self._complications[complication.name] += 1

        # Sometimes the backup predates the previous restore.
        backup = chooser.choice(runbook.backups[-2:]) if has_backup else None
        runbook.restore(chooser.choice(cluster.nodes), backup)

        # Only this service's database has the evidence for the partial commit.
        witness = partial.programs[0]
        runbook.restart([service for service in self._services if service is not witness or not complication.is_down])
        self._counts.update(partial_commits=committed_branches(partial) == [True, False],
                            unapplied_commits=not any(committed_branches(unapplied)))

        self._resolve_with(complication, witness, chooser)
        self._resolve(chooser)
        runbook.finish()

        if output := runbook.audit():
            self._report(f"the audit does not pass: {output}")
        if remaining := lost & self._pending_xids():
            self._report(f"branches of lost transactions remain: {' '.join(sorted(remaining))}")

    def _stage_commits(self, chooser):
        """Returns two acknowledged transfers: one has committed in its first database only, and the other in none."""
        initiator, victim, *others = chooser.sample(self._services, MIN_SERVICES)

        # The initiator waits some seconds for the dead services before it responds, so both transfers run concurrently.
        with ThreadPoolExecutor(2) as pool:
            stages = [pool.submit(stage_commit, initiator, victims, is_partial, self._transfers,
                                  random.Random(chooser.random()))
                      for victims, is_partial in (([victim], True), (others, False))]
        return [stage.result() for stage in stages]

    def _pending_xids(self):
        """Returns the transactions that have a prepared branch or a reservation, according to the databases."""
        names = [name for server in self.system.servers.values() for name in server.prepared_branches()]
        names += [name for service in self._services for name in service.database.reservations()]
        return set(XID.findall(" ".join(names)))

    def _resolve_with(self, complication, witness, chooser):
        """Runs the resolver under the complication, and then ends the complication."""
        if not complication.is_down and complication.is_complete:
            return

        # The lingering session of a killed service would prevent rollbacks, and so hide a wrong one.
        self._runbook.resolve_until_settled()

        omitted = witness if complication.omits_database else None
        flags = [flag for flag in CONFIRMATIONS if flag != complication.omitted_flag]

        # The short timeout ends the wait for a service that is down.
        report = self._runbook.resolve(*flags, *APPLY, "--timeout=5s", omitted=omitted)
        self._forced_commits |= report.planned("commit")

        if not complication.is_complete and (report.is_settled or report.planned("rollback")):
            self._report(f"the resolver has accepted incomplete evidence ({complication.name}, {describe(witness)}), "
                         f"and rolled back {len(report.planned('rollback'))} transactions")
        if complication.is_down:
            self._runbook.start([witness])

    def _resolve(self, chooser):
        plan = self._runbook.resolve_until_settled()
        self._forced_commits |= plan.planned("commit")

        if plan.transactions and next(self._kills_resolver):
            count = chooser.randint(1, len(plan.transactions))
            self._counts.update(resolver_kills=self._runbook.kill_resolver_after(count))
            time.sleep(chooser.uniform(0, 1.5))  # The services may erase the branches that the next run has to list.

        # Only the last list counts, because it must include the rollbacks of all earlier runs.
        self._listed.update(self._runbook.resolve_until_settled(*APPLY).rolled_back)

    def _report(self, problem):
        self._problems.append(f"disaster {self._counts['disasters']}: {problem}")

    def _listed_transfers(self):
        """Returns the acknowledged transfers that the resolver has listed. Only a commit's response has an xid."""
        return [transfer for transfer in self._transfers if (transfer.response or {}).get("xid") in self._listed]

    def transfers(self, system, history, options):
        """Checks like `bank`, except that the resolver's list corrects what a caller was told."""
        for transfer in self._listed_transfers():
            transfer.outcome = "rolled_back"
        return super().transfers(system, history, options)

    def runbook(self, system, history, options):
        return self._problems

    def coverage(self, system, history, options):
        disasters = self._counts["disasters"]
        for kind in ("partial_commits", "unapplied_commits"):
            if 3 * self._counts[kind] < disasters:
                yield f"only {self._counts[kind]} of {disasters} disasters had {kind.replace('_', ' ')}"
        if self._counts["resolver_kills"] < disasters // 10:
            yield f"the resolver was killed in only {self._counts['resolver_kills']} of {disasters} disasters"

    def statistics(self, history):
        names = ("disasters", "without_backup", "partial_commits", "unapplied_commits", "resolver_kills")
        return {**super().statistics(history),
                **{name: int(self._counts[name]) for name in names},
                "forced_commits": len(self._forced_commits),
                "forced_rollbacks": len(self._listed),
                "listed": len(self._listed_transfers()),
                "complications": self._complications}
