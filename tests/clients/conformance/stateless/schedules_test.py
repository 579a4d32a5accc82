"""The schedules in which a stateless participant meets a scan, the agent, a duplicate, an outage or a restored cluster."""
import functools
import json
import shutil
import time
from urllib.parse import urlsplit

from conformance.branches import Branch, new_xid
from conformance.calls import Caller, Journal, fixed_response
from conformance.fixture import SHORT_TIMEOUT_MS, nightly, on_each_database, on_postgres, with_fault
from conformance.stateless.scenarios import (StatelessTest, Step, await_agents, await_no_prepared_branch,
                                             for_each_stateless_sdk, probes)
from conformance.transfers import MESSAGES
from processes import wait_until
from servers import VOW, output_of

COORDINATOR_TIMEOUT_S = 5
DEGRADED = 2


def once_nothing_is_prepared(program):
    """Returns the action of a trap that delays a message until the agent has rolled back the branch."""
    def wait():
        await_no_prepared_branch(program)
        return True

    return wait


def run_with_a_missing_vote(initiator, journal):
    """Runs a transaction that the coordinator rolls back after it has recorded the initiator's vote."""
    with fixed_response(200, "1.missing.1") as (url, _):
        work = {"xa": [journal.write("own")], "call": {"url": url, "work": {}}}
        return initiator.post("/run", work=work, timeout_ms=30_000, attempts=1)


@for_each_stateless_sdk
@nightly
class Schedules(StatelessTest):
    @on_each_database
    def test_scan_overtakes_the_first_vote(self, bank, _, service):
        branch = Branch(bank, service)
        trap = service.trap("after", MESSAGES["prepare"], once_nothing_is_prepared(service))
        error = with_fault(trap, branch.call)

        self.assertEqual(error and (error["code"], error["retryable"]), ("VOW-2107", True), error)
        self.assertEqual(bank.check()[branch.transfer], "rolled_back")

    @on_postgres
    def test_scan_keeps_a_branch_once_another_has_voted(self, bank, initiator, _):
        def await_scan():
            # The scan that rolls back this younger branch has also found the initiator's.
            name = f"vow.{new_xid(bank.cluster, 60)}.younger.00000001"
            role = urlsplit(initiator.database.url).username
            initiator.database.query(f"SET ROLE {role}; BEGIN; INSERT INTO entry VALUES ('younger', '', '');"
                                     f"PREPARE TRANSACTION '{name}'")
            wait_until("a scan has run", lambda: name not in initiator.database.server.prepared_branches(), timeout=20)
            return True

        trap = initiator.trap("after", MESSAGES["prepare"], await_scan)
        self.assert_outcome(with_fault(trap, bank.transfer("xa").run), "committed")

    @on_each_database
    def test_agent_rolls_back_before_the_participant(self, bank, initiator, _):
        journal = Journal(bank)
        trap = initiator.trap("before", MESSAGES["rollback_prepared"], once_nothing_is_prepared(initiator))
        response = with_fault(trap, functools.partial(run_with_a_missing_vote, initiator, journal))

        self.assertEqual((response["outcome"], response.get("code")), ("rolled_back", "VOW-2104"), response)
        self.assertEqual(journal.final(initiator), [])

    @on_each_database
    def test_participant_rolls_back_before_the_agent(self, bank, initiator, _):
        journal, earlier_probes = Journal(bank), probes(initiator)
        with bank.agents[initiator.name].process.paused():
            response = run_with_a_missing_vote(initiator, journal)
            self.assertEqual(initiator.database.server.prepared_branches(), [])

        self.assertEqual(response.get("code"), "VOW-2104", response)
        self.assertEqual((journal.final(initiator), probes(initiator)), ([], earlier_probes + 1))

    @on_each_database
    def test_duplicate_under_another_branch_name_never_commits(self, bank, _, service):
        journal, early, late = Journal(bank), Caller(bank), Caller(bank)

        early.call(service, "/serve", {"xa": [journal.write("lost")]}, is_lost=True)
        early.call(service, "/serve", {"xa": [journal.write("repeated")]})
        self.assertEqual(early.commit(), "rolled_back")

        late.call(service, "/serve", {"xa": [journal.write("first")]})
        self.assertEqual(late.commit(), "committed")
        reply = late.call(service, "/serve", {"xa": [journal.write("delayed")]})

        self.assertEqual(reply.problem.get("code"), "VOW-2110", reply)
        self.assertEqual(journal.final(service), ["first"])

    @on_each_database
    def test_lost_commit_yields_an_unknown_outcome(self, bank, initiator, _):
        for moment, actual_outcome in (("before", "rolled_back"), ("after", "committed")):
            transfer = bank.transfer("xa")
            trap = initiator.trap(moment, MESSAGES["commit"], initiator.network.partition)
            response = with_fault(trap, functools.partial(transfer.run, timeout_ms=SHORT_TIMEOUT_MS, attempts=5))
            initiator.network.heal()

            self.assert_catalog_error(response, "in_doubt")
            self.assertEqual(bank.check()[transfer], actual_outcome)

    @on_postgres
    def test_outage_fails_new_work_promptly(self, bank, initiator, _):
        def seconds_until_failure():
            start = time.monotonic()
            self.assert_catalog_error(bank.transfer("xa").run(attempts=12), "no_coordinator")
            return time.monotonic() - start

        self.assert_outcome(bank.transfer("xa").run(), "committed")
        initiator.network.partition()

        # Only the first caller waits, so that an election stays invisible.
        self.assertGreater(seconds_until_failure(), COORDINATOR_TIMEOUT_S - 1)
        self.assertLess(seconds_until_failure(), COORDINATOR_TIMEOUT_S - 1)

        # As a called service, the process does not prepare a branch that could not vote.
        error = Branch(bank, initiator).call()
        self.assertEqual(error and (error["code"], error["retryable"]), ("VOW-5001", True), error)
        self.assertEqual(initiator.database.server.prepared_branches(), [])

        initiator.network.heal()
        self.assert_outcome(bank.transfer("xa").run(), "committed")


@for_each_stateless_sdk
@nightly
class RestoredCluster(StatelessTest):
    """The restored cluster and its predecessor take turns on the ports of one node."""

    def setUp(self):
        self.bank = self.private_bank("bank")
        self.addCleanup(self.bank.abandon)
        self.initiator, self.service = (self.bank.add(self.sdk, "postgres") for _ in range(2))

        [self.node] = self.bank.cluster.nodes
        directory = self.bank.sandbox.directory()
        self.backup, self.predecessor = directory / "backup", directory / "predecessor"
        self.bank.cluster.vow("backup", "save", self.backup)

    def restore(self):
        self.node.process.kill()
        self.node.data.rename(self.predecessor)
        output_of(VOW, "backup", "restore", f"--from={self.backup}", "--reason=test", *self.node.flags)
        self.node.process.start()

    def return_to_the_predecessor(self):
        self.node.process.kill()
        shutil.rmtree(self.node.data)
        self.predecessor.rename(self.node.data)
        self.node.process.start()

    def assert_repeated_commit_is_unknown(self, change_cluster):
        transfer = self.bank.transfer("xa")
        trap = self.initiator.trap("after", MESSAGES["commit"], change_cluster)
        response = with_fault(trap, functools.partial(transfer.run, attempts=12))

        self.assertEqual((response["outcome"], response.get("code")), ("unknown", "VOW-2117"), response)
        effects = {program.name: program.database.effects() for program in self.bank.programs}
        self.assertEqual(transfer.verify(effects), "committed")

    def test_commit_is_repeated_on_the_restored_cluster(self):
        self.assert_repeated_commit_is_unknown(self.restore)

    def test_predecessor_neither_rolls_back_a_commit_nor_gets_the_agents_back(self):
        self.restore()
        for program in self.bank.programs:
            await_agents(self.bank, program, 1)

        self.assert_repeated_commit_is_unknown(self.return_to_the_predecessor)

        error = Branch(self.bank, self.service).call()
        self.assertEqual(error and error["code"], "VOW-2129", error)
        self.assertEqual(self.service.database.server.prepared_branches(), [])

    def test_recovery_does_not_take_the_row_of_an_http_step_for_another_step(self):
        self.assertEqual(Step(self.bank, self.service).execute("paid")[0], 201)
        self.restore()
        self.bank.cluster.leader()

        listing = self.bank.cluster.vow("recover", "list", f"--db={self.service.name}={self.service.database.url}",
                                        "--output=json", exit_codes=[DEGRADED])
        [saga] = json.loads(listing)["sagas"]
        self.assertEqual([step["name"] for step in saga["steps"]], ["an HTTP step"])
