"""An SDK's service in a registered transaction, whose caller commits even after a failure."""
import threading

from conformance.branches import new_xid
from conformance.calls import Journal, fake_service, fixed_response, send
from conformance.fixture import (ConformanceTest, for_each_ambient_sdk, for_each_sdk, nightly, on_each_database,
                                 on_postgres)
from conformance.registered.peers import SeataCaller, at_second_vote, invalidate_second_vote, overload_first_refusal
from conformance.transfers import MESSAGES
from processes import wait_until

COMMITTED = ("committed", "none")
REFUSED = ("rolled_back", "vote_refused")
# Longer than the call timeout, like an election.
OUTAGE_S = 3


@for_each_sdk
class RegisteredService(ConformanceTest):
    @on_postgres
    def test_joins_by_either_header(self, bank, _, service):
        journal, caller = Journal(bank), SeataCaller(bank)
        cases = {"first": {"TX_XID": caller.xid},
                 "second": {"TX_XID": caller.xid},
                 "hyphen": {"TX-XID": caller.xid},
                 "repeated": {"TX_XID": f"{caller.xid}, {caller.xid}"},
                 "context": caller.context(1),
                 "both": caller.context(2) | {"TX_XID": caller.xid},
                 "empty": {"vow-context": "", "TX_XID": caller.xid}}

        for count, (name, headers) in enumerate(cases.items(), 1):
            reply = send(service, "/serve", {"xa": [journal.write(name)]}, headers)
            self.assertEqual((reply.status, len(caller.branches())), (200, count), f"{name}: {reply}")
            self.assertIsNotNone(reply.branches, name)

        self.assertEqual(journal.visible(service), [])
        self.assertEqual(caller.commit(), COMMITTED)
        self.assertEqual(journal.final(service), sorted(cases))

    @on_postgres
    def test_rejects_what_it_cannot_join(self, bank, _, service):
        journal, caller, other = Journal(bank), SeataCaller(bank), SeataCaller(bank)
        native = new_xid(bank.cluster, 60)
        cases = [("/serve", {"TX_XID": native}, 400, "unregistered_xid"),
                 ("/serve", {"TX_XID": "10.0.0.1:8091:4711"}, 400, "unregistered_xid"),
                 ("/serve", caller.context() | {"TX_XID": other.xid}, 400, "conflicting_xids"),
                 ("/serve", {"vow-context": f"1.{native}.{1:016x}", "TX_XID": caller.xid}, 400, "conflicting_xids"),
                 ("/serve", {"vow-context": "2", "TX_XID": caller.xid}, 400, "bad_context"),
                 ("/serve/shared", {"TX_XID": caller.xid}, 500, "registered_share")]

        for route, headers, status, error in cases:
            reply = send(service, route, {"xa": [journal.write("rejected")]}, headers)
            self.assertEqual((reply.status, reply.branches), (status, None), f"{headers}: {reply}")
            self.assert_catalog_error(reply.error, error)

        self.assertEqual([caller.commit(), other.commit()], [COMMITTED] * 2)
        self.assertEqual(journal.final(service), [])

    @on_postgres
    def test_copied_context_rolls_the_transaction_back(self, bank, _, service):
        journal, caller = Journal(bank), SeataCaller(bank)
        self.assertEqual(caller.call(service, {"xa": [journal.write("first")]}, caller.context()).status, 200)

        with fixed_response(200) as (url, received):
            reply = caller.call(service, {"call": {"url": url, "work": {}, "seata": True}}, caller.context())

        self.assertEqual((reply.status, reply.branches, reply.problem.get("retryable")), (409, None, False), reply)
        self.assert_error(reply.error, "VOW-5073")
        self.assertEqual((received, caller.commit()), ([], REFUSED))
        self.assertEqual(journal.final(service), [])

    @nightly
    @on_postgres
    def test_duplicate_is_rejected_during_the_first_request_and_after_its_failure(self, bank, _, service):
        def send_duplicate(*_):
            replies.append(running.call(service, work, running.context()))
            return 200, {}, b""

        journal, running, failed, replies = Journal(bank), SeataCaller(bank), SeataCaller(bank), []
        work = {"xa": [journal.write("duplicate")]}
        with fake_service(send_duplicate) as url:
            running.call(service, {"call": {"url": url, "work": {}, "seata": True}}, running.context())
        failed.call(service, {"status": 404}, failed.context())
        replies.append(failed.call(service, work, failed.context()))

        self.assertEqual([reply.problem.get("code") for reply in replies], ["VOW-5073"] * 2, replies)
        self.assertEqual([running.commit(), failed.commit()], [REFUSED] * 2)
        self.assertEqual(journal.final(service), [])

    @on_postgres
    def test_commit_between_two_votes_keeps_the_first_branch(self, bank, _, service):
        def commit_first(data):
            voted.extend(wait_until("the first vote is applied", caller.branches))
            caller.commit()
            return data

        journal, caller, voted = Journal(bank), SeataCaller(bank), []
        at_second_vote(service, commit_first)
        reply = caller.call(service, {"xa": [journal.write("update")], "tcc": journal.reservation()})
        service.network.heal()

        self.assertEqual((reply.branches, reply.problem.get("code")), (None, "VOW-2110"), reply)
        [branch] = voted
        is_tcc = branch.startswith("-")
        self.assertEqual(journal.final(service), ["confirm", "try"] if is_tcc else ["cancel", "try", "update"])

    @on_postgres
    def test_failure_after_a_vote_or_a_call_rolls_the_transaction_back(self, bank, other, service):
        journal = Journal(bank)
        nested = {"url": other.url, "work": {"xa": [journal.write("nested")]}}

        with fixed_response(500) as (url, _):
            failed_call = {"url": url, "work": {}, "seata": True, "ignore": True}
            for work in ({"call": nested, "fail": True}, {"call": nested, "status": 404}, {"call": failed_call}):
                caller = SeataCaller(bank)
                reply = caller.call(service, work)
                self.assertEqual((reply.branches, caller.commit()), (None, REFUSED), work)

        caller = SeataCaller(bank)
        invalidate_second_vote(service)
        reply = caller.call(service, {"xa": [journal.write("update")], "tcc": journal.reservation()})
        service.network.heal()

        self.assertEqual((reply.branches, caller.commit()), (None, REFUSED), reply)
        self.assertEqual([journal.final(service), journal.visible(other)], [["cancel", "try"], []])

    @on_postgres
    def test_earlier_failure_affects_only_its_request(self, bank, _, service):
        journal, caller = Journal(bank), SeataCaller(bank)
        own = {"xa": [journal.write("failed")]}
        # PostgreSQL cannot prepare this branch, so the try must not have voted.
        unpreparable = {"xa": ["NOTIFY bank"], "tcc": journal.reservation()}

        for work in (own | {"fail": True}, own | {"status": 404}, unpreparable, {}):
            self.assertGreaterEqual(caller.call(service, work).status, 400, work)
        caller.call(service, {"xa": [journal.write("kept")]})

        self.assertEqual(caller.commit(), COMMITTED)
        self.assertEqual(journal.final(service), ["cancel", "kept", "try"])

    @on_postgres
    def test_refusal_outlasts_an_overload(self, bank, other, service):
        journal, caller = Journal(bank), SeataCaller(bank)
        nested = {"url": other.url, "work": {"xa": [journal.write("nested")]}}

        was_overloaded = overload_first_refusal(service)
        caller.call(service, {"xa": [journal.write("own")], "call": nested, "fail": True})
        service.network.heal()
        verdict = caller.commit()

        self.assertTrue(was_overloaded.is_set())
        self.assertEqual((verdict, journal.final(service), journal.visible(other)), (REFUSED, [], []))

    @nightly
    @on_postgres
    def test_refusal_outlasts_an_outage(self, bank, _, service):
        def cut_off(*_):
            service.network.partition()
            threading.Timer(OUTAGE_S, service.network.heal).start()
            return 200, {}, b""

        caller = SeataCaller(bank)
        with fake_service(cut_off) as url:
            caller.call(service, {"call": {"url": url, "work": {}, "seata": True}, "fail": True})

        self.assertEqual(caller.commit(), REFUSED)

    @nightly
    @on_each_database
    def test_lost_vote_response_is_repeated(self, bank, _, service):
        for mode in service.modes:
            transfer, caller = bank.transfer(mode, [service]), SeataCaller(bank)
            trap = service.trap("after", MESSAGES["vote"], lambda: False)
            reply = caller.call(service, transfer.work())
            trap.wait()

            self.assertEqual((reply.status, len(caller.branches()), caller.commit()), (200, 1, COMMITTED), reply)
            self.assertEqual(bank.check()[transfer], "committed")

    @nightly
    @on_each_database
    def test_restarted_service_finishes_its_branch(self, bank, _, service):
        for mode in service.modes:
            for conclude, outcome in ((SeataCaller.commit, "committed"), (SeataCaller.roll_back, "rolled_back")):
                transfer, caller = bank.transfer(mode, [service]), SeataCaller(bank)
                self.assertEqual(caller.call(service, transfer.work()).status, 200)
                service.kill()
                service.start()

                conclude(caller)
                self.assertEqual(bank.check()[transfer], outcome)

    @nightly
    @on_each_database
    def test_late_request_has_no_effect(self, bank, _, service):
        for mode in service.modes:
            for conclude in (SeataCaller.commit, SeataCaller.roll_back):
                transfer, caller = bank.transfer(mode, [service]), SeataCaller(bank)
                conclude(caller)

                self.assertEqual(caller.call(service, transfer.work()).status, 409)
                self.assertEqual(bank.check()[transfer], "rolled_back")


@for_each_ambient_sdk
@nightly
class RegisteredRoutes(ConformanceTest):
    @on_postgres
    def test_untrusted_caller_is_rejected(self, bank, _, service):
        journal, caller = Journal(bank), SeataCaller(bank)
        for name in ("TX_XID", "TX-XID"):
            reply = send(service, "/serve", {"xa": [journal.write("forged")]}, {name: caller.xid, "bank-untrusted": "1"})
            self.assert_error(reply.error, "VOW-5063")

        self.assertEqual(caller.commit(), COMMITTED)
        self.assertEqual(journal.final(service), [])

    @on_postgres
    def test_routes_join_in_every_mode(self, bank, _, service):
        journal, caller = Journal(bank), SeataCaller(bank)
        modes = ["mandatory", "registered", "required"]
        for mode in modes:
            reply = caller.call(service, {"xa": [journal.write(mode)]}, route=f"/serve/{mode}")
            self.assertEqual(reply.status, 200, reply)

        self.assertEqual(journal.visible(service), [])
        self.assertEqual(caller.commit(), COMMITTED)
        self.assertEqual(journal.final(service), modes)
