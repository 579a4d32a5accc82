"""A `vow agent` process and its configuration."""
import json
import re

from conformance.program import inherited_environment
from processes import free_port, wait_until
from servers import VOW, request


def toml(value):
    """Returns an inline TOML value."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{json.dumps(key)} = {toml(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(toml, value)) + "]"
    return json.dumps(value, default=str)


def http_route(receiver, topics="*", **settings):
    """Returns the configuration that sends topics to a Receiver. `settings` are those of a named service."""
    name = f"receiver-{receiver.port}"
    return {"services": {name: {"url": receiver.url, **settings}}, "routes": [{"topics": topics, "service": name}]}


def kafka_route(brokers, topics="*", name="main", **settings):
    """Returns the configuration that sends topics to brokers, such as those of `Kafka.addresses()`."""
    return {"kafka": {name: {"brokers": brokers, **settings}}, "routes": [{"topics": topics, "kafka": name}]}


class Relay:
    """`databases` maps resources to URLs or to tables of settings. Each of `routes` is a part of the configuration.

    `process.kill()`, `process.paused()` and `start()` inject faults.
    """

    def __init__(self, sandbox, cluster, databases, *routes, environment=()):
        self.port = free_port()
        self.file = sandbox.directory() / "agent.toml"
        self.configure(databases, *routes)

        variables = inherited_environment() | {"VOW_ENDPOINTS": cluster.addresses("client.listen"), **dict(environment)}
        self.process = sandbox.spawn(f"relay-{self.port}", [VOW, "agent", "--config", self.file], environment=variables)
        self.process.wait_for_port(self.port)

    def configure(self, databases, *routes):
        """Writes the configuration for the next start."""
        configuration = {"listen": f"127.0.0.1:{self.port}", "routes": [], "databases": {
            name: settings if isinstance(settings, dict) else {"url": settings} for name, settings in databases.items()}}
        for part in routes:
            configuration["routes"] += part["routes"]
            for table in part.keys() - {"routes"}:
                configuration.setdefault(table, {}).update(part[table])

        self.file.write_text("".join(f"{key} = {toml(value)}\n" for key, value in configuration.items()))

    def start(self):
        self.process.start()
        self.process.wait_for_port(self.port)

    def metric(self, name):
        """Returns the sum of vow_relay_NAME over all resources."""
        _, body = request(self.port, "GET", "/metrics", timeout=10)
        return sum(map(float, re.findall(rf"^vow_relay_{name}{{.*}} (\S+)$", body.decode(), re.MULTILINE)))

    def wait_until_active(self, resources=1):
        wait_until(f"the relay is active; see {self.process.log}", lambda: self.metric("active") == resources)
