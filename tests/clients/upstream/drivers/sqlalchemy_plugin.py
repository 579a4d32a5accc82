"""A plugin for pytest that enlists the engines of SQLAlchemy's tests, and can put each test into a transaction."""
import contextlib
import itertools
import os
import re
from unittest import mock

import pytest
import sqlalchemy
from reporting import MODE, TIMEOUT, record

if MODE != "without_vow":  # The import changes SQLAlchemy.
    import psycopg
    import vow
    import vow.sqlalchemy

    client = vow.Client()

_CONNECTING_FIXTURES = ("setup_test_methods", "drop_dest_table")  # the earliest that may keep a connection for the test

_create_engine = sqlalchemy.create_engine
_numbers = itertools.count()
_databases = []

# Vow creates its tables through this engine. In the default schema, the tests of reflection would find them.
_own_schema = _create_engine("postgresql+psycopg://", connect_args={"options": "-c search_path=vow"})


def create_engine(*arguments, **options):
    """Enlists an engine of the test database. Exempts the others, such as those with a mock as their driver."""
    engine = _create_engine(*arguments, **options)
    is_real = getattr(engine.dialect.dbapi, "connect", None) is psycopg.connect
    has_own_pool = "pool" not in options and type(engine.pool) in (sqlalchemy.QueuePool, sqlalchemy.NullPool)

    if is_real and has_own_pool and engine.url.database == os.environ["PGDATABASE"]:
        name = f"engine-{next(_numbers)}"
        _databases.append(vow.sqlalchemy.enlist(client, name, engine, allow_non_durable=True, phase_two_connect=_own_schema))
    else:
        with contextlib.suppress(vow.Misuse):  # A test may give several engines the same dialect.
            vow.sqlalchemy.exempt(engine)
    return engine


def pytest_configure():
    if MODE != "without_vow":
        sqlalchemy.create_engine = sqlalchemy.engine.create_engine = create_engine


def pytest_collection_finish():
    from sqlalchemy.testing import config

    if MODE != "without_vow":
        with client.transaction("enlisted"), config.db.begin() as connection:
            connection.exec_driver_sql("CREATE TABLE enlisted (); DROP TABLE enlisted")


@pytest.fixture(autouse=True)
def forget_engines():
    """Removes the engines of each test from the client, whose recovery would otherwise keep scanning all of them."""
    earlier = len(_databases)
    yield
    if len(_databases) > earlier:
        client.close()  # until its next use
        for database in _databases[earlier:]:
            del client.registry.databases[database.name]
        del _databases[earlier:]


@pytest.fixture
def vow_transaction():
    from sqlalchemy.testing.engines import testing_reaper

    # SQLAlchemy's fixtures take back each connection that seems to be forgotten, which would be that of the transaction.
    with mock.patch.multiple(testing_reaper, proxy_refs=Untracked(), dbapi_connections=Untracked()):
        with client.transaction("test", timeout=TIMEOUT):
            yield


class Untracked(set):
    """A set, or a mapping, that stays empty."""

    def add(self, *_):
        pass

    __setitem__ = add


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    """Begins the transaction after the tables and rows of the class exist, but before the test opens a connection."""
    names = item.fixturenames
    if MODE == "in_transaction" and "vow_transaction" not in names:
        first = next(index for index, name in enumerate(names) if name in _CONNECTING_FIXTURES)
        names.insert(first, "vow_transaction")


def pytest_runtest_logreport(report):
    test = re.sub(r"^test/|_postgresql\+psycopg[\d_]*(?=::)", "", report.nodeid)  # without the server's version
    if report.failed:
        record(test, report.longreprtext)
    elif report.passed and report.when == "call":
        record(test)
