"""What an operator sees and does when messages do not arrive."""
import json
import re

from conformance.calls import Caller
from conformance.fixture import nightly
from conformance.messages.outbox import publish
from messages.fixture import MessagesTest, shared
from messages.relay import Relay, http_route
from processes import free_port, wait_until
from servers import VOW, Mariadb, Mysql, Postgres, output_of


def vow_outbox(service, *arguments):
    return output_of(VOW, "outbox", *arguments, "--db", service.database.url)


@nightly
class Operations(MessagesTest):
    def assert_other_key_is_not_delayed(self, service, receiver):
        for number in range(3):
            service.publish("order-placed", "other", str(number))
            receiver.wait_for("other", str(number), timeout=10)

    def test_stopped_relay(self):
        service, receiver = self.service(shared(Postgres)), self.receiver()
        relay = self.relay(service, http_route(receiver))
        service.publish("order-placed", "42", "placed")
        service.wait_until_drained()

        relay.process.kill()
        service.publish("order-placed", "42", "paid")
        finding = self.wait_for_finding("relay_missing")
        self.assertEqual(finding["resource"], service.name)
        self.assertIn("vow agent", finding["remedy"])

        relay.start()
        receiver.wait_for("42", "paid")
        self.wait_until_no_findings()

    def check_poison_message(self, server):
        service = self.service(shared(server))
        receiver = self.receiver(lambda message: 422 if message.payload == b"poison" else 204)
        relay = self.relay(service, http_route(receiver))
        service.publish("order-placed", "42", "before", "poison", "after")

        finding = self.wait_for_finding("messages_blocked")
        [poison] = service.blocked_messages()
        self.assertIn("422", finding["error"])
        self.assertIn(f"vow outbox drop {poison.id}", finding["remedy"])
        self.assertEqual(relay.metric("blocked_keys"), 1)
        self.assert_other_key_is_not_delayed(service, receiver)

        [listing] = json.loads(vow_outbox(service, "list", "--output=json"))["databases"]
        [listed] = [message for message in listing["messages"] if message.get("error")]
        self.assertEqual((listed["id"], listed["topic"], listed["key"]), (poison.id, "order-placed", "42"))
        self.assertIn("422", vow_outbox(service, "list"))
        self.assertEqual(receiver.first_arrivals("42"), ["before"])

        vow_outbox(service, "drop", poison.id, "--reason=test")
        receiver.wait_for("42", "after")
        self.assertEqual(receiver.first_arrivals("42"), ["before", "after"])
        self.wait_until_no_findings()

    def test_poison_message_on_postgres(self):
        self.check_poison_message(Postgres)

    def test_poison_message_on_mysql(self):
        self.check_poison_message(Mysql)

    def test_stuck_branch(self):
        orders, stock, receiver = self.service(shared(Postgres)), self.service(shared(Postgres)), self.receiver()
        self.relay(orders, http_route(receiver))

        caller = Caller(self)
        caller.call(orders, "/serve", {"xa": [publish("order-placed", "42", "placed")]})
        caller.call(stock, "/serve", {"tcc": {"try": [], "confirm": ["DELETE FROM reservation"], "cancel": []}})
        self.assertEqual(caller.commit(), "committed")
        [xid] = wait_until("the message has committed", lambda: orders.database.query("SELECT xid FROM vow_outbox"))
        orders.publish("order-placed", "42", "paid")
        self.assert_other_key_is_not_delayed(orders, receiver)

        finding = self.wait_for_finding("messages_blocked")
        self.assertIn(f"vow tx show {xid}", finding["remedy"])
        self.assert_other_key_is_not_delayed(orders, receiver)
        self.assertEqual(receiver.payloads("42"), [])

        stock.database.query("CREATE TABLE reservation (id int)")
        receiver.wait_for("42", "paid")
        self.assertEqual(receiver.first_arrivals("42"), ["placed", "paid"])
        self.wait_until_no_findings()

    def test_missing_route_and_unavailable_service_hold_only_their_topics(self):
        service, receiver = self.service(shared(Postgres)), self.receiver()
        down = {"services": {"mailer": {"url": f"http://127.0.0.1:{free_port()}"}},
                "routes": [{"topics": "mail", "service": "mailer"}]}
        relay = self.relay(service, down, http_route(receiver, "order-*"))
        service.publish("misspelled", "a", "unrouted")
        service.publish("mail", "b", "unavailable")

        wait_until("both messages have an error", lambda: len(service.blocked_messages()) == 2)
        self.assertIn("route", self.wait_for_finding("messages_blocked")["error"])
        self.assert_other_key_is_not_delayed(service, receiver)

        relay.process.kill()
        self.relay(service, http_route(receiver))
        receiver.wait_for("a", "unrouted")
        receiver.wait_for("b", "unavailable")
        self.wait_until_no_findings()


@nightly
class AccessControl(MessagesTest):
    is_secure = True

    def create_database_user(self, service):
        """Returns the relay's settings for a user that may use only its two tables."""
        database, user, password = service.database, f"relay_{service.name}", self.sandbox.directory() / "password"
        password.write_text("secret-of-the-relay\n")
        identification = "PASSWORD" if database.server.name == "postgres" else "IDENTIFIED BY"
        database.query(f"CREATE USER {user} {identification} 'secret-of-the-relay';"
                       f"GRANT SELECT, UPDATE, DELETE ON vow_outbox TO {user};"
                       f"GRANT SELECT, INSERT, UPDATE ON vow_fence TO {user}")
        return {"url": re.sub(r"//\w+@", f"//{user}@", database.url), "password_file": password}

    def test_relay_needs_only_its_lock_and_two_tables(self):
        environment = self.cluster.admit_services()
        services = [self.service(shared(server), environment=environment) for server in (Postgres, Mysql, Mariadb)]
        for service in services:
            work = {"xa": [publish("t", service.name, "retried")], "tcc": {"try": [], "confirm": [], "cancel": []}}
            self.assertEqual(service.run(work), "committed")

        token = json.loads(self.cluster.vow("token", "create", "relay", "--reason=test", "--output=json"))["secret"]
        self.cluster.vow("grant", "set", "token:relay", "--role=initiator", "--uses=relay/other", "--reason=test")
        receiver = self.receiver(lambda _: 422)
        relay = Relay(self.sandbox, self.cluster, {each.name: self.create_database_user(each) for each in services},
                      http_route(receiver), environment=environment | {"VOW_TOKEN": token})
        wait_until("the relay logs the missing grant", lambda: "vow grant" in relay.process.log.read_text())
        self.assertEqual(receiver.requests, [])

        locks = ",".join(f"relay/{service.name}" for service in services)
        self.cluster.vow("grant", "set", "token:relay", "--role=initiator", f"--uses={locks}", "--reason=test")
        for service in services:
            self.assertIn("422", service.wait_for_error())

        receiver.respond = lambda _: 204
        for service in services:
            receiver.wait_for(service.name, "retried")
            service.wait_until_drained()
        self.assertNotIn("secret-of-the-relay", relay.process.log.read_text())
