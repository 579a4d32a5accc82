"""The pytest fixture, as docs/develop/testing.md shows it."""

import asyncio
import os
import re
import subprocess
import sys

import httpx
import psycopg
import pytest
from conftest import CREDIT
from processes import ROOT
from servers import SERVICE, VOW

import vow
import vow.httpx
import vow.wsgi
from vow.testing import Cluster

SHOP = """
import os, psycopg, sqlalchemy, vow, vow.sqlalchemy

url = os.environ["DATABASE"]
client = vow.Client("https://production.invalid", token="secret")
engine = sqlalchemy.create_engine(url.replace("postgresql", "postgresql+psycopg"))
vow.sqlalchemy.enlist(client, "orders", engine)

@client.transactional
def place_order(item):
    with engine.begin() as connection:
        connection.exec_driver_sql("insert into orders values (%s)", (item,))
    if item == "audited":
        with psycopg.connect(url) as connection:
            connection.execute("insert into audit values (%s)", (item,))

def count_orders():
    with engine.connect() as connection:
        return connection.exec_driver_sql("select count(*) from orders").scalar()
"""
ESCAPING_TEST = """
def test_escaping_write(client):
    shop.place_order("audited")
"""


@pytest.fixture(scope="module")
def cluster():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("VOW_BINARY", str(VOW))
        with Cluster() as cluster:
            yield cluster


def test_guide(postgres, tmp_path):
    postgres.create("fixture")
    postgres.query("fixture", "create table orders (item text); create table audit (item text)")
    guide = (ROOT / "docs/develop/testing.md").read_text()
    files = dict(re.findall(r"`(\S+\.py)`:\n\n```python\n(.*?)```", guide, re.S), **{"shop.py": SHOP})
    files["test_orders.py"] += ESCAPING_TEST
    for name, text in files.items():
        (tmp_path / name).write_text(text)

    environment = {**os.environ, "DATABASE": postgres.url("fixture", SERVICE), "VOW_BINARY": str(VOW)}
    command = [sys.executable, "-m", "pytest", "-q", "-p", "vow.testing.pytest_plugin"]
    output = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, timeout=300).stdout

    assert "1 failed, 1 passed" in output and "FAILED test_orders.py::test_escaping_write" in output, output
    assert "public.audit in orders: added ('audited',)" in output
    assert postgres.query("fixture", "select * from orders") == ["lamp"]


@pytest.mark.parametrize("database", ["postgres", "mysql", "sqlite"], indirect=True)
def test_check_finds_an_incomplete_cancel(cluster, client, database):
    credit = database.tcc("credit", lambda connection, _: connection.cursor().execute(CREDIT))

    # The block fails too, because an application may catch the first error.
    with (
        pytest.raises(AssertionError, match=r"account.*removed \(1, 100\)\n.*added \(1, 110\)"),
        cluster.connect(client, check_rollback=True),
        pytest.raises(AssertionError),
    ):
        client.run(lambda _: credit(None) and None)

    with cluster.connect(client, check_rollback=True, ignore=["account"]):
        client.run(lambda _: credit(None) and None)


def test_check_runs_a_function_twice_unless_it_forbids_that(cluster, bank):
    client, attempts = bank.client, []

    def transfer(_=None):
        attempts.append(vow.current())
        bank.transfer(1)

    @client.transactional
    async def transfer_async():
        await asyncio.to_thread(transfer)

    with cluster.connect(client, check_rollback=True):
        client.run(transfer)
        asyncio.run(transfer_async())
        client.run(transfer, max_attempts=1)
    with cluster.connect(client):
        client.run(transfer)

    assert [attempt.outcome for attempt in attempts] == ["rolled_back", "committed"] * 2 + ["committed"] * 2
    assert bank.balances() == [96, 104]


@pytest.mark.parametrize("registered", [False, True])
def test_check_covers_a_called_service(cluster, bank, registered):
    def service(environ, start_response):
        bank.add(bank.west, 10)
        if environ["PATH_INFO"] == "/escaping":
            with psycopg.connect(bank.server.url("postgres")) as connection:
                connection.execute(f"delete from {bank.west.name}.account where id = 2")
        start_response("200 OK", [])
        return []

    app = vow.wsgi.VowMiddleware(service, bank.client, trusted=lambda request: True)
    http = httpx.Client(transport=vow.httpx.Transport(["service"], factory=lambda: httpx.WSGITransport(app)))

    with cluster.connect(bank.client, check_rollback=True):
        bank.client.run(lambda _: http.post("http://service/"), registered=registered)
    with pytest.raises(AssertionError, match="removed"), cluster.connect(bank.client, check_rollback=True):
        bank.client.run(lambda _: http.post("http://service/escaping"), registered=registered)
    assert bank.balances() == [100, 110]
