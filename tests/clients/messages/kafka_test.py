"""Messages to real Kafka brokers. tools/dev/clients.sh downloads Kafka only for the tests of this file."""
import functools
import itertools
import os
import re
import threading

from conformance.fixture import nightly
from conformance.messages.outbox import Topic, outbox_rows, publish
from conformance.proxy import Message, Trap
from messages.fixture import MessagesTest, shared
from messages.kafka import PASSWORD, SCRAM_MECHANISMS, USERNAME, Kafka, library
from messages.relay import http_route, kafka_route
from processes import BUILD, suite_scope, wait_until
from servers import Mysql, Postgres, Sandbox, output_of

NEWER_LIBRDKAFKA = BUILD / "librdkafka/lib/librdkafka.so.1"
# A request begins with its size and its API key.
INIT_PRODUCER_ID = Message("kafka", rb"^.{4}\x00\x16")
SMALL_MESSAGES = {"max.message.bytes": "2000"}


@functools.cache
def shared_kafka():
    return Kafka(suite_scope.enter_context(Sandbox("kafka")), secure=True)


def java_partition(key, partitions):
    """Returns the partition that Kafka's Java client chooses: the key's MurmurHash2, without its sign bit."""
    def mix(value):
        return value * 0x5bd1e995 % 2**32

    whole = len(key) - len(key) % 4
    value = 0x9747b28c ^ len(key)
    for start in range(0, whole, 4):
        word = mix(int.from_bytes(key[start:start + 4], "little"))
        value = mix(value) ^ mix(word ^ word >> 24)
    if key[whole:]:
        value = mix(value ^ int.from_bytes(key[whole:], "little"))

    value = mix(value ^ value >> 13)
    return (value ^ value >> 15) % 2**31 % partitions


def oversized_payload():
    """Returns text that compression cannot shrink below the limit. A few of them need several requests."""
    return os.urandom(200_000).hex()


def record_rejections(database):
    """Makes the table `blamed` list the ID of each rejected message, even if its error is cleared again."""
    database.query("CREATE TABLE blamed (id text);"
                   "CREATE FUNCTION blame() RETURNS trigger LANGUAGE plpgsql "
                   "AS $$ BEGIN INSERT INTO blamed VALUES (new.id); RETURN NULL; END $$;"
                   "CREATE TRIGGER blame AFTER UPDATE ON vow_outbox FOR EACH ROW "
                   "WHEN (new.error LIKE '%rejected the message%') EXECUTE FUNCTION blame()")


class KafkaTest(MessagesTest):
    def setUp(self):
        super().setUp()
        self.kafka = self.start_kafka()
        self.addCleanup(self.kafka.network.heal)
        self.orders = self.service(shared(Postgres))
        self.topic = Topic().name

    def start_kafka(self):
        return shared_kafka()

    def create_and_consume(self, topic=None, partitions=1, settings=()):
        self.kafka.create_topic(topic or self.topic, partitions, settings)
        return self.sandbox.enter_context(self.kafka.consume(topic or self.topic))

    def kafka_relay(self, listener="plain", environment=(), **settings):
        return self.relay(self.orders, kafka_route(self.kafka.addresses(listener), **settings), environment=environment)

    def deliver(self, consumer, payload, key="k"):
        self.orders.publish(self.topic, key, payload)
        consumer.wait_for(key, payload)
        self.orders.wait_until_drained()

    def catch_up(self, consumer):
        """Waits until the consumer has all that the topic's only partition has committed so far."""
        marker, producer = os.urandom(8).hex(), library().Producer(self.kafka.client_settings())
        producer.produce(self.topic, marker, "marker")
        self.assertEqual(producer.flush(60), 0)
        consumer.wait_for("marker", marker)


@nightly
class Records(KafkaTest):
    def test_record_has_the_message_in_the_partition_of_the_java_client(self):
        self.orders = self.service(shared(Mysql))
        consumer, keys = self.create_and_consume(partitions=7), [f"ü{number**3}" for number in range(100)]
        self.orders.commit(*(publish(self.topic, key, bytes(range(256)), headers={"Tenant": "é"}) for key in keys))
        self.orders.publish(self.topic, "empty", "")
        rows = outbox_rows(self.orders.database)

        self.kafka_relay()
        wait_until("all messages arrive", lambda: len({each.id for each in consumer.messages}) == len(rows))
        records = {each.id: each for each in consumer.messages}
        for row in rows:  # A null value instead of an empty one would delete its key from a compacted topic.
            record = records[row.id]
            self.assertEqual((record.key, record.payload), (row.key, row.payload))
            self.assertEqual(record.headers, (row.headers or {}) | {"id": row.id})
            self.assertEqual(record.partition, java_partition(row.key.encode(), 7), row.key)

    def test_rejected_messages_hold_only_their_keys(self):
        consumer = self.create_and_consume(settings=SMALL_MESSAGES)
        self.kafka_relay()
        self.deliver(consumer, "connected")
        record_rejections(self.orders.database)

        # One batch has several rejected messages. The valid ones also exceed the limit if they are sent together.
        poison = {f"bad{number}": oversized_payload() for number in range(8)}
        valid = {f"good{number}": [os.urandom(100).hex() for _ in range(3)] for number in range(8)}
        sequences = {key: ["before", payload, "after"] for key, payload in poison.items()} | valid
        self.orders.commit(*(publish(self.topic, key, payloads[position])
                             for position in range(3) for key, payloads in sequences.items()))

        # A producer that is kept after a rejection times out, or fails valid batches.
        wait_until("only the blocked messages remain", lambda: len(outbox_rows(self.orders.database)) == 2 * len(poison), 30)
        wait_until("each poison has an error", lambda: len(self.orders.blocked_messages()) == len(poison), 30)
        poison_ids = {row.id for row in outbox_rows(self.orders.database) if row.payload.decode() == poison[row.key]}
        self.assertRegex(self.orders.wait_for_error(), "(?i)too large")
        for number in range(10):
            self.orders.publish(self.topic, "later", str(number))
            consumer.wait_for("later", str(number), timeout=10)

        self.catch_up(consumer)
        self.assertEqual({key: consumer.first_arrivals(key) for key in sequences}, dict.fromkeys(poison, ["before"]) | valid)
        self.assertEqual(set(self.orders.database.query("SELECT id FROM blamed")), poison_ids)

        self.kafka.configure_topic(self.topic, "max.message.bytes", 1 << 20)
        self.orders.wait_until_drained(timeout=120)
        self.catch_up(consumer)
        for key, payloads in sequences.items():
            self.assertTrue(consumer.first_arrivals(key) == payloads, key)

    def test_missing_topic_delays_no_other(self):
        consumer, missing = self.create_and_consume(), Topic().name
        self.kafka_relay()
        self.deliver(consumer, "connected")

        # The client would wait 30 s for the topic to appear.
        self.orders.commit(publish(missing, "k", "early"), publish(self.topic, "k", "same batch"))
        consumer.wait_for("k", "same batch", timeout=15)
        self.assertIn(missing, self.orders.wait_for_error())
        self.orders.publish(self.topic, "k", "later")
        consumer.wait_for("k", "later", timeout=15)

        self.create_and_consume(missing).wait_for("k", "early", timeout=120)

    def test_deleted_topic_delays_no_other(self):
        consumer, deleted = self.create_and_consume(), Topic().name
        self.kafka.create_topic(deleted)
        self.kafka_relay()
        self.orders.publish(deleted, "k", "delivered")
        self.deliver(consumer, "connected")

        # The producer still has the topic's metadata, and would retry until its transaction times out.
        self.kafka.delete_topic(deleted)
        self.orders.commit(publish(deleted, "k", "blocked"), publish(self.topic, "k", "same batch"))
        consumer.wait_for("k", "same batch", timeout=12)
        self.assertIn(deleted, self.orders.wait_for_error())

        self.create_and_consume(deleted).wait_for("k", "blocked", timeout=120)


@nightly
class Fencing(KafkaTest):
    def hold_request(self, message):
        """Holds a request to the proxied listener. Returns an event for its arrival, and a function that passes it on."""
        def hold():
            arrived.set()
            return released.wait()

        def observe(_channel, _connection, data, is_request):
            if not is_request:
                responded.set()
            return data

        def release():
            self.kafka.network.filter = observe
            released.set()
            self.assertTrue(responded.wait(60), "the broker has not responded")

        arrived, released, responded = (threading.Event() for _ in range(3))
        self.addCleanup(released.set)
        self.kafka.network.trap = Trap("before", message, hold)
        return arrived, release

    def test_late_write_of_a_paused_relay_is_rejected(self):
        consumer, old = self.create_and_consume(), self.kafka_relay("proxied")
        self.deliver(consumer, "connected")
        arrived, release = self.hold_request(Message("kafka", b"old-value"))
        self.orders.publish(self.topic, "k", "old-value")
        self.assertTrue(arrived.wait(60))

        with old.process.paused():
            self.kafka_relay()
            self.deliver(consumer, "new-value")
            release()

        wait_until("the old relay stands by", lambda: old.metric("active") == 0)
        self.catch_up(consumer)
        self.assertEqual(consumer.payloads("k")[-1], "new-value")

    def test_late_producer_of_a_paused_relay_does_not_stop_its_successor(self):
        consumer = self.create_and_consume()
        self.orders.publish(self.topic, "k", "old-value")
        arrived, release = self.hold_request(INIT_PRODUCER_ID)
        old = self.kafka_relay("proxied")
        self.assertTrue(arrived.wait(60))

        with old.process.paused():
            self.kafka_relay()
            self.deliver(consumer, "new-value")
            release()  # Kafka now obeys the old relay.

        self.deliver(consumer, "newest-value")
        self.catch_up(consumer)
        self.assertEqual(consumer.first_arrivals("k"), ["old-value", "new-value", "newest-value"])
        self.assertEqual(consumer.payloads("k")[-1], "newest-value")

    def test_new_producer_sends_nothing_if_there_is_a_successor(self):
        """The test plays the successor, so that the relay's lease stays valid, and only the token can stop it."""
        consumer, relay = self.create_and_consume(), self.kafka_relay()
        self.deliver(consumer, "connected")

        transactional_id = f"vow-{self.cluster.get('/v1/cluster')['cluster_id']}-{self.orders.name}.main"
        library().Producer(self.kafka.client_settings() | {"transactional.id": transactional_id}).init_transactions(60)
        self.orders.database.query("UPDATE vow_fence SET token = token + 1000000000000 WHERE name LIKE 'relay/%'")
        self.orders.publish(self.topic, "k", "fenced")

        wait_until("the relay stops", lambda: relay.metric("active") == 0)
        self.catch_up(consumer)
        self.assertEqual(consumer.first_arrivals("k"), ["connected"])

        self.orders.database.query("UPDATE vow_fence SET token = 0 WHERE name LIKE 'relay/%'")
        consumer.wait_for("k", "fenced")


@nightly
class Security(KafkaTest):
    def setUp(self):
        super().setUp()
        self.consumer = self.create_and_consume()
        self.tls = {"tls": True, "ca_file": self.kafka.certificates / "ca.crt"}

    def sasl(self, mechanism, password=PASSWORD):
        file = self.sandbox.directory() / "password"
        file.write_text(f"{password}\n")
        return self.tls | {"sasl_mechanism": mechanism, "username": USERNAME, "password_file": file}

    def assert_delivers(self, listener, settings, environment=()):
        relay = self.kafka_relay(listener, environment, **settings)
        self.deliver(self.consumer, str(relay.port))
        relay.process.kill()

    def assert_fails(self, listener, settings, cause):
        """Checks the error that `vow status` shows, and that the other sink of the relay keeps working."""
        receiver, topic = self.receiver(), Topic().name
        self.orders.publish(self.topic, "k", "blocked")
        relay = self.relay(self.orders, http_route(receiver, topic), kafka_route(self.kafka.addresses(listener), **settings))
        self.orders.publish(topic, "k", "other sink")
        receiver.wait_for("k", "other sink", timeout=20)

        error = self.orders.wait_for_error()
        self.assertRegex(error, cause)
        self.assertNotIn(PASSWORD, error + relay.process.log.read_text())

    def test_tls(self):
        self.assert_delivers("tls", self.tls)

    def test_client_certificate(self):
        files = {"cert_file": self.kafka.certificates / "relay.crt", "key_file": self.kafka.certificates / "relay.key"}
        self.assert_delivers("mtls", self.tls | files)

    def test_unknown_authority(self):
        self.assert_fails("tls", {"tls": True}, "certificate verify failed")

    def test_plain(self):
        self.assert_delivers("sasl", self.sasl("PLAIN"))

    def test_wrong_password(self):
        self.assert_fails("sasl", self.sasl("PLAIN", f"not-the-{PASSWORD}"), "(?i)invalid username or password")

    def test_forbidden_topic_delays_no_other(self):
        """The topic's metadata is readable, so only a failed transaction reveals the missing permission."""
        forbidden = Topic().name
        blocked = self.create_and_consume(forbidden)
        self.kafka.allow("describe", forbidden)
        self.orders.commit(publish(forbidden, "k", "blocked"), publish(self.topic, "k", "same batch"))

        self.kafka_relay("sasl", **self.sasl("PLAIN"))
        self.consumer.wait_for("k", "same batch", timeout=30)
        self.assertRegex(self.orders.wait_for_error(), f"{forbidden}.*authorization failed")
        self.orders.publish(self.topic, "k", "later")
        self.consumer.wait_for("k", "later", timeout=15)

        self.kafka.allow("write", forbidden)
        blocked.wait_for("k", "blocked", timeout=120)

    def test_scram(self):
        if not NEWER_LIBRDKAFKA.exists():
            self.skipTest("needs micromamba")

        for mechanism in SCRAM_MECHANISMS:
            self.assert_delivers("sasl", self.sasl(mechanism), {"LD_LIBRARY_PATH": str(NEWER_LIBRDKAFKA.parent)})

    def test_scram_with_an_old_library_names_the_cause(self):
        version = output_of("pkg-config", "--modversion", "rdkafka")
        if [int(part) for part in re.findall(r"\d+", version)] >= [2, 6, 1]:
            self.skipTest("the system's librdkafka is new enough")
        self.assert_fails("sasl", self.sasl("SCRAM-SHA-512"), r"librdkafka.*2\.6\.1")


@nightly
class ThreeBrokers(KafkaTest):
    def start_kafka(self):
        return Kafka(self.sandbox, size=3)

    def test_each_broker_can_crash(self):
        def publish_versions():
            versions.extend(itertools.islice(map(str, numbers), 20))
            for version in versions[-20:]:
                self.orders.commit(*(publish(self.topic, key, version) for key in keys))

        consumer = self.create_and_consume(partitions=6)
        keys, numbers, versions = [f"key{number}" for number in range(12)], itertools.count(), []
        self.kafka_relay()
        self.deliver(consumer, "connected")

        # Each broker leads some partitions, and one coordinates the relay's transactions.
        for broker in self.kafka.brokers:
            publish_versions()
            broker.process.kill()
            publish_versions()
            self.orders.wait_until_drained(timeout=180)
            broker.start()
            self.kafka.wait_until_ready()

        for key in keys:
            consumer.wait_for(key, versions[-1])
            self.assertEqual(consumer.first_arrivals(key), versions)
