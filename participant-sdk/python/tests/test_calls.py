"""Calls with httpx and Requests, the modes of functions, and the scopes that pass on or hide a transaction."""

import asyncio
import contextlib
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import flask
import httpx
import httpx2
import pytest
from processes import free_port
from web import TOKEN, TRANSPORTS, Site, http_client

import vow
from vow._propagation.outgoing import Hosts


@pytest.fixture
def url(bank, web_servers):
    """A service that adds an amount to an account of west, and responds with a status."""

    def view(body):
        fields = httpx.QueryParams(body.decode())
        if account := fields.get("account"):
            bank.west.connection().execute("update account set balance = balance + 10 where id = %s", [account])
        return int(fields.get("status", 200))

    with Site(web_servers, "fastapi", bank.client) as site:
        yield site(view)


def post(http, url, **fields):
    return http.post(url, data=fields, headers=TOKEN)


def test_only_success_and_expected_statuses_commit(bank, url, new_client):
    http = new_client(hosts=["127.0.0.1"])
    with pytest.raises(vow.ServiceError) as raised, bank.client.transaction():
        bank.add(bank.east, -10)
        with contextlib.suppress(vow.ServiceError):
            post(http, url, account=1, status=409)
    assert (raised.value.status, raised.value.body, raised.value.retryable) == (409, b"body", False)

    with bank.client.transaction():
        with vow.expect(404):
            assert post(http, url, account=1, status=404).status_code == 404
        post(http, url, account=1)
    assert bank.balances() == [100, 110]


def test_hosts_and_modes(bank, url, new_client):
    http = new_client(hosts=["payments"])
    with pytest.raises(vow.Misuse, match="VOW-5064"), bank.client.transaction(), contextlib.suppress(vow.Misuse):
        post(http, url)
    with bank.client.transaction(), vow.without_transaction():
        assert post(http, url, status=402).status_code == 402

    with pytest.raises(vow.Misuse, match="VOW-5065"):
        post(new_client(hosts=["127.0.0.1"], mode="mandatory"), url)


@pytest.mark.parametrize(("library", "other"), [(httpx2, httpx), (httpx, httpx2)])
def test_transport_of_the_other_library_is_rejected(url, library, other):
    remedy = rf"import the transport from vow\.{library.__name__}\b"
    with pytest.raises(vow.Misuse, match=remedy):
        library.Client(transport=TRANSPORTS[other].Transport()).post(url)
    with pytest.raises(vow.Misuse, match=remedy):
        asyncio.run(library.AsyncClient(transport=TRANSPORTS[other].AsyncTransport()).post(url))


def test_unreachable_service_is_retried_although_the_error_is_caught(bank, new_client):
    http, attempts = new_client(hosts=["127.0.0.1"]), []

    def work(transaction):
        attempts.append(transaction)
        with contextlib.suppress(vow.Error):
            post(http, f"http://127.0.0.1:{free_port()}/")

    with pytest.raises(vow.Error, match="VOW-5021"):
        bank.client.run(work, max_attempts=2)
    assert len(attempts) == 2


@pytest.mark.parametrize(
    ("host", "port", "listed"),
    [
        ("orders", 80, True),
        ("payments", 8000, True),
        ("payments", 80, False),
        ("a.b.svc.local", 443, True),
        ("svc.local", 443, False),
        ("evilsvc.local", 443, False),
        ("::1", 81, True),
    ],
)
def test_host_patterns(host, port, listed):
    assert Hosts(["Orders", "payments:8000", "*.svc.local", "[::1]:81"]).match(host, port) == listed


@pytest.mark.parametrize("hosts", ["orders", ["http://orders"], ["*"]])
def test_invalid_hosts_are_rejected(hosts):
    with pytest.raises(vow.Misuse):
        Hosts(hosts)


def test_concurrent_calls_conflict_unless_they_are_separate(bank, web_servers, new_client):
    def view(body):
        account = httpx.QueryParams(body.decode())["account"]
        bank.west.connection().execute("update account set balance = balance + 10 where id = %s", [account])
        both_running.wait(30)
        return 200

    def credit_both(_):
        with vow.ContextExecutor() as threads:
            list(threads.map(lambda account: post(http, url, account=account), (1, 2)))

    both_running, http = threading.Barrier(2), new_client(hosts=["127.0.0.1"])
    with Site(web_servers, "fastapi", bank.client) as site:
        url = site(view)
        with pytest.raises(vow.Misuse, match="VOW-5060"):
            bank.client.run(credit_both)
        assert bank.balances() == [100, 100]

        bank.client.run(credit_both, calls="separate")
        assert bank.balances() == [100, 110]


def test_concurrent_tasks_make_their_shared_calls_in_sequence(bank, url):
    @bank.client.transactional(calls="shared")
    async def credit_thrice():
        async with httpx.AsyncClient(transport=TRANSPORTS[httpx].AsyncTransport(["127.0.0.1"])) as http:
            await asyncio.gather(*(post(http, url, account=1) for _ in range(3)))

    asyncio.run(credit_thrice())
    assert bank.balances() == [100, 130]


def test_returned_error_response_rolls_back(bank):
    @bank.client.transactional
    def pay(status):
        bank.transfer(10)
        return flask.Response(status=status)

    assert [pay(status).status_code for status in (402, 303)] == [402, 303]
    assert bank.balances() == [90, 110]

    with pytest.raises(vow.Misuse, match="402"):
        bank.client.run(lambda _: pay(402).status_code)
    assert bank.balances() == [90, 110]


def test_only_vows_executor_passes_on_the_transaction(bank, url):
    http = http_client(mode="mandatory")
    with bank.client.transaction(calls="shared"):
        with ThreadPoolExecutor() as threads, pytest.raises(vow.Misuse, match="ContextExecutor"):
            threads.submit(post, http, url, account=1).result()
        with vow.ContextExecutor() as threads:
            list(threads.map(lambda account: post(http, url, account=account), (1, 2)))
    assert bank.balances() == [100, 110]


@pytest.mark.parametrize("mode", ["supports", "mandatory"])
def test_function_joins_but_does_not_begin(bank, mode):
    @bank.client.transactional(mode=mode)
    def fail():
        raise KeyError(vow.current())

    with pytest.raises(vow.Misuse, match="VOW-5065" if mode == "mandatory" else "no transaction is running"):
        fail()
    with pytest.raises(KeyError), bank.client.transaction():
        bank.transfer(10)
        with contextlib.suppress(KeyError):
            fail()
    assert bank.balances() == [100, 100]


def test_after_commit_runs_once_outside_the_transaction(bank, caplog):
    attempts, seen = [], []

    async def notify():
        seen.append(await asyncio.to_thread(bank.balances))

    @bank.client.transactional(max_attempts=2)
    async def transfer():
        attempts.append(None)
        await asyncio.to_thread(bank.transfer, 10)
        vow.after_commit(vow.current)  # fails, which must not stop the next callback
        vow.after_commit(notify)
        if len(attempts) == 1:
            raise vow.RolledBack("VOW-5023", "a transient failure", retryable=True)

    asyncio.run(transfer())
    vow.after_commit(lambda: seen.append("immediately"))
    assert seen == [[90, 110], "immediately"]
    assert "no transaction is running" in caplog.text


def test_after_commit_waits_for_a_local_transaction(bank):
    seen = []
    for fails in (True, False):
        with contextlib.suppress(KeyError), bank.east.local():
            bank.add(bank.east, 10)
            vow.after_commit(lambda: seen.append("committed"))
            assert not seen
            if fails:
                raise KeyError
    assert seen == ["committed"]


def test_service_without_a_branch_polls_for_the_commit(bank):
    committed = threading.Event()
    with bank.client.transaction() as transaction:
        bank.transfer(10)
        call = transaction.call()
        with bank.client.serve("notify", call.headers) as served:
            served.after_commit(committed.set)
        call.complete(served.response_headers)
        assert not committed.wait(0.3)  # covers the first queries, which must not roll the transaction back
    assert committed.wait(30)


def test_slow_response_ends_at_the_deadline(client, new_client):
    def trickle(server):
        with contextlib.suppress(OSError), server.accept()[0] as connection:
            connection.sendall(b"HTTP/1.1 200 OK\r\nvow-branches: 1\r\nContent-Length: 400\r\n\r\n")
            for _ in range(400):
                connection.sendall(b"x")
                time.sleep(0.05)

    http = new_client(hosts=["127.0.0.1"])
    with socket.create_server(("127.0.0.1", 0)) as server:
        threading.Thread(target=trickle, args=[server], daemon=True).start()
        started = time.monotonic()
        with pytest.raises(vow.RolledBack, match="VOW-5021"), client.transaction(timeout=1):
            http.post(f"http://127.0.0.1:{server.getsockname()[1]}/")
    assert time.monotonic() - started < 15
