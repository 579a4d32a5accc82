"""The check of a database with the cluster, and scans that meet the branches of a running commit."""

import contextlib
import os
import time
from unittest import mock

import psycopg
import pymysql
import pytest
from conftest import CREDIT, balance, databases
from servers import SERVICE

import vow
from vow._runtime.checks import Checks

SLOW_PREPARE = """
    create function {0}.pause() returns trigger language plpgsql as 'begin perform pg_sleep(9); return null; end';
    create constraint trigger pause after update on {0}.account initially deferred
      for each row execute function {0}.pause()"""


@contextlib.contextmanager
def locked_table(request, database):
    kind = request.node.callspec.params["database"]
    server = request.getfixturevalue(kind)
    if kind == "postgres":
        with psycopg.connect(server.url("postgres")) as connection:
            connection.execute(f"lock table {database.name}.vow_branch")
            yield
    else:
        with pymysql.connect(host="127.0.0.1", port=server.port, user="root", database=database.name) as connection:
            connection.query("lock tables vow_branch write")
            yield


@databases("postgres", "mariadb", "mysql")
def test_check_does_not_wait_for_a_table_lock(request, client, database):
    resource = client.registry.databases[database.name]
    assert resource.identify(1)["found"] == {"table_id": -1, "position": 0}

    resource.rows.ensure_table_id()
    assert resource.identify(1)["found"]["table_id"] > 0

    with locked_table(request, database):
        started = time.monotonic()
        with pytest.raises(vow.Error) as raised:
            resource.identify(1)
        assert time.monotonic() - started < 1.5  # the lock timeout is 2 s
    assert raised.value.retryable


@databases("postgres", "mariadb", "mysql")
def test_connection_is_checked_once_and_not_during_a_table_lock(request, client, database):
    resource = client.registry.databases[database.name]
    resource.open()
    resource.rows.ensure_table_id()
    client._runtime.checks.check(resource, renew=True)

    with locked_table(request, database), database.local() as connection:
        connection.cursor().execute(CREDIT)

    with mock.patch.object(resource, "identify_connection", wraps=resource.identify_connection) as identify:
        assert [balance(database), balance(database)] == [110, 110]
    assert identify.call_count == 1


def test_check_needs_no_privilege_on_the_table(bank):
    bank.server.query("postgres", f"create table {bank.east.name}.vow_branch ()")
    bank.server.query("postgres", f"revoke all on {bank.east.name}.vow_branch from {SERVICE}")

    identity = bank.client.registry.databases[bank.east.name].identify(1)
    assert identity == {"found": {"table_id": 0, "position": 0}, "role": SERVICE, "is_superuser": False}


def test_only_the_first_transaction_needs_a_check(bank):
    bank.client.run(lambda _: bank.transfer(10))

    with mock.patch.object(Checks, "check") as check:
        bank.client.run(lambda _: bank.transfer(10))
    assert all(call.kwargs["renew"] for call in check.call_args_list)  # those of recovery


@pytest.mark.skipif(bool(os.environ.get("VOW_QUICK")), reason="nightly: a prepare takes 9 s")
def test_scan_does_not_abort_a_transaction_whose_second_prepare_is_slow(bank, node):
    bank.server.query("postgres", SLOW_PREPARE.format(bank.west.name))

    with vow.Client(node.address("http.listen"), recovery_interval=0.5) as other:
        vow.postgres.Postgres(other, bank.east.name, bank.url, options=f"-c search_path={bank.east.name}")
        with bank.client.transaction(timeout=30):
            bank.transfer(10)

    assert bank.balances() == [90, 110]
