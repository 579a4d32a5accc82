"""Shared branches on production servers with four worker processes."""

import asyncio
import contextlib
import os
import subprocess
import sys

import httpx
import pytest
from processes import free_port, wait_until
from web import http_client

import vow
import vow.requests
from vow.httpx import AsyncTransport

SERVICE = """
import os
import fastapi, flask
import vow, vow.asgi, vow.wsgi
from vow.postgres import Postgres

client = vow.Client()
name = os.environ["RESOURCE"]
database = Postgres(client, f"{name}-service", os.environ["DATABASE"], options=f"-c search_path={name}")

def create(number: int):
    database.connection().execute("insert into account values (%s, 0)", [number])
    return [os.getpid()]

def get(number: int):
    found = database.connection().execute("select from account where id = %s", [number]).rowcount
    return [os.getpid(), found]

def pid():
    return [os.getpid()]

asgi = fastapi.FastAPI()
asgi.add_middleware(vow.asgi.VowMiddleware, client=client, trusted=lambda _: True)
wsgi = flask.Flask("service")
wsgi.wsgi_app = vow.wsgi.VowMiddleware(wsgi.wsgi_app, client, trusted=lambda _: True)
for app, path in ((asgi, "/{number}"), (wsgi, "/<int:number>")):
    app.post(path)(create)
    app.get(path)(get)
    app.get("/")(pid)
"""
SERVERS = {
    "gunicorn": "gunicorn service:wsgi --workers 4 --worker-class gthread --threads 8 --keep-alive 60 -b 127.0.0.1:{}",
    "uvicorn": "uvicorn service:asgi --workers 4 --timeout-keep-alive 60 --log-level warning --port {}",
}
TRANSACTIONS = 24  # for each client

pytestmark = pytest.mark.skipif(bool(os.environ.get("VOW_QUICK")), reason="nightly: starts eight processes")


@pytest.fixture(params=SERVERS)
def url(request, bank, node, tmp_path):
    (tmp_path / "service.py").write_text(SERVICE)
    port = free_port()
    settings = {"RESOURCE": bank.west.name, "DATABASE": bank.url}
    environment = {**os.environ, **settings, "VOW_ENDPOINTS": node.address("http.listen")}
    command = [sys.executable, "-m", *SERVERS[request.param].format(port).split()]
    url = f"http://127.0.0.1:{port}/"
    workers = set()

    def several_workers_respond():
        with contextlib.suppress(httpx.ConnectError), vow.ContextExecutor(8) as threads:
            workers.update(threads.map(lambda _: httpx.get(url, verify=False, timeout=60).json()[0], range(8)))
        return len(workers) >= 3

    with subprocess.Popen(command, cwd=tmp_path, env=environment) as server:
        try:
            wait_until("several workers respond", several_workers_respond, timeout=120)
            yield url
        finally:
            server.terminate()


def test_create_then_get_reaches_one_worker(bank, url):
    """A call that reaches another worker fails, because all workers have one address."""
    shared = {"shared_hosts": ["127.0.0.1"]}

    @bank.client.transactional
    def create_then_get(http, number):
        [worker] = http.post(f"{url}{number}").json()
        assert http.get(f"{url}{number}").json() == [worker, 1]
        return worker

    @bank.client.transactional
    async def create_then_get_twice(http, number):
        [worker] = (await http.post(f"{url}{number}")).json()
        responses = await asyncio.gather(http.get(f"{url}{number}"), http.get(f"{url}{number}"))
        assert [response.json() for response in responses] == [[worker, 1]] * 2
        return worker

    async def run_tasks():
        async with httpx.AsyncClient(transport=AsyncTransport(**shared), timeout=60) as http:
            for start in range(300, 300 + TRANSACTIONS, 8):
                workers.update(await asyncio.gather(*(create_then_get_twice(http, start + i) for i in range(8))))

    workers = set()
    for start, http in ((100, http_client(**shared)), (200, vow.requests.Session(**shared))):
        with http, vow.ContextExecutor(8) as threads:
            workers.update(threads.map(create_then_get, [http] * TRANSACTIONS, range(start, start + TRANSACTIONS)))
    asyncio.run(run_tasks())

    [count] = bank.server.query("postgres", f"select count(*) from {bank.west.name}.account where id >= 100")
    assert (int(count), len(workers) > 1) == (3 * TRANSACTIONS, True)
