"""An initiator and the services that it calls in turn, on a network with a delay. It serves to measure latency."""
from concurrent.futures import ThreadPoolExecutor

from agent import Agent
from conformance.calls import in_sequence
from conformance.program import Database, Program

ENVIRONMENT = {
    "BANK_XA_ONLY": "1",
    "BANK_RECOVERY_MS": "10000",  # As in an application, recovery scans are rare.
    # HikariCP tests a connection that has been idle for 500 ms, which a long delay would turn into the rule.
    "JAVA_TOOL_OPTIONS": "-Dcom.zaxxer.hikari.aliveBypassWindowMs=60000",
}


class Fleet:
    """`route` maps the port of a server to that of a proxy which delays its traffic. Each program has a database."""

    def __init__(self, sandbox, sdk, cluster, server, size, route):
        databases = [Database(server) for _ in range(1 + size)]
        if sdk.is_stateless:
            start_agent(sandbox, cluster, databases, route)

        def start(database):
            return Program(sandbox, sdk, cluster, database, ENVIRONMENT, is_proxied=False, route=route)

        with ThreadPoolExecutor(2) as pool:
            self.initiator, *self.services = pool.map(start, databases)

    def request(self, count, account=0):
        """Returns the body for /run of a transaction in which `count` services update one row each."""
        return as_request(service.call({"xa": [deposit(account)]}) for service in self.services[:count])

    def plain_request(self, count, account=0):
        """Returns the same with a local transaction in each service."""
        urls = [service.url.replace("/serve", "/local") for service in self.services]
        work = {"sql": [deposit(account)], "plain": True}
        return as_request({"url": url, "work": work, "outside": True} for url in urls[:count])


def start_agent(sandbox, cluster, databases, route):
    [node] = cluster.nodes
    port = databases[0].server.port
    urls = {database.name: database.url.replace(f":{port}/", f":{route(port)}/") for database in databases}

    endpoint = f"127.0.0.1:{route(node.ports['client.listen'])}"
    Agent(sandbox, cluster, urls, environment={"VOW_ENDPOINTS": endpoint}).wait_until_serving()


def deposit(account):
    return f"UPDATE account SET balance = balance + 1 WHERE id = {account}"


def as_request(calls):
    return {"work": in_sequence(*calls), "timeout_ms": 60_000, "attempts": 1}
