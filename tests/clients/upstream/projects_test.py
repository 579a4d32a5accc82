"""Runs the tests of each project with Vow merely enlisted, and with each test in a transaction."""
import functools
import os
import unittest

from upstream.harness import ENLISTED, IN_TRANSACTION, WITHOUT_VOW, Run
from upstream.projects import PROJECTS
from upstream.verdict import differences, expected_failures


def load_tests(loader, tests, pattern):
    """Omits the suite from a quick run. Skipped tests would still make ./dev build their programs."""
    return unittest.TestSuite() if "VOW_QUICK" in os.environ else tests


@functools.cache
def results_without_vow(project):
    return Run(project, WITHOUT_VOW).results


class EnlistedTests:
    project = None

    def check(self, mode, min_commits):
        expected = expected_failures(self.project.name, in_transaction=mode == IN_TRANSACTION)
        run = Run(self.project, mode)
        problems = differences(run.results, expected, lambda: results_without_vow(self.project))

        count = len(run.results.passed) + len(run.results.failed.keys() & expected.keys())
        if count < self.project.min_tests:
            problems.append(f"only {count} tests have run as expected, instead of {self.project.min_tests}")
        if run.commits < min_commits:
            problems.append(f"the node has committed only {run.commits} transactions, instead of {min_commits}")

        if problems:
            self.fail("\n\n".join([f"see {run.log}", *problems]))

    def test_enlisted(self):
        # Each driver first commits one transaction through the tests' own connection, to show that it is enlisted.
        self.check(ENLISTED, min_commits=1)


class ProjectTests(EnlistedTests):
    def test_in_transaction(self):
        self.check(IN_TRANSACTION, self.project.min_commits)


class Django(ProjectTests, unittest.TestCase):
    project = PROJECTS["django"]


class Sqlalchemy(ProjectTests, unittest.TestCase):
    project = PROJECTS["sqlalchemy"]


class Gorm(ProjectTests, unittest.TestCase):
    project = PROJECTS["gorm"]


class Pgjdbc(ProjectTests, unittest.TestCase):
    project = PROJECTS["pgjdbc"]


class PgPool(EnlistedTests, unittest.TestCase):
    """Runs in no transactions, where all clients share one connection: most tests count those of the pool."""

    project = PROJECTS["pg_pool"]


class Feathers(ProjectTests, unittest.TestCase):
    project = PROJECTS["feathers"]
