"""Clients that contend for named locks over HTTP, and record every request for the checker in checker/.

They use no SDK, because an SDK follows the leader. These clients keep calling any node, also one that is cut off.
"""
import collections
import contextlib
import http.client
import itertools
import json
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from chaos.nemesis import STALL_SECONDS
from processes import BUILD, wait_until
from servers import client_context, output_of

CHECKER = BUILD / "lock-checker"
PRINCIPAL = "contender"
CLIENTS, LOCKS = 5, ("first", "second")
# A partition outlasts a lease.
TTL_SECONDS = 1.5
RENEWAL_SECONDS = TTL_SECONDS / 5
REQUEST_TIMEOUT_SECONDS = 1
MAX_ACQUIRE_CALLS = 8
# Of the holders, these fractions stop renewing their lease, and keep the lock for longer than one TTL.
STALLING_SHARE, LONG_SHARE = 0.04, 0.06


class Lease:
    def __init__(self, number, sent):
        self.path = f"leases/{number}"
        self.request_numbers = itertools.count(1)
        self.renewed = sent  # when the last successful renewal was sent
        self.is_lost = False  # a node has said so


class Client:
    def __init__(self, name, nodes, tls, chooser, now):
        self._name, self._chooser, self._now = name, chooser, now
        self._connections = [node.connect(tls, REQUEST_TIMEOUT_SECONDS) for node in nodes]
        self._connection = self._lease = None
        self._records = []  # pairs of a request and its lease

    def run(self, is_over):
        with contextlib.ExitStack() as cleanup:
            for connection in self._connections:
                cleanup.callback(connection.close)

            while not is_over.wait(self._chooser.uniform(0.05, 0.3)):
                self._connection = self._chooser.choice(self._connections)
                if self._renew() or self._open_lease():
                    self._use_lock(self._chooser.choice(LOCKS))

    def requests(self):
        """Returns the history. A renewal that succeeds proves that the lease had not expired, so only the last counts."""
        return [request | {"lease_valid_until": lease.renewed + TTL_SECONDS} for request, lease in self._records]

    def _use_lock(self, lock):
        number = next(self._lease.request_numbers)
        path = f"{self._lease.path}/locks/{number}"
        request = {"id": f"{self._name} #{len(self._records)}", "client": self._name, "lock": lock}

        request["acquire_sent"] = self._now()
        request |= self._acquire(path, {"name": lock, "owner": request["id"], "queue": self._chooser.random() < 0.5,
                                        "wait_ms": round(1000 * RENEWAL_SECONDS)})
        request["acquire_ended"] = self._now()

        if request["outcome"] == "held":
            self._hold()

        # A release also cancels a request that is waiting, or that has not arrived yet.
        if request["outcome"] != "busy":
            request["release_sent"] = self._now()
            wait_until(f"{request['id']} is released", lambda: self._call("DELETE", path) == {}, STALL_SECONDS)
            request["release_ended"] = self._now()
        self._records.append((request, self._lease))

    def _acquire(self, path, body):
        """Repeats the request while it waits or fails. If it is given up, it may still have been granted."""
        for _ in range(MAX_ACQUIRE_CALLS):
            response = self._call("POST", path, body)
            match response.get("state"):
                case "held":
                    return {"outcome": "held", "token": response["token"]}
                case "busy":
                    return {"outcome": "busy", "holder": response["holder"]["owner"]}
                case "ended":
                    break
            if not self._renew():
                break
        return {"outcome": "unknown"}

    def _hold(self):
        choice = self._chooser.random()
        if choice < STALLING_SHARE:
            time.sleep(2 * TTL_SECONDS)
            return

        seconds = 2 * TTL_SECONDS if choice < STALLING_SHARE + LONG_SHARE else self._chooser.uniform(0, 0.1)
        end = self._now() + seconds
        while self._now() < end and self._renew():
            time.sleep(0.02)

    def _open_lease(self):
        sent = self._now()
        response = self._call("POST", "leases", {"process": self._name, "ttl_ms": round(1000 * TTL_SECONDS)})
        if "lease" in response:
            self._lease = Lease(response["lease"], sent)
        return "lease" in response

    def _renew(self):
        """Renews the lease if that is due. Returns false if there is none, or if a node has said that it has expired."""
        lease, sent = self._lease, self._now()
        if lease and not lease.is_lost and sent >= lease.renewed + RENEWAL_SECONDS:
            response = self._call("POST", f"{lease.path}/renew", {})
            lease.is_lost = response.get("code") == "not_found"
            if "lease" in response:
                lease.renewed = sent
        return bool(lease) and not lease.is_lost

    def _call(self, method, path, body=None):
        """Returns the response, or one with the code `unknown`. After an error, the next call goes to a random node."""
        try:
            self._connection.request(method, f"/v1/{path}", None if body is None else json.dumps(body))
            response = json.loads(self._connection.getresponse().read())
        except (OSError, http.client.HTTPException):
            self._connection.close()
            response = {"code": "unknown"}

        if "code" in response:
            self._connection = self._chooser.choice(self._connections)
        return response


class LockClients:
    """Runs the clients for the duration of a `with` block."""

    def __init__(self, system, history, options):
        cluster = system.cluster
        cluster.admit_certificate(PRINCIPAL, ["initiator"], "*")
        tls = client_context(cluster.certificates, PRINCIPAL)
        self._clients = [Client(f"client {number}", cluster.nodes, tls, random.Random(f"{options.seed} locks {number}"),
                                history.now) for number in range(CLIENTS)]

        self._history = history
        self._file = system.sandbox.logs / "locks.json"
        self._is_over = threading.Event()
        self._threads = ThreadPoolExecutor(CLIENTS)
        self._runs = []

    def __enter__(self):
        self._runs = [self._threads.submit(client.run, self._is_over) for client in self._clients]

    def __exit__(self, *_):
        self._is_over.set()
        self._threads.shutdown()
        self._history.lock_requests = [request for client in self._clients for request in client.requests()]

    def locks(self, system, history, options):
        """Checks that the history is linearizable, and that it has the cases that could make it wrong."""
        if failures := [run.exception() for run in self._runs if run.exception()]:
            yield from (f"a client has failed: {failure!r}" for failure in failures)
            return  # Its last request is missing from the history.

        yield from check_history(history.lock_requests, self._file)
        yield from (f"no lock request was {outcome}" for outcome, count in lock_outcomes(history.lock_requests).items()
                    if not count and outcome in ("held", "busy"))


def check_history(requests, file):
    """Returns a message for each lock whose history is not linearizable."""
    file.write_text("".join(f"{json.dumps(request)}\n" for request in requests))
    return output_of(CHECKER, file).splitlines()


def lock_outcomes(requests):
    """Counts the outcomes, and as `expired` the locks that were granted again before their holder had released them."""
    counts = collections.Counter(request["outcome"] for request in requests)

    held = sorted((request for request in requests if request["outcome"] == "held"),
                  key=lambda request: (request["lock"], request["token"]))
    counts["expired"] = sum(earlier["lock"] == later["lock"] and later["acquire_ended"] < earlier["release_sent"]
                            for earlier, later in itertools.pairwise(held))
    return {outcome: counts[outcome] for outcome in ("held", "busy", "unknown", "expired")}
