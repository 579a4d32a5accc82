import asyncio
import contextlib
import contextvars
import types

import django.conf
import django.core.wsgi
import django.urls
import flask
import httpx
import psycopg
import pytest
from fastapi import FastAPI, HTTPException, Response
from fastapi.responses import StreamingResponse

import vow
from vow import asgi, wsgi
from vow.httpx import Transport


@pytest.fixture
def service(bank):
    service = FastAPI()
    service.add_middleware(asgi.VowMiddleware, client=bank.client)
    return service


def post(service, headers=None):
    return asyncio.run(httpx.AsyncClient(transport=httpx.ASGITransport(service)).post("http://s/", headers=headers))


def test_thread_that_outlives_its_request_cannot_write(bank, service):
    connections = []

    @service.post("/")
    def time_out():
        connections.append(bank.west.connection())
        raise HTTPException(504)

    with pytest.raises(vow.RolledBack), bank.client.transaction() as transaction:
        assert post(service, transaction.call().headers).status_code == 504
    with pytest.raises(vow.Misuse, match="VOW-5005"):
        connections[0].execute("update account set balance = 0")


def test_streaming_body_cannot_commit_separately(bank, service):
    def body():
        bank.client.run(lambda _: bank.add(bank.west, 10))
        yield b"body"

    service.post("/")(lambda: StreamingResponse(body()))
    with pytest.raises(vow.Misuse, match="VOW-5005"), bank.client.transaction() as transaction:
        post(service, transaction.call().headers)
    assert bank.balances() == [100, 100]


def test_request_does_not_inherit_a_transaction(bank, service):
    service.post("/")(lambda: bank.client.run(lambda _: bank.transfer(10)))
    with contextlib.suppress(KeyError), bank.client.transaction():
        context = contextvars.copy_context()  # as Uvicorn does when it resumes reading from a connection
        raise KeyError
    assert context.run(post, service).is_success
    assert bank.balances() == [90, 110]


def flask_service(view):
    service = flask.Flask("service")
    service.add_url_rule("/", "view", view, methods=["POST"])
    return service


def django_service(view):
    urls = types.ModuleType("urls")
    urls.urlpatterns = [django.urls.path("", lambda _: django.http.HttpResponse(view()))]
    django.conf.settings.configure(ROOT_URLCONF=urls, ALLOWED_HOSTS=["s"])
    return django.core.wsgi.get_wsgi_application()


def wsgi_client(bank, service):
    transport = httpx.WSGITransport(wsgi.VowMiddleware(service, bank.client))
    return httpx.Client(base_url="http://s", transport=Transport(transport))


@pytest.mark.parametrize("framework", [flask_service, django_service])
def test_lock_timeout_is_retried_although_the_framework_catches_it(bank, framework):
    attempts = []

    def credit():
        attempts.append(None)
        if len(attempts) == 2:
            blocker.rollback()
        bank.add(bank.west, 10)
        return "credited"

    http = wsgi_client(bank, framework(credit))
    with psycopg.connect(bank.server.url("postgres")) as blocker:
        blocker.execute(f"select from {bank.west.name}.account for update")
        bank.client.run(lambda _: http.post("/"))
    assert (len(attempts), bank.balances()) == (2, [100, 110])


@pytest.mark.parametrize("interface", ["asgi", "wsgi"])
def test_forwarded_branches_header_is_replaced(bank, service, interface):
    def forward():
        bank.add(bank.west, 10)
        return "body", {"Vow-Branches": "1"}

    service.post("/")(lambda: Response(headers=forward()[1]))
    with bank.client.transaction() as transaction:
        if interface == "asgi":
            call = transaction.call()
            call.complete((response := post(service, call.headers)).headers)
        else:
            response = wsgi_client(bank, flask_service(forward)).post("/")
    assert (len(response.headers.get_list("vow-branches")), bank.balances()) == (1, [100, 110])


@pytest.mark.parametrize("interface", ["asgi", "wsgi"])
def test_branches_of_a_relayed_response_are_kept(bank, service, interface):
    def credit():
        bank.add(bank.west, 10)
        return "credited"

    service.post("/")(credit)
    with bank.client.transaction() as transaction:
        if interface == "asgi":
            call = transaction.call()
            call.complete((response := post(asgi.VowMiddleware(service, bank.client), call.headers)).headers)
        else:
            response = wsgi_client(bank, wsgi.VowMiddleware(flask_service(credit), bank.client)).post("/")
    assert (response.headers["vow-branches"].count("."), bank.balances()) == (2, [100, 110])
