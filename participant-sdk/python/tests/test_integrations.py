import contextlib
import os
import re
import subprocess
import sys
from pathlib import Path

import httpx
import pytest
from conftest import ACCOUNTS
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from processes import free_port, wait_until
from sqlalchemy import event
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

import vow
from vow import wsgi
from vow.httpx import Transport
from vow.mysql import MySQL
from vow.sqlalchemy import Sessions
from vow.sqlite import SQLite


class Base(DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "account"
    id: Mapped[int] = mapped_column(primary_key=True)
    balance: Mapped[int]


def test_sessions_are_flushed_and_commit_only_with_the_transaction(bank):
    east, west = Sessions(bank.east), Sessions(bank.west)

    def transfer():
        east().get(Account, 1).balance -= 10
        east().commit()
        with west() as session:
            session.get(Account, 1).balance += 10

    bank.client.run(lambda _: transfer())
    with pytest.raises(KeyError), bank.client.transaction():
        transfer()
        raise KeyError
    assert bank.balances() == [90, 110]


def test_changes_by_flush_hooks_are_flushed(bank):
    east, west = Sessions(bank.east), Sessions(bank.west)
    with bank.client.transaction():
        target = west().get(Account, 1)
        event.listen(east(), "before_flush", lambda *_: setattr(target, "balance", 110))
        east().get(Account, 1).balance -= 10
    assert bank.balances() == [90, 110]


def test_endless_flush_hook_prevents_commit(bank):
    session = Sessions(bank.east)
    with pytest.raises(vow.Misuse, match="flush"), bank.east.local():
        account = session().get(Account, 1)
        event.listen(session(), "after_flush_postexec", lambda *_: setattr(account, "balance", account.balance + 1))
        account.balance += 1
    assert bank.balances() == [100, 100]


def test_session_rollback_prevents_commit_unless_nested(bank):
    session = Sessions(bank.east)
    with pytest.raises(vow.Misuse), bank.client.transaction():
        session().get(Account, 1).balance -= 10
        session().flush()
        session().rollback()
    with bank.client.transaction():
        session().get(Account, 1).balance -= 1
        with contextlib.suppress(IntegrityError), session().begin_nested():
            session().add(Account(id=2, balance=0))
    assert bank.balances() == [99, 100]


@pytest.mark.parametrize("kind", ["mariadb", "sqlite"])
def test_session_in_tcc_callbacks(client, mariadb, tmp_path, kind):
    if kind == "mariadb":
        mariadb.create("shop")
    database = MySQL(client, kind, mariadb.url("shop")) if kind == "mariadb" else SQLite(client, kind, tmp_path / "db")
    for statement in ACCOUNTS.split(";"):
        if kind == "mariadb":
            mariadb.query("shop", statement)
        else:
            with database.local() as connection:
                connection.execute(statement)
    session = Sessions(database)

    def add(account, amount):
        session().get(Account, account).balance += amount

    move = database.tcc("move", lambda _, amount: add(1, -amount), lambda _, amount: add(2, amount))
    client.run(lambda _: move(10))
    with database.local():
        assert [session().get(Account, account).balance for account in (1, 2)] == [90, 110]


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
    first, service, *others = re.findall(
        "```python\n(.*?)```", (Path(__file__).parents[1] / "README.md").read_text(), re.S
    )
    assert len(first.splitlines()) <= 25
    for name in ("east", "west"):
        postgres.create(name)
    environment = {"PGHOST": "127.0.0.1", "PGPORT": str(postgres.port), "PGUSER": "test"}
    environment = {**os.environ, **environment, "VOW_ENDPOINTS": node.address("http.listen")}

    def run(program):
        result = subprocess.run([sys.executable, "-c", program], env=environment, capture_output=True, timeout=120)
        assert result.returncode == 0, result.stderr.decode()
        balances = [int(*postgres.query(name, "select balance from account")) for name in ("east", "west")]
        return result.stdout.decode(), balances

    assert run(first) == ("transferred\n", [70, 130])
    port = free_port()
    serve = f"""
import threading, time, uvicorn
server = uvicorn.Server(uvicorn.Config(app, port={port}, log_level="error"))
threading.Thread(target=server.run, daemon=True).start()
while not server.started: time.sleep(0.01)
"""
    program = "\n".join([first, service, serve, *others]).replace(":8000", f":{port}")
    assert run(program) == ("transferred\ncompleted alice\n", [2, 179])
