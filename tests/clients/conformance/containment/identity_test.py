"""A service on a copy of its database, on another database, or with a role that its agent lacks."""
import contextlib
import copy
import json

from address import Address
from agent import Agent
from conformance.containment.scenarios import MODES, ContainmentTest, nightly_except, undecided
from conformance.fixture import QUICK, for_each_sdk, nightly, servers
from conformance.program import Database, Program
from conformance.sdks import JAVA, PYTHON, SDKS, STATELESS_SDKS
from processes import wait_until
from servers import SERVICE

NOTICED_WITHIN_S = 10


def findings(bank, kind):
    status = json.loads(bank.cluster.vow("status", "--output=json", exit_codes=(0, 1, 2)))
    return [finding for finding in status["findings"] if finding["kind"] == kind]


def through_port(database, port):
    proxied = copy.copy(database)
    proxied.server = copy.copy(database.server)
    proxied.server.port = port
    return proxied


def older_copy_on_new_server(sandbox, database):
    """Returns a database with the same name, so that a URL needs only another address to reach it."""
    older = copy.copy(database)
    older.server = type(database.server)(sandbox)
    older.server.create(database.name)

    database.wait_for_positions(1)
    database.server.copy_tables(database.name, older.name, older.server)
    database.wait_for_positions()
    return older


class IdentityTest(ContainmentTest):
    def with_agent(self, scenario, servers=("postgres", "mysql")):
        """Runs `scenario(bank, initiator, service)`. An agent serves the service's database."""
        def run(bank, service):
            if service.name not in bank.agents:
                bank.agents[service.name] = bank.start_agent(service.database)
            initiator = bank.add(PYTHON, "sqlite")
            self.assert_commits(bank, initiator, service)
            scenario(bank, initiator, service)

        self.on_servers(run, servers)

    def start_stray(self, bank, service, database, **environment):
        """Starts a process with the service's resource name on another database."""
        stray = Program(bank.sandbox, self.sdk, bank.cluster, database, {"BANK_NAME": service.name} | environment)
        stray.name = service.name
        return stray

    def older_copy(self, database):
        database.wait_for_positions(1)
        older = database.copy()
        database.wait_for_positions()
        return older

    def assert_commits(self, bank, initiator, service):
        self.assert_outcome(bank.transfer(MODES, [initiator, service]).run(), "committed")

    def assert_rejected(self, bank, peer, program, code):
        """Checks that the program neither serves a call nor initiates a transfer, and leaves nothing behind."""
        before = program.database.effects()
        self.assert_outcome(bank.transfer(MODES, [peer, program]).run(), "rolled_back")

        response = bank.transfer(MODES[::-1], [program, peer]).run()
        self.assertEqual((response["outcome"], response["code"]), ("rolled_back", code), response)
        self.assertEqual(program.database.effects(), before)
        return response["message"]

    def await_finding(self, bank, kind):
        with self.assert_ends_within(NOTICED_WITHIN_S):
            wait_until(f"the status has {kind}", lambda: findings(bank, kind), interval=0.2)
        return findings(bank, kind)[0]


class AnySdk(IdentityTest):
    def test_service_on_a_copy_commits_nothing(self):
        def scenario(bank, initiator, service):
            stray = self.start_stray(bank, service, self.older_copy(service.database))

            self.assertIn("is connected to a copy", self.assert_rejected(bank, initiator, stray, "VOW-5170"))
            self.assertFalse(self.await_finding(bank, "database_mismatch")["critical"])
            self.assert_commits(bank, initiator, service)

        self.with_agent(scenario)

    @nightly_except(PYTHON)
    def test_running_service_commits_nothing_once_its_address_leads_to_a_copy(self):
        def scenario(bank, initiator, service):
            original = service.database
            proxy = self.enterContext(contextlib.closing(Address()))
            proxy.lead_to(original.server.port)
            older = older_copy_on_new_server(bank.sandbox, original)

            switched = self.start_stray(bank, service, through_port(original, proxy.port))
            self.assert_commits(bank, initiator, switched)
            before = older.effects()

            proxy.lead_to(older.server.port)
            proxy.close_connections()
            for _ in range(3):
                self.assert_outcome(bank.transfer(MODES, [initiator, switched]).run(), "rolled_back")
            self.assertEqual(older.effects(), before)

            # A service with a session cannot know whether a pooler has moved its open connections too.
            self.await_finding(bank, "database_mismatch")
            if self.sdk in SDKS:
                wait_until("the finding lasts", lambda: any(item["critical"] for item in findings(bank, "database_mismatch")),
                           interval=0.5)
            switched.kill()

        self.with_agent(scenario, ["postgres"])

    @nightly
    def test_rejected_service_resumes_once_its_database_is_adopted(self):
        def scenario(bank, initiator, service):
            bank.check()
            older = self.older_copy(service.database)
            service.kill()
            bank.agents[service.name].process.kill()

            moved = self.start_stray(bank, service, older)
            agent = Agent(bank.sandbox, bank.cluster, {service.name: older.url})
            self.assert_rejected(bank, initiator, moved, "VOW-5170")

            wait_until("the original is out of use", lambda: bank.cluster.vow(
                "database", "adopt", f"--db={service.name}={older.url}", "--reason=moved"), interval=1)
            agent.wait_until_serving()
            wait_until("the service commits", lambda: bank.transfer(MODES, [initiator, moved]).run()["outcome"] == "committed",
                       NOTICED_WITHIN_S, interval=0.5)

            # The final checks read the resource's rows from the adopted database.
            service.database.server.copy_tables(older.name, service.database.name)

        self.with_agent(scenario)

    @nightly_except(PYTHON)
    def test_commit_reports_whether_it_is_visible(self):
        def scenario(bank, initiator):
            service = bank.add(PYTHON, "postgres")
            response = bank.transfer("xa", [initiator, service]).run()
            self.assertEqual((response["outcome"], response["visible"]), ("committed", True))

            with undecided(bank.transfer("xa", [initiator, service])) as running:
                service.kill()
            response = running.result()
            self.assertEqual((response["outcome"], response["visible"]), ("committed", False))
            self.assertRegex(initiator.process.log.read_text(), "has committed as .* may not be visible")
            self.assertRegex(bank.cluster.leader().metrics(), r"(?m)^vow_commits_not_visible_total\S* [1-9]")
            service.start()

        self.on_servers(scenario, ["postgres"])


for_each_sdk(AnySdk, (*SDKS, *STATELESS_SDKS))
del AnySdk


def start_agent_with_own_role(bank, database):
    """Returns an agent whose role is a member of the service's, and that role."""
    role = f"agent_{database.name}"
    database.query(f"CREATE USER {role} IN ROLE {SERVICE}")
    agent = Agent(bank.sandbox, bank.cluster, {database.name: database.server.url(database.name, role)})
    agent.wait_until_serving()
    return agent, role


@for_each_sdk
class SessionSdk(IdentityTest):
    @nightly_except(PYTHON)
    def test_stray_service_fails_and_gets_no_command(self):
        def scenario(bank, initiator, service):
            for database in (Database(service.database.server), self.older_copy(service.database)):
                stray = self.start_stray(bank, service, database)
                before = database.effects()

                # The first sagas start while the stray is still an instance.
                for _ in range(4):
                    saga = bank.transfer("saga", [initiator, service])
                    self.assertEqual(saga.wait(initiator, saga.start(initiator, saga.definition())).get("state"), "completed")
                self.assert_outcome(bank.transfer("tcc", [initiator, stray]).run(), "rolled_back")
                self.assert_rejected(bank, initiator, stray, "VOW-5170")
                self.assertEqual(database.effects(), before)

                def serves_resource(stray=stray):
                    sessions = bank.cluster.get("/v1/sessions")["sessions"]
                    return any(served["resource"].split("/")[0] == service.name for session in sessions
                               if session["session"] in stray.sessions() for served in session["resources"])

                wait_until("the stray withdraws the resource", lambda: not serves_resource())
                stray.kill()

            self.assertFalse(any(finding["critical"] for finding in findings(bank, "database_mismatch")))

        self.with_agent(scenario)

    @nightly_except(PYTHON)
    def test_agent_with_another_role_is_a_finding(self):
        def scenario(bank, service):
            _, role = start_agent_with_own_role(bank, service.database)

            finding = self.await_finding(bank, "role_mismatch")
            self.assertIn(role, finding["message"])
            self.assertIn(f'SET role = "{SERVICE}"', finding["remedy"])
            self.assert_commits(bank, bank.add(PYTHON, "sqlite"), service)

        self.on_servers(scenario, ["postgres"])


class StatelessSdk(IdentityTest):
    @nightly_except(JAVA)
    def test_demoted_primary_is_not_taken_for_a_copy(self):
        def scenario(bank, initiator, service):
            demoted = older_copy_on_new_server(bank.sandbox, service.database)
            if demoted.server.name == "postgres":
                demoted.query(f"ALTER DATABASE {demoted.name} SET default_transaction_read_only = on")
            else:
                demoted.query("SET GLOBAL read_only = ON")
            stray = self.start_stray(bank, service, demoted)

            response = bank.transfer(MODES[::-1], [stray, initiator]).run()
            self.assertEqual((response["outcome"], response["code"]), ("rolled_back", "VOW-5023"), response)
            self.assertIn("lacks the latest writes", response["message"])
            self.assertEqual(findings(bank, "database_mismatch"), [])

        self.with_agent(scenario)

    def test_branch_that_no_agent_could_finish_is_not_prepared(self):
        bank = self.private_bank("postgres")
        self.addCleanup(bank.abandon)
        database = Database(servers().database("postgres"))
        bank.start_agent(database).process.kill()  # creates the tables as the service's role

        agent, role = start_agent_with_own_role(bank, database)
        bank.agents[database.name] = agent
        database.wait_for_positions(5)  # The first agent's role no longer counts.
        service, peer = bank.add(self.sdk, database), bank.add(PYTHON, "sqlite")

        message = self.assert_rejected(bank, peer, service, "VOW-5112")
        self.assertIn(f'ALTER ROLE login SET role = "{SERVICE}"', message)
        self.assertTrue(self.await_finding(bank, "role_mismatch")["critical"])

        database.query(f"ALTER ROLE {role} SET role = {SERVICE}")
        agent.process.kill()
        agent.start()
        wait_until("the service commits", lambda: bank.transfer(MODES, [peer, service]).run()["outcome"] == "committed",
                   30 if QUICK else NOTICED_WITHIN_S, interval=0.5)
        bank.check()


for_each_sdk(StatelessSdk, STATELESS_SDKS)
del StatelessSdk
