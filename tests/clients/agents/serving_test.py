"""The agent in the right database: phase two, scans, expiry and memory."""
import signal
from concurrent.futures import ThreadPoolExecutor

from agents.fixture import AgentTest, shared
from conformance.branches import new_xid, scope
from conformance.expiry_test import RUNNING_SAGA, MarkerRows, Rows, old_xid
from conformance.program import Database
from processes import wait_until
from servers import Cluster, Mariadb, Mysql, Postgres

TABLES = ("vow_branch", "vow_fence", "vow_xa", "vow_expiry", "vow_outbox", "vow_inbox", "vow_resource")


def new_databases(*server_types):
    return [Database(shared(server_type)) for server_type in server_types]


class Serving(AgentTest):
    def test_creates_all_tables_and_registers_each_resource_once(self):
        databases = new_databases(Postgres, Mysql, Mariadb)
        for _ in range(2):
            self.agent(*databases)

        cluster_id = int(new_xid(self.cluster, 1), 32) >> 168
        for database in databases:
            database.query(";".join(f"SELECT count(*) FROM {table}" for table in TABLES))
            self.assertEqual(database.query("SELECT name, cluster_id, scope FROM vow_resource"),
                             [database.name, str(cluster_id), str(scope(cluster_id, database.name))])
        self.assertEqual([session["is_agent"] for session in self.cluster.get("/v1/sessions")["sessions"]], [True] * 2)

    def test_normal_commit_and_rollback_cause_no_probe(self):
        databases = new_databases(Postgres, Mysql, Mariadb)
        agent = self.agent(*databases)
        for count, database in enumerate(databases, 1):
            self.prepare(database).vote().commit()
            self.wait_for_count(agent, "commits", count)
            branch = self.prepare(database).vote_as_service().roll_back()
            self.wait_for_count(agent, "rollbacks", count)

            self.assertFalse(branch.is_prepared())
            self.assertEqual(database.query("SELECT nonce, probes FROM vow_xa"), ["7", "0"])

    def test_missing_branch_is_confirmed_by_a_probe(self):
        databases = new_databases(Postgres, Mysql)
        agent = self.agent(*databases)
        for count, database in enumerate(databases, 1):
            stateless = self.prepare(database).vote_as_stateless()
            stateless.finish_manually("ROLLBACK")
            stateless.roll_back()
            self.wait_for_count(agent, "rollbacks", 2 * count - 1)

            committed = self.prepare(database).vote()
            committed.finish_manually("COMMIT")
            committed.commit()
            self.wait_for_count(agent, "commits", count)

            of_service = self.prepare(database).vote_as_service()
            of_service.finish_manually("ROLLBACK")
            of_service.roll_back()
            self.wait_for_count(agent, "rollbacks", 2 * count)
        self.assertEqual(agent.total("vow_agent_failures_total"), 0)

    def test_scan_rolls_back_a_branch_without_a_vote(self):
        databases = new_databases(Postgres, Mysql)
        self.agent(*databases)
        for branch in [self.prepare(database) for database in databases]:
            wait_until("the branch is finished", lambda branch=branch: not branch.is_prepared(), interval=0.2)
            self.assertFalse(branch.has_committed())

    def test_rows_expire_without_a_service(self):
        databases = new_databases(Postgres, Mysql)
        self.agent(*databases)
        for database in databases:
            self.assert_commits(database)  # Rows expire only after the log's first commit.
            open_rows = Rows(database, old_xid(self.cluster)[:30] + "a" * 10, state="prepared")
            barriers = Rows(database, old_xid(self.cluster)[:30] + "b" * 10)
            steps = Rows(database, old_xid(self.cluster), kind="step", deadline=RUNNING_SAGA)
            markers = MarkerRows(database, old_xid(self.cluster))
            database.query("INSERT INTO vow_inbox VALUES ('billing', 'old', 1, 0)")

            barriers.await_deletion()
            markers.await_deletion()
            wait_until("the steps are released", lambda steps=steps: steps.count(f"deadline < {RUNNING_SAGA}"))
            wait_until("the inbox is empty", lambda database=database: not database.query("SELECT id FROM vow_inbox"))
            self.assertEqual(open_rows.count("state = 'prepared'"), 1)

    def test_ten_databases_need_at_most_64_mib(self):
        databases = new_databases(*[Postgres, Mysql] * 5)
        agent = self.agent(*databases)
        with ThreadPoolExecutor(10) as pool:
            list(pool.map(self.assert_commits, databases * 3))
        self.assertLessEqual(agent.process.peak_memory_bytes(), 64 << 20)

    def test_development_node_embeds_an_agent(self):
        def is_served():
            resources = self.cluster.get("/v1/resources")["resources"]
            return any(info["resource"] == database.name and info["agents"] == 1 for info in resources)

        database = Database(shared(Postgres))
        self.cluster.nodes[0].process.kill()
        self.cluster = Cluster(self.sandbox, 1, ["--dev", f"--db={database.name}={database.url}"])
        wait_until("the embedded agent serves the database", is_served, interval=0.2)
        self.assert_commits(database)

        node = self.cluster.nodes[0].process
        node.signal(signal.SIGTERM)
        self.assertEqual(node.wait(), 0)
