"""The principal that commits ordinary transactions during the attack."""
import asyncio
import contextlib
import threading

from chaos.amplify.connections import ThriftConnection, outcome_of
from chaos.amplify.participants import serve_commands
from servers import client_context

BYSTANDER = "bystander"  # the name of the principal, and the prefix of its resources
COMMIT_TIMEOUT_SECONDS = 30
RESOURCES = (f"{BYSTANDER}-orders", f"{BYSTANDER}-payments")


class Bystander:
    def __init__(self, cluster, interface):
        self._cluster, self._interface = cluster, interface
        self._tls = client_context(cluster.certificates, BYSTANDER)
        self._connection = None

        self._loop = asyncio.new_event_loop()
        threading.Thread(target=self._loop.run_forever, daemon=True).start()
        self._run(self._connect()).result()
        self._participant = self._run(self._participate())

    def commit(self):
        """Commits a transaction with two branches, without any retry. Raises an error if it cannot."""
        return self._run(self._commit()).result(timeout=COMMIT_TIMEOUT_SECONDS)

    def stop(self):
        self._participant.cancel()

    def _run(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop)

    async def _connect(self):
        leader = await asyncio.to_thread(self._cluster.leader)
        previous = self._connection
        self._connection = await ThriftConnection.open(self._interface, leader.ports, self._tls)

        # If the same node leads again, commits may be in progress on the previous connection.
        if previous:
            self._loop.call_later(COMMIT_TIMEOUT_SECONDS, previous.close)

    async def _commit(self):
        connection = self._connection
        response = await connection.call("begin_transaction", timeout_s=10)
        assert "xid" in response, f"cannot begin: {response}"

        xid = response["xid"]
        preparations = [{"branch": f"b{index}", "nonce": 1} for index in range(len(RESOURCES))]
        votes = [preparation | {"xid": xid, "resource": resource, "vote_kind": "prepared"}
                 for preparation, resource in zip(preparations, RESOURCES)]
        response = await connection.call("commit", xid=xid, preparations=preparations, votes=votes)
        assert outcome_of(response) == "committed", f"cannot commit: {response}"
        return "committed"

    async def _participate(self):
        """Confirms the branches, and follows the leader."""
        while True:
            response = await self._connection.call("open_session", process=BYSTANDER,
                                                   resources=[{"resource": name} for name in RESOURCES])
            if "session" in response:
                while await serve_commands(self._connection, response["session"]) is not None:
                    await asyncio.sleep(0.05)
                continue

            await asyncio.sleep(0.1)
            if outcome_of(response) != "overloaded":
                with contextlib.suppress(AssertionError, OSError):
                    await self._connect()
