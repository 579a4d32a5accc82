"""The database transactions of a snapshot: their isolation, their server, and their end."""
import base64
import contextlib
import re

from conformance.fixture import background, for_each_adapter, for_each_sdk, nightly
from conformance.pairs import borrowed_pair
from conformance.registered.peers import SeataCaller, SeataService
from conformance.snapshots.parties import (ACQUIRE, OPEN, SERVERS, SETUPS, TIMEOUT_SECONDS, Reader, SnapshotTest,
                                           count_entries, landmark, on_setups, statement)
from processes import wait_until
from servers import SERVICE

LIST_PREPARED = statement("pg_prepared_xacts|xa recover")


@contextlib.contextmanager
def global_setting(database, temporary, original):
    """Changes a setting of a shared MySQL or MariaDB server."""
    database.query(f"SET GLOBAL {temporary}")
    try:
        yield
    finally:
        database.query(f"SET GLOBAL {original}")


def read_committed_by_default(database):
    if database.server.name == "postgres":  # which has that default
        return contextlib.nullcontext()
    return global_setting(database, "TRANSACTION ISOLATION LEVEL READ COMMITTED",
                          "TRANSACTION ISOLATION LEVEL REPEATABLE READ")


def drop_privileges(reader, position, database):
    """Makes the reader connect as a new user that may only read the table `entry`."""
    user = f"reader{re.search(r':([0-9]+)/', reader.urls[position])[1]}"  # Each proxy has its own port.
    if database.server.name == "postgres":
        database.query(f"CREATE ROLE {user} LOGIN; GRANT SELECT ON entry TO {user}")
    else:
        database.query(f"CREATE USER {user}@'127.0.0.1'; GRANT SELECT ON entry TO {user}@'127.0.0.1'")
    reader.urls[position] = re.sub(r"//\w+@", f"//{user}@", reader.urls[position])


class UnconfirmedBranch(contextlib.ExitStack):
    """A prepared XA branch of a Seata client, which responds to every commit that its database does not know it."""

    def __init__(self, bank, database):
        super().__init__()
        self._cluster, self._database = bank.cluster, database
        self._service = self.enter_context(SeataService(bank, protocol="xa"))
        self._service.is_stuck = True
        self.resource = self._service.resource

        caller = SeataCaller(bank)
        self.xid = caller.xid
        self.count_entries = f"SELECT count(*) FROM entry WHERE trace = '{self.resource}'"
        self._prepare(qualifier=f"-{self._service.register(self.xid)['branch_id']}")
        self.callback(self._finish)

        background.submit(caller.commit)
        wait_until("the commit has failed", lambda: self._service.rejected_commands)

    def commit_manually(self):
        self._database.query(self._commit)

    def _prepare(self, qualifier):
        insert = f"INSERT INTO entry VALUES ('seata', 'update', '{self.resource}')"
        if self._database.server.name == "postgres":
            gid = "_".join(["9752", *(base64.b64encode(part.encode()).decode() for part in (self.xid, qualifier))])
            self._database.query(f"BEGIN; {insert}; PREPARE TRANSACTION '{gid}'")
            self._commit = f"COMMIT PREPARED '{gid}'"
        else:
            xa_id = f"'{self.xid}','{qualifier}',9752"
            self._database.query(f"XA START {xa_id}; {insert}; XA END {xa_id}; XA PREPARE {xa_id}")
            self._commit = f"XA COMMIT {xa_id}"

    def _finish(self):
        with contextlib.suppress(OSError):  # The scenario may have committed the branch.
            self.commit_manually()

        self._service.is_stuck = False
        with contextlib.suppress(OSError):  # A scheduled retry may have finished the transaction.
            self._cluster.vow("tx", "retry", self.xid, "--reason=skips the backoff")


@nightly
class Databases(SnapshotTest):
    @on_setups(*SETUPS)
    def test_no_query_precedes_the_grant(self, writers, reader):
        """Such a query would take the snapshot without the transfer. The second round reuses the connections."""
        for _ in range(2):
            transfer = writers.new_transfer()
            with reader.stopped("before", ACQUIRE, count_entries(transfer)) as running:
                writers.commit(transfer)

            self.assert_values(running.result(), "1")

    @on_setups(*SERVERS)
    def test_later_commit_is_invisible_whatever_the_default_isolation(self, writers, reader):
        """The transfer commits while the function runs. The second round reuses the connections."""
        with read_committed_by_default(writers.first.database):
            for _ in range(2):
                transfer = writers.new_transfer()
                sql = [landmark(transfer), count_entries(transfer)]
                with reader.stopped("before", statement(sql[0], position=0), *sql) as running:
                    writers.commit(transfer)

                self.assert_values(running.result(), f"landmark of {transfer.id}", "0")

    @on_setups("postgres", "mysql", "mariadb")
    def test_reader_needs_only_the_right_to_read(self, writers, reader):
        drop_privileges(reader, 0, writers.first.database)
        drop_privileges(reader, 1, writers.second.database)
        transfer = writers.new_transfer()
        writers.commit(transfer)

        self.assert_values(reader.read(count_entries(transfer)), "1")
        self.assert_fails(reader.read("SELECT count(*) FROM account"), "", "denied")

    @on_setups("postgres")
    def test_standby_is_rejected(self, writers, reader):
        with borrowed_pair("postgres", writers.bank) as pair:
            reader.urls[1] = pair.standby.url("postgres", SERVICE)
            self.assert_fails(reader.read("SELECT 1"), "VOW-5088", writers.second.name)

    @on_setups("mysql", "mariadb")
    def test_server_that_has_become_read_only_is_rejected(self, writers, reader):
        self.assert_values(reader.read("SELECT 1"), "1")
        with global_setting(writers.first.database, "read_only = ON", "read_only = OFF"):
            self.assert_fails(reader.read("SELECT 1"), "VOW-5088", "read.only")
        self.assert_values(reader.read("SELECT 1"), "1")

    @on_setups(*SETUPS)
    def test_function_that_ends_the_transaction_gets_no_result(self, writers, reader):
        query = count_entries(writers.new_transfer())
        begin_again = ["COMMIT", "BEGIN"] if writers.first.database.server.name == "sqlite" else ["COMMIT AND CHAIN"]
        for sql in (["COMMIT"], ["ROLLBACK"], begin_again):
            self.assert_fails(reader.read(query, *sql), "VOW-5089")
            self.assert_values(reader.read(query), "0")

    @on_setups(*SETUPS)
    def test_error_of_the_function_passes_unchanged(self, _, reader):
        response = reader.read("SELECT count(*) FROM missing")
        self.assertIn(response.get("code"), ("", "VOW-5249"), response)  # The C++ program uses vow::sqlite::execute.
        self.assertIn("missing", response["message"])

        self.assert_values(reader.read("SELECT 1"), "1")

    @on_setups(*SETUPS)
    def test_function_cannot_change_a_database(self, writers, reader):
        response = reader.read("UPDATE account SET balance = balance + 1")
        self.assertRegex(response.get("message", ""), "(?i)read.?only", response)
        self.assertEqual(writers.first.database.gain() + writers.second.database.gain(), 0)

    @on_setups(*SERVERS)
    def test_function_does_not_continue_on_a_new_connection(self, writers, reader):
        sql = landmark(writers.new_transfer())
        trap = reader.drop("before", statement(sql))
        self.assertNotIn("values", reader.read(sql))
        trap.wait()

    @on_setups(*SERVERS)
    def test_connection_that_is_lost_after_its_last_statement_is_noticed(self, writers, reader):
        sql = landmark(writers.new_transfer())
        with reader.stopped("before", statement(sql), sql) as running:
            reader.disconnect(0)

        self.assert_fails(running.result(), "VOW-5089", writers.first.name)

    @on_setups(*SERVERS)
    def test_dead_idle_connection_is_replaced(self, _, reader):
        self.assert_values(reader.read("SELECT 1"), "1")
        reader.disconnect(0)
        reader.disconnect(1)
        self.assert_values(reader.read("SELECT 1"), "1")

    @on_setups("postgres", "mysql")
    def test_connection_that_hangs_during_the_hold_is_abandoned(self, _, reader):
        with reader.stopped("before", OPEN, "SELECT 1", limit_ms=200) as running:
            self.assert_values(running.result(TIMEOUT_SECONDS), "1")

    @on_setups(*SERVERS)
    def test_unconfirmed_seata_branch_must_not_be_prepared(self, writers, reader):
        with UnconfirmedBranch(writers.bank, writers.second.database) as branch:
            reader.resources[1].append(branch.resource)
            self.assert_times_out(reader, f"{branch.xid} is still prepared")

            # A snapshot that opened before this check would lack the branch. New connections have no cached statements.
            fresh = Reader(reader.program, writers.first.database, writers.second.database)
            fresh.resources = reader.resources
            with fresh.stopped("before", LIST_PREPARED, branch.count_entries, limit_ms=1500) as running:
                branch.commit_manually()
            self.assertEqual(running.result(), {"values": [["0"], ["1"]]})

    @on_setups("mysql")
    def test_reader_that_cannot_list_prepared_branches_gets_no_result(self, writers, reader):
        drop_privileges(reader, 1, writers.second.database)
        with UnconfirmedBranch(writers.bank, writers.second.database) as branch:
            reader.resources[1].append(branch.resource)
            response = reader.read(branch.count_entries)

        self.assert_fails(response, "VOW-5088")
        self.assertIn("XA_RECOVER_ADMIN", response["remedy"])


for_each_adapter(Databases)
Databases = for_each_sdk(Databases)
