"""The names of the readers, which must cover every resource that writes their databases."""
import contextlib
import time

from conformance.branches import base32, new_xid, scope
from conformance.fixture import QUICK, for_each_adapter, for_each_sdk, nightly
from conformance.snapshots.parties import SERVERS, SnapshotTest, count_entries, on_setups


@contextlib.contextmanager
def marker(database, cluster_id, resource, age_s, nonce=1):
    """Adds the marker of a commit whose deadline has passed `age_s` ago. Yields its xid."""
    xid, deadline = base32(cluster_id << 168, 40), int(time.time() - age_s) * 1000
    database.query(f"INSERT INTO vow_xa VALUES ({scope(cluster_id, resource)}, {deadline}, '{xid}', '1', {nonce}, 0)")
    try:
        yield xid
    finally:
        database.query(f"DELETE FROM vow_xa WHERE xid = '{xid}'")


class Names(SnapshotTest):
    @on_setups(*(["postgres"] if QUICK else SERVERS))
    def test_name_of_another_resource_is_rejected(self, writers, reader):
        transfer = writers.new_transfer()
        writers.commit(transfer)

        reader.resources[1] = [reader.program.name]
        response = reader.read(count_entries(transfer))
        self.assert_fails(response, "VOW-5088", f"a name that no reader has \\({reader.program.name}\\)")
        [xid] = writers.second.database.query("SELECT xid FROM vow_xa ORDER BY deadline DESC LIMIT 1")
        self.assertIn(f"vow tx show {xid}", response["remedy"])

        # The hold covers the names of all readers, as when two resources share a database and each has a reader.
        reader.resources[0].append(writers.second.name)
        self.assert_values(reader.read(count_entries(transfer)), "1")

    @nightly
    @on_setups("postgres", "mysql", "mariadb")
    def test_only_recent_commits_of_the_cluster_count(self, writers, reader):
        writers.commit(writers.new_transfer())
        database, cluster_id = writers.second.database, int(new_xid(writers.bank.cluster, 1), 32) >> 168

        # The markers of a retired service, of an earlier cluster, of a one-phase commit, and of a probe.
        for arguments in ((cluster_id, "retired", 360), (cluster_id ^ 1, database.name, 0), (0, database.name, 0),
                          (cluster_id, "probed", 0, 0)):
            with marker(database, *arguments):
                self.assert_values(reader.read("SELECT 1"), "1")

        # These scopes lie on both sides of the reader's own.
        for extreme in (min, max):
            name = extreme((f"other{number}" for number in range(10_000)), key=lambda each: scope(cluster_id, each))
            with marker(database, cluster_id, name, 240) as xid:
                self.assert_fails(reader.read("SELECT 1"), "VOW-5088", xid)


for_each_adapter(Names)
Names = for_each_sdk(Names)
