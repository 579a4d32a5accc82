"""The ASGI middleware's knowledge of Starlette and FastAPI. It imports neither."""

from __future__ import annotations

import contextlib
import functools
import sys
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextvars import ContextVar
from typing import Any

from .._transaction.attempt import CURRENT
from .failures import record_exception
from .routes import UNSAFE_METHODS, Route, declared_route, find_in_wrapped

Task = Callable[[], Awaitable[None]]
_DEFERRED: ContextVar[list[Task] | None] = ContextVar("vow.background_tasks", default=None)


class RouteTable:
    """The routes of a router, in the order in which it tries them."""

    def __init__(self, routes: Sequence[Any]) -> None:
        # Newer versions of FastAPI keep included routers nested.
        flatten = getattr(sys.modules.get("fastapi.routing"), "iter_route_contexts", iter)
        self._entries = [(route, RouteTable(getattr(route, "routes", ()))) for route in flatten(routes)]
        self._declared: list[Any] = [
            route for route, mounted in self._entries if mounted._declared or _is_declared(route)
        ]

    @staticmethod
    def of(app: object, scope: Mapping[str, Any]) -> RouteTable:
        router = find_in_wrapped(app, "routes") or scope.get("app")
        return RouteTable(getattr(router, "routes", ()))

    def find(self, scope: Mapping[str, Any]) -> Route | None:
        """Returns the declaration of the endpoint to which the router will pass the request."""
        # Most requests match none of the few declared routes, and need not pay for the whole search.
        if not any(_match(route, scope) for route in self._declared):
            return None

        for route, mounted in self._entries:
            if matched := _match(route, scope):
                return mounted.find(matched) or declared_route(matched.get("endpoint"), scope["method"])
        return None


def _is_declared(route: object) -> bool:
    endpoint = getattr(route, "endpoint", None)
    return any(declared_route(endpoint, method) for method in ("GET", *UNSAFE_METHODS))


def _match(route: Any, scope: Mapping[str, Any]) -> dict[str, Any] | None:
    """Returns the scope that the route's endpoint would get, if the route matches."""
    copy = dict(scope)
    match, changes = route.matches(copy)
    return {**copy, **changes} if match.name == "FULL" else None


@contextlib.contextmanager
def deferring_background_tasks() -> Iterator[list[Task]]:
    """Collects the background tasks of the block's response, which Starlette would run before the vote."""
    _intercept_background_tasks()
    tasks: list[Task] = []
    token = _DEFERRED.set(tasks)
    try:
        yield tasks
    finally:
        _DEFERRED.reset(token)


def watch_endpoints() -> None:
    """Makes the routes record each exception, which Starlette's exception handlers may turn into any status."""
    for module in filter(None, map(sys.modules.get, ("starlette.routing", "fastapi.routing"))):
        wrap = getattr(module, "wrap_app_handling_exceptions", None)
        if wrap and not hasattr(wrap, "vow_watches"):
            module.__dict__["wrap_app_handling_exceptions"] = _recording_exceptions(wrap)


def _recording_exceptions(wrap: Callable[..., object]) -> Callable[..., object]:
    @functools.wraps(wrap)
    def wrap_recording(app: Callable[..., Awaitable[None]], connection: object) -> object:
        async def recording_app(*arguments: object) -> None:
            try:
                await app(*arguments)
            except Exception:
                record_exception()
                raise

        return wrap(recording_app if CURRENT.get() else app, connection)

    wrap_recording.__dict__["vow_watches"] = True
    return wrap_recording


def _intercept_background_tasks() -> None:
    # Starlette has no hook between a response and its tasks, so wrap the method that runs a task.
    module = sys.modules.get("starlette.background")
    if module is None or hasattr(module.BackgroundTask, "vow_defers"):
        return
    run = module.BackgroundTask.__call__

    @functools.wraps(run)
    async def run_or_defer(task: object) -> None:
        tasks = _DEFERRED.get()
        if tasks is None or CURRENT.get() is None:
            await run(task)
        else:
            tasks.append(functools.partial(run, task))

    module.BackgroundTask.__call__ = run_or_defer
    module.BackgroundTask.vow_defers = True
