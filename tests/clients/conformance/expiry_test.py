"""The expiry of rows in vow_branch and vow_xa, which may be the only evidence of a commit after a restore."""
import re
import time

from conformance.branches import WITHOUT_RECOVERY, base32, new_xid, post, scope
from conformance.fixture import SHORT_TIMEOUT_MS, ConformanceTest, for_each_sdk, nightly, servers, with_fault
from conformance.program import Database
from conformance.sdks import DATABASES
from conformance.transfers import MESSAGES
from processes import wait_until
from servers import VOW, Cluster, Sandbox, output_of

RUNNING_SAGA = 253402300800000
HOUR_MS = 3_600_000
PAST_MS = 1_500_000_000_000
FUTURE_MS = 4_000_000_000_000
MAX_TERM = 2**28 - 1
MANY = 11_000  # more rows than one scan examines


def xid(cluster_id, term=1, begin_ms=1, rest=0):
    return base32(((cluster_id << 28 | term) << 42 | begin_ms) << 98 | rest, 40)


def old_xid(cluster):
    """Returns an xid from the cluster's history whose deadline has passed."""
    value = int(new_xid(cluster, 1), 32)
    return xid(value >> 168, term=value >> 140 & MAX_TERM, rest=value % 2**98)


class Rows:
    """Rows whose xids differ from `like` in the last five digits. By default, they are committed and have expired."""

    def __init__(self, database, like, count=1, kind="tcc", created_at=1, deadline=1, state="committed"):
        self._insert(database, "vow_branch", like, count,
                     f"{{xid}}, '-b', 1, '{kind}', 'a', '{state}', NULL, {created_at}, {deadline}")

    def _insert(self, database, table, like, count, values):
        self._database, prefix = database, like[:35]
        self._rows = f"{table} WHERE xid LIKE '{prefix}%'"
        text = "'{}' || n" if database.server.name in ("postgres", "sqlite") else "concat('{}', n)"
        digits = " UNION ALL ".join(f"SELECT {digit}" for digit in range(11))
        database.query(f"INSERT INTO {table} WITH d(i) AS ({digits}), numbers(n) AS ("
                       "SELECT 10000 + a.i * 1331 + b.i * 121 + c.i * 11 + d.i FROM d a, d b, d c, d) "
                       f"SELECT {values.format(xid=text.format(prefix))} FROM numbers WHERE n < {10_000 + count}")

    def count(self, condition="1 = 1"):
        return int(*self._database.query(f"SELECT count(*) FROM {self._rows} AND {condition}"))

    def await_deletion(self):
        wait_until("the expired rows are deleted", lambda: self.count() == 0, interval=0.2)


class MarkerRows(Rows):
    """The same in vow_xa, by default of the database's own resource."""

    def __init__(self, database, like, count=1, deadline=1, resource=None):
        key = scope(int(like, 32) >> 168, resource or database.name)
        self._insert(database, "vow_xa", like, count, f"{key}, {deadline}, {{xid}}, 'b', 1, 0")


def expiry_bound(database, cluster_id):
    return int(*database.query(f"SELECT deadline FROM vow_expiry WHERE scope = {scope(cluster_id, database.name)}"))


def hold_back_expiry(program, finished_before):
    """Changes the responses to scans, because a real commit would have to stay unfinished for an hour."""
    def rewrite(channel, _connection, data, is_request):
        if channel != "coordinator" or is_request:
            return data
        data = re.sub(rb'("finished_before": ?)\d{13}', lambda field: b"%s%d" % (field[1], finished_before), data)
        return re.sub(rb"(?s)(reconcile.*?\x02\x00\x02\x00\x0a\x00\x03).{8}",
                      lambda field: field[1] + finished_before.to_bytes(8, "big"), data)

    program.network.filter = rewrite
    program.trap("after", MESSAGES["reconcile"], lambda: True).wait()


def await_whole_scan(database, cluster_id):
    """Lets rows of this cluster expire three times, which takes at least one whole scan."""
    for _ in range(3):
        Rows(database, xid(cluster_id, begin_ms=9)).await_deletion()


@for_each_sdk
class Expiry(ConformanceTest):
    def setUp(self):
        """Commits a transfer if the cluster is new, because `finished_before` is 0 until its log has a timestamp."""
        def finished_before():
            return post(servers().cluster, "/v1/reconcile", resource="unused", process="test", page=0)["finished_before"]

        if finished_before():
            return
        bank = self.new_bank(".first-commit")
        bank.add(self.sdk, "sqlite")
        self.assert_outcome(bank.transfer("tcc").run(), "committed")
        wait_until("rows may expire", finished_before)

    def kinds_of_rows(self, database):
        return [Rows, MarkerRows] if database.server.name in self.sdk.xa_servers else [Rows]

    def on_new_databases(self, scenario, databases=DATABASES):
        """Runs `scenario(bank, database, cluster_id)` with one program on each database."""
        def run(name):
            bank = self.new_bank(f".{name}")
            scenario(bank, bank.add(self.sdk, name).database, bank.cluster.get("/v1/cluster")["cluster_id"])

        self.in_parallel(run, databases)

    def test_only_the_expired_markers_of_the_own_scope_are_deleted(self):
        def scenario(_, database, own):
            now_ms = int(time.time() * 1000)
            staying = [MarkerRows(database, xid(own ^ 1)), MarkerRows(database, xid(own), resource="other"),
                       MarkerRows(database, xid(own, begin_ms=2), deadline=now_ms - HOUR_MS // 2)]
            MarkerRows(database, xid(own, begin_ms=3), 2500, deadline=now_ms - HOUR_MS).await_deletion()

            self.assertEqual([rows.count() for rows in staying], [1, 1, 1])
            self.assertIn(expiry_bound(database, own) + HOUR_MS, range(now_ms + 1, int(time.time() * 1000)))

        self.on_new_databases(scenario, self.sdk.xa_servers)

    def test_retention_is_configurable(self):
        def scenario(name):
            bank = self.new_bank(f".{name}")
            database = bank.add(self.sdk, name, {"BANK_RETENTION_MS": str(HOUR_MS // 2)}).database
            own, now_ms = bank.cluster.get("/v1/cluster")["cluster_id"], int(time.time() * 1000)

            for kind in self.kinds_of_rows(database):
                staying = kind(database, xid(own), deadline=now_ms - HOUR_MS // 4)
                kind(database, xid(own, begin_ms=2), deadline=now_ms - HOUR_MS * 3 // 4).await_deletion()
                self.assertEqual(staying.count(), 1)

        self.in_parallel(scenario, ("postgres", "sqlite"))

    def test_rows_stay_from_finished_before_on(self):
        def scenario(bank, database, own):
            [program] = bank.programs
            kinds = self.kinds_of_rows(database)
            hold_back_expiry(program, PAST_MS)
            held = [kind(database, xid(own), deadline=PAST_MS) for kind in kinds]
            for kind in kinds:
                kind(database, xid(own, begin_ms=2), deadline=PAST_MS - 1).await_deletion()
                self.assertEqual(expiry_bound(database, own), PAST_MS)

            # A restored coordinator can respond with an earlier time, which must not lower the bound.
            hold_back_expiry(program, PAST_MS - HOUR_MS)
            Rows(database, xid(own, begin_ms=3)).await_deletion()
            self.assertEqual(expiry_bound(database, own), PAST_MS)
            self.assertEqual([rows.count() for rows in held], [1] * len(kinds))

            program.network.heal()
            for rows in held:
                rows.await_deletion()

        self.on_new_databases(scenario)

    @nightly
    def test_rows_stay_while_the_bound_cannot_be_stored(self):
        def scenario(bank, database, own):
            database.query("ALTER TABLE vow_expiry ADD CONSTRAINT unwritable CHECK (deadline < 0)")
            expired = [kind(database, xid(own)) for kind in self.kinds_of_rows(database)]
            for _ in range(4):  # A scan that fails makes two calls.
                bank.programs[0].trap("after", MESSAGES["reconcile"], lambda: True).wait()
            self.assertEqual([rows.count() for rows in expired], [1] * len(expired))

            database.query("ALTER TABLE vow_expiry DROP CONSTRAINT unwritable")
            for rows in expired:
                rows.await_deletion()

        self.on_new_databases(scenario, ["postgres", "mysql", "mariadb"])

    @nightly
    def test_backlog_of_markers_expires_without_waiting_for_the_recovery_interval(self):
        def scenario(bank, database, own):
            bank.programs.pop().kill()
            backlog = [MarkerRows(database, xid(own, begin_ms=begin_ms), MANY) for begin_ms in range(8)]
            bank.add(self.sdk, database, WITHOUT_RECOVERY)
            for rows in backlog:
                rows.await_deletion()

        self.on_new_databases(scenario, self.sdk.xa_servers)

    def test_rows_of_other_clusters_stay(self):
        def scenario(_, database, own):
            # Four clusters share the first six digits of their xids.
            foreign = [Rows(database, xid(own ^ bits)) for bits in (1, 2, 3)]
            foreign += [Rows(database, xid(own - 1, MAX_TERM)), Rows(database, xid(own + 1, 0))]
            for rows in [Rows(database, xid(cluster_id, term)) for cluster_id in (own, 0) for term in (0, MAX_TERM)]:
                rows.await_deletion()
            await_whole_scan(database, own)
            self.assertEqual([rows.count() for rows in foreign], [1] * 5)

        self.on_new_databases(scenario)

    def test_foreign_row_stays_if_a_collation_sorts_it_among_the_expiring_rows(self):
        database = self.new_bank().add(self.sdk, "postgres").database
        database.query("CREATE COLLATION by_number (provider = icu, locale = 'en-u-kn-true');"
                       "ALTER TABLE vow_branch ALTER xid TYPE text COLLATE by_number")
        foreign = Rows(database, xid(int("1a0000", 32) << 2))  # sorts between 0 and 0000007v
        Rows(database, xid(0, term=int("a0000", 32))).await_deletion()
        self.assertEqual(foreign.count(), 1)

    def test_own_row_expires_whatever_the_collation_of_the_database(self):
        by_number = "TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'en-u-kn-true'"
        database = Database(servers().database("postgres"), by_number)
        self.new_bank().add(self.sdk, database)
        Rows(database, xid(0, term=int("99999", 32))).await_deletion()  # sorts after 0000003v by number

    @nightly
    def test_backlog_expires_without_waiting_for_the_recovery_interval(self):
        def scenario(bank, database, own):
            for cluster_id in (0, own):
                bank.programs.pop().process.kill()
                # The start of a program causes fewer scans than these rows need.
                backlog = [Rows(database, xid(cluster_id, begin_ms=begin_ms), MANY) for begin_ms in range(4)]
                bank.add(self.sdk, database, WITHOUT_RECOVERY)
                for rows in backlog:
                    rows.await_deletion()

        self.on_new_databases(scenario)

    def test_rows_that_stay_do_not_starve_the_expiry(self):
        def scenario(_, database, own):
            staying = [Rows(database, xid(1), MANY), Rows(database, xid(own), MANY, deadline=FUTURE_MS),
                       Rows(database, xid(own, begin_ms=2), created_at=FUTURE_MS),
                       Rows(database, xid(own, begin_ms=FUTURE_MS), 600, deadline=FUTURE_MS)]
            for rows in [Rows(database, xid(own, begin_ms=3), 600), Rows(database, xid(own, term=2), 600)]:
                rows.await_deletion()
            self.assertEqual([rows.count() for rows in staying], [MANY, MANY, 1, 600])

        self.on_new_databases(scenario)

    def test_open_rows_of_a_lost_cluster_do_not_starve_recovery(self):
        def scenario(bank, initiator, _):
            database, own = initiator.database, bank.cluster.get("/v1/cluster")["cluster_id"]
            lost = Rows(database, xid(own ^ 1), MANY, state="prepared")
            transfer = bank.transfer("tcc")
            trap = initiator.trap("after", MESSAGES["try_commit"], initiator.kill)
            with_fault(trap, lambda: transfer.run(timeout_ms=SHORT_TIMEOUT_MS), initiator)
            cancelled = "SELECT xid FROM vow_branch WHERE state = 'cancelled'"
            wait_until("recovery cancels the try", lambda: database.query(cancelled), interval=0.2)
            self.assertEqual(lost.count("state = 'prepared'"), MANY)
            database.query("DELETE FROM vow_branch WHERE created_at = 1")
            self.assertEqual(bank.check()[transfer], "rolled_back")

        self.on_banks(scenario, ["postgres"])

    def test_only_their_cluster_releases_steps(self):
        def scenario(bank, database, own):
            # The own cluster has no history of the second row, as after a restore.
            foreign, lost, finished = (Rows(database, like, 2, "step", deadline=RUNNING_SAGA)
                                       for like in (xid(own ^ 1), xid(own, term=0), old_xid(bank.cluster)))
            is_released = f"deadline < {RUNNING_SAGA} AND created_at > 1"
            wait_until("the retention period starts", lambda: finished.count(is_released) == 2, interval=0.2)
            await_whole_scan(database, own)
            self.assertEqual([rows.count(f"deadline = {RUNNING_SAGA}") for rows in (foreign, lost)], [2, 2])
            self.assertEqual(finished.count(), 2)

        self.on_new_databases(scenario)

    def test_rows_stay_until_a_restored_cluster_leaves_recovery_mode(self):
        sandbox = self.enterContext(Sandbox(f"restore.{self.sdk.name}"))
        cluster = Cluster(sandbox, 1)
        [node], before_restore, backup = cluster.nodes, old_xid(cluster), sandbox.directory() / "backup"
        node.process.kill()
        node.data.rename(backup)
        output_of(VOW, "backup", "restore", f"--from={backup}", "--reason=test", *node.flags)
        node.process.start()
        cluster.leader()
        evidence = {}  # by database
        resources = []

        def in_recovery_mode(name):
            bank = self.new_bank(f".{name}", cluster)
            first, second = bank.add(self.sdk, name), bank.add(self.sdk, name)
            kept = [kind(first.database, before_restore) for kind in self.kinds_of_rows(first.database)]
            evidence[first.database] = kept
            resources.extend(f"--db={program.name}={program.database.recovery_url}" for program in (first, second))
            self.assert_outcome(bank.transfer(first.modes[0], [first, second]).run(), "committed")
            await_whole_scan(first.database, 0)
            self.assertEqual([rows.count() for rows in kept], [1] * len(kept))

        self.in_parallel(in_recovery_mode)
        cluster.vow("recover", "finish", "--holders-stopped", "--all-resources", "--reason=test", *resources)
        for kept in evidence.values():
            for rows in kept:
                rows.await_deletion()
