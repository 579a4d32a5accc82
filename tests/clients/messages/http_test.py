"""Messages to HTTP services."""
import collections
import datetime
import threading
import time

from conformance.fixture import nightly
from conformance.messages.outbox import publish
from conformance.pooler import Pooler
from conformance.sdks import SDKS
from messages.fixture import MessagesTest, shared
from messages.relay import Relay, http_route
from processes import wait_until
from servers import Mariadb, Mysql, Postgres

TRACE = "4bf92f3577b34da6a3ce929d0e0e4736"


class Http(MessagesTest):
    def test_committed_message_arrives_as_a_cloud_event(self):
        orders, stock = (self.service(shared(Postgres)) for _ in range(2))
        billing = self.receiver()
        route = http_route(billing, "order-*", allowed_headers="tenant")
        route["routes"][0]["path"] = "/events"

        for outcome, ending in (("rolled_back", {"fail": True}), ("committed", {})):
            message = publish("order-placed", "Müller 42", outcome, headers={"Tenant": "acme"})
            work = {"xa": [message, "INSERT INTO entry VALUES ('', '', '{message}')"],
                    "call": stock.call({"xa": ["UPDATE account SET balance = 0"]}), **ending}
            self.assertEqual(orders.run(work, {"traceparent": f"00-{TRACE}-00f067aa0ba902b7-01"}), outcome)
        self.relay(orders, route)
        billing.wait_for("Müller 42", "committed")
        orders.wait_until_drained()

        self.assertEqual({event.id for event in billing.messages}, set(orders.database.query("SELECT trace FROM entry")))
        event = billing.messages[0]
        expected = {"ce-specversion": "1.0", "ce-type": "order-placed", "ce-source": f"/vow/{orders.name}",
                    "ce-subject": "M%C3%BCller%2042", "content-type": "application/json", "tenant": "acme"}
        self.assertEqual({name: event.headers.get(name) for name in expected}, expected)
        self.assertEqual(event.path, "/events")
        self.assertIn(TRACE, event.headers["traceparent"])
        self.assertAlmostEqual(datetime.datetime.fromisoformat(event.headers["ce-time"]).timestamp(), time.time(), delta=300)

    @nightly
    def test_one_relay_serves_each_sdk_on_each_database(self):
        servers = [shared(Postgres), Pooler(self.sandbox, shared(Postgres)), shared(Mysql), shared(Mariadb)]
        services = [self.service(server, sdk) for server in servers for sdk in SDKS]
        receiver, payloads = self.receiver(), [bytes(range(256)), b"", b"x" * 512 * 1024]

        # The relay starts before the tables exist.
        Relay(self.sandbox, self.cluster, {each.name: each.database.url for each in services}, http_route(receiver))
        for service in services:
            service.publish("t", f"{service.name} \U0001f600", *payloads, headers={"content-type": "image/png"})

        for service in services:
            service.wait_until_drained()
            arrived = {each.id: each for each in receiver.messages if each.key == f"{service.name} \U0001f600"}.values()
            self.assertTrue([each.payload for each in arrived] == payloads, f"{service.sdk.name} on {service.database.url}")
            self.assertEqual({(each.headers["ce-source"], each.headers["content-type"]) for each in arrived},
                             {(f"/vow/{service.name}", "image/png")})

    @nightly
    def test_one_phase_commit_does_not_wait_for_its_deadline(self):
        """The leader never learns of such a transaction, so it takes the xid for open until the timeout of 60 s."""
        receiver = self.receiver()
        for server in (Postgres, Mysql, Mariadb):
            service = self.service(shared(server))
            self.assertEqual(service.run({"xa": [publish("t", service.name, "first")]}), "committed")
            [xid] = service.database.query("SELECT xid FROM vow_outbox")
            self.assertNotIn(xid, str(self.cluster.get("/v1/transactions")))

            self.relay(service, http_route(receiver))
            receiver.wait_for(service.name, "first", timeout=30)

    @nightly
    def test_keys_are_sent_in_parallel_and_each_in_order(self):
        def respond(message):
            in_flight[message.key] += 1
            overlaps.append(in_flight[message.key] > 1)
            if message.payload == b"0":
                all_keys.wait(timeout=20)
            time.sleep(0.01)  # The next request of this key must not arrive during this time.
            in_flight[message.key] -= 1
            return 200

        keys, versions = [f"key{number}" for number in range(8)], [str(number) for number in range(20)]
        in_flight, overlaps, all_keys = collections.Counter(), [], threading.Barrier(len(keys))
        service, receiver = self.service(shared(Postgres)), self.receiver(respond)
        service.commit(*(publish("t", key, version) for version in versions for key in keys))

        self.relay(service, http_route(receiver))
        service.wait_until_drained()
        self.assertFalse(any(overlaps))
        for key in keys:
            self.assertEqual(receiver.first_arrivals(key), versions)

    @nightly
    def test_large_messages_in_flight_are_limited(self):
        def respond(message):
            if message.key != "small":
                released.wait()
            return 204

        released = threading.Event()
        self.addCleanup(released.set)
        service, receiver = self.service(shared(Postgres)), self.receiver(respond)

        for number in range(12):
            service.publish("t", f"large-{number}", "x" * 512 * 1024)
        service.publish("t", "small", "0")
        self.relay(service, http_route(receiver))

        receiver.wait_for("small", "0")
        self.assertLessEqual(len(receiver.requests), 8 + 1)

        released.set()
        service.wait_until_drained()

    @nightly
    def test_hanging_retries_leave_requests_for_other_keys(self):
        def respond(message):
            if message.key == "good":
                return 204
            if message.key in failed:
                hanging.add(message.key)
                released.wait()
                return 204
            failed.add(message.key)
            return 500

        failed, hanging, released = set(), set(), threading.Event()
        self.addCleanup(released.set)
        service, receiver = self.service(shared(Postgres)), self.receiver(respond)

        for number in range(70):
            service.publish("t", f"bad-{number}", "0")
        self.relay(service, http_route(receiver))
        wait_until("the retries hang", lambda: len(failed) == 70 and len(hanging) >= 32)

        time.sleep(1)  # All retries are due by then.
        service.publish("t", "good", "0")
        receiver.wait_for("good", "0", timeout=15)

    @nightly
    def test_hanging_key_delays_no_other(self):
        def respond(message):
            if message.key == "hanging":
                released.wait()
            return 204

        released = threading.Event()
        self.addCleanup(released.set)
        service, receiver = self.service(shared(Postgres)), self.receiver(respond)

        # The hanging key has more messages than a batch.
        versions = [str(number) for number in range(1100)]
        service.publish("t", "hanging", *versions)
        self.relay(service, http_route(receiver))
        wait_until("the request hangs", lambda: receiver.requests)

        # All of these together arrive before the hanging request times out.
        for number in range(3):
            service.publish("t", "other", str(number))
            receiver.wait_for("other", str(number), timeout=8)
        self.assertEqual({each.payload for each in receiver.requests if each.key == "hanging"}, {b"0"})

        released.set()
        service.wait_until_drained(timeout=180)
        self.assertEqual(receiver.first_arrivals("hanging"), versions)

    @nightly
    def test_only_2xx_is_a_delivery(self):
        statuses = [302, 404, 409, 503, 202]
        service, receiver = self.service(shared(Postgres)), self.receiver(lambda _: statuses.pop(0) if statuses else 200)
        service.publish("t", "k", "first", "second")

        self.relay(service, http_route(receiver))
        receiver.wait_for("k", "second", timeout=120)
        self.assertEqual([each.payload for each in receiver.requests], [b"first"] * 5 + [b"second"])
        self.assertEqual(len({each.id for each in receiver.requests}), 2)

    @nightly
    def test_message_cannot_replace_the_credentials_of_a_service(self):
        secret = self.sandbox.directory() / "secret"
        secret.write_text("Bearer secret-of-billing\n")
        service, receiver = self.service(shared(Postgres)), self.receiver()
        service.publish("t", "k", "p", headers={"authorization": "Bearer forged", "host": "internal", "x-admin": "true"})

        self.relay(service, http_route(receiver, header_files={"authorization": secret}))
        headers = receiver.wait_for("k", "p").headers
        self.assertEqual((headers["authorization"], headers["host"], headers.get("x-admin")),
                         ("Bearer secret-of-billing", f"127.0.0.1:{receiver.port}", None))
