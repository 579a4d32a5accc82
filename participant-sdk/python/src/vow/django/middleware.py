"""Middleware for Django, under WSGI and ASGI."""

from __future__ import annotations

import copy
import io
from collections.abc import AsyncIterator, Callable
from typing import Any

from asgiref.sync import iscoroutinefunction, markcoroutinefunction, sync_to_async
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.core.handlers.asgi import ASGIRequest
from django.core.handlers.base import BaseHandler
from django.http import HttpRequest, HttpResponse
from django.urls import Resolver404, get_resolver
from django.utils.module_loading import import_string

from .._errors import Error
from .._names import SEATA_HEADERS
from .._propagation.failures import watch_exception_handler
from .._propagation.headers import asgi_has_context, asgi_headers, without_compression, wsgi_has_context
from .._propagation.middleware import MAX_BODY, Body, Exchange, Response, Service
from .._propagation.routes import Request, Route, RouteOptions, declared_route, is_any_declared
from .._transaction.context import forget_ended_attempt
from ._databases import client

__all__ = ["VowMiddleware"]


def _configured_service() -> Service:
    config = getattr(settings, "VOW", {})
    if "TRUSTED" not in config:
        raise ImproperlyConfigured(
            'VOW["TRUSTED"] must be a function that returns True for the requests of your own services, or its '
            'dotted path; for example, vow.trust_header("X-Service-Token", secret)'
        )

    trusted = import_string(config["TRUSTED"]) if isinstance(config["TRUSTED"], str) else config["TRUSTED"]
    options: Any = {name: config[name.upper()] for name in RouteOptions.__optional_keys__ if name.upper() in config}
    return Service(client(), trusted, config.get("MODE", "supports"), config.get("MAX_BODY", MAX_BODY), options)


class VowMiddleware:
    """Runs each request in its caller's transaction, or in a new one if its mode is "required".

    The setting VOW has the arguments of vow.wsgi.VowMiddleware, in uppercase. The transaction encloses the later
    entries of MIDDLEWARE, and the atomic block of ATOMIC_REQUESTS.
    """

    sync_capable = True
    async_capable = True

    def __init__(self, get_response: Callable[[HttpRequest], Any]) -> None:
        self._get_response = get_response
        self._service = _configured_service()
        self._is_async = iscoroutinefunction(get_response)
        if self._is_async:
            markcoroutinefunction(self)
        watch_exception_handler(BaseHandler, "process_exception_by_middleware")

    def __call__(self, request: HttpRequest) -> Any:
        if self._is_async:
            return self._call_async(request)

        exchange = self._exchange(request)
        if exchange is None:
            return self._get_response(request)

        def attempt() -> Response:
            response = self._get_response(_for_attempt(request, exchange))
            return _buffer(response, exchange.new_body())

        return _to_django(_rejection(exchange) or exchange.run(attempt, _body(request, exchange)))

    async def _call_async(self, request: HttpRequest) -> Any:
        forget_ended_attempt()
        exchange = self._exchange(request)
        if exchange is None:
            return await self._get_response(request)

        async def attempt() -> Response:
            response = await self._get_response(_for_attempt(request, exchange))
            return await _buffer_async(response, exchange.new_body())

        return _to_django(_rejection(exchange) or await exchange.run_async(attempt, _body(request, exchange)))

    def _exchange(self, request: HttpRequest) -> Exchange | None:
        route = _find_route(request)
        scope = request.scope if isinstance(request, ASGIRequest) else None
        has_context = wsgi_has_context(request.META) or (scope is not None and asgi_has_context(scope))
        if not self._service.needs_exchange(has_context, route):
            return None

        # Django's ASGI handler omits the headers with an underscore, which the scope still has.
        headers = {name.lower(): value for name, value in request.headers.items()}
        if scope is not None:
            headers.update((name, value) for name, value in asgi_headers(scope).items() if name in SEATA_HEADERS)

        peer = request.META.get("REMOTE_ADDR", "")
        without_compression(request.META)
        described = Request(request.method or "", request.path, headers, peer, request)
        return Exchange(self._service, described, route, scope or request.META)


def _rejection(exchange: Exchange) -> Response | None:
    try:
        exchange.admit()
    except Error as error:
        return exchange.failure(error)
    return None


def _body(request: HttpRequest, exchange: Exchange) -> bytes:
    return request.body if exchange.needs_body else b""


def _find_route(request: HttpRequest) -> Route | None:
    # Load the URLconf first, because importing its views declares their routes.
    resolver = get_resolver(getattr(request, "urlconf", None))
    if not resolver.url_patterns or not is_any_declared():
        return None

    try:
        return declared_route(resolver.resolve(request.path_info).func, request.method or "")
    except Resolver404:
        return None


def _for_attempt(request: HttpRequest, exchange: Exchange) -> HttpRequest:
    """Returns a copy of a request that may be retried, because the application consumes and changes it."""
    if not exchange.needs_body:
        return request

    # Django buffers the body, up to DATA_UPLOAD_MAX_MEMORY_SIZE, but has no public way to read it again.
    stream = io.BytesIO(request.body)
    duplicate = copy.copy(request)
    duplicate.__dict__["_stream"] = stream
    return duplicate


def _buffer(response: Any, body: Body) -> Response:
    """Runs a streaming response to its end, because it may still use the transaction."""
    for chunk in response:
        body.append(chunk)
    if response.streaming:
        response.streaming_content = body.chunks

    # Django REST framework handles a view's exceptions itself, and marks the response.
    is_from_exception = getattr(response, "exception", False) is True
    return Response(response.status_code, list(response.items()), body.chunks, response, is_from_exception)


async def _buffer_async(response: Any, body: Body) -> Response:
    if not response.streaming:
        return _buffer(response, body)

    if response.is_async:
        async for chunk in response:
            body.append(chunk)
    else:
        await sync_to_async(_buffer)(response, body)

    async def replay() -> AsyncIterator[bytes]:
        for chunk in body.chunks:
            yield chunk

    response.streaming_content = replay()
    return Response(response.status_code, list(response.items()), body.chunks, response)


def _to_django(response: Response) -> Any:
    if response.native is None:
        return _new_response(response)

    # The exchange changes only these headers.
    headers = {name.lower(): value for name, value in response.headers}
    for name in ("location", "cache-control", "vow-branches", "vow-resources", "vow-failed"):
        if name in headers:
            response.native[name] = headers[name]
        else:
            del response.native[name]
    return response.native


def _new_response(response: Response) -> HttpResponse:
    result = HttpResponse(b"".join(response.chunks), status=response.status)
    del result["Content-Type"]

    for name, value in response.headers:
        if name.lower() == "set-cookie":
            result.cookies.load(value)
        else:
            result[name] = f"{result[name]}, {value}" if name in result else value
    return result
