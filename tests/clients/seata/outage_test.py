"""Phase two while a participant is suspended or down."""
import signal
import time

from processes import wait_until
from seata.fixture import SeataTest, nightly
from seata.service import BALANCE


@nightly
class Outage(SeataTest):
    settle_timeout = 240  # An unknown XA branch is retried once a minute, on each instance in turn.

    def test_xa_branch_commits_after_its_process_was_suspended(self):
        """MariaDB reports the branch as unknown to the other instance, because the suspended one still owns it."""
        owner = self.start_service(databases=[self.xa_mysql])
        session = self.service.begin()
        owner.enter("join", session.xid).debit(self.xa_mysql, 10)
        owner.process.signal(signal.SIGSTOP)
        session.commit()
        end = time.monotonic() + 300
        while time.monotonic() < end:
            self.assertEqual([found["xid"] for found in self.cluster.unfinished_transactions()], [session.xid])
            self.assertTrue(self.xa_mysql.server.prepared_branches())
            time.sleep(5)  # The duration of the suspension is the subject of this test.
        owner.process.signal(signal.SIGCONT)
        wait_until("the branch has committed", lambda: self.xa_mysql.balance() == BALANCE - 10, self.settle_timeout)

        # The owner can execute a command from its closed connection, and then cannot confirm it. Vow must report that.
        if self.cluster.unfinished_transactions():
            finding = self.wait_for_finding(session.xid)
            self.assertEqual(finding["kind"], "xa_branch_unknown")
            branch = self.cluster.get(f"/v1/transactions/{session.xid}")["branches"][0]["branch"]
            self.cluster.vow("tx", "force-branch", session.xid, branch, "--committed", "--reason", "it is no longer prepared")
        self.assert_debited(10, self.xa_mysql)

    def test_rows_are_released_while_a_tcc_service_is_down(self):
        payments = self.start_service("payments", [self.tcc])
        session = self.service.begin()
        session.debit(self.at, 10)
        payments.enter("join", session.xid).reserve(10)
        payments.process.kill()
        session.rollback()

        wait_until("the rows are released", lambda: not self.cluster.row_lock_holders())
        self.assertEqual(self.at.balance(), BALANCE)
        other = self.service.begin()
        other.debit(self.at, 5)
        other.commit()
        # The running service has an action of the same name, but belongs to another application.
        self.assertEqual(self.tcc.query("SELECT reserved FROM account WHERE id = 1"), [10])

        payments.restart()
        self.assert_debited(0, self.tcc)
        self.assert_debited(5, self.at)
