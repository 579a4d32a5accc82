"""The principal that commits ordinary transactions, takes snapshots and uses locks during the attack."""
import asyncio
import contextlib
import itertools
import statistics
import threading
import time

from chaos.amplify.connections import ThriftConnection, outcome_of
from chaos.amplify.participants import serve_commands
from servers import client_context, request

BYSTANDER = "bystander"  # the name of the principal, and the prefix of its resources
COMMIT_TIMEOUT_SECONDS = 30
RESOURCES = (f"{BYSTANDER}-orders", f"{BYSTANDER}-payments")
LEASE_TTL_MS = 600_000
# The attacker may take holds too, and each of them postpones the next one by up to 13.5 s.
HOLD_WAIT_MS = 60_000
# Like the SDKs, the bystander repeats a hold that has expired, which a busy machine can cause.
HOLD_ATTEMPTS = 3


class Bystander:
    def __init__(self, cluster, interface, hold_limit_ms):
        self._cluster, self._interface, self._hold_limit_ms = cluster, interface, hold_limit_ms
        self._lock_numbers = itertools.count(1)
        self.is_taking_snapshot = False
        self._tls = cluster.certificates and client_context(cluster.certificates, BYSTANDER)
        self._ports = self._connection = None

        self._loop = asyncio.new_event_loop()
        threading.Thread(target=self._loop.run_forever, daemon=True).start()
        self._run(self._connect()).result()
        self._lease = self._run(self._open_lease()).result()
        self._participant = self._run(self._participate())

    def commit(self):
        """Commits a transaction with two branches, and retries no failure. Raises an error if it cannot."""
        return self._run(self._commit()).result(timeout=COMMIT_TIMEOUT_SECONDS)

    def take_snapshot(self):
        """Acquires a hold on its resources, and releases it. Raises an error unless it was intact."""
        self.is_taking_snapshot = True
        try:
            timeout = HOLD_ATTEMPTS * HOLD_WAIT_MS / 1000 + COMMIT_TIMEOUT_SECONDS
            return self._run(self._take_snapshot()).result(timeout=timeout)
        finally:
            self.is_taking_snapshot = False

    def use_lease(self):
        """Renews its lease, and acquires and releases a lock, without any retry. Raises an error if it cannot."""
        return self._run(self._use_lease()).result(timeout=COMMIT_TIMEOUT_SECONDS)

    def start_process(self):
        """Does what a new process of the service does, on new connections. Raises an error if it is rejected."""
        self._run(self._open_session_and_lease()).result(timeout=COMMIT_TIMEOUT_SECONDS)

        response, body = request(self._ports["http.listen"], "GET", "/v1/history?limit=1", tls=self._tls)
        assert response.status == 200, f"cannot search the history: {body}"

    def stop(self):
        self._participant.cancel()

    def _run(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop)

    async def _connect(self):
        leader = await asyncio.to_thread(self._cluster.leader)
        previous = self._connection
        self._ports = leader.ports
        self._connection = await ThriftConnection.open(self._interface, self._ports, self._tls)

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

        # A called service votes by itself, and the initiator sends its own vote with the commit.
        response = await connection.call("vote", **votes[0])
        assert outcome_of(response) == "accepted", f"cannot vote: {response}"

        # A node without capacity for waiting calls responds before the decision, and every SDK then repeats the request.
        # With TLS the bystander has a share of its own, so that response is a failure.
        while True:
            response = await connection.call("commit", xid=xid, preparations=preparations, votes=votes[1:])
            if self._tls or outcome_of(response) != "pending":
                break

        assert outcome_of(response) == "committed", f"cannot commit: {response}"
        return "committed"

    async def _take_snapshot(self):
        failures = []
        for _ in range(HOLD_ATTEMPTS):
            connection = self._connection
            response = await self._acquire_hold(connection)
            if "hold" in response:
                response = await connection.call("release_hold", hold=response["hold"])
            if response.get("intact"):
                return "committed"
            failures.append(response)
        raise AssertionError(f"cannot take a snapshot: {failures}")

    async def _acquire_hold(self, connection):
        """Without TLS, repeats the request while the node has no capacity for waiting calls, as `_commit` does."""
        deadline = time.monotonic() + HOLD_WAIT_MS / 1000
        while True:
            response = await connection.call("acquire_hold", resources=list(RESOURCES), allow_unknown=True,
                                             limit_ms=self._hold_limit_ms, wait_ms=HOLD_WAIT_MS)
            if self._tls or "budget.calls" not in response.get("message", "") or time.monotonic() > deadline:
                return response
            await asyncio.sleep(0.05)

    async def _open_lease(self):
        response = await self._connection.call("open_lease", process=BYSTANDER, ttl_ms=LEASE_TTL_MS)
        assert "lease" in response, f"cannot open a lease: {response}"
        return response["lease"]

    async def _use_lease(self):
        connection, number = self._connection, next(self._lock_numbers)
        response = await connection.call("renew_lease", lease=self._lease)
        assert "lease" in response, f"cannot renew the lease: {response}"

        # Unlike the renewal, these calls need room in the log. A fault may leave a lock held, so each is new.
        response = await connection.call("acquire_lock", lease=self._lease, number=number,
                                         name=f"{BYSTANDER}-lock-{number}")
        assert response.get("state") == "held", f"cannot acquire a lock: {response}"
        response = await connection.call("release_lock", lease=self._lease, number=number)
        assert outcome_of(response) == "ok", f"cannot release a lock: {response}"
        return "committed"

    async def _open_session_and_lease(self):
        connection = await ThriftConnection.open(self._interface, self._ports, self._tls)
        async with contextlib.aclosing(connection):
            session = await connection.call("open_session", process=BYSTANDER)
            assert "session" in session, f"cannot open a session: {session}"
            lease = await connection.call("open_lease", process=BYSTANDER, ttl_ms=100)
            assert "lease" in lease, f"cannot open a lease: {lease}"
            await connection.call("close_session", session=session["session"])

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


def bystander(system, history, options):
    """The checker that requires every operation to succeed, except during a fault."""
    for operation in history.operations:
        is_excused = any(injection.start <= operation.end and operation.start <= injection.end
                         for injection in history.injections)
        if operation.outcome != "committed" and not is_excused:
            yield f"at {operation.start:.1f} s: {operation.error}"


def latency_percentiles(history, start=0):
    """Returns the percentiles of the commits that began after a time, or nothing if there were fewer than two."""
    latencies = [1000 * (operation.end - operation.start) for operation in history.operations
                 if operation.kind == "ordinary" and operation.outcome == "committed"
                 and start <= operation.start]
    if len(latencies) < 2:
        return {}

    percentiles = statistics.quantiles(latencies, n=100, method="inclusive")
    return {"p50_ms": round(percentiles[49], 1), "p99_ms": round(percentiles[98], 1)}
