"""A runner for Django's tests that reports their results, and can put each of them into a transaction."""
import sys
import unittest

from django.db import connection
from django.test import TestCase, TransactionTestCase
from django.test.runner import DiscoverRunner
from reporting import MODE, TIMEOUT, record

# Their threads would wait for the transaction's locks, and timing would decide between a failure and a skip.
RACING_CLASSES = {"UpdateOrCreateTransactionTests"}


def transaction():
    import vow.django  # It changes Django, so a run without Vow must not import it.

    return vow.django.client().transaction("test", timeout=TIMEOUT)


def in_transaction(run):
    def run_in_transaction(test, result):
        if type(test).__name__ in RACING_CLASSES:
            run(test, result)
            return

        try:
            with transaction():
                run(test, result)
        except Exception:
            result.addError(test, sys.exc_info())

    return run_in_transaction


def wrap_tests():
    # The writes of a TransactionTestCase are committed, and Django deletes them afterwards.
    TransactionTestCase.run = in_transaction(unittest.TestCase.run)

    # A TestCase runs in an atomic block, which reverts its writes, and which must begin inside the transaction. Without
    # savepoints, Django opens no further block around the whole class, and creates the class's rows for each test.
    TestCase.run = unittest.TestCase.run
    TestCase._setup_and_call = in_transaction(TestCase._setup_and_call)
    TestCase._databases_support_savepoints = classmethod(lambda cls: False)


class Result(unittest.TextTestResult):
    def addSuccess(self, test):
        super().addSuccess(test)
        record(test.id())

    def addError(self, test, error):
        super().addError(test, error)
        record(test.id(), self._exc_info_to_string(error, test))

    addFailure = addError

    def addSubTest(self, test, subtest, error):
        super().addSubTest(test, subtest, error)
        if error:
            record(test.id(), self._exc_info_to_string(error, test))


class Runner(DiscoverRunner):
    def get_resultclass(self):
        return Result

    def run_suite(self, suite, **options):
        if MODE != "without_vow":
            with transaction(), connection.cursor() as cursor:
                cursor.execute("CREATE TABLE enlisted (); DROP TABLE enlisted")

        if MODE == "in_transaction":
            wrap_tests()
        return super().run_suite(suite, **options)
