"""Several calls of one transaction to one service, with and without a shared branch."""
import contextlib
import json

from conformance.calls import Caller, Journal, fixed_response, in_sequence
from conformance.fixture import QUICK, ConformanceTest, background, for_each_sdk, nightly, on_databases, on_postgres
from conformance.proxy import Message, Network

SHARED = "/serve/shared"
STICKY_HOST = "127.0.0.2"
LOCKED_ACCOUNT = 5
RESERVE = f"UPDATE account SET reserved = reserved + 1 WHERE id = {LOCKED_ACCOUNT}"
RELEASE = f"UPDATE account SET reserved = reserved - 1 WHERE id = {LOCKED_ACCOUNT}"
DUPLICATE_KEY = "INSERT INTO account VALUES (0, 0, 0)"
REVERT_CALL = Message("database", rb"rollback to savepoint vow_call")

on_both_servers = on_databases("postgres", "mysql")


def create_then_get(journal, url, first=(), second=()):
    return in_sequence({"url": url, "work": {"xa": [journal.write("created"), *first]}},
                       {"url": url, "work": {"xa": [journal.write_if_visible("created", "seen"), *second]}})


@for_each_sdk
class Shared(ConformanceTest):
    def assert_listed(self, reply, status=200):
        self.assertEqual(reply.status, status, reply)
        self.assertRegex(reply.branches or "", r"^1\.\w{10}\.0,1\.\w{10}\.0$")

    @on_both_servers
    def test_call_sees_the_writes_and_locks_of_an_earlier_one(self, bank, initiator, service):
        journal = Journal(bank)
        work = create_then_get(journal, f"{service.url}/shared", [RESERVE], [RELEASE])

        self.assert_outcome(initiator.post("/run", work=work, timeout_ms=60_000, attempts=1), "committed")
        self.assertEqual(journal.visible(service), ["created", "seen"])

        self.assert_outcome(initiator.post("/run", work=work | {"fail": True}, timeout_ms=60_000, attempts=1), "rolled_back")
        service.database.wait_until_unlocked(LOCKED_ACCOUNT)
        self.assertEqual(journal.final(service), ["created", "seen"])

    @on_both_servers
    def test_expected_error_reverts_only_its_call(self, bank, _, service):
        journal, caller = Journal(bank), Caller(bank)
        missing = {"xa": [journal.write("missing")], "status": 404}
        conflict = {"xa": [journal.write("conflict"), DUPLICATE_KEY], "catch": True, "status": 409}

        self.assert_listed(caller.call(service, SHARED, missing), 404)
        self.assert_listed(caller.call(service, SHARED, {"xa": [journal.write("first")]}))
        self.assert_listed(caller.call(service, SHARED, conflict), 409)
        self.assert_listed(caller.call(service, SHARED, {"xa": [journal.write("second")]}))

        self.assertEqual(journal.visible(service), [])
        self.assertEqual(caller.commit(), "committed")
        self.assertEqual(journal.final(service), ["first", "second"])

    @on_both_servers
    def test_branch_that_is_lost_during_an_expected_error_allows_a_retry(self, bank, _, service):
        journal, caller = Journal(bank), Caller(bank)
        trap = service.trap("before", REVERT_CALL, lambda: False)
        reply = caller.call(service, SHARED, {"xa": [journal.write("missing")], "status": 404})
        trap.wait()

        # The caller cannot continue after the 404, and would report it as the final result.
        self.assertEqual((reply.branches, reply.problem.get("retryable")), (None, True), reply)
        self.assertEqual(caller.commit(), "rolled_back")
        self.assertEqual(journal.final(service), [])

    @on_postgres
    def test_permanent_failure_to_revert_a_call_replaces_its_expected_error(self, bank, _, service):
        journal, caller = Journal(bank), Caller(bank)
        work = {"xa": [journal.write("missing"), "release savepoint vow_call"], "status": 404}
        reply = caller.call(service, SHARED, work)

        self.assertNotEqual(reply.status, 404, reply)
        self.assertEqual((reply.branches, reply.problem.get("retryable")), (None, False), reply)
        self.assertEqual(caller.commit(), "rolled_back")
        self.assertEqual(journal.final(service), [])

    @on_postgres
    def test_work_of_a_lost_response_prevents_the_commit(self, bank, _, service):
        journal, caller = Journal(bank), Caller(bank)
        self.assert_listed(caller.call(service, SHARED, {"xa": [journal.write("first")]}))

        # The caller has instead received a 404 for a duplicate of this request, or of the one that has made it.
        self.assert_listed(caller.call(service, SHARED, {"xa": [journal.write("lost")]}, path=9, is_lost=True))
        self.assertEqual(caller.commit(), "rolled_back")
        self.assertEqual(journal.final(service), [])

    @on_postgres
    def test_4xx_without_the_branch_is_expected(self, bank, _, service):
        reply = Caller(bank).call(service, SHARED, {"status": 404})
        self.assertEqual((reply.status, reply.branches), (404, "1"))

    @on_postgres
    def test_cached_response_of_another_transaction_prevents_the_commit(self, bank, initiator, service):
        journal, earlier = Journal(bank), Caller(bank)
        cached = earlier.call(service, SHARED, {"xa": [journal.write("cached")]})
        earlier.roll_back()

        with fixed_response(200, cached.branches) as (url, _):
            work = in_sequence({"url": url, "work": {}},
                               {"url": f"{service.url}/shared", "work": {"xa": [journal.write("second")]}})
            response = initiator.post("/run", work=work, timeout_ms=60_000, attempts=1)

        self.assert_outcome(response, "rolled_back")
        self.assertEqual(journal.final(service), [])

    @on_both_servers
    def test_other_failure_rolls_back_the_branch(self, bank, _, service):
        failures = [{"xa": [RELEASE], "fail": True}]
        if service.database.server.name == "postgres":  # Only there does a failed statement fail the transaction.
            failures.append({"xa": [RELEASE, f"-- ignore\n{DUPLICATE_KEY}"]})
        journal = Journal(bank)

        for failure in failures:
            caller = Caller(bank)
            self.assert_listed(caller.call(service, SHARED, {"xa": [journal.write("first"), RESERVE]}))
            reply = caller.call(service, SHARED, failure)
            self.assertEqual((reply.status >= 400, reply.branches), (True, None), reply)

            service.database.wait_until_unlocked(LOCKED_ACCOUNT)
            self.assertEqual(caller.commit(), "rolled_back")

        self.assertEqual(journal.final(service), [])

    @on_postgres
    def test_duplicate_request_does_not_run_again(self, bank, _, service):
        journal, caller = Journal(bank), Caller(bank)
        self.assert_listed(caller.call(service, SHARED, {"xa": [journal.write("once")]}))
        self.assert_listed(caller.call(service, SHARED, {"xa": [journal.write("rejected")], "status": 404}), 404)

        # The second duplicate would succeed, although its caller has seen a 404.
        for path, effect in ((1, "once"), (2, "rejected")):
            reply = caller.call(service, SHARED, {"xa": [journal.write(effect)]}, path=path)
            self.assertEqual((reply.branches, reply.problem.get("retryable")), (None, True), reply)

        self.assertEqual(caller.commit(), "committed")
        self.assertEqual(journal.final(service), ["once"])

        # A request after the commit must not report success, and run its callbacks.
        reply = caller.call(service, SHARED, {"xa": [journal.write("late")]})
        self.assertEqual((reply.status, reply.branches), (409, None), reply)

    @nightly
    @on_postgres
    def test_late_request_is_rolled_back(self, bank, _, service):
        journal, caller = Journal(bank), Caller(bank)
        work = {"xa": [journal.write("once"), RESERVE, RELEASE]}
        self.assert_listed(caller.call(service, SHARED, work))
        self.assertEqual(caller.commit(), "committed")
        bank.check()

        service.kill()  # A new process has no cached response.
        service.start()
        caller.call(service, SHARED, work, path=1)
        service.database.wait_until_unlocked(LOCKED_ACCOUNT)
        self.assertEqual(journal.final(service), ["once"])

    @nightly
    @on_both_servers
    def test_branch_of_a_killed_process_prevents_the_commit(self, bank, other, service):
        journal, caller = Journal(bank), Caller(bank)
        work = {"xa": [journal.write("lost")]}
        self.assert_listed(caller.call(service, SHARED, work))
        self.assertEqual(caller.call(other, "/serve", work).status, 200)

        service.kill()
        service.start()
        self.assertEqual(caller.commit(), "rolled_back")
        self.assertEqual((journal.final(service), journal.visible(other)), ([], []))

    @nightly
    @on_both_servers
    def test_deadline_rolls_back_without_a_coordinator(self, bank, _, service):
        self.assert_listed(Caller(bank, timeout_s=4).call(service, SHARED, {"xa": [RESERVE]}))

        service.network.partition()
        service.database.wait_until_unlocked(LOCKED_ACCOUNT)
        service.end_partition()
        bank.check()

    def test_calls_must_reach_one_process(self):
        bank = self.new_bank()
        initiator, first = bank.add(self.sdk, "postgres"), bank.add(self.sdk, "postgres")
        workers = [first, *(bank.add(self.sdk, first.database) for _ in range(1 if QUICK else 3))]

        # Another process would not find the row, and its handler would report that as a 404.
        journal, caller = Journal(bank), Caller(bank)
        self.assert_listed(caller.call(first, SHARED, {"xa": [journal.write("created")]}))
        reply = caller.call(workers[1], SHARED, {"xa": [journal.write("elsewhere")], "catch": True, "status": 404})
        self.assertEqual((reply.status, reply.branches, reply.problem.get("code")), (409, None, "VOW-2109"), reply)
        self.assertEqual(caller.commit(), "rolled_back")
        self.assertEqual(journal.final(first), [])

        # Concurrent transactions would exchange their connections in an ordinary pool.
        network = self.enterContext(contextlib.closing(Network()))
        url = f"http://{STICKY_HOST}:{network.balancer(STICKY_HOST, [worker.port for worker in workers])}{SHARED}"
        journals = [Journal(bank) for _ in range(24)]

        def run(journal):
            return initiator.post("/run", work=create_then_get(journal, url), timeout_ms=60_000, attempts=1)

        for batch in (journals[:8], journals[8:16], journals[16:]):
            for response in background.map(run, batch):
                self.assert_outcome(response, "committed")
        self.assertEqual([journal.visible(first) for journal in journals], [["created", "seen"]] * len(journals))
        bank.check()

    @on_postgres
    def test_unshared_calls_may_use_different_rows(self, bank, initiator, service):
        journal = Journal(bank)
        response = initiator.post("/run", work=create_then_get(journal, service.url, [], [journal.write("other")]),
                                  timeout_ms=60_000, attempts=1)

        self.assert_outcome(response, "committed")
        self.assertEqual(journal.final(service), ["created", "other"])

    @on_postgres
    def test_unshared_calls_fail_on_the_same_row_with_a_remedy(self, bank, initiator, service):
        journal = Journal(bank)
        work = create_then_get(journal, service.url, [RESERVE], [RELEASE])
        response = initiator.post("/run", work=work, timeout_ms=60_000, attempts=2)

        self.assert_outcome(response, "rolled_back")
        self.assertIn("VOW-5060", json.dumps(response))
        self.assertIn("share", response["remedy"].lower())
        self.assertEqual(journal.final(service), [])
