"""Agents finish the branches of a stateless participant, and no branch stays prepared where none can."""
import functools
import time

from conformance.branches import Branch
from conformance.calls import Journal
from conformance.endpoint.banks_test import TRANSFER, check_work
from conformance.endpoint.fixture import FAILED
from conformance.fixture import (SHORT_TIMEOUT_MS, background, nightly, on_each_database, on_postgres, servers,
                                 with_fault)
from conformance.pairs import borrowed_pair
from conformance.program import PROXIED_SOCKET_TIMEOUT_MS, Database, Program
from conformance.registered.peers import SeataCaller
from conformance.stateless.scenarios import (StatelessTest, await_agents, await_no_prepared_branch,
                                             for_each_stateless_sdk, kill_agent, probes, restart_agent)
from conformance.transfers import MESSAGES
from processes import wait_until

# A scan takes no branch that is younger than 3 s, so only a command or the participant itself meets this limit.
WITHOUT_A_SCAN_S = 2
# That age, the longest interval between two scans, and a margin for a busy machine.
BY_A_SCAN_S = 3 + 7.5 + 2.5
RESUME_TIMEOUT = 30


def return_to_one_agent(bank, service, second):
    """Waits for the first agent, and ends the second, whose session would otherwise get the next test's commands."""
    await_agents(bank, service, 2)
    second.process.kill()
    await_agents(bank, service, 1)


def try_to_prepare(bank, service):
    branch = Branch(bank, service)
    if error := branch.call():
        raise OSError(error)
    return branch


@for_each_stateless_sdk
class Agents(StatelessTest):
    @on_each_database
    def test_service_dies_after_its_vote(self, bank, _, service):
        earlier_probes = probes(service)
        committed, rolled_back = (Branch(bank, service, account=account).prepare() for account in (0, 1))
        service.kill()

        committed.commit()
        rolled_back.roll_back()
        await_no_prepared_branch(service, WITHOUT_A_SCAN_S)
        bank.check()

        self.assertEqual(probes(service), earlier_probes)
        service.start()

    @on_postgres
    def test_service_dies_before_its_vote(self, bank, _, service):
        trap = service.trap("before", MESSAGES["vote"], service.kill)
        self.assert_outcome(with_fault(trap, bank.transfer("xa").run), "rolled_back")

        await_no_prepared_branch(service, BY_A_SCAN_S)
        service.start()

    @on_postgres
    def test_transaction_without_an_agent_leaves_nothing_prepared(self, bank, initiator, service):
        for victim in (initiator, service):
            kill_agent(bank, victim)
            response = bank.transfer("xa").run()

            # The error is that of the call if the service has voted before its response.
            self.assert_outcome(response, "rolled_back")
            self.assertIn("VOW-2129", response["code"] + response["message"])
            self.assertIn("vow agent", response["remedy"])
            await_no_prepared_branch(victim, WITHOUT_A_SCAN_S)
            restart_agent(bank, victim)

    @on_postgres
    def test_endpoint_check_does_not_take_a_missing_agent_for_a_refusal(self, bank, _, service):
        never_served = Program(self.other_bank(service).sandbox, self.sdk, bank.cluster, service.database,
                               {"BANK_NAME": f"{service.name}x"})
        check_work(bank, never_served, {"xa": [TRANSFER]}, "--expect=500").expect(FAILED, status="VOW-5175")

        kill_agent(bank, service)
        check_work(bank, service, {"xa": [TRANSFER]}, "--expect=409").expect(FAILED, status="VOW-2129")
        restart_agent(bank, service)

    @nightly
    @on_postgres
    def test_registered_vote_needs_an_agent_too(self, bank, _, service):
        journal, caller = Journal(bank), SeataCaller(bank)
        kill_agent(bank, service)
        reply = caller.call(service, {"xa": [journal.write("unserved")]})

        self.assertEqual((reply.problem.get("code"), reply.problem.get("retryable")), ("VOW-2129", True), reply)
        self.assertEqual(service.database.server.prepared_branches(), [])
        self.assertEqual(caller.commit()[0], "rolled_back")
        restart_agent(bank, service)

    @nightly
    @on_postgres
    def test_new_leader_waits_for_the_agent(self, bank, initiator, service):
        def has_been_postponed():
            return b'"verdict":"unknown"' in service.network.received or calling.done()

        leader = bank.cluster.leader()
        with bank.agents[service.name].process.paused():
            bank.cluster.transfer_leadership(next(node for node in bank.cluster.nodes if node is not leader))
            branch = Branch(bank, service)
            service.network.received.clear()
            calling = background.submit(branch.call)
            wait_until("the leader has responded to the vote", has_been_postponed)

        self.assertIsNone(calling.result())
        branch.commit()
        await_agents(bank, initiator, 1)

    @on_postgres
    def test_commit_is_repeated_after_the_agent_has_died(self, bank, initiator, _):
        trap = initiator.trap("after", MESSAGES["commit"], lambda: kill_agent(bank, initiator))

        self.assert_outcome(with_fault(trap, bank.transfer("xa").run), "committed")
        restart_agent(bank, initiator)

    def assert_cannot_vote(self, branch, program, error_id="resource_not_registered"):
        error = branch.call(program)
        self.assertIsNotNone(error, "the branch has voted")
        self.assert_catalog_error({"outcome": "rolled_back"} | error, error_id)
        self.assertEqual(program.database.server.prepared_branches(), [])

    @on_each_database
    def test_misspelled_name_or_other_database_cannot_vote(self, bank, initiator, service):
        sandbox = self.other_bank(service).sandbox
        for database, name, error_id in ((service.database, f"{service.name}x", "resource_not_registered"),
                                         (initiator.database, service.name, "database_rejected")):
            program = Program(sandbox, self.sdk, bank.cluster, database, {"BANK_NAME": name})
            self.assert_cannot_vote(Branch(bank, service), program, error_id)

    @nightly
    def test_other_server_fails_at_the_prepare(self):
        """No agent has ever run on that server's database, so it also lacks the tables."""
        for own, other in (("postgres", "mysql"), ("mysql", "postgres")):
            bank = self.new_bank(f".{own}")
            service = bank.add(self.sdk, own)
            database = Database(servers().database(other))
            program = Program(bank.sandbox, self.sdk, bank.cluster, database, {"BANK_NAME": service.name})
            self.assert_cannot_vote(Branch(bank, service), program)

    @nightly
    @on_each_database
    def test_other_cluster_fails_at_the_prepare(self, _, __, service):
        foreign = self.private_bank(service.database.server.name)
        self.assert_cannot_vote(Branch(foreign, service), service)

    @nightly
    @on_each_database
    def test_second_agent_replaces_a_killed_one(self, bank, _, service):
        branch = Branch(bank, service).prepare()
        bank.agents[service.name].process.kill()
        branch.commit()

        second = self.other_bank(service).start_agent(service.database)
        branch.await_confirmation()

        bank.agents[service.name].process.start()
        return_to_one_agent(bank, service, second)

    @nightly
    @on_each_database
    def test_second_agent_replaces_a_frozen_one(self, bank, _, service):
        """The frozen agent has the command, and executes it again when it resumes."""
        branch = Branch(bank, service).prepare()
        with bank.agents[service.name].process.paused():
            branch.commit()
            second = self.other_bank(service).start_agent(service.database)
            branch.await_confirmation()

        return_to_one_agent(bank, service, second)


@for_each_stateless_sdk
@nightly
class Failover(StatelessTest):
    def on_pairs(self, scenario):
        """Runs `scenario(bank, pair, service)`, and checks that the service commits on the new primary."""
        def run(setup):
            bank = self.new_bank(f".{setup}")
            with borrowed_pair(setup, bank) as pair, bank.sandbox:
                service = bank.add(self.sdk, Database(pair))
                scenario(bank, pair, service)
                bank.check(RESUME_TIMEOUT)

                # The agent may have withdrawn the resource meanwhile.
                wait_until("a branch votes", lambda: try_to_prepare(bank, service), RESUME_TIMEOUT).commit()
                bank.check(RESUME_TIMEOUT)

        self.in_parallel(run)

    def test_agent_finishes_branches_on_the_new_primary(self):
        def scenario(bank, pair, service):
            committed, rolled_back = (Branch(bank, service, account=account).prepare() for account in (0, 1))
            pair.fail_over()
            committed.commit()
            rolled_back.roll_back()

        self.on_pairs(scenario)

    def test_pool_leaves_a_primary_that_has_become_read_only(self):
        def scenario(bank, pair, service):
            self.assert_outcome(bank.transfer("xa").run(), "committed")
            pair.fail_primary("read_only")
            wait_until("a write is rejected", lambda: bank.transfer("xa").run()["outcome"] == "rolled_back")

            # The requests continue meanwhile, because a pool may close an idle connection by itself.
            promoting = background.submit(pair.promote)
            wait_until("a branch votes", lambda: try_to_prepare(bank, service), RESUME_TIMEOUT).commit()
            promoting.result()

        self.on_pairs(scenario)

    def test_prepare_that_the_standby_lacks_does_not_vote(self):
        def scenario(bank, pair, service):
            def stop_standby():
                pair.stop_standby()
                return True

            trap = service.trap("before", MESSAGES["prepare"], stop_standby)
            calling = background.submit(Branch(bank, service).call)
            trap.wait()
            wait_until("a write waits for the standby", pair.waiting_sessions)
            pair.fail_over()

            error = calling.result()
            self.assertEqual(error and (error["code"], error["retryable"]), ("VOW-5219", True), error)

        self.on_pairs(scenario)

    def test_response_timeout_ends_work_on_a_frozen_primary(self):
        def scenario(bank, pair, service):
            def freeze():
                pair.fail_primary("frozen")
                return True

            trap = service.trap("before", MESSAGES["update"], freeze)
            start = time.monotonic()
            run = functools.partial(bank.transfer("xa").run, timeout_ms=2 * PROXIED_SOCKET_TIMEOUT_MS)
            self.assert_outcome(with_fault(trap, run), "rolled_back")
            self.assertLess(time.monotonic() - start, 1.5 * PROXIED_SOCKET_TIMEOUT_MS / 1000)
            pair.promote()

        self.on_pairs(scenario)

    def test_deadline_ends_work_on_a_frozen_primary(self):
        def scenario(bank, pair, service):
            def freeze():
                pair.fail_primary("frozen")
                return True

            trap = service.trap("before", MESSAGES["update"], freeze)
            run = functools.partial(bank.transfer("xa").run, timeout_ms=SHORT_TIMEOUT_MS)
            self.assert_outcome(with_fault(trap, run), "rolled_back")
            pair.promote()

        self.on_pairs(scenario)
