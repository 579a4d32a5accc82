"""The attacker relies on a node to keep reading from a connection whose waiting calls stay within its room."""
import asyncio
import contextlib
import unittest

from chaos.amplify.connections import MAX_CALLS_IN_FLIGHT, ThriftConnection, load_interface
from processes import ROOT
from servers import Cluster, Sandbox, output_of

WAIT_SECONDS = 60  # the longest wait for a lock


class Room(unittest.TestCase):
    def test_node_resumes_reading_from_a_full_connection(self):
        sandbox = self.enterContext(Sandbox("room"))
        directory = sandbox.directory()
        output_of("thrift", "--gen", "xml", "-out", directory, ROOT / "thrift/client.thrift")
        node = Cluster(sandbox, 1).leader()

        async def run():
            async with contextlib.aclosing(await ThriftConnection.open(load_interface(directory), node.ports, None)) as connection:
                await self.overfill(node, connection)

        asyncio.run(run())

    async def overfill(self, node, connection):
        lease = (await connection.call("open_lease", process="test", ttl_ms=600_000))["lease"]
        await connection.call("acquire_lock", lease=lease, number=1, name="taken")
        waiting = [connection.call("acquire_lock", lease=lease, number=2 + position, name="taken", wait_ms=1000 * WAIT_SECONDS)
                   for position in range(connection.room())]

        # The node finds all these calls at once, which exceeds its limit, so it pauses the connection.
        with node.process.paused():
            barriers = [connection.call("renew_lease", lease=lease) for _ in range(2 * MAX_CALLS_IN_FLIGHT)]
        await asyncio.wait_for(asyncio.gather(*barriers), WAIT_SECONDS / 2)
        self.assertEqual([call.result() for call in waiting if call.done()], [])
