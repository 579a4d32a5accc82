"""The checkers of the workload `messages` that compare what has arrived with what has committed.

`published` and `arrived` map each stream to a list of payloads: the committed ones in the order of their row's
versions, and the received ones in the order of their arrival, with duplicates.
"""
import collections
from typing import NamedTuple


class Stream(NamedTuple):
    """The messages among which Vow keeps the order. The topic identifies the database."""

    topic: str
    key: str

    def __str__(self):
        return f"the key {self.key} of {self.topic}"


def lost(published, arrived):
    for stream, payloads in published.items():
        received = set(arrived.get(stream, ()))
        if missing := [payload for payload in payloads if payload not in received]:
            yield f"{len(missing)} messages of {stream} never arrived, beginning with {missing[0]}"


def invented(published, arrived):
    for stream, payloads in arrived.items():
        committed = set(published.get(stream, ()))
        if extra := [payload for payload in payloads if payload not in committed]:
            yield f"{len(extra)} messages of {stream} arrived without a commit, beginning with {extra[0]}"


def reordered(published, arrived):
    """Checks the first arrival of each message."""
    for stream, payloads in published.items():
        first_arrivals = list(dict.fromkeys(positions(payloads, arrived.get(stream, ()))))
        for previous, current in zip(first_arrivals, first_arrivals[1:]):
            if current < previous:
                yield f"{payloads[previous]} overtook {payloads[current]} in {stream}"


def broken_replays(published, arrived):
    """Checks that a replay skips no message, and ends with the newest. Only Kafka promises this."""
    for stream, payloads in published.items():
        previous = newest = -1
        for current in positions(payloads, arrived.get(stream, ())):
            if previous < newest and current > previous + 1:
                yield f"a replay of {stream} jumped from {payloads[previous]} to {payloads[current]}"
            previous, newest = current, max(newest, current)

        if previous < newest:
            yield f"{stream} ends with {payloads[previous]}, which is older than {payloads[newest]}"


def wrong_effects(published, effects):
    """Checks that the list `effects` has the payload of each message exactly once."""
    counts = collections.Counter(effects)
    for stream, payloads in published.items():
        for payload in payloads:
            if counts[payload] != 1:
                yield f"{payload} of {stream} has {counts[payload]} effects"


def positions(committed, received):
    """Returns the position in commit order of each received payload. Invented ones have none."""
    position_of = {payload: position for position, payload in enumerate(committed)}
    return [position_of[payload] for payload in received if payload in position_of]
