"""What `vow audit` reports if its evidence is incomplete. The SDK makes no difference."""
from conformance.branches import Branch, new_xid, post
from conformance.fixture import ConformanceTest, background, nightly
from conformance.pairs import borrowed_pair
from conformance.program import Database
from conformance.sdks import SDKS
from processes import wait_until

VIOLATED, INCONCLUSIVE = 1, 2


def commit_without_database(cluster):
    xid, branch = new_xid(cluster, 60), {"branch": "a", "nonce": 5}
    post(cluster, f"/v1/transactions/{xid}/votes", resource="other", vote_kind="prepared", **branch)
    response = post(cluster, f"/v1/transactions/{xid}/commit", preparations=[branch])
    assert response["verdict"] == "committed", response


def confirmed_branch(bank, service):
    branch = Branch(bank, service).prepare()
    branch.commit()
    branch.await_confirmation()
    return branch


@nightly
class AuditCpp(ConformanceTest):
    sdk = SDKS[0]

    def assert_lost(self, bank, branch):
        violations = bank.audit(exit_codes=[VIOLATED])["violations"]
        self.assertEqual([(found["kind"], found["xid"]) for found in violations], [("lost_branch", branch.xid)])

    def assert_inconclusive(self, bank, reason):
        report = bank.audit(exit_codes=[INCONCLUSIVE])
        self.assertEqual(report["violations"], [])
        self.assertRegex("\n".join(report["not_checked"]), reason)

    def test_history_that_has_discarded_a_lost_commit_is_inconclusive(self):
        def fill_history():
            list(background.map(commit_without_database, [bank.cluster] * 250))
            return not bank.audit(exit_codes=[0, VIOLATED, INCONCLUSIVE])["violations"]

        bank = self.private_bank("postgres", "--history.max_bytes=64KiB")
        service = bank.add(self.sdk, "postgres")
        branch = confirmed_branch(bank, service)
        service.database.query("DELETE FROM vow_xa")
        self.assert_lost(bank, branch)

        wait_until("the history has discarded the commit", fill_history, timeout=120)
        self.assert_inconclusive(bank, "history")

    def test_expiry_bound_of_another_resource_does_not_hide_a_lost_marker(self):
        bank = self.private_bank("postgres")
        service = bank.add(self.sdk, "postgres")
        branch = confirmed_branch(bank, service)
        service.database.query("DELETE FROM vow_xa")

        # A resource with a shorter retention shares the database.
        other = bank.add(self.sdk, service.database, {"BANK_NAME": "other"})
        other.name = "other"
        service.database.query(f"INSERT INTO vow_expiry VALUES ({confirmed_branch(bank, other).scope}, {branch.deadline + 1})")
        self.assert_lost(bank, branch)

    def test_step_that_has_lost_all_its_rows_is_inconclusive(self):
        bank = self.private_bank("postgres")
        with borrowed_pair("postgres", bank) as pair:
            service = bank.add(self.sdk, Database(pair))
            stale = pair.stale_standby()
            saga = bank.transfer("saga")
            self.assertEqual(saga.wait(service, saga.start(service, saga.definition())).get("state"), "completed")
            bank.check()

            pair.fail_over_to(stale)
            self.assert_inconclusive(bank, f"{service.name}/apply")
            self.assertTrue(bank.audit(f"--ignore-step={service.name}/apply")["passed"])

    def test_lagging_mysql_replica_is_inconclusive(self):
        bank = self.private_bank("mysql")
        with borrowed_pair("mysql", bank) as pair:
            service = bank.add(self.sdk, Database(pair))
            confirmed_branch(bank, service)
            wait_until("the replica has the marker", lambda: pair.standby.query(service.name, "SELECT 1 FROM vow_xa"))
            pair.standby.query("mysql", "STOP REPLICA SQL_THREAD; SET GLOBAL super_read_only = ON")
            confirmed_branch(bank, service)
            bank.check()

            service.database.server = pair.standby
            self.assert_inconclusive(bank, "read.only")

            pair.standby.query("mysql", "SET GLOBAL read_only = OFF; START REPLICA SQL_THREAD")
