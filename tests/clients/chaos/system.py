"""The system under test."""
import itertools
from concurrent.futures import ThreadPoolExecutor

from chaos import retentions
from chaos.memory_limit import MemoryLimit
from chaos.network import SUBNET, Network
from chaos.patroni import Patroni
from replication import Pair
from servers import LOOPBACK, VOW, Cluster, Mariadb, Mysql, Node, Postgres, Sqlite

SINGLE_SERVERS = {"postgres": Postgres, "mysql": Mysql, "mariadb": Mariadb}
AGENT_DATABASES = ("postgres", "mysql", "patroni")


class System:
    """The nodes, a server for each database, and the services that the workload adds."""

    def __init__(self, sandbox, options, node_flags, has_standbys=True, nodes=3, has_tls=True, vow=VOW):
        def start_server(name):
            if name == "patroni":
                return Patroni(sandbox)
            if name == "sqlite":
                return Sqlite(sandbox)
            return Pair(sandbox, name) if has_standbys else SINGLE_SERVERS[name](sandbox, durable=True)

        self.sandbox = sandbox
        self.services = []
        self.further_processes = {}  # by service, in the workload `upgrade`
        self.agents = self.strays = None  # set with --agents
        self.pipeline = None  # the relays and the broker of the workload `messages`
        self.strike = None  # the function with which the workload `disaster` destroys and restores the cluster
        self.memory_limit = MemoryLimit(sandbox, options.memory_limit << 20) if options.memory_limit else None
        if options.short_retentions:
            node_flags = [*retentions.NODE_FLAGS, *node_flags]
        self.service_environment = retentions.ENVIRONMENT if options.short_retentions else {}

        self.network = Network(sandbox) if options.partitions else None
        with ThreadPoolExecutor() as pool:
            starting = pool.map(start_server, options.databases)
            self.cluster = self._start_cluster(nodes, node_flags, has_tls, vow)
            self.servers = dict(zip(options.databases, starting))

        # A restart would hide a leak, so the faults leave this node running.
        self.spared_node = self.cluster.nodes[0] if options.short_retentions else None

    def _start_cluster(self, size, flags, has_tls, vow):
        hosts = {f"node-{number}": self.network.add_host() if self.network else LOOPBACK for number in range(size)}
        if self.network:
            flags = [*flags, f"--seata.allow={SUBNET}"]

        def launcher(name):
            return [*(self.memory_limit.launcher(name) if self.memory_limit else ()),
                    *(self.network.launcher(hosts[name]) if self.network else ())]

        return Cluster(self.sandbox, size, flags, has_tls, launcher, [vow],
                       new_node=lambda name, tls: Node(name, tls, hosts[name]), hosts=sorted(set(hosts.values())))

    def agent_servers(self):
        """Returns the servers whose branches an agent can finish."""
        return [server for name, server in self.servers.items() if name in AGENT_DATABASES]

    def processes_of_services(self):
        return [*self.services, *itertools.chain(*self.further_processes.values())]

    def services_on(self, server):
        return [service for service in self.services if service.database.server is server]


def describe(service):
    return f"{service.name} ({service.sdk.name} on {service.database.server.name})"
