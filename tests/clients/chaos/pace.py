"""Keeps the second half of a run from committing faster than the first half did.

A healthy table has the rows of one retention period, so its size follows the rate of commits. If another program leaves
the machine halfway through a run, the rate doubles, the tables double with it, and growth.py would report a leak.
"""

# Commits that an outage has prevented may be made up for this long, so that outages do not lower the mean rate.
CATCH_UP_SECONDS = 30


class Pace:
    def __init__(self, halftime):
        """`halftime` may be earlier than the middle of a run that lasts longer than planned."""
        self._halftime = halftime
        self._early_commits = 0
        self.next_start = 0  # the earliest time for another operation

    def count_commit(self, now):
        if now <= self._halftime:
            self._early_commits += 1
        elif self._early_commits:
            mean_interval = self._halftime / self._early_commits
            self.next_start = max(self.next_start, self._halftime, now - CATCH_UP_SECONDS) + mean_interval
