"""The rows of vow_xa, which tell the outcome of a branch that is no longer prepared."""
import functools
import re
import time

from conformance.branches import WITHOUT_RECOVERY, Branch, finish_manually, new_xid, xa_id
from conformance.fixture import ConformanceTest, for_each_sdk, nightly, on_each_database, on_postgres, with_fault
from conformance.health_test import resources_with
from conformance.proxy import Message, contains
from conformance.transfers import MESSAGES
from processes import wait_until

MAX_ROUND_TRIPS = {"postgres": 3, "mariadb": 3, "mysql": 5}
# The work itself, the monitor, and the search for deadlocks, which a busy machine triggers in every branch.
WORK_OR_POLLING = rb"(?i)INTO entry|select not .*read_only|lock_waits|processlist|wait_event"

OWN_BRANCH = xa_id("?" * 64)
RESET_SESSION = "DO 'reset the session'"
POSTGRES_ENDINGS = [["COMMIT"], ["ROLLBACK", "BEGIN"], ["COMMIT AND CHAIN"], ["RESET ALL"]]
MYSQL_ENDINGS = [[f"XA END {OWN_BRANCH}"], [f"XA END {OWN_BRANCH}", f"XA ROLLBACK {OWN_BRANCH}"],
                 [f"XA END {OWN_BRANCH}", f"XA COMMIT {OWN_BRANCH} ONE PHASE"], [RESET_SESSION]]


class MysqlPlaceholders:
    """A filter for what the work cannot express in SQL: the random name of its branch, and COM_RESET_CONNECTION."""

    def __init__(self):
        self._name = b""

    def __call__(self, _channel, _connection, data, _is_request):
        if start := contains(rb"XA START '(.{64})'", data):
            self._name = start[1]
        if data.endswith(RESET_SESSION.encode()):
            return b"\x01\x00\x00\x00\x1f"
        return data.replace(b"?" * 64, self._name) if self._name else data


class RoundTrips:
    """A filter that records the requests to the database. Those without a response in between are one round trip."""

    def __init__(self):
        self._all, self._unanswered = [], {}

    def __call__(self, channel, connection, data, is_request):
        if not is_request:
            self._unanswered.pop(connection, None)
        elif connection in self._unanswered:
            self._unanswered[connection] += data
        elif channel == "database":
            self._unanswered[connection] = bytearray(data)
            self._all.append(self._unanswered[connection])
        return data

    def of_branches(self):
        return [bytes(data) for data in self._all if not re.search(WORK_OR_POLLING, data)]


def on_each_xa_server(scenario):
    """Turns the method `scenario(self, bank, initiator, service)` into a test."""
    return lambda self: self.on_banks(functools.partial(scenario, self), self.sdk.xa_servers)


@for_each_sdk
class Markers(ConformanceTest):
    def populate(self, bank, database):
        bank.add(self.sdk, database, WITHOUT_RECOVERY)
        bank.add(self.sdk, database, WITHOUT_RECOVERY)

    def other_bank(self, service):
        """Returns a bank for programs that later tests must not inherit."""
        return self.new_bank(f".{service.database.server.name}.other")

    @on_each_xa_server
    def test_marker_shares_the_outcome_of_its_branch(self, bank, _, service):
        committed, rolled_back = (Branch(bank, service, account=account).prepare() for account in (0, 1))
        committed.commit()
        rolled_back.roll_back()
        bank.check()

        self.assertEqual(committed.marker("scope, deadline, nonce"), [committed.scope, committed.deadline, committed.nonce])
        self.assertNotIn(rolled_back.nonce, rolled_back.marker())

    @on_each_xa_server
    def test_probe_confirms_a_commit_whose_response_is_lost(self, bank, *programs):
        def probed_markers(program):
            return int(*program.database.query("SELECT count(*) FROM vow_xa WHERE nonce <> 0 AND probes > 0"))

        for victim in programs:
            before = probed_markers(victim)
            trap = victim.trap("after", MESSAGES["commit_prepared"], lambda: False)
            self.assert_outcome(with_fault(trap, bank.transfer("xa").run), "committed")
            bank.check()
            self.assertEqual(probed_markers(victim), before + 1)

    @on_each_xa_server
    def test_manual_rollback_is_not_confirmed_as_a_commit(self, bank, _, service):
        branch = Branch(bank, service).prepare()
        branch.finish_manually("ROLLBACK")
        branch.commit()

        branch.await_failed_commit("VOW-5223")
        self.assertEqual(branch.marker(), [0])
        branch.repair()

    @nightly
    @on_each_xa_server
    def test_marker_of_another_preparation_does_not_confirm_a_commit(self, bank, _, service):
        branch = Branch(bank, service).prepare()
        branch.finish_manually("ROLLBACK")
        service.database.query(f"INSERT INTO vow_xa VALUES ({branch.scope}, {branch.deadline}, '{branch.xid}', "
                               f"'{branch.branch}', {branch.nonce ^ 2**39}, 0)")
        branch.commit()

        branch.await_failed_commit("VOW-5223")
        branch.repair()

    @nightly
    @on_each_xa_server
    def test_manual_commit_is_not_confirmed_as_a_rollback(self, bank, _, service):
        branch = Branch(bank, service).prepare()
        branch.finish_manually("COMMIT")
        with_fault(service.trap("before", Message("coordinator", b"VOW-5222"), lambda: True), branch.roll_back)

        service.database.query(f"DELETE FROM entry WHERE transfer = '{branch.transfer.id}';"
                               f"DELETE FROM vow_xa WHERE xid = '{branch.xid}'")

    @nightly
    @on_each_xa_server
    def test_commit_is_not_confirmed_without_the_table(self, bank, _, service):
        branch = Branch(bank, service).prepare()
        branch.finish_manually("COMMIT")
        service.database.query("ALTER TABLE vow_xa RENAME TO dropped")
        branch.commit()

        branch.await_failed_commit("vow_xa")
        service.database.query("ALTER TABLE dropped RENAME TO vow_xa")

    @nightly
    @on_each_xa_server
    def test_process_on_a_wrong_database_does_not_confirm(self, bank, _, service):
        branch = Branch(bank, service).prepare()
        service.kill()
        wrong_server = "mysql" if service.database.server.name == "postgres" else "postgres"
        misconfigured = self.other_bank(service).add(self.sdk, wrong_server, WITHOUT_RECOVERY | {"BANK_NAME": service.name})
        branch.commit()

        # The cluster rejects the process's database. A command that arrives earlier fails with VOW-5170.
        wait_until("the status reports the database", lambda: service.name in resources_with(bank, "database_mismatch"))
        time.sleep(2)  # longer than the backoff of the delivery
        self.assertFalse(branch.info()["confirmed_ms"])

        misconfigured.kill()
        service.start()

    @on_each_xa_server
    def test_duplicate_request_to_another_process_commits_once(self, bank, _, service):
        second_process = self.other_bank(service).add(self.sdk, service.database, WITHOUT_RECOVERY)
        prepared, committed = Branch(bank, service), Branch(bank, service)
        for branch in (prepared, committed):
            del branch.work["xa"][0]  # Without the lock on an account, only the marker can stop the duplicate.
            branch.prepare()

        committed.commit()
        error = prepared.call(second_process)
        self.assertTrue(error and error.get("retryable"), error)
        prepared.commit()
        bank.check()

        error = committed.call(second_process)
        self.assertEqual(error and (error.get("code"), error.get("retryable")), ("VOW-5012", True), error)
        bank.check()

    @on_each_xa_server
    def test_work_that_leaves_its_branch_has_no_vote_or_marker(self, bank, _, service):
        is_postgres = service.database.server.name == "postgres"
        for ending in POSTGRES_ENDINGS if is_postgres else MYSQL_ENDINGS:
            service.network.filter = MysqlPlaceholders()
            branch = Branch(bank, service)
            branch.work["xa"][1:] = ending  # The work adds no entry, because no SDK can undo its commit.
            error = branch.call()
            branch.roll_back()

            # An SDK that sees the statement may reject it before it is sent.
            codes = ["VOW-5217" if is_postgres else "VOW-5238"] + ["VOW-5004"] * self.sdk.is_ambient
            self.assertIn(error and error.get("code"), codes, (ending, error))
            self.assertEqual(branch.marker(), [], ending)

        service.network.heal()
        self.assert_outcome(bank.transfer("xa").run(), "committed")

    def test_leftover_session_settings_do_no_harm(self):
        """standby_test.py shows that a branch overrides synchronous_commit."""
        def scenario(database):
            bank = self.new_bank(f".{database}")
            program = bank.add(self.sdk, database, WITHOUT_RECOVERY)
            if database == "postgres":
                first, last = ["SET search_path = public"], ["SET search_path = ''", "SET synchronous_commit = off"]
            else:
                first, last = [f"USE {program.name}"], ["USE information_schema", "SET sql_select_limit = 0"]

            # The second round gets the connections of the first.
            for mode in program.modes * 2:
                branch = Branch(bank, program, mode)
                for statements in [branch.work["xa"]] if mode == "xa" else branch.work["tcc"].values():
                    statements[:] = first + statements + last
                branch.prepare().commit()
                branch.await_confirmation()
            self.assert_outcome(program.post("/fenced", name="a", token="1", sql=last), "committed")
            bank.check()

        self.in_parallel(scenario, ["postgres", "mysql", "mariadb"])

    @nightly
    @on_each_xa_server
    def test_recovery_does_not_probe_the_branch_of_another_resource(self, bank, _, service):
        program = self.other_bank(service).add(self.sdk, service.database.server.name)
        database, name = program.database, f"vow.{new_xid(bank.cluster, 1)}.other.00000001"
        work = "INSERT INTO entry VALUES ('other', 'update', '')"

        def overtake_recovery():
            finish_manually(database, "ROLLBACK", name)
            return True

        trap = program.trap("before", MESSAGES["rollback_prepared"], overtake_recovery)
        if database.server.name == "postgres":
            database.query(f"BEGIN; {work}; PREPARE TRANSACTION '{name}'")
        else:
            database.query(f"XA START {xa_id(name)}; {work}; XA END {xa_id(name)}; XA PREPARE {xa_id(name)}")
        trap.wait()

        program.trap("after", MESSAGES["reconcile"], lambda: True).wait()
        self.assertEqual(database.query("SELECT xid FROM vow_xa"), [])

    def assert_commit_completes_only_below_the_bound(self, database, branch, table, code):
        """Commits a branch whose row has expired, as a coordinator does that was restored from an old backup."""
        database.query(f"DELETE FROM {table} WHERE xid = '{branch.xid}'; DELETE FROM vow_expiry;"
                       f"INSERT INTO vow_expiry VALUES ({branch.scope}, {branch.deadline}),"
                       f"({branch.scope ^ 1}, {branch.deadline + 1})")
        branch.commit()
        branch.await_failed_commit(code)

        database.query("UPDATE vow_expiry SET deadline = deadline + 1")
        branch.await_confirmation()
        database.query("DELETE FROM vow_expiry")

    @on_each_xa_server
    def test_repeated_commit_below_the_expiry_bound_is_completed(self, bank, _, service):
        branch = Branch(bank, service).prepare()
        branch.finish_manually("COMMIT")
        self.assert_commit_completes_only_below_the_bound(service.database, branch, "vow_xa", "VOW-5223")

        # Without the bound, an audit would miss the marker.
        service.database.query(f"UPDATE vow_xa SET nonce = {branch.nonce} WHERE xid = '{branch.xid}'")

    @on_each_database
    def test_repeated_confirm_below_the_expiry_bound_is_completed(self, bank, _, service):
        branch = Branch(bank, service, "tcc").prepare()
        service.database.query(";".join(branch.work["tcc"]["confirm"]))
        self.assert_commit_completes_only_below_the_bound(service.database, branch, "vow_branch", "VOW-5016")

        # Without the bound, an audit would miss the row.
        service.database.query(f"INSERT INTO vow_branch VALUES ('{branch.xid}', '{branch.branch}', {branch.nonce}, 'tcc', "
                               f"'transfer', 'committed', NULL, {branch.deadline}, {branch.deadline})")

    @on_each_xa_server
    def test_round_trips_of_a_branch(self, bank, *programs):
        def measure(program):
            transfer = bank.transfer("xa")
            work = transfer.work()
            del work["xa"][0], work["call"]["work"]["xa"][0]  # A driver may send a repeated update without its text.

            recorder = program.network.filter = RoundTrips()
            self.assert_outcome(transfer.run(work), "committed")
            program.network.heal()
            return recorder.of_branches()

        for program in programs:
            # A single transfer may also open a connection.
            requests = min((measure(program) for _ in range(5)), key=len)
            self.assertTrue(contains(MESSAGES["commit_prepared"].request, b"".join(requests)), requests)
            self.assertLessEqual(len(requests), MAX_ROUND_TRIPS[program.database.server.name], requests)

    @on_postgres
    def test_initiator_without_a_branch_waits_in_its_first_commit_request(self, bank, initiator, service):
        def count_commit_requests():
            requests = []

            def record(channel, _connection, data, is_request):
                if is_request and channel == "coordinator" and contains(MESSAGES["commit"].request, data):
                    requests.append(data)
                return data

            branch = Branch(bank, service)
            initiator.network.filter = record
            response = branch.transfer.run({"call": service.call(branch.work)}, initiator=initiator)
            initiator.network.heal()

            self.assert_outcome(response, "committed")
            self.assertTrue(branch.transfer.is_committed({service.name: service.database.effects()}))
            return len(requests)

        # A busy machine can take longer than the first wait.
        self.assertIn(1, (count_commit_requests() for _ in range(20)))
