"""Tests the example shop's traces against an OpenTelemetry Collector. Run it with `./dev trace-test`."""
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
import unittest
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BUILD = ROOT / "build/tracing"
sys.path.append(str(ROOT / "examples/order-payment/couriers"))
import couriers  # noqa: E402


def free_addresses(count):
    listeners = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    addresses = [f"127.0.0.1:{listener.getsockname()[1]}" for listener in listeners]
    for listener in listeners:
        listener.close()
    return addresses


def is_listening(address):
    host, port = address.split(":")
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) == 0


def send(method, address, path, body):
    request = urllib.request.Request(f"http://{address}{path}", json.dumps(body).encode(), method=method)
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as response:
        return response.status


def attributes(owner):
    return {item["key"]: item["value"].get("stringValue") for item in owner.get("attributes", [])}


class Backend(BaseHTTPRequestHandler):
    """Stores the spans that the collector exports."""

    def do_POST(self):
        for batch in json.loads(self.rfile.read(int(self.headers["content-length"])))["resourceSpans"]:
            service = attributes(batch["resource"])["service.name"]
            for scope in batch["scopeSpans"]:
                self.server.received += [{**span, **attributes(span), "service": service} for span in scope["spans"]]
        self.send_response(200)
        self.end_headers()

    def log_message(self, *_):
        pass


class Couriers(couriers.Couriers):
    """Records the trace context of each saga step."""

    def do_POST(self):
        self.server.received.append((self.path, self.headers["traceparent"]))
        super().do_POST()


class CollectorTest(unittest.TestCase):
    def setUp(self):
        self.directory = BUILD / "run" / self._testMethodName
        shutil.rmtree(self.directory, ignore_errors=True)
        self.directory.mkdir(parents=True)
        couriers.Couriers.steps = couriers.Steps(str(self.directory / "couriers.db"))
        backend, self.spans = self.serve(Backend)
        couriers_url, self.steps = self.serve(Couriers)
        otlp, client, peer, http, self.orders, inventory, payments = free_addresses(7)

        (self.directory / "collector.yaml").write_text(json.dumps({
            "receivers": {"otlp": {"protocols": {"http": {"endpoint": otlp}}}},
            "exporters": {"otlp_http": {"endpoint": backend, "encoding": "json", "compression": "none"}},
            "service": {"telemetry": {"metrics": {"level": "none"}},
                        "pipelines": {"traces": {"receivers": ["otlp"], "exporters": ["otlp_http"]}}}}))
        self.collector = self.start("collector", otlp, [BUILD / "collector/otelcol", "--config", "collector.yaml"])
        self.start("vow", client, [BUILD / "vow/bin/vow", "serve", "--dev", "--client.listen", client,
                                   "--peer.listen", peer, "--http.listen", http])
        # Without LD_LIBRARY_PATH, libpq may load the system's OpenSSL first, which is too old for the exporter's libcurl.
        for name, address in ("inventory", inventory), ("payments", payments), ("orders", self.orders):
            self.start(name, address, [BUILD / f"shop/shop-{name}"], LISTEN=address, VOW_ENDPOINTS=client,
                       INVENTORY=f"http://{inventory}", PAYMENTS=f"http://{payments}", COURIERS=couriers_url,
                       OTEL_SERVICE_NAME=name, OTEL_EXPORTER_OTLP_ENDPOINT=f"http://{otlp}",
                       LD_LIBRARY_PATH=str(BUILD / "opentelemetry/lib"))
        send("PUT", inventory, "/items/tea", {"quantity": 1_000_000, "price_cents": 3})
        send("PUT", payments, "/accounts/ada", {"balance": 3_000_000})

    def serve(self, handler):
        """Starts an HTTP server. Returns its URL and the list that its handler fills."""
        server = ThreadingHTTPServer(("127.0.0.1", 0), handler)
        server.received = []
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}", server.received

    def start(self, name, address, command, **environment):
        with open(self.directory / f"{name}.log", "w") as log:
            process = subprocess.Popen(command, cwd=self.directory, stdout=log, stderr=log,
                                       env={**os.environ, "no_proxy": "127.0.0.1", **environment})
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        self.eventually(lambda: self.assertTrue(is_listening(address), f"{name} does not listen"))
        return process

    def eventually(self, check):
        deadline = time.monotonic() + 30
        while True:
            try:
                return check()
            except AssertionError:
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.05)

    def order(self, order_id, **fields):
        body = {"id": order_id, "customer": "ada", "item": "tea", "quantity": 1, **fields}
        self.assertEqual(send("POST", self.orders, "/orders", body), 201)

    def check_trace(self):
        roots = [span for span in self.spans if span["name"] == "vow.transaction" and span["vow.name"] == "place-order"]
        self.assertEqual(len(roots), 1)
        trace = {span["spanId"]: span for span in self.spans if span["traceId"] == roots[0]["traceId"]}
        self.assertEqual([span for span in trace.values() if span.get("parentSpanId") not in trace], roots)
        expected = {("orders", "vow.transaction", "committed"), ("orders", "vow.attempt", "committed"),
                    ("orders", "vow.decision", "committed"), ("orders", "vow.saga_step", "completed"),
                    ("inventory", "vow.serve", "prepared"), ("payments", "vow.serve", "prepared")}
        for service in "orders", "inventory", "payments":
            expected |= {(service, "vow.prepare", "prepared"), (service, "vow.phase_two", "committed")}
        self.assertEqual(expected - {(s["service"], s["name"], s["vow.outcome"]) for s in trace.values()}, set())
        self.assertEqual({path for path, _ in self.steps}, {"/reservations", "/mails"})
        for _, traceparent in self.steps:
            _, trace_id, parent_id, _ = traceparent.split("-")
            self.assertEqual(trace_id, roots[0]["traceId"])
            self.assertIn(parent_id, trace)

    def test_order_is_one_connected_trace(self):
        self.order("o-1", deliver_to="Oslo")
        self.eventually(self.check_trace)

    def test_unreachable_collector_delays_no_commit(self):
        self.order("first")
        self.eventually(lambda: self.assertEqual({span["service"] for span in self.spans}, {"orders", "inventory", "payments"}))
        # An export to a stopped collector blocks for ten seconds. Each service begins one within 200 ms.
        for fault in signal.SIGSTOP, signal.SIGKILL:
            self.collector.send_signal(fault)
            until = time.monotonic() + 3
            while (start := time.monotonic()) < until:
                self.order(f"o-{start}")
                self.assertLess(time.monotonic() - start, 2, fault.name)


if __name__ == "__main__":
    unittest.main()
