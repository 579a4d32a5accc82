"""Tasks and threads that outlive the transaction whose context they have inherited."""

import asyncio
import contextlib
import threading

import fastapi
import pytest
from conftest import Bank
from sqlalchemy import text
from sqlalchemy.ext.asyncio import create_async_engine
from web import TRUSTED, http_client

import vow
import vow.sqlalchemy
from vow.asgi import VowMiddleware

DOUBLE = "update account set balance = 2 * balance where id = 1"


@pytest.fixture
def deferring_bank(node, postgres):
    with vow.Client(node.address("http.listen"), defer_late_work=True) as client:
        yield Bank(client, postgres)


def double_later(bank, threads, has_ended):
    def double():
        has_ended.wait(30)
        with bank.west.local() as connection:
            connection.execute(DOUBLE)

    return threads.submit(double)


def test_late_work_fails_with_the_option_and_is_logged(bank, caplog):
    has_ended = threading.Event()
    with vow.ContextExecutor() as threads:
        with bank.client.transaction():
            late = double_later(bank, threads, has_ended)
        has_ended.set()

    assert "defer_late_work" in late.exception().remedy
    assert "VOW-5005" in caplog.text
    assert bank.balances() == [100, 100]


@pytest.mark.parametrize("commits", [True, False])
def test_deferred_thread_follows_the_outcome(deferring_bank, commits):
    bank, has_ended = deferring_bank, threading.Event()
    with vow.ContextExecutor() as threads:
        with contextlib.suppress(ZeroDivisionError), bank.client.transaction():
            bank.transfer(10)
            late = double_later(bank, threads, has_ended)
            assert 1 / commits
        has_ended.set()

    assert isinstance(late.exception(), vow.RolledBack) != commits
    assert bank.balances() == ([90, 220] if commits else [100, 100])


@pytest.mark.parametrize("commits", [True, False])
def test_deferred_task_of_a_service_waits_for_its_callers_outcome(deferring_bank, web_servers, commits):
    bank = deferring_bank
    url = bank.url.replace("postgresql", "postgresql+asyncpg")
    engine = create_async_engine(url, connect_args={"server_settings": {"search_path": bank.west.name}})
    vow.sqlalchemy.enlist(bank.client, f"{bank.west.name}-listener", engine)

    app = fastapi.FastAPI()
    app.add_middleware(VowMiddleware, client=bank.client, trusted=TRUSTED)
    has_responded, is_waiting, has_finished, tasks = threading.Event(), threading.Event(), threading.Event(), []

    async def listener():
        await asyncio.to_thread(has_responded.wait, 30)
        is_waiting.set()
        async with engine.begin() as connection:
            await connection.execute(text(DOUBLE))

    @app.post("/")
    async def credit():
        async with engine.begin() as connection:
            await connection.execute(text("update account set balance = balance + 10 where id = 1"))
        tasks.append(asyncio.create_task(listener()))
        tasks[0].add_done_callback(lambda _: has_finished.set())

    with http_client() as http, contextlib.suppress(ZeroDivisionError), bank.client.transaction():
        http.post(web_servers.asgi(app))
        has_responded.set()
        assert is_waiting.wait(30)

        # The server's loop keeps running meanwhile.
        with vow.without_transaction():
            assert http.get(web_servers.asgi(app)).status_code == 405
        assert not has_finished.is_set()
        assert 1 / commits

    assert has_finished.wait(30)
    assert isinstance(tasks[0].exception(), vow.RolledBack) != commits
    assert bank.balances() == [100, 220 if commits else 100]
