"""A call that only reads prepares nothing, and one that merely looks like it keeps its writes and locks."""
from conformance.calls import Caller, Journal, in_sequence
from conformance.fixture import nightly, on_databases, on_postgres, servers
from conformance.program import Database
from conformance.repeated.scenarios import (LOCKED_ACCOUNT, READ, CallsTest, for_each_sdk_that_sees_statements,
                                            on_both_servers, run)
from servers import SERVICE, Postgres

LOCK_ROW = f"SELECT id FROM account WHERE id = {LOCKED_ACCOUNT} FOR UPDATE NOWAIT"


def create_mysql_function(database, name, body):
    database.query(f"DROP FUNCTION IF EXISTS {name};\nDELIMITER //\n"
                   f"CREATE FUNCTION {name}() RETURNS int DETERMINISTIC BEGIN {body}; RETURN 1; END//\nDELIMITER ;")


@for_each_sdk_that_sees_statements
class Reads(CallsTest):
    def assert_prepared(self, bank, service, statement, conflicting=None):
        """Checks that the statement counts as a write, and that it blocks the conflicting one until the commit."""
        caller = Caller(bank, calls="single")
        reply = caller.call(service, "/serve", {"xa": [statement]})
        self.assertEqual(reply.uses, {service.name: "w"}, f"{statement}: {reply}")

        if conflicting:
            with self.assertRaises(OSError, msg=f"{statement} has lost its lock"):
                service.database.query(conflicting)
        self.assertEqual(caller.commit(), "committed")

        bank.check()
        if conflicting:
            service.database.query(conflicting)

    @on_both_servers
    def test_read_has_no_branch(self, bank, _, service):
        statements = [READ, "WITH rich AS (SELECT id FROM account) SELECT count(*) FROM rich"]
        for mode in ("single", "shared", "separate", None):
            reply = Caller(bank, calls=mode).call(service, "/serve", {"xa": statements})

            self.assertEqual((reply.status, reply.branches, reply.uses), (200, "1", {service.name: "r"}), reply)
            self.assertEqual(service.database.server.prepared_branches(), [])

    @on_both_servers
    def test_locking_read_keeps_its_lock(self, bank, _, service):
        for clause in ("FOR UPDATE", "FOR SHARE"):
            self.assert_prepared(bank, service, f"{READ} {clause}", LOCK_ROW)

    @on_postgres
    def test_function_keeps_its_writes_and_locks_on_postgres(self, bank, _, service):
        journal = Journal(bank)
        bodies = {"write_entry": journal.write("hidden"), "lock_row": f"{READ} FOR SHARE", "lock_table": "LOCK entry IN SHARE MODE"}
        for name, body in bodies.items():
            service.database.query(f"CREATE OR REPLACE FUNCTION {name}() RETURNS void LANGUAGE sql AS $${body}$$")

        self.assert_prepared(bank, service, "SELECT write_entry()")
        self.assertEqual(journal.visible(service), ["hidden"])

        self.assert_prepared(bank, service, "SELECT lock_row()", LOCK_ROW)
        self.assert_prepared(bank, service, "SELECT lock_table()", "BEGIN; LOCK entry NOWAIT; COMMIT")
        self.assert_prepared(bank, service, "SELECT pg_advisory_xact_lock(7)", "SET lock_timeout = 1; SELECT pg_advisory_xact_lock(7)")

    @on_postgres
    def test_notification_is_not_dropped_silently(self, bank, _, service):
        service.database.query("CREATE OR REPLACE FUNCTION wake() RETURNS void LANGUAGE sql AS $$NOTIFY jobs$$")
        service.database.query("CREATE OR REPLACE FUNCTION ring() RETURNS void RETURN pg_notify('jobs', '')")
        for statement in ("SELECT pg_notify('jobs', '')", "SELECT WAKE()", "SELECT ring()"):
            reply = Caller(bank, calls="single").call(service, "/serve/unshared", {"xa": [statement]})
            self.assertEqual(reply.problem.get("code"), "VOW-5161", reply)

    @on_postgres
    def test_changed_setting_counts_as_a_write(self, bank, _, service):
        change = "SELECT set_config('app.tenant', 'east', true)"
        service.database.query(f"CREATE OR REPLACE FUNCTION select_tenant() RETURNS text LANGUAGE sql AS $${change}$$")
        service.database.query("CREATE OR REPLACE FUNCTION go_east() RETURNS void LANGUAGE plpgsql "
                               "AS $$BEGIN SET LOCAL app.tenant = 'east'; END$$")
        for statement in (change, "SELECT select_tenant()", "SELECT go_east()"):
            self.assert_prepared(bank, service, statement)

    @on_postgres
    def test_read_does_not_wait_for_the_tables_of_other_functions(self, bank, _, service):
        service.database.query("CREATE OR REPLACE FUNCTION count_entries() RETURNS bigint RETURN (SELECT count(*) FROM entry)")
        locker = Caller(bank, calls="single")
        locker.call(service, "/serve", {"xa": ["LOCK entry"]})

        reply = Caller(bank, calls="single").call(service, "/serve", {"xa": [READ]})
        self.assertEqual(locker.commit(), "committed")
        self.assertEqual(reply.uses, {service.name: "r"}, reply)

    @nightly
    def test_function_that_a_role_grants_keeps_its_write(self):
        bank = self.new_bank()
        database = Database(servers().database("mysql"))
        journal, role = Journal(bank), f"{database.name}_writer"
        create_mysql_function(database, "granted_write", journal.write("hidden"))
        database.query(f"CREATE ROLE {role}; GRANT EXECUTE ON FUNCTION granted_write TO {role}; "
                       f"GRANT {role} TO '{SERVICE}'; SET DEFAULT ROLE ALL TO '{SERVICE}'")

        service = bank.add(self.sdk, database, is_proxied=False)
        self.assert_prepared(bank, service, "SELECT granted_write()")
        self.assertEqual(journal.visible(service), ["hidden"])

    @on_databases("mysql")
    def test_ambiguous_text_keeps_its_lock(self, bank, _, service):
        for ending in ("/*!99999 it's */ FOR UPDATE", "--\x7f it's\nFOR UPDATE", "AND 1 = 1.0FOR/**/SHARE"):
            self.assert_prepared(bank, service, f"{READ} {ending}", LOCK_ROW)

        # An escaped quote alone is no reason to prepare.
        reply = Caller(bank, calls="single").call(service, "/serve", {"xa": [r"SELECT 'O\'Brien'"]})
        self.assertEqual(reply.branches, "1")

    @on_databases("mysql")
    def test_function_keeps_its_writes_and_locks_on_mysql(self, bank, _, service):
        journal, database = Journal(bank), service.database
        create_mysql_function(database, "lock_row", f"SELECT id INTO @id FROM account WHERE id = {LOCKED_ACCOUNT} FOR SHARE")
        create_mysql_function(database, "write_entry", journal.write("hidden"))
        database.query(f"GRANT EXECUTE ON FUNCTION lock_row TO '{SERVICE}'; CREATE OR REPLACE VIEW visit AS SELECT write_entry() AS n")

        self.assert_prepared(bank, service, "SELECT LOCK_ROW()", LOCK_ROW)

        # The service may use the view, and cannot see its function.
        self.assert_prepared(bank, service, "SELECT n FROM `visit`")
        self.assertEqual(journal.visible(service), ["hidden"])

        self.assertEqual(Caller(bank, calls="single").call(service, "/serve", {"xa": [READ]}).branches, "1")

    @nightly
    def test_read_at_a_higher_isolation_level_counts_as_a_write(self):
        bank = self.new_bank()
        database = Database(servers().database("postgres"))
        database.query(f"ALTER DATABASE {database.name} SET default_transaction_isolation = 'repeatable read'")
        self.assert_prepared(bank, bank.add(self.sdk, database), READ)

    @nightly
    def test_thousand_reading_calls_need_no_prepared_transactions(self):
        bank = self.new_bank()
        database = Database(Postgres(bank.sandbox, durable=True, flags=["--max_prepared_transactions=0"]))
        bank.agents[database.name] = None  # Reads need none.
        initiator, reader = (bank.add(self.sdk, database, is_proxied=False) for _ in range(2))

        # Nest the calls, because a parser limits the depth of the work.
        batch = in_sequence(*[reader.call({"xa": [READ]})] * 40)
        self.assert_outcome(run(initiator, in_sequence(*[initiator.call(batch)] * 25), timeout_ms=120_000), "committed")

        response = run(initiator, {"call": reader.call({"xa": [Journal(bank).write("rejected")]})})
        self.assert_outcome(response, "rolled_back")
        self.assertRegex(response["message"], "VOW-5110|VOW-2129|no agent")
