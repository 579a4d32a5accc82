"""A former primary that is fenced only by the lack of a synchronous standby. It accepts reads, but misses the later commits."""
import os
import subprocess

from conformance.fixture import nightly
from conformance.pairs import borrowed_pair
from conformance.program import Database
from conformance.sdks import CPP, SDKS
from conformance.snapshots.parties import Reader, SnapshotTest, Writers, count_entries
from processes import ROOT, wait_until
from servers import DUMPER, postgres_binaries

CAUSE = "requires a synchronous standby and has none"


def connect_log_reader(bank, server):
    """Connects a replication client that is not a synchronous standby to a PostgreSQL server."""
    command = [postgres_binaries() / "pg_receivewal", "-d", server.url("postgres"), "-D", bank.sandbox.directory()]
    bank.sandbox.spawn("pg_receivewal", command)
    wait_until("pg_receivewal is connected", lambda: server.query("postgres", "SELECT 1 FROM pg_stat_replication"))


def dump(bank, servers):
    """Dumps the database of each program from the given server. Returns the process and the path of its manifest."""
    directory = bank.sandbox.directory() / "dump"
    options = [f"--db={program.name}={server.url(program.name, DUMPER)}" for program, server in servers.items()]
    command = bank.cluster.command("dump", *options, "--timeout=10s", directory)
    environment = os.environ | {"PATH": f"{ROOT}/build/mysql:{os.environ['PATH']}"}  # for MySQL's own tool
    process = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=120, check=False)
    return process, directory / "manifest.json"


@nightly
class AllLanguages(SnapshotTest):
    def check_former_primary(self, setup):
        bank = self.private_bank(setup)
        with borrowed_pair(setup, bank) as pair:
            moved, other = bank.add(CPP, Database(pair)), bank.add(CPP, "postgres")
            writers, former = Writers(bank, moved, other), pair.primary
            programs = [bank.add(sdk, "postgres") for sdk in SDKS]

            def readers_of(server):
                readers = [Reader(program, moved.database, other.database) for program in programs]
                for reader in readers:
                    reader.urls[0] = server.url(moved.name, DUMPER)
                return readers

            # The readers that have a pool keep these connections.
            earlier, stale_readers = writers.new_transfer(), readers_of(former)
            writers.commit(earlier)
            for reader in stale_readers:
                self.assert_values(reader.read(count_entries(earlier)), "1")

            pair.abandon_primary()
            if setup == "postgres":
                connect_log_reader(bank, former)
            wait_until("the service has reached the new primary",
                       lambda: writers.new_transfer().run()["outcome"] == "committed")
            later = writers.new_transfer()
            writers.commit(later)

            for reader in stale_readers:
                with self.subTest(sdk=reader.program.sdk.name):
                    self.assert_times_out(reader, CAUSE)
            with self.subTest("vow dump"):
                failed, manifest = dump(bank, {moved: former, other: other.database.server})
                self.assertEqual((failed.returncode, manifest.exists()), (1, False), failed.stderr)
                self.assertIn(CAUSE, failed.stderr)

            for reader in readers_of(pair.primary):
                self.assert_values(reader.read(count_entries(later)), "1")
            complete, manifest = dump(bank, {moved: pair.primary, other: other.database.server})
            self.assertEqual((complete.returncode, manifest.exists()), (0, True), complete.stderr)
            bank.check()
            bank.sandbox.close()

    def test_former_primary_of_postgres_is_rejected(self):
        self.check_former_primary("postgres")

    def test_former_primary_of_mysql_is_rejected(self):
        self.check_former_primary("mysql")

    def test_former_primary_of_mariadb_is_rejected(self):
        self.check_former_primary("mariadb")
