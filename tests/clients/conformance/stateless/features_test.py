"""Local commits, messages and HTTP saga steps of a stateless participant."""
import collections

from conformance.calls import Journal
from conformance.fixture import SHORT_TIMEOUT_MS, nightly, on_each_database, on_postgres, with_fault
from conformance.messages.outbox import Topic, once
from conformance.stateless.scenarios import StatelessTest, Step, for_each_stateless_sdk
from conformance.transfers import MESSAGES
from processes import wait_until
from servers import VOW, output_of

DUPLICATE_KEY = "INSERT INTO account VALUES (0, 0, 0)"
UNTIL_RELEASED = 253402300800000


def run(program, work):
    return program.post("/run", work=work, timeout_ms=30_000, attempts=1)


@for_each_stateless_sdk
class Features(StatelessTest):
    @nightly
    @on_postgres
    def test_local_commit_needs_no_coordinator(self, bank, initiator, _):
        initiator.network.partition()
        response = bank.transfer("xa", [initiator]).run()
        initiator.network.heal()

        self.assertEqual(response, {"outcome": "committed", "xid": "", "visible": True})

    @nightly
    @on_postgres
    def test_local_commit_fails_after_a_swallowed_error(self, bank, initiator, _):
        journal = Journal(bank)
        response = run(initiator, {"xa": [journal.write("own"), f"-- ignore\n{DUPLICATE_KEY}"]})

        self.assert_outcome(response, "rolled_back")
        self.assertEqual(journal.final(initiator), [])

    @nightly
    @on_each_database
    def test_local_commit_without_a_response_is_not_retried(self, bank, initiator, _):
        transfer = bank.transfer("xa", [initiator])
        trap = initiator.trap("after", MESSAGES["update_commit"], lambda: False)

        self.assert_catalog_error(with_fault(trap, lambda: transfer.run(attempts=12)), "local_commit_unknown")
        self.assertEqual(bank.check()[transfer], "committed")

    @nightly
    @on_postgres
    def test_connections_to_the_coordinator_are_reused(self, bank, initiator, service):
        connections = set()

        def record(channel, connection, data, _is_request):
            if channel == "coordinator":
                connections.add(connection)
            return data

        initiator.network.filter = record
        for _ in range(10):
            self.assert_outcome(bank.transfer(["xa", "xa"], [initiator, service]).run(), "committed")
        initiator.network.heal()

        self.assertIn(len(connections), range(1, 4))

    @on_postgres
    def test_requests_and_round_trips_of_a_commit(self, bank, initiator, service):
        if not self.sdk.is_ambient:
            self.skipTest("the reference participant has no pool")

        def count(program):
            counts, latest = collections.Counter(), {}

            def record(channel, connection, data, is_request):
                is_new = is_request and not latest.get(connection)  # A request may arrive in parts.
                counts[channel] += is_new and b"/poll " not in data
                latest[connection] = is_request
                return data

            program.network.filter = record
            return counts

        def commit():
            counts = [count(program) for program in (initiator, service)]
            self.assert_outcome(bank.transfer("xa").run(), "committed")
            return [(each["coordinator"], each["database"]) for each in counts]

        # The pool checks an idle connection. The SDK checks a new one, and any in the first 5 s of the leader's term.
        # Each branch has two statements of its own. The initiator sends the commit, and the service enlists and votes.
        wait_until("a commit has the fewest round trips", lambda: commit() == [(1, 2 + 2), (2, 2 + 2)], 10)
        for program in (initiator, service):
            program.network.heal()

    @nightly
    def test_tls_with_a_token_or_a_certificate(self):
        bank = self.private_bank("bank", secure=True)
        cluster, files = bank.cluster, bank.cluster.certificates
        with_token = cluster.admit_services()
        cluster.admit_certificate("service", ["initiator", "participant"], "*")
        with_certificate = {"VOW_CA_FILE": str(cluster.ca_file), "VOW_CERT_FILE": str(files / "service.crt"),
                            "VOW_KEY_FILE": str(files / "service.key")}

        # The reference participant has no client certificates.
        initiator = bank.add(self.sdk, "postgres", with_token, is_proxied=False)
        service = bank.add(self.sdk, "postgres", with_certificate if self.sdk.is_ambient else with_token, is_proxied=False)
        self.assert_outcome(bank.transfer("xa", [initiator, service]).run(), "committed")

        other_ca = bank.sandbox.directory()
        output_of(VOW, "cert", "create-ca", "--dir", other_ca)
        for change, code in (({"VOW_TOKEN": "unknown"}, "VOW-5046"), ({"VOW_CA_FILE": str(other_ca / "ca.crt")}, "VOW-5001")):
            stranger = bank.add(self.sdk, initiator.database, with_token | change, is_proxied=False)
            self.assertEqual(bank.transfer("xa", [stranger, service]).run().get("code"), code)
        bank.check()

    @on_each_database
    def test_message_has_the_xid_even_if_it_precedes_the_begin(self, _, initiator, service):
        topic = Topic()
        work = {"xa": [topic.publish()], "call": service.call({"xa": [topic.publish()]})}

        self.assert_outcome(run(initiator, work | {"fail": True}), "rolled_back")
        response = run(initiator, work)

        self.assert_outcome(response, "committed")
        for program in (initiator, service):
            self.assertEqual([row.xid for row in topic.rows(program)], [response["xid"]])

    @nightly
    @on_each_database
    def test_once_is_true_until_it_has_committed(self, bank, initiator, _):
        journal = Journal(bank)
        for effect, fails in (("failed", True), ("first", False), ("duplicate", False)):
            response = run(initiator, {"xa": [once("billing", "m1"), journal.write(effect)], "fail": fails})
            self.assert_outcome(response, "rolled_back" if fails else "committed")

        self.assertEqual(journal.final(initiator), ["first"])

    @on_each_database
    def test_step_and_compensation_take_effect_once_and_in_order(self, bank, _, service):
        step, overtaken = Step(bank, service), Step(bank, service)

        self.assertEqual(step.execute("failed", sql=[DUPLICATE_KEY])[0], 500)
        first = step.execute("first")
        self.assertEqual((first[0], step.execute("second")), (201, first))
        self.assertEqual([step.compensate(), step.compensate(), step.execute("late")[0]], [200, 200, 422])
        self.assertEqual(step.effects(), ["first", "undone"])

        self.assertEqual([overtaken.compensate(), overtaken.execute("late", generation="/1")[0]], [200, 422])
        self.assertEqual(overtaken.effects(), [])

    @nightly
    @on_each_database
    def test_only_a_new_key_replaces_a_refusal(self, bank, _, service):
        step, compensated = Step(bank, service), Step(bank, service)

        refusal = step.execute("refused", refuse=True)
        self.assertEqual((refusal[0], step.execute("same_key")), (422, refusal))
        self.assertEqual(step.execute("new_key", generation="/1")[0], 201)
        self.assertEqual(step.effects(), ["new_key"])

        compensated.execute("refused", refuse=True)
        self.assertEqual([compensated.compensate(), compensated.execute("late", generation="/1")[0]], [200, 422])
        self.assertEqual(compensated.effects(), [])

    @nightly
    @on_each_database
    def test_step_that_an_operator_has_completed_is_compensated(self, bank, _, service):
        step = Step(bank, service)
        self.assertEqual([step.compensate({"Vow-Manual": "true"}) for _ in range(2)], [200, 200])
        self.assertEqual(step.effects(), ["undone"])

    @nightly
    @on_each_database
    def test_step_that_commits_by_itself_is_not_repeated(self, bank, _, service):
        step = Step(bank, service)
        status, body = step.execute("first", sql=["COMMIT"])
        self.assertEqual(status, 500)
        if self.sdk.is_ambient:  # It rejects the statement, so only the driver's own connection can commit.
            self.assertEqual((b"VOW-5004" in body, step.effects()), (True, []))
            self.assertEqual(step.execute("first", sql=["-- unwrapped\nCOMMIT"])[0], 500)

        self.assertIn(b"VOW-5033", step.execute("second")[1])
        self.assertEqual(step.effects(), ["first"])
        service.database.query("DELETE FROM vow_branch WHERE state = 'attempting'")

    @nightly
    def test_saga_of_http_steps_starts_with_a_commit_and_the_agent_releases_its_rows(self):
        def definition(transfer, refuse):
            steps = [step | {"call": f"POST http://127.0.0.1:{program.port}/step",
                             "compensate": f"POST http://127.0.0.1:{program.port}/compensation"}
                     for step, program in zip(transfer.steps(refuse), transfer.programs)]
            return transfer.definition() | {"steps": steps}

        bank = self.private_bank("bank", "--sagas.allowed_hosts=127.0.0.1")
        programs = [bank.add(self.sdk, database) for database in self.sdk.xa_databases]
        for refuse, outcome in ((False, "committed"), (True, "rolled_back")):
            transfer = bank.transfer("saga")
            work = {"saga": {"saga": definition(transfer, refuse), "input": None}}
            self.assert_outcome(programs[0].post("/run", work=work, timeout_ms=SHORT_TIMEOUT_MS, attempts=1), "committed")
            self.assertEqual(bank.check()[transfer], outcome)

        # The agent considers a row once it is older than the retention period.
        for database in (program.database for program in programs):
            self.assertEqual(database.query("SELECT state FROM vow_branch WHERE kind = 'step' ORDER BY state"),
                             ["cancelled", "committed"])
            database.query("UPDATE vow_branch SET created_at = 1 WHERE kind = 'step'")
            kept = f"SELECT xid FROM vow_branch WHERE deadline = {UNTIL_RELEASED}"
            wait_until("the agent has released the rows", lambda database=database, kept=kept: not database.query(kept))
