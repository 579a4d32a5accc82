"""The checkers of deliveries.py accept what Vow promises, and reject each kind of wrong history."""
import unittest

from chaos.messages.deliveries import Stream, broken_replays, invented, lost, reordered, wrong_effects

STREAM, OTHER_STREAM = Stream("orders", "1"), Stream("orders", "2")
PUBLISHED = {STREAM: list("abcd")}


class Deliveries(unittest.TestCase):
    def check(self, arrived, *expected):
        """Requires that exactly the expected checkers fail. Each letter is a message of STREAM."""
        streams = arrived if isinstance(arrived, dict) else {STREAM: list(arrived)}
        failed = [checker for checker in (lost, invented, reordered, broken_replays) if any(checker(PUBLISHED, streams))]
        self.assertEqual(failed, list(expected), arrived)

    def test_complete_replays_are_accepted(self):
        for arrived in ("abcd", "abcdd", "ababcd", "abcdbcd", "abcabbcd"):
            self.check(arrived)

    def test_lost_messages(self):
        for arrived in ("bcd", "abd", "abc", {}):
            self.check(arrived, lost)

    def test_invented_messages(self):
        self.check("abxcd", invented)
        self.check({STREAM: list("abcd"), OTHER_STREAM: ["a"]}, invented)

    def test_a_later_replay_does_not_repair_the_order(self):
        self.check("acbcd", reordered)
        self.check("babcd", reordered)

    def test_replays_that_skip_or_end_early(self):
        for arrived in ("abcdb", "abcdabc", "abcad", "abcdacd"):
            self.check(arrived, broken_replays)

    def test_each_message_has_one_effect(self):
        self.assertFalse(any(wrong_effects(PUBLISHED, list("dcba"))))
        for effects in ("abc", "abcdb"):
            self.assertTrue(any(wrong_effects(PUBLISHED, list(effects))), effects)
