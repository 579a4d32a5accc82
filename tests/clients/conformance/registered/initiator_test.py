"""An SDK that begins a registered transaction, and its calls to Seata's services and to those of an SDK."""
import functools

from conformance.branches import post
from conformance.calls import Journal, fake_service, fixed_response, in_sequence, send
from conformance.fixture import (SHORT_TIMEOUT_MS, ConformanceTest, background, for_each_ambient_sdk, for_each_sdk,
                                 nightly, on_each_database, on_postgres, with_fault)
from conformance.registered.peers import SeataService, conclude, invalidate_second_vote
from conformance.transfers import MESSAGES
from processes import wait_until

SEATA_HOST = "127.0.0.3"


def run(initiator, work, attempts=1, timeout_ms=30_000, registered=True):
    return initiator.post("/run", work=work, timeout_ms=timeout_ms, attempts=attempts, registered=registered)


@for_each_sdk
class RegisteredInitiator(ConformanceTest):
    @on_postgres
    def test_transaction_spans_both_kinds_of_service(self, bank, initiator, _):
        for modes, extra, outcome, action in ((("xa", "tcc"), {}, "committed", "commit"),
                                              (("tcc", "xa"), {"fail": True}, "rolled_back", "rollback")):
            transfer = bank.transfer(modes)
            with SeataService(bank) as seata:
                response = transfer.run(transfer.work() | {"then": {"call": seata.call} | extra}, registered=True)

                # The initiator has waited for phase two.
                self.assert_outcome(response, outcome)
                self.assertEqual(seata.actions(), ["try", action])

    @on_postgres
    def test_concludes_with_at_most_one_known_branch(self, bank, initiator, _):
        journal = Journal(bank)
        for own in ({}, {"xa": [journal.write("own")]}):
            with SeataService(bank) as seata:
                self.assert_outcome(run(initiator, own | {"call": seata.call}), "committed")
                self.assertEqual(seata.actions(), ["try", "commit"])

        # Without a call, only the coordinator's messages show the difference from a commit in one phase.
        for work in ({}, {"xa": [journal.write("alone")]}):
            trap = initiator.trap("before", MESSAGES["conclude"], lambda: True)
            self.assert_outcome(run(initiator, work), "committed")
            self.assertTrue(trap.done.is_set(), work)

        self.assertEqual(journal.final(initiator), ["alone", "own"])

    @on_postgres
    def test_only_proof_of_joining_or_the_mark_completes_a_call(self, bank, initiator, _):
        marked = {"seata": True}
        cases = [  # the host, the call's options, the status, vow-branches, the error
            ("127.0.0.1", marked, 200, None, None),
            (SEATA_HOST, {}, 201, None, None),
            ("127.0.0.1", marked | {"expect": [404]}, 404, "1", "VOW-5020"),
            (SEATA_HOST, {"expect": [404]}, 404, None, "VOW-5020"),
            ("127.0.0.1", {}, 200, None, "VOW-5009"),
            ("127.0.0.1", {}, 200, "1.3ho7sus96i.5", None),
            ("127.0.0.1", {"expect": [404]}, 404, "1", None)]
        journal = Journal(bank)

        for number, (host, options, status, branches, code) in enumerate(cases):
            with fixed_response(status, branches, host) as (url, received):
                call = {"url": url, "work": {}, "ignore": True} | options
                response = run(initiator, {"xa": [journal.write(number)], "call": call})

            self.assertEqual(response.get("code"), code, f"{cases[number]}: {response}")
            [headers] = received
            self.assertEqual(headers.get_all("TX_XID"), [headers["vow-context"].split(".")[1]])

        self.assertEqual(journal.final(initiator), [str(number) for number, case in enumerate(cases) if not case[-1]])

    @on_postgres
    def test_native_transaction_cannot_include_a_seata_service(self, bank, initiator, _):
        journal = Journal(bank)
        own = {"xa": [journal.write("own")]}

        for host, options in (("127.0.0.1", {"seata": True}), (SEATA_HOST, {})):
            with fixed_response(200, host=host) as (url, received):
                call = {"url": url, "work": {}, "ignore": True} | options
                self.assert_catalog_error(run(initiator, own | {"call": call}, registered=False), "seata_needs_registered")
            self.assertEqual(received, [])

        # An unmarked service gets no TX_XID, and lists no branches.
        with fixed_response(200) as (url, received):
            response = run(initiator, own | {"call": {"url": url, "work": {}}}, registered=False)
        self.assertEqual((response.get("code"), received[0]["TX_XID"]), ("VOW-5009", None), response)
        self.assertEqual(journal.final(initiator), [])

    @on_postgres
    def test_request_is_never_repeated(self, _, initiator, __):
        def respond(*_):
            return next(responses, success)

        success = (200, {"vow-branches": "1"}, b"")
        redirect = (307, {"Location": "/serve"}, b"")
        with fake_service(respond, keep_alive=True) as url:
            for options in ({"work": {}}, {"work": {}, "seata": True}, {"method": "GET", "seata": True}):
                for failure, code in ((None, "VOW-5021"), (redirect, "VOW-5020")):
                    # The first call leaves an idle connection, on which some libraries repeat a request by themselves.
                    responses = iter([success, failure, success])
                    call = {"url": url} | options
                    response = run(initiator, in_sequence(call, call))
                    self.assertEqual((response.get("code"), list(responses)), (code, [success]), f"{options}: {response}")

    @on_postgres
    def test_saga_is_rejected(self, bank, initiator, _):
        transfer = bank.transfer("saga")
        response = transfer.run({"saga": {"saga": transfer.definition(), "input": None}}, registered=True)
        self.assert_catalog_error(response, "registered_saga")

    @on_postgres
    def test_lost_response_of_the_coordinator_is_repeated(self, bank, initiator, service):
        for account, (victim, message) in enumerate([(initiator, "begin_registered"), (initiator, "vote"),
                                                     (service, "vote"), (initiator, "conclude")]):
            transfer = bank.transfer("xa", account=account)
            trap = victim.trap("after", MESSAGES[message], lambda: False)
            self.assert_outcome(with_fault(trap, functools.partial(transfer.run, registered=True)), "committed")

    @on_postgres
    def test_conclusion_by_a_called_service_is_reported(self, bank, initiator, _):
        def concluding(commit):
            def respond(xid):
                conclude(bank.cluster, xid, commit)
                return 200
            return respond

        journal = Journal(bank)
        own = {"xa": [journal.write("own")]}
        for work, commit, code in (({}, False, "VOW-2101"), (own, False, "VOW-2101"), (own, True, "VOW-5075")):
            with SeataService(bank, concluding(commit)) as seata:
                response = run(initiator, work | {"call": seata.call}, attempts=3)

            self.assertEqual((response["outcome"], response.get("code")), ("unknown" if commit else "rolled_back", code))
            self.assertEqual(seata.actions(), ["try", "commit" if commit else "rollback"])

        self.assertEqual(journal.final(initiator), [])

    @on_postgres
    def test_retry_waits_for_the_rollback(self, bank, initiator, _):
        def fail_the_call(_):
            return 503

        def fail_the_commit(xid):
            post(bank.cluster, f"/v1/transactions/{xid}/votes", branch="refusal", nonce=1, resource="relay",
                 vote_kind="refused")
            return 200

        for fail in (fail_the_call, fail_the_commit):
            with SeataService(bank, lambda xid: fail(xid) if len(seata.events) == 1 else 200) as seata:
                seata.is_stuck = True
                running = background.submit(run, initiator, {"call": seata.call}, attempts=2)
                wait_until("the rollback was repeated", lambda: seata.rejected_commands >= 2 or running.done())
                seata.is_stuck = False

                self.assert_outcome(running.result(), "committed")
                self.assertEqual(seata.actions(), ["try", "rollback", "try", "commit"], fail.__name__)

    @nightly
    @on_postgres
    def test_unfinished_rollback_ends_the_retries(self, bank, initiator, _):
        # With one attempt, the application could retry by itself.
        for attempts in (3, 1):
            with SeataService(bank, lambda xid: 503) as seata:
                seata.is_stuck = True
                response = run(initiator, {"call": seata.call}, attempts, SHORT_TIMEOUT_MS)

            self.assertEqual((response["outcome"], response.get("code")), ("rolled_back", "VOW-5074"), response)
            self.assertEqual(seata.actions(), ["try", "rollback"])

    @nightly
    @on_postgres
    def test_rejected_vote_rolls_back(self, bank, initiator, _):
        journal = Journal(bank)
        invalidate_second_vote(initiator)
        response = run(initiator, {"xa": [journal.write("update")], "tcc": journal.reservation()})
        initiator.network.heal()

        self.assertEqual((response["outcome"], response.get("code")), ("rolled_back", "VOW-3004"), response)
        self.assertEqual(journal.final(initiator), ["cancel", "try"])

    @nightly
    @on_each_database
    def test_each_pair_of_modes(self, bank, initiator, service):
        for modes in [(first, second) for first in initiator.modes for second in service.modes]:
            for extra, outcome in (({}, "committed"), ({"fail": True}, "rolled_back")):
                transfer = bank.transfer(modes)
                begin = initiator.trap("before", MESSAGES["begin_registered"], lambda: True)
                self.assert_outcome(transfer.run(transfer.work() | extra, registered=True), outcome)
                self.assertTrue(begin.done.is_set(), "the transaction was not registered")

    @nightly
    @on_postgres
    def test_lost_conclusion_yields_unknown_outcome(self, bank, initiator, _):
        for moment, actual_outcome in (("before", "rolled_back"), ("after", "committed")):
            transfer = bank.transfer("xa")
            trap = initiator.trap(moment, MESSAGES["conclude"], initiator.network.partition)
            response = with_fault(trap, functools.partial(transfer.run, None, SHORT_TIMEOUT_MS, 5, registered=True))
            initiator.end_partition()

            self.assert_error(response, "VOW-2008")
            self.assertEqual(bank.check()[transfer], actual_outcome)

    @nightly
    @on_postgres
    def test_transaction_survives_a_leader_change(self, bank, initiator, service):
        def change_leader():
            leader = bank.cluster.leader()
            bank.cluster.transfer_leadership(next(node for node in bank.cluster.nodes if node is not leader))
            return True

        for victim, message in ((service, "vote"), (initiator, "vote"), (initiator, "conclude")):
            transfer = bank.transfer("xa")
            trap = victim.trap("before", MESSAGES[message], change_leader)
            self.assert_outcome(with_fault(trap, functools.partial(transfer.run, registered=True)), "committed")


@for_each_ambient_sdk
@nightly
class RegisteredBeginningRoute(ConformanceTest):
    @on_postgres
    def test_route_commits_below_400(self, bank, _, service):
        journal = Journal(bank)
        for status, action in ((303, "commit"), (402, "rollback")):
            with SeataService(bank) as seata:
                work = {"xa": [journal.write(status)], "call": seata.call, "status": status}
                reply = send(service, "/serve/registered", work)
                self.assertEqual((reply.status, seata.actions()), (status, ["try", action]), reply)

        self.assertEqual(journal.final(service), ["303"])
