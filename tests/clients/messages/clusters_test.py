"""The agents of two clusters that have the same database's URL."""
import json
import re
import shutil
import uuid

from agent import Agent
from conformance.fixture import nightly
from conformance.program import Database
from messages.fixture import MessagesTest, shared
from messages.relay import http_route
from processes import free_port, wait_until
from replication import Pair
from servers import VOW, Cluster, Mariadb, Postgres, output_of


def findings_of(cluster):
    return json.loads(cluster.vow("status", "--output=json", exit_codes=(0, 1, 2)))["findings"]


def wait_for_finding(cluster, kind):
    def find():
        return next((finding for finding in findings_of(cluster) if finding["kind"] == kind), None)

    return wait_until(f"`vow status` shows {kind}", find, interval=0.2)


def cluster_id(cluster):
    return str(cluster.get("/v1/cluster")["cluster_id"])


class TwoClusters(MessagesTest):
    """`self.cluster` is production."""

    server = Postgres

    def setUp(self):
        super().setUp()
        self.staging = Cluster(self.sandbox, 1)
        self.orders = self.service(shared(self.server))
        self.billing, self.staging_billing = self.receiver(), self.receiver()

    def agent(self, cluster, receiver, database=None, serve=True):
        settings = {"url": (database or self.orders.database).url, "serve": serve}
        return Agent(self.sandbox, cluster, {self.orders.name: settings}, routes=[http_route(receiver)])

    def publish_without_xid(self, key, payload):
        """Inserts the row of a saga step or a local transaction. Any relay would block another cluster's xid."""
        self.orders.database.query("INSERT INTO vow_outbox (id, topic, message_key, payload, created_at) "
                                   f"VALUES ('{uuid.uuid4()}', 'order-placed', '{key}', '{payload}', 1)")

    def start_production(self):
        agent = self.agent(self.cluster, self.billing)
        agent.wait_until_serving()
        self.orders.publish("order-placed", "42", "first")
        self.orders.wait_until_drained()
        return agent

    def bind(self, cluster):
        return cluster.vow("outbox", "bind", "--db", self.orders.database.url, "--reason=test")

    def wait_until_settled(self, agent):
        """Waits until the agent's relay is active, or has been rejected."""
        wait_until("the relay has started", lambda: agent.total("vow_relay_active") or "VOW-5086" in agent.errors())

    def assert_only_production_delivers(self):
        payloads = [str(number) for number in range(20)]
        for payload in payloads:
            self.publish_without_xid("43", payload)
        self.orders.wait_until_drained()

        self.assertEqual(self.staging_billing.requests, [])
        self.assertEqual(self.billing.first_arrivals("43"), payloads)

    def check_rejection(self, stray):
        self.wait_until_settled(stray)
        self.assert_only_production_delivers()

        self.assertIn(f"bound to cluster {cluster_id(self.cluster)}", stray.errors())
        # A killed predecessor of the agent keeps its lock until the lease expires.
        wait_until("staging has no lock", lambda: not self.staging.get("/v1/locks")["locks"])

        attempt = f"relay of cluster {cluster_id(self.staging)} is trying"
        self.assertIn(attempt, wait_for_finding(self.cluster, "outbox_conflict")["message"])
        self.assertIn(attempt, output_of(VOW, "outbox", "list", "--db", self.orders.database.url))


class StagingAgent(TwoClusters):
    def test_restart_with_the_url_of_production(self):
        self.start_production()
        stray = self.agent(self.staging, self.staging_billing, Database(shared(self.server)))
        stray.wait_until_serving()

        stray.process.kill()
        stray.configure({self.orders.name: self.orders.database.url}, http_route(self.staging_billing))
        stray.start()
        self.check_rejection(stray)
        wait_for_finding(self.staging, "database_mismatch")


@nightly
class OtherMistakes(TwoClusters):
    def test_first_start_of_staging(self):
        self.start_production()
        self.check_rejection(self.agent(self.staging, self.staging_billing))
        finding = wait_for_finding(self.staging, "outbox_conflict")
        self.assertIn(f"bound to cluster {cluster_id(self.cluster)}", finding["message"])

    def test_relay_that_does_not_serve(self):
        self.start_production()
        self.check_rejection(self.agent(self.staging, self.staging_billing, serve=False))

    def test_outbox_that_is_not_bound_yet(self):
        Agent(self.sandbox, self.cluster, {self.orders.name: self.orders.database.url}).wait_until_serving()
        self.publish_without_xid("42", "first")

        stray = self.agent(self.staging, self.staging_billing)
        self.wait_until_settled(stray)
        self.assertIn(f"cluster {cluster_id(self.cluster)} has used the database", stray.errors())
        self.assertEqual(self.staging_billing.requests, [])

    def test_other_name_for_an_outbox_that_is_not_bound_yet(self):
        Agent(self.sandbox, self.cluster, {self.orders.name: self.orders.database.url}).wait_until_serving()
        self.publish_without_xid("42", "first")

        databases = {"orders-staging": self.orders.database.url}
        stray = Agent(self.sandbox, self.staging, databases, routes=[http_route(self.staging_billing)])
        self.wait_until_settled(stray)
        self.assertIn(f"cluster {cluster_id(self.cluster)} has used the database", stray.errors())
        self.assertEqual(self.staging_billing.requests, [])

    def test_outbox_of_a_relay_that_does_not_bind(self):
        """No registration and no xid shows the cluster, as when the relay's user has only the documented privileges."""
        predecessor = self.agent(self.cluster, self.billing, serve=False)
        self.orders.publish("order-placed", "42", "first")
        self.orders.wait_until_drained()
        predecessor.process.kill()
        self.orders.database.query("DELETE FROM vow_fence WHERE name = 'vow/outbox_cluster'")
        self.publish_without_xid("42", "second")

        stray = self.agent(self.staging, self.staging_billing, serve=False)
        self.wait_until_settled(stray)
        self.assertIn("an earlier relay of an unknown cluster", stray.errors())

        predecessor.start()
        self.orders.publish("order-placed", "42", "third")
        self.billing.wait_for("42", "third")
        self.assertEqual(self.billing.first_arrivals("42"), ["first", "second", "third"])
        self.assert_only_production_delivers()

    def test_rejected_agent_of_the_same_cluster_takes_no_lock(self):
        production = self.start_production()
        production.process.kill()
        stray = self.agent(self.cluster, self.staging_billing, Database(shared(self.server)))
        wait_until("the cluster rejects the agent", lambda: "VOW-5170" in stray.errors())
        wait_until("the lease has expired", lambda: stray.total("vow_relay_active") or not self.cluster.get("/v1/locks")["locks"])
        self.assertEqual(stray.total("vow_relay_active"), 0)

        production.start()
        self.assert_only_production_delivers()

    def test_bind_moves_the_outbox(self):
        production = self.start_production()
        successor = self.agent(self.staging, self.staging_billing, serve=False)
        self.wait_until_settled(successor)

        output = self.bind(self.staging)
        self.assertIn(f"was bound to cluster {cluster_id(self.cluster)}", output)
        self.publish_without_xid("42", "second")
        wait_until("the former relay stops", lambda: f"bound to cluster {cluster_id(self.staging)}" in production.errors())

        self.staging_billing.wait_for("42", "second")
        self.assertEqual(self.billing.first_arrivals("42"), ["first"])

    def test_bind_takes_the_outbox_from_a_relay_of_another_name(self):
        self.orders.publish("order-placed", "42", "first")
        self.bind(self.staging)
        settings = {"url": self.orders.database.url, "serve": False}
        stray = Agent(self.sandbox, self.staging, {"staging-orders": settings}, routes=[http_route(self.staging_billing)])
        wait_until("staging's relay is active", lambda: stray.total("vow_relay_active"))

        self.bind(self.cluster)
        self.agent(self.cluster, self.billing)
        self.billing.wait_for("42", "first")

    def test_bind_fails_while_a_failover_could_undo_it(self):
        pair = Pair(self.sandbox, self.server.name)
        self.orders = self.service(pair)
        self.orders.publish("order-placed", "42", "first")
        self.bind(self.staging)
        if self.server is Postgres:
            self.orders.database.query(f"ALTER DATABASE {self.orders.database.name} SET synchronous_commit = local")

        pair.stop_standby()
        for _ in range(2):  # The second command finds the binding that the first has written.
            with self.assertRaisesRegex(OSError, "the commit did not return"):
                self.bind(self.cluster)

    def test_restored_cluster_keeps_the_outbox(self):
        production = self.start_production()
        production.process.kill()
        self.orders.publish("order-placed", "42", "second")
        self.orders.process.kill()
        [node], lost_id = self.cluster.nodes, cluster_id(self.cluster)
        node.process.kill()
        shutil.rmtree(node.data)

        output_of(VOW, "backup", "restore", "--empty", f"--cluster-id={lost_id}", "--reason=test", *node.flags)
        node.process.start()
        self.cluster.leader()
        self.cluster.vow("recover", "finish", "--all-resources", "--holders-stopped", "--reason=test",
                         f"--db={self.orders.name}={self.orders.database.url}", f"--confirm-resource={self.orders.name}")

        production.start()
        self.billing.wait_for("42", "second")

    def start_development_node(self):
        """Returns the ID of a new development cluster, once it serves the database."""
        port = free_port()
        listeners = ["--client.listen=127.0.0.1:0", "--peer.listen=127.0.0.1:0", f"--http.listen=127.0.0.1:{port}"]
        database = f"{self.orders.name}={self.orders.database.url}"
        command = [VOW, "serve", "--dev", f"--node.data={self.sandbox.directory()}", *listeners, "--db", database]
        node = self.sandbox.spawn(f"dev-{port}", command)

        def served_cluster():
            return re.search(rf"serving {self.orders.name} in \S+ for cluster (\d+)", node.log.read_text())

        return wait_until("the development node serves the database", served_cluster)[1]

    def bound_cluster(self):
        listing = output_of(VOW, "outbox", "list", "--output=json", "--db", self.orders.database.url)
        return str(json.loads(listing)["databases"][0]["cluster_id"])

    def test_development_node_leaves_the_unbound_outbox_of_another_cluster(self):
        Agent(self.sandbox, self.cluster, {self.orders.name: self.orders.database.url}).wait_until_serving()
        self.start_development_node()
        self.assertEqual(self.bound_cluster(), "None")

    def test_development_node_succeeds_only_another_one(self):
        for _ in range(2):
            development_id = self.start_development_node()
            self.assertEqual(self.bound_cluster(), development_id)

        self.bind(self.cluster)
        self.start_development_node()
        self.assertEqual(self.bound_cluster(), cluster_id(self.cluster))


@nightly
class OtherMistakesOnMariadb(OtherMistakes):
    server = Mariadb
