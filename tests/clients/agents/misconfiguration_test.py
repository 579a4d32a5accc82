"""A misconfigured agent names the database and the remedy, serves its other databases, and confirms nothing wrongly."""
import contextlib
import time

from address import Address
from agent import Agent
from agents.fixture import AgentTest, create_tables, doctor, documented_grants, new_user, shared
from conformance.branches import new_xid, post, scope
from conformance.fixture import nightly
from conformance.program import Database
from processes import wait_until
from replication import MariadbMember, MysqlMember
from servers import SERVICE, Mariadb, Mysql, Postgres


class WrongDatabase(AgentTest):
    def scope_of(self, database):
        cluster_id = int(new_xid(self.cluster, 1), 32) >> 168
        return scope(cluster_id, database.name)

    def test_known_resource_is_not_served_elsewhere(self):
        orders, stock = Database(shared(Postgres)), Database(shared(Postgres))
        self.agent(orders)

        for wrong in (Database(shared(Postgres)), Database(shared(Mysql))):
            agent = Agent(self.sandbox, self.cluster, {orders.name: wrong.url, stock.name: stock.url})
            texts = ("VOW-5170", wrong.url, f"vow database adopt --db {orders.name}=URL")
            self.wait_for_error(agent, *texts)
            self.wait_for_log(agent, *texts)
            agent.wait_until_serving(stock.name)

            self.assertEqual(agent.announced_resources(), {stock.name})
            self.assertEqual(wrong.query("SELECT name FROM vow_resource"), [])
            self.assert_commits(stock)

    def test_retired_resource_can_move(self):
        old, new = Database(shared(Postgres)), Database(shared(Postgres))
        self.agent(old).process.kill()
        agent = Agent(self.sandbox, self.cluster, {old.name: new.url})
        self.wait_for_error(agent, "VOW-5170")

        wait_until("the resource is retired",
                   lambda: self.cluster.vow("participants", "retire", old.name, "--reason=moved"), interval=0.5)
        agent.wait_until_serving()

    def test_first_agent_on_the_wrong_server_confirms_nothing(self):
        for right_type, wrong_type in ((Postgres, Mysql), (Mysql, Postgres)):
            orders, wrong = Database(shared(right_type)), Database(shared(wrong_type))
            create_tables(orders)
            agent = Agent(self.sandbox, self.cluster, {orders.name: wrong.url})
            agent.wait_until_serving()

            committed = self.prepare(orders).vote_as_service().commit()
            self.wait_for_log(agent, "VOW-5170", committed.name, wrong.url)
            rolled_back = self.prepare(orders).vote_as_service().roll_back()
            self.wait_for_log(agent, "VOW-5170", rolled_back.name, wrong.url, "compare the agent's url")

            self.assertEqual(agent.total("vow_agent_commits_total") + agent.total("vow_agent_rollbacks_total"), 0)
            self.assertTrue(committed.is_prepared() and rolled_back.is_prepared())
            agent.process.kill()  # On MySQL, its scans would list the branches of the next round.

    @nightly
    def test_first_agent_on_the_wrong_database_does_not_hide_a_dead_service(self):
        orders, wrong = Database(shared(Postgres)), Database(shared(Postgres))
        for database in (orders, wrong):
            create_tables(database)

        # The resource has moved two hours ago.
        key = self.scope_of(orders)
        wrong.query(f"INSERT INTO vow_xa VALUES ({key}, {round((time.time() - 7200) * 1000)}, 'earlier', 'b', 1, 0)")
        misplaced = Agent(self.sandbox, self.cluster, {orders.name: wrong.url})
        misplaced.wait_until_serving()

        # A service scans, prepares a branch, and dies before its vote.
        post(self.cluster, "/v1/sessions", process="service", resources=[{"resource": orders.name}])
        post(self.cluster, "/v1/reconcile", resource=orders.name, process="service")
        branch = self.prepare(orders)
        wait_until("the resource is abandoned", lambda: "resource_abandoned" in self.finding_kinds(), 60, interval=0.5)
        self.assertIn("has no recent commit", self.cluster.vow("status", exit_codes=(1, 2)))

        misplaced.process.kill()
        wait_until("the resource is retired",
                   lambda: self.cluster.vow("participants", "retire", orders.name, "--reason=wrong"), interval=0.5)
        self.agent(orders)
        wait_until("the branch is rolled back", lambda: not branch.is_prepared())

    def test_probe_fails_in_a_database_with_another_table_id(self):
        database = Database(shared(Postgres))
        agent = self.agent(database)
        branch = self.prepare(database).vote_as_stateless()
        branch.finish_manually("ROLLBACK")

        # The agent's monitor tolerates failing writes for 5 s, whereas its probe sees the other ID immediately.
        database.query("""
            CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN RAISE 'closed'; END$$;
            UPDATE vow_branch SET nonce = nonce + 1 WHERE branch = 'id';
            CREATE TRIGGER closed BEFORE UPDATE ON vow_branch EXECUTE FUNCTION fail()""")
        branch.roll_back()
        self.wait_for_count(agent, "failures", 1)
        self.assertEqual(agent.total("vow_agent_rollbacks_total"), 0)

        database.query("DROP TRIGGER closed ON vow_branch; UPDATE vow_branch SET nonce = nonce - 1 WHERE branch = 'id'")
        self.wait_for_count(agent, "rollbacks", 1)

    def test_earlier_commits_are_no_evidence_of_the_right_database(self):
        orders, former = Database(shared(Mysql)), Database(shared(Postgres))
        for database in (orders, former):
            create_tables(database)
        key = self.scope_of(orders)
        former.query(f"INSERT INTO vow_expiry VALUES ({key}, 1)")
        former.query(f"INSERT INTO vow_xa VALUES ({key}, {round(time.time() * 1000)}, 'earlier', 'b', 1, 0)")
        agent = Agent(self.sandbox, self.cluster, {orders.name: former.url})
        agent.wait_until_serving()

        committed = self.prepare(orders).vote_as_service().commit()
        self.wait_for_log(agent, "VOW-5170", committed.name, "it is elsewhere, or lost")
        rolled_back = self.prepare(orders).vote_as_service().roll_back()
        self.wait_for_log(agent, "VOW-5170", rolled_back.name, "its rollback cannot be confirmed")

    def test_own_marker_is_evidence_of_a_commit(self):
        for server in (Postgres, Mysql):
            database = Database(shared(server))
            agent = self.agent(database)
            branch = self.prepare(database).vote_as_service()
            branch.finish_manually("COMMIT")

            branch.commit()
            self.wait_for_count(agent, "commits", 1)

    def test_replaced_database_is_withdrawn(self):
        database = Database(shared(Postgres))
        agent = self.agent(database)

        database.query("UPDATE vow_branch SET nonce = nonce + 1 WHERE branch = 'id'")
        self.wait_for_error(agent, "VOW-5170", database.url)
        wait_until("the resource is withdrawn", lambda: not agent.announced_resources())

    def test_dropped_marker_table_is_a_finding(self):
        databases = [Database(shared(server_type)) for server_type in (Postgres, Mysql, Mariadb)]
        agent = self.agent(*databases)

        for database in databases:
            database.query("DROP TABLE vow_xa")
        for database in databases:
            self.wait_for_error(agent, database.url, "vow_xa has been dropped", "vow doctor --fix")
        wait_until("the scans fail", lambda: "vow_xa has been dropped" in
                   self.cluster.vow("status", exit_codes=(0, 1, 2)), interval=0.5)

        for database in databases:
            create_tables(database)
        agent.wait_until_serving()
        self.assert_commits(databases[0])

    def test_locked_marker_table_does_not_delay_the_checks(self):
        def count_checks():
            return int(*database.query("SELECT deadline FROM vow_branch WHERE branch = 'id'"))

        database = Database(shared(Postgres))
        agent = self.agent(database)
        branch = self.prepare(database, "LOCK TABLE vow_xa;").vote()

        before = count_checks()
        wait_until("the agent has checked the database", lambda: count_checks() > before + 6, interval=0.3)
        self.assertEqual(agent.errors(), "")
        self.assertTrue(branch.is_prepared())

    @nightly
    def test_dropped_expiry_table_is_a_finding(self):
        database = Database(shared(Postgres))
        self.agent(database)

        # Until its first expiry, the agent would create the table again.
        add_expired_marker = f"INSERT INTO vow_xa VALUES ({self.scope_of(database)}, 1, 'expired', 'b', 1, 0)"
        database.query(add_expired_marker)
        wait_until("the marker has expired", lambda: not database.query("SELECT 1 FROM vow_xa"), 150, interval=0.5)

        database.query("DROP TABLE vow_expiry")
        database.query(add_expired_marker)
        wait_until("the scans fail", lambda: "vow_expiry has been dropped" in
                   self.cluster.vow("status", exit_codes=(0, 1, 2)), interval=0.5)

    def test_logical_replica_is_rejected(self):
        server = Postgres(self.sandbox, durable=True, flags=["--wal_level=logical"])
        primary, replica = Database(server), Database(shared(Postgres))
        for database in (primary, replica):
            create_tables(database)
        primary.query("CREATE PUBLICATION everything FOR TABLE vow_branch")
        replica.query(f"CREATE SUBSCRIPTION copy CONNECTION '{server.url(primary.name)}' PUBLICATION everything")
        self.addCleanup(replica.query, "DROP SUBSCRIPTION copy")
        self.assertRegex(doctor(replica.url, "VOW-5146", exit_codes=(2,))["message"], "blue/green.*: subscription copy$")

        agent = Agent(self.sandbox, self.cluster, {primary.name: replica.url})
        self.wait_for_error(agent, "VOW-5133", replica.url, "allow_replica")

    def primary_with_writable_replica(self, server_type):
        primary = server_type(self.sandbox, durable=True, flags=server_type.replication_flags)
        replica = primary.new_standby()
        replica.start_receiving()
        replica.query("mysql", "SET GLOBAL read_only = OFF")
        wait_until("the replica is connected", primary.has_standby)
        return primary, replica

    def assert_rejects_stopped_replica(self, server_type):
        primary, replica = self.primary_with_writable_replica(server_type)
        database = Database(primary)
        self.agent(database).process.kill()
        self.prepare(database).vote().commit()
        wait_until("the replica has the branch", replica.prepared_branches)
        replica.query("mysql", "STOP REPLICA SQL_THREAD")

        url = replica.url(database.name, SERVICE)
        agent = Agent(self.sandbox, self.cluster, {database.name: url})
        self.wait_for_error(agent, "VOW-5133", url, "allow_replica")
        wait_until("the agent's recovery has failed", lambda: "recovery_failing" in self.finding_kinds(), interval=0.5)
        with self.assertRaises(AssertionError, msg="the agent has finished the replica's copy of the branch"):
            wait_until("the copy is finished", lambda: not replica.prepared_branches(), timeout=12, interval=0.5)
        self.assertTrue(primary.prepared_branches())

        Agent(self.sandbox, self.cluster, {database.name: {"url": url, "allow_replica": True}}).wait_until_serving()

    @nightly
    def test_writable_mysql_replica_is_rejected(self):
        self.assert_rejects_stopped_replica(MysqlMember)

    @nightly
    def test_writable_mariadb_replica_is_rejected(self):
        self.assert_rejects_stopped_replica(MariadbMember)

    def test_primary_that_becomes_a_replica_is_withdrawn(self):
        database = Database(Mariadb(self.sandbox, durable=True))
        agent = self.agent(database)

        database.query("CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = 1")
        self.wait_for_error(agent, "VOW-5133", database.url)
        wait_until("the resource is withdrawn", lambda: not agent.announced_resources())

        database.query("RESET REPLICA ALL")
        agent.wait_until_serving()

    @nightly
    def test_address_that_begins_to_lead_to_a_replica_is_withdrawn(self):
        primary, replica = self.primary_with_writable_replica(MysqlMember)
        database = Database(primary)
        address = self.enterContext(contextlib.closing(Address()))
        address.lead_to(primary.port)
        url = database.url.replace(f":{primary.port}/", f":{address.port}/")
        agent = Agent(self.sandbox, self.cluster, {database.name: url})
        agent.wait_until_serving()
        self.prepare(database).vote()
        wait_until("the replica has the branch", replica.prepared_branches)

        address.disconnect()
        address.lead_to(replica.port)
        self.wait_for_error(agent, "VOW-5133", url)
        wait_until("the resource is withdrawn", lambda: not agent.announced_resources())

        address.lead_to(primary.port)
        agent.wait_until_serving()


class Warnings(AgentTest):
    """`vow doctor` warns, and the agent serves."""

    GRANTS, REPLICATION = "VOW-5110", "VOW-5146"

    def setUp(self):
        super().setUp()
        self.database = Database(shared(Postgres))
        create_tables(self.database)

    def assert_warns_and_serves(self, code, message):
        check = doctor(self.database.url, code, exit_codes=(2,))
        self.assertRegex(check["message"], message)

        agent = self.agent(self.database)
        self.wait_for_log(agent, code, check["message"])
        self.assert_commits(self.database)
        return check

    def test_write_grants_to_anonymous_roles(self):
        self.database.query("CREATE ROLE anon; CREATE ROLE authenticated;"
                            "GRANT SELECT ON vow_xa TO PUBLIC, anon; GRANT ALL ON account TO PUBLIC, anon")
        self.addCleanup(self.database.query, "DROP OWNED BY anon, authenticated; DROP ROLE anon, authenticated")
        self.assertEqual(doctor(self.database.url, self.GRANTS)["result"], "ok")

        self.database.query("GRANT UPDATE (state) ON vow_branch TO anon")
        self.assertRegex(doctor(self.database.url, self.GRANTS)["message"], "because anon may write vow_branch$")

        self.database.query("GRANT INSERT ON vow_outbox TO PUBLIC")
        check = self.assert_warns_and_serves(self.GRANTS, "anon, authenticated, public may write vow_branch, vow_outbox$")

        self.database.query(check["remedy"].partition("run: ")[2])
        self.assertEqual(doctor(self.database.url, self.GRANTS)["result"], "ok")

    def test_logical_replication_of_vows_tables(self):
        self.database.query("CREATE PUBLICATION capture FOR TABLE account, vow_outbox")
        self.assertEqual(doctor(self.database.url, self.REPLICATION)["result"], "ok")

        self.database.query("CREATE PUBLICATION everything FOR ALL TABLES; CREATE PUBLICATION listed FOR TABLE vow_xa;"
                            "CREATE PUBLICATION whole_schema FOR TABLES IN SCHEMA public")
        self.assert_warns_and_serves(
            self.REPLICATION, "blue/green.*: publication everything, publication listed, publication whole_schema$")


class Privileges(AgentTest):
    def test_postgres_role_without_tables_and_of_another_service(self):
        orders, stock = Database(shared(Postgres)), Database(shared(Postgres))
        orders.query("REVOKE CREATE ON SCHEMA public FROM PUBLIC")
        user, url = new_user(orders)
        agent = Agent(self.sandbox, self.cluster, {orders.name: url, stock.name: stock.url})
        self.wait_for_error(agent, url, "cannot create it", "as the owner of the database")
        agent.wait_until_serving(stock.name)

        create_tables(orders)
        self.wait_for_error(agent, url, "grant select, insert, update, delete on vow_branch")
        orders.query("".join(documented_grants(orders.server, user)))
        agent.wait_until_serving()
        self.assert_commits(orders, prologue=f"SET LOCAL ROLE {user};")

        of_another_role = self.prepare(orders).vote().roll_back()
        self.wait_for_log(agent, "VOW-5112", of_another_role.name, "as the same role")
        self.assertEqual(agent.total("vow_agent_rollbacks_total"), 0)

    def test_mysql_user_needs_only_the_documented_privileges(self):
        for server_type in (Mysql, Mariadb):
            database = Database(shared(server_type))
            create_tables(database)
            user, url = new_user(database)
            first, *others = documented_grants(database.server, user)
            database.query("".join(others))

            agent = Agent(self.sandbox, self.cluster, {database.name: url})
            self.wait_for_error(agent, url, "XA_RECOVER_ADMIN" if server_type is Mysql else "REPLICA MONITOR")
            database.query(first)
            agent.wait_until_serving()
            self.assert_commits(database)


@nightly
class Grants(AgentTest):
    is_secure = True

    def test_missing_grant_affects_only_its_resource(self):
        orders, stock = Database(shared(Postgres)), Database(shared(Postgres))
        environment = self.cluster.admit_token("agent", serves=stock.name, uses=stock.name)
        agent = Agent(self.sandbox, self.cluster, {orders.name: orders.url, stock.name: stock.url},
                      environment=environment)
        self.wait_for_error(agent, orders.url, "may not serve")
        agent.wait_until_serving(stock.name)

        self.cluster.vow("grant", "set", "token:agent", "--role=participant", f"--serves={orders.name}", "--reason=test")
        self.wait_for_error(agent, stock.url, "may not serve")
        agent.wait_until_serving(orders.name)
