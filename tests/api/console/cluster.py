"""Real nodes and services on the loopback, and ways to harm them."""

import contextlib
import http.server
import json
import os
import queue
import socket
import subprocess
import tempfile
import threading
import time
import urllib.error
import urllib.request

VOW = os.path.abspath("build/release/coordinator/cli/vow")
SERVICE = "build/release/tests/api/console/console_service"
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def until(holds, otherwise, seconds=60):
    end = time.monotonic() + seconds
    while not (result := holds()):
        assert time.monotonic() < end, otherwise()
        time.sleep(0.05)
    return result


def in_background(work, *arguments):
    def quietly():
        with contextlib.suppress(OSError):  # a socket was closed
            work(*arguments)

    threading.Thread(target=quietly, daemon=True).start()


def start(*words, **how):
    """The process ends with this one."""
    return subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *words], text=True, **how)


def address_of(bound):
    return "%s:%d" % bound.getsockname()


class SlowNetwork:
    """Stands before a port, and delays what arrives there."""

    def __init__(self, to):
        self.delay = 0
        self.listener = socket.create_server(("127.0.0.1", 0))
        in_background(self.accept, to)

    def accept(self, to):
        while True:
            in_background(self.join, self.listener.accept()[0], to)

    def join(self, near, to):
        with near, socket.create_connection(to) as far:
            for each in near, far:
                each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            chunks = queue.Queue()
            in_background(self.read, near, lambda chunk: chunks.put((time.monotonic(), chunk)))
            in_background(
                self.read, far, lambda chunk: near.sendall(chunk) if chunk else near.shutdown(socket.SHUT_RDWR)
            )
            while (arrived := chunks.get())[1]:
                time.sleep(max(0, arrived[0] + self.delay - time.monotonic()))
                far.sendall(arrived[1])

    @staticmethod
    def read(source, pass_on):
        try:
            while chunk := source.recv(1 << 20):
                pass_on(chunk)
        finally:
            pass_on(b"")


class Node:
    def __init__(self, folder):
        # A socket that is bound and does not listen keeps a port for a server that starts again.
        self.held = [socket.socket() for _ in range(3)]
        for each in self.held:
            each.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            each.bind(("127.0.0.1", 0))
        self.client, self.peer, self.http = map(address_of, self.held)
        self.network = SlowNetwork(self.held[1].getsockname())
        self.settings = {
            "node.data": folder,
            "client.listen": self.client,
            "peer.listen": self.peer,
            "peer.advertise": address_of(self.network.listener),
            "http.listen": self.http,
            "sagas.http_hosts": "127.0.0.1",
            "raft.election_ticks": "30",  # the browser shares the processors
            "log.level": "error",
        }

    def start(self):
        self.process = start(VOW, "serve", *(f"--{name}={value}" for name, value in self.settings.items()))

    def kill(self):
        self.process.kill()
        self.process.wait()

    def ask(self, path, body=None, headers={}):
        """The answer or the problem; empty if the node does not answer."""
        data = None if body is None else json.dumps(body, ensure_ascii=False).encode()
        try:
            return json.load(
                HTTP.open(urllib.request.Request(f"http://{self.http}/v1/{path}", data, headers), timeout=30)
            )
        except urllib.error.HTTPError as refusal:
            return json.load(refusal)
        except OSError:
            return {}


class Service:
    """See service.cc."""

    def __init__(self, cell, name, *words):
        coordinators = ",".join(each.client for each in cell.nodes)
        environment = {**os.environ, "VOW_PROCESS": name, "VOW_ENDPOINTS": coordinators}
        with open(f"{cell.folder}/{name}.log", "a") as self.log:
            self.process = start(
                SERVICE, *words, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.log
            )
        cell.callback(self.process.communicate)

    def do(self, line):
        print(line, file=self.process.stdin, flush=True)
        answer = self.process.stdout.readline().strip()
        assert answer, open(self.log.name).read()
        return answer


class Steps(http.server.BaseHTTPRequestHandler):
    """Does the steps of sagas. Those whose paths are in `failing` fail with that text."""

    failing = {}

    def do_POST(self):
        self.rfile.read(int(self.headers["content-length"]))
        time.sleep(0.3)
        error = self.failing.get(self.path)
        self.send_response(503 if error else 200)
        self.end_headers()
        self.wfile.write((error or '{"ticket": 9007199254740993}').encode())

    def log_message(self, *_):
        pass


class Cell(contextlib.ExitStack):
    def __init__(self):
        super().__init__()
        self.folder = self.enter_context(tempfile.TemporaryDirectory(prefix="vow-console-"))
        self.nodes = [Node(f"{self.folder}/{nth}") for nth in range(3)]
        for each in self.nodes:
            each.settings["cluster.initial"] = ",".join(node.settings["peer.advertise"] for node in self.nodes)
            each.start()
            self.callback(each.kill)
        self.steps = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Steps)
        in_background(self.steps.serve_forever)
        self.await_all()

    def await_all(self):
        def knows_all(node):
            cluster = node.ask("cluster")
            return cluster.get("leader") and all(each["http"] for each in cluster["members"])

        until(lambda: all(map(knows_all, self.nodes)), lambda: "the nodes do not find each other")

    def leader(self):
        return until(lambda: [it for it in self.nodes if it.ask("cluster").get("leading")], lambda: "nobody leads")[0]

    def followers(self):
        leader = self.leader()
        return [each for each in self.nodes if each is not leader]

    def ask(self, path, body=None):
        answer = self.leader().ask(path, body)
        assert "code" not in answer and answer.get("verdict") != "invalid", answer
        return answer

    def begin(self, resource=None):
        xid = self.ask("transactions", {"timeout_s": 600})["xid"]
        if resource:
            self.ask(
                f"transactions/{xid}/votes", {"branch": "a", "nonce": 1, "resource": resource, "ballot": "prepared"}
            )
        return xid

    def start_saga(self, name, steps, input={}):
        at = f"POST http://{address_of(self.steps.socket)}"
        retry = {"max_attempts": 1000, "first_pause": "500ms", "longest_pause": "4s"}
        steps = [{"name": each, "call": f"{at}/{each}", "compensate": f"{at}/undo", "retry": retry} for each in steps]
        xid = self.begin()
        saga = {"name": name, "steps": steps, "input": input}
        self.ask(f"transactions/{xid}/commit", {"preparations": [], "sagas": [{"saga": saga}]})
        return xid

    def lease(self, process):
        """Returns a function that asks for a lock."""
        lease = self.ask("leases", {"process": process, "ttl_ms": 600000})["lease"]
        return lambda number, name, **more: self.ask(
            f"leases/{lease}/locks/{number}", {"name": name, "wait_ms": 0, **more}
        )
