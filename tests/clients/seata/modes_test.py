"""AT, TCC and XA with each client version, through a follower."""
from seata.fixture import FAILED_COMMIT, LOCK_CONFLICT, SeataTest, nightly
from seata.service import BALANCE, JavaError
from servers import Mysql


class Modes(SeataTest):
    def check_commit_and_rollback(self, database, work):
        session = self.service.begin()
        work(session)
        session.rollback()
        self.assertEqual(database.balance(), BALANCE, "the rollback responded before it had finished")
        session = self.service.begin()
        work(session)
        session.commit()
        self.assertEqual(database.balance(), BALANCE - 10, "the commit responded before it was visible")
        self.assert_debited(10, database)

    def test_at_on_postgres(self):
        self.check_commit_and_rollback(self.at, lambda session: session.debit(self.at, 10))

    def test_at_on_mysql(self):
        self.check_commit_and_rollback(self.at_mysql, lambda session: session.debit(self.at_mysql, 10))

    def test_xa_on_postgres(self):
        self.check_commit_and_rollback(self.xa, lambda session: session.debit(self.xa, 10))

    def test_xa_on_mysql(self):
        self.check_commit_and_rollback(self.xa_mysql, lambda session: session.debit(self.xa_mysql, 10))

    def test_tcc(self):
        self.check_commit_and_rollback(self.tcc, lambda session: session.reserve(10))

    def test_one_row_in_several_branches(self):
        self.check_commit_and_rollback(self.at, lambda session: [session.debit(self.at, part) for part in (1, 2, 7)])

    def test_mixed_modes_commit(self):
        session = self.service.begin()
        self.debit_everywhere(session, 10)
        session.commit()
        self.assert_debited(10, *self.databases)

    def test_mixed_modes_roll_back(self):
        session = self.service.begin()
        self.debit_everywhere(session, 10)
        session.rollback()
        self.assert_debited(0, *self.databases)

    def test_conflict_fails_only_on_the_locked_row(self):
        holder, other = self.service.begin(), self.service.begin()
        holder.debit(self.at, 10)
        with self.assertRaisesRegex(JavaError, LOCK_CONFLICT):
            other.debit(self.at, 5)
        self.assertEqual(self.cluster.row_lock_holders(), {holder.xid})
        other.debit(self.at, 5, account=2)
        other.commit()
        holder.commit()
        self.assert_debited(10, self.at)
        self.assertEqual(self.at.balance(2), BALANCE - 5)

    def test_global_lock_respects_row_locks(self):
        holder, local = self.service.begin(), self.service.enter("global_lock")
        holder.debit(self.at, 10)
        with self.assertRaisesRegex(JavaError, LOCK_CONFLICT):
            local.debit(self.at, 5)
        with self.assertRaisesRegex(JavaError, LOCK_CONFLICT):
            local.sql(self.at, "SELECT balance FROM account WHERE id = 1 FOR UPDATE")
        holder.commit()
        local.debit(self.at, 5)
        self.assertEqual(self.cluster.row_lock_holders(), set())
        self.assert_debited(15, self.at)

    def test_timeout_rolls_back_and_rejects_late_work(self):
        session = self.service.enter("short_transaction")
        self.debit_everywhere(session, 10)
        self.assert_debited(0, *self.databases)
        # Client 1.6 and earlier ones introduce the coordinator's message with "Response[".
        with self.assertRaisesRegex(JavaError, r"(?i)(register failed|Response\[).*(timeout|timed out|deadline|expired)"):
            session.debit(self.at, 10)

        # From 1.6 on, the client notices the timeout itself, and sends a rollback instead of the commit.
        if self.version == "1.6.1":
            session.commit()  # The migration guide warns that this returns normally.
        else:
            with self.assertRaisesRegex(JavaError, FAILED_COMMIT if self.client_predates(1, 6) else "(?i)timeout"):
                session.commit()
        self.assert_debited(0, *self.databases)

    def test_dirty_row_blocks_the_rollback_until_it_is_repaired(self):
        session = self.service.begin()
        session.debit(self.at, 10)
        self.at.query("UPDATE account SET balance = balance + 3 WHERE id = 1")
        with self.assertRaises(JavaError):
            session.call("throw")
        finding = self.wait_for_finding(session.xid)
        self.assertTrue(finding["remedy"])
        self.assertEqual(self.cluster.row_lock_holders(), {session.xid})
        self.assertEqual((self.at.balance(), self.at.undo_records()), (BALANCE - 7, 1))
        self.at.query("UPDATE account SET balance = balance - 3 WHERE id = 1")
        self.retry_phase_two(session.xid)
        self.assert_debited(0, self.at)

    def test_failed_try_gets_an_empty_rollback(self):
        if self.client_predates(1, 5):
            self.skipTest("the client has no TCC fence")
        session = self.service.begin()
        with self.assertRaisesRegex(JavaError, "insufficient balance"):
            session.reserve(BALANCE + 1)
        session.rollback()
        self.assert_debited(0, self.tcc)
        suspended = 4
        self.assertEqual(self.tcc.query("SELECT status FROM tcc_fence_log"), [suspended])

    def begin_with_failed_xa_branches(self):
        session = self.service.begin()
        session.debit(self.at, 10)
        for database in (self.xa, self.xa_mysql):
            with self.assertRaisesRegex(JavaError, "(?i)constraint"):
                session.debit(database, 2_000_000_000)
        return session

    def resolve_failed_xa_branches_of_client_1_3(self, xid):
        """Applies the remedy of the migration guide: that client never reports an XA branch as unknown."""
        if not self.client_predates(1, 4):
            return
        for branch in self.cluster.get(f"/v1/transactions/{xid}")["branches"]:
            if branch["protocol"] == "xa":
                self.assertTrue(branch["last_error"])
                self.cluster.vow("tx", "force-branch", xid, branch["branch"], "--rolled-back", "--reason", "not prepared")

    def test_failed_xa_branches_roll_back(self):
        session = self.begin_with_failed_xa_branches()
        session.rollback()
        self.resolve_failed_xa_branches_of_client_1_3(session.xid)
        self.assert_debited(0, self.at, self.xa, self.xa_mysql)

    def test_failed_xa_branches_do_not_block_a_commit(self):
        session = self.begin_with_failed_xa_branches()
        session.commit()
        self.resolve_failed_xa_branches_of_client_1_3(session.xid)
        self.assert_debited(10, self.at)
        self.assert_debited(0, self.xa, self.xa_mysql)


@nightly
class Modes230(Modes):
    version, mysql_family = "2.3.0", Mysql


@nightly
class Modes200(Modes):
    version = "2.0.0"


@nightly
class Modes180(Modes):
    version = "1.8.0"


@nightly
class Modes171(Modes):
    version, mysql_family = "1.7.1", Mysql


@nightly
class Modes161(Modes):
    version, mysql_family = "1.6.1", Mysql


@nightly
class Modes152(Modes):
    version, mysql_family = "1.5.2", Mysql


@nightly
class Modes142(Modes):
    version, mysql_family = "1.4.2", Mysql


@nightly
class Modes130(Modes):
    version, mysql_family = "1.3.0", Mysql
