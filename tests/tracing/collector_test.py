"""Tests the example shop's traces against an OpenTelemetry Collector. Run it with `./dev test tracing`."""
import json
import os
import signal
import sys
import threading
import time
import unittest
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "clients"))
from processes import ROOT, free_port  # noqa: E402
from servers import Cluster, Sandbox, request  # noqa: E402

sys.path.append(str(ROOT / "examples/order-payment/couriers"))
import couriers  # noqa: E402

BUILD = ROOT / "build/tracing"


def send(method, port, path, body):
    response, text = request(port, method, path, json.dumps(body), timeout=30)
    assert response.status < 300, f"{method} {path} failed with status {response.status}: {text}"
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
        self.sandbox = self.enterContext(Sandbox(f"tracing/{self._testMethodName}"))
        self.directory = self.sandbox.directory()
        couriers.Couriers.steps = couriers.Steps(str(self.directory / "couriers.db"))
        backend, self.spans = self.serve(Backend)
        couriers_url, self.steps = self.serve(Couriers)
        otlp, self.orders, inventory, payments = (free_port() for _ in range(4))

        (self.directory / "collector.yaml").write_text(json.dumps({
            "receivers": {"otlp": {"protocols": {"http": {"endpoint": f"127.0.0.1:{otlp}"}}}},
            "exporters": {"otlp_http": {"endpoint": backend, "encoding": "json", "compression": "none"}},
            "service": {"telemetry": {"metrics": {"level": "none"}},
                        "pipelines": {"traces": {"receivers": ["otlp"], "exporters": ["otlp_http"]}}}}))
        self.collector = self.start("collector", otlp, [BUILD / "collector/otelcol", "--config", "collector.yaml"])
        cluster = Cluster(self.sandbox, 1, ["--sagas.allowed_hosts=127.0.0.1"], vow=[BUILD / "vow/bin/vow"])

        # Without LD_LIBRARY_PATH, libpq may load the system's OpenSSL first, which is too old for the exporter's libcurl.
        for name, port in ("inventory", inventory), ("payments", payments), ("orders", self.orders):
            self.start(name, port, [BUILD / f"shop/shop-{name}"], LISTEN=f"127.0.0.1:{port}",
                       VOW_ENDPOINTS=cluster.addresses("client.listen"), COURIERS=couriers_url,
                       INVENTORY=f"http://127.0.0.1:{inventory}", PAYMENTS=f"http://127.0.0.1:{payments}",
                       OTEL_SERVICE_NAME=name, OTEL_EXPORTER_OTLP_ENDPOINT=f"http://127.0.0.1:{otlp}",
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

    def start(self, name, port, command, **environment):
        process = self.sandbox.spawn(name, command, directory=self.directory,
                                     environment={**os.environ, "no_proxy": "127.0.0.1", **environment})
        process.wait_for_port(port)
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
            self.collector.signal(fault)
            until = time.monotonic() + 3
            while (start := time.monotonic()) < until:
                self.order(f"o-{start}")
                self.assertLess(time.monotonic() - start, 2, fault.name)


if __name__ == "__main__":
    unittest.main()
