"""The options of routes, and the requests that the predicate for trusted callers examines."""

from __future__ import annotations

import functools
import hmac
import inspect
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, TypeVar, cast

from .._errors import misuse
from .._transaction.attempt import CURRENT
from .._transaction.interface import Options
from .._transaction.scope import Mode, check_mode, is_wrapped

if TYPE_CHECKING:
    from typing_extensions import Unpack

F = TypeVar("F", bound=Callable[..., Any])
UNSAFE_METHODS = ("POST", "PUT", "PATCH", "DELETE")
_MAX_WRAPPERS = 100
_is_any_declared = False


@dataclass(frozen=True)
class Request:
    """An HTTP request, as far as the middleware needs it."""

    method: str
    path: str
    headers: Mapping[str, str]  # with names in lowercase
    peer: str  # the address of the client as the server reports it, or an empty string
    native: Any  # the ASGI scope, the WSGI environ, or Django's HttpRequest


def trust_header(name: str, secret: str) -> Callable[[Request], bool]:
    """Returns a predicate for the middleware's `trusted`, which accepts the requests that have this header value.

    Example::

        trusted = vow.trust_header("X-Service-Token", os.environ["SERVICE_TOKEN"])
    """
    if not secret:
        raise misuse(f"the secret for the header {name} is empty", "use a random string that only your services know")
    return lambda request: hmac.compare_digest(request.headers.get(name.lower(), "").encode(), secret.encode())


class RouteOptions(Options, total=False):
    """The options of a route. Those of Options apply if the route begins a transaction."""

    share: bool  # False shares nothing, and prepares before the response; True also shares for callers of release 0.2.0
    is_failure: Callable[[int, Mapping[str, str], bytes], bool]  # recognizes a failure by its 2xx, headers and body
    allow_unused: bool  # lets a called POST, PUT, PATCH or DELETE succeed without using the transaction; False


@dataclass(frozen=True)
class Route:
    mode: Mode | None
    options: RouteOptions
    name: str = ""
    lacks_wrapper: bool = False  # the endpoint expects a transaction, but will not begin one

    def __post_init__(self) -> None:
        if self.mode is not None:
            check_mode(self.mode)
        if unknown := self.options.keys() - RouteOptions.__optional_keys__:
            raise TypeError(f"unexpected keyword argument {unknown.pop()!r}")


def route(mode: Mode | None = None, **options: Unpack[RouteOptions]) -> Callable[[F], F]:
    """Decorates an endpoint of FastAPI, Starlette, Flask or Django, to override the middleware's mode and options.

    The middleware applies them to the whole request, including dependencies and the middleware inside it.

    Example::

        @app.post("/orders")
        @vow.route("required", max_attempts=5)
        def place_order(item: str):
            orders.connection().execute("insert into purchase values (%s)", [item])
            payments.post("/charges", json={"item": item})
    """
    global _is_any_declared
    _is_any_declared = True

    def decorate(endpoint: F) -> F:
        if inspect.isclass(endpoint):
            raise misuse("vow.route() cannot decorate a class", "decorate its methods, or the result of as_view()")

        # Mark the endpoint itself, because a framework's decorator may already have registered it. The wrapper
        # copies the mark.
        endpoint.__dict__["vow_route"] = Route(mode, options, endpoint.__name__)
        return endpoint if mode in (None, "supports") else _require_transaction(endpoint)

    return decorate


def _require_transaction(endpoint: F) -> F:
    """Returns an endpoint that fails if no middleware has applied its mode. It would otherwise commit in parts."""

    def check() -> None:
        if CURRENT.get() is None:
            remedy = (
                "install VowMiddleware, after any middleware that changes the routing, and put @vow.route above "
                "decorators that hide the function, such as @api_view; outside a request, use @client.transactional"
            )
            raise misuse(f"the route '{endpoint.__name__}' needs a transaction, but no middleware provides one", remedy)

    def call(*args: object, **kwargs: object) -> object:
        check()
        return endpoint(*args, **kwargs)

    async def call_async(*args: object, **kwargs: object) -> object:
        check()
        return await endpoint(*args, **kwargs)

    return cast(F, functools.wraps(endpoint)(call_async if inspect.iscoroutinefunction(endpoint) else call))


def is_any_declared() -> bool:
    """Returns true once route() has been used. Until then, middleware need not find the endpoints of requests."""
    return _is_any_declared


def declared_route(endpoint: Any, method: str) -> Route | None:
    """Returns the route of a function, or of the method of a class-based view that handles the request."""
    # Django and Flask keep the class in `view_class`. Django REST framework has `cls`, and maps methods to actions.
    view_class = getattr(endpoint, "view_class", None) or getattr(endpoint, "cls", endpoint)
    actions = getattr(endpoint, "actions", None) or {}
    handler = getattr(view_class, actions.get(method.lower(), method.lower()), None)
    declared: Route | None = getattr(handler, "vow_route", None) or getattr(endpoint, "vow_route", None)

    if declared is None and lacks_wrapper(endpoint):
        return Route(None, {}, endpoint.__name__, lacks_wrapper=True)
    return declared


def lacks_wrapper(endpoint: Any) -> bool:
    """Returns true if the framework has registered the endpoint before @client.transactional wrapped it."""
    if not is_wrapped(endpoint):
        return False

    # A decorator replaces the function's name. After `job = client.transactional(endpoint)`, both are in use.
    return endpoint.__globals__.get(endpoint.__name__) is not endpoint


def find_in_wrapped(app: object, attribute: str) -> Any:
    """Returns the application with the attribute, following the middleware that keeps the next one in `app`."""
    for _ in range(_MAX_WRAPPERS):
        app = getattr(app, "__self__", app)  # Flask's wsgi_app is a method
        if app is None or hasattr(app, attribute):
            return app
        app = getattr(app, "app", None)
    return None
