"""The checker must report a branch that stays prepared, unless the outage of a database explains that."""
import unittest

from chaos.history import History, Injection
from chaos.lock_time import lock_time, longest_prepared, record_listing


class ScriptedHistory(History):
    time = 0

    def now(self):
        return self.time


class LockTime(unittest.TestCase):
    def setUp(self):
        self.history = ScriptedHistory()

    def observe(self, listings):
        """Records the branches that a server has listed at each time."""
        previous = {}
        for time, names in listings.items():
            self.history.time = time
            previous = record_listing(self.history, previous, "postgres", names)

    def inject(self, name, start, end, pause, is_database_outage):
        self.history.injections.append(
            Injection(name, "a target", start, end, None, pause, is_database_outage=is_database_outage))

    def violations(self):
        return list(lock_time(None, self.history, None))

    def test_limit(self):
        self.observe({10: ["short", "long"], 25: ["short", "long"], 26: ["long"], 27: []})
        self.assertEqual(self.violations(), ["long stayed prepared in postgres for 16.0 s, from 10.0 s on"])
        self.assertEqual(longest_prepared(self.history), 16)

    def test_branch_that_never_finishes(self):
        self.observe({0: ["a"], 90: ["a"]})
        self.assertEqual(len(self.violations()), 1)

    def test_branch_that_a_failover_brings_back(self):
        self.observe({0: ["a"], 1: [], 20: ["a"], 22: ["a"]})
        self.assertEqual(longest_prepared(self.history), 2)

    def test_dead_service_is_no_excuse(self):
        self.inject("service_down", 0, 30, 1, is_database_outage=False)
        self.observe({0: ["a"], 30: ["a"]})
        self.assertEqual(len(self.violations()), 1)

    def test_only_the_overlap_with_an_outage_is_subtracted(self):
        self.inject("frozen", 0, 12, 6, is_database_outage=True)
        self.inject("crash", 100, 110, 1, is_database_outage=True)
        self.observe({5: ["a", "b"], 22: ["a", "b"], 40: ["b"]})
        self.assertEqual(self.violations(), ["b stayed prepared in postgres for 22.0 s, from 5.0 s on"])

    def test_nothing_measured(self):
        self.observe({0: [], 60: []})
        self.assertEqual(len(self.violations()), 1)
