"""Runs the tests in tests/clients/*/*_test.py. `./dev test --clients` builds their programs first.

The last line of output is "N passed, N failed".
"""
import argparse
import itertools
import os
import re
import sys
import unittest
from pathlib import Path

from processes import suite_scope


def test_cases(suite):
    for item in suite:
        yield from test_cases(item) if isinstance(item, unittest.TestSuite) else [item]


def suite_of(test):
    return test.id().partition(".")[0]


def run_suites(tests, result):
    """Runs each directory as a top-level suite, which cleans up its last class before the shared servers stop."""
    for _, group in itertools.groupby(tests, suite_of):
        with suite_scope:
            unittest.TestSuite(group).run(result)


class Result(unittest.TextTestResult):
    passed = 0

    def addSuccess(self, test):
        super().addSuccess(test)
        self.passed += 1


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--quick", action="store_true", help="skip the nightly tests")
    parser.add_argument("--filter", default="", help="run only the tests whose name matches this regular expression")
    parser.add_argument("--list", action="store_true", help="print the names of the tests instead of running them")
    options = parser.parse_args()
    if options.quick:
        os.environ["VOW_QUICK"] = "1"
    found = unittest.defaultTestLoader.discover(str(Path(__file__).parent), "*_test.py")
    # A module that cannot be imported yields a test in unittest.loader, which no filter may hide.
    selected = [test for test in test_cases(found) if re.search(options.filter, test.id()) or "loader" in test.id()]
    if options.list:
        print(*(test.id() for test in selected), sep="\n")
        return 0
    runner = unittest.TextTestRunner(sys.stdout, descriptions=False, verbosity=2, resultclass=Result)
    result = runner.run(lambda result: run_suites(selected, result))
    failed = len(result.failures) + len(result.errors) or int(result.passed == 0)
    print(f"{result.passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
