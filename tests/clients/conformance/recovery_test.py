"""The loss of the cluster, with one schedule for each rule of `vow recover resolve`. The SDK makes no difference.

In most schedules, the first service has committed its branch, and the second has not. A rollback would split the transfer.
"""
import json
import re
import shutil
import subprocess

from conformance.branches import JSON, base32, finish_manually, new_xid, post, scope
from conformance.fixture import ConformanceTest, nightly, servers
from conformance.pairs import borrowed_pair
from conformance.program import Database
from conformance.proxy import Message
from conformance.sdks import CPP
from processes import wait_until
from replication import Pair
from servers import VOW, Sandbox, output_of, request

FAILED, INCOMPLETE = 1, 2
CONFIRMED = ("--all-resources", "--participants-restarted")
# For the runs in which a database or a participant never responds.
SHORT_WAIT = "--timeout=1s"
REGISTERED_BIT = 1 << 55


def db(service, url=None):
    return f"--db={service.name}={url or service.database.recovery_url}"


class Transaction:
    """A transfer whose branches are prepared, and whose initiator is the test."""

    def __init__(self, bank, modes, account=0, services=None):
        self._cluster = bank.cluster
        self.transfer = bank.transfer(modes, services, account)
        self.xid = new_xid(bank.cluster, 120)
        self._preparations = [self._prepare(position) for position in range(len(self.transfer.programs))]

    def _prepare(self, position):
        work = self.transfer.work(position)
        work.pop("call", None)
        headers = JSON | {"vow-context": f"1.{self.xid}.{position + 1:016x}"}
        response, body = request(self.transfer.programs[position].port, "POST", "/serve", json.dumps(work).encode(), headers)
        assert response.status == 200, body
        _, branch, nonce = response.headers["vow-branches"].split(".")
        return {"branch": branch, "nonce": int(nonce)}

    def commit(self):
        response = post(self._cluster, f"/v1/transactions/{self.xid}/commit", preparations=self._preparations)
        assert response["verdict"] == "committed", response

    def await_commit_in(self, service):
        wait_until("the branch has committed",
                   lambda: {"update", "confirm"} & set(service.database.effects().get(self.transfer.id, [])))

    def outcome(self):
        """Returns the outcome that the application's tables show. It must be atomic."""
        return self.transfer.verify({service.name: service.database.effects() for service in self.transfer.programs})


class RecoveryCpp(ConformanceTest):
    sdk = CPP

    def setUp(self):
        self.bank = self.private_bank("bank")
        self.sandbox = self.enterContext(Sandbox("recovery"))  # for servers, which must outlive the bank
        self.addCleanup(self.bank.abandon)
        self.cluster, self.backup = self.bank.cluster, None

    def start_services(self, *databases):
        """Returns one service for each database, after a transfer that leaves a trace of each resource."""
        services = [self.bank.add(self.sdk, database, is_proxied=False) for database in databases]
        self.commit_transfer()
        return services

    def commit_transfer(self):
        transfer = self.bank.transfer("xa", account=9)
        self.assert_outcome(transfer.run(), "committed")
        wait_until("the transfer has finished", lambda: transfer.is_committed(
            {service.name: service.database.effects() for service in transfer.programs}))

    def commit_only_in_first(self, modes="xa"):
        """Leaves the other services down."""
        first, *others = self.bank.programs
        transaction = Transaction(self.bank, modes)
        for service in others:
            service.kill()
        transaction.commit()
        transaction.await_commit_in(first)
        return transaction

    def save_backup(self):
        self.backup = self.bank.sandbox.directory() / "backup"
        self.cluster.vow("backup", "save", self.backup)

    def lose_cluster(self, running=(), spared=()):
        """Restores the cluster. Kills the services that are not `spared`, and starts those in `running` again."""
        [node], self.cluster_id = self.cluster.nodes, self.cluster.get("/v1/cluster")["cluster_id"]
        node.process.kill()
        for service in self.bank.programs:
            if service not in spared:
                service.kill()

        shutil.rmtree(node.data)
        source = [f"--from={self.backup}"] if self.backup else ["--empty", f"--cluster-id={self.cluster_id}"]
        output_of(VOW, "backup", "restore", *source, "--reason=test", *node.flags)
        node.process.start()
        self.cluster.leader()
        for service in running:
            service.start()

    def run_vow(self, *arguments, exit_code):
        """Uses all databases unless the arguments name some."""
        has_databases = any(argument.startswith("--db=") for argument in arguments)
        command = self.cluster.command(*arguments, *([] if has_databases else map(db, self.bank.programs)))
        result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(result.returncode, exit_code, result.stdout + result.stderr)
        return result

    def resolve(self, *arguments, exit_code=0):
        arguments = ("recover", "resolve", "--apply", "--reason=test", "--output=json", *arguments)
        return json.loads(self.run_vow(*arguments, exit_code=exit_code).stdout)

    def finish(self, *arguments, exit_code=0):
        return self.run_vow("recover", "finish", "--holders-stopped", "--reason=test", *arguments, exit_code=exit_code).stderr

    def force(self, xid, *arguments, exit_code=0):
        return self.run_vow("recover", "force-outcome", xid, "--reason=test", *arguments, exit_code=exit_code).stderr

    def assert_stays_in_doubt(self, xid, reason, *arguments):
        """Returns the text that has matched the regular expression `reason`."""
        report = self.resolve(*arguments, exit_code=INCOMPLETE)
        self.assertEqual({found["xid"]: found["plan"] for found in report["transactions"]}, {xid: "in_doubt"}, report)
        self.assertEqual(report["rolled_back"], [])

        text = "\n".join([*report["missing"], report["transactions"][0]["evidence"]])
        self.assertRegex(text, reason)
        return re.search(reason, text)[0]

    def assert_recovers_commit(self, transaction):
        self.assertEqual(self.resolve(*CONFIRMED)["rolled_back"], [])
        self.assertEqual(transaction.outcome(), "committed")

    def recover_both_outcomes(self):
        """Recovers a commit that has reached one database, and an acknowledged one that has reached none."""
        services = first, *others = self.bank.programs
        partial = Transaction(self.bank, ["xa", "xa", "tcc"], account=0)
        unapplied = Transaction(self.bank, ["tcc", "xa"], account=1, services=services[:2])
        for service in others:
            service.kill()
        partial.commit()
        partial.await_commit_in(first)
        first.kill()
        unapplied.commit()
        self.lose_cluster(running=services)

        # The work of the restored cluster is no part of the plan.
        recent = Transaction(self.bank, "tcc", account=2)
        plan = json.loads(self.run_vow("recover", "resolve", "--output=json", *CONFIRMED, exit_code=0).stdout)
        self.assertEqual({found["xid"]: found["plan"] for found in plan["transactions"]},
                         {partial.xid: "commit", unapplied.xid: "rollback"})
        self.assertIn("still in doubt: 2", self.finish("--all-resources", exit_code=FAILED))

        for _ in range(2):
            self.assertEqual(self.resolve(*CONFIRMED)["rolled_back"], [unapplied.xid])
        self.assertEqual([partial.outcome(), unapplied.outcome()], ["committed", "rolled_back"])

        self.run_vow("audit", exit_code=INCOMPLETE)
        self.assertIn("--all-resources", self.finish(exit_code=FAILED))
        self.finish("--all-resources")
        recent.commit()
        self.assertEqual(self.bank.check()[recent.transfer], "committed")

    @nightly
    def test_recovers_with_a_backup(self):
        self.start_services("postgres", "mariadb", "sqlite")
        self.save_backup()
        self.recover_both_outcomes()

    def test_recovers_without_a_backup(self):
        self.start_services("postgres", "mysql", "sqlite")
        self.recover_both_outcomes()

    @nightly
    def test_rule_1_operator_confirms_the_resources(self):
        first, second = self.start_services("postgres", "postgres")
        transaction = self.commit_only_in_first()
        self.lose_cluster(running=[second])

        # Nothing names the first resource.
        arguments = (db(second), "--participants-restarted")
        self.assert_stays_in_doubt(transaction.xid, "--all-resources", *arguments)
        rejection = self.force(transaction.xid, "--rollback", "--without-proof", *arguments, exit_code=FAILED)
        self.assertIn("--all-resources", rejection)

        first.start()
        wait_until("the service has a session", lambda: first.name in self.cluster.get("/v1/recovery")["served_resources"])
        self.assert_stays_in_doubt(transaction.xid, f"{first.name}, which a process has served", db(second), *CONFIRMED)
        self.assert_recovers_commit(transaction)

    @nightly
    def test_rule_1_backup_and_tables_add_to_the_list(self):
        first, second = self.start_services("postgres", "postgres")
        self.save_backup()
        transaction = self.commit_only_in_first()
        self.lose_cluster(running=[second])

        empty = Database(servers().database("postgres"))
        for reason, wrong in ((f"{first.name}, which the backup lists", []),
                              ("no table vow_xa", [db(first, empty.url), f"--confirm-resource={first.name}"]),
                              (f"any sign .* database of {first.name}", [db(first, second.database.url)])):
            self.assert_stays_in_doubt(transaction.xid, reason, db(second), *wrong, *CONFIRMED)
        self.assert_recovers_commit(transaction)
        self.assertIn(first.name, self.finish(db(second), "--all-resources", exit_code=FAILED))

    @nightly
    def test_rule_2_paused_process_keeps_its_branch_on_mariadb(self):
        first, second = self.start_services("mariadb", "postgres")
        transaction = Transaction(self.bank, "xa")
        second.kill()
        first.database.query(f"CREATE USER {first.name}; GRANT ALL ON {first.name}.* TO {first.name}")
        without_privilege = db(first, first.database.server.url(first.name, first.name))

        with first.paused():
            transaction.commit()
            self.lose_cluster(running=[second], spared=[first])
            self.assert_stays_in_doubt(transaction.xid, r"a prepared transaction.*`KILL \d+`", *CONFIRMED, SHORT_WAIT)
            self.assert_stays_in_doubt(transaction.xid, "GRANT PROCESS", without_privilege, db(second), *CONFIRMED)

        # The process may have received the commit command before the loss.
        first.kill()
        first.start()
        report = self.resolve("--all-resources", exit_code=INCOMPLETE)
        self.assertEqual(report["rolled_back"], [])
        self.assertIn("--participants-restarted", *report["missing"])
        self.resolve(*CONFIRMED)
        transaction.outcome()

    def commit_outlives_its_client_on_postgres(self, mode):
        with borrowed_pair("postgres", self.bank) as pair:
            # The service waits until the standby has applied a commit. The resolver's own write does not.
            database = Database(pair)
            database.query(f"ALTER DATABASE {database.name} SET synchronous_commit = remote_apply")
            first, second = self.start_services(database, "postgres")
            database.query(f"CREATE ROLE {first.name} LOGIN; GRANT ALL ON ALL TABLES IN SCHEMA public TO {first.name}")
            other_role = db(first, pair.url(first.name, first.name))

            transaction = Transaction(self.bank, mode)
            second.kill()
            pair.standby.query("postgres", "SELECT pg_wal_replay_pause()")
            wait_until("the standby has paused",
                       lambda: pair.standby.query("postgres", "SELECT pg_get_wal_replay_pause_state()") == ["paused"])
            transaction.commit()
            wait_until("the commit waits for the standby", pair.waiting_sessions)
            self.lose_cluster(running=[second])

            self.assert_stays_in_doubt(transaction.xid, "cannot see", other_role, db(second), *CONFIRMED, SHORT_WAIT)
            statement = self.assert_stays_in_doubt(transaction.xid, r"select pg_terminate_backend\(\d+\)", *CONFIRMED,
                                                   SHORT_WAIT)
            database.query(statement)
            self.assert_recovers_commit(transaction)
            pair.standby.query("postgres", "SELECT pg_wal_replay_resume()")

    @nightly
    def test_rule_2_commit_prepared_outlives_its_client(self):
        self.commit_outlives_its_client_on_postgres("xa")

    @nightly
    def test_rule_2_confirm_outlives_its_client(self):
        self.commit_outlives_its_client_on_postgres("tcc")

    @nightly
    def test_rule_2_xa_commit_outlives_its_client_on_mysql(self):
        with borrowed_pair("mysql", self.bank) as pair:
            _, second = self.start_services(Database(pair), "postgres")
            transaction = Transaction(self.bank, "xa")
            second.kill()
            pair.stop_standby()
            transaction.commit()
            wait_until("the commit waits for the standby", pair.waiting_sessions)
            self.lose_cluster(running=[second])

            self.assert_stays_in_doubt(transaction.xid, r"XA COMMIT.*`KILL \d+`", *CONFIRMED, SHORT_WAIT)
            pair.start_standby()
            self.assert_recovers_commit(transaction)

    @nightly
    def test_rule_3_former_primary_hides_the_marker(self):
        pair = Pair(self.sandbox, "postgres")
        first, second = self.start_services(Database(pair), "postgres")
        transaction = Transaction(self.bank, "xa")
        first.kill()
        second.kill()

        # The former primary stays writable, but has lost its standby.
        former = pair.primary
        pair.promote()
        transaction.commit()
        first.start()
        transaction.await_commit_in(first)
        self.lose_cluster(running=[second])

        for server, reason in ((former, "the commit did not return"), (pair.standby, "it is read-only")):
            other_server = db(first, server.url(first.name, server.recovery_user))
            self.assert_stays_in_doubt(transaction.xid, reason, other_server, db(second), *CONFIRMED, SHORT_WAIT)
        self.assert_recovers_commit(transaction)

    @nightly
    def test_rule_3_lagging_replica_hides_the_marker_on_mysql(self):
        with borrowed_pair("mysql", self.bank) as pair:
            first, second = self.start_services(Database(pair), "postgres")
            wait_until("the replica has the marker", lambda: pair.standby.query(first.name, "SELECT 1 FROM vow_xa"))
            pair.standby.query("mysql", "STOP REPLICA SQL_THREAD; SET GLOBAL read_only = ON")
            transaction = self.commit_only_in_first()
            self.lose_cluster(running=[second])

            replica = db(first, pair.standby.url(first.name, pair.recovery_user))
            self.assert_stays_in_doubt(transaction.xid, "it is read-only", replica, db(second), *CONFIRMED)
            self.assert_recovers_commit(transaction)
            pair.standby.query("mysql", "SET GLOBAL read_only = OFF; START REPLICA SQL_THREAD")

    @nightly
    def test_branch_that_commits_during_the_search_is_not_missed(self):
        first, second = self.start_services("postgres", "postgres")
        transaction = Transaction(self.bank, "xa")
        self.lose_cluster(running=[second])
        [name] = first.database.query("SELECT gid FROM pg_prepared_xacts WHERE database = current_database()")

        def commit_first_branch():
            finish_manually(first.database, "COMMIT", name)
            return True

        # The branch leaves the prepared list just before that is read, so an earlier read of the markers would lack it too.
        port = first.database.server.port
        url = first.database.url.replace(f":{port}/", f":{first.network.proxy('database', port)}/")
        trap = first.trap("before", Message("database", rb"pg_prepared_xacts"), commit_first_branch)
        self.assertEqual(self.resolve(db(first, url), db(second), *CONFIRMED)["rolled_back"], [])
        trap.wait()
        self.assertEqual(transaction.outcome(), "committed")

    @nightly
    def test_rule_4_marker_has_expired(self):
        first, second = self.start_services("postgres", "postgres")
        transaction = self.commit_only_in_first()
        self.lose_cluster(running=[second])
        first.database.query(f"INSERT INTO vow_expiry SELECT {scope(self.cluster_id, first.name)}, max(deadline) + 1 "
                             "FROM vow_xa; DELETE FROM vow_xa")

        self.assert_stays_in_doubt(transaction.xid, "may have expired", *CONFIRMED)
        for outcome in ("--rollback", "--commit"):
            self.assertIn("--without-proof", self.force(transaction.xid, outcome, *CONFIRMED, exit_code=FAILED))
        self.force(transaction.xid, "--commit", "--without-proof", *CONFIRMED)
        self.assert_recovers_commit(transaction)

    @nightly
    def test_rule_5_hook_leaves_no_row(self):
        first, second = self.start_services("sqlite", "postgres")
        transaction = Transaction(self.bank, ["tcc", "xa"])
        self.lose_cluster(running=[second])

        # The row of a hook stays prepared until its callback has returned.
        first.database.query("UPDATE vow_branch SET kind = 'hooks' WHERE state = 'prepared'")
        self.assert_stays_in_doubt(transaction.xid, "commit hook", *CONFIRMED, SHORT_WAIT)

    @nightly
    def test_rule_5_registered_transaction_leaves_no_row(self):
        first, _ = self.start_services("postgres", "postgres")
        xid = base32(int(new_xid(self.cluster, 120), 32) | REGISTERED_BIT, 40)
        self.lose_cluster()

        # The commit of the transaction's other AT branch has deleted its undo record.
        first.database.query("CREATE TABLE undo_log (xid text, branch_id bigint, log_status int, log_created timestamp);"
                             f"INSERT INTO undo_log VALUES ('{xid}', 1, 0, now())")
        self.assert_stays_in_doubt(xid, "registered transaction", *CONFIRMED, SHORT_WAIT)

    @nightly
    def test_rule_6_audit_finds_the_marker_of_a_forced_rollback(self):
        first, second = self.start_services("postgres", "postgres")
        transaction = self.commit_only_in_first()
        self.lose_cluster(running=[second])
        self.assertEqual(self.resolve(db(second), *CONFIRMED)["rolled_back"], [transaction.xid])  # a false confirmation
        self.assertIn(transaction.xid, *self.resolve(*CONFIRMED, exit_code=INCOMPLETE)["conflicts"])
        self.finish("--all-resources")

        # Newer rows must not displace the marker.
        first.start()
        newer = Transaction(self.bank, "xa", account=1)
        newer.commit()
        newer.await_commit_in(first)
        report = self.bank.audit("--max-rows=1", "--grace-period=10ms", exit_codes=[FAILED])
        self.assertIn(("outcome_mismatch", transaction.xid), [(found["kind"], found["xid"]) for found in report["violations"]])

    @nightly
    def test_rule_6_audit_doubts_a_cluster_that_was_started_from_a_copy(self):
        [node], copy = self.cluster.nodes, self.bank.sandbox.directory() / "copy"
        node.process.kill()
        shutil.copytree(node.data, copy)
        node.process.start()
        self.cluster.leader()
        self.start_services("postgres", "postgres")

        node.process.kill()
        shutil.rmtree(node.data)
        copy.rename(node.data)
        node.process.start()
        self.cluster.leader()
        report = self.bank.audit(exit_codes=[INCOMPLETE])
        self.assertRegex("\n".join(report["not_checked"]), "2 finished branches whose history was lost")
