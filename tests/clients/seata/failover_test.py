"""Open and concluded transactions when the leader changes."""
import signal

from processes import wait_until
from seata.fixture import FAILED_COMMIT, SeataTest, nightly
from seata.service import BALANCE, JavaError, raft_registry


class FailoverThroughFollower(SeataTest):
    def test_open_transaction_keeps_its_locks_and_commits(self):
        session = self.service.begin()
        self.debit_everywhere(session, 10)
        self.kill_leader()
        with self.assertRaisesRegex(JavaError, "LockWaitTimeoutException"):
            self.service.enter("global_lock").debit(self.at, 5)
        session.commit()
        self.assert_debited(10, *self.databases)

    def test_commit_after_a_rollback_throws(self):
        session = self.service.begin()
        # No XA branch: if the new leader repeated its rollback, it would stay unknown for seata.xa_retry_window.
        session.debit(self.at, 10)
        self.cluster.vow("tx", "rollback", session.xid, "--reason", "test")
        self.kill_leader()
        with self.assertRaisesRegex(JavaError, FAILED_COMMIT):
            session.commit()
        self.assert_debited(0, self.at)

    def test_new_leader_enforces_the_timeout(self):
        session = self.service.enter("short_transaction")
        session.debit(self.at, 10)
        self.kill_leader()
        self.assert_debited(0, self.at)
        with self.assertRaisesRegex(JavaError, "(?i)timeout"):
            session.commit()


@nightly
class FailoverThroughFollower180(FailoverThroughFollower):
    version = "1.8.0"


class RaftRegistry(SeataTest):
    """Client 1.8 does not have this registry."""

    @classmethod
    def client_settings(cls, application):
        return raft_registry(cls.cluster)

    def wait_until_client_uses(self, node):
        wait_until(f"the client uses {node.name}",
                   lambda: self.service.call("coordinator_ports") == [node.ports["seata.listen"]], timeout=20)

    def test_planned_restart_of_the_leader_fails_no_open_transaction(self):
        old_leader, new_leader = self.cluster.nodes[1:]
        self.wait_until_client_uses(old_leader)
        mixed, other = self.service.begin(), self.service.begin()
        self.debit_everywhere(mixed, 10)
        other.debit(self.at, 10, account=2)

        self.cluster.transfer_leadership(new_leader)
        other.debit(self.at, 10, account=2)
        self.wait_until_client_uses(new_leader)
        old_leader.process.signal(signal.SIGTERM)
        old_leader.process.wait()
        other.debit(self.at, 10, account=2)
        old_leader.process.start()

        mixed.commit()
        other.rollback()
        self.assert_debited(10, *self.databases)
        self.assertEqual(self.at.balance(2), BALANCE)


@nightly
class RaftRegistry200(RaftRegistry):
    version = "2.0.0"
