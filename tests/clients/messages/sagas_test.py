"""Messages that start sagas."""
import json

from conformance.calls import Journal
from conformance.fixture import nightly
from conformance.messages.outbox import outbox_rows
from messages.fixture import MessagesTest, shared
from processes import wait_until
from servers import Postgres


def step_input(journal, effect):
    return {"execute": [journal.write(effect)], "compensate": [], "refuse": False}


@nightly
class Sagas(MessagesTest):
    def setUp(self):
        super().setUp()
        self.orders, self.shipping = (self.service(shared(Postgres)) for _ in range(2))
        self.journal = Journal(None)

    def file_route(self):
        file = self.sandbox.directory() / "ship.json"
        step = {"name": "ship", "call": f"{self.shipping.name}/apply", "input": "$.input"}
        file.write_text(json.dumps({"name": "ship", "steps": [step]}))
        return {"routes": [{"topics": "*", "saga_file": file}]}

    def wait_for_effects(self, *effects):
        wait_until(f"the sagas have the effects {effects}", lambda: self.journal.visible(self.shipping) == list(effects))

    def test_repeated_message_starts_one_saga(self):
        self.orders.publish("t", "k", json.dumps(step_input(self.journal, "first")))
        self.orders.database.query("CREATE TABLE copy AS SELECT * FROM vow_outbox")
        [message] = outbox_rows(self.orders.database)
        self.relay(self.orders, self.file_route())
        self.wait_for_effects("first")
        self.orders.wait_until_drained()

        # The row returns, as if the relay had crashed before deleting it.
        columns = "id, topic, message_key, payload, created_at"
        self.orders.database.query(f"INSERT INTO vow_outbox ({columns}) SELECT {columns} FROM copy")
        self.orders.publish("t", "k", json.dumps(step_input(self.journal, "second")))
        self.orders.wait_until_drained()
        wait_until("the sagas have finished", lambda: not self.cluster.get("/v1/sagas?unfinished=true")["sagas"])

        self.assertEqual(self.journal.visible(self.shipping), ["first", "second"])
        self.assertEqual(len(self.cluster.get(f"/v1/sagas?name=ship&key={message.id}")["sagas"]), 1)

    def test_saga_continues_the_trace_of_its_message(self):
        trace = "4bf92f3577b34da6a3ce929d0e0e4736"
        step = {"execute": ["INSERT INTO entry VALUES ('', '', '{trace}')"], "compensate": [], "refuse": False}
        self.orders.publish("t", "k", "replaced below, because the publisher would expand the placeholder")
        headers = json.dumps({"traceparent": f"00-{trace}-00f067aa0ba902b7-01"})
        self.orders.database.query(f"UPDATE vow_outbox SET headers = '{headers}', payload = $${json.dumps(step)}$$")

        self.relay(self.orders, self.file_route())
        traces = wait_until("the step has run", lambda: self.shipping.database.query("SELECT trace FROM entry"))
        self.assertEqual(traces, [trace])

    def test_payload_is_the_input_of_a_saga_as_code(self):
        steps = [{"name": "ship", "call": f"{self.shipping.name}/apply", "input": step_input(self.journal, "shipped")}]
        self.orders.publish("t", "k", json.dumps(steps))
        self.relay(self.orders, {"routes": [{"topics": "t", "saga": self.shipping.name}]})
        self.wait_for_effects("shipped")

    def test_payload_that_is_not_json_blocks_only_its_key(self):
        self.orders.publish("t", "bad", "{", json.dumps(step_input(self.journal, "overtaking")))
        self.orders.publish("t", "good", json.dumps(step_input(self.journal, "good")))
        self.relay(self.orders, self.file_route())

        self.assertIn("JSON", self.orders.wait_for_error())
        self.wait_for_effects("good")
        self.assertEqual([row.payload for row in self.orders.blocked_messages()], [b"{"])
        self.assertEqual(sum(row.key == "bad" for row in outbox_rows(self.orders.database)), 2)
