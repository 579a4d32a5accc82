"""The servers of the benchmark, and the operations that several measurements share."""
import contextlib
import os
import random
import signal
import time
import uuid

import confluent_kafka
import psycopg
import vow.postgres

from messages.kafka import Kafka
from messages.relay import Relay, kafka_route
from processes import wait_until
from servers import Cluster, Postgres

PAYLOAD = os.urandom(256)
KEYS = 10_000
BATCH = 1000  # as in the relay

INSERT_BACKLOG = """
    insert into {table} (id, topic, message_key, payload, xid, created_at)
    select gen_random_uuid(), %(topic)s, mod(n, %(keys)s), %(payload)s, (%(xids)s::text[])[mod(n, %(batch)s) + 1],
           extract(epoch from now()) * 1000
    from generate_series(1, %(count)s::int) as n"""


class System:
    """One durable node, a Kafka broker, and the PostgreSQL servers `east` and `west`. Only `east` gets relays."""

    def __init__(self, sandbox):
        self.sandbox = sandbox
        self.cluster = Cluster(sandbox, 1)
        self.kafka = Kafka(sandbox, java_options=["-XX:+UseSerialGC"])
        self._urls = {name: Postgres(sandbox, durable=True).url("postgres") for name in ("east", "west")}

        self.connections = {name: self.connect(url) for name, url in self._urls.items()}
        for connection in self.connections.values():
            connection.execute("create table account (id int primary key, balance bigint not null)")
            connection.execute(f"insert into account select generate_series(0, {KEYS - 1}), 0")

        self._client = sandbox.enter_context(self.new_client())
        self._resources = {name: vow.postgres.Postgres(self._client, name, url) for name, url in self._urls.items()}
        create_outbox(self._resources["east"])
        self._xids = self._commit_transactions()

    def connect(self, url):
        return self.sandbox.enter_context(psycopg.connect(url, autocommit=True))

    def new_client(self):
        return vow.Client(self.cluster.addresses("http.listen"))

    def transfer(self, publisher=None, topic=None):
        """Commits a transaction in both databases, in which the named one publishes a message. Returns its ID."""
        def work(_):
            account = random.randrange(KEYS)
            for resource, amount in zip(self._resources.values(), (-1, 1)):
                resource.connection().execute("update account set balance = balance + %s where id = %s", (amount, account))
            return self._resources[publisher].publish(topic, str(account), PAYLOAD) if publisher else None

        return self._client.run(work, "transfer")

    def insert_backlog(self, topic, count, connection=None, table="vow_outbox"):
        """Inserts messages in one statement. Each message of a batch belongs to another committed transaction."""
        parameters = {"topic": topic, "keys": KEYS, "payload": PAYLOAD, "xids": self._xids, "batch": BATCH, "count": count}
        (connection or self.connections["east"]).execute(INSERT_BACKLOG.format(table=table), parameters)

    def wait_until_drained(self, connection=None):
        def is_empty():
            return (connection or self.connections["east"]).execute("select max(seq) from vow_outbox").fetchone()[0] is None

        wait_until(f"the outbox is empty; see {self.sandbox.logs}", is_empty, timeout=900, interval=0.01)

    def warm_up(self, topic, connection=None):
        """Waits until a new relay has opened its producer and has delivered a message."""
        self.insert_backlog(topic, 1, connection)
        self.wait_until_drained(connection)

    def discard_dead_rows(self, table="vow_outbox"):
        """Keeps autovacuum from disturbing the next run."""
        self.connections["east"].execute(f"truncate {table}")

    @contextlib.contextmanager
    def relay(self, databases=None):
        relay = Relay(self.sandbox, self.cluster, databases or {"east": self._urls["east"]},
                      kafka_route(self.kafka.addresses()))
        try:
            yield relay
        finally:
            relay.process.signal(signal.SIGTERM)
            relay.process.wait()

    def new_producer(self):
        """Returns a transactional producer with the relay's guarantees."""
        settings = {"transactional.id": str(uuid.uuid4()), "max.in.flight": 1, "socket.nagle.disable": True}
        producer = confluent_kafka.Producer(self.kafka.client_settings() | settings)
        producer.init_transactions()
        return producer

    def _commit_transactions(self):
        """Returns the xids of one batch of real transactions."""
        for _ in range(BATCH):
            self.transfer("west", "unused")
        return [xid for (xid,) in self.connections["west"].execute("delete from vow_outbox returning xid")]


def create_outbox(resource):
    with resource.local() as connection:
        resource.publish("unused", "key", PAYLOAD)
        connection.execute("delete from vow_outbox")


def send_directly(producer, topic, ids):
    """Sends one Kafka transaction, with the keys and headers of the relay's messages."""
    producer.begin_transaction()
    for number, message_id in enumerate(ids):
        producer.produce(topic, PAYLOAD, str(number), headers=[("id", message_id)])
    producer.commit_transaction()


def repeat(function, seconds):
    """Returns the results of calling a function for some time, and the exact duration."""
    results, start = [], time.monotonic()
    while (elapsed := time.monotonic() - start) < seconds:
        results.append(function())
    return results, elapsed
