"""Requests that have failed although their status is 2xx."""
import json

from conformance.branches import post
from conformance.calls import Caller, Journal, fixed_response, in_sequence, send
from conformance.fixture import on_postgres
from conformance.repeated.scenarios import CallsTest, for_each_released_sdk, for_each_sdk_that_sees_statements, run

ENVELOPE = {"code": 500, "message": "the balance is too low"}
GRAPHQL_ERROR = {"data": {"charge": None}, "errors": [{"message": "the balance is too low"}]}
FAILURES = [(200, ENVELOPE), (200, GRAPHQL_ERROR), (200, [{"data": {}}, GRAPHQL_ERROR]),
            (207, [{"result": {"data": 1}}, {"error": {"message": "the balance is too low"}}])]
SUCCESSES = [(200, {"code": 0}), (200, {"data": {}, "errors": []}), (200, {"imported": 3, "errors": [{"message": "line 4"}]}),
             (200, [{"error": "a value"}]), (207, [{"result": {"data": 1}}])]


@for_each_sdk_that_sees_statements
class FailingService(CallsTest):
    @on_postgres
    def test_failure_is_rolled_back_and_keeps_its_response(self, bank, _, service):
        journal = Journal(bank)
        for status, body in FAILURES:
            caller = Caller(bank, calls="single")
            reply = caller.call(service, "/serve", {"xa": [journal.write("failed")], "status": status, "body": body})

            self.assertEqual((reply.status, json.loads(reply.body)), (status, body), reply)
            self.assertEqual((reply.branches, reply.headers["vow-failed"]), (None, "1"), reply)
            self.assertEqual(caller.commit(), "nothing_to_commit")
        self.assertEqual(journal.final(service), [])

    @on_postgres
    def test_similar_body_is_a_success(self, bank, _, service):
        journal = Journal(bank)
        for status, body in SUCCESSES:
            caller = Caller(bank, calls="single")
            reply = caller.call(service, "/serve", {"xa": [journal.write("kept")], "status": status, "body": body})
            self.assertEqual(caller.commit(), "committed", reply)
        self.assertEqual(journal.final(service), ["kept"] * len(SUCCESSES))

    @on_postgres
    def test_expected_failure_reverts_only_its_call(self, bank, initiator, service):
        journal = Journal(bank)
        failing = service.call({"xa": [journal.write("failed")], "body": ENVELOPE}) | {"expect": [200]}
        work = in_sequence(service.call({"xa": [journal.write("first")]}), failing, service.call({"xa": [journal.write("last")]}))

        self.assert_outcome(run(initiator, work, calls="shared"), "committed")
        self.assertEqual(journal.final(service), ["first", "last"])

    @on_postgres
    def test_failure_after_a_nested_call_cannot_be_expected(self, bank, initiator, service):
        journal = Journal(bank)
        work = {"call": initiator.call({"xa": [journal.write("nested")]}), "body": ENVELOPE}

        self.assert_rejected(run(initiator, {"call": service.call(work) | {"expect": [200]}}), "VOW-5020")
        self.assertEqual(journal.final(initiator), [])

    @on_postgres
    def test_error_of_the_sdk_replaces_the_envelope_that_hides_it(self, bank, _, service):
        caller = Caller(bank, calls="single")
        caller.uses[service.name] = "w"

        reply = caller.call(service, "/serve", {"xa": [Journal(bank).write("second")], "catch": True, "body": ENVELOPE})
        self.assertEqual(reply.problem.get("code"), "VOW-5060", reply)

    @on_postgres
    def test_seata_caller_cannot_commit_after_a_failure(self, bank, _, service):
        xid = post(bank.cluster, "/v1/registered", timeout_ms=60_000)["xid"]
        reply = send(service, "/serve", {"xa": [Journal(bank).write("failed")], "body": ENVELOPE}, {"TX_XID": xid})

        self.assertEqual((reply.status, reply.headers["vow-failed"]), (200, "0"), reply)
        self.assertEqual(post(bank.cluster, f"/v1/registered/{xid}/conclude", commit=True)["verdict"], "rolled_back")


@for_each_released_sdk
class FailedCall(CallsTest):
    @on_postgres
    def test_only_an_expected_and_reverted_failure_lets_the_caller_commit(self, bank, initiator, _):
        cases = [("1", [200], "committed"), ("1", [], "rolled_back"), ("1", [404], "rolled_back"),
                 ("0", [200], "rolled_back"), ("1.a.5", [200], "rolled_back")]

        for marker, expected, outcome in cases:
            journal = Journal(bank)
            with fixed_response(200, headers={"vow-failed": marker, "vow-resources": "1"}) as (url, _):
                call = {"url": url, "work": {}, "expect": expected, "ignore": True}
                response = run(initiator, {"xa": [journal.write("own")], "call": call})

            self.assert_outcome(response, outcome)
            self.assertEqual(journal.visible(initiator), ["own"] if outcome == "committed" else [])
            if outcome == "rolled_back":
                self.assert_rejected(response, "VOW-5020")
