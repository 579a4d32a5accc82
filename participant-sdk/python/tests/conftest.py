import contextlib
import functools
import itertools
import os
import signal
import traceback
from concurrent.futures import ThreadPoolExecutor

import httpx2
import pytest
import web
from servers import SERVICE, Cluster, Mariadb, Mysql, Postgres, Sandbox

import vow
import vow.postgres
import vow.requests
from vow.mysql import MySQL
from vow.sqlite import SQLite

_numbers = itertools.count()
ACCOUNTS = "create table account (id int primary key, balance int); insert into account values (1, 100), (2, 100)"
CREDIT = "update account set balance = balance + 10 where id = 1"
HTTP_CLIENTS = {
    "httpx": web.http_client,
    "async": web.AsyncClient,
    "httpx2": functools.partial(web.http_client, library=httpx2),
    "async2": functools.partial(web.AsyncClient, library=httpx2),
    "requests": vow.requests.Session,
}


class Bank:
    """A client with two new PostgreSQL databases, each with two accounts."""

    def __init__(self, client, server):
        self.client, self.server = client, server
        self.url = server.url("postgres", SERVICE)
        self.east, self.west = self._open(), self._open()

    def _open(self):
        name = f"bank{next(_numbers)}"
        self.server.query("postgres", f"create schema {name}; set search_path = {name}; {ACCOUNTS}")
        return vow.postgres.Postgres(self.client, name, self.url, options=f"-c search_path={name}", lock_timeout=0.5)

    def add(self, database, amount):
        database.connection().execute("update account set balance = balance + %s where id = 1", [amount])

    def transfer(self, amount):
        self.add(self.east, -amount)
        self.add(self.west, amount)

    def balances(self):
        """Returns the first balance of both databases. Fails if a transaction keeps one locked."""
        sql = "set lock_timeout = '20s'; select balance from {}.account where id = 1 for update"
        return [int(*self.server.query("postgres", sql.format(side.name))) for side in (self.east, self.west)]


def fork(function):
    """Runs the function in a child, and returns the child's process ID."""
    if child := os.fork():
        return child
    try:
        signal.alarm(60)
        function()
        os._exit(0)
    except BaseException:
        traceback.print_exc()
        os._exit(1)


@pytest.fixture(scope="session")
def sandbox():
    with Sandbox("python-sdk") as sandbox:
        yield sandbox


@pytest.fixture(scope="session")
def servers(sandbox):
    with ThreadPoolExecutor() as threads:
        starting = [threads.submit(kind, sandbox, durable=True) for kind in (Postgres, Mariadb)]
        return Cluster(sandbox, 1).nodes[0], *(server.result() for server in starting)


@pytest.fixture(scope="session")
def web_servers():
    with contextlib.closing(web.Servers()) as servers:
        yield servers


@pytest.fixture(params=HTTP_CLIENTS)
def new_client(request):
    return HTTP_CLIENTS[request.param]


@pytest.fixture
def node(servers):
    return servers[0]


@pytest.fixture
def postgres(servers):
    return servers[1]


@pytest.fixture
def mariadb(servers):
    return servers[2]


@pytest.fixture
def idle_client(node):
    client = vow.Client(node.address("http.listen"))
    yield client
    client.close()


@pytest.fixture
def client(idle_client):
    idle_client.start()
    return idle_client


@pytest.fixture
def bank(client, postgres):
    return Bank(client, postgres)


@pytest.fixture(scope="session")
def mysql(sandbox):
    return Mysql(sandbox, durable=True)


@pytest.fixture
def database(request, bank, tmp_path):
    """A database of the requested kind, with the accounts."""
    if request.param == "postgres":
        return bank.east
    name = bank.east.name + request.param
    if request.param == "sqlite":
        database = SQLite(bank.client, name, tmp_path / "db")
        with database.local() as connection:
            for statement in ACCOUNTS.split(";"):
                connection.execute(statement)
        return database
    server = request.getfixturevalue(request.param)
    server.create(name)
    server.query(name, ACCOUNTS)
    return MySQL(bank.client, name, server.url(name, SERVICE))


def databases(*kinds):
    return pytest.mark.parametrize("database", kinds, indirect=True)


def balance(database):
    with database.local() as connection:
        cursor = connection.cursor()
        cursor.execute("select balance from account where id = 1")
        return cursor.fetchone()[0]
