"""Failovers of the relay, of the leader, and of databases with a synchronous standby."""
import time
import uuid

from conformance.failover_test import interrupt_wait
from conformance.fixture import background, nightly
from conformance.messages.outbox import outbox_rows, publish
from conformance.pooler import Pooler
from messages.fixture import MessagesTest, shared
from messages.relay import http_route
from processes import wait_until
from replication import Pair
from servers import Postgres


def insert(database, payload):
    """Publishes with plain SQL, which unlike an SDK does not notice an interrupted wait for the standby."""
    database.query("INSERT INTO vow_outbox (id, topic, message_key, payload, created_at) "
                   f"VALUES ('{uuid.uuid4()}', 't', 'k', '{payload}', {int(time.time() * 1000)})")


@nightly
class Takeover(MessagesTest):
    nodes = 3

    def test_delivery_survives_the_relay_and_the_leader(self):
        def commit(payload):
            work = {"xa": [publish("t", "k", payload)], "tcc": {"try": [], "confirm": [], "cancel": []}}
            self.assertEqual(service.run(work), "committed")

        service, receiver = self.service(shared(Postgres)), self.receiver()
        commit("first")
        active = self.relay(service, http_route(receiver))
        receiver.wait_for("k", "first")
        standby = self.relay(service, http_route(receiver))
        commit("second")
        service.wait_until_drained()
        self.assertEqual((standby.metric("active"), standby.metric("delivered_total")), (0, 0))

        active.process.kill()
        commit("third")
        self.cluster.leader().process.kill()
        self.cluster.leader()
        commit("fourth")
        receiver.wait_for("k", "fourth")
        self.assertEqual(receiver.first_arrivals("k"), ["first", "second", "third", "fourth"])


@nightly
class Standby(MessagesTest):
    def check_promotion(self, pair, server):
        service, receiver = self.service(server), self.receiver()
        service.publish("t", "k", "replicated")
        self.relay(service, http_route(receiver))
        service.wait_until_drained()

        # The message becomes visible on the primary, although the standby lacks it. Only a restart ends MySQL's wait.
        pair.stop_standby()
        background.submit(insert, service.database, "lost")
        interrupt_wait(pair, "terminate" if pair.name == "postgres" else "restart")
        wait_until("the message is visible", lambda: outbox_rows(service.database) or len(receiver.requests) > 1)

        # The relay's own write must wait too, and an interruption of that wait proves nothing.
        for is_killed in (False, True, False):
            wait_until("the relay waits for the standby", lambda: pair.waiting_sessions() or len(receiver.requests) > 1)
            self.assertEqual(receiver.payloads("k"), ["replicated"], "the failover would leave a message without its data")
            if pair.name == "postgres":
                pair.interrupt_waits(is_killed)

        pair.fail_over()
        wait_until("the new primary accepts connections", lambda: outbox_rows(service.database) == [])
        insert(service.database, "promoted")
        receiver.wait_for("k", "promoted")
        self.assertEqual(receiver.first_arrivals("k"), ["replicated", "promoted"])
        service.wait_until_drained()

    def test_postgres(self):
        pair = Pair(self.sandbox, "postgres")
        self.check_promotion(pair, pair)

    def test_postgres_behind_pgbouncer(self):
        pair = Pair(self.sandbox, "postgres")
        self.check_promotion(pair, Pooler(self.sandbox, pair))

    def test_mysql(self):
        pair = Pair(self.sandbox, "mysql")
        self.check_promotion(pair, pair)

    def test_mariadb(self):
        pair = Pair(self.sandbox, "mariadb")
        self.check_promotion(pair, pair)
