"""A kill, or a lost response, at each step of a transaction."""

from conformance.fixture import (QUICK, RECOVERY_TIMEOUT, SHORT_TIMEOUT_MS, ConformanceTest, databases_for,
                                 for_each_sdk, nightly, with_fault)
from conformance.sdks import DATABASES
from conformance.transfers import MESSAGES

COMMITTED, ROLLED_BACK, EITHER = ["committed"], ["rolled_back"], ["committed", "rolled_back"]

# The points at which a program is killed, and the permitted outcomes. A caller may repeat a call to a killed service.
POINTS = {
    ("initiator", "xa"): {
        "after_update": ROLLED_BACK, "before_prepare": ROLLED_BACK, "after_prepare": ROLLED_BACK,
        "before_commit": ROLLED_BACK, "after_commit": COMMITTED, "before_commit_prepared": COMMITTED,
        "after_commit_prepared": COMMITTED, "before_report": COMMITTED},
    ("service", "xa"): {
        "after_update": EITHER, "before_prepare": EITHER, "after_prepare": EITHER, "before_vote": EITHER,
        "after_vote": EITHER, "after_response": EITHER, "before_commit_prepared": COMMITTED,
        "after_commit_prepared": COMMITTED, "before_report": COMMITTED, "before_rollback_prepared": ROLLED_BACK},
    ("initiator", "tcc"): {
        "after_try": ROLLED_BACK, "after_try_commit": ROLLED_BACK, "before_commit": ROLLED_BACK,
        "after_commit": COMMITTED, "after_confirm": COMMITTED, "after_confirm_commit": COMMITTED,
        "before_report": COMMITTED, "after_cancel_commit": ROLLED_BACK},
    ("service", "tcc"): {
        "after_try": EITHER, "after_try_commit": EITHER, "before_vote": EITHER, "after_vote": EITHER,
        "after_response": EITHER, "after_confirm": COMMITTED, "after_confirm_commit": COMMITTED,
        "before_report": COMMITTED, "after_cancel": ROLLED_BACK, "after_cancel_commit": ROLLED_BACK},
}
ROLLBACK_MESSAGES = ("rollback_prepared", "cancel", "cancel_commit")
QUICK_TESTS = ("test_kill_initiator_xa_after_commit", "test_kill_service_xa_before_vote",
               "test_kill_service_tcc_after_confirm_commit", "test_cut_initiator_tcc_after_commit")


class Crashes(ConformanceTest):
    def run_case(self, fault, role, mode, point):
        moment, _, name = point.partition("_")
        outcomes = POINTS[role, mode][point]
        if fault == "cut" and outcomes == ROLLED_BACK and name not in ROLLBACK_MESSAGES:
            outcomes = EITHER  # The program lives, and may find out that its request took effect.

        def scenario(bank, initiator, service):
            victim = initiator if role == "initiator" else service
            transfer = bank.transfer(mode)
            work = transfer.work() | ({"fail": True} if name in ROLLBACK_MESSAGES else {})
            trap = victim.trap(moment, MESSAGES[name], victim.kill if fault == "kill" else lambda: False)
            with_fault(trap, lambda: transfer.run(work, SHORT_TIMEOUT_MS), victim if fault == "kill" else None)
            self.assertIn(bank.check()[transfer], outcomes, transfer.response)
            if (fault, role) != ("kill", "initiator"):
                self.assertNotEqual(transfer.outcome, "unknown", transfer.response)

        self.on_banks(scenario, databases_for(MESSAGES[name], self.sdk.xa_databases if mode == "xa" else DATABASES))

    def test_checks_fail_without_recovery(self):
        """The control: only recovery can finish a branch whose process dies before its vote."""
        def scenario(bank, initiator, service):
            for program in bank.programs:
                program.network.request_rewrites = {b"reconcile": b"reconcilx"}
            transfer = bank.transfer("xa")
            with_fault(service.trap("after", MESSAGES["prepare"], service.kill), transfer.run)
            service.start()
            with self.assertRaisesRegex(AssertionError, "prepared branches remain"):
                bank.check(3 if QUICK else RECOVERY_TIMEOUT)
            for program in bank.programs:
                program.network.heal()

        self.on_banks(scenario, databases_for(MESSAGES["prepare"], self.sdk.xa_databases))


def add_case(*case):
    name = "test_" + "_".join(case)

    def test(self):
        self.run_case(*case)

    setattr(Crashes, name, test if name in QUICK_TESTS else nightly(test))


for (_role, _mode), _points in POINTS.items():
    for _point in _points:
        add_case("kill", _role, _mode, _point)
        if _point.startswith("after_"):
            add_case("cut", _role, _mode, _point)
Crashes = for_each_sdk(Crashes)
