"""Exceptions that a framework turns into the status 200."""

import types
from unittest import mock

import fastapi
import flask
import pytest
from django.core.handlers.wsgi import WSGIHandler
from django.http import JsonResponse
from django.test import override_settings
from django.urls import path
from fastapi.middleware.gzip import GZipMiddleware
from fastapi.responses import JSONResponse
from web import TRUSTED, configure_django, http_client

import vow
from vow import asgi, wsgi

ENVELOPE = {"code": 500, "message": "the balance is too low"}


class Declined(Exception):
    pass


class EnvelopeMiddleware:
    def __init__(self, get_response):
        self._get_response = get_response

    def __call__(self, request):
        return self._get_response(request)

    def process_exception(self, request, exception):
        return JsonResponse(ENVELOPE)


@pytest.fixture(params=["fastapi", "fastapi-middleware", "flask", "django"])
def url(request, bank, web_servers):
    """A route that writes and raises, in an application that reports each exception with the status 200."""

    @vow.route("required")
    def charge():
        bank.add(bank.west, 10)
        raise Declined

    if request.param == "django":
        configure_django()
        urls = types.ModuleType("urls")
        urls.urlpatterns = [path("", vow.route("required")(lambda _: charge()))]
        middleware = ["vow.django.middleware.VowMiddleware", f"{__name__}.EnvelopeMiddleware"]
        settings = override_settings(
            ROOT_URLCONF=urls, ALLOWED_HOSTS=["*"], MIDDLEWARE=middleware, VOW={"TRUSTED": TRUSTED}
        )
        with settings, mock.patch("vow.django.middleware.client", lambda: bank.client):
            yield web_servers.wsgi(WSGIHandler())
    elif request.param == "flask":
        app = flask.Flask("service")
        app.post("/")(charge)
        app.errorhandler(Declined)(lambda _: ENVELOPE)
        app.wsgi_app = wsgi.VowMiddleware(app.wsgi_app, bank.client, trusted=TRUSTED)
        yield web_servers.wsgi(app)
    else:
        app = fastapi.FastAPI()
        app.post("/")(charge)
        if request.param == "fastapi":
            app.exception_handler(Declined)(lambda *_: JSONResponse(ENVELOPE))
        else:
            app.middleware("http")(respond_with_envelope)
        app.add_middleware(asgi.VowMiddleware, client=bank.client, trusted=TRUSTED)
        yield web_servers.asgi(app)


async def respond_with_envelope(request, call_next):
    try:
        return await call_next(request)
    except Declined:
        return JSONResponse(ENVELOPE)


def test_handled_exception_fails_the_call_with_the_applications_response(bank, url):
    with http_client() as http:
        with pytest.raises(vow.ServiceError) as raised, bank.client.transaction():
            bank.add(bank.east, -10)
            http.post(url)
        assert (raised.value.status, raised.value.retryable) == (200, False)
        assert ENVELOPE["message"].encode() in raised.value.body
        assert bank.balances() == [100, 100]

        with bank.client.transaction(), vow.expect(200):
            bank.add(bank.east, -10)
            assert http.post(url).json() == ENVELOPE
        assert bank.balances() == [90, 100]

        # Without a caller, the route has begun the transaction itself.
        assert http.post(url).json() == ENVELOPE
        assert bank.balances() == [90, 100]


def test_compression_does_not_hide_graphql_errors(bank, web_servers):
    app = fastapi.FastAPI()
    app.add_middleware(GZipMiddleware, minimum_size=0)
    app.add_middleware(asgi.VowMiddleware, client=bank.client, trusted=TRUSTED)

    @app.post("/")
    def graphql():
        bank.add(bank.west, 10)
        return {"data": None, "errors": [{"message": "declined"}] * 100}

    with http_client() as http, pytest.raises(vow.ServiceError), bank.client.transaction():
        http.post(web_servers.asgi(app))
    assert bank.balances() == [100, 100]
