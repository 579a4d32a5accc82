"""An initiator that dies, one that only loses its session, and one that reaches no coordinator."""
import contextlib
import time

from address import Address
from conformance.branches import Branch
from conformance.containment.scenarios import MODES, TIMEOUT_MS, ContainmentTest, nightly_except, undecided
from conformance.fixture import background, for_each_sdk, nightly
from conformance.sdks import GO
from processes import wait_until
from servers import Cluster, Sandbox

COORDINATOR_TIMEOUT = 5
# The limit for a request that waits for nothing.
PROMPT_SECONDS = 1


def add_mortal_initiator(bank, sdk):
    """Returns a program whose next transaction ends with it. One from a replaced session would wait for its deadline."""
    program = bank.add(sdk, "sqlite")
    program.wait_for_final_session()
    return program


@for_each_sdk
class DeadInitiator(ContainmentTest):
    @nightly_except(GO)
    def test_transaction_of_a_killed_initiator_is_rolled_back(self):
        def scenario(bank, service):
            initiator = add_mortal_initiator(bank, self.sdk)
            with undecided(bank.transfer(MODES, [initiator, service])):
                [transaction] = bank.cluster.unfinished_transactions()
                with self.assert_ends_within(3.5):
                    initiator.kill()
                    service.database.wait_until_unlocked(account=0)

            outcome = bank.cluster.get(f"/v1/transactions/{transaction['xid']}/outcome")
            self.assertEqual((outcome["verdict"], outcome["reason"]), ("rolled_back", "session_retired"))
            initiator.start()

        self.on_servers(scenario)

    @nightly
    def test_transaction_of_a_frozen_initiator_is_rolled_back(self):
        def scenario(bank, service):
            initiator = add_mortal_initiator(bank, self.sdk)
            with undecided(bank.transfer(MODES, [initiator, service])) as running:
                with initiator.paused(), self.assert_ends_within(13):
                    service.database.wait_until_unlocked(account=0)

            response = running.result()
            self.assert_outcome(response, "rolled_back")
            self.assertIn("VOW-2116", response["code"] + response["message"])

        self.on_servers(scenario)


@for_each_sdk
@nightly
class LiveInitiator(ContainmentTest):
    def assert_transaction_survives(self, bank, nodes, fail):
        """Opens the initiator's session through the first of two nodes, and then calls `fail` with that endpoint."""
        self.addCleanup(bank.abandon)
        first, second = (bank.sandbox.enter_context(contextlib.closing(Address())) for _ in nodes)
        first.lead_to(nodes[0].ports[self.sdk.listener])

        endpoints = {"VOW_ENDPOINTS": f"127.0.0.1:{first.port},127.0.0.1:{second.port}"}
        initiator = bank.add(self.sdk, "sqlite", endpoints)
        witness = add_mortal_initiator(bank, self.sdk)
        service = bank.add(self.sdk, "postgres")

        with undecided(bank.transfer(MODES, [initiator, service], account=0)) as running:
            second.lead_to(nodes[1].ports[self.sdk.listener])
            with undecided(bank.transfer(MODES, [witness, service], account=1)):
                fail(initiator, first)

                # The witness's session ends later than the initiator's, so its rollback would also come later.
                witness.kill()
                service.database.wait_until_unlocked(account=1)

        self.assert_outcome(running.result(), "committed")
        witness.start()
        bank.check()

    def test_replaced_session_keeps_its_transaction(self):
        def close_endpoint(initiator, endpoint):
            with ending_its_session(initiator):
                endpoint.disconnect()

        bank = self.private_bank("postgres")
        self.assert_transaction_survives(bank, bank.cluster.nodes * 2, close_endpoint)

    def test_transaction_survives_the_follower_of_its_session(self):
        def kill_follower(initiator, _):
            # A follower forwards only HTTP requests. It sends a Thrift client on to the leader.
            is_forwarded = self.sdk.listener == "http.listen"
            with ending_its_session(initiator) if is_forwarded else contextlib.nullcontext():
                followers[0].process.kill()

        cluster = Cluster(self.enterContext(Sandbox(f"cluster.{self._testMethodName}")))
        leader = cluster.leader()
        followers = [node for node in cluster.nodes if node is not leader]
        self.assert_transaction_survives(self.new_bank(cluster=cluster), followers, kill_follower)


@contextlib.contextmanager
def ending_its_session(program):
    """Waits after the block until the leader has dropped the session that the program had before it."""
    before = wait_until("the program has a session", program.sessions)
    yield
    wait_until("the session has ended", lambda: before.isdisjoint(program.sessions()))


@for_each_sdk
class Outage(ContainmentTest):
    def assert_unavailable(self, transfer):
        response = transfer.run(timeout_ms=TIMEOUT_MS, attempts=12)
        self.assert_outcome(response, "rolled_back")
        self.assertEqual(response["code"], "VOW-5001", response)

    def test_transactions_fail_and_other_requests_notice_nothing(self):
        def scenario(bank, program):
            def fail_transfer(account):
                """Returns the time from the start of the outage to the error."""
                self.assert_unavailable(bank.transfer(["xa", "tcc"], account=account))
                return time.monotonic() - start

            def commit_locally():
                transfer = bank.transfer("xa", [program], account=9)
                with self.assert_ends_within(PROMPT_SECONDS):
                    self.assert_outcome(program.post("/local", sql=transfer.sql("update")), "committed")

            bank.add(self.sdk, "sqlite")
            self.assert_outcome(bank.transfer(["xa", "tcc"]).run(), "committed")
            bank.check()

            # Let the first callers wait, as they do for an election. None may begin before the SDK has noticed the loss.
            start = time.monotonic()
            with self.assert_ends_within(COORDINATOR_TIMEOUT + PROMPT_SECONDS):
                with ending_its_session(program):
                    program.network.partition()
                failures = background.map(fail_transfer, range(4))
                commit_locally()
                self.assertGreater(min(failures), COORDINATOR_TIMEOUT - 0.1)

            # Later callers do not wait, and a called service prepares nothing.
            branch = Branch(bank, program)
            with self.assert_ends_within(PROMPT_SECONDS):
                fail_transfer(account=0)
                self.assertIn("VOW-5001", str(branch.call()))
            self.assertEqual(program.database.server.prepared_branches(), [])
            commit_locally()

            branch.roll_back()
            program.end_partition()
            self.assert_outcome(bank.transfer(["xa", "tcc"]).run(), "committed")

        self.on_servers(scenario, ["postgres"])

    def test_rollback_is_repeated_after_a_short_outage(self):
        def scenario(bank, service):
            initiator = bank.add(self.sdk, "sqlite", {"BANK_COORDINATOR_TIMEOUT_MS": "500"})
            with undecided(bank.transfer(MODES, [initiator, service]), fail=True) as running:
                # Close the session, as its replacement does after a short outage. The leader then does not retire it.
                sessions = initiator.sessions()
                initiator.network.partition()
                for session in sessions:
                    bank.cluster.leader().call(f"sessions/{session}", method="DELETE")
            self.assert_outcome(running.result(), "rolled_back")

            initiator.network.heal()
            service.database.wait_until_unlocked(account=0)

        self.on_servers(scenario, ["postgres"])

    @nightly
    def test_option_sets_the_timeout_from_the_start(self):
        bank = self.new_bank()
        closed = bank.sandbox.enter_context(contextlib.closing(Address()))
        service = bank.add(self.sdk, "sqlite")
        program = bank.add(self.sdk, "postgres", {"VOW_ENDPOINTS": f"127.0.0.1:{closed.port}",
                                                  "BANK_COORDINATOR_TIMEOUT_MS": "1000"})

        with self.assert_ends_within(1 + PROMPT_SECONDS):
            self.assert_unavailable(bank.transfer(["xa", "tcc"], [program, service]))
        bank.check()
