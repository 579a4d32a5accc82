"""The system under test."""
from concurrent.futures import ThreadPoolExecutor

from chaos.patroni import Patroni
from replication import Pair
from servers import Cluster, Sqlite


class System:
    """Three nodes with TLS, a server with a standby for each database, and the services that the workload adds."""

    def __init__(self, sandbox, databases):
        def start_server(name):
            if name == "patroni":
                return Patroni(sandbox)
            return Sqlite(sandbox) if name == "sqlite" else Pair(sandbox, name)

        self.sandbox = sandbox
        self.services = []
        with ThreadPoolExecutor() as pool:
            starting = pool.map(start_server, databases)
            # A short pause of a service outlasts this session timeout.
            self.cluster = Cluster(sandbox, flags=["--sessions.timeout=3s"], secure=True)
            self.servers = dict(zip(databases, starting))
        self.service_environment = self.cluster.admit_services()

    def services_on(self, server):
        return [service for service in self.services if service.database.server is server]


def describe(service):
    return f"{service.name} ({service.sdk.name} on {service.database.server.name})"
