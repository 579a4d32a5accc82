"""The order of the messages of one key, with and without the option that locks it. All SDKs share each database."""
import contextlib
import threading

from conformance.branches import Branch, fnv1a
from conformance.calls import Journal
from conformance.fixture import QUICK, ConformanceTest, background, nightly, servers
from conformance.messages.outbox import Topic
from conformance.program import Database
from conformance.proxy import Message
from conformance.sdks import CPP, SDKS
from processes import wait_until
from servers import Mariadb, Mysql, Postgres

SERVERS = ("postgres", "mysql", "mariadb")
KEY = "order/é€"


def commit(program, *sql):
    """Makes one attempt, in an `xa` branch if the program has one."""
    if "xa" in program.modes:
        return program.post("/run", work={"xa": sql}, timeout_ms=60_000, attempts=1)
    return program.post("/local", sql=sql)


def payloads(topic, program):
    return [row.payload.decode() for row in topic.rows(program)]


@contextlib.contextmanager
def stopped_before_write(program, publish, write):
    """Starts a transaction, and stops it between its two statements until the end of the block. Yields its future."""
    def stop():
        is_reached.set()
        return is_over.wait()

    is_reached, is_over = threading.Event(), threading.Event()
    program.trap("before", Message("database", write.encode()), stop)
    running = background.submit(commit, program, publish, write)
    try:
        wait_until("the transaction stops or ends", lambda: is_reached.is_set() or running.done())
        assert is_reached.is_set(), running.result()
        yield running
    finally:
        is_over.set()


class AllLanguages(ConformanceTest):
    def populate(self, bank, server):
        database = Database(servers().database(server))
        for sdk in SDKS:
            bank.add(sdk, database)

    def race(self, first, second, account, **options):
        """Lets `second` try to commit between the message and the write of `first`. Both update the same row.

        Returns the response to that attempt, and the messages once both programs have committed.
        """
        topic, write = Topic(), f"UPDATE account SET balance = balance WHERE id = {account}"
        overtaking = [topic.publish(KEY, "second", **options), f"{write} AND 1 = 1"]

        with stopped_before_write(first, topic.publish(KEY, "first", **options), f"{write} AND 2 = 2") as stopped:
            response = commit(second, *overtaking)
            self.assert_outcome(commit(second, topic.publish("another key", "other", **options)), "committed")
        self.assert_outcome(stopped.result(), "committed")

        if response["outcome"] != "committed":
            self.assert_outcome(commit(second, *overtaking), "committed")
        return response, [payload for payload in payloads(topic, first) if payload != "other"]

    def races(self, programs, **options):
        """Races each program against the next one, concurrently."""
        pairs = zip(programs, programs[1:] + programs[:1])
        running = [background.submit(self.race, *pair, account, **options) for account, pair in enumerate(pairs)]
        return [race.result() for race in running]

    def test_only_the_lock_keeps_messages_in_commit_order(self):
        def scenario(_, *programs):
            # The second transaction commits first, but its message is the later one.
            for response, messages in self.races(programs):
                self.assert_outcome(response, "committed")
                self.assertEqual(messages, ["first", "second"])

            # It cannot commit before the first one, and its error is the transient one.
            for response, messages in self.races(programs, lock_key=True):
                self.assertEqual((response["outcome"], response.get("code")), ("rolled_back", "VOW-5023"), response)
                self.assertEqual(messages, ["first", "second"])

        self.on_banks(scenario, ["postgres"] if QUICK else SERVERS)

    @nightly
    def test_lock_is_the_specified_row(self):
        def scenario(server):
            bank = self.new_bank(f".{server}")
            for sdk in [CPP] if server == "sqlite" else SDKS:
                program, topic = bank.add(sdk, server), Topic()
                for payload in ("inserts the row", "updates it"):
                    self.assert_outcome(commit(program, topic.publish(KEY, payload, lock_key=True)), "committed")

                slot = fnv1a(f"{topic.name}/{KEY}") % 250_000
                self.assertEqual(program.database.query("SELECT name, token FROM vow_fence"), [f"outbox/{slot}", "0"])
                self.assertEqual(payloads(topic, program), ["inserts the row", "updates it"])

        self.in_parallel(scenario)

    @nightly
    def test_swallowed_failure_of_the_lock_prevents_the_commit(self):
        def scenario(bank, *programs):
            topic, journal, database = Topic(), Journal(bank), programs[0].database
            self.assert_outcome(commit(programs[0], topic.publish(KEY, "unlocked")), "committed")

            name = f"outbox/{fnv1a(f'{topic.name}/{KEY}') % 250_000}"
            database.query(f"ALTER TABLE vow_fence ADD CONSTRAINT rejects_key CHECK (name <> '{name}')")
            for program in programs:
                self.assertEqual(commit(program, topic.publish(KEY, lock_key=True)).get("code"), "VOW-5082")
                swallowed = topic.publish(KEY, lock_key=True, ignore=True)
                self.assert_outcome(commit(program, journal.write("swallowed"), swallowed), "rolled_back")
            self.assertEqual((journal.visible(programs[0]), payloads(topic, programs[0])), ([], ["unlocked"]))

        self.on_banks(scenario, SERVERS)

    @nightly
    def test_prepared_branch_keeps_the_lock_through_a_crash_of_the_database(self):
        def scenario(kind):
            bank = self.new_bank(f".{kind.name}")
            database = Database(kind(bank.sandbox, durable=True))
            programs = [bank.add(sdk, database) for sdk in SDKS]

            # Each SDK prepares one branch that has inserted its lock's row, and one that has updated it.
            locks = []
            for holder in (program for program in programs if "xa" in program.modes):
                for has_row in (False, True):
                    topic, branch = Topic(), Branch(bank, holder, account=len(locks))
                    if has_row:
                        self.assert_outcome(commit(holder, topic.publish(KEY, "earlier", lock_key=True)), "committed")
                    branch.work["xa"].insert(0, topic.publish(KEY, "first", lock_key=True))
                    locks.append((topic, branch.prepare(), programs[len(locks) % len(programs)]))

            database.server.crash_and_restart()
            for program in programs:
                wait_until(f"{program.sdk.name} has reconnected",
                           lambda program=program: commit(program, Topic().publish())["outcome"] == "committed")

            def overtake(topic, _, program):
                return commit(program, topic.publish(KEY, "second", lock_key=True))

            for attempt in [background.submit(overtake, *lock) for lock in locks]:
                self.assertEqual(attempt.result().get("code"), "VOW-5023", attempt.result())
                self.assertRegex(attempt.result()["message"], "(?i)lock (wait )?timeout")

            for _, branch, _ in locks:
                branch.commit()
            bank.check()
            for topic, branch, program in locks:
                self.assert_outcome(overtake(topic, branch, program), "committed")
                self.assertEqual(payloads(topic, program)[-2:], ["first", "second"])

        self.in_parallel(scenario, [Postgres, Mysql, Mariadb])
