"""The start of the client under real servers, with the hooks that docs/develop/python/processes.md shows."""

import asyncio
import contextlib
import json
import logging
import os
import re
import signal
import subprocess
import sys
import time
from http.client import HTTPConnection

import pytest
from conftest import fork
from processes import ROOT, free_port, wait_until
from servers import SERVICE, VOW

from vow.asgi import VowMiddleware

GUIDE = (ROOT / "docs/develop/python/processes.md").read_text()
SHOP = """
import asyncio, os
import vow
from vow.postgres import Postgres

name = os.environ["RESOURCE"]
client = vow.Client(recovery_interval=0.2, recovery_age=0.2)
database = Postgres(client, name, os.environ["DATABASE"])
database.step("unused")(print)
database.tcc("unused", print)
loops = []

@client.step(f"{name}/locate")
async def locate(_):
    return {"parent": os.getppid(), "on_server_loop": asyncio.get_running_loop() in loops}

def wsgi(environ, start_response):
    raise NotImplementedError
"""
FASTAPI = """
import asyncio, contextlib
from fastapi import FastAPI
from vow.asgi import VowMiddleware
from shop import client, loops

@contextlib.asynccontextmanager
async def lifespan(app):
    loops.append(asyncio.get_running_loop())
    yield

app = FastAPI(lifespan=lifespan)
app.add_middleware(VowMiddleware, client=client, trusted=lambda _: False)
"""
ORDERS = """
import os, time
from vow.postgres import Postgres
from vow.wsgi import VowMiddleware
from shop import client, name

orders = Postgres(client, f"{name}-orders", os.environ["DATABASE"], max_connections=2, pool_timeout=60)

def view(environ, start_response):
    if environ["PATH_INFO"] == "/order":
        orders.connection().execute("insert into purchase default values")
        time.sleep(0.02)  # lets other requests wait for the connection
    start_response("200 OK", [])
    return []

def app(environ, start_response):
    mode = "required" if environ["PATH_INFO"] == "/order" else "supports"
    return VowMiddleware(view, client, trusted=lambda _: False, mode=mode)(environ, start_response)
"""
CELERY = """
from celery import Celery
app = Celery(broker="memory://")
"""
SERVERS = {
    "gunicorn": "gunicorn --preload --workers 2 --bind 127.0.0.1:{port} shop:wsgi",
    "uvicorn": "uvicorn --workers 2 --port {port} web:app",
    "celery": "celery --app tasks worker --concurrency 2 --without-mingle --without-gossip",
}


def snippet(file_name):
    return re.search(f"```python\n# {file_name}\n(.*?)```", GUIDE, re.S)[1]


@pytest.fixture
def shop(tmp_path, node, postgres):
    """The environment of a service in `tmp_path`, which has a new database."""
    name = re.sub(r"\W", "", tmp_path.name)
    postgres.create(name)
    files = {
        "shop.py": SHOP,
        "web.py": FASTAPI,
        "orders.py": ORDERS,
        "tasks.py": snippet("tasks.py") + CELERY,
        "gunicorn.conf.py": snippet("gunicorn.conf.py"),
    }
    for file_name, text in files.items():
        (tmp_path / file_name).write_text(text)

    variables = {
        "RESOURCE": name,
        "DATABASE": postgres.url(name, SERVICE),
        "VOW_ENDPOINTS": node.address("http.listen"),
    }
    return {**os.environ, **variables, "HOME": str(tmp_path)}


def run_python(directory, environment, *arguments):
    command = [sys.executable, *arguments]
    return subprocess.run(command, cwd=directory, env=environment, capture_output=True, text=True, timeout=120)


def test_import_neither_connects_nor_starts_a_thread(shop, tmp_path, postgres):
    result = run_python(tmp_path, shop, "-c", "import shop, threading; print(threading.active_count())")
    assert (result.stdout, result.stderr) == ("1\n", "")
    sessions = f"select sessions from pg_stat_database where datname = '{shop['RESOURCE']}'"
    assert postgres.query("postgres", sessions) == ["0"]


@pytest.mark.parametrize("server", SERVERS)
def test_idle_workers_recover_branches_and_run_steps(server, shop, tmp_path, sandbox, client, postgres):
    name = shop["RESOURCE"]
    with client.transaction(timeout=1) as transaction:
        prepare = f"prepare transaction 'vow.{transaction.xid}.a.00000001'"
        postgres.query(name, f"set role {SERVICE}; begin; create table lost (); {prepare}")

    # The shell records its process ID, which the master inherits.
    command = f"echo $$ > master; exec {sys.executable} -m {SERVERS[server].format(port=free_port())}"
    master = sandbox.spawn(server, ["sh", "-c", command], directory=tmp_path, environment=shop)
    try:
        wait_until(f"the branch is rolled back; see {master.log}", lambda: not postgres.prepared_branches())
        steps = [{"name": "locate", "call": f"{name}/locate", "compensate": "none"}]
        definition = {"name": "locate", "steps": steps, "result": "$.steps.locate"}
        places = [client.wait_for_saga(client.start_saga(definition)).result for _ in range(6)]

        master.signal(signal.SIGTERM)
        master.wait()
    finally:
        if master.is_running():
            master.signal_tree(signal.SIGKILL)

    expected = {"parent": json.loads((tmp_path / "master").read_text()), "on_server_loop": server == "uvicorn"}
    assert places == [expected] * 6
    assert "Traceback" not in master.log.read_text()


@contextlib.contextmanager
def gunicorn(sandbox, directory, environment, *flags):
    """Serves orders.py with one worker, and yields the port."""
    port = free_port()
    command = [sys.executable, "-m", "gunicorn", "--bind", f"127.0.0.1:{port}", *flags, "orders:app"]
    master = sandbox.spawn(directory.name, command, directory=directory, environment=environment)
    try:
        master.wait_for_port(port)
        yield port
    finally:
        master.signal_group(signal.SIGKILL)


def post_all(port, paths):
    """Sends all requests before it reads a response. Returns the status and the body of each."""
    with contextlib.ExitStack() as stack:
        connections = []
        for path in paths:
            connection = stack.enter_context(contextlib.closing(HTTPConnection("127.0.0.1", port, timeout=60)))
            connection.request("POST", path)
            connections.append(connection)

        responses = [connection.getresponse() for connection in connections]
        return [(response.status, response.read()) for response in responses]


def test_outage_does_not_occupy_the_threads_of_a_worker(shop, tmp_path, sandbox):
    environment = {**shop, "VOW_ENDPOINTS": f"127.0.0.1:{free_port()}"}
    with gunicorn(sandbox, tmp_path, environment, "--threads", "4") as port:
        [first] = post_all(port, ["/order"])  # waits for the rest of the coordinator timeout

        started = time.monotonic()
        *orders, plain = post_all(port, ["/order"] * 8 + ["/plain"])
        elapsed = time.monotonic() - started

    assert {(status, json.loads(body)["code"]) for status, body in [first, *orders]} == {(503, "VOW-5001")}
    assert plain == (200, b"")
    assert elapsed < 4  # a single wait for a session would take 5 s


def test_gevent_worker_of_a_preloaded_application_commits(shop, tmp_path, sandbox, postgres):
    postgres.query(shop["RESOURCE"], "create table purchase (id serial)")
    with gunicorn(sandbox, tmp_path, shop, "--worker-class", "gevent", "--preload") as port:
        assert post_all(port, ["/order"] * 8) == [(200, b"")] * 8
    assert postgres.query(shop["RESOURCE"], "select count(*) from purchase") == ["8"]


def test_first_use_runs_no_steps_until_the_start(idle_client, caplog):
    client = idle_client
    client.saga("late")(lambda saga, _: "ran")

    with caplog.at_level(logging.WARNING, "vow"):
        saga_id = client.start_saga("late")
        assert client.wait_for_saga(saga_id, timeout=1).state == "running"
    assert ["Client.start()" in message for message in caplog.messages] == [True]

    client.start()
    assert client.wait_for_saga(saga_id).result == "ran"


def test_child_of_a_started_client_runs_no_steps(client):
    client.saga("process")(lambda saga, _: os.getpid())
    parent = os.getpid()

    def child():
        assert {client.wait_for_saga(client.start_saga("process")).result for _ in range(6)} == {parent}

    assert os.waitpid(fork(child), 0)[1] == 0


@pytest.mark.parametrize("supports_lifespan", [True, False])
def test_lifespan_can_repeat_and_lets_a_running_step_finish(idle_client, supports_lifespan):
    client, events = idle_client, []
    step = f"slow-{supports_lifespan}/run"
    definition = {"name": "slow", "steps": [{"name": "run", "call": step, "compensate": "none"}]}

    @client.step(step)
    async def run(_):
        events.append("step began")
        await asyncio.sleep(0.3)
        events.append("step ended")

    async def app(scope, receive, send):
        assert supports_lifespan
        for _ in range(2):
            message = await receive()
            await send({"type": f"{message['type']}.complete"})

    async def send(message):
        events.append(message["type"])

    async def receive():
        if not events:
            return {"type": "lifespan.startup"}
        await asyncio.to_thread(client.start_saga, definition)
        await asyncio.to_thread(wait_until, "the step runs", lambda: "step began" in events)
        return {"type": "lifespan.shutdown"}

    for _ in range(2):
        events.clear()
        asyncio.run(VowMiddleware(app, client, trusted=lambda _: False)({"type": "lifespan"}, receive, send))
        assert events == ["lifespan.startup.complete", "step began", "step ended", "lifespan.shutdown.complete"]


def test_alembic_leaves_only_the_tables_of_vow_alone(shop, tmp_path, postgres):
    schema = subprocess.check_output([VOW, "doctor", "--print-sql", "postgresql"], text=True)
    postgres.query(shop["RESOURCE"], schema)
    own_tables = postgres.query(shop["RESOURCE"], "select tablename from pg_tables where tablename ~ '^vow_'")
    postgres.query(shop["RESOURCE"], "create table vow_renewal ()")

    (tmp_path / "alembic.ini").write_text("[alembic]\nscript_location = .\n")
    (tmp_path / "versions").mkdir()
    (tmp_path / "env.py").write_text(f"""
import os, sqlalchemy
from alembic import context
target_metadata = sqlalchemy.MetaData()
connection = sqlalchemy.create_engine(os.environ["DATABASE"].replace("postgresql", "postgresql+psycopg")).connect()
{snippet("migrations/env.py")}
context.run_migrations()
""")
    result = run_python(tmp_path, shop, "-m", "alembic", "check")
    output = result.stdout + result.stderr
    assert "vow_xa" in own_tables
    assert [table for table in (*own_tables, "vow_renewal") if table in output] == ["vow_renewal"], output
