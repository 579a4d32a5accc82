"""Saga annotations, which need client 2.3. The journal has N for each step N, and -N for its compensation."""
from seata.fixture import SeataTest, nightly
from seata.service import JavaError


class SagaAnnotations(SeataTest):
    mysql_family = None

    def begin_with_steps(self, *steps):
        session = self.service.begin()
        for step in steps:
            session.call("saga_step", step)
        return session

    def forbid_in_journal(self, step):
        """Returns a function that allows the entry again."""
        def allow():
            self.tcc.query("ALTER TABLE journal DROP CONSTRAINT IF EXISTS forbidden")

        self.tcc.query(f"ALTER TABLE journal ADD CONSTRAINT forbidden CHECK (step <> {step})")
        self.addCleanup(allow)
        return allow

    def journal(self):
        return self.tcc.query("SELECT step FROM journal ORDER BY id")

    def assert_journal(self, *steps):
        self.settle()
        self.assertEqual(self.journal(), list(steps))

    def test_commit_compensates_nothing(self):
        session = self.begin_with_steps(1, 2)
        self.debit_everywhere(session, 10)
        session.commit()
        self.assert_journal(1, 2)
        self.assert_debited(10, *self.databases)

    def test_rollback_compensates_in_reverse_order(self):
        session = self.begin_with_steps(1, 2, 3)
        self.debit_everywhere(session, 10)
        session.rollback()
        self.assert_journal(1, 2, 3, -3, -2, -1)
        self.assert_debited(0, *self.databases)

    def test_new_leader_compensates(self):
        session = self.begin_with_steps(1, 2)
        self.kill_leader()
        session.rollback()
        self.assert_journal(1, 2, -2, -1)

    def test_failed_step_is_compensated_too(self):
        self.forbid_in_journal(2)
        session = self.begin_with_steps(1)
        with self.assertRaisesRegex(JavaError, "forbidden"):
            session.call("saga_step", 2)
        session.rollback()
        self.assert_journal(1, -2, -1)

    def test_failed_compensation_is_retried_before_the_earlier_ones(self):
        allow = self.forbid_in_journal(-2)
        session = self.begin_with_steps(1, 2)
        self.cluster.vow("tx", "rollback", session.xid, "--reason", "test")
        self.wait_for_failed_branch(session.xid)
        self.assertEqual(self.journal(), [1, 2])
        allow()
        self.assert_journal(1, 2, -2, -1)


@nightly
class SagaAnnotations230(SagaAnnotations):
    version = "2.3.0"
