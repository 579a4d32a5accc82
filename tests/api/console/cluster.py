"""Real nodes and services on loopback, with fault injection."""

import contextlib
import http.server
import os
import subprocess
import threading
import time

import servers
from address import Address

BUILD = os.environ.get("VOW_BUILD_DIR", "build/dev")
SERVICE = f"{BUILD}/tests/api/console/console_service"


def until(condition, describe_failure, seconds=60):
    end = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < end, describe_failure()
        time.sleep(0.05)
    return result


def in_background(work, *arguments):
    def quietly():
        with contextlib.suppress(OSError):  # a socket was closed
            work(*arguments)

    threading.Thread(target=quietly, daemon=True).start()


def start(*args, **options):
    """Starts a process that is killed when this one exits."""
    return subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *args], text=True, **options)


def address_of(bound):
    return "%s:%d" % bound.getsockname()


class Node(servers.Node):
    """A node whose peers reach it through a proxy."""

    listeners = ("client.listen", "peer.listen", "http.listen")

    def __init__(self, name, tls, directory):
        super().__init__(name, tls)
        self.http = self.address("http.listen")
        self.url = f"{'https' if tls else 'http'}://{self.http}"
        self.network = Address()
        self.network.lead_to(self.ports["peer.listen"])

        del self.settings["node.name"]  # so that the console shows the address
        self.settings["peer.advertise"] = f"127.0.0.1:{self.network.port}"
        if tls:
            self.settings["audit.file"] = directory / f"{name}-audit.log"

    def request(self, path, body=None, headers=(), method=None):
        """Returns the response or error body, or an empty dict if the node does not respond."""
        try:
            _, response = self.call(path, body, method, headers, timeout=30)
            return response
        except OSError:
            return {}


class Service:
    """See service.cc."""

    def __init__(self, cluster, name, *args):
        environment = {**os.environ, "VOW_PROCESS": name, "VOW_ENDPOINTS": cluster.addresses("client.listen")}
        with open(cluster.sandbox.logs / f"{name}.log", "a") as self.log:
            self.process = start(
                SERVICE, *args, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.log
            )
        cluster.sandbox.callback(self.process.communicate)

    def do(self, line):
        print(line, file=self.process.stdin, flush=True)
        response = self.process.stdout.readline().strip()
        assert response, open(self.log.name).read()
        return response


class Steps(http.server.BaseHTTPRequestHandler):
    """HTTP server for saga steps. `failing` maps paths to the error that they return. The step "ship" is rejected
    until it gets a new key."""

    failing = {}

    def do_POST(self):
        self.rfile.read(int(self.headers["content-length"]))
        time.sleep(0.3)
        error = self.failing.get(self.path)
        is_rejected = self.headers["idempotency-key"].endswith("/ship")
        self.send_response(503 if error else 422 if is_rejected else 200)
        self.end_headers()
        self.wfile.write((error or '{"ticket": 9007199254740993}').encode())

    def log_message(self, *_):
        pass


class Cluster(servers.Cluster):
    def __init__(self, sandbox, flags=(), secure=False):
        self.sandbox, self.directory = sandbox, sandbox.directory()
        # The browser competes for CPU, so the election timeout is long.
        flags = ["--raft.election_ticks=30", "--sagas.allowed_hosts=127.0.0.1", *flags]
        super().__init__(sandbox, 3, flags, secure, new_node=lambda name, tls: Node(name, tls, self.directory))

        self.steps = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Steps)
        in_background(self.steps.serve_forever)
        self.await_all()

    def await_all(self):
        def has_joined(node):
            info = node.request("cluster")
            return info.get("leader") and all(item["http"] for item in info["members"])

        until(lambda: all(map(has_joined, self.nodes)), lambda: "the cluster did not form")

    def followers(self):
        leader = self.leader()
        return [item for item in self.nodes if item is not leader]

    def request(self, path, body=None, method=None):
        response = self.leader().request(path, body, method=method)
        is_error = "code" in response and "verdict" not in response
        assert not is_error and response.get("verdict") != "invalid", response
        return response

    def begin(self, resource=None):
        xid = self.request("transactions", {"timeout_s": 600})["xid"]
        if resource:
            self.request(
                f"transactions/{xid}/votes", {"branch": "a", "nonce": 1, "resource": resource, "vote_kind": "prepared"}
            )
        return xid

    def start_saga(self, name, steps, input={}, backoff=("500ms", "4s")):
        at = f"POST http://{address_of(self.steps.socket)}"
        retry = {"max_attempts": 1000, "initial_backoff": backoff[0], "max_backoff": backoff[1]}
        steps = [{"name": item, "call": f"{at}/{item}", "compensate": f"{at}/undo", "retry": retry} for item in steps]
        xid = self.begin()
        saga = {"name": name, "steps": steps, "input": input}
        self.request(f"transactions/{xid}/commit", {"preparations": [], "sagas": [{"saga": saga}]})
        return xid

    def lease(self, process):
        """Opens a lease and returns a function that requests a lock under it."""
        lease = self.request("leases", {"process": process, "ttl_ms": 600000})["lease"]
        return lambda number, name, **more: self.request(
            f"leases/{lease}/locks/{number}", {"name": name, "wait_ms": 0, **more}
        )
