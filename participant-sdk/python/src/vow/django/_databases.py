"""The process's client, the databases of Django's settings, and the guard on their connections."""

from __future__ import annotations

import functools
import threading
from collections.abc import Callable, Coroutine, Mapping
from typing import Any

from asgiref.sync import sync_to_async
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.db import DEFAULT_DB_ALIAS, Error, connections
from django.db.backends.signals import connection_created
from django.db.utils import load_backend
from django.utils.module_loading import import_string

from .._client import Client
from .._local import LocalScope
from .._messages import Headers, Key, Payload
from .._threads import Lazy
from ..adapter import (
    Adapter,
    EnlistedDatabase,
    Loan,
    Session,
    current_snapshot,
    essential,
    in_transaction,
    reject_unenlisted,
)

_mutex = Lazy(lambda: threading.RLock())  # guards the two members below
_client: Client | None = None
_databases: dict[str, DjangoDatabase] = {}


def client() -> Client:
    """Returns the client that settings.VOW["CLIENT"] names, or else a default one. It serves the enlisted databases.

    Example::

        @vow.django.client().transactional
        def place_order(item):
            Order.objects.create(item=item)
            payments.post("/charges", json={"item": item})
    """
    global _client
    if _client:
        return _client

    # Import before taking the mutex, because the client's module may call database().
    path = getattr(settings, "VOW", {}).get("CLIENT")
    configured = import_string(path) if path else None
    backends = {alias: load_backend(values["ENGINE"]).DatabaseWrapper for alias, values in connections.settings.items()}

    with _mutex.get():
        if _client is None:
            chosen = configured or Client()
            for alias, backend in backends.items():
                if hasattr(backend, "vow_driver"):
                    _databases[alias] = _enlist(chosen, alias, backend.vow_driver)
            _client = chosen
        return _client


def database(alias: str = DEFAULT_DB_ALIAS) -> DjangoDatabase:
    """Returns the enlisted database, for messages, saga steps, TCC actions and fences.

    Example::

        orders = vow.django.database()
        with orders.local():
            order = Order.objects.create(item="lamp")
            orders.publish("order-placed", order.id, json.dumps({"item": "lamp"}))
    """
    client()
    if alias not in _databases:
        raise ImproperlyConfigured(f"set DATABASES['{alias}']['ENGINE'] to vow.django.postgresql or vow.django.mysql")
    return _databases[alias]


def close_database(alias: str) -> None:
    """Closes the SDK's own connections to the database, if there are any."""
    if alias in _databases:
        _databases[alias].close()


def _enlist(client: Client, alias: str, driver: str) -> DjangoDatabase:
    values = connections.settings[alias]
    if "VOW_RESOURCE" not in values:
        remedy = "name the database as all services call it, such as 'orders'"
        raise ImproperlyConfigured(f"DATABASES['{alias}'] lacks VOW_RESOURCE; {remedy}")

    options = dict(values.get("VOW_OPTIONS", {}))
    if overrides := options.pop("phase_two_connect", None):
        if not isinstance(overrides, Mapping) or any(key not in values for key in overrides):
            remedy = "list the settings that differ for phase two, as in {'HOST': 'db', 'PORT': 5432}"
            raise ImproperlyConfigured(f"phase_two_connect of DATABASES['{alias}'] is invalid; {remedy}")
        options["phase_two_connect"] = functools.partial(_connect, alias, overrides)

    return DjangoDatabase(client, values["VOW_RESOURCE"], alias, driver, **options)


def _connect(alias: str, overrides: Mapping[str, Any]) -> Any:
    # Read the settings for each connection, because the test runner changes the database's name.
    wrapper = connections.create_connection(alias)
    wrapper.settings_dict = {**wrapper.settings_dict, **overrides}
    return wrapper.Database.connect(**wrapper.get_connection_params())


class DjangoDatabase(EnlistedDatabase):
    """A database of Django's settings, as database() returns it."""

    def __init__(self, client: Client, name: str, alias: str, driver: str, **options: Any) -> None:
        super().__init__(client, name, DjangoAdapter(alias, driver), **options)
        self._alias = alias

    def local(self) -> LocalScope[None]:
        """Runs a `with` or `async with` block in an ordinary transaction, which does not involve the coordinator."""
        # Borrow the connection of the request's thread. Django would never close that of another thread.
        return LocalScope(self._resource, self._client.loop, lambda begin: sync_to_async(begin)())

    def publish(
        self, topic: str, key: Key, payload: Payload, headers: Headers = None, *, lock_key: bool = False
    ) -> str:
        """Adds a message to the current transaction, local transaction or callback, and returns its ID.

        The relay delivers the message if and only if that work and the enclosing atomic blocks commit. Publish after
        save(), or pass `lock_key`, so that the messages of a key are in commit order. Any failure prevents the commit.
        """
        return self._session_for("publish()").publish(topic, key, payload, headers, lock_key=lock_key)

    def once(self, consumer: str, id: Key) -> bool:
        """Records that the consumer has handled the message, and returns false if it has done so before.

        Call this method in the transaction and the atomic block of the message's effect, and acknowledge the message
        only after the commit. Any failure prevents the commit.
        """
        return self._session_for("once()").once(consumer, id)

    def apublish(
        self, topic: str, key: Key, payload: Payload, headers: Headers = None, *, lock_key: bool = False
    ) -> Coroutine[Any, Any, str]:
        """Calls publish() from asynchronous code. The result must be awaited."""
        publish = sync_to_async(self.publish)
        return self.must_await("apublish()", lambda: publish(topic, key, payload, headers, lock_key=lock_key))

    def aonce(self, consumer: str, id: Key) -> Coroutine[Any, Any, bool]:
        """Calls once() from asynchronous code. The result must be awaited."""
        return self.must_await("aonce()", lambda: sync_to_async(self.once)(consumer, id))

    def _session_for(self, call: str) -> Session:
        self.require_transaction(call)
        with essential():
            session: Session = connections[self._alias].message_session()
            return session


class DjangoAdapter(Adapter):
    is_bound_to_thread = True

    def __init__(self, alias: str, driver: str) -> None:
        self.driver = driver
        self._alias = alias

    def connect(self) -> Any:
        return _connect(self._alias, overrides={})

    def borrow(self) -> Loan:
        loan: Loan = connections[self._alias].lend()
        return loan

    def unwrap(self, error: BaseException) -> BaseException:
        return (error.__cause__ or error) if isinstance(error, Error) else error


def _check_wrapper(wrapper: Any) -> None:
    """Rejects a wrapper that would read outside the current snapshot, or commit outside the current transaction."""
    if reading := getattr(wrapper, "vow_reading", None):
        reading.check_usable()
    elif snapshot := current_snapshot():
        database = f"DATABASES['{wrapper.alias}']"
        if snapshot.find(wrapper.alias):
            snapshot.reject_read(database, "look up connections and create cursors inside the snapshot's block")
        if not wrapper.settings_dict.get("VOW_EXEMPT"):
            snapshot.reject_read(database, "add its vow.django.Reader, or use it in vow.without_transaction()")

    if not hasattr(wrapper, "vow_driver") and not wrapper.settings_dict.get("VOW_EXEMPT") and in_transaction():
        remedy = (
            "if it is a replica, use the primary while vow.in_transaction() is true; otherwise use the ENGINE "
            "vow.django.postgresql or vow.django.mysql, or VOW_EXEMPT if it may commit alone"
        )
        reject_unenlisted(f"DATABASES['{wrapper.alias}']", remedy)


def _check_statement(execute: Callable[..., Any], sql: str, params: Any, many: bool, context: Any) -> Any:
    wrapper = context["connection"]
    _check_wrapper(wrapper)

    if reading := getattr(wrapper, "vow_reading", None):
        return reading.guarded(execute, sql, params, many, context)
    return execute(sql, params, many, context)


def _create_cursor(wrapper: Any, create: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
    _check_wrapper(wrapper)
    return create(*arguments, **options)


def _guard(connection: Any, **_: object) -> None:
    if _check_statement in connection.execute_wrappers:
        return

    # Insert it first, because the block of execute_wrapper() removes the last element.
    connection.execute_wrappers.insert(0, _check_statement)

    # Guard new cursors too, because callproc() and copy() bypass those wrappers.
    connection.create_cursor = functools.partial(_create_cursor, connection, connection.create_cursor)


# Guard the database wrappers of this thread, and each one that connects later.
connection_created.connect(_guard)
if settings.configured:
    for _wrapper in connections.all(initialized_only=True):
        _guard(_wrapper)
