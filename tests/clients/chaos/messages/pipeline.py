"""The path of a message after its commit: two relays, the brokers, and the consumers."""
import collections
import itertools
import json
import random
import time

from chaos import retentions
from chaos.messages.deliveries import Stream
from chaos.messages.publishing import topic_of
from chaos.nemesis import STALL_SECONDS
from messages.kafka import Kafka, library
from messages.rabbitmq import EXCHANGE, QUORUM, Rabbitmq
from messages.received import Receiver
from messages.relay import Relay, http_route, kafka_route, rabbitmq_route
from processes import wait_until

PARTITIONS = 2
# A restarted broker waits until the session of its previous process has expired.
BROKER_SETTINGS = {"broker.session.timeout.ms": 4000, "broker.heartbeat.interval.ms": 500}
# The share of the HTTP messages to which the consumer responds with an error after its commit, so that they return.
REPEATED_SHARE = 0.03
END = b"end"


class Pipeline:
    """Each relay process serves the databases of all services, so each database has an active and a standby relay."""

    def __init__(self, sandbox, cluster, services, environment, backdates_inbox, relay_command, has_rabbitmq):
        self.publishers = services
        self._backdates_inbox = backdates_inbox
        self._topics = [topic_of("kafka", service) for service in services]
        # The next service consumes a service's HTTP messages.
        self._consumers = {topic_of("http", service): consumer
                           for service, consumer in zip(services, services[1:] + services[:1])}
        self._peak_memory_bytes = 0
        self.stalled_topics = []  # for each stall, the topics without a new message

        self.kafka = Kafka(sandbox, settings=BROKER_SETTINGS)
        for topic in self._topics:
            self.kafka.create_topic(topic, PARTITIONS)
        self.kafka_messages = sandbox.enter_context(self.kafka.consume(*self._topics)).messages

        receiver = sandbox.enter_context(Receiver(self._consume))
        self.http_messages = receiver.requests

        self._routes = [kafka_route(self.kafka.addresses(), "kafka.*"), http_route(receiver, "http.*")]
        self._queues = []
        if has_rabbitmq:
            self._start_rabbitmq(sandbox)

        self.relays = [Relay(sandbox, cluster, self._urls(), *self._routes, environment=environment, command=relay_command)
                       for _ in range(2)]

    def _start_rabbitmq(self, sandbox):
        """The queues have no consumer until the end, so each message must survive all later kills of the broker."""
        self.rabbitmq = Rabbitmq(sandbox)
        self._queues = [self.rabbitmq.create_queue(topic_of("rabbitmq", service), queue_type)
                        for service, queue_type in zip(self.publishers, itertools.cycle([{}, QUORUM]))]
        self._routes.append(rabbitmq_route(self.rabbitmq.addresses(), "rabbitmq.*", exchange=EXCHANGE,
                                           **self.rabbitmq.credentials()))

    def redeploy_relays(self):
        """Restarts each relay with the databases' current URLs."""
        for relay in self.relays:
            self.kill(relay)
            relay.configure(self._urls(), *self._routes)
            relay.start()

    def replace_with_agent(self, relay, vow):
        """Restarts a relay from the binary `vow`, as an agent that also serves the resources."""
        self.kill(relay)
        databases = {name: {"url": url, "serve": True} for name, url in self._urls().items()}
        relay.configure(databases, *self._routes)
        relay.deploy((vow, "agent"))
        relay.wait_until_serving()

    def busiest_relay(self):
        """Returns the relay that is active for most databases, once all of them deliver."""
        self._wait_until_flowing()
        return max(self.relays, key=lambda relay: relay.metric("active"))

    def wait_for_takeover(self, relay):
        [successor] = (other for other in self.relays if other is not relay)
        successor.wait_until_active(len(self.publishers))

    def kill(self, relay):
        self.peak_memory_bytes()
        relay.process.kill()

    def peak_memory_bytes(self):
        """Returns the highest resident memory of any relay process so far, including the killed ones."""
        peaks = [relay.process.peak_memory_bytes() for relay in self.relays if relay.process.is_running()]
        self._peak_memory_bytes = max([self._peak_memory_bytes, *peaks])
        return self._peak_memory_bytes

    def arrived_messages(self):
        """Returns the payloads of each stream in the order of arrival. Call it once, when the outboxes are empty."""
        self._read_to_the_end()
        queued = [message for queue in self._queues for message in queue.drain()]

        arrived = collections.defaultdict(list)
        for message in self.kafka_messages + self.http_messages + queued:
            if message.payload != END:
                arrived[Stream(message.topic, message.key)].append(message.payload.decode())
        return dict(arrived)

    def _urls(self):
        return {service.name: service.database.url for service in self.publishers}

    def _consume(self, message):
        """Applies the effect of an HTTP message, and returns the status."""
        statements = [f"-- once {json.dumps({'consumer': 'chaos', 'id': message.id})}",
                      f"INSERT INTO consumed VALUES ('{message.payload.decode()}')"]
        if self._backdates_inbox:
            statements.append(retentions.backdate_inbox("chaos", message.id))

        try:
            response = self._consumers[message.topic].post("/local", sql=statements)
        except OSError:
            return 503
        return 204 if response["outcome"] == "committed" and random.random() >= REPEATED_SHARE else 500

    def _wait_until_flowing(self):
        """Waits for a new message from each database. Otherwise a relay's next fault could hide that it was stuck."""
        silent, position = set(self._topics), len(self.kafka_messages)
        deadline = time.monotonic() + STALL_SECONDS
        while silent and time.monotonic() < deadline:
            time.sleep(0.1)
            recent = self.kafka_messages[position:]
            position += len(recent)
            silent -= {message.topic for message in recent}

        if silent:
            self.stalled_topics.append(silent)

    def _read_to_the_end(self):
        """Appends a marker to each partition, and waits for it, so that the checkers see every replay whole."""
        position = len(self.kafka_messages)
        producer = library().Producer(self.kafka.client_settings() | {"enable.idempotence": True})
        for topic in self._topics:
            for partition in range(PARTITIONS):
                producer.produce(topic, END, partition=partition)
        producer.flush(STALL_SECONDS)

        def has_all_markers():
            markers = sum(message.payload == END for message in self.kafka_messages[position:])
            return markers == len(self._topics) * PARTITIONS

        wait_until("the consumer has reached the end of each partition", has_all_markers, STALL_SECONDS)
