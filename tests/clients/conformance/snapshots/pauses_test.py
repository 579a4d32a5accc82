"""The limits on pauses, as writers see them. The test requests the holds itself, so one SDK suffices."""
import json
import time

from conformance.branches import JSON
from conformance.fixture import ConformanceTest, background, for_each_sdk, nightly
from conformance.sdks import CPP
from conformance.snapshots.parties import Writers
from processes import wait_until
from servers import request

# The time of a commit on a busy machine.
SLACK_SECONDS = 2


@nightly
class Pauses(ConformanceTest):
    def setUp(self):
        # The wait after a long pause would delay the holds of other tests.
        self.bank = self.private_bank("postgres")
        self.addCleanup(self.bank.abandon)
        self.writers = Writers(self.bank, self.bank.add(self.sdk, "postgres"), self.bank.add(self.sdk, "postgres"))
        self.writers.commit(self.writers.new_transfer())

    def acquire(self, service, limit_ms):
        """Returns once a hold is granted, and never releases it."""
        def is_granted():
            fields = {"resources": [service.name], "limit_ms": limit_ms, "wait_ms": 30_000}
            port = self.bank.cluster.leader().ports["http.listen"]
            response, body = request(port, "POST", "/v1/holds", json.dumps(fields).encode(), JSON)
            if response.status != 200:
                raise OSError(body)
            return True

        wait_until(f"{service.name} is held", is_granted, timeout=30)

    def test_dead_holder_pauses_commits_until_its_limit(self):
        transfer = self.writers.new_transfer()
        caller = self.writers.prepare(transfer)

        requested = time.monotonic()
        self.acquire(self.writers.first, limit_ms=1000)
        granted = time.monotonic()
        transfer.outcome = caller.commit()
        decided = time.monotonic()

        self.assertEqual(transfer.outcome, "committed")
        self.assertGreater(decided - requested, 0.95)
        self.assertLess(decided - granted, 1 + SLACK_SECONDS)
        self.bank.check()

    def test_holds_in_a_loop_pause_a_tenth_of_the_time(self):
        """Each transfer needs both resources, so a quota for each resource would pause it twice as long."""
        def hold_repeatedly(service):
            for _ in range(3):
                self.acquire(service, limit_ms=200)

        start = time.monotonic()
        holders = [background.submit(hold_repeatedly, service) for service in self.bank.programs]
        while not all(holder.done() for holder in holders):
            self.assert_outcome(self.writers.new_transfer().run(), "committed")
        for holder in holders:
            holder.result()

        # Five pauses have preceded the last grant.
        self.assertLess(5 * 0.2 / (time.monotonic() - start), 0.105)
        self.bank.check()

    def test_stuck_branch_delays_no_hold_on_other_resources(self):
        other = self.bank.add(self.sdk, "postgres")
        with self.writers.half_committed(self.writers.new_transfer()):
            blocked = background.submit(self.acquire, self.writers.second, limit_ms=100)
            start = time.monotonic()
            for _ in range(3):
                self.acquire(other, limit_ms=100)

            # The blocked request waits for 30 s, and the other three take a second each.
            self.assertLess(time.monotonic() - start, 15)
            self.assertFalse(blocked.done())

        blocked.result()
        self.bank.check()


Pauses = for_each_sdk(Pauses, [CPP])
