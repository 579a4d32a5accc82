"""The transfers of `bank`, whose branches publish messages, with relays to Kafka, to RabbitMQ and to an HTTP consumer."""
import contextlib
import functools

import agent
from chaos.checkers import outboxes
from chaos.faults import one_round
from chaos.history import Operation
from chaos.messages import deliveries
from chaos.messages.pipeline import Pipeline
from chaos.messages.publishing import PublishingTransfer, create_tables, published_messages
from chaos.messages.visibility import Visibility
from chaos.nemesis import STALL_SECONDS
from chaos.workloads.bank import Bank, choose_account, kind_of, run_transaction, serve_steps

# The faults that occur more than once in a round.
REPEATS = {"relay_kill": 8, "relay_pause": 4, "rabbitmq_kill": 4, "service_kill": 8, "leader_kill": 4}
# More transfers than in `bank` compete for the hot accounts. The timeout is short, because a dead initiator blocks one.
HOT_SHARE = 0.3
TIMEOUT_MS = 5000
MAX_RELAY_MIB = 128


class Messages(Bank):
    defaults = {"databases": ["postgres", "mysql", "mariadb"], "rate": 10, "faults": one_round(REPEATS)}
    relay_command = agent.COMMAND
    has_rabbitmq = True

    def __init__(self, sandbox, options):
        super().__init__(sandbox, options)
        self.checkers = (*self.checkers, outboxes, self.early, self.lost, self.invented, self.reordered, self.replays,
                         self.once, self.relays)
        self._by_id = {}
        self._published = self._arrived = None

        self._publishers = self._choose_publishers()
        for service in self._publishers:
            create_tables(service.database)
        self._pipeline = Pipeline(sandbox, self.system.cluster, self._publishers, self._environment,
                                  options.short_retentions, self.relay_command, self.has_rabbitmq)
        self.system.pipeline = self._pipeline

        visibility = Visibility(self._by_id, self._pipeline.kafka_messages, self._pipeline.http_messages)
        self._visibility = sandbox.enter_context(contextlib.closing(visibility))

    def next_operation(self, chooser):
        services = self._choose_participants(chooser, self._publishers)
        if chooser.random() < 0.1 and serve_steps(services):
            kind, modes = "saga", ["saga"] * len(services)
            send = functools.partial(self._run_saga, is_code=False)
        else:
            modes = [chooser.choice(service.modes) for service in services]
            kind = kind_of(modes)
            send = functools.partial(run_transaction, timeout_ms=TIMEOUT_MS)

        # Phase two usually ends before a relay polls. A slow confirm makes the relay wait for it.
        transfer = PublishingTransfer(services, modes, choose_account(chooser, HOT_SHARE), self.has_rabbitmq,
                                      http_publisher=chooser.choice(services) if chooser.random() < 0.5 else None,
                                      straggler=chooser.choice(services) if chooser.random() < 0.05 else None)
        self._by_id[transfer.id] = transfer

        fails = chooser.random() < 0.1
        return Operation(kind, services, modes, functools.partial(self._run, send, transfer, fails))

    def _choose_publishers(self):
        """Leaves out SQLite, because the checker `early` needs a database server."""
        return [service for service in self._services if service.database.server.name != "sqlite"]

    def _place(self, sdks, servers):
        """Uses each SDK and server once, because nine outboxes would saturate two cores.

        The offset gives MariaDB to C++, the only SDK with `xa` on it.
        """
        count = max(len(sdks), len(servers))
        return [(sdks[(number + 1) % len(sdks)], servers[number % len(servers)]) for number in range(count)]

    def early(self, system, history, options):
        self._visibility.close()
        yield from self._visibility.violations
        if self._visibility.failure:
            yield f"the check has stopped: {self._visibility.failure!r}"

    def lost(self, system, history, options):
        return deliveries.lost(*self._messages())

    def invented(self, system, history, options):
        return deliveries.invented(*self._messages())

    def reordered(self, system, history, options):
        return deliveries.reordered(*self._messages())

    def replays(self, system, history, options):
        published, arrived = self._messages()
        return deliveries.broken_replays(select("kafka", published), arrived)

    def once(self, system, history, options):
        published, _ = self._messages()
        effects = [payload for service in self._publishers
                   for payload in service.database.query("SELECT payload FROM consumed")]
        return deliveries.wrong_effects(select("http", published), effects)

    def relays(self, system, history, options):
        for relay in self._pipeline.relays:
            if not relay.process.is_running():
                yield f"a relay has exited; see {relay.process.log}"
        for topics in self._pipeline.stalled_topics:
            yield f"no message for {STALL_SECONDS} s in {', '.join(sorted(topics))}"
        if (peak := self._pipeline.peak_memory_bytes() >> 20) >= MAX_RELAY_MIB:
            yield f"a relay has used {peak} MiB"

    def statistics(self, history):
        published, arrived = self._published or {}, self._arrived or {}
        counts = {sink: count(select(sink, published)) for sink in ("kafka", "rabbitmq", "http")}
        return super().statistics(history) | {
            "messages": count(published),
            "messages_by_sink": counts,
            "duplicates_by_sink": {sink: count_duplicates(select(sink, arrived)) for sink in counts},
            "visibility_checks": self._visibility.checks,
            "relay_peak_mib": round(self._pipeline.peak_memory_bytes() / (1 << 20), 1)}

    def _messages(self):
        """Returns the published and the arrived messages, which are collected for the first checker."""
        if self._arrived is None:
            self._published = published_messages(self._publishers, self._by_id)
            self._arrived = self._pipeline.arrived_messages()
        return self._published, self._arrived


def select(sink, streams):
    return {stream: payloads for stream, payloads in streams.items() if stream.topic.startswith(sink)}


def count(streams):
    return sum(map(len, streams.values()))


def count_duplicates(streams):
    return sum(len(payloads) - len(set(payloads)) for payloads in streams.values())
