"""Dependencies, background tasks and contexts in FastAPI."""

import asyncio
import contextlib
import contextvars
import queue
from typing import Annotated
from unittest import mock

import httpx
import pytest
from conftest import ACCOUNTS
from fastapi import BackgroundTasks, Depends, FastAPI, HTTPException, Response
from fastapi.responses import StreamingResponse
from servers import SERVICE
from sqlalchemy import NullPool, text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from web import TOKEN, TRUSTED, http_client

import vow
from vow.asgi import VowMiddleware
from vow.sqlalchemy import enlist


@pytest.fixture
def app(bank):
    app = FastAPI()
    app.add_middleware(VowMiddleware, client=bank.client, trusted=TRUSTED)
    return app


def post(app, headers=()):
    http = httpx.AsyncClient(transport=httpx.ASGITransport(app), headers=TOKEN)
    return asyncio.run(http.post("http://service/", headers=dict(headers)))


@pytest.mark.parametrize("mode", ["supports", "required"], ids=["begins", "called"])
def test_dependency_writes_after_its_yield_and_tasks_run_after_the_commit(bank, app, web_servers, mode):
    seen = queue.SimpleQueue()

    def audit():
        yield
        bank.add(bank.east, -10)

    def notify(status):
        with bank.east.local() as connection:
            seen.put((status, *connection.execute("select balance from account where id = 1").fetchone()))

    @app.post("/", dependencies=[Depends(audit)])
    @vow.route("required")
    def credit(status: int, tasks: BackgroundTasks):
        bank.add(bank.west, 10)
        tasks.add_task(notify, status)
        return Response(status_code=status)

    url = web_servers.asgi(app)
    with http_client() as http:
        send = bank.client.transactional(http.post, mode=mode)
        with contextlib.suppress(vow.ServiceError):
            send(url, params={"status": 402})
        send(url, params={"status": 200})

    assert seen.get(timeout=30) == (200, 90)
    assert bank.balances() == [90, 110]


def test_calls_share_the_branch_of_an_asynchronous_engine(bank, app, web_servers):
    name = f"{bank.west.name}_shared"
    bank.server.create(name)
    bank.server.query(name, ACCOUNTS)
    url = bank.server.url(name, SERVICE).replace("postgresql:", "postgresql+asyncpg:")
    engine = create_async_engine(url, poolclass=NullPool)
    enlist(bank.client, name, engine)

    async def get_session():
        async with AsyncSession(engine) as session:
            yield session
            await session.commit()

    @app.post("/")
    async def withdraw(amount: int, session: Annotated[AsyncSession, Depends(get_session)]):
        balance = await session.scalar(text(f"update account set balance = balance - {amount} returning balance"))
        return Response(status_code=402 if balance < 0 else 200)

    url = web_servers.asgi(app)
    with http_client() as http, bank.client.transaction(calls="shared"), vow.expect(402):
        statuses = [http.post(url, params={"amount": amount}).status_code for amount in (80, 80, 15)]
    assert statuses == [200, 402, 200]
    assert bank.server.query(name, "select balance from account where id = 1 for update") == ["5"]


def test_route_is_found_in_a_mounted_application_in_either_order_of_decorators(bank, app, web_servers):
    inner = FastAPI()
    app.mount("/v1", inner)

    @vow.route("required")
    @inner.post("/accounts/{number}")
    async def transfer(number: int):
        return vow.current().name

    with http_client() as http:
        assert http.post(web_servers.asgi(app) + "v1/accounts/1").json() == "transfer"


def test_thread_that_outlives_its_request_cannot_write(bank, app):
    connections = []

    @app.post("/")
    def time_out():
        connections.append(bank.west.connection())
        raise HTTPException(504)

    with pytest.raises(vow.RolledBack), bank.client.transaction() as transaction:
        assert post(app, transaction.call().headers).status_code == 504
    with pytest.raises(vow.Misuse, match="VOW-5005"):
        connections[0].execute("update account set balance = 0")


def test_transaction_around_the_yield_of_a_blocking_dependency_fails_before_the_endpoint(bank):
    def begin():
        with bank.client.transaction():
            bank.transfer(10)
            yield

    app = FastAPI()
    requests = []
    app.post("/", dependencies=[Depends(begin)])(lambda: requests.append("served"))
    with pytest.raises(vow.Misuse, match=r"vow\.route"):
        post(app)
    assert (requests, bank.balances()) == ([], [100, 100])


@pytest.mark.parametrize("mode", ["supports", "required"])
def test_blocking_dependency_may_finish_or_join_a_transaction(bank, app, mode):
    def transfer():
        with bank.client.transaction():
            bank.transfer(10)
        with bank.client.transaction() if mode == "required" else contextlib.nullcontext():
            yield

    app.post("/", dependencies=[Depends(transfer)])(vow.route(mode)(lambda: None))
    assert post(app).is_success
    assert bank.balances() == [90, 110]


def test_request_does_not_inherit_a_transaction(bank, app):
    app.post("/")(lambda: bank.client.run(lambda _: bank.transfer(10)))
    with contextlib.suppress(KeyError), bank.client.transaction():
        context = contextvars.copy_context()  # as Uvicorn does when it resumes reading from a connection
        raise KeyError
    assert context.run(post, app).is_success
    assert bank.balances() == [90, 110]


def test_connection_of_an_earlier_shared_call_cannot_write(bank, app):
    connections = []

    @app.post("/")
    def credit():
        connections.append(bank.west.connection())
        if len(connections) == 2:
            with pytest.raises(vow.Misuse, match="VOW-5005"):
                connections[0].execute("update account set balance = 0")
        bank.add(bank.west, 5)

    with bank.client.transaction(calls="shared") as transaction:
        for _ in range(2):
            call = transaction.call()
            response = post(app, call.headers)
            call.complete(response.headers, response.status_code)
    assert bank.balances() == [100, 110]


@pytest.mark.parametrize("has_inner_middleware", [False, True])
def test_disconnect_during_a_streaming_response_rolls_back(bank, has_inner_middleware):
    app = FastAPI()
    if has_inner_middleware:  # which completes the truncated body
        app.middleware("http")(lambda request, call_next: call_next(request))
    app.add_middleware(VowMiddleware, client=bank.client, trusted=TRUSTED, mode="required")
    has_debited = asyncio.Event()

    async def transfer():
        await asyncio.to_thread(bank.add, bank.east, -10)
        yield b"debited"
        has_debited.set()
        await asyncio.sleep(60)
        await asyncio.to_thread(bank.add, bank.west, 10)

    async def disconnect():
        await has_debited.wait()
        return {"type": "http.disconnect"}

    app.post("/")(lambda: StreamingResponse(transfer()))
    scope = {"type": "http", "method": "POST", "path": "/", "query_string": b"", "headers": []}
    asyncio.run(app(scope, disconnect, mock.AsyncMock()))
    assert bank.balances() == [100, 100]
