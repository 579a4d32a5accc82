"""One view behind each framework's middleware, on real servers."""

import asyncio
import contextlib
import threading
import types
from socketserver import ThreadingMixIn
from unittest import mock
from wsgiref.simple_server import WSGIServer, make_server

import django
import fastapi
import flask
import httpx
import httpx2
import uvicorn
from django.conf import settings
from django.core.handlers.asgi import ASGIHandler
from django.core.handlers.wsgi import WSGIHandler
from django.http import StreamingHttpResponse
from django.test import override_settings
from django.urls import path
from fastapi.responses import StreamingResponse
from processes import free_port, wait_until

import vow
import vow.httpx
import vow.httpx2
from vow import asgi, wsgi

FRAMEWORKS = ["fastapi", "flask", "django-wsgi", "django-asgi"]
TOKEN = {"X-Token": "secret"}
TRUSTED = vow.trust_header("X-Token", "secret")
TRANSPORTS = {httpx: vow.httpx, httpx2: vow.httpx2}


def http_client(hosts=("127.0.0.1",), library=httpx, **options):
    transport = TRANSPORTS[library].Transport(hosts, factory=lambda: library.HTTPTransport(verify=False), **options)
    return library.Client(transport=transport, headers=TOKEN, timeout=60)


def configure_django():
    if not settings.configured:
        settings.configure()
        django.setup()


class AsyncClient:
    """Sends each request from a new event loop."""

    def __init__(self, library=httpx, **options):
        self._library = library
        self._options = {"factory": lambda: library.AsyncHTTPTransport(verify=False), **options}

    def post(self, url, **arguments):
        async def send():
            transport = TRANSPORTS[self._library].AsyncTransport(**self._options)
            async with self._library.AsyncClient(transport=transport, timeout=60) as http:
                return await http.post(url, **arguments)

        return asyncio.run(send())


class _WsgiServer(ThreadingMixIn, WSGIServer):
    daemon_threads = True


class Servers:
    """Uvicorn and a WSGI server, whose applications a test replaces."""

    def __init__(self):
        self._wsgi = make_server("127.0.0.1", 0, None, _WsgiServer)
        self.wsgi_url = f"http://127.0.0.1:{self._wsgi.server_port}/"
        self._asgi_app = None
        self._asgi_port = free_port()
        config = uvicorn.Config(self._call, port=self._asgi_port, interface="asgi3", lifespan="off", log_config=None)
        self._uvicorn = uvicorn.Server(config)

        for run in (self._wsgi.serve_forever, self._uvicorn.run):
            threading.Thread(target=run, daemon=True).start()
        wait_until("Uvicorn has started", lambda: self._uvicorn.started)

    async def _call(self, scope, receive, send):
        await self._asgi_app(scope, receive, send)

    def asgi(self, app):
        self._asgi_app = app
        return f"http://127.0.0.1:{self._asgi_port}/"

    def wsgi(self, app):
        self._wsgi.set_app(app)
        return self.wsgi_url

    def close(self):
        self._uvicorn.should_exit = True
        self._wsgi.shutdown()
        self._wsgi.server_close()


class Site(contextlib.ExitStack):
    """Serves `view(body)`, which returns a status, or a status, an iterable body and headers."""

    def __init__(self, servers, framework, client):
        super().__init__()
        self._servers, self._framework, self._client = servers, framework, client

    def __call__(self, view, decorate=lambda endpoint: endpoint, **options):
        def respond(body):
            result = view(body)
            return (result, [b"body"], {}) if isinstance(result, int) else result

        serve = getattr(self, "_" + self._framework.partition("-")[0])
        return serve(respond, decorate, {"trusted": TRUSTED, **options})

    def _fastapi(self, respond, decorate, options):
        async def read(request: fastapi.Request):
            return await request.body()

        def endpoint(body: bytes = fastapi.Depends(read)):
            status, content, headers = respond(body)
            return StreamingResponse(content, status, headers)

        router = fastapi.APIRouter()
        router.api_route("/", methods=["GET", "POST"])(decorate(endpoint))
        app = fastapi.FastAPI()
        app.include_router(router)
        app.add_middleware(asgi.VowMiddleware, client=self._client, **options)
        return self._servers.asgi(app)

    def _flask(self, respond, decorate, options):
        def endpoint():
            status, content, headers = respond(flask.request.get_data())
            return flask.Response(content, status, headers)

        app = flask.Flask("service")
        app.route("/", methods=["GET", "POST"])(decorate(endpoint))
        app.wsgi_app = wsgi.VowMiddleware(app.wsgi_app, self._client, **options)
        return self._servers.wsgi(app)

    def _django(self, respond, decorate, options):
        def endpoint(request):
            status, content, headers = respond(request.read())
            return StreamingHttpResponse(content, status=status, headers=headers)

        configure_django()
        urls = types.ModuleType("urls")
        urls.urlpatterns = [path("", decorate(endpoint))]
        config = {name.upper(): value for name, value in options.items()}
        middleware = ["vow.django.middleware.VowMiddleware"]
        self.enter_context(override_settings(ROOT_URLCONF=urls, ALLOWED_HOSTS=["*"], MIDDLEWARE=middleware, VOW=config))

        # Django has one client for the process, whereas each test has its own.
        with mock.patch("vow.django.middleware.client", lambda: self._client):
            if self._framework == "django-asgi":
                return self._servers.asgi(ASGIHandler())
            return self._servers.wsgi(WSGIHandler())
