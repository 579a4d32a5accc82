"""Cancelled waits for a synchronous standby, which PostgreSQL reports as success with a warning."""
import contextlib
import functools
import threading

from conformance.fixture import SHORT_TIMEOUT_MS, ConformanceTest, background, for_each_adapter, for_each_sdk, nightly
from conformance.messages.outbox import once
from conformance.pooler import Pooler
from conformance.program import Database
from conformance.transfers import MESSAGES, statements
from processes import suite_scope, wait_until
from servers import Postgres, Sandbox


class Primary(Postgres):
    """A server that hides warnings by default. Its synchronous standby is pg_receivewal."""

    def __init__(self):
        sandbox = suite_scope.enter_context(Sandbox("primary"))
        super().__init__(sandbox, durable=True, flags=["--client_min_messages=error"])
        self._standby = sandbox.spawn("standby", [self._psql.with_name("pg_receivewal"), "--synchronous",
                                                  "-d", self.url("postgres"), "-D", sandbox.directory()])
        self.cancellations = 0
        self.require_standby(True)

    def require_standby(self, is_required):
        names = "*" if is_required else ""
        self.query("postgres", f"ALTER SYSTEM SET synchronous_standby_names = '{names}'")
        self.query("postgres", "SELECT pg_reload_conf()")
        wait_until("the server has reloaded its settings", lambda: self.query(
            "postgres", f"SELECT 1 WHERE current_setting('synchronous_standby_names') = '{names}'"))
        self.query("postgres", "CHECKPOINT")  # the checkpointer tells the other processes whether to wait

    @contextlib.contextmanager
    def cancelling_waits(self):
        """Stops the standby, and cancels every wait for it."""
        def cancel():
            while not is_over.wait(0.1):
                self.cancellations += len(self.query(
                    "postgres", "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"))

        self._standby.kill()
        self.cancellations, is_over = 0, threading.Event()
        cancelling = background.submit(cancel)
        try:
            yield
        finally:
            is_over.set()
            self._standby.start()
            cancelling.result()


primary = functools.cache(Primary)


def asynchronous_work(transfer):
    """Returns work that turns off the wait for the standby in the service's session, which the SDK must override."""
    work = transfer.work()
    statements(work["call"]["work"]).append("SET synchronous_commit = off")
    return work


class Standby(ConformanceTest):
    def setUp(self):
        self.bank = self.new_bank()
        self.initiator = self.bank.add(self.sdk, "postgres")
        self.service = self.bank.add(self.sdk, self.new_database())

    def new_database(self):
        return Database(primary())

    def assert_retries_leave_unfinished(self, kind, selector):
        """Checks that neither the first attempt completes the work, nor the retries that find its effect."""
        def unfinished():
            return self.bank.cluster.get(f"/v1/{kind}?unfinished=true&{selector}")[kind]

        wait_until("the service has retried", lambda: primary().cancellations >= 4 or not unfinished())
        self.assertTrue(unfinished(), "the service has reported work that the standby lacks")

    def test_branch_does_not_vote(self):
        for mode in self.service.modes:
            transfer = self.bank.transfer(mode)
            with self.subTest(mode=mode), primary().cancelling_waits():
                self.assert_outcome(transfer.run(asynchronous_work(transfer), SHORT_TIMEOUT_MS), "rolled_back")
                # The outcome can arrive before the query that cancelled the wait has returned.
                wait_until("a wait has been cancelled", lambda: primary().cancellations)
            self.bank.check()

    def test_single_database_does_not_report_a_commit(self):
        with primary().cancelling_waits():
            response = self.bank.transfer("xa", [self.service]).run(timeout_ms=SHORT_TIMEOUT_MS)
        self.assertIn(response["outcome"], ("rolled_back", "unknown"))
        self.bank.check()

    def test_commit_is_not_confirmed(self):
        def begin_outage():
            outage.enter_context(primary().cancelling_waits())
            return True

        for mode, message in (("xa", "commit_prepared"), ("tcc", "confirm")):
            with self.subTest(mode=mode), contextlib.ExitStack() as outage:
                trap = self.service.trap("before", MESSAGES[message], begin_outage)
                transfer = self.bank.transfer(mode)
                running = background.submit(transfer.run, asynchronous_work(transfer))
                trap.wait()
                self.assert_retries_leave_unfinished("transactions", f"resource={self.service.name}")

            self.assert_outcome(running.result(), "committed")
            self.bank.check()

    def test_commit_is_not_confirmed_if_the_standby_is_newer_than_the_connection(self):
        def add_standby_and_begin_outage():
            primary().require_standby(True)
            outage.enter_context(primary().cancelling_waits())
            return True

        self.addCleanup(primary().require_standby, True)
        primary().require_standby(False)
        self.service = self.bank.add(self.sdk, self.new_database())
        participants = [self.initiator, self.service]
        self.assert_outcome(self.bank.transfer("xa", participants).run(), "committed")

        with contextlib.ExitStack() as outage:
            trap = self.service.trap("before", MESSAGES["commit_prepared"], add_standby_and_begin_outage)
            running = background.submit(self.bank.transfer("xa", participants).run)
            trap.wait()
            self.assert_retries_leave_unfinished("transactions", f"resource={self.service.name}")

        self.assert_outcome(running.result(), "committed")
        self.bank.check()

    def test_step_is_not_reported(self):
        for refuse in (False, True):
            transfer = self.bank.transfer("saga")
            with self.subTest(refuse=refuse), primary().cancelling_waits():
                saga = transfer.start(self.initiator, transfer.definition(refuse))
                self.assert_retries_leave_unfinished("sagas", f"name={self.initiator.name}")

            self.assertEqual(transfer.wait(self.initiator, saga).get("state"), "compensated" if refuse else "completed")
            self.bank.check()

    @nightly
    def test_once_does_not_acknowledge_a_duplicate(self):
        def consume(message_id):
            return self.service.post("/local", sql=[once("invoicer", message_id)])["outcome"]

        self.assertEqual(consume("creates the table"), "committed")
        with primary().cancelling_waits():
            self.assertNotEqual(consume("a"), "committed")
            self.assertEqual(self.service.database.query("SELECT id FROM vow_inbox WHERE id = 'a'"), ["a"])
            self.assertNotEqual(consume("a"), "committed", "a failover would lose the acknowledged effect")
        self.assertEqual(consume("a"), "committed")

    def test_other_warnings_do_not_fail_a_branch(self):
        self.service.database.query(
            "CREATE FUNCTION warn() RETURNS trigger LANGUAGE plpgsql SET client_min_messages = warning "
            "AS $$ BEGIN RAISE WARNING 'low balance'; RETURN NULL; END $$;"
            "CREATE CONSTRAINT TRIGGER warn AFTER UPDATE ON account INITIALLY DEFERRED "
            "FOR EACH ROW EXECUTE FUNCTION warn()")
        for mode in self.service.modes:
            self.assert_outcome(self.bank.transfer(mode).run(), "committed")
        self.bank.check()


@for_each_sdk
@nightly
class StandbyBehindPooler(Standby):
    def new_database(self):
        return Database(Pooler(self.bank.sandbox, primary()))


for_each_adapter(Standby)
Standby = for_each_sdk(Standby)
