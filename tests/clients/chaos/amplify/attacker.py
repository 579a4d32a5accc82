"""Runs the batches and the scripted attacks. It has its own process, so that it does not delay the measurements."""
import asyncio
import contextlib
import logging
import time

from chaos.amplify.batch import ROLES, Batch, find_kinds
from chaos.amplify.bystander import BYSTANDER
from chaos.amplify.connections import ThriftConnection, load_interface
from chaos.amplify.monitor import parse_sample
from chaos.amplify.participants import StepService, serve_commands
from chaos.amplify.requests import APPLICATIONS
from chaos.amplify.socket_attacks import STRANGER
from chaos.amplify.suites import SUITES
from chaos.amplify.target import Target
from servers import client_context, request

TIMEOUT_SECONDS = 300  # for any phase of a batch
END_TIMEOUT_SECONDS = 60


async def repeat_until_done(end_work):
    """Calls a function until it returns no work."""
    deadline = time.monotonic() + END_TIMEOUT_SECONDS
    while remains := await end_work():
        assert time.monotonic() < deadline, f"work remains: {str(remains)[:1000]}"
        await asyncio.sleep(0.02)


class Attacker:
    def __init__(self, interface_directory, certificates, service_port):
        self.interface = load_interface(interface_directory)
        self.kinds = find_kinds(self.interface)
        self.service, self.service_port = StepService(), service_port
        self._nodes = self._batch = None

        self._tls = {}
        if certificates:
            self._tls = {name: client_context(certificates, name) for name in (*ROLES, "admin")}
            self._tls[STRANGER] = client_context(certificates)

    async def connect(self, principal, protocol=ThriftConnection, to_follower=False):
        return await protocol.open(self.interface, self._nodes[1 if to_follower else 0], self._tls[principal])

    async def leader_heap(self):
        """Returns the size of the leader's heap, or 0 if the leader does not respond."""
        try:
            _, text = await asyncio.to_thread(request, self._nodes[0]["http.listen"], "GET", "/metrics",
                                              tls=self._tls["admin"])
            return parse_sample(text).heap
        except OSError:
            return 0

    async def attack(self, nodes, seed, number):
        """Sends a batch and leaves its work running. `nodes` has their ports, with the leader's first."""
        self._nodes = nodes
        self.service.disconnect()
        self._batch = Batch(self, seed, number)
        await self._batch.run()

    async def run_script(self, ports, suite, position, seconds):
        """Runs one attack of a suite, and returns the counts of its outcomes."""
        target = Target(self.interface, ports, self._tls)
        await target.run(SUITES[suite].attacks[position], seconds)
        return dict(+target.outcomes)

    async def describe(self):
        return self._batch.description

    async def end_work(self, nodes):
        """Ends everything that the batch has started. Requests to the step service may still hang."""
        self._nodes = nodes
        self._batch.close()
        with contextlib.closing(await self.connect("admin")) as admin, \
                contextlib.closing(await self.connect("service")) as service:
            leases = list(set(self._batch.leases))
            for first in range(0, len(leases), 256):
                await asyncio.gather(*(service.call("close_lease", lease=lease)
                                       for lease in leases[first:first + 256]))

            async def end_all():
                # Open transactions end at their deadlines.
                remains = (await self._end_sagas(admin), await self._end_branches(admin, service),
                           await self._list_transactions(admin))
                return [work for work in remains if work]

            await repeat_until_done(end_all)

    async def end_sagas(self):
        with contextlib.closing(await self.connect("admin")) as admin:
            await repeat_until_done(lambda: self._end_sagas(admin))

    async def _end_sagas(self, admin):
        """Returns a false value if no saga was running, as do the next two functions for their work."""
        response = await admin.call("list_sagas", unfinished=True, limit=200)
        if "sagas" not in response:
            return response
        if not response["is_leader"]:
            return None  # The election is a violation of its own.
        return await asyncio.gather(*(admin.call("manage_saga", saga=saga["saga"], action="force",
                                                 operator_name="test", reason="the batch has ended")
                                      for saga in response["sagas"]))

    async def _end_branches(self, admin, service):
        response = await admin.call("list_resources")
        waiting = [resource["resource"] for resource in response.get("resources", ())
                   if resource["backlog"] and resource["resource"].startswith(("n", "app:"))]

        # The commands of registered transactions wait under the name app:APPLICATION/RESOURCE.
        native = [{"resource": name} for name in waiting if name.startswith("n")]
        requests = [{"resources": native[:500]}] if native else []
        for application in APPLICATIONS:
            prefix = f"app:{application}/"
            names = [name.removeprefix(prefix) for name in waiting if name.startswith(prefix)]
            if names or "app:(unserved)" in waiting:
                requests.append({"participant": {"application": application, "resources": names[:200],
                                                 "is_last_resort": True}})

        for served in requests:
            if session := (await service.call("open_session", process="cleanup", **served)).get("session"):
                while await serve_commands(service, session, wait_ms=1500 if "participant" in served else 20):
                    pass
                await service.call("close_session", session=session)
        return waiting

    async def _list_transactions(self, admin):
        response = await admin.call("list_transactions", unfinished=True, limit=20)
        if "transactions" not in response:
            return response
        return [transaction["blocked_on"] or transaction["state"] for transaction in response["transactions"]
                if not any(branch["resource"].startswith(BYSTANDER) for branch in transaction["branches"])]


def serve_requests(pipe, *arguments):
    """Runs the attacker's methods that arrive through a pipe. Responds with each result and error."""
    async def serve():
        attacker = Attacker(*arguments)
        await asyncio.start_server(attacker.service.serve, "127.0.0.1", attacker.service_port, limit=1 << 20)
        pipe.send("ready")

        while True:
            method, *method_arguments = await asyncio.to_thread(pipe.recv)
            try:
                result = await asyncio.wait_for(getattr(attacker, method)(*method_arguments), TIMEOUT_SECONDS)
                pipe.send((result, None))
            except (AssertionError, OSError) as error:  # includes the timeout
                pipe.send((None, repr(error)))

    logging.getLogger("asyncio").setLevel(logging.ERROR)  # It warns of writes to closed connections.
    with contextlib.suppress(EOFError, KeyboardInterrupt):
        asyncio.run(serve())
