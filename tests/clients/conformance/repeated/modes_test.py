"""A second use of a resource in the call modes `single` and `separate`, and the headers that reveal it."""
import threading

from conformance.branches import post
from conformance.calls import Caller, Journal, fake_service, fixed_response, in_sequence
from conformance.fixture import for_each_sdk, nightly, on_postgres
from conformance.repeated.scenarios import (READ, RELEASE, RESERVE, CallsTest, at_host, for_each_released_sdk,
                                            for_each_sdk_that_sees_statements, on_both_servers, run)

BOTH_MODES = "`shared`.*`separate`"
SEPARATE_HOST = "127.0.0.4"


def listing(name, use):
    """Returns a service that has no branch, and reports this use."""
    return fixed_response(200, "1", headers={"vow-resources": f"1,{name}={use}"})


@for_each_released_sdk
class Modes(CallsTest):
    @on_both_servers
    def test_second_call_after_a_write_fails_with_both_remedies(self, bank, initiator, service):
        journal = Journal(bank)
        work = in_sequence(service.call({"xa": [journal.write("created")]}), service.call({"xa": [READ]}) | {"ignore": True})

        self.assert_rejected(run(initiator, work, attempts=3), "VOW-5060", BOTH_MODES)
        self.assertEqual(journal.final(service), [])

    @on_postgres
    def test_context_may_list_several_resources_for_deadlock_detection(self, bank, _, service):
        journal, caller = Journal(bank), Caller(bank, calls="single")
        context = {"vow-context": f"1.{caller.xid}.{1:016x}.1700000000000.orders,stock"}
        reply = caller.call(service, "/serve", {"xa": [journal.write("served")]}, headers=context)

        self.assertEqual(reply.status, 200, reply)
        self.assertEqual(caller.commit(), "committed")
        self.assertEqual(journal.final(service), ["served"])

    @on_postgres
    def test_separate_calls_may_use_different_rows(self, bank, initiator, service):
        for url, options in ((service.url, {"calls": "separate"}), (at_host(service, SEPARATE_HOST), {})):
            journal = Journal(bank)
            work = in_sequence(*({"url": url, "work": {"xa": [journal.write(effect)]}} for effect in ("first", "second")))

            self.assert_outcome(run(initiator, work, **options), "committed")
            self.assertEqual(journal.final(service), ["first", "second"])

    @nightly
    @on_postgres
    def test_separate_calls_fail_on_the_same_row_with_a_remedy(self, bank, initiator, service):
        work = in_sequence(service.call({"xa": [RESERVE]}), service.call({"xa": [RELEASE]}))
        response = run(initiator, work, calls="separate")

        self.assert_outcome(response, "rolled_back")
        self.assertIn("`shared`", response["remedy"])

    @on_postgres
    def test_request_has_the_mode_and_the_writes_of_all_callers(self, bank, initiator, service):
        journal = Journal(bank)
        with fixed_response(200, "1", headers={"vow-resources": "1"}) as (url, received):
            inner = {"xa": [journal.write("inner")], "call": {"url": url, "work": {}}}
            work = {"xa": [journal.write("outer")], "call": service.call(inner)}
            for options in ({}, {"calls": "separate"}, {"calls": "shared"}):
                self.assert_outcome(run(initiator, work, **options), "committed")

        self.assertEqual([headers["vow-calls"] for headers in received], ["single", "separate", "shared"])
        for headers in received:
            self.assertCountEqual(headers["vow-resources"].split(","), ["1", f"{initiator.name}=w", f"{service.name}=w"])
            self.assertIn("no-store", headers["Cache-Control"])
            self.assertNotIn("TX_XID", headers)

    @on_postgres
    def test_response_lists_its_own_and_the_nested_uses(self, bank, _, service):
        journal, caller = Journal(bank), Caller(bank, calls="single")
        caller.uses["earlier"] = "w"
        with listing("nested%20db", "r") as (url, _):
            reply = caller.call(service, "/serve", {"xa": [journal.write("own")], "call": {"url": url, "work": {}}})

        self.assertEqual(reply.uses, {service.name: "w", "nested%20db": "r"}, reply)
        self.assertEqual(reply.headers["Cache-Control"], "no-store")
        self.assertEqual(caller.commit(), "committed")

    @on_postgres
    def test_caller_checks_the_response_if_the_service_has_missed_the_header(self, bank, initiator, _):
        with listing("other", "w") as (writer, _), listing("other", "r") as (reader, _):
            work = in_sequence({"url": writer, "work": {}}, {"url": reader, "work": {}, "ignore": True})
            self.assert_rejected(run(initiator, work), "VOW-5060", BOTH_MODES)

        with listing(initiator.name, "r") as (callback, _):
            journal = Journal(bank)
            work = {"xa": [journal.write("unseen")], "call": {"url": callback, "work": {}}}
            self.assert_rejected(run(initiator, work), "VOW-5060", "callback")
            self.assertEqual(journal.final(initiator), [])

    @on_postgres
    def test_callback_cannot_use_the_written_branch_of_its_caller(self, bank, initiator, service):
        journal = Journal(bank)
        work = {"xa": [journal.write("unseen")], "call": service.call({"call": initiator.call({"xa": [READ]})})}

        self.assert_rejected(run(initiator, work), "VOW-5060", BOTH_MODES)
        self.assert_rejected(run(initiator, work, calls="shared"), "VOW-5060", "callback")
        self.assertEqual(journal.final(initiator), [])

    @on_postgres
    def test_caller_cannot_use_a_resource_that_a_callback_has_written(self, bank, initiator, service):
        journal = Journal(bank)
        callback = service.call({"call": initiator.call({"xa": [journal.write("unseen")]})})

        for before in ({}, {"xa": [READ]}):
            self.assert_rejected(run(initiator, before | {"call": callback, "then": {"xa": [READ]}}), "VOW-5060")
        self.assertEqual(journal.final(initiator), [])

    @on_postgres
    def test_invalid_headers_are_rejected(self, bank, initiator, service):
        invalid_lists = ("2", "1,a", "1,a=x", "1,a=w,a=s", "1,a b=w", "1,a=s:@", "1,a=w:holder", "1,a=s:" + "0" * 301)
        for headers in ({"vow-calls": "joined"}, *({"vow-resources": value} for value in invalid_lists)):
            reply = Caller(bank, calls="single").call(service, "/serve", {"xa": [READ]}, headers=headers)
            self.assertEqual((reply.status, reply.problem.get("code")), (400, "VOW-5008"), headers)

        with fixed_response(200, "1", headers={"vow-resources": "2"}) as (url, _):
            self.assert_rejected(run(initiator, {"call": {"url": url, "work": {}}}), "VOW-5009")

    @on_postgres
    def test_service_of_the_previous_release_cannot_be_mistaken_for_sharing(self, bank, initiator, service):
        journal = Journal(bank)

        def respond(headers, _):
            caller = Caller(bank)
            reply = caller.call(service, "/serve", {"xa": [journal.write("old")]}, headers={"vow-context": headers["vow-context"]})
            return reply.status, {"vow-branches": reply.branches}, b""

        with fake_service(respond) as url:
            work = {"call": {"url": url, "work": {}}}
            self.assert_rejected(run(initiator, work, calls="shared"), "VOW-5004", "upgrade")
            self.assertEqual(journal.final(service), [])

            self.assert_outcome(run(initiator, work), "committed")
            self.assertEqual(journal.final(service), ["old"])

    @on_postgres
    def test_registered_transaction_cannot_share(self, bank, initiator, service):
        response = run(initiator, {"call": service.call({"xa": [READ]})}, calls="shared", registered=True)
        self.assert_rejected(response, "VOW-5004", "`separate`")


@for_each_sdk_that_sees_statements
class Statements(CallsTest):
    @on_both_servers
    def test_reads_may_precede_a_write_and_surround_a_reading_callback(self, bank, initiator, service):
        journal = Journal(bank)
        callback = service.call({"xa": [READ], "call": initiator.call({"xa": [READ]})})
        after = {"xa": [journal.write("caller")], "call": service.call({"xa": [journal.write("service")]})}

        self.assert_outcome(run(initiator, {"xa": [READ], "call": callback, "then": after}), "committed")
        self.assertEqual((journal.final(initiator), journal.visible(service)), (["caller"], ["service"]))

    @on_postgres
    def test_callback_cannot_miss_what_a_function_has_written_during_a_read(self, bank, initiator, service):
        journal = Journal(bank)
        initiator.database.query(f"CREATE OR REPLACE FUNCTION log_visit() RETURNS void LANGUAGE sql AS $${journal.write('visit')}$$")
        work = {"xa": ["SELECT log_visit()"], "call": service.call({"call": initiator.call({"xa": [READ]})})}

        for after in ({}, {"then": {"xa": [journal.write("later")]}}):
            self.assert_rejected(run(initiator, work | after), "VOW-5060", "callback")
        self.assertEqual(journal.final(initiator), [])

    @on_both_servers
    def test_savepoint_cannot_revert_a_call_that_has_written(self, bank, initiator, service):
        journal = Journal(bank)

        def reverted(statement):
            before = [journal.write("kept"), "SAVEPOINT attempt"]
            return {"xa": before, "call": service.call({"xa": [statement]}), "then": {"xa": ["ROLLBACK TO SAVEPOINT attempt"]}}

        self.assert_rejected(run(initiator, reverted(journal.write("reverted"))), "VOW-5")
        self.assertEqual(journal.final(service), [])

        self.assert_outcome(run(initiator, reverted(READ)), "committed")
        self.assertEqual(journal.final(initiator), ["kept"])


@for_each_sdk
class Tries(CallsTest):
    @on_postgres
    def test_try_cannot_follow_a_write_that_it_would_miss(self, bank, initiator, service):
        for mode in ("single", "shared"):
            journal = Journal(bank)
            attempt = {"tcc": {"try": [journal.write("tried")], "confirm": [], "cancel": []}}
            work = in_sequence(service.call({"xa": [journal.write("created")]}), service.call(attempt))

            self.assert_rejected(run(initiator, work, calls=mode), "VOW-5060")
            self.assertEqual(journal.final(service), [])


@for_each_released_sdk
class Attempts(CallsTest):
    @on_postgres
    def test_function_runs_once_unless_it_allows_retries(self, bank, initiator, _):
        for options, expected in (({}, 1), ({"attempts": 3}, 3)):
            with fixed_response(503) as (url, received):
                response = run(initiator, {"call": {"url": url, "work": {}}}, **options)

            self.assertEqual((response.get("code"), response.get("retryable")), ("VOW-5020", True), response)
            self.assertEqual(len({headers["vow-context"] for headers in received}), expected)

    @on_postgres
    def test_no_attempt_begins_after_the_timeout_of_the_first(self, bank, initiator, _):
        contexts, never = set(), threading.Event()

        def respond_slowly(headers, _):
            contexts.add(headers["vow-context"])
            never.wait(1.1)
            return 503, {}, b""

        with fake_service(respond_slowly, keep_alive=True) as url:
            response = run(initiator, {"call": {"url": url, "work": {}}}, attempts=12, timeout_ms=2000)

        self.assert_outcome(response, "rolled_back")
        self.assertLessEqual(len(contexts), 2)

    @nightly
    def test_error_is_not_retryable_while_a_reservation_is_visible(self):
        bank = self.private_bank("reservation")
        initiator = bank.add(self.sdk, "postgres")

        def reserve(headers, _):
            xid = headers["vow-context"].split(".")[1]
            post(bank.cluster, f"/v1/transactions/{xid}/votes", branch="-held", nonce=5, resource="down", vote_kind="prepared")
            return 200, {"vow-branches": "1.-held.5", "vow-resources": "1"}, b""

        with fake_service(reserve) as reserving, fixed_response(503) as (failing, _):
            response = run(initiator, in_sequence({"url": reserving, "work": {}}, {"url": failing, "work": {}}))
        self.assert_rejected(response, "VOW-5074")
