"""The relay as a process: signals, health checks, logs, and the credentials of its databases."""
import json
import shutil
import signal
import threading

from conformance.fixture import nightly
from messages.fixture import MessagesTest, shared
from messages.relay import Relay, http_route
from processes import wait_until
from servers import SERVICE, VOW, Mariadb, Postgres, output_of, request, unprivileged


def readiness(relay):
    """Returns "ok", or the relay's errors."""
    response, body = request(relay.port, "GET", "/readyz")
    assert (response.status == 200) == (body == b"ok\n"), (response.status, body)
    return body.decode().strip()


@nightly
class RelayProcess(MessagesTest):
    def wait_for_error(self, relay, text):
        wait_until(f"/readyz reports {text}; see {relay.process.log}", lambda: text in readiness(relay))

    def test_sigterm_abandons_a_hanging_request_and_releases_the_lock(self):
        released = threading.Event()
        self.addCleanup(released.set)
        service, receiver = self.service(shared(Postgres)), self.receiver(lambda _: released.wait() and 204)
        relay = self.relay(service, http_route(receiver), environment={"VOW_LOG_FORMAT": "json"})
        service.publish("t", "k", "hanging")
        wait_until("the request hangs", lambda: receiver.requests)

        relay.process.signal(signal.SIGTERM)
        self.assertEqual(relay.process.wait(), 0)
        self.assertEqual(self.cluster.get("/v1/locks")["locks"], [])
        self.assertEqual(service.blocked_messages(), [])  # The request would have an error after its timeout.

        lines = [json.loads(line) for line in relay.process.log.read_text().splitlines()]
        self.assertEqual(lines[-1]["message"], "stopped")

    def test_postgres_password_can_be_replaced(self):
        server, password = Postgres(self.sandbox, durable=True), "p@ss &%/word"
        service, receiver = self.service(server), self.receiver()
        service.publish("t", "k", "first")
        rules = server.data / "pg_hba.conf"
        rules.write_text("host all relay all scram-sha-256\n" + rules.read_text())
        service.database.query(f"CREATE USER relay IN ROLE {SERVICE} PASSWORD '{password}'; SELECT pg_reload_conf()")

        file = self.sandbox.directory() / "password"
        file.write_text("outdated-password\n")
        settings = {"url": server.url(service.name, "relay"), "password_file": file}
        relay = Relay(self.sandbox, self.cluster, {service.name: settings}, http_route(receiver))
        self.wait_for_error(relay, "password authentication failed")
        self.assertEqual(request(relay.port, "GET", "/livez")[0].status, 200)

        file.write_text(f"{password}\n")
        receiver.wait_for("k", "first")
        wait_until("the relay is ready", lambda: readiness(relay) == "ok")
        self.assertNotIn("outdated-password", relay.process.log.read_text())

    def test_mysql_url_requires_verified_tls(self):
        def relay_of(service, parameters):
            url = f"{service.database.url}?{parameters}"
            return Relay(self.sandbox, self.cluster, {service.name: url}, http_route(receiver))

        owner, receiver = unprivileged("mysql"), self.receiver()
        certificates = self.sandbox.directory(owner)
        for arguments in (["create-ca"], ["create-node", "127.0.0.1"]):
            output_of(VOW, "cert", *arguments, "--dir", certificates)
        if owner:
            shutil.chown(certificates / "node.key", owner)

        flags = ["--ssl", f"--ssl-cert={certificates}/node.crt", f"--ssl-key={certificates}/node.key"]
        secure, plain = self.service(Mariadb(self.sandbox, durable=True, flags=flags)), self.service(shared(Mariadb))
        secure.publish("t", "k", "encrypted")
        self.wait_for_error(relay_of(plain, "tls=true"), "SSL is required")
        self.wait_for_error(relay_of(secure, "tls=true"), "TLS/SSL error")

        relay_of(secure, f"ca_file={certificates}/ca.crt")
        receiver.wait_for("k", "encrypted")
