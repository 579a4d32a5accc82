"""Phase two behind a full pooler or a lock on a table, and a server that cannot prepare."""
import functools

from conformance.branches import Branch
from conformance.containment.scenarios import ContainmentTest, nightly_except
from conformance.fixture import background, for_each_sdk, nightly, servers
from conformance.messages.outbox import Topic, once
from conformance.pooler import Pooler
from conformance.program import Database
from conformance.sdks import CPP
from conformance.setup_test import expected_error
from conformance.transfers import MESSAGES
from processes import suite_scope, wait_until
from servers import SERVICE, Postgres, Sandbox

POOL_SIZE = 3

# A statement that rewrites the markers, and the query for the sessions that wait for a lock in it.
REWRITES = {
    "postgres": ("VACUUM FULL vow_xa",
                 "SELECT 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND query LIKE 'VACUUM%'"),
    "mysql": ("OPTIMIZE TABLE vow_xa",
              "SELECT 1 FROM information_schema.processlist WHERE state LIKE '%metadata lock' AND info LIKE 'OPTIMIZE%'"),
}


def pooler_warnings(program):
    return [line for line in program.process.log.read_text().splitlines() if "pooler" in line]


@for_each_sdk
@nightly
class FullPooler(ContainmentTest):
    def setUp(self):
        self.bank = self.new_bank()
        self.addCleanup(self.bank.abandon)
        self.server = servers().database("postgres")
        self.database = Database(Pooler(self.bank.sandbox, self.server, POOL_SIZE))

    def test_phase_two_passes_the_waiters(self):
        def waiting_sessions():
            return self.server.query(self.database.name, "SELECT pid FROM pg_stat_activity "
                                                         "WHERE datname = current_database() AND wait_event_type = 'Lock'")

        direct = self.server.url(self.database.name, SERVICE)
        service = self.bank.add(self.sdk, self.database, {"BANK_CONTROL_DATABASE": direct})
        holder = Branch(self.bank, service).prepare()

        # Without a lock timeout, only the holder's commit can free a connection of the pool.
        waiters = [Branch(self.bank, service) for _ in range(POOL_SIZE)]
        for waiter in waiters:
            waiter.work["xa"].insert(0, "SET LOCAL lock_timeout = 0")
            waiter.work["fail"] = True
        calls = [background.submit(waiter.call) for waiter in waiters]
        wait_until("the waiters fill the pool", lambda: len(waiting_sessions()) == POOL_SIZE)

        with self.assert_ends_within(1.8):
            holder.commit()
            holder.await_confirmation()

        for waiter, call in zip(waiters, calls):
            self.assertIsNotNone(call.result())
            waiter.roll_back()
        self.bank.check()
        self.assertEqual(pooler_warnings(service), [])

    def test_sdk_warns_once_without_a_separate_address(self):
        service = self.bank.add(self.sdk, self.database)
        for _ in range(3):
            Branch(self.bank, service).prepare().commit()
        self.bank.check()

        warnings = pooler_warnings(service)
        self.assertEqual(len(warnings), 1, warnings)
        self.assertIn(self.sdk.control_option, warnings[0])


@for_each_sdk
class Maintenance(ContainmentTest):
    @nightly_except(CPP)
    def test_restart_behind_a_table_rewrite_finishes_the_branches(self):
        def scenario(bank, service):
            # A command finishes the first branch. Only a scan finds the second.
            voted = Branch(bank, service, account=0).prepare()
            unvoted = Branch(bank, service, account=1)
            trap = service.trap("after", MESSAGES["prepare"], service.kill)
            background.submit(unvoted.call)
            trap.wait()

            rewrite, waiting_sessions = REWRITES[service.database.server.name]
            rewriting = background.submit(service.database.query, rewrite)
            wait_until("the rewrite waits for the branches", lambda: service.database.query(waiting_sessions))
            voted.commit()
            unvoted.roll_back()

            # The program may listen only once it has checked its tables.
            service.process.start()
            wait_until("the branches are finished", lambda: not service.database.server.prepared_branches(), timeout=30)
            rewriting.result()

            service.process.wait_for_port(service.port)
            self.assert_outcome(bank.transfer("xa").run(attempts=12), "committed")

        self.on_servers(scenario)


@functools.cache
def default_postgres():
    return Postgres(suite_scope.enter_context(Sandbox("default-postgres")), durable=True,
                    flags=["--max_prepared_transactions=0", "--max_connections=100"])


@for_each_sdk
class DefaultSettings(ContainmentTest):
    def test_postgres_rejects_only_xa(self):
        bank = self.new_bank()
        first, second = (bank.add(self.sdk, Database(default_postgres())) for _ in range(2))

        response = bank.transfer("xa").run()
        expected = expected_error("postgres_settings", "max_prepared_transactions", "0")
        self.assert_outcome(response, "rolled_back")
        self.assert_error(response, expected["code"], expected["remedy"])

        self.assert_outcome(bank.transfer("tcc").run(), "committed")
        saga = bank.transfer("saga")
        self.assertEqual(saga.wait(first, saga.start(first, saga.definition())).get("state"), "completed")

        topic = Topic()
        for key in ("first", "duplicate"):
            self.assert_outcome(first.post("/local", sql=[once("mailer", "a"), topic.publish(key)]), "committed")
        self.assertEqual(topic.keys(first), ["first"])

        self.assert_outcome(first.post("/fenced", name="a", token="2", sql=[]), "committed")
        self.assert_error(first.post("/fenced", name="a", token="1", sql=[]), "VOW-5043")

        bank.check()
        readers = [{"resources": [program.name], "database": program.database.url, "sql": ["SELECT count(*) FROM entry"]}
                   for program in (first, second)]
        self.assertEqual(first.post("/snapshot", readers=readers, timeout_ms=60_000), {"values": [["3"], ["3"]]})
