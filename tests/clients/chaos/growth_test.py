"""The growth checker must report a leak, and nothing that only looks like one."""
import bisect
import random
import unittest

from chaos.growth import MIB, MIN_SECONDS, find_growth
from chaos.pace import Pace
from chaos.sampler import INTERVAL_SECONDS

SECONDS = 900


def check(size_at, quantity="vow_xa", seconds=SECONDS, sagas_per_second=0):
    """Returns the messages for a series beside a level table. `size_at` returns None for a missing sample."""
    times = range(INTERVAL_SECONDS, seconds + 1, INTERVAL_SECONDS)
    points = [(time, size) for time in times if (size := size_at(time)) is not None]
    samples = {"vow_expiry": {"a": [(time, 1) for time in times]}, quantity: {"b": points}}
    return list(find_growth(samples, seconds, [*range(seconds)] * sagas_per_second))


def with_noise(size_at, seed):
    chooser = random.Random(seed)
    return lambda time: size_at(time) * chooser.uniform(0.6, 1.4)


class Level(unittest.TestCase):
    def test_plateau_with_noise(self):
        for seed in range(100):
            self.assertEqual(check(with_noise(lambda time: 20 * min(time, 300), seed)), [], seed)

    def test_saw_teeth_in_any_phase(self):
        for phase in range(0, 300, 10):
            self.assertEqual(check(lambda time: (time + phase) % 300 * MIB, "data_directory"), [], phase)

    def test_restarts_only_in_the_first_half(self):
        def size_at(time):
            age = time % 150 if time < SECONDS / 2 else time
            return (20 + min(age, 100)) * MIB

        self.assertEqual(check(size_at, "node_memory"), [])

    def test_node_that_reaches_the_level_of_another_late(self):
        times = range(INTERVAL_SECONDS, SECONDS + 1, INTERVAL_SECONDS)
        heaps = {"spared": [(time, 12 * MIB) for time in times],
                 "restarted": [(time, (4 if time <= SECONDS / 2 else 12) * MIB) for time in times]}
        self.assertEqual(list(find_growth({"heap": heaps, "vow_xa": {}}, SECONDS)), [])

    def test_backlog_of_a_late_outage(self):
        self.assertEqual(check(lambda time: 5000 if time > SECONDS - 75 else 10, "vow_outbox"), [])

    def test_keys_that_expire_only_in_the_second_half(self):
        self.assertEqual(check(lambda time: 20 * 600 * min(time, 620), "accounted", sagas_per_second=20), [])

    def test_few_rows(self):
        self.assertEqual(check(lambda time: time // 100), [])


class Growing(unittest.TestCase):
    def assert_grows(self, messages):
        self.assertEqual(len(messages), 1)
        self.assertIn("of b has grown from", messages[0])

    def test_table_that_is_never_pruned(self):
        for seed in range(100):
            self.assert_grows(check(with_noise(lambda time: 2 * time, seed)))

    def test_in_the_shortest_run(self):
        self.assert_grows(check(lambda time: time, seconds=MIN_SECONDS))

    def test_leak_above_a_base(self):
        self.assert_grows(check(lambda time: (30 + time / 20) * MIB, "node_memory"))

    def test_leak_under_saw_teeth(self):
        self.assert_grows(check(lambda time: (time % 100 + time / 2) * MIB, "data_directory"))

    def test_leak_after_an_early_backlog(self):
        self.assert_grows(check(lambda time: 100_000 if 100 < time <= 130 else time))

    def test_keys_that_never_expire(self):
        self.assert_grows(check(lambda time: 20 * 600 * time, "accounted", seconds=1500, sagas_per_second=20))

    def test_pruning_that_stops_halfway(self):
        self.assert_grows(check(lambda time: 20 * min(time, 120) + 20 * max(0, time - SECONDS / 2)))


class ChangingRate(unittest.TestCase):
    """The machine becomes faster halfway, as when another program ends. Each commit adds a row."""

    def check_table(self, speedup, retention):
        pace, commits, now = Pace(SECONDS / 2), [], 0
        while now < SECONDS:
            now = max(now, pace.next_start) + 0.1 / (speedup if now > SECONDS / 2 else 1)
            if now % 40 < 25:  # The rest is an outage.
                commits.append(now)
                pace.count_commit(now)
        return check(lambda time: bisect.bisect(commits, time) - bisect.bisect(commits, time - retention))

    def test_table_that_is_pruned(self):
        for speedup in (1, 2, 10):
            self.assertEqual(self.check_table(speedup, retention=120), [], speedup)

    def test_table_that_is_never_pruned(self):
        for speedup in (1, 2, 10):
            self.assertEqual(len(self.check_table(speedup, retention=SECONDS)), 1, speedup)


class Inconclusive(unittest.TestCase):
    def test_short_run(self):
        [message] = check(lambda time: 1, seconds=MIN_SECONDS - 1)
        self.assertIn("too short to judge", message)

    def test_samples_that_end(self):
        self.assertEqual(check(lambda time: 1 if time < 700 else None), ["vow_xa of b has too few samples to judge"])

    def test_no_tables(self):
        self.assertEqual(list(find_growth({}, SECONDS)), ["no table has been sampled"])
