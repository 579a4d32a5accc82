"""Transactions across Seata's Java client and the three SDKs."""
import itertools

from conformance.calls import in_sequence
from conformance.fixture import nightly
from conformance.sdks import SDKS
from mixed.fixture import LANGUAGES, MixedTest
from mixed.java import SEATA
from servers import Mysql, Postgres

FAIL = {"fail": True}
IGNORE = {"ignore": True}
# Seata's client throws this exception from a commit that has not committed.
FAILED_COMMIT = "Failed to report global commit"


def with_callee(transfer, fields, call_options=()):
    """Returns the work of a transfer, with further fields in the work of its second program."""
    work = transfer.work()
    work["call"]["work"] |= fields
    work["call"] |= call_options
    return work


class WithAccessControl(MixedTest):
    def modes(self, programs):
        """Returns the combinations of modes in which a transfer through these programs is tested."""
        return [[program.modes[0] for program in programs]]

    def for_each_route(self, routes, scenario):
        """Runs `scenario(transfer)` for each list of programs."""
        for programs in routes:
            for modes in self.modes(programs):
                with self.subTest(languages=[program.sdk.name for program in programs], modes=modes):
                    scenario(self.transfer(programs, modes))

    def pairs(self, callers=LANGUAGES, callees=LANGUAGES):
        return [[self.near[caller], self.far[callee]] for caller, callee in itertools.product(callers, callees)]

    def test_each_pair_commits(self):
        self.for_each_route(self.pairs(), lambda transfer: self.assert_runs(transfer, transfer.work(), "committed"))

    def test_each_pair_rolls_back_if_the_caller_fails(self):
        def scenario(transfer):
            response = self.assert_runs(transfer, transfer.work() | FAIL, "rolled_back")
            self.assertIn("the work failed as requested", response["message"])

        self.for_each_route(self.pairs(), scenario)

    def test_each_pair_rolls_back_if_the_callee_fails(self):
        def scenario(transfer):
            response = self.assert_runs(transfer, with_callee(transfer, FAIL), "rolled_back")
            self.assertRegex(response["message"], "VOW-5020|InternalServerError")

        self.for_each_route(self.pairs(), scenario)

    def test_java_callee_rolls_back_and_responds_normally(self):
        def scenario(transfer):
            response = self.assert_runs(transfer, with_callee(transfer, {"rollback": True}), "rolled_back")

            # A denied rollback would have failed the call instead.
            self.assertRegex(f"{response.get('code')} {response['message']}", f"VOW-2101|{FAILED_COMMIT}")

        self.for_each_route(self.pairs(callees=[SEATA]), scenario)

    def test_sdk_callee_rolls_back_although_its_caller_ignores_the_failure(self):
        """The callee fails after its own call has registered a branch, so it sends a refused vote."""
        def scenario(transfer):
            response = self.assert_runs(transfer, with_callee(transfer, FAIL, IGNORE), "rolled_back")
            if transfer.programs[0].sdk is SEATA:
                self.assertIn(FAILED_COMMIT, response["message"])

        self.for_each_route([[*pair, self.far[SEATA]] for pair in self.pairs(callees=SDKS)], scenario)

    def test_each_initiator_spans_all_languages(self):
        sides = (self.near, self.far, self.near, self.far)
        orders = [LANGUAGES[first:] + LANGUAGES[:first] for first in range(len(LANGUAGES))]
        routes = [[side[language] for side, language in zip(sides, order)] for order in orders]

        self.for_each_route(routes, lambda transfer: self.assert_runs(transfer, transfer.work(), "committed"))
        self.for_each_route(routes, lambda transfer: self.assert_runs(transfer, transfer.work() | FAIL, "rolled_back"))

    def test_initiator_whose_only_branches_are_in_java(self):
        for sdk, (fields, outcome) in itertools.product(SDKS, (({}, "committed"), (FAIL, "rolled_back"))):
            with self.subTest(initiator=sdk.name, outcome=outcome):
                transfer = self.transfer([self.near[SEATA], self.far[SEATA]])
                work = {"call": self.near[SEATA].call(transfer.work())} | fields

                response = self.near[sdk].post("/run", work=work, timeout_ms=30_000, attempts=1, registered=True)
                self.assertEqual(response["outcome"], outcome, response)
                transfer.outcome = outcome

    def test_java_caller_commits_without_a_callee_that_failed_before_any_effect(self):
        for sdk in SDKS:
            with self.subTest(callee=sdk.name):
                failed = self.transfer([self.far[sdk]])
                failed.outcome = "rolled_back"
                transfer = self.transfer([self.near[SEATA], self.near[sdk]])

                call = self.far[sdk].call(failed.work() | FAIL) | IGNORE
                self.assert_runs(transfer, {"call": call, "then": transfer.work()}, "committed")

    def call_twice_from_java(self, sdk, call_options, outcome):
        """Runs a transaction in which a Java service sends two different requests to one service of the SDK."""
        java, callee = self.far[SEATA], self.far[sdk]
        transfer = self.transfer([self.near[sdk], java])
        deposits = [self.transfer([callee]) for _ in range(2)]

        calls = in_sequence(*(callee.call(deposit.work()) | call_options for deposit in deposits))
        self.assert_runs(transfer, with_callee(transfer, calls), outcome)
        for deposit in deposits:
            deposit.outcome = outcome

    def test_java_caller_that_sends_only_the_xid_can_call_twice(self):
        for sdk in SDKS:
            with self.subTest(callee=sdk.name):
                self.call_twice_from_java(sdk, {}, "committed")

    def test_java_caller_that_copies_its_headers_cannot_lose_a_request(self):
        for sdk, options in itertools.product(SDKS, ({}, IGNORE)):
            with self.subTest(callee=sdk.name, **options), self.assert_logs(self.far[SEATA], "VOW-5073"):
                self.call_twice_from_java(sdk, {"copy_headers": True} | options, "rolled_back")

    def test_callee_without_middleware_fails_the_caller(self):
        java = self.far[SEATA]
        for sdk in SDKS:
            with self.subTest(caller=sdk.name):
                transfer = self.transfer([self.near[sdk]])
                escaped = self.transfer([java])
                call = {"url": f"{java.url}/plain", "work": escaped.work()}

                response = self.assert_runs(transfer, transfer.work() | {"call": call}, "rolled_back")
                self.assertEqual(response["code"], "VOW-5009")
                self.assertRegex(f"{response['message']} {response['remedy']}", "may have (been )?committed")
                escaped.outcome = "committed"

    def test_native_transaction_cannot_call_a_marked_java_service(self):
        def scenario(transfer):
            response = self.assert_runs(transfer, transfer.work(), "rolled_back", registered=False)
            self.assertEqual(response["code"], "VOW-5004")

        self.for_each_route(self.pairs(SDKS, [SEATA]), scenario)


@nightly
class InEveryMode(WithAccessControl):
    """Also has three nodes without access control, and the databases in the other order."""

    server_types = (Mysql, Postgres)
    nodes = 3
    is_secure = False

    def modes(self, programs):
        return itertools.product(*(program.modes for program in programs))
