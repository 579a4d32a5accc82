import os
import re
import subprocess
import sys

import httpx
import pytest
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from processes import ROOT, wait_until

import vow
from vow import wsgi
from vow.httpx import Transport


def test_service_without_middleware_prevents_commit(bank):
    http = httpx.Client(
        transport=Transport(["service"], factory=lambda: httpx.MockTransport(lambda _: httpx.Response(200)))
    )
    assert http.get("http://service/").is_success
    with pytest.raises(vow.RolledBack, match="VOW-5009"), bank.client.transaction():
        bank.transfer(10)
        with pytest.raises(vow.RolledBack, match="VOW-5009"):
            http.get("http://service/")
    assert bank.balances() == [100, 100]


def test_spans_form_one_tree(bank):
    def service(environ, start_response):
        bank.add(bank.west, 10)
        start_response("200 OK", [])
        return []

    app = wsgi.VowMiddleware(service, bank.client, trusted=lambda _: True)
    http = httpx.Client(transport=Transport(["service"], factory=lambda: httpx.WSGITransport(app)))

    exporter, provider = InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    trace.set_tracer_provider(provider)
    with provider.get_tracer("test").start_as_current_span("request"):
        bank.client.run(lambda _: (bank.add(bank.east, -10), http.post("http://service/")))
    wait_until("all spans have ended", lambda: len(exporter.get_finished_spans()) >= 9)
    spans = {span.context.span_id: span for span in exporter.get_finished_spans()}
    edges = [(spans[s.parent.span_id].name, s.name, s.attributes["vow.outcome"]) for s in spans.values() if s.parent]
    assert sorted(edges) == [
        ("request", "vow.transaction", "committed"),
        ("vow.attempt", "vow.decision", "committed"),
        ("vow.attempt", "vow.phase_two", "committed"),
        ("vow.attempt", "vow.phase_two", "committed"),
        ("vow.attempt", "vow.prepare", "prepared"),
        ("vow.attempt", "vow.serve", "prepared"),
        ("vow.serve", "vow.prepare", "prepared"),
        ("vow.transaction", "vow.attempt", "committed"),
    ]


def test_readme(node, postgres):
    def examples(page):
        return re.findall("```python\n(.*?)```", (ROOT / page).read_text(), re.S)

    [first] = examples("participant-sdk/python/README.md")
    [with_asyncio] = [example for example in examples("docs/develop/python/README.md") if "asyncio.run" in example]
    assert len(first.splitlines()) <= 25
    for name in ("east", "west"):
        postgres.create(name)
    environment = {**os.environ, **postgres.admit_reader(), "VOW_ENDPOINTS": node.address("http.listen")}

    def run(program):
        result = subprocess.run([sys.executable, "-c", program], env=environment, capture_output=True, timeout=120)
        assert result.returncode == 0, result.stderr.decode()
        balances = [int(*postgres.query(name, "select balance from account")) for name in ("east", "west")]
        return result.stdout.decode(), balances

    assert run(first) == ("transferred\n", [70, 130])
    assert run(first + with_asyncio) == ("transferred\n", [38, 162])
