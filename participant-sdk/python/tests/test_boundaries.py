"""Work either stays inside its transaction or fails."""

import asyncio
import contextlib
import os
import signal
import threading

import httpx
import pymysql
import pytest
from conftest import CREDIT, balance, databases, fork
from processes import wait_until
from psycopg import sql

import vow
from vow.httpx import Transport


@pytest.mark.parametrize("place", ["local", "try", "confirm", "step"])
def test_nothing_begins_inside_a_local_transaction(bank, place):
    client, codes = bank.client, []
    client.saga("echo")(lambda saga, input: input)

    def begin(*_):
        for start in (lambda: client.run(lambda _: bank.add(bank.west, 10)), lambda: client.start_saga("echo")):
            try:
                start()
            except vow.Misuse as error:
                codes.append(error.code)

    if place == "local":
        with bank.east.local():
            begin()
    elif place == "step":
        bank.east.step("begin")(begin)
        client.saga("outer")(lambda saga, _: saga.step("begin", f"{bank.east.name}/begin", compensate="none"))
        assert client.wait_for_saga(client.start_saga("outer")).state == "completed"
    else:
        client.run(lambda _: bank.east.tcc("begin", *([begin] if place == "try" else [lambda *_: None, begin]))(None))
    assert (codes, bank.balances()) == (["VOW-5004"] * 2, [100, 100])


@databases("postgres", "mariadb", "sqlite")
def test_connection_and_cursor_end_with_a_local_transaction(database):
    with database.local() as connection:
        cursor = connection.cursor()
    for context in (contextlib.nullcontext(), database.local()):
        with context:
            with pytest.raises(vow.Misuse, match="VOW-5005"):
                cursor.execute(CREDIT)
            with pytest.raises(vow.Misuse, match="VOW-5005"):
                connection.cursor().execute(CREDIT)
    assert balance(database) == 100


@databases("postgres", "mysql")
@pytest.mark.parametrize("commits", [True, False])
def test_cursor_ends_with_a_branch(client, database, commits):
    with contextlib.suppress(KeyError), client.transaction():
        cursor = database.connection().cursor()
        if not commits:
            raise KeyError
    with client.transaction():
        database.connection()
        with pytest.raises(vow.Misuse, match="VOW-5005"):
            cursor.execute(CREDIT)
    assert balance(database) == 100


@databases("postgres", "mariadb", "sqlite")
def test_caught_failure_of_a_connection_block_prevents_commit(database):
    with pytest.raises(KeyError), database.local() as connection, contextlib.suppress(KeyError), connection:
        connection.cursor().execute(CREDIT)
        raise KeyError
    assert balance(database) == 100


@databases("mariadb")
@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_lost_connection_does_not_reconnect(database, mariadb):
    with pytest.raises(vow.RolledBack) as raised, database.local() as connection:
        mariadb.query("mysql", f"kill {connection.thread_id()}")
        with contextlib.suppress(pymysql.OperationalError):
            connection.cursor().execute("select sleep(30)")
        connection.ping(reconnect=True)
        connection.cursor().execute(CREDIT)
    assert (balance(database), raised.value.retryable) == (100, True)


@databases("postgres", "mysql")
def test_deadline_releases_an_unprepared_branch(client, database):
    def is_unlocked():
        with contextlib.suppress(vow.RolledBack), vow.without_transaction(), database.local() as connection:
            connection.cursor().execute("select * from account for update")
            return True

    with pytest.raises(vow.RolledBack, match="VOW-5006"), client.transaction(timeout=2):
        database.connection().cursor().execute(CREDIT)
        wait_until("the row is unlocked", is_unlocked, 15)
        database.connection().cursor().execute(CREDIT)
    assert balance(database) == 100


def test_postgres_releases_the_branch_of_a_frozen_process(bank):
    def freeze():
        with bank.client.transaction(timeout=2):
            bank.transfer(10)
            os.kill(os.getpid(), signal.SIGSTOP)

    child = fork(freeze)
    try:
        assert os.WIFSTOPPED(os.waitpid(child, os.WUNTRACED)[1])
        assert bank.balances() == [100, 100]
    finally:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)


async def coroutine():
    pass


def generator():
    yield


async def async_generator():
    yield


@pytest.mark.parametrize("lazy", [coroutine, generator, async_generator])
def test_callback_must_not_return_unfinished_work(bank, lazy):
    action = bank.east.tcc("lazy", lambda *_: lazy())
    works = [lambda _: lazy(), lambda _: action(None) and None]
    for work in works[:1] if lazy is coroutine else works:  # the coroutine of a TCC callback is awaited
        with pytest.raises(vow.Misuse, match="VOW-5004"):
            bank.client.run(work)


def test_session_lock_in_composed_sql_prevents_commit(bank):
    with pytest.raises(vow.Misuse, match="pg_advisory_xact_lock"), bank.client.transaction():
        bank.transfer(10)
        with pytest.raises(vow.Misuse):
            bank.east.connection().execute(sql.SQL("select pg_advisory_lock({})").format(7))
    assert bank.balances() == [100, 100]


def test_step_that_returns_a_generator_is_retried(client):
    outputs = [lambda: None, generator]
    client.step("mail/send", compensate=lambda *_: outputs.pop()())(lambda _: None)

    @client.saga("abort")
    def abort(saga, _):
        saga.step("send", "mail/send")
        raise vow.Refused("declined")

    assert (client.wait_for_saga(client.start_saga("abort")).state, outputs) == ("compensated", [])


def test_cancel_runs_outside_the_transaction(bank):
    http, threads = (
        httpx.Client(
            transport=Transport(["service"], factory=lambda: httpx.MockTransport(lambda _: httpx.Response(200)))
        ),
        [],
    )

    def cancel(*_):
        http.get("http://service/")
        threads.append(threading.current_thread())

    action = bank.east.tcc("call", lambda *_: None, cancel=cancel)
    with pytest.raises(KeyError), bank.client.transaction():
        action(None)
        raise KeyError
    assert threads == [threading.current_thread()]


def test_database_on_an_event_loop_warns(bank):
    @bank.client.transactional
    async def transfer():
        bank.transfer(10)

    with pytest.warns(RuntimeWarning, match="event loop"):
        asyncio.run(transfer())


def test_token_in_environment_does_not_replace_certificate(monkeypatch):
    monkeypatch.setenv("VOW_TOKEN", "not a valid token")
    with pytest.raises(vow.Error, match="invalid characters"):
        vow.Client()
    with pytest.raises(vow.Error, match="cannot load the TLS files"):
        vow.Client(cert_file="missing.pem")
