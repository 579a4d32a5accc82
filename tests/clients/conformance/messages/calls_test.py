"""Where `publish` and `once` are allowed, the rows that they write, and their invalid arguments."""
import functools
import time
import uuid
from concurrent.futures import wait

from conformance.branches import Branch
from conformance.calls import Caller, Journal
from conformance.fixture import (QUICK, VECTORS, ConformanceTest, background, for_each_adapter, for_each_sdk, nightly,
                                 on_databases, on_each_database, on_postgres)
from conformance.messages.outbox import Topic, once, outbox_databases, outbox_rows, publish
from conformance.sdks import CPP
from processes import wait_until

MAX_PAYLOAD = 512 * 1024
SERVERS = ("postgres", "mysql", "mariadb")


def on_outboxes(scenario):
    """Like `on_databases`, for the databases on which the SDK can publish."""
    return lambda self: self.on_banks(functools.partial(scenario, self), outbox_databases(self.sdk))


def on_xa_databases(scenario):
    return lambda self: self.on_banks(functools.partial(scenario, self), self.sdk.xa_databases)


def messages_at_limits(excess):
    """Returns messages that each exceed one limit by `excess` bytes or headers."""
    changes = [{"topic": "t" * (249 + excess)},
               {"key": "€" * 85 + "k" * excess},
               {"payload": "é" * (MAX_PAYLOAD // 2) + "p" * excess},
               {"headers": {"h" * (64 + excess): ""}},
               {"headers": {f"h{number}": "" for number in range(64 + excess)}},
               {"headers": {"a": '"' * 4095, "b": "é" * 2047 + "v" * (1 + excess)}}]
    return [{"topic": "t", "key": "k", "payload": "", "headers": {}} | change for change in changes]


def vectors(name):
    return [{"topic": each["topic"], "key": each["key"], "payload": "", "headers": each["headers"]}
            for each in VECTORS[name]]


def own_headers(row):
    return {name: value for name, value in (row.headers or {}).items() if name != "traceparent"}


def run(program, **work):
    return program.post("/run", work=work, timeout_ms=60_000, attempts=1)


def local(program, *sql):
    return program.post("/local", sql=sql)


class Messages(ConformanceTest):
    def assert_in_trace(self, row, transfer):
        self.assertRegex((row.headers or {}).get("traceparent", ""), f"^00-{transfer.trace}-[0-9a-f]{{16}}-01$")

    def assert_prevents_commit(self, bank, attempt, statement, prefix):
        """Checks `attempt(sql)` with the call `statement(**fields)`, whose error first propagates, then is swallowed."""
        journal = Journal(bank)
        response = attempt([journal.write("propagated"), statement()])
        self.assertEqual((response.get("outcome"), response.get("code")), ("rolled_back", prefix[:8]), response)
        self.assertIn(prefix, response["message"])
        self.assertTrue(response["remedy"])

        self.assert_outcome(attempt([journal.write("swallowed"), statement(ignore=True)]), "rolled_back")
        for program in bank.programs:
            self.assertEqual(journal.visible(program), [])

    @on_xa_databases
    def test_branches_publish_if_and_only_if_they_commit(self, bank, initiator, service):
        for registered in (False, True):
            topic, xids = Topic(), set()
            for outcome in ("rolled_back", "committed"):
                transfer = bank.transfer("xa")
                work = transfer.work() | {"fail": outcome == "rolled_back"}
                work["xa"].insert(0, topic.publish(outcome))  # The call must begin the branch.
                work["call"]["work"]["xa"].append(topic.publish(outcome))
                self.assert_outcome(transfer.run(work, registered=registered), outcome)
                bank.check()

            for program in (initiator, service):
                [row] = topic.rows(program)
                self.assertEqual(row.key, "committed")
                self.assert_in_trace(row, transfer)
                xids.add(row.xid)
            [xid] = xids
            self.assertEqual(bank.cluster.get(f"/v1/transactions/{xid}")["state"], "committed")

    @nightly
    @on_xa_databases
    def test_message_alone_is_a_branch_with_the_xid(self, bank, initiator, service):
        topic, caller = Topic(), Caller(bank)
        self.assertEqual(caller.call(service, "/serve", {"xa": [topic.publish()]}).status, 200)
        self.assertEqual(topic.rows(service), [])
        self.assertEqual(caller.commit(), "committed")
        self.assert_outcome(run(initiator, xa=[topic.publish()]), "committed")

        bank.check()
        for program in (initiator, service):
            [row] = topic.rows(program)
            self.assertRegex(row.xid or "", "^[0-9a-v]{40}$")

    @on_outboxes
    def test_confirm_has_the_xid_and_cancel_has_none(self, bank, _, service):
        topic = Topic()
        confirmed, cancelled = (Branch(bank, service, "tcc", account=account) for account in range(2))
        for branch, decide in ((confirmed, confirmed.commit), (cancelled, cancelled.roll_back)):
            for callback in ("confirm", "cancel"):
                branch.work["tcc"][callback] += [once(topic.name, callback), topic.publish(callback)]
            branch.prepare()
            decide()

        bank.check()
        self.assertCountEqual([(row.key, row.xid) for row in topic.rows(service)],
                              [("confirm", confirmed.xid), ("cancel", None)])

    @on_outboxes
    def test_step_and_compensation_publish_but_a_refused_step_does_not(self, bank, first, second):
        topic, transfer = Topic(), bank.transfer("saga")
        definition = transfer.definition(refuse=True)
        for step in definition["steps"]:
            for callback in ("execute", "compensate"):
                step["input"][callback] += [once(topic.name, callback), topic.publish(callback)]
        self.assertEqual(transfer.wait(first, transfer.start(first, definition)).get("state"), "compensated")

        rows = topic.rows(first)
        self.assertEqual([(row.key, row.xid) for row in rows], [("execute", None), ("compensate", None)])
        for row in rows:
            self.assert_in_trace(row, transfer)
        self.assertEqual(topic.rows(second), [])

    @on_outboxes
    def test_rows_have_the_arguments_in_order(self, _, program, __):
        awkward = {"topic": "t", "key": "'\\ %s ? $1 :a \U0001f600 ", "payload": bytes(range(256)),
                   "headers": {"a": "\\'\U0001f600"}}
        messages = [*vectors("messages"), *messages_at_limits(0), awkward]
        earlier, start_ms = len(outbox_rows(program.database)), time.time() * 1000
        self.assert_outcome(local(program, *(publish(**message) for message in messages)), "committed")

        rows = outbox_rows(program.database)[earlier:]
        self.assertEqual(len({row.id for row in rows}), len(messages))
        for row, message in zip(rows, messages, strict=True):
            payload = message["payload"]
            self.assertEqual((row.topic, row.key), (message["topic"], message["key"]))
            self.assertTrue(row.payload == (payload if isinstance(payload, bytes) else payload.encode()), row.payload[:300])
            self.assertEqual(own_headers(row), {name.lower(): value for name, value in message["headers"].items()})
            self.assertEqual((str(uuid.UUID(row.id)), uuid.UUID(row.id).version), (row.id, 4))
            self.assertAlmostEqual(row.created_at, start_ms, delta=120_000)
        if self.sdk is not CPP:  # whose `/local` is a one-phase commit, with an xid and a span
            self.assertEqual((rows[0].xid, rows[0].headers), (None, None))

    @on_outboxes
    def test_local_transaction_returns_the_id_and_can_roll_back(self, _, program, __):
        topic = Topic()
        self.assert_outcome(local(program, topic.publish("failed"), "DELETE FROM missing_table"), "rolled_back")
        remember_id = f"INSERT INTO entry VALUES ('{topic.name}', 'published', '{{message}}')"
        self.assert_outcome(local(program, topic.publish(), remember_id), "committed")

        self.assertEqual([row.id for row in topic.rows(program)],
                         program.database.query(f"SELECT trace FROM entry WHERE transfer = '{topic.name}'"))

    @on_postgres
    def test_invalid_argument_prevents_the_commit(self, bank, program, _):
        earlier, journal = outbox_rows(program.database), Journal(bank)
        invalid = [functools.partial(publish, **message)
                   for message in [*vectors("invalid_messages"), *messages_at_limits(1)]]
        for text in ("", "é" * 64 + "a", "a\0"):
            invalid += [functools.partial(once, text, "i"), functools.partial(once, "c", text)]

        for statement in invalid:
            with self.subTest(statement=statement()[:200]):
                self.assert_catalog_error(local(program, journal.write("propagated"), statement()), "invalid_message")
                self.assert_outcome(local(program, journal.write("swallowed"), statement(ignore=True)), "rolled_back")
        self.assertEqual(journal.visible(program), [])
        self.assertEqual(outbox_rows(program.database), earlier)

    def test_invalid_argument_prevents_the_commit_of_a_branch(self):
        def scenario(bank, initiator, service):
            for statement in (functools.partial(publish, "a b"), functools.partial(once, "c", "")):
                self.assert_prevents_commit(bank, lambda sql: run(initiator, xa=sql), statement, "VOW-5004: invalid message")

                journal = Journal(bank)
                call = service.call({"xa": [journal.write("swallowed"), statement(ignore=True)]})
                self.assert_outcome(run(initiator, call=call), "rolled_back")
                self.assertEqual(journal.visible(service), [])

        self.on_banks(scenario, ["postgres"] if QUICK else self.sdk.xa_databases)

    def test_try_may_call_neither(self):
        def scenario(bank, initiator, _):
            def attempt(sql):
                return run(initiator, tcc={"try": sql, "confirm": [], "cancel": []})

            topic = Topic()
            for statement in (topic.publish, functools.partial(once, topic.name, "i")):
                self.assert_prevents_commit(bank, attempt, statement, "VOW-5065: cannot call")
            self.assertEqual(topic.rows(initiator), [])

        self.on_banks(scenario, ["postgres"] if QUICK else outbox_databases(self.sdk))

    def test_calls_need_a_transaction(self):
        def scenario(_, program, __):
            topic = Topic()
            for statement in (topic.publish(), once(topic.name, "i")):
                self.assert_catalog_error(program.post("/outside", sql=[statement]), "message_not_allowed")
            self.assertEqual(topic.rows(program), [])

        if not self.sdk.is_ambient:
            self.skipTest("the calls take the transaction as an argument")
        self.on_banks(scenario, ["postgres"])

    def test_sqlite_has_no_relay(self):
        def scenario(bank, program, _):
            self.assert_prevents_commit(bank, lambda sql: local(program, *sql), Topic().publish, "VOW-5083")

        if self.sdk is CPP:
            self.skipTest("a C++ service runs the relay itself")
        self.on_banks(scenario, ["sqlite"])

    @on_each_database
    def test_once_is_true_until_it_has_committed(self, bank, program, _):
        journal, consumer = Journal(bank), Topic().name
        self.assert_outcome(local(program, once(consumer, "a"), "DELETE FROM missing_table"), "rolled_back")

        # Each pair would be equal to another one under some collation, truncation or concatenation.
        distinct = [(consumer, name) for name in ("a", "A", "a ", "ä", "'\\", "é" * 64, "é" * 63 + "è", "xa")]
        distinct += [(consumer.upper(), "a"), (consumer + "x", "a"), (consumer.ljust(128, "c"), "a")]
        for number, arguments in [*enumerate(distinct)] * 2:
            self.assert_outcome(local(program, once(*arguments), journal.write(number)), "committed")
        self.assertCountEqual(journal.visible(program), map(str, range(len(distinct))))

        twice = [once(consumer, "b"), journal.write("first"), once(consumer, "b"), journal.write("second")]
        self.assert_outcome(local(program, *twice), "committed")
        self.assertEqual({"first", "second"} & set(journal.visible(program)), {"first"})

    @nightly
    @on_each_database
    def test_concurrent_duplicates_leave_one_effect(self, bank, program, _):
        journal, consumer = Journal(bank), Topic().name
        for number in range(10):
            calls = [background.submit(local, program, once(consumer, str(number)), journal.write(number))
                     for _ in range(4)]
            for call in calls:
                self.assert_outcome(call.result(), "committed")
        self.assertEqual(journal.visible(program), [str(number) for number in range(10)])

    @nightly
    def test_duplicate_waits_for_the_outcome_of_a_branch(self):
        def scenario(bank, _, service):
            for decide, effects in ((Branch.commit, []), (Branch.roll_back, ["duplicate"])):
                journal, claim, branch = Journal(bank), once(Topic().name, "i"), Branch(bank, service)
                branch.work["xa"].insert(0, claim)
                branch.prepare()

                duplicate = background.submit(local, service, claim, journal.write("duplicate"))
                self.assertFalse(wait([duplicate], timeout=0.5).done)
                decide(branch)
                self.assert_outcome(duplicate.result(), "committed")
                self.assertEqual(journal.final(service), effects)

        self.on_banks(scenario, self.sdk.xa_servers)

    @nightly
    @on_databases("postgres", "mysql")
    def test_expected_error_and_savepoint_revert_their_rows(self, bank, _, service):
        topic, caller = Topic(), Caller(bank)
        claim = once(topic.name, "i")
        missing = {"xa": [claim, topic.publish("missing")], "status": 404}
        found = {"xa": ["SAVEPOINT own", claim, topic.publish("reverted"), "ROLLBACK TO SAVEPOINT own",
                        claim, topic.publish("kept")]}

        self.assertEqual(caller.call(service, "/serve/shared", missing).status, 404)
        self.assertEqual(caller.call(service, "/serve/shared", found).status, 200)
        self.assertEqual(caller.commit(), "committed")
        bank.check()
        self.assertEqual(topic.keys(service), ["kept"])

    @nightly
    def test_creating_the_tables_commits_nothing_else(self):
        def scenario(database):
            bank = self.new_bank(f".{database}")
            program, journal, topic = bank.add(self.sdk, database), Journal(bank), Topic()
            sql = [journal.write("early"), once("c", "i"), topic.publish()]
            self.assert_outcome(run(program, xa=sql, fail=True), "rolled_back")
            self.assertEqual((journal.final(program), topic.keys(program)), ([], []))

            self.assert_outcome(run(program, xa=sql), "committed")
            self.assertEqual((journal.final(program), topic.keys(program)), (["early"], ["k"]))
            self.assertEqual(program.database.query("SELECT count(*) FROM vow_fence"), ["0"], "the relay needs it")

        self.in_parallel(scenario, self.sdk.xa_databases)

    @nightly
    def test_swallowed_error_of_the_database_prevents_the_commit(self):
        def scenario(database):
            bank = self.new_bank(f".{database}")
            program, topic = bank.add(self.sdk, database), Topic()
            self.assert_outcome(local(program, once("c", "i"), publish("t")), "committed")
            for table, column in (("vow_outbox", "topic"), ("vow_inbox", "consumer")):
                program.database.query(f"ALTER TABLE {table} ADD CONSTRAINT {table}_off CHECK ({column} <> '{topic.name}')")

            for statement in (topic.publish, functools.partial(once, topic.name, "i")):
                self.assert_prevents_commit(bank, lambda sql: local(program, *sql), statement, "VOW-5082")
                if "xa" in program.modes:
                    self.assert_prevents_commit(bank, lambda sql: run(program, xa=sql), statement, "VOW-5082")

            # A confirm and a step are repeated until their message can be written.
            branch, transfer = Branch(bank, program, "tcc"), bank.transfer("saga", [program], account=1)
            branch.work["tcc"]["confirm"].append(topic.publish("confirm", ignore=True))
            definition = transfer.definition()
            definition["steps"][0]["input"]["execute"].append(topic.publish("step", ignore=True))

            branch.prepare().commit()
            branch.await_failed_commit(".")
            saga = transfer.start(program, definition)
            wait_until("the step fails", lambda: bank.cluster.get(f"/v1/sagas/{saga}")["steps"][0].get("last_error"))
            self.assertEqual(program.database.effects(), {branch.transfer.id: ["try"]})

            program.database.query("ALTER TABLE vow_outbox DROP CONSTRAINT vow_outbox_off")
            self.assertEqual(transfer.wait(program, saga).get("state"), "completed")
            bank.check()
            self.assertCountEqual(topic.keys(program), ["confirm", "step"])

        self.in_parallel(scenario, SERVERS)

    @nightly
    def test_rows_do_not_depend_on_the_character_set(self):
        def scenario(database):
            bank = self.new_bank(f".{database}")  # The setting stays in the program's connections.
            program, topic, text = bank.add(self.sdk, database), Topic(), "é€\U0001f600"
            latin1 = "SET LOCAL client_encoding = 'LATIN1'" if database == "postgres" else "SET NAMES latin1"
            sql = [once(text, text), topic.publish(text, text, headers={"a": text})]
            self.assert_outcome(local(program, latin1, *sql), "committed")
            self.assert_outcome(local(bank.add(self.sdk, program.database), *sql), "committed")

            [row] = topic.rows(program)
            self.assertEqual((row.key, row.payload, own_headers(row)), (text, text.encode(), {"a": text}))

        self.in_parallel(scenario, SERVERS)


for_each_adapter(Messages)
Messages = for_each_sdk(Messages)
