"""The ledger must report each kind of wrong read."""
import unittest

from chaos.snapshots.ledger import Contents, Ledger
from conformance.program import ACCOUNTS, BALANCE


def contents(gain=0, transfers=None):
    return Contents.parse([str(ACCOUNTS * BALANCE + gain), transfers])


class Errors(unittest.TestCase):
    def setUp(self):
        self.ledger = Ledger(["a", "b", "c"])
        self.ledger.begin("transfer1", ["a", "b"])
        self.ledger.acknowledge("transfer1")

    def kinds(self, position, **databases):
        return sorted(self.ledger.errors(databases, position))

    def test_whole_transfer(self):
        self.assertEqual(self.kinds(1, a=contents(-1, "transfer1"), b=contents(1, '["transfer1"]'), c=contents()), [])
        self.assertEqual(self.kinds(1, a=contents(-1, "transfer1"), c=contents()), [])

    def test_half_a_transfer(self):
        self.assertEqual(self.kinds(0, a=contents(-1, "transfer1"), b=contents()), ["torn"])

    def test_absent_transfer(self):
        self.assertEqual(self.kinds(0, a=contents(), b=contents()), [])
        self.assertEqual(self.kinds(1, a=contents(), b=contents()), ["stale"])

    def test_wrong_total(self):
        self.assertEqual(self.kinds(0, a=contents(-1), b=contents(), c=contents()), ["total"])
