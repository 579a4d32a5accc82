"""Calls over gRPC, with a service whose messages are plain bytes."""

import asyncio
import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest
from grpc import StatusCode

import vow
import vow.grpc

TOKEN = [("x-service-token", "secret")]
TRUSTED = vow.trust_header(*TOKEN[0])


def handlers(deposit):
    methods = {
        "Deposit": grpc.unary_unary_rpc_method_handler(deposit),
        "List": grpc.unary_stream_rpc_method_handler(lambda *_: iter([b""])),
    }
    return [grpc.method_handlers_generic_handler("Bank", methods)]


@contextlib.contextmanager
def serve_with_threads(bank):
    def deposit(request, context):
        bank.add(bank.west, 10)
        if request:
            context.abort(StatusCode[request.decode()], "the account is closed")
        return b"done"

    interceptors = [vow.grpc.ServerInterceptor(bank.client, trusted=TRUSTED)]
    server = grpc.server(ThreadPoolExecutor(4), handlers(deposit), interceptors)
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    yield f"127.0.0.1:{port}"
    server.stop(None).wait()


@contextlib.contextmanager
def serve_with_asyncio(bank):
    async def deposit(request, context):
        await asyncio.to_thread(bank.add, bank.west, 10)
        if request:
            await context.abort(StatusCode[request.decode()], "the account is closed")
        return b"done"

    async def start():
        interceptors = [vow.grpc.AsyncServerInterceptor(bank.client, trusted=TRUSTED)]
        server = grpc.aio.server(handlers=handlers(deposit), interceptors=interceptors)
        port = server.add_insecure_port("127.0.0.1:0")
        await server.start()
        return server, port

    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()
    server, port = asyncio.run_coroutine_threadsafe(start(), loop).result()
    yield f"127.0.0.1:{port}"
    asyncio.run_coroutine_threadsafe(server.stop(None), loop).result()
    loop.call_soon_threadsafe(loop.stop)


@pytest.fixture(params=[serve_with_threads, serve_with_asyncio])
def address(request, bank):
    with request.param(bank) as address:
        yield address


@pytest.fixture
def channel(address):
    with vow.grpc.intercept_channel(grpc.insecure_channel(address), metadata=TOKEN) as channel:
        yield channel


def test_service_shares_the_outcome_of_its_caller(bank, channel):
    deposit = channel.unary_unary("/Bank/Deposit")
    with pytest.raises(ZeroDivisionError), bank.client.transaction():
        deposit(b"")
        raise ZeroDivisionError

    with bank.client.transaction(calls="shared"):
        bank.add(bank.east, -20)
        assert [deposit(b""), deposit(b"")] == [b"done", b"done"]
    assert bank.balances() == [80, 120]


def test_error_prevents_the_commit_unless_it_is_expected(bank, channel):
    deposit = channel.unary_unary("/Bank/Deposit")
    with pytest.raises(vow.ServiceError, match="the account is closed") as raised, bank.client.transaction():
        deposit(b"ABORTED")
    assert not raised.value.retryable

    with bank.client.transaction(), vow.expect(vow.grpc.status_of(StatusCode.NOT_FOUND)):
        bank.add(bank.east, -10)
        with pytest.raises(grpc.RpcError) as expected:
            deposit(b"NOT_FOUND")
    assert expected.value.code() == StatusCode.NOT_FOUND
    assert bank.balances() == [90, 100]


def test_untrusted_caller_lost_service_and_stream_fail(bank, address, channel):
    def call(target):
        with vow.grpc.intercept_channel(grpc.insecure_channel(target)) as stranger, bank.client.transaction():
            stranger.unary_unary("/Bank/Deposit")(b"")

    with pytest.raises(vow.ServiceError, match="status 403"):
        call(address)
    with pytest.raises(vow.Error, match="VOW-5021"):
        call("127.0.0.1:1")
    with pytest.raises(vow.Error, match="streaming method"), bank.client.transaction():
        list(channel.unary_stream("/Bank/List")(b""))
    assert bank.balances() == [100, 100]


def test_asynchronous_caller(bank, address):
    async def transfer(code):
        interceptors = vow.grpc.async_client_interceptors(metadata=TOKEN)
        async with grpc.aio.insecure_channel(address, interceptors=interceptors) as channel, bank.client.transaction():
            await asyncio.to_thread(bank.add, bank.east, -10)
            await channel.unary_unary("/Bank/Deposit")(code)

    asyncio.run(transfer(b""))
    with pytest.raises(vow.ServiceError):
        asyncio.run(transfer(b"NOT_FOUND"))
    assert bank.balances() == [90, 110]
