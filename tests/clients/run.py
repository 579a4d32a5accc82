"""Runs the tests in tests/clients/*/*_test.py. `./dev test --clients` builds their programs first.

The last line of output is "N passed, N failed".
"""
import argparse
import collections
import itertools
import multiprocessing
import os
import re
import sys
import textwrap
import time
import unittest
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from processes import suite_scope
from servers import Sandbox


def test_cases(suite):
    for item in suite:
        yield from test_cases(item) if isinstance(item, unittest.TestSuite) else [item]


def selected_tests(pattern):
    found = unittest.defaultTestLoader.discover(str(Path(__file__).parent), "*_test.py")
    # A module that cannot be imported yields a test in unittest.loader, which no filter may hide.
    return [test for test in test_cases(found) if re.search(pattern, test.id()) or "loader" in test.id()]


def suite_of(test):
    """Returns the name of the test's directory. The conformance tests of each SDK form a suite of their own."""
    directory = test.id().partition(".")[0]
    sdk = re.search("(Cpp|Go|Java|Python|Typescript)$", type(test).__name__)
    return f"{directory}-{sdk[1].lower()}" if directory == "conformance" and sdk else directory


class Result(unittest.TestResult):
    """Prints the result of each test in one write, so that the lines of parallel suites do not mix."""
    passed = 0

    def reports(self):
        return [f"FAILED {test}\n{trace}" for test, trace in self.errors + self.failures]

    def startTest(self, test):
        super().startTest(test)
        self._start = time.monotonic()
        self._status = "FAILED"
        self._earlier_reports = self.reports()

    def addSuccess(self, test):
        self.passed += 1
        self._status = "ok"

    def addSkip(self, test, reason):
        self._status = "skipped"

    def stopTest(self, test):
        super().stopTest(test)
        if self._status == "skipped":
            return

        # The summary repeats the reports, but it may be hours away.
        line = f"{self._status:6} {time.monotonic() - self._start:5.1f} s  {test.id()}\n"
        reports = [report for report in self.reports() if report not in self._earlier_reports]
        print(line + textwrap.indent("".join(reports), "    "), end="", flush=True)


def run_suite(name, pattern):
    """Runs the tests of one suite. Returns the number that passed, and a report of each failure."""
    Sandbox.log_root /= name
    result = Result()
    with suite_scope:
        unittest.TestSuite(test for test in selected_tests(pattern) if suite_of(test) == name).run(result)
    return result.passed, result.reports()


def run_suites(names, pattern, jobs):
    """Runs each suite in its own process. The suites share no servers, and spend most of their time waiting."""
    with ProcessPoolExecutor(jobs, multiprocessing.get_context("spawn"), max_tasks_per_child=1) as pool:
        results = list(pool.map(run_suite, names, itertools.repeat(pattern)))
    return sum(passed for passed, _ in results), [report for _, reports in results for report in reports]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--quick", action="store_true", help="skip the nightly tests")
    parser.add_argument("--filter", default="", help="run only the tests whose name matches this regular expression")
    parser.add_argument("--list", action="store_true", help="print the names of the tests instead of running them")
    parser.add_argument("--jobs", type=int, default=4, help="the number of suites that run in parallel")
    options = parser.parse_args()
    if options.quick:
        os.environ["VOW_QUICK"] = "1"

    tests = selected_tests(options.filter)
    if options.list:
        print(*(test.id() for test in tests), sep="\n")
        return 0

    # Start with the largest suites, so that none of them runs alone at the end.
    suites = [name for name, _ in collections.Counter(map(suite_of, tests)).most_common()]
    passed, failures = run_suites(suites, options.filter, options.jobs)
    for report in failures:
        print(f"\n{report}")

    failed = len(failures) or int(passed == 0)
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
