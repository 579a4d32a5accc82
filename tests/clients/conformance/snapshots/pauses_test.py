"""The limits on pauses. The test requests the holds itself, so one SDK suffices. Each test prints its measurements."""
import json
import re
import time
from concurrent.futures import wait

from conformance.branches import JSON
from conformance.fixture import ConformanceTest, background, for_each_sdk, nightly
from conformance.sdks import CPP
from conformance.snapshots.parties import Writers
from processes import wait_until
from servers import request

# The time of a commit on a busy machine.
SLACK_SECONDS = 2
PAUSED_SECONDS = "vow_hold_pause_seconds_sum"


def seconds_of(action, *arguments):
    start = time.monotonic()
    action(*arguments)
    return time.monotonic() - start


@nightly
class Pauses(ConformanceTest):
    def setUp(self):
        # The wait after a long pause would delay the holds of other tests.
        self.bank = self.private_bank("postgres")
        self.addCleanup(self.bank.abandon)
        self.leader = self.bank.cluster.leader()
        self.writers = Writers(self.bank, self.bank.add(self.sdk, "postgres"), self.bank.add(self.sdk, "postgres"))
        self.writers.commit(self.writers.new_transfer())

    def call(self, method, path, body=None):
        response, text = request(self.leader.ports["http.listen"], method, path, body, JSON)
        if response.status != 200:
            raise OSError(text)
        return json.loads(text)

    def acquire(self, service, limit_ms):
        """Returns the ID of a granted hold. On a busy machine, a short hold can expire before its grant."""
        body = json.dumps({"resources": [service.name], "limit_ms": limit_ms, "wait_ms": 60_000}).encode()
        return wait_until(f"{service.name} is held", lambda: self.call("POST", "/v1/holds", body))["hold"]

    def acquire_and_release(self, service):
        self.call("DELETE", f"/v1/holds/{self.acquire(service, limit_ms=1500)}")

    def metric(self, series):
        return float(re.search(rf"^{re.escape(series)} (\S+)$", self.leader.metrics(), re.MULTILINE)[1])

    def test_dead_holder_pauses_commits_until_its_limit(self):
        transfer = self.writers.new_transfer()
        caller = self.writers.prepare(transfer)

        requested = time.monotonic()
        self.acquire(self.writers.first, limit_ms=1000)
        granted = time.monotonic()
        transfer.outcome = caller.commit()
        decided = time.monotonic()

        print(f"with a limit of 1 s, the leader paused for {self.metric(PAUSED_SECONDS):.3f} s, "
              f"and a commit took {decided - granted:.3f} s")
        self.assertEqual(transfer.outcome, "committed")
        self.assertGreater(decided - requested, 0.95)
        self.assertLess(decided - granted, 1 + SLACK_SECONDS)
        self.bank.check()

    def test_holds_in_a_loop_pause_a_tenth_of_the_time(self):
        """Each transfer needs both resources, so a quota for each resource would pause it twice as long."""
        def hold_repeatedly(service):
            for _ in range(3):
                self.acquire(service, limit_ms=200)

        def transfer():
            self.assert_outcome(self.writers.new_transfer().run(), "committed")

        start, latencies = time.monotonic(), []
        holders = [background.submit(hold_repeatedly, service) for service in self.bank.programs]
        while not all(holder.done() for holder in holders):
            latencies.append(seconds_of(transfer))
        for holder in holders:
            holder.result()

        # Complete the last period: a transfer outlasts its pause, and the next grant marks its end.
        transfer()
        paused = self.metric(PAUSED_SECONDS)
        self.acquire_and_release(self.writers.first)
        elapsed = time.monotonic() - start

        print(f"commits were paused for {paused:.3f} of {elapsed:.3f} s; "
              f"the slowest of {len(latencies)} transfers took {max(latencies):.3f} s")
        self.assertGreaterEqual(paused, 6 * 0.2 - 0.001)
        self.assertLess(paused / elapsed, 0.101)
        self.assertLess(max(latencies), 0.2 + SLACK_SECONDS)
        self.bank.check()

    def test_stuck_branch_delays_no_hold_on_other_resources(self):
        other = self.bank.add(self.sdk, "postgres")
        with self.writers.half_committed(self.writers.new_transfer()):
            blocked = background.submit(self.acquire, self.writers.second, limit_ms=100)
            self.assertFalse(wait([blocked], timeout=0.5).done, "the request has not waited")
            latencies = [seconds_of(self.acquire_and_release, other) for _ in range(3)]

            # A request that paused commits while it waits for the branch would expire.
            self.assertFalse(blocked.done())
            self.assertEqual(self.metric('vow_holds_total{result="expired"}'), 0)

        print(f"beside a stuck branch, the slowest of 3 holds took {max(latencies):.3f} s")
        self.assertLess(latencies[0], SLACK_SECONDS)  # The others also wait for their ration.
        blocked.result()
        self.bank.check()


Pauses = for_each_sdk(Pauses, [CPP])
