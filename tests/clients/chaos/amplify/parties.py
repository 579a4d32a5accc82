"""Connects the attacker and the bystander to a cluster."""
import multiprocessing
import time

from chaos.amplify.attacker import serve_requests
from chaos.amplify.batch import ROLES
from chaos.amplify.bystander import BYSTANDER, Bystander
from chaos.amplify.connections import load_interface
from chaos.history import Operation
from processes import ROOT, free_port
from servers import output_of

SNAPSHOT_INTERVAL_SECONDS, LEASE_INTERVAL_SECONDS = 0.5, 0.2


class Parties:
    def __init__(self, sandbox, cluster, service_port=None, hold_limit_ms=500):
        """The attacker serves the HTTP steps of its sagas on `service_port`."""
        self._cluster = cluster
        self._next_snapshot = self._next_lease = 0
        if cluster.certificates:
            for name, roles in ROLES.items():
                cluster.admit_certificate(name, roles, "*")
            cluster.admit_certificate(BYSTANDER, (*ROLES["service"], "viewer"), f"{BYSTANDER}-*,hold:{BYSTANDER}-*")

        directory = sandbox.directory()
        output_of("thrift", "--gen", "xml", "-out", directory, ROOT / "thrift/client.thrift")
        self.interface = load_interface(directory)
        self.bystander = Bystander(cluster, self.interface, hold_limit_ms)
        sandbox.callback(self.bystander.stop)

        spawner = multiprocessing.get_context("spawn")
        self._pipe, other_end = spawner.Pipe()
        attacker = spawner.Process(target=serve_requests,
                                   args=(other_end, directory, cluster.certificates, service_port or free_port()))
        attacker.start()
        other_end.close()
        sandbox.callback(attacker.kill)
        self._pipe.recv()  # Otherwise the start of the process would count as a part of the first attack.

    def next_operation(self, chooser):
        now = time.monotonic()
        if now >= self._next_snapshot and not self.bystander.is_taking_snapshot:
            self._next_snapshot = now + SNAPSHOT_INTERVAL_SECONDS
            return Operation("snapshot", [BYSTANDER], ["xa"], self.bystander.take_snapshot)
        if now >= self._next_lease:
            self._next_lease = now + LEASE_INTERVAL_SECONDS
            return Operation("lease", [BYSTANDER], ["xa"], self.bystander.use_lease)
        return Operation("ordinary", [BYSTANDER], ["xa"], self.bystander.commit)

    def ask(self, method, *arguments):
        """Calls a method of the Attacker, and returns its result."""
        self._pipe.send((method, *arguments))
        result, error = self._pipe.recv()
        assert not error, f"{method} failed with {error}"
        return result

    def ports(self):
        """Returns the ports of each node, with the leader's first."""
        leader = self._cluster.leader()
        return [node.ports for node in sorted(self._cluster.nodes, key=lambda node: node is not leader)]
