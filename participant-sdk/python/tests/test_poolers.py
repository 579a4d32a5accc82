"""The separate address for phase two, with SQLAlchemy and with Django. Django needs a process for its settings."""

import itertools
import json
import os
import subprocess
import sys

import pytest
from conformance.pooler import Pooler
from conftest import ACCOUNTS, CREDIT
from processes import free_port, wait_until

START = """
import json, logging, signal, sys
import vow

logging.basicConfig()
library, name, port, separate = json.loads(sys.argv[1])
client = vow.Client(recovery_interval=0.2, recovery_age=0.2)
"""
SQLALCHEMY = """
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import create_async_engine
from vow.sqlalchemy import enlist

def engine_of(port, database):
    create = create_async_engine if library == "asyncpg" else create_engine
    return create(f"postgresql+{library}://test@127.0.0.1:{port}/{database}")

engine = engine_of(port, name)
enlist(client, name, engine, phase_two_connect=separate and engine_of(*separate))

def execute(sql):
    with engine.begin() as connection:
        connection.exec_driver_sql(sql)
"""
DJANGO = """
import django
from django.conf import settings

database = {"ENGINE": "vow.django.postgresql", "NAME": name, "USER": "test", "HOST": "127.0.0.1", "PORT": port}
options = {"phase_two_connect": {"PORT": separate[0], "NAME": separate[1]}} if separate else {}
settings.configure(
    DATABASES={"default": {**database, "VOW_RESOURCE": name, "VOW_OPTIONS": options}},
    VOW={"CLIENT": "__main__.client"},
)
django.setup()

import vow.django
from django.db import connection

vow.django.client()

def execute(sql):
    connection.cursor().execute(sql)
"""
IDLE = """
client.start()
signal.pause()
"""
# A client that is closed checks its database again at the next use.
CREDIT_TWICE = f"""
for _ in range(2):
    with client, client.transaction():
        execute({CREDIT!r})
"""
_numbers = itertools.count()


class Service:
    """A new database with the accounts, and the programs that enlist it."""

    def __init__(self, library, node, server):
        self.name = f"separate{next(_numbers)}"
        self.environment = {**os.environ, "VOW_ENDPOINTS": node.address("http.listen")}
        self._library, self._server = library, server
        server.create(self.name)
        server.query(self.name, ACCOUNTS)

    def command(self, body, port, separate):
        """`separate` is None, or the port and the database for phase two."""
        program = START + (DJANGO if self._library == "django" else SQLALCHEMY) + body
        return [sys.executable, "-c", program, json.dumps([self._library, self.name, port, separate])]

    def credit_twice(self, port, separate):
        """Returns the program's log, and the balance."""
        command = self.command(CREDIT_TWICE, port, separate)
        result = subprocess.run(command, env=self.environment, capture_output=True, text=True, timeout=120)
        [balance] = self._server.query(self.name, "select balance from account where id = 1")
        return result.stderr, int(balance)


@pytest.fixture
def service(request, node, postgres):
    return Service(request.param, node, postgres)


@pytest.fixture(scope="module")
def pooler(sandbox, servers):
    return Pooler(sandbox, servers[1])


def libraries(*names):
    """Runs a test with Django, and with these drivers of SQLAlchemy."""
    return pytest.mark.parametrize("service", ["django", *names], indirect=True)


@libraries("psycopg", "asyncpg")
def test_recovery_needs_only_the_separate_address(service, sandbox, client, postgres):
    with client.transaction(timeout=1) as transaction:
        postgres.query(service.name, f"begin; {CREDIT}; prepare transaction 'vow.{transaction.xid}.a.00000001'")

    command = service.command(IDLE, free_port(), [postgres.port, service.name])
    process = sandbox.spawn(service.name, command, environment=service.environment)
    try:
        wait_until(f"the branch is rolled back; see {process.log}", lambda: not postgres.prepared_branches())
    finally:
        process.kill()


@libraries("psycopg")
@pytest.mark.parametrize(("is_separate", "warnings"), [(False, 1), (True, 0)])
def test_pooler_causes_one_warning_without_a_separate_address(service, pooler, postgres, is_separate, warnings):
    log, balance = service.credit_twice(pooler.port, [postgres.port, service.name] if is_separate else None)
    assert balance == 120, log
    assert log.count("behind a connection pooler") == log.count("phase_two_connect") == warnings, log


@libraries("psycopg")
def test_separate_address_of_another_database_is_rejected(service, postgres):
    log, balance = service.credit_twice(postgres.port, [postgres.port, "postgres"])
    assert f"leads to the database postgres instead of {service.name}" in log
    assert balance == 100
