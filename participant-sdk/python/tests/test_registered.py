"""Registered transactions in each framework, server and HTTP client. The conformance runner covers their rules."""

import asyncio
import contextlib
import contextvars
import os
import re
import subprocess
import sys
import threading

import httpx
import pytest
from processes import ROOT, free_port, wait_until
from requests.adapters import HTTPAdapter, Retry
from web import FRAMEWORKS, TOKEN, TRUSTED, Site, http_client

import vow
import vow.requests
from vow import wsgi
from vow._transaction.participant import Participant

SERVICE = """
import os
import flask
import vow, vow.wsgi
from vow.postgres import Postgres

client = vow.Client()
name = os.environ["RESOURCE"]
database = Postgres(client, f"{name}-service", os.environ["DATABASE"], options=f"-c search_path={name}")
app = flask.Flask("service")
app.wsgi_app = vow.wsgi.VowMiddleware(app.wsgi_app, client, trusted=lambda _: True)

@app.post("/")
@vow.route("mandatory")
def credit():
    database.connection().execute("update account set balance = balance + 10 where id = 1")
    return flask.request.headers.get("X-Forwarded-For", "")
"""


def post_like_seata(url, headers):
    return httpx.post(url, headers=headers, verify=False, timeout=60)


def roll_back_then_commit(bank, call):
    """Makes `call(xid)`, which credits west, in two transactions."""
    with pytest.raises(KeyError), bank.client.transaction(registered=True) as transaction:
        call(transaction.xid).raise_for_status()
        raise KeyError
    assert bank.balances() == [100, 100]

    with bank.client.transaction(registered=True) as transaction:
        call(transaction.xid).raise_for_status()
    assert bank.balances() == [100, 110]


@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_route_joins_with_only_the_header_of_seata(bank, web_servers, framework):
    with Site(web_servers, framework, bank.client) as site:
        url = site(lambda _: bank.add(bank.west, 10) or 200)
        roll_back_then_commit(bank, lambda xid: post_like_seata(url, {**TOKEN, "TX_XID": xid}))

        with bank.client.transaction(registered=True) as transaction:
            for name in ("TX_XID", "TX-XID"):
                assert post_like_seata(url, {name: transaction.xid}).json()["code"] == "VOW-5063"
            headers = [*TOKEN.items(), ("TX_XID", "0" * 40), ("TX_XID", transaction.xid)]
            assert post_like_seata(url, headers).json()["code"] == "VOW-5008"


@pytest.fixture
def gunicorn(request, bank, node, tmp_path):
    """The URL of a service whose configuration is that of the guide, or else the default."""
    (tmp_path / "service.py").write_text(SERVICE)
    if request.param == "guide":
        guide = (ROOT / "docs/develop/python/seata.md").read_text()
        (tmp_path / "gunicorn.conf.py").write_text(re.search(r"# gunicorn.conf.py\n(.*?)```", guide, re.S)[1])

    address = f"127.0.0.1:{free_port()}"
    settings = {"RESOURCE": bank.west.name, "DATABASE": bank.url}
    environment = {**os.environ, **settings, "VOW_ENDPOINTS": node.address("http.listen")}
    command = [sys.executable, "-m", "gunicorn", "service:app", "--timeout", "120", "--bind", address]

    def responds():
        with contextlib.suppress(httpx.ConnectError):
            return httpx.get(f"http://{address}", verify=False, timeout=120)

    with subprocess.Popen(command, cwd=tmp_path, env=environment) as server:
        try:
            wait_until("Gunicorn responds", responds, timeout=120)
            yield f"http://{address}"
        finally:
            server.terminate()


@pytest.mark.parametrize("gunicorn", ["default"], indirect=True)
def test_gunicorn_passes_only_the_spelling_with_a_hyphen(bank, gunicorn):
    with bank.client.transaction(registered=True) as transaction:
        response = post_like_seata(gunicorn, {"TX_XID": transaction.xid})
    assert "underscore" in response.json()["remedy"]

    roll_back_then_commit(bank, lambda xid: post_like_seata(gunicorn, {"TX_XID": xid, "TX-XID": xid}))


@pytest.mark.parametrize("gunicorn", ["guide"], indirect=True)
def test_gunicorn_with_the_hook_admits_no_other_underscore(bank, gunicorn):
    def call(xid):
        response = post_like_seata(gunicorn, {"TX_XID": xid, "X_Forwarded_For": "forged"})
        assert response.text == ""
        return response

    roll_back_then_commit(bank, call)


def test_java_client_without_a_transaction_gets_one_warning(bank, web_servers, caplog, monkeypatch):
    monkeypatch.setattr("vow._propagation.headers._may_drop_seata_header", True)
    with Site(web_servers, "flask", bank.client) as site:
        url = site(lambda _: 200)
        post_like_seata(url, {})
        assert "TX_XID" not in caplog.text

        for _ in range(2):
            post_like_seata(url, {"User-Agent": "Java/17.0.9"})
    assert caplog.text.count("may have dropped the header TX_XID") == 1


def seata_service(web_servers, statuses):
    """Returns the URL of a service without middleware, and the xids that it has received."""
    xids = []

    def app(environ, start_response):
        xids.append(environ["HTTP_TX_XID"])
        start_response(f"{statuses.pop(0)} Status", [])
        return []

    return web_servers.wsgi(app), xids


def test_each_client_calls_a_seata_host(bank, web_servers, new_client):
    url, xids = seata_service(web_servers, [200])
    http = new_client(seata_hosts=["127.0.0.1"])

    with pytest.raises(vow.Misuse, match=r"VOW-5004.*Seata"), bank.client.transaction():
        http.post(url)
    with bank.client.transaction(registered=True) as transaction:
        http.post(url)
    assert xids == [transaction.xid]


def test_adapter_of_requests_repeats_nothing(bank, web_servers):
    url, xids = seata_service(web_servers, [503, 503, 200])
    http = vow.requests.Session(seata_hosts=["127.0.0.1"])
    http.mount("http://", HTTPAdapter(max_retries=Retry(3, status_forcelist=[503])))

    with pytest.raises(vow.ServiceError, match="status 503"), bank.client.transaction(registered=True):
        http.get(url)
    assert http.get(url, headers={"TX_XID": "outside"}).status_code == 200
    assert xids[1:] == ["outside"] * 2


def test_begin_does_not_block_the_event_loop(bank, monkeypatch):
    begin, threads = vow._transaction.initiator.begin_registered, []

    def record_thread(*arguments):
        threads.append(threading.current_thread())
        return begin(*arguments)

    @bank.client.transactional(registered=True)
    async def transfer():
        await asyncio.to_thread(bank.transfer, 10)

    async def transfer_twice():
        await transfer()
        async with bank.client.transaction(registered=True):
            await transfer()

    bank.client.run(lambda _: None)  # waits for the session, without which every begin uses a thread
    monkeypatch.setattr("vow._transaction.initiator.begin_registered", record_thread)
    asyncio.run(transfer_twice())
    assert (len(threads), threading.current_thread() in threads, bank.balances()) == (2, False, [80, 120])


def test_cancellation_during_the_vote_rolls_the_transaction_back(bank, monkeypatch):
    send_votes = Participant._send_votes

    async def handle(xid):
        def vote_and_time_out(participant):
            send_votes(participant)
            task.get_loop().call_soon_threadsafe(task.cancel)

        task = asyncio.current_task()
        monkeypatch.setattr(Participant, "_send_votes", vote_and_time_out)
        async with bank.client.serve("credit", {"TX_XID": xid}):
            await asyncio.to_thread(bank.add, bank.west, 10)

    # An outer timeout would respond with 504, which the caller ignores.
    with (
        pytest.raises(vow.RolledBack, match="vote_refused"),
        bank.client.transaction(registered=True) as transaction,
        pytest.raises(asyncio.CancelledError),
    ):
        contextvars.Context().run(asyncio.run, handle(transaction.xid))
    assert bank.balances() == [100, 100]


def test_inner_middleware_is_part_of_the_request(bank, web_servers):
    def credit(environ, start_response):
        bank.add(bank.west, 10)
        start_response("200 OK", [])
        return []

    def fail_on_request(environ, start_response):
        body = inner(environ, start_response)
        if "HTTP_FAIL" in environ:
            raise KeyError
        return body

    inner = wsgi.VowMiddleware(credit, bank.client, trusted=TRUSTED)
    url = web_servers.wsgi(wsgi.VowMiddleware(fail_on_request, bank.client, trusted=TRUSTED))

    # The caller ignores the failure, which follows the vote of the inner middleware.
    with pytest.raises(vow.RolledBack, match="vote_refused"), bank.client.transaction(registered=True) as transaction:
        post_like_seata(url, {**TOKEN, "TX_XID": transaction.xid, "Fail": "1"})

    bank.client.run(lambda _: http_client().post(url), registered=True)
    assert bank.balances() == [100, 110]


def test_after_commit_of_a_service_runs_only_after_a_commit(bank):
    seen, done = [], threading.Event()
    for fails in (True, False):
        with contextlib.suppress(KeyError), bank.client.transaction(registered=True) as transaction:
            with bank.client.serve("notify", {"TX_XID": transaction.xid}) as served:
                served.after_commit(lambda fails=fails: seen.append(fails) or done.set())
            if fails:
                raise KeyError

    assert done.wait(30)
    assert seen == [False]


def test_request_that_is_cancelled_after_a_call_rolls_the_transaction_back(bank):
    async def handle(xid):
        async with bank.client.serve("order", {"TX_XID": xid}) as served:
            served.call(seata=True).complete({})
            asyncio.current_task().cancel()
            await asyncio.Event().wait()

    with pytest.raises(vow.RolledBack, match="vote_refused"), bank.client.transaction(registered=True) as transaction:
        bank.transfer(10)
        with pytest.raises(asyncio.CancelledError):
            asyncio.run(handle(transaction.xid))
    assert bank.balances() == [100, 100]
