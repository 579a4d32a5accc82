"""A service that dies and stays down, beside an agent."""
from agent import Agent
from conformance.branches import Branch
from conformance.containment.scenarios import MODES, TIMEOUT_MS, ContainmentTest, nightly_except, undecided
from conformance.expiry_test import RUNNING_SAGA, Rows, old_xid, xid
from conformance.fixture import background, for_each_sdk, nightly
from conformance.health_test import FINDING_TIMEOUT, resources_with
from conformance.program import Database, Program
from conformance.sdks import PYTHON
from conformance.transfers import MESSAGES
from processes import wait_until


def start_agent(bank, name, database):
    """Returns an agent once it serves the resource."""
    agent = Agent(bank.sandbox, bank.cluster, {name: database.url})
    agent.wait_until_serving()
    return agent


@for_each_sdk
class DeadService(ContainmentTest):
    def kill_after_vote(self, outcome, **ending):
        def scenario(bank, service):
            start_agent(bank, service.name, service.database)
            transfer = bank.transfer(MODES, [bank.add(self.sdk, "sqlite"), service])
            with undecided(transfer, **ending) as running:
                service.kill()

            with self.assert_ends_within(2):
                service.database.wait_until_unlocked(account=0)
            self.assert_outcome(running.result(), outcome)

        self.on_servers(scenario)

    @nightly_except(PYTHON)
    def test_agent_commits_a_branch_that_has_voted(self):
        self.kill_after_vote("committed")

    @nightly
    def test_agent_rolls_back_a_branch_that_has_voted(self):
        self.kill_after_vote("rolled_back", fail=True)

    @nightly
    def test_agent_rolls_back_a_branch_that_has_not_voted(self):
        def scenario(bank, service):
            start_agent(bank, service.name, service.database)
            transfer = bank.transfer(MODES, [bank.add(self.sdk, "sqlite"), service])
            trap = service.trap("after", MESSAGES["prepare"], service.kill)
            running = background.submit(transfer.run, timeout_ms=TIMEOUT_MS)
            trap.wait()

            with self.assert_ends_within(11):
                service.database.wait_until_unlocked(account=0)
            self.assert_outcome(running.result(), "rolled_back")

        self.on_servers(scenario)

    @nightly_except(PYTHON)
    def test_service_without_actions_reveals_an_agent_in_another_database(self):
        def scenario(bank, service):
            name, right, wrong = "orders", Database(service.database.server), Database(service.database.server)
            misplaced = start_agent(bank, name, wrong)

            Program(bank.sandbox, self.sdk, bank.cluster, right, {"BANK_NAME": name, "BANK_XA_ONLY": "1"})
            wait_until("the agent is rejected", lambda: "VOW-5170" in misplaced.errors(), interval=0.3)
            self.assertNotIn("has worked in", bank.cluster.vow("status", exit_codes=(0, 1, 2)))

            misplaced.process.kill()
            start_agent(bank, name, right)

        self.on_servers(scenario)

    @nightly
    def test_service_without_actions_sends_an_existing_table_id_unasked(self):
        def scenario(bank, service):
            # The first service has created the ID, and no agent has made the leader ask for it.
            environment = {"BANK_NAME": "job", "BANK_XA_ONLY": "1"}
            job = Program(bank.sandbox, self.sdk, bank.cluster, service.database, environment)
            job.trap("after", MESSAGES["reconcile"], lambda: True).wait()
            job.trap("after", MESSAGES["reconcile"], job.kill).wait()

            misplaced = Agent(bank.sandbox, bank.cluster, {"job": Database(service.database.server).url})
            wait_until("the agent is rejected", lambda: "VOW-5170" in misplaced.errors(), interval=0.3)

        self.on_servers(scenario, ["postgres"])


@nightly
class CallbacksPython(ContainmentTest):
    """TCC actions and steps, which only the service can execute."""

    sdk = PYTHON

    def test_commands_wait_for_the_service(self):
        def scenario(bank, service):
            start_agent(bank, service.name, service.database)
            starter = bank.add(self.sdk, "sqlite")
            action = Branch(bank, service, "tcc", account=0).prepare()
            branch = Branch(bank, service, "xa", account=1).prepare()
            service.kill()

            # Until then, the commands could go to the dead process.
            wait_until("the service's session has expired", lambda: not service.sessions())
            saga = bank.transfer("saga", [service], account=2)
            saga_id = saga.start(starter, saga.definition())
            action.commit()
            branch.commit()
            branch.await_confirmation()

            wait_until("the service is reported as down", lambda: service.name in resources_with(bank, "participant_down"),
                       FINDING_TIMEOUT, interval=0.3)
            self.assertEqual((action.info()["attempts"], action.info()["confirmed_ms"]), (0, 0))
            [step] = bank.cluster.get(f"/v1/sagas/{saga_id}")["steps"]
            self.assertFalse(step.get("last_error"), step)

            service.start()
            self.assertEqual(saga.wait(starter, saga_id).get("state"), "completed")

        self.on_servers(scenario)

    def test_agent_does_not_hide_an_action_that_has_not_voted(self):
        def scenario(bank, service):
            start_agent(bank, service.name, service.database)
            transfer = bank.transfer(["tcc", "tcc"], [bank.add(self.sdk, "sqlite"), service])
            trap = service.trap("after", MESSAGES["try_commit"], service.kill)
            self.assert_outcome(transfer.run(), "rolled_back")
            trap.wait()

            wait_until("the resource is abandoned", lambda: service.name in resources_with(bank, "resource_abandoned"),
                       FINDING_TIMEOUT, interval=0.3)
            service.start()

        self.on_servers(scenario)

    def test_rows_expire_while_the_service_is_down(self):
        def scenario(bank, service):
            start_agent(bank, service.name, service.database)
            self.assert_outcome(bank.transfer("tcc").run(), "committed")  # Rows expire only after the log's first commit.
            bank.check()
            service.kill()

            own = bank.cluster.get("/v1/cluster")["cluster_id"]
            expired = [Rows(service.database, xid(own, begin_ms=2), kind="tcc"),
                       Rows(service.database, xid(own, begin_ms=3), kind="step")]
            unreleased = Rows(service.database, old_xid(bank.cluster), kind="step", deadline=RUNNING_SAGA)
            for rows in expired:
                rows.await_deletion()
            wait_until("the step's retention period starts", lambda: unreleased.count(f"deadline < {RUNNING_SAGA}"),
                       interval=0.2)

            # The audit would find no saga for this row.
            service.database.query("DELETE FROM vow_branch WHERE kind = 'step'")

        self.on_servers(scenario)
