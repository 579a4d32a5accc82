"""The public operations of all databases: local transactions, fences, tcc actions, saga steps and messages."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Callable
from typing import Any, Generic, TypeVar, cast

from ._actions import Action, Callback, DatabaseStep
from ._client import Client
from ._drivers.link import C
from ._errors import fail, misuse
from ._local import LocalScope
from ._locks import Lock
from ._messages import Headers, Key, Payload
from ._names import MAX_LOCK_NAME_BYTES, checked_name
from ._resource.connector import Connector
from ._resource.resource import Resource
from ._resource.work import Work
from ._transaction.context import current_attempt, essential
from ._transaction.enlistment import current_work, require_transaction

T = TypeVar("T")
F = TypeVar("F", bound=Callable[..., Any])


class Database(Generic[C]):
    """A database that takes part in transactions. All processes that use it must give it the same name.

    The callbacks of actions and steps run in a local transaction. Those of an enlisted library use that library as
    usual. Those of Postgres, MySQL and SQLite receive a connection as an additional first argument.
    """

    def __init__(self, client: Client, connector: Connector[C], retention: float) -> None:
        self.name = connector.name
        self._client = client
        self._resource = Resource(connector, retention)
        client.registry.add(client.registry.databases, self.name, self._resource)

    def check(self) -> None:
        """Connects now instead of on first use, creates Vow's tables, and raises Misuse if a setting is unsuitable.

        A server without prepared transactions passes, because only xa branches need them.
        """
        self._resource.open()

    def close(self) -> None:
        """Closes the SDK's connections until the next use, as Client.close() does."""
        self._resource.close()

    def local(self) -> LocalScope[C]:
        """Runs a `with` or `async with` block in an ordinary transaction, which does not involve the coordinator.

        Example::

            with orders.local() as connection:
                connection.execute("delete from cart where owner = %s", ["ada"])
        """
        return LocalScope(self._resource, self._client.loop)

    def fence(self, lock: Lock | tuple[str, int]) -> None:
        """Raises LockLost if a later holder of the lock has written, and otherwise blocks it until the commit.

        `lock` may also be a name and a token from another process. Call this method before the first read.

        Example::

            with client.lock("invoices") as lock, client.transaction():
                orders.fence(lock)
                orders.connection().execute("update invoice set state = 'sent' where state = 'due'")
        """
        if lock is None:
            with essential():
                message = f"fence() on {self.name} needs a lock, but has got None"
                raise misuse(message, "check the result of try_lock(), which is None if the lock has another holder")

        work = current_work(self._resource)
        name, token = (lock.name, lock.token) if isinstance(lock, Lock) else lock

        # A failure prevents the commit even if the application catches it.
        try:
            if isinstance(lock, Lock) and not lock.held:
                raise fail("lock_is_lost", name, "it was released or revoked, or its lease has expired")

            table = self._resource.tables.require("vow_fence")
            checked_name("lock", name, MAX_LOCK_NAME_BYTES)
            is_latest = work.guarded(_raise_fence, work, table, name, int(token))
            if not is_latest:
                raise fail("lock_is_lost", name, f"{self.name} has seen a later token than {token}")

            work.has_written = True
            transaction = self._resource.find_local() or current_attempt()
            transaction.fences.add((name, int(token)))
        except work.link.DRIVER_ERROR as error:
            if work.link.classify(error):
                failure = fail("row_held", f"the fence of '{name}'", self.name, error)
            else:
                failure = work.link.translate(error, "checking the fence")
            work.fail(failure)
            raise failure from error
        except BaseException as error:
            work.fail(error)
            raise

    def tcc(
        self, name: str, try_: Callable[..., T], confirm: Callback | None = None, cancel: Callback | None = None
    ) -> Callable[[Any], T]:
        """Registers a TCC action, and returns a function that tries it in the current transaction.

        Each callback receives the JSON payload, and takes effect once. Changes of `try_` to the payload reach the
        other callbacks, and its result is returned to the caller. If `try_` is defined with `async def`, so is the
        returned function.

        Example::

            def hold(connection, quantity):
                connection.execute("update stock set available = available - %s", [quantity])

            def release(connection, quantity):
                connection.execute("update stock set available = available + %s", [quantity])

            reserve = orders.tcc("reserve", hold, cancel=release)
            with client.transaction():
                reserve(2)
        """
        resource = self._resource
        action = Action(resource, self._client.loop, checked_name("action", name), try_, confirm, cancel)
        if resource.actions.setdefault(name, action.callbacks) is not action.callbacks:
            raise misuse(f"the action '{name}' is already registered", "use each name once in a resource")
        resource.rows.expects_id = True

        async def try_async(payload: object = None) -> object:
            self._client.loop.adopt_running()
            return await asyncio.to_thread(action, payload)

        return cast(Callable[[Any], T], try_async if inspect.iscoroutinefunction(try_) else action)

    def step(self, name: str, *, compensate: Callback | None = None) -> Callable[[F], F]:
        """Registers `function(input)` as the saga step "<resource>/<name>", which takes effect once.

        The function returns its JSON output, or raises Refused. `compensate` also receives that output.

        Example::

            def cancel_booking(connection, trip, booking):
                connection.execute("delete from booking where id = %s", [booking["id"]])

            @orders.step("book", compensate=cancel_booking)
            def book(connection, trip):
                row = connection.execute("insert into booking (city) values (%s) returning id", [trip["city"]])
                return {"id": row.fetchone()[0]}
        """

        def register(function: F) -> F:
            step = DatabaseStep(self._resource, name, function, compensate)
            registry = self._client.registry
            self._resource.rows.expects_id = True
            registry.add(registry.steps, step.name, step)
            return function

        return register


def _raise_fence(work: Work[Any], table: str, name: str, token: int) -> bool:
    work.settle()  # a session's rollback must not revert the fence
    return work.link.raise_fence(table, name, token)


class DriverDatabase(Database[C]):
    """The base class of Postgres, MySQL and SQLite, for applications that use a driver without a pool of their own."""

    def connection(self) -> C:
        """Returns the connection of the current transaction's xa branch, which begins with the first call.

        In a local transaction or a callback of this database, returns the connection of that instead. The connection
        and its cursors raise Misuse after their transaction has ended.

        Example::

            with client.transaction():
                orders.connection().execute("insert into purchase values (%s)", ["lamp"])
        """
        return current_work(self._resource).handle

    def publish(
        self, topic: str, key: Key, payload: Payload, headers: Headers = None, *, lock_key: bool = False
    ) -> str:
        """Adds a message to the current transaction, local transaction or callback, and returns its ID.

        The relay delivers the message if and only if that work commits. For the messages of a key to be in commit
        order, publish after the write that they describe, or pass `lock_key`, which makes the publishers of a topic
        and key wait for each other's commit. Any failure prevents the commit.

        Example::

            with orders.local() as connection:
                connection.execute("update purchase set state = 'paid' where id = 17")
                orders.publish("order-paid", 17, json.dumps({"price_cents": 4900}))
        """
        with essential():
            require_transaction(self._resource, "publish()")
            work = current_work(self._resource)
            return self._resource.messages.publish(work, work.guarded, topic, key, payload, headers, lock_key)

    def once(self, consumer: str, id: Key) -> bool:
        """Records that the consumer has handled the message, and returns false if it has done so before.

        Call this method in the transaction of the message's effect, and acknowledge the message only after the commit,
        even if it is a duplicate. The record stays for 14 days. Any failure prevents the commit.

        Example::

            with orders.local() as connection:
                if orders.once("invoicer", request_headers["ce-id"]):
                    connection.execute("insert into invoice (purchase) values (17)")
        """
        with essential():
            require_transaction(self._resource, "once()")
            work = current_work(self._resource)
            return self._resource.messages.once(work, work.guarded, consumer, id)
