"""The checker `locks` must reject each history that a correct lock cannot have, and no other."""
import tempfile
import unittest
from pathlib import Path

from chaos.locks.clients import check_history

FOREVER = 1000


def request(name, outcome, acquire, release=(0, 0), valid_until=FOREVER, lock="ledger", **details):
    return {"id": name, "client": name, "lock": lock, "outcome": outcome, "acquire_sent": acquire[0],
            "acquire_ended": acquire[1], "release_sent": release[0], "release_ended": release[1],
            "lease_valid_until": valid_until, **details}


def held(name, token, acquire, release, **options):
    return request(name, "held", acquire, release, token=token, **options)


def busy(name, holder, acquire):
    return request(name, "busy", acquire, holder=holder)


class HistoryTest(unittest.TestCase):
    def check(self, *requests):
        return check_history(requests, Path(self.enterContext(tempfile.TemporaryDirectory())) / "locks.json")


class Correct(HistoryTest):
    def assert_accepted(self, *requests):
        self.assertEqual(self.check(*requests), [])

    def test_handover_to_a_waiting_request(self):
        self.assert_accepted(held("a", 1, (0, 1), (5, 8)), held("b", 2, (2, 6), (9, 10)), busy("c", "a", (3, 4)))

    def test_takeover_after_the_lease(self):
        self.assert_accepted(held("a", 1, (0, 1), (8, 9), valid_until=3), held("b", 2, (4, 5), (6, 7)))

    def test_lease_that_lasts_longer_than_promised(self):
        self.assert_accepted(held("a", 1, (0, 1), (8, 9), valid_until=3), busy("b", "a", (6, 7)))

    def test_unknown_request_that_was_granted_late(self):
        self.assert_accepted(request("a", "unknown", (0, 1), (8, 9)), held("b", 1, (2, 3), (4, 5)), busy("c", "a", (6, 7)))

    def test_unknown_request_that_was_never_granted(self):
        self.assert_accepted(request("a", "unknown", (0, 1), (2, 3)), held("b", 1, (4, 5), (6, 7)))

    def test_two_locks(self):
        self.assert_accepted(held("a", 2, (0, 1), (8, 9)), held("b", 1, (2, 3), (4, 5), lock="other"))


class Wrong(HistoryTest):
    def assert_rejected(self, *requests):
        [message] = self.check(*requests)
        self.assertIn("the lock ledger is not linearizable", message)

    def test_two_holders(self):
        self.assert_rejected(held("a", 1, (0, 1), (8, 9)), held("b", 2, (2, 3), (4, 5)))

    def test_takeover_before_the_end_of_the_lease(self):
        self.assert_rejected(held("a", 1, (0, 1), (8, 9), valid_until=6), held("b", 2, (4, 5), (6, 7)))

    def test_token_that_does_not_increase(self):
        for token in (1, 2):
            self.assert_rejected(held("a", 2, (0, 1), (2, 3)), held("b", token, (4, 5), (6, 7)))

    def test_lost_release(self):
        self.assert_rejected(held("a", 1, (0, 1), (2, 3)), busy("b", "a", (4, 5)))

    def test_stale_holder(self):
        self.assert_rejected(held("a", 1, (0, 1), (2, 3)), held("b", 2, (4, 5), (8, 9)), busy("c", "a", (6, 7)))

    def test_unknown_request_that_is_granted_after_its_release(self):
        self.assert_rejected(request("a", "unknown", (0, 1), (2, 3)), busy("b", "a", (4, 5)), held("c", 1, (6, 7), (8, 9)))
