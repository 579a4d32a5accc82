"""A called service responds first, and then prepares and votes. See "Late votes" in participant-protocol.md."""
import contextlib
import functools
import math
import signal
import threading
import time

from address import Address
from conformance.calls import Caller, Journal, fake_service, in_sequence, send
from conformance.containment.scenarios import ContainmentTest, nightly_except, undecided
from conformance.fixture import background, for_each_sdk, nightly, on_postgres, servers
from conformance.fleet import Fleet
from conformance.repeated.scenarios import CallsTest, for_each_released_sdk, on_both_servers, run
from conformance.sdks import GO, JAVA, TYPESCRIPT
from conformance.transfers import MESSAGES
from processes import wait_until

# PostgreSQL checks these in the prepare. An entry with the effect `conflict` fails as a serialization failure would.
DEFERRED_CHECKS = """
CREATE TABLE IF NOT EXISTS deferred (id int UNIQUE INITIALLY DEFERRED);
CREATE OR REPLACE FUNCTION conflict() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE serialization_failure; END $$;
DROP TRIGGER IF EXISTS conflict ON entry;
CREATE CONSTRAINT TRIGGER conflict AFTER INSERT ON entry INITIALLY DEFERRED
    FOR EACH ROW WHEN (NEW.effect = 'conflict') EXECUTE FUNCTION conflict()"""
DUPLICATE_KEY = "INSERT INTO deferred VALUES (1), (1)"
LOCK_ACCOUNT = "UPDATE account SET reserved = 0 WHERE id = 0"

# A service that waited for its prepare would not respond before the prepare's timeout.
RESPONSE_SECONDS = 10
# A count is exact if one round trip takes longer than all other work of a transaction. A busy machine needs the longer ones.
# Beyond these, a transaction lasts so long that pools close their idle connections.
ROUND_TRIP_SECONDS = (0.2, 0.3, 0.4) * 4


def warm_up(bank, service):
    """Commits until the service enlists its branch, which needs a session and an accepted vote."""
    def has_enlisted():
        trap = service.trap("after", MESSAGES["enlist"], lambda: True)
        caller = Caller(bank, calls="single")
        caller.call(service, "/serve", {"xa": [Journal(bank).write("warm")]})
        return caller.commit() == "committed" and trap.done.is_set()

    wait_until(f"{service.name} enlists", has_enlisted, timeout=20)


@contextlib.contextmanager
def holding(service, message="prepare", passes=True):
    """Keeps the service's next such request until the block ends. Yields the function that waits for the request."""
    has_arrived, is_over = threading.Event(), threading.Event()

    def hold():
        has_arrived.set()
        is_over.wait()
        return passes

    service.trap("before", MESSAGES[message], hold)
    try:
        yield lambda: wait_until(f"{service.name} sends its {message}", has_arrived.is_set, timeout=30)
    finally:
        is_over.set()


@contextlib.contextmanager
def responded(bank, service, work, passes=True, **options):
    """Yields a caller that has the service's response, while the prepare has not reached the database."""
    warm_up(bank, service)
    caller = Caller(bank, calls="single")

    with holding(service, passes=passes) as await_prepare:
        reply = background.submit(caller.call, service, "/serve", work, **options).result(RESPONSE_SECONDS)
        assert reply.status == 200, reply
        await_prepare()
        yield caller


def await_votes(bank, caller):
    def have_voted():
        branches = bank.cluster.get(f"/v1/transactions/{caller.xid}")["branches"]
        return all(branch["voted_ms"] for branch in branches)

    wait_until("all branches have voted", have_voted, timeout=20)


@for_each_released_sdk
class LateVote(CallsTest):
    def assert_still_running(self, future):
        with self.assertRaises(TimeoutError):
            future.result(0.3)

    def assert_refused(self, caller, reason):
        self.assertEqual((caller.commit(), caller.outcome["reason"]), ("rolled_back", reason), caller.outcome)

    @on_both_servers
    def test_commit_waits_for_the_prepare(self, bank, _, service):
        journal = Journal(bank)
        with responded(bank, service, {"xa": [journal.write("late")]}) as caller:
            committing = background.submit(caller.commit)
            self.assert_still_running(committing)

        self.assertEqual(committing.result(), "committed")
        self.assertEqual(journal.final(service), ["late"])

    @on_postgres
    def test_service_prepares_first_if_it_declines_or_the_caller_has_no_mode(self, bank, _, service):
        warm_up(bank, service)
        journal = Journal(bank)

        for route, mode in (("/serve/unshared", "single"), ("/serve", None)):
            caller = Caller(bank, calls=mode)
            with holding(service) as await_prepare:
                calling = background.submit(caller.call, service, route, {"xa": [journal.write("early")]})
                await_prepare()
                self.assert_still_running(calling)

            self.assertEqual((calling.result().status, caller.commit()), (200, "committed"))
        self.assertEqual(journal.final(service), ["early", "early"])

    @on_postgres
    def test_response_waits_for_the_enlistment(self, bank, _, service):
        warm_up(bank, service)
        journal, caller = Journal(bank), Caller(bank, calls="single")

        with holding(service, "enlist") as await_enlistment:
            calling = background.submit(caller.call, service, "/serve", {"xa": [journal.write("late")]})
            await_enlistment()
            self.assert_still_running(calling)

        self.assertEqual((calling.result().status, caller.commit()), (200, "committed"))
        self.assertEqual(journal.final(service), ["late"])

    @on_postgres
    def test_failed_prepare_fails_the_commit_with_the_error_of_the_response(self, bank, initiator, service):
        service.database.query(DEFERRED_CHECKS)
        journal = Journal(bank)

        for statement, is_retryable in ((DUPLICATE_KEY, False), (journal.write("conflict"), True)):
            work = {"xa": [journal.write("called"), statement]}
            early = Caller(bank, calls="single").call(service, "/serve/unshared", work)

            warm_up(bank, service)
            late = run(initiator, {"xa": [journal.write("own")], "call": service.call(work)}, attempts=1)

            self.assertEqual((late["outcome"], late["retryable"]), ("rolled_back", is_retryable), late)
            self.assertEqual((late["code"], late["remedy"]), (early.problem["code"], early.problem["remedy"]), late)
            self.assertIn(f"the service of '{service.name}' could not prepare", late["message"])

        self.assertEqual((journal.final(initiator), journal.final(service)), ([], []))

    @on_both_servers
    def test_lost_connection_fails_the_commit_as_retryable(self, bank, _, service):
        journal = Journal(bank)
        with responded(bank, service, {"xa": [journal.write("late")]}, passes=False) as caller:
            pass

        self.assert_refused(caller, "vote_refused")
        self.assertTrue(caller.outcome["retryable"], caller.outcome)
        self.assertEqual(journal.final(service), [])

    @on_postgres
    def test_branch_that_was_dropped_from_the_response_fails_the_commit(self, bank, other, service):
        journal = Journal(bank)
        with responded(bank, service, {"xa": [journal.write("dropped")]}, is_lost=True) as caller:
            caller.call(other, "/serve", {"xa": [journal.write("listed")]})
            self.assert_refused(caller, "vote_not_listed")

        self.assertEqual((journal.final(other), journal.final(service)), ([], []))

    @on_postgres
    def test_only_branch_that_a_gateway_has_dropped_fails_the_commit(self, bank, initiator, service):
        warm_up(bank, service)
        journal = Journal(bank)

        def respond_for_a_reader(headers, _):
            context = {name: value for name, value in headers.items() if name.lower().startswith("vow-")}
            reply = send(service, "/serve", {"xa": [journal.write("dropped")]}, context)
            return reply.status, {"vow-branches": "1", "vow-resources": "1"}, b""

        with fake_service(respond_for_a_reader) as url:
            response = run(initiator, {"call": {"url": url, "work": {}}}, attempts=1)

        self.assertEqual((response["outcome"], response.get("code")), ("rolled_back", "VOW-2105"), response)
        self.assertEqual(journal.final(service), [])

    @on_postgres
    def test_rollback_before_the_prepare_frees_the_rows(self, bank, _, service):
        with responded(bank, service, {"xa": [LOCK_ACCOUNT]}) as caller:
            caller.roll_back()

        service.database.wait_until_unlocked(account=0)

    @on_postgres
    def test_expected_error_withdraws_the_enlistment(self, bank, initiator, service):
        warm_up(bank, service)
        journal = Journal(bank)
        failing = service.call({"xa": [journal.write("failed")], "status": 404}) | {"expect": [404]}

        trap = service.trap("after", MESSAGES["enlist"], lambda: True)
        response = run(initiator, in_sequence(failing, initiator.call({"xa": [journal.write("kept")]})))
        trap.wait()

        self.assert_outcome(response, "committed")
        self.assertEqual((journal.final(initiator), journal.final(service)), (["kept"], []))

    @on_postgres
    def test_enlistment_is_withdrawn_even_if_its_response_was_lost(self, bank, other, service):
        warm_up(bank, service)
        journal, caller = Journal(bank), Caller(bank, calls="single")

        trap = service.trap("after", MESSAGES["enlist"], lambda: False)
        caller.call(service, "/serve", {"xa": [journal.write("failed")], "status": 404})
        trap.wait()

        caller.call(other, "/serve", {"xa": [journal.write("kept")]})
        self.assertEqual(caller.commit(), "committed", caller.outcome)
        self.assertEqual((journal.final(other), journal.final(service)), (["kept"], []))

    @on_postgres
    def test_failed_copy_of_a_request_leaves_no_enlistment(self, bank, other, service):
        warm_up(bank, service)
        journal, caller = Journal(bank), Caller(bank, calls="single")

        caller.call(service, "/serve", {"xa": [journal.write("failed")], "fail": True}, is_lost=True)
        caller.call(other, "/serve", {"xa": [journal.write("kept")]})
        self.assertEqual(caller.commit(), "committed", caller.outcome)

    @on_postgres
    def test_duplicate_request_takes_effect_once(self, bank, _, service):
        journal = Journal(bank)
        work = {"xa": [journal.write("once")]}

        # The copy may wait for the first request, or get its response.
        with responded(bank, service, work, path=1) as caller:
            copy = background.submit(caller.call, service, "/serve", work, path=1, is_lost=True)
            time.sleep(0.3)
        copy.result()

        # The copy may also prepare first, which fails the commit.
        verdict = caller.commit()
        self.assertEqual(journal.final(service), ["once"] if verdict == "committed" else [])

    @on_postgres
    def test_duplicate_of_a_request_that_has_voted_does_not_fail_the_commit(self, bank, _, service):
        journal = Journal(bank)
        work = {"xa": [journal.write("once")]}

        with responded(bank, service, work, path=1) as caller:
            pass
        await_votes(bank, caller)
        caller.call(service, "/serve", work, path=1, is_lost=True)

        self.assertEqual(caller.commit(), "committed", caller.outcome)
        self.assertEqual(journal.final(service), ["once"])

    @on_postgres
    def test_second_request_with_the_same_context_cannot_replace_the_first(self, bank, _, service):
        service.database.query(DEFERRED_CHECKS)
        warm_up(bank, service)
        journal, caller = Journal(bank), Caller(bank, calls="single")

        # A gateway sends both with one context, and passes on the last response.
        refusal = service.trap("after", MESSAGES["vote"], lambda: True)
        first = caller.call(service, "/serve", {"xa": [journal.write("first"), DUPLICATE_KEY]}, path=1, is_lost=True)
        refusal.wait()
        second = caller.call(service, "/serve", {"xa": [journal.write("second")]}, path=1)

        self.assertEqual(first.status, 200, first)
        self.assertGreaterEqual(second.status, 400, second)
        self.assertEqual((caller.commit(), journal.final(service)), ("rolled_back", []))

    @on_postgres
    def test_vote_outlasts_its_session(self, bank, _, service):
        journal = Journal(bank)
        with responded(bank, service, {"xa": [journal.write("late")]}) as caller:
            sessions = service.sessions()
            for session in sessions:
                bank.cluster.leader().call(f"sessions/{session}", method="DELETE")
            self.assertTrue(sessions and sessions.isdisjoint(service.sessions()))

        # A commit would wait for this vote only briefly.
        await_votes(bank, caller)
        self.assertEqual(caller.commit(), "committed", caller.outcome)
        self.assertEqual(journal.final(service), ["late"])

    @on_postgres
    def test_graceful_restart_loses_no_vote(self, bank, _, service):
        journal = Journal(bank)
        with responded(bank, service, {"xa": [journal.write("late")]}) as caller:
            committing = background.submit(caller.commit)
            service.process.signal(signal.SIGTERM)
            time.sleep(2)  # longer than a commit waits for the vote of a closed session

        service.process.wait()
        service.start()
        self.assertEqual(committing.result(), "committed", caller.outcome)
        self.assertEqual(journal.final(service), ["late"])


class ClosingTypescript(ContainmentTest):
    sdk = TYPESCRIPT

    def test_server_that_is_closing_prepares_first(self):
        def scenario(bank, service):
            # The process has a session and an accepted vote, but has not voted late yet.
            first, caller = Caller(bank, calls="single"), Caller(bank, calls="single")
            first.call(service, "/serve", {"xa": [LOCK_ACCOUNT]})
            self.assertEqual(first.commit(), "committed")
            wait_until("the service has a session", service.sessions)

            with holding(service, "enlist") as await_enlistment:
                calling = background.submit(caller.call, service, "/serve", {"xa": [LOCK_ACCOUNT]})
                await_enlistment()
                service.process.signal(signal.SIGTERM)
                time.sleep(0.5)

            self.assertEqual((calling.result().status, caller.commit()), (200, "committed"))

        self.on_servers(scenario, ["postgres"])


@for_each_released_sdk
class DeadService(ContainmentTest):
    @nightly_except(GO)
    def test_service_that_is_killed_before_its_prepare_frees_the_other_branches(self):
        def scenario(bank, service):
            other = bank.add(self.sdk, "postgres")
            with responded(bank, service, {"xa": [LOCK_ACCOUNT]}, passes=False) as caller:
                caller.call(other, "/serve", {"xa": [LOCK_ACCOUNT]})
                committing = background.submit(caller.commit)

                with self.assert_ends_within(4):
                    service.kill()
                    other.database.wait_until_unlocked(account=0)

            self.assertEqual((committing.result(), caller.outcome["reason"]), ("rolled_back", "vote_missing"))
            self.assertIn("`share`", caller.outcome["remedy"])
            service.start()

        self.on_servers(scenario, ["postgres"])


@functools.partial(for_each_sdk, sdks=(JAVA, TYPESCRIPT))
class OptionalSession(ContainmentTest):
    def add_initiator(self, bank, service):
        """Returns a program that has an open session, and has created an xid in it."""
        initiator = bank.add(self.sdk, "postgres")

        def has_created_its_xid():
            trap = initiator.trap("before", MESSAGES["begin"], lambda: True)
            self.assert_outcome(bank.transfer("xa", [initiator, service]).run(), "committed")
            return not trap.done.is_set()

        wait_until("the initiator requests no xid", has_created_its_xid, timeout=20)
        return initiator

    @nightly_except(TYPESCRIPT)
    def test_transaction_of_a_killed_initiator_is_rolled_back(self):
        def scenario(bank, service):
            initiator = self.add_initiator(bank, service)
            with undecided(bank.transfer("xa", [initiator, service])), self.assert_ends_within(4):
                initiator.kill()
                service.database.wait_until_unlocked(account=0)
            initiator.start()

        self.on_servers(scenario, ["postgres"])

    @nightly
    def test_first_transaction_after_a_freeze_commits(self):
        def scenario(bank, service):
            initiator = self.add_initiator(bank, service)
            with initiator.paused():
                wait_until("the leader has dropped the session", lambda: not initiator.sessions())
                time.sleep(3)  # It now retires the session, whose xids can no longer commit.

                running = background.submit(bank.transfer("xa", [initiator, service]).run)
                time.sleep(0.2)  # The request is there before the process can learn of its loss.

            self.assert_outcome(running.result(), "committed")

        self.on_servers(scenario, ["postgres"])


@for_each_released_sdk
class RoundTrips(ContainmentTest):
    @nightly_except(TYPESCRIPT)
    def test_two_services_take_ten_and_each_further_one_three(self):
        bank = self.private_bank("postgres")
        proxies = []

        def route(port):
            proxy = bank.sandbox.enter_context(contextlib.closing(Address()))
            proxy.lead_to(port)
            proxies.append(proxy)
            return proxy.port

        fleet = Fleet(bank.sandbox, self.sdk, bank.cluster, servers().database("postgres"), 3, route)

        def commit(services):
            self.assert_outcome(fleet.initiator.post("/run", **fleet.request(services)), "committed")

        def count_round_trips(services, seconds):
            for proxy in proxies:
                proxy.request_delay_seconds = seconds

            start = time.monotonic()
            commit(services)
            return math.floor((time.monotonic() - start) / seconds)

        # Open the connections and the sessions.
        for _ in range(20):
            commit(3)

        # A busy machine can only raise a count, so the lowest one is right.
        for services, expected in ((2, 10), (3, 13)):
            counts = []
            for seconds in ROUND_TRIP_SECONDS:
                counts.append(count_round_trips(services, seconds))
                if counts[-1] == expected:
                    break
            self.assertEqual(min(counts), expected, counts)
