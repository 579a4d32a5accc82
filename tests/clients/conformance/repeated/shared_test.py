"""Calls that continue one shared branch."""
import contextlib
import time

from conformance.calls import Caller, Journal, fixed_response, in_sequence
from conformance.fixture import QUICK, background, for_each_sdk, nightly, on_postgres
from conformance.proxy import Message, Network
from conformance.repeated.scenarios import (DUPLICATE_KEY, LOCKED_ACCOUNT, READ, RELEASE, RESERVE, CallsTest, at_host,
                                            for_each_released_sdk, on_both_servers, run)

SHARED_HOST = "127.0.0.2"
REVERT_CALL = Message("database", rb"rollback to savepoint vow_call")


def sharing_caller(bank, **options):
    return Caller(bank, calls="shared", **options)


def create_then_get(journal, url, first=(), second=()):
    return in_sequence({"url": url, "work": {"xa": [journal.write("created"), *first]}},
                       {"url": url, "work": {"xa": [journal.write_if_visible("created", "seen"), *second]}})


@for_each_released_sdk
class Shared(CallsTest):
    def assert_listed(self, reply, status=200):
        self.assertEqual(reply.status, status, reply)
        self.assertRegex(reply.branches or "", r"^1\.\w{10}\.0,1\.\w{10}\.0$")

    @on_both_servers
    def test_call_sees_the_writes_and_locks_of_an_earlier_one(self, bank, initiator, service):
        journal = Journal(bank)
        work = create_then_get(journal, service.url, [RESERVE], [RELEASE])

        self.assert_outcome(run(initiator, work, calls="shared"), "committed")
        self.assertEqual(journal.visible(service), ["created", "seen"])

        self.assert_outcome(run(initiator, work | {"fail": True}, calls="shared"), "rolled_back")
        service.database.wait_until_unlocked(LOCKED_ACCOUNT)
        self.assertEqual(journal.final(service), ["created", "seen"])

    @on_both_servers
    def test_expected_error_reverts_only_its_call(self, bank, _, service):
        journal, caller = Journal(bank), sharing_caller(bank)
        missing = {"xa": [journal.write("missing")], "status": 404}
        conflict = {"xa": [journal.write("conflict"), DUPLICATE_KEY], "catch": True, "status": 409}

        self.assertEqual(caller.call(service, "/serve", missing).status, 404)
        self.assert_listed(caller.call(service, "/serve", {"xa": [journal.write("first")]}))
        self.assert_listed(caller.call(service, "/serve", missing), 404)
        self.assert_listed(caller.call(service, "/serve", conflict), 409)
        self.assert_listed(caller.call(service, "/serve", {"xa": [journal.write("second")]}))

        self.assertEqual(journal.visible(service), [])
        self.assertEqual(caller.commit(), "committed")
        self.assertEqual(journal.final(service), ["first", "second"])

    @on_both_servers
    def test_branch_that_is_lost_during_an_expected_error_allows_a_retry(self, bank, _, service):
        journal, caller = Journal(bank), sharing_caller(bank)
        self.assert_listed(caller.call(service, "/serve", {"xa": [journal.write("first")]}))

        trap = service.trap("before", REVERT_CALL, lambda: False)
        reply = caller.call(service, "/serve", {"xa": [journal.write("missing")], "status": 404})
        trap.wait()

        # The caller cannot continue after the 404, and would report it as the final result.
        self.assertEqual((reply.branches, reply.problem.get("retryable")), (None, True), reply)
        self.assertEqual(caller.commit(), "rolled_back")
        self.assertEqual(journal.final(service), [])

    @on_postgres
    def test_permanent_failure_to_revert_a_call_replaces_its_expected_error(self, bank, _, service):
        journal, caller = Journal(bank), sharing_caller(bank)
        self.assert_listed(caller.call(service, "/serve", {"xa": [journal.write("first")]}))

        work = {"xa": [journal.write("missing"), "release savepoint vow_call"], "status": 404}
        reply = caller.call(service, "/serve", work)

        self.assertNotEqual(reply.status, 404, reply)
        self.assertEqual((reply.branches, reply.problem.get("retryable")), (None, False), reply)
        self.assertEqual(caller.commit(), "rolled_back")
        self.assertEqual(journal.final(service), [])

    @on_postgres
    def test_call_after_a_failed_one_is_not_sent(self, bank, initiator, _):
        with fixed_response(500) as (failing, _), fixed_response(200, "1") as (later, received):
            work = in_sequence({"url": failing, "work": {}, "ignore": True}, {"url": later, "work": {}})
            self.assert_rejected(run(initiator, work, calls="shared"), "VOW-5020")

        self.assertEqual(received, [])

    @on_postgres
    def test_work_of_a_lost_response_prevents_the_commit(self, bank, _, service):
        journal, caller = Journal(bank), sharing_caller(bank)
        self.assert_listed(caller.call(service, "/serve", {"xa": [journal.write("first")]}))

        # The caller has instead received a 404 for a duplicate of this request, or of the one that has made it.
        self.assert_listed(caller.call(service, "/serve", {"xa": [journal.write("lost")]}, path=9, is_lost=True))
        self.assertEqual(caller.commit(), "rolled_back")
        self.assertEqual(journal.final(service), [])

    @on_postgres
    def test_4xx_without_the_branch_is_expected(self, bank, _, service):
        reply = sharing_caller(bank).call(service, "/serve", {"status": 404})
        self.assertEqual((reply.status, reply.branches), (404, "1"))

    @on_postgres
    def test_cached_response_of_another_transaction_prevents_the_commit(self, bank, initiator, service):
        journal, earlier = Journal(bank), sharing_caller(bank)
        cached = earlier.call(service, "/serve", {"xa": [journal.write("cached")]})
        earlier.roll_back()

        with fixed_response(200, cached.branches) as (url, _):
            work = in_sequence({"url": url, "work": {}},
                               {"url": service.url, "work": {"xa": [journal.write("second")]}})
            response = run(initiator, work, calls="shared")

        self.assert_outcome(response, "rolled_back")
        self.assertEqual(journal.final(service), [])

    @on_both_servers
    def test_other_failure_rolls_back_the_branch(self, bank, _, service):
        failures = [{"xa": [RELEASE], "fail": True}]
        if service.database.server.name == "postgres":  # Only there does a failed statement fail the transaction.
            failures.append({"xa": [RELEASE, f"-- ignore\n{DUPLICATE_KEY}"]})
        journal = Journal(bank)

        for failure in failures:
            caller = sharing_caller(bank)
            self.assert_listed(caller.call(service, "/serve", {"xa": [journal.write("first"), RESERVE]}))
            reply = caller.call(service, "/serve", failure)
            self.assertEqual((reply.status >= 400, reply.branches), (True, None), reply)

            service.database.wait_until_unlocked(LOCKED_ACCOUNT)
            self.assertEqual(caller.commit(), "rolled_back")

        self.assertEqual(journal.final(service), [])

    @on_postgres
    def test_duplicate_request_does_not_run_again(self, bank, _, service):
        journal, caller = Journal(bank), sharing_caller(bank)
        self.assert_listed(caller.call(service, "/serve", {"xa": [journal.write("once")]}))
        self.assert_listed(caller.call(service, "/serve", {"xa": [journal.write("rejected")], "status": 404}), 404)

        # The second duplicate would succeed, although its caller has seen a 404.
        for path, effect in ((1, "once"), (2, "rejected")):
            reply = caller.call(service, "/serve", {"xa": [journal.write(effect)]}, path=path)
            self.assertEqual((reply.branches, reply.problem.get("retryable")), (None, True), reply)

        self.assertEqual(caller.commit(), "committed")
        self.assertEqual(journal.final(service), ["once"])

        # A request after the commit must not report success, and run its callbacks.
        reply = caller.call(service, "/serve", {"xa": [journal.write("late")]})
        self.assertEqual((reply.status, reply.branches), (409, None), reply)

    @nightly
    @on_postgres
    def test_late_request_is_rolled_back(self, bank, _, service):
        journal, caller = Journal(bank), sharing_caller(bank)
        work = {"xa": [journal.write("once"), RESERVE, RELEASE]}
        self.assert_listed(caller.call(service, "/serve", work))
        self.assertEqual(caller.commit(), "committed")
        bank.check()

        service.kill()  # A new process has no cached response.
        service.start()
        caller.call(service, "/serve", work, path=1)
        service.database.wait_until_unlocked(LOCKED_ACCOUNT)
        self.assertEqual(journal.final(service), ["once"])

    @nightly
    @on_both_servers
    def test_branch_of_a_killed_process_prevents_the_commit(self, bank, other, service):
        journal, caller = Journal(bank), sharing_caller(bank)
        work = {"xa": [journal.write("lost")]}
        self.assert_listed(caller.call(service, "/serve", work))
        self.assertEqual(caller.call(other, "/serve", work).status, 200)

        service.kill()
        service.start()
        self.assertEqual(caller.commit(), "rolled_back")
        self.assertEqual((journal.final(service), journal.visible(other)), ([], []))

    @nightly
    @on_both_servers
    def test_deadline_rolls_back_without_a_coordinator(self, bank, _, service):
        self.assert_listed(sharing_caller(bank, timeout_s=4).call(service, "/serve", {"xa": [RESERVE]}))

        service.network.partition()
        service.database.wait_until_unlocked(LOCKED_ACCOUNT)
        service.end_partition()
        bank.check()

    @on_postgres
    def test_caller_may_list_a_host_as_shared(self, bank, initiator, service):
        journal = Journal(bank)
        self.assert_outcome(run(initiator, create_then_get(journal, at_host(service, SHARED_HOST))), "committed")
        self.assertEqual(journal.final(service), ["created", "seen"])

    @on_postgres
    def test_service_may_decline(self, bank, initiator, service):
        journal, url = Journal(bank), f"{service.url}/unshared"
        once = {"call": {"url": url, "work": {"xa": [journal.write("once")]}}}

        self.assert_outcome(run(initiator, once, calls="shared"), "committed")
        self.assert_rejected(run(initiator, create_then_get(journal, url), calls="shared"), "VOW-5060", "decline")
        self.assertEqual(journal.final(service), ["once"])

    @on_postgres
    def test_deferred_constraint_fails_its_call_and_stays_deferred(self, bank, _, service):
        service.database.query("CREATE TABLE IF NOT EXISTS seat (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
        duplicate, caller = "INSERT INTO seat VALUES (1), (1)", sharing_caller(bank)

        self.assert_listed(caller.call(service, "/serve", {"xa": [Journal(bank).write("first")]}))
        self.assert_listed(caller.call(service, "/serve", {"xa": [duplicate, "DELETE FROM seat"]}))

        reply = caller.call(service, "/serve", {"xa": [duplicate]})
        self.assertEqual((reply.branches, reply.problem.get("retryable")), (None, False), reply)
        self.assertIn("seat_n_key", reply.problem["detail"])
        self.assertEqual(caller.commit(), "rolled_back")

    @nightly
    @on_postgres
    def test_branch_outlasts_a_lost_connection_to_the_coordinator(self, bank, _, service):
        journal, caller = Journal(bank), sharing_caller(bank)
        self.assert_listed(caller.call(service, "/serve", {"xa": [journal.write("kept")]}))

        service.network.disconnect("coordinator")
        self.assert_listed(caller.call(service, "/serve", {"xa": [READ]}))
        self.assertEqual(caller.commit(), "committed")
        self.assertEqual(journal.final(service), ["kept"])

    @nightly
    @on_postgres
    def test_commit_does_not_wait_for_a_dead_holder(self, bank, _, service):
        caller = sharing_caller(bank)
        self.assert_listed(caller.call(service, "/serve", {"xa": [Journal(bank).write("lost")]}))

        service.kill()
        start = time.monotonic()
        self.assertEqual(caller.commit(), "rolled_back")
        self.assertLess(time.monotonic() - start, 15)
        service.start()


@for_each_sdk
class WithoutForwarding(CallsTest):
    def test_misrouted_call_of_the_previous_release_fails(self):
        bank = self.new_bank()
        first = bank.add(self.sdk, "postgres")
        other = bank.add(self.sdk, first.database)
        journal, caller = Journal(bank), Caller(bank)

        self.assertEqual(caller.call(first, "/serve/shared", {"xa": [journal.write("created")]}).status, 200)
        self.assertEqual(caller.call(first, "/serve/shared", {"xa": [journal.write_if_visible("created", "seen")]}).status, 200)
        self.assertEqual(caller.commit(), "committed")

        # Another process does not find the row, and its handler may report that as a 404.
        for status in (200, 404):
            caller = Caller(bank)
            self.assertEqual(caller.call(first, "/serve/shared", {"xa": [journal.write("lost")]}).status, 200)
            reply = caller.call(other, "/serve/shared", {"xa": [READ], "catch": True, "status": status})

            self.assertEqual((reply.status, reply.branches, reply.problem.get("code")), (409, None, "VOW-2109"), reply)
            self.assertEqual(caller.commit(), "rolled_back")
        self.assertEqual(journal.final(first), ["created", "seen"])

    def test_workers_on_one_port_get_the_calls_over_one_connection(self):
        bank, network = self.new_bank(), self.enterContext(contextlib.closing(Network()))
        initiator = bank.add(self.sdk, "postgres")

        # Like the workers of a prefork server, these cannot reach each other.
        shared_port = {"VOW_INSTANCE_URL": "http://127.0.0.1:1"}
        first = bank.add(self.sdk, "postgres", shared_port)
        workers = [first, *(bank.add(self.sdk, first.database, shared_port) for _ in range(1 if QUICK else 3))]
        url = f"http://127.0.0.1:{network.balancer('127.0.0.1', [worker.port for worker in workers])}/serve"

        # Concurrent transactions would exchange their connections in an ordinary pool.
        journals = [Journal(bank) for _ in range(24)]
        for batch in (journals[:8], journals[8:16], journals[16:]):
            for response in background.map(lambda journal: run(initiator, create_then_get(journal, url), calls="shared"), batch):
                self.assert_outcome(response, "committed")

        self.assertEqual([journal.visible(first) for journal in journals], [["created", "seen"]] * len(journals))
        bank.check()
