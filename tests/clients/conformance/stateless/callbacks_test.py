"""TCC and sagas as code in a participant that leaves everything else to its agent."""
import json

from conformance.fixture import for_each_sdk, nightly, servers
from conformance.program import Database
from conformance.sagas_test import ApprovedTransfer
from conformance.sdks import JAVA, RELEASED_SDKS, TYPESCRIPT
from conformance.stateless.scenarios import StatelessTest, kill_agent
from conformance.transfers import SERIALIZATION_FAILURE
from processes import wait_until
from servers import Postgres

# It fails for as long as that row exists.
FAILING_CANCEL = "SELECT 1 / (1 - count(*)) FROM entry WHERE transfer = 'cancel fails'"


def default_postgres(bank):
    return Postgres(bank.sandbox, durable=True, flags=["--max_prepared_transactions=0"])


def findings(bank):
    return json.loads(bank.cluster.vow("status", "--output=json", exit_codes=(0, 1, 2)))["findings"]


@nightly
class Callbacks(StatelessTest):
    def add_pair(self, bank, server):
        return [bank.add(self.sdk, Database(server)) for _ in range(2)]

    def test_default_databases_need_no_prepared_transactions(self):
        def scenario(database):
            bank = self.private_bank(database)
            is_postgres = database == "postgres"
            server = default_postgres(bank) if is_postgres else servers().database(database)
            self.add_pair(bank, server)

            # Both parties also read outside their tries.
            for fails in (False, True):
                transfer = bank.transfer("tcc")
                work = transfer.work() | {"xa": ["SELECT balance FROM account"], "fail": fails}
                work["call"]["work"]["xa"] = work["xa"]
                self.assert_outcome(transfer.run(work), "rolled_back" if fails else "committed")

            self.assertIn("VOW-5110" if is_postgres else "VOW-5061", bank.transfer("xa").run()["message"])
            bank.check()
            self.assertEqual(findings(bank), [])

        self.needs_xa = False
        self.in_parallel(scenario, ["postgres", "mariadb"])

    def test_process_with_actions_is_no_agent(self):
        bank = self.private_bank("agent")
        _, service = self.add_pair(bank, servers().database("postgres"))
        self.assert_outcome(bank.transfer("xa").run(), "committed")

        kill_agent(bank, service)
        self.assertIn("VOW-2129", bank.transfer("xa").run()["message"])
        self.assert_outcome(bank.transfer("tcc").run(), "committed")
        bank.check()

    def test_failing_cancel_is_a_finding_and_ends_the_retries(self):
        bank = self.private_bank("cancel")
        initiator, service = self.add_pair(bank, servers().database("postgres"))

        # A branch has voted only if the initiator fails after the call. Otherwise its own process has to find it.
        for victim, fails_in_service in ((initiator, False), (service, False), (service, True)):
            with self.subTest(is_initiator=victim is initiator, fails_in_service=fails_in_service):
                victim.database.query("INSERT INTO entry VALUES ('cancel fails', '', '')")
                transfer = bank.transfer("tcc")
                work = transfer.work()
                (work if victim is initiator else work["call"]["work"])["tcc"]["cancel"].append(FAILING_CANCEL)
                (work["call"]["work"] if fails_in_service else work)["then"] = {"xa": [SERIALIZATION_FAILURE]}

                response = transfer.run(work, timeout_ms=5000, attempts=3)
                self.assertIn("VOW-5074", response["message"])
                self.assertFalse(response["retryable"])
                wait_until("the status has the error", lambda: "division by zero" in str(findings(bank)), 60, interval=0.5)

                victim.database.query("DELETE FROM entry WHERE transfer = 'cancel fails'")
                bank.check()
                wait_until("the status is clear", lambda: not findings(bank), interval=0.5)


for_each_sdk(Callbacks, [JAVA, TYPESCRIPT])
del Callbacks


@nightly
class AllLanguages(StatelessTest):
    sdk = JAVA

    def test_saga_resumes_in_another_language(self):
        bank = self.new_bank()
        other, owner = bank.add(TYPESCRIPT, "postgres"), bank.add(JAVA, "postgres")

        for sdk in (TYPESCRIPT, JAVA, *RELEASED_SDKS):
            saga = ApprovedTransfer(bank, owner, other)
            saga.wait_until_suspended()
            owner.kill()
            owner = bank.add(sdk, owner.database)
            self.assertEqual(saga.approve(), {"result": "accepted"})
            saga.assert_completes(self)
        bank.check()
