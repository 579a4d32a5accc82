"""The checker `latency` must count the delays that an attack causes, and not those of the machine."""
import math
import unittest

from chaos.amplify.control import Commit, p99_delay_ms

# The control commits every 10 ms for ten seconds.
BEATS = [number / 100 for number in range(1000)]


def commits_of_300_ms(core_wait=0):
    return [Commit(second, second + 0.3, core_wait) for second in range(9)]


def stalling(seconds):
    """Returns the beats of a control that stalls for this long at the start of each second."""
    return [beat for beat in BEATS if not 0.001 < beat % 1 < seconds]


class Delay(unittest.TestCase):
    def test_node_that_is_slow_by_itself(self):
        self.assertEqual(p99_delay_ms(commits_of_300_ms(), BEATS), 300)

    def test_stall_of_the_machine(self):
        self.assertLess(p99_delay_ms(commits_of_300_ms(), stalling(0.28)), 50)

    def test_stall_at_another_time(self):
        self.assertEqual(p99_delay_ms(commits_of_300_ms(), [beat for beat in BEATS if beat % 1 < 0.5]), 300)

    def test_busy_cores(self):
        self.assertEqual(p99_delay_ms(commits_of_300_ms(core_wait=0.25), BEATS), 50)

    def test_delay_that_both_measurements_see(self):
        self.assertEqual(p99_delay_ms(commits_of_300_ms(core_wait=0.15), stalling(0.14)), 150)

    def test_no_commits(self):
        self.assertEqual(p99_delay_ms([], BEATS), math.inf)
