"""Shared calls that a load balancer sends to another instance than the one with the branch."""
import contextlib

from conformance.calls import Caller, Journal, fixed_response, in_sequence, round_robin
from conformance.fixture import QUICK, Bank, background
from conformance.repeated.scenarios import CallsTest, for_each_released_sdk, run

HOST = {"Host": "orders.internal"}


@for_each_released_sdk
class Forwarding(CallsTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.bank = cls.banks["postgres"] = Bank(cls.__name__)
        first = cls.bank.add(cls.sdk, "postgres")
        cls.instances = [first, *(cls.bank.add(cls.sdk, first.database) for _ in range(1 if QUICK else 2))]

    def setUp(self):
        self.holder, self.other = self.instances[:2]
        self.journal = Journal(self.bank)
        self.second = {"xa": [self.journal.write_if_visible("created", "seen")]}

    @contextlib.contextmanager
    def with_open_branch(self):
        """Yields a caller whose first call has left a shared branch in the holder."""
        caller = Caller(self.bank, calls="shared")
        reply = caller.call(self.holder, "/serve", {"xa": [self.journal.write("created")]}, headers=HOST)
        self.assertRegex(reply.uses.get(self.holder.name, ""), rf"^s:\w{{16}}:\w{{32}}:http://127.0.0.1:{self.holder.port}$", reply)
        try:
            yield caller
        finally:
            caller.roll_back()

    def assert_unreachable(self, reply):
        # The handler would not find the row, and would report that as a 404.
        self.assertEqual((reply.status, reply.branches), (409, None), reply)
        self.assertEqual((reply.problem.get("code"), reply.problem.get("retryable")), ("VOW-2109", True), reply)

    def test_other_instance_forwards_the_request_and_its_response(self):
        with self.with_open_branch() as caller:
            missing = caller.call(self.other, "/serve", {"xa": [self.journal.write("missing")], "status": 404}, headers=HOST)
            self.assertEqual((missing.status, missing.uses), (404, caller.uses), missing)

            self.assertEqual(caller.call(self.other, "/serve", self.second, headers=HOST).status, 200)
            self.assertEqual(caller.commit(), "committed")
        self.assertEqual(self.journal.final(self.holder), ["created", "seen"])

    def test_concurrent_transactions_share_behind_a_round_robin_proxy(self):
        journals = [Journal(self.bank) for _ in range(4 if QUICK else 24)]

        with round_robin(self.instances) as url:
            def run_three_calls(journal):
                statements = [journal.write("a"), journal.write_if_visible("a", "b"), journal.write_if_visible("b", "c")]
                return run(self.holder, in_sequence(*({"url": url, "work": {"xa": [sql]}} for sql in statements)), calls="shared")

            for start in range(0, len(journals), 4):
                for response in background.map(run_three_calls, journals[start:start + 4]):
                    self.assert_outcome(response, "committed")

        self.bank.check()
        self.assertEqual([journal.visible(self.holder) for journal in journals], [["a", "b", "c"]] * len(journals))

    def test_caller_cannot_choose_the_address(self):
        with self.with_open_branch() as caller, fixed_response(200, "1") as (decoy, received):
            name = self.holder.name
            prefix = caller.uses[name].partition("http://")[0]
            caller.uses[name] = prefix + decoy.removesuffix("/serve")

            self.assert_unreachable(caller.call(self.other, "/serve", self.second | {"catch": True, "status": 404}, headers=HOST))
            self.assertEqual(received, [])

    def test_holder_is_valid_for_one_service_one_hop_and_trusted_callers(self):
        with self.with_open_branch() as caller:
            for headers in ({"Host": "payments.internal"}, HOST | {"vow-forwarded": "1"}):
                self.assert_unreachable(caller.call(self.other, "/serve", self.second, headers=headers))

            if self.sdk.is_ambient:
                reply = caller.call(self.other, "/serve", self.second, headers=HOST | {"bank-untrusted": "1"})
                self.assertEqual(reply.status, 403, reply)
            self.assertEqual(caller.commit(), "committed")
        self.assertEqual(self.journal.final(self.holder), ["created"])

    def test_dead_or_restarted_holder_is_a_retryable_failure(self):
        with self.with_open_branch() as caller:
            self.holder.kill()
            try:
                self.assert_unreachable(caller.call(self.other, "/serve", self.second, headers=HOST))
            finally:
                self.holder.start()

            self.assert_unreachable(caller.call(self.other, "/serve", self.second, headers=HOST))
            self.assertEqual(caller.commit(), "rolled_back")
        self.assertEqual(self.journal.final(self.holder), [])
