"""What `vow status` and `vow audit` report about a database that fails or has lost work."""
import json
import time
from concurrent.futures import wait

from conformance.branches import Branch
from conformance.fixture import QUICK, ConformanceTest, background, nightly
from conformance.pairs import borrowed_pair
from conformance.program import Database
from conformance.sdks import DATABASES, SDKS
from conformance.transfers import MESSAGES
from processes import wait_until

SERVERS = ("postgres", "mysql")
# Less than MAX_IDLE_TIME, after which an SDK stops reporting a failure even without a success.
FINDING_TIMEOUT = 20
WRITE_ERROR_DELAY = 5
MAX_IDLE_TIME = 30


def findings(bank):
    """Returns the findings of `vow status` that concern a resource."""
    status = json.loads(bank.cluster.vow("status", "--output=json", exit_codes=(0, 1, 2)))
    return [finding for finding in status["findings"] if finding.get("resource")]


def resources_with(bank, kind):
    """Returns the resources that have a finding of the kind."""
    return {finding["resource"] for finding in findings(bank) if finding["kind"] == kind}


def await_findings(bank, kind):
    """Returns a finding of the kind for each program."""
    def find():
        current = findings(bank)
        found = {finding["resource"]: finding for finding in current if finding["kind"] == kind}
        if missing := [program.sdk.name for program in bank.programs if program.name not in found]:
            raise OSError(f"none for {missing} in {current}")
        return [found[program.name] for program in bank.programs]

    return wait_until(f"each resource has the finding {kind}", find, FINDING_TIMEOUT, interval=0.3)


def await_no_findings(bank):
    def is_clear():
        if current := findings(bank):
            raise OSError(current)
        return True

    wait_until("the findings have cleared", is_clear, FINDING_TIMEOUT, interval=0.3)


def await_scans(bank):
    """Waits until each program has reported a scan that began after this call."""
    for _ in range(2):
        for trap in [program.trap("after", MESSAGES["reconcile"], lambda: True) for program in bank.programs]:
            trap.wait()


def committed_branches(programs):
    """Returns the xid and the branch of each marker and committed barrier row."""
    sql = "SELECT xid, branch FROM vow_xa; SELECT xid, branch FROM vow_branch WHERE state = 'committed'"
    values = [value for program in programs for value in program.database.query(sql)]
    return set(zip(values[::2], values[1::2]))


class AllLanguages(ConformanceTest):
    """The scenarios mostly wait, so each runs one program of every SDK at the same time.

    Each has its own cluster, because findings outlast a test and `vow status` limits their number.
    """

    def on_pairs(self, scenario, databases=SERVERS, **options):
        """Runs `scenario(bank, pair)`."""
        def run(name):
            bank = self.private_bank(name)
            with borrowed_pair(name, bank) as pair:
                for sdk in SDKS:
                    bank.add(sdk, Database(pair), **options)
                scenario(bank, pair)

        self.in_parallel(run, ["postgres"] if QUICK else databases)

    def on_databases(self, scenario, databases=DATABASES):
        """Runs `scenario(bank)` once the leader knows the table IDs."""
        def run(name):
            bank = self.private_bank(name)
            for sdk in SDKS:
                bank.add(sdk, name)
            self.assert_healthy(bank)
            scenario(bank)

        self.in_parallel(run, databases)

    def assert_healthy(self, bank):
        await_scans(bank)
        self.assertEqual(findings(bank), [])

    def assert_stays_healthy(self, bank):
        reportable = time.monotonic() + WRITE_ERROR_DELAY
        while time.monotonic() < reportable:
            self.assert_healthy(bank)
        self.assert_healthy(bank)

    def fail_branches(self, bank, count, *statements):
        """Runs `count` xa branches in each program, which must fail."""
        for program in bank.programs * count:
            branch = Branch(bank, program)
            branch.work["xa"] += statements
            self.assertIsNotNone(branch.call())
            branch.roll_back()

    def assert_table_changed(self, bank):
        for finding in await_findings(bank, "database_mismatch"):
            self.assertIn("dropped or emptied", finding["message"])

    def assert_commit_clears_findings(self, bank, mode):
        self.assert_outcome(bank.transfer(mode).run(attempts=12), "committed")
        await_no_findings(bank)
        bank.check()

    def run_missing_standby(self, mode, error):
        def scenario(bank, pair):
            pair.stop_standby()
            branches = [Branch(bank, program, mode) for program in bank.programs]
            calls = [background.submit(branch.call) for branch in branches]
            if mode == "tcc":  # After the timeouts, nothing is in flight.
                wait(calls)
            for finding in await_findings(bank, "database_failing"):
                self.assertRegex(finding["error"], error)

            pair.start_standby()
            wait(calls)
            for branch in branches:
                branch.roll_back()
            self.assert_commit_clears_findings(bank, mode)

        self.on_pairs(scenario)

    def test_prepare_that_waits_for_a_missing_standby_is_a_finding(self):
        self.run_missing_standby("xa", "^commits have not returned for 5 s; check the server and its synchronous standby$")

    @nightly
    def test_try_that_times_out_without_a_standby_is_a_finding(self):
        self.run_missing_standby("tcc", "^(?!commits have not returned).")  # Each SDK words its timeout differently.

    @nightly
    def test_finding_lasts_while_work_waits_for_the_locks_of_a_hanging_commit(self):
        def scenario(bank, pair):
            def fail_tries():
                tries = [Branch(bank, program, "tcc") for program in bank.programs]
                branches.extend(tries)
                self.assertNotIn(None, list(background.map(Branch.call, tries)))

            branches = []
            pair.stop_standby()
            fail_tries()

            # These tries time out on the account's lock, and so never attempt a commit.
            expired = time.monotonic() + MAX_IDLE_TIME
            while time.monotonic() < expired:
                fail_tries()
            await_scans(bank)
            await_findings(bank, "database_failing")

            pair.start_standby()
            for branch in branches:
                branch.roll_back()
            self.assert_commit_clears_findings(bank, "tcc")

        self.on_pairs(scenario, ["postgres"])

    @nightly
    def test_database_that_accepts_no_new_connections_is_a_finding(self):
        def scenario(bank):
            def allow_connections(value):
                for program in bank.programs:
                    program.database.server.query("postgres", f"ALTER DATABASE {program.name} ALLOW_CONNECTIONS {value}")

            # The first branch ends the work connection, if there is one. The scans keep theirs.
            allow_connections(False)
            self.fail_branches(bank, 4, "SELECT pg_terminate_backend(pg_backend_pid())")
            for finding in await_findings(bank, "database_failing"):
                self.assertIn("not currently accepting connections", finding["error"])

            allow_connections(True)
            self.assert_commit_clears_findings(bank, "xa")

        self.on_databases(scenario, ["postgres"])

    @nightly
    def test_deferred_constraint_is_no_finding(self):
        def scenario(bank):
            for program in bank.programs:
                program.database.query("CREATE TABLE seat (id int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
            self.fail_branches(bank, 3, "INSERT INTO seat VALUES (1), (1)")
            self.assert_stays_healthy(bank)

        self.on_databases(scenario, ["postgres"])

    @nightly
    def test_third_failed_prepare_is_a_finding(self):
        def scenario(bank):
            # In PostgreSQL, a violated check has the SQLSTATE of an application's error. An unknown setting does not.
            checks = {"postgres": "current_setting('unwritable') = ''", "mysql": "nonce = 0"}
            for program in bank.programs:
                check = checks[program.database.server.name]
                program.database.query(f"ALTER TABLE vow_xa ADD CONSTRAINT unwritable CHECK ({check})")
            self.fail_branches(bank, 2)
            self.assert_stays_healthy(bank)

            self.fail_branches(bank, 1)
            for finding in await_findings(bank, "database_failing"):
                self.assertIn("unwritable", finding["error"])

            for program in bank.programs:
                program.database.query("ALTER TABLE vow_xa DROP CONSTRAINT unwritable")
            self.assert_commit_clears_findings(bank, "xa")

        self.on_databases(scenario, SERVERS)

    def run_late_promotion(self, failover):
        def scenario(bank, pair):
            self.assert_commit_clears_findings(bank, "xa")

            pair.fail_primary(failover)
            await_findings(bank, "recovery_failing")

            # Only a scan of the new primary clears the finding, and it must find the same table ID.
            pair.promote()
            self.assert_commit_clears_findings(bank, "xa")

        # A proxy would acknowledge the packets for a silent host.
        self.on_pairs(scenario, is_proxied=False)

    @nightly
    def test_silent_primary_is_a_finding_until_the_promotion(self):
        self.run_late_promotion("silent")

    @nightly
    def test_read_only_primary_is_a_finding_until_the_promotion(self):
        self.run_late_promotion("read_only")

    def test_table_that_is_dropped_under_a_service_is_a_finding(self):
        def scenario(bank):
            for program in bank.programs:
                program.database.query("DROP TABLE vow_branch")
            self.assert_table_changed(bank)

        self.on_databases(scenario)

    @nightly
    def test_emptied_table_is_a_finding(self):
        def scenario(bank):
            for program in bank.programs:
                program.database.query("DELETE FROM vow_branch")
            self.assert_table_changed(bank)

        self.on_databases(scenario)

    def test_restart_is_a_finding_only_if_the_table_was_dropped(self):
        def scenario(bank):
            for program in bank.programs:
                program.kill()
                program.start()
            self.assert_healthy(bank)

            for program in bank.programs:
                program.kill()
                program.database.query("DROP TABLE vow_branch")
                program.start()
            self.assert_table_changed(bank)

        self.on_databases(scenario, ["sqlite"] if QUICK else DATABASES)

    @nightly
    def test_second_process_is_a_finding_only_on_another_database(self):
        def scenario(bank):
            firsts = list(bank.programs)
            for first, other_sdk in zip(firsts, SDKS[1:] + SDKS[:1]):
                bank.add(other_sdk, first.database)
            self.assert_healthy(bank)

            for first in firsts:
                bank.add(first.sdk, first.database.server.name, {"BANK_NAME": first.name})
            bank.programs = firsts
            self.assert_table_changed(bank)

        self.on_databases(scenario)

    @nightly
    def test_audit_names_the_work_that_an_asynchronous_failover_loses(self):
        def scenario(bank, pair):
            def commit_in_each_mode():
                for service in services:
                    for mode in ("xa", "tcc"):
                        self.assert_outcome(bank.transfer(["tcc", mode], [peer, service]).run(), "committed")
                    saga = bank.transfer("saga", [peer, service])
                    self.assertEqual(saga.wait(peer, saga.start(peer, saga.definition())).get("state"), "completed")
                bank.check()

            services = list(bank.programs)
            peer = bank.add(SDKS[0], "sqlite")
            commit_in_each_mode()
            stale = pair.stale_standby()
            commit_in_each_mode()

            confirmed = committed_branches(services)
            pair.fail_over_to(stale)
            lost = confirmed - committed_branches(services)
            self.assertEqual(len(lost), 3 * len(services))

            violations = bank.audit(exit_codes=[1])["violations"]
            reported = [(found["kind"], found["xid"], found["branch"]) for found in violations]
            self.assertCountEqual(reported, [("lost_branch", xid, branch) for xid, branch in lost])

        self.on_pairs(scenario)
