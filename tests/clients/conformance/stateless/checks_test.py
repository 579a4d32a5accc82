"""The check of each connection. containment/identity_test.py has the copies and the roles."""
from conformance.branches import Branch
from conformance.calls import Journal
from conformance.fixture import nightly, on_each_database, on_postgres, servers, with_fault
from conformance.pooler import Pooler
from conformance.program import Database, Program
from conformance.proxy import Message
from conformance.stateless.scenarios import StatelessTest, for_each_stateless_sdk, kill_agent, restart_agent
from processes import wait_until
from servers import SERVICE, VOW, output_of

# A node responds to an unknown path with 404, as release 0.2.0 does to a check.
WITHOUT_THE_CALL = {b"/v1/check-database": b"/v1/unknown-action"}


def run_through_an_outage(program, work):
    """Runs the work, whose branch begins without the coordinator. The outage ends at a statement with that word."""
    def heal():
        program.network.heal()
        return True

    program.network.partition()
    trap = program.trap("before", Message("database", b"outage"), heal)
    return with_fault(trap, lambda: program.post("/run", work=work, timeout_ms=30_000, attempts=1))


def commits_with_a_check(bank, initiator):
    initiator.network.received.clear()
    assert bank.transfer("xa").run()["outcome"] == "committed"
    return b'"expected"' in initiator.network.received


@for_each_stateless_sdk
class Checks(StatelessTest):
    def start_on_former_database(self, bank, service):
        """Starts a process on a database that has the registration of the service's resource, but another table ID."""
        former = Database(service.database.server)
        output_of(VOW, "doctor", "--fix", "--db", former.url, exit_codes=(0, 2))
        name, cluster_id, scope = service.database.query("SELECT name, cluster_id, scope FROM vow_resource")
        former.query(f"INSERT INTO vow_resource (name, cluster_id, scope) VALUES ('{name}', {cluster_id}, {scope});"
                     "INSERT INTO vow_branch (xid, branch, nonce, kind, action, state, created_at, deadline) "
                     f"VALUES ('{'0' * 40}', 'id', 7, 'id', '', 'permanent', 0, 0)")
        return Program(self.other_bank(service).sandbox, self.sdk, bank.cluster, former, {"BANK_NAME": name})

    @on_each_database
    def test_former_database_of_a_resource_cannot_vote(self, bank, _, service):
        program = self.start_on_former_database(bank, service)

        for rewrites, code in (({}, "VOW-5170"), (WITHOUT_THE_CALL, "VOW-2129")):
            program.network.request_rewrites = rewrites
            error = Branch(bank, service).call(program)
            self.assertEqual((error or {}).get("code"), code)
            self.assertEqual(service.database.server.prepared_branches(), [])

    @nightly
    @on_each_database
    def test_cluster_without_the_call_accepts_the_connection(self, bank, initiator, _):
        initiator.kill()
        initiator.start()
        initiator.network.request_rewrites = WITHOUT_THE_CALL

        self.assertFalse(commits_with_a_check(bank, initiator))
        initiator.network.heal()

    @nightly
    @on_postgres
    def test_branch_that_began_in_an_outage_is_checked_before_its_prepare(self, bank, initiator, service):
        journal = Journal(bank)
        work = {"xa": [journal.write("outage")], "call": service.call({"xa": [journal.write("called")]})}
        initiator.kill()
        initiator.start()

        response = run_through_an_outage(self.start_on_former_database(bank, initiator), work)
        self.assertEqual((response["outcome"], response.get("code")), ("rolled_back", "VOW-5170"), response)
        self.assert_outcome(run_through_an_outage(initiator, work), "committed")

    @nightly
    @on_postgres
    def test_unserved_vote_makes_an_accepted_connection_check_again(self, bank, initiator, _):
        if not self.sdk.is_ambient:
            self.skipTest("the reference participant has no pool")
        wait_until("the connection is accepted", lambda: not commits_with_a_check(bank, initiator))

        kill_agent(bank, initiator)
        self.assertEqual(bank.transfer("xa").run().get("code"), "VOW-2129")
        restart_agent(bank, initiator)

        self.assertTrue(commits_with_a_check(bank, initiator))

    @nightly
    def test_role_is_read_behind_a_pooler(self):
        bank, requests = self.new_bank(), bytearray()
        service = bank.add(self.sdk, Database(Pooler(bank.sandbox, servers().database("postgres"))))

        def record(_channel, _connection, data, _is_request):
            requests.extend(data)
            return data

        service.network.filter = record
        Branch(bank, service).prepare().commit()
        self.assertRegex(requests.decode(errors="replace"), f'"role": ?"{SERVICE}"')
        bank.check()
