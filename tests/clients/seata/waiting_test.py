"""Requests that wait: for a row lock, and for phase two. The client retries a conflict for about 3.4 s."""
import time
from concurrent.futures import ThreadPoolExecutor

from processes import wait_until
from seata.fixture import SeataTest
from seata.service import BALANCE, JavaError


class Waiting(SeataTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.background = cls.enterClassContext(ThreadPoolExecutor())
        session = cls.service.begin()  # Loads the client's classes, which would distort the durations.
        session.debit(cls.at, 1)
        session.rollback()

    def hold(self, account=1):
        session = self.service.begin()
        session.debit(self.at, 10, account)
        return session

    def debit_and_finish(self, session, account=1):
        """Returns whether the session has committed."""
        try:
            session.debit(self.at, 5, account)
        except JavaError as error:
            self.assertIn("LockWaitTimeoutException", str(error))
            session.rollback()
            return False
        session.commit()
        return True

    def start_waiter(self):
        """Returns the future outcome of a transaction that has the database's lock on account 1 and waits for Vow's."""
        outcome = self.background.submit(self.debit_and_finish, self.service.begin())
        wait_until("the waiter has updated the row", lambda: self.at.query(
            "SELECT 1 FROM pg_stat_activity WHERE state = 'idle in transaction' AND backend_xid IS NOT NULL"))
        return outcome

    def commits(self):
        return self.service.call("counters")["committed"]

    def wait_for_commits(self, count):
        """Fails only if the commits stop. The transfers on one row run in turn, so their rate depends on the machine's load."""
        while (committed := self.commits()) < count:
            wait_until(f"more than {committed} transfers have committed", lambda: self.commits() > committed)

    def test_waiter_commits_if_the_holder_commits_late(self):
        holder, waiter = self.hold(), self.start_waiter()
        with self.assertRaises(TimeoutError):
            waiter.result(timeout=1.5)
        holder.commit()
        self.assertTrue(waiter.result())
        self.assert_debited(15, self.at)

    def test_waiter_fails_early_if_the_holder_rolls_back(self):
        holder, waiter = self.hold(), self.start_waiter()
        self.assertLess(self.timed(holder.rollback), 2)
        self.assertFalse(waiter.result())
        self.assert_debited(0, self.at)

    def test_cycle_fails_both_early(self):
        sessions = self.hold(1), self.hold(2)
        start = time.monotonic()
        self.assertEqual(list(self.background.map(self.debit_and_finish, sessions, (2, 1))), [False, False])
        self.assertLess(time.monotonic() - start, 2.5)
        self.assert_debited(0, self.at)
        self.assertEqual(self.at.balance(2), BALANCE)

    def test_waiter_delays_a_holder_that_updates_its_row_again_only_briefly(self):
        holder, waiter = self.hold(), self.start_waiter()
        self.assertLess(self.timed(lambda: holder.debit(self.at, 10)), 10)
        self.assertFalse(waiter.result())
        holder.commit()
        self.assert_debited(20, self.at)

    def test_hot_row_loses_no_update(self):
        self.service.call("start_load", "HOT_ROW", 8, self.accounts)
        try:
            self.wait_for_commits(200)
        finally:
            self.service.call("stop_load")  # It would keep the row locked for the later tests.
        self.assert_debited(self.commits(), self.at)

    def test_slow_commit_succeeds_on_a_silent_connection(self):
        """The client drops a connection after 15 s without input, but pings only after 10 s without output."""
        session = self.service.begin()
        session.reserve(10, confirm_delay_seconds=9)
        time.sleep(8)  # The silence is the subject of this test.
        self.assertLess(self.timed(session.commit), 15)
        self.assertEqual(self.tcc.balance(), BALANCE - 10)
