"""Tools that read the binary log are reported, whereas replicas and pt-online-schema-change are not."""
import itertools
import re
import socket
import struct
import threading
from concurrent.futures import ThreadPoolExecutor

from agent import Agent
from agents.fixture import AgentTest, create_tables, doctor, documented_grants, new_user, shared
from conformance.fixture import nightly
from conformance.program import ACCOUNTS, BALANCE, Database
from processes import ROOT, wait_until
from replication import MariadbMember, MysqlMember
from servers import DUMPER, Mariadb, Mysql

WORKING_TABLES, UNKNOWN_READERS = "VOW-5147", "VOW-5148"


def guard_tables(database):
    return doctor(database.server.url(database.name), WORKING_TABLES, "--fix", "--guard-tables")


def documented_url(database):
    """Creates a user with the documented privileges of an agent, and returns its name and URL."""
    create_tables(database)
    user, url = new_user(database)
    database.query("".join(documented_grants(database.server, user)))
    return user, url


def grant_view_of_readers(database, user):
    """Grants the privileges that the guide lists for detecting readers."""
    page = (ROOT / "docs/operate/databases.md").read_text()
    on_mysql, on_mariadb = re.findall(r"```sql\n(.*?)```", page, re.DOTALL)
    statements = on_mysql if database.server.name == "mysql" else on_mariadb
    database.query(statements.replace("TO agent;", f"TO {user};"))


def stream_binary_log(server, user):
    """Returns a connection that registers as a replica and requests the log, as gh-ost and Canal do."""
    def send(payload, sequence=0):
        connection.sendall(len(payload).to_bytes(3, "little") + bytes([sequence]) + payload)

    def receive():
        size = int.from_bytes(connection.recv(4, socket.MSG_WAITALL)[:3], "little")
        packet = connection.recv(size, socket.MSG_WAITALL)
        assert packet[0] != 0xff, packet

    connection = socket.create_connection(("127.0.0.1", server.port))
    receive()
    capabilities, utf8mb4, server_id = 0x88200, 45, 99  # protocol 4.1, with an authentication plugin
    send(struct.pack("<IIB23x", capabilities, 1 << 24, utf8mb4) + user.encode() + b"\0\0caching_sha2_password\0", 1)
    receive()

    for command in (b"\x03SET @source_binlog_checksum = 'NONE'",
                    b"\x15" + struct.pack("<I13x", server_id),  # COM_REGISTER_SLAVE
                    b"\x12" + struct.pack("<IHI", 4, 0, server_id)):  # COM_BINLOG_DUMP
        send(command)
        receive()
    return connection


class BinlogTest(AgentTest):
    def wait_for_findings(self, kind, *databases):
        """Waits until exactly these databases have the finding, and returns the findings."""
        def matches():
            found[:] = [finding for finding in self.findings() if finding["kind"] == kind]
            return {finding["resource"] for finding in found} == {database.name for database in databases}

        found = []
        wait_until(f"{len(databases)} databases have the finding {kind}", matches, interval=0.3)
        return found

    def assert_metric(self, metric, database, value):
        line = f'{metric}{{resource="{database.name}"}} {value}'
        wait_until(f"the metrics have {line}", lambda: line in self.cluster.leader().metrics().splitlines())


class WorkingTables(BinlogTest):
    def test_doctor_recognizes_the_tables_of_each_tool(self):
        for server_type in (Mysql, Mariadb):
            database, other = Database(shared(server_type)), Database(shared(server_type))
            other.query("CREATE TABLE _account_gho (id int)")
            for table in ("_account_new", "_account_old", "_account_del", "account_gho", "_accountgho"):
                database.query(f"CREATE TABLE {table} (id int)")
            self.assertIn("no guard views", doctor(database.url, WORKING_TABLES)["message"])

            for table in ("_account_gho", "_account_ghc", "_account_chkpnt", "_spirit_checkpoint"):
                database.query(f"CREATE TABLE {table} (id int)")
                check = doctor(database.url, WORKING_TABLES, exit_codes=(1,))
                self.assertRegex(check["message"], f": {table}$")
                self.assertRegex(check["remedy"], "do not cut over.*pt-online-schema-change")
                database.query(f"DROP TABLE {table}")

            for number in range(7):
                database.query(f"CREATE TABLE _{number}_gho (id int)")
            self.assertRegex(doctor(database.url, WORKING_TABLES, exit_codes=(1,))["message"], "_3_gho and 3 more$")

    def test_status_is_critical_until_acknowledged_and_branches_finish(self):
        early, late = databases = Database(shared(Mysql)), Database(shared(Mariadb))
        urls = {database.name: documented_url(database)[1] for database in databases}
        early.query("CREATE TABLE _account_gho (id int)")
        agent = Agent(self.sandbox, self.cluster, urls)
        agent.wait_until_serving()
        self.wait_for_findings("unsafe_schema_change", early)

        late.query("CREATE TABLE _account_gho (id int)")
        for finding in self.wait_for_findings("unsafe_schema_change", early, late):
            self.assertTrue(finding["critical"])
            self.assertIn("_account_gho", finding["message"])
            self.assertRegex(finding["remedy"], "Do not cut over.*pt-online-schema-change")
        for database in databases:
            self.assert_metric("vow_unsafe_schema_change", database, 1)
            self.wait_for_log(agent, database.name, WORKING_TABLES, "_account_gho")
            self.assert_commits(database)
        self.assertEqual(agent.errors(), "")

        def acknowledge(database):
            self.cluster.vow("database", "acknowledge", database.name, "--reason=checked")

        with self.assertRaisesRegex(OSError, "still has the working tables _account_gho"):
            acknowledge(early)

        # A cut-over removes the table too.
        for database in databases:
            database.query("DROP TABLE _account_gho")
        wait_until("both findings name the former table", lambda: 2 == sum(
            bool(re.search("has had .*_account_gho", finding["message"])) for finding in self.findings()), interval=0.3)
        self.assert_metric("vow_unsafe_schema_change", early, 1)

        acknowledge(early)
        self.wait_for_findings("unsafe_schema_change", late)
        acknowledge(late)
        self.wait_for_findings("unsafe_schema_change")
        self.assert_metric("vow_unsafe_schema_change", early, 0)

    def test_user_that_cannot_see_the_tables_is_told_so(self):
        for server_type in (Mysql, Mariadb):
            database = Database(shared(server_type))
            user, url = documented_url(database)
            database.query(f"CREATE TABLE _account_gho (id int); REVOKE REFERENCES ON * FROM {user}")

            check = doctor(url, WORKING_TABLES)
            self.assertEqual(check["result"], "info")
            self.assertIn("GRANT REFERENCES", check["remedy"])

            agent = Agent(self.sandbox, self.cluster, {database.name: url})
            agent.wait_until_serving()
            self.wait_for_log(agent, WORKING_TABLES, "cannot be detected")


class Guards(BinlogTest):
    def test_missing_guard_is_a_warning_only_beside_others(self):
        for server_type in (Mysql, Mariadb):
            database = Database(shared(server_type))
            create_tables(database)
            check = doctor(database.url, WORKING_TABLES)
            self.assertEqual(check["result"], "info")
            self.assertIn("--guard-tables", check["remedy"])

            self.assertEqual(guard_tables(database)["result"], "ok")
            self.assertEqual(database.query("SELECT * FROM _account_gho, _vow_xa_gho"), [])
            self.assertEqual(doctor(documented_url(database)[1], WORKING_TABLES)["result"], "ok")

            database.query("CREATE TABLE `new ``one` (id int); CREATE TABLE _account_new (id int);"
                           "CREATE VIEW report AS SELECT 1")
            check = doctor(database.url, WORKING_TABLES, exit_codes=(2,))
            self.assertRegex(check["message"], ": new `one$")
            self.assertEqual(guard_tables(database)["result"], "ok")

    def test_tools_cannot_create_their_working_tables(self):
        # The two long names have the same guards.
        long_name = "t" * 63
        working_tables = ("_account_gho", "_account_chkpnt", "_spirit_checkpoint",
                          f"_{long_name[:59]}_gho", f"_{long_name[:56]}_chkpnt")

        for server_type in (Mysql, Mariadb):
            database = Database(shared(server_type))
            for table in (f"{long_name}1", f"{long_name}2", "é" * 30):
                database.query(f"SET NAMES utf8mb4; CREATE TABLE {table} (id int)")
            self.assertEqual(guard_tables(database)["result"], "ok")

            for table in working_tables:
                with self.assertRaisesRegex(OSError, "already exists"):
                    database.query(f"DROP TABLE IF EXISTS {table}; CREATE TABLE {table} (id int)")
            database.query("ALTER TABLE account ADD COLUMN note text")

    def test_failure_to_create_a_guard_is_an_error(self):
        database = Database(shared(Mysql))
        check = doctor(documented_url(database)[1], WORKING_TABLES, "--guard-tables", exit_codes=(1,))
        self.assertIn("CREATE VIEW", check["remedy"])

    def test_agent_ignores_the_guards(self):
        databases = Database(shared(Mysql)), Database(shared(Mariadb))
        for database in databases:
            guard_tables(database)
            database.query("CREATE TABLE _other_gho (id int)")
        self.agent(*databases)

        for finding in self.wait_for_findings("unsafe_schema_change", *databases):
            self.assertRegex(finding["message"], r": _other_gho\.$")

    def test_dump_omits_only_the_guards(self):
        database = Database(shared(Mariadb))
        guard_tables(database)
        database.query("CREATE VIEW _report_gho AS SELECT 1; CREATE TABLE shift (vow_guard int)")
        self.agent(database)

        directory = self.sandbox.directory() / "dump"
        self.cluster.vow("dump", f"--db={database.name}={database.server.url(database.name, DUMPER)}", directory)
        dump = (directory / f"{database.name}.sql").read_text()
        self.assertEqual(re.findall(r"VIEW `(\w+)` AS select", dump), ["_report_gho"])
        self.assertIn("CREATE TABLE `shift`", dump)


class Readers(BinlogTest):
    def assert_reports_only_the_reader(self, server_type, start_reader):
        """`start_reader(server, user)` returns a function that stops the reader."""
        primary = server_type(self.sandbox, durable=True, flags=server_type.replication_flags)
        primary.new_standby().start_receiving()
        wait_until("the replica is connected", primary.has_standby)
        database = Database(primary)
        database.query("CREATE USER cdc; GRANT REPLICATION SLAVE ON *.* TO cdc")

        user, url = documented_url(database)
        self.assertIn("cannot be detected", doctor(url, UNKNOWN_READERS)["message"])
        grant_view_of_readers(database, user)
        for each in (url, database.url):
            self.assertEqual(doctor(each, UNKNOWN_READERS)["result"], "ok")

        # MariaDB cannot tell which of two readers is its replica, which connects as root.
        if server_type is MariadbMember:
            url += "?trusted_binlog_readers=root"
        agent = Agent(self.sandbox, self.cluster, {database.name: url})
        agent.wait_until_serving()

        stop_reader = start_reader(primary, "cdc")
        [finding] = self.wait_for_findings("unknown_binlog_reader", database)
        self.assertFalse(finding["critical"])
        self.assertRegex(finding["message"], r": cdc@(localhost|127\.0\.0\.1)\.$")
        self.assert_metric("vow_unknown_binlog_reader", database, 1)
        self.assertIn("cdc@", doctor(database.url, UNKNOWN_READERS, exit_codes=(2,))["message"])

        trusting_url = url + (",cdc" if "?" in url else "?trusted_binlog_readers=cdc")
        self.assertEqual(doctor(trusting_url, UNKNOWN_READERS)["result"], "ok")
        agent.process.kill()
        agent.configure({database.name: trusting_url})
        agent.start()
        self.wait_for_findings("unknown_binlog_reader")

        stop_reader()
        wait_until("the reader is gone", lambda: doctor(url, UNKNOWN_READERS)["result"] == "ok", interval=0.3)

    @nightly
    def test_mariadb(self):
        def start_reader(server, user):
            command = ["mariadb-binlog", "--no-defaults", "--read-from-remote-server", "--stop-never", "-h127.0.0.1",
                       f"-P{server.port}", f"-u{user}", "binlog.000001"]
            return self.sandbox.spawn("mariadb-binlog", command).kill

        self.assert_reports_only_the_reader(MariadbMember, start_reader)

    @nightly
    def test_mysql(self):
        # mariadb-binlog rejects the version of MySQL.
        self.assert_reports_only_the_reader(
            MysqlMember, lambda server, user: self.enterContext(stream_binary_log(server, user)).close)


@nightly
class OnlineSchemaChange(BinlogTest):
    WORKERS = 4

    def run_load(self, database, worker, stop):
        """Prepares branches that change one row and add another. Returns both IDs and the outcome of each branch."""
        results = []
        for number in itertools.count():
            if stop.is_set():
                return results

            account = (number * self.WORKERS + worker) % ACCOUNTS
            added = -1 - number * self.WORKERS - worker  # The copy would never catch up with ascending IDs.
            try:
                branch = self.prepare(database, f"UPDATE account SET balance = balance - 1 WHERE id = {account};"
                                                f"INSERT INTO account (id, balance, reserved) VALUES ({added}, 1, 0);")
            except OSError as error:
                if "Deadlock found" not in str(error):  # with the tool's copy, or its triggers
                    raise
                continue

            is_copying = bool(database.query("SHOW TABLES LIKE '_account_new'"))
            commits = number % 2 == 0
            branch.vote_as_stateless()
            if commits:
                branch.commit()
            else:
                branch.roll_back()
            results.append((account, added, commits, is_copying))
            wait_until("the branch is finished", lambda branch=branch: not branch.is_prepared())

    def assert_totals_are_exact(self, server_type):
        database = Database(shared(server_type))
        database.query("ANALYZE TABLE account")  # Otherwise the tool copies all rows in one chunk.
        guard_tables(database)
        agent = self.agent(database)

        # Copying takes more than 10 s, during which the agent searches several times.
        source = f"h=127.0.0.1,P={database.server.port},u=root,D={database.name},t=account"
        command = ["pt-online-schema-change", "--execute", "--alter=ADD COLUMN note text", "--chunk-size=2",
                   "--sleep=1.2", "--recursion-method=none", "--no-version-check", source]
        if server_type is Mysql:
            # The tool reads its row estimate from this format, which is no longer MySQL's default.
            command.insert(1, "--set-vars=explain_format=TRADITIONAL")

        count_triggers = "SELECT COUNT(*) FROM information_schema.triggers WHERE trigger_schema = DATABASE()"
        stop = threading.Event()
        with ThreadPoolExecutor(self.WORKERS) as pool:
            def start_load():
                return [pool.submit(self.run_load, database, worker, stop) for worker in range(self.WORKERS)]

            try:
                # These branches have no session. On MariaDB, the runbook excludes that until the triggers exist.
                loads = start_load() if server_type is Mysql else None
                tool = self.sandbox.spawn("pt-online-schema-change", command)
                wait_until(f"the copy begins; see {tool.log}", lambda: database.query(count_triggers) == ["3"])
                loads = loads or start_load()
                self.assertEqual(doctor(database.url, WORKING_TABLES)["result"], "ok")
                wait_until(f"the tool ends; see {tool.log}", lambda: not tool.is_running(), 120, interval=0.5)
            finally:
                stop.set()
        self.assertEqual(tool.wait(), 0, tool.log.read_text())
        results = [result for load in loads for result in load.result()]

        expected = dict.fromkeys(range(ACCOUNTS), BALANCE)
        for account, added, commits, _ in results:
            if commits:
                expected[account] -= 1
                expected[added] = 1
        values = [int(value) for value in database.query("SELECT id, balance FROM account WHERE note IS NULL")]
        self.assertEqual(dict(zip(values[::2], values[1::2])), expected)

        for outcome in (True, False):
            self.assertGreaterEqual(sum(commits == outcome and is_copying for _, _, commits, is_copying in results), 5)
        self.assertNotRegex(agent.process.log.read_text(), f"{WORKING_TABLES}|{UNKNOWN_READERS}")
        self.assertNotIn("unsafe_schema_change", self.finding_kinds())

    def test_mysql(self):
        self.assert_totals_are_exact(Mysql)

    def test_mariadb(self):
        self.assert_totals_are_exact(Mariadb)
