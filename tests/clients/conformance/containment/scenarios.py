"""The base class of the scenarios, their time limits, and a transfer that stays undecided."""
import contextlib
import functools
import threading
import time

from conformance.calls import fake_service
from conformance.fixture import QUICK, ConformanceTest, background
from processes import wait_until

# The initiators use SQLite. On MySQL, their recovery would also finish the branches of the called service.
MODES = ["tcc", "xa"]
# A party that waits for the deadline exceeds every limit.
TIMEOUT_MS = 60_000
# The quick run shares its machine with other work.
SLACK_SECONDS = 15 if QUICK else 0


class ContainmentTest(ConformanceTest):
    """Gives each scenario a cluster of its own, which has the default timeouts and no findings of earlier tests."""

    def on_servers(self, scenario, servers=("postgres", "mysql")):
        """Runs `scenario(bank, service)` and then the checks. The quick run uses only the first server."""
        def run(server):
            bank = self.private_bank(server)
            self.addCleanup(bank.abandon)
            scenario(bank, bank.add(self.sdk, server))
            bank.check()

        self.in_parallel(run, servers[:1] if QUICK else servers)

    @contextlib.contextmanager
    def assert_ends_within(self, seconds):
        start = time.monotonic()
        yield
        self.assertLessEqual(time.monotonic() - start, seconds + SLACK_SECONDS)


def nightly_except(sdk):
    """Returns a decorator for a test that the quick run needs with only one SDK."""
    def decorate(test):
        @functools.wraps(test)
        def run(self):
            if QUICK and self.sdk is not sdk:
                self.skipTest("nightly")
            test(self)

        return run

    return decorate


@contextlib.contextmanager
def undecided(transfer, **ending):
    """Starts a transfer, whose initiator waits after the service's vote until the block ends. Yields the future response.

    `ending` has further fields of the initiator's work.
    """
    def respond_after_the_block(*_):
        has_voted.set()
        is_over.wait()
        return 200, {"vow-branches": "1"}, b""

    has_voted, is_over = threading.Event(), threading.Event()
    with fake_service(respond_after_the_block) as url:
        work = transfer.work() | {"then": {"call": {"url": url, "work": {}}}} | ending
        work["call"]["url"] += "/unshared"  # This route votes before it responds.
        running = background.submit(transfer.run, work, TIMEOUT_MS)
        try:
            wait_until("the service has voted", lambda: has_voted.is_set() or running.done())
            assert has_voted.is_set(), f"the transfer has ended too early: {running.result()}"
            yield running
        finally:
            is_over.set()
