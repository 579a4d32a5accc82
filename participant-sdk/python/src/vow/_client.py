"""The client, which is the entry point of the SDK."""

from __future__ import annotations

import asyncio
import atexit
import functools
import inspect
import os
import re
import time
import weakref
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, TypeVar, cast, overload

from . import _sagas
from ._errors import Error, Outcome, fail, misuse, verdict_error
from ._http import parse_endpoints
from ._locks import Lock
from ._names import Xid
from ._runtime.holders import Instance
from ._runtime.registry import Registry
from ._runtime.runtime import Runtime
from ._sagas import AsyncSaga, Saga, SagaStatus
from ._session import Settings
from ._snapshot.reader import Reader
from ._snapshot.scope import SnapshotScope
from ._steps import Step
from ._threads import EventLoop, Lazy, log, new_lock
from ._transaction.attempt import CURRENT
from ._transaction.context import (
    defer_late_task,
    defer_late_work,
    essential,
    in_transaction,
    reject_in_local,
    watch_release,
)
from ._transaction.dependencies import guard_dependencies
from ._transaction.initiator import Initiator
from ._transaction.interface import Options, Transaction
from ._transaction.scope import (
    Attempts,
    ErrorResponse,
    Mode,
    Scope,
    check_mode,
    mark_wrapped,
    parse_request,
    runs_in_transaction,
    serve,
    single_attempt,
    successful,
)

if TYPE_CHECKING:
    from typing_extensions import Unpack

T = TypeVar("T")
F = TypeVar("F", bound=Callable[..., Any])
SagaFunction = TypeVar("SagaFunction", bound=Callable[[Saga, Any], object] | Callable[[AsyncSaga, Any], object])
_TRY_LOCK_TIMEOUT = 10  # for reaching the coordinator
_clients: weakref.WeakSet[Client] = weakref.WeakSet()


def _setting(value: object, name: str) -> str:
    """Returns the argument, or else its environment variable, or an empty string."""
    return str(value or os.environ.get(f"VOW_{name}", "")).strip()


class Client:
    """A connection to a Vow cluster. A process needs one, which all its threads and forked children can use.

    The first seven arguments default to VOW_ENDPOINTS, VOW_TOKEN, VOW_CA_FILE, VOW_CERT_FILE, VOW_KEY_FILE,
    VOW_CLUSTER_ID and VOW_PROCESS. Durations are seconds. `step_threads` limits the concurrent saga steps of each
    resource. Once the client has had no session for `coordinator_timeout`, new work that needs the coordinator raises
    Unavailable without waiting. With `defer_late_work`, a task or thread that outlives its transaction waits for the
    commit, and then runs without it. The constructor neither connects nor starts a thread; see start().

    Example::

        client = vow.Client("vow-0:7480,vow-1:7480,vow-2:7480")
    """

    def __init__(
        self,
        endpoints: str | Sequence[str] | None = None,
        *,
        token: str | None = None,
        ca_file: str | None = None,
        cert_file: str | None = None,
        key_file: str | None = None,
        cluster_id: int | None = None,
        process: str | None = None,
        call_timeout: float = 2,
        coordinator_timeout: float = 5,
        recovery_interval: float = 5,
        recovery_age: float = 3,
        lease_ttl: float = 10,
        step_threads: int = 8,
        defer_late_work: bool = False,
    ) -> None:
        if step_threads < 1:
            raise misuse(f"step_threads is {step_threads}", "use at least 1; without start(), a process runs no steps")
        if coordinator_timeout <= 0:
            raise misuse(f"coordinator_timeout is {coordinator_timeout}", "use a time that outlasts an election")

        text = endpoints if endpoints is None or isinstance(endpoints, str) else ",".join(endpoints)
        text = _setting(text, "ENDPOINTS") or "127.0.0.1"
        addresses = parse_endpoints(text)
        if not addresses:
            raise misuse(f"'{text}' names only Thrift ports", "list the nodes' HTTP addresses, on port 7480 by default")

        cluster = _setting(cluster_id, "CLUSTER_ID")
        if not re.fullmatch("[0-9]*", cluster):
            raise misuse(f"invalid cluster ID {cluster!r}", "use the decimal ID from `vow cluster status`")

        # Ignore VOW_TOKEN if the application has chosen a certificate, because the token would take
        # precedence.
        token = "" if cert_file and not token else _setting(token, "TOKEN")
        if not re.fullmatch("[!-~]*", token):
            raise misuse("the token contains invalid characters", "use the secret from `vow token create` unchanged")

        ca_file = _setting(ca_file, "CA_FILE")
        cert_file = _setting(cert_file, "CERT_FILE")
        key_file = _setting(key_file, "KEY_FILE")
        self.settings = Settings(
            endpoints=addresses,
            use_tls="https://" in text or any((ca_file, cert_file, key_file, token)),
            ca_file=ca_file or None,
            cert_file=cert_file or None,
            key_file=key_file or None,
            token=token,
            cluster_id=int(cluster or 0),
            process=_setting(process, "PROCESS"),
            call_timeout=call_timeout,
            coordinator_timeout=coordinator_timeout,
            recovery_interval=recovery_interval,
            recovery_age=recovery_age,
            lease_ttl=lease_ttl,
            step_threads=step_threads,
            defer_late_work=defer_late_work,
        )

        # Unusable files must fail now, and not in the background.
        try:
            self.settings.load_tls()
        except OSError as error:
            raise misuse(f"cannot load the TLS files: {error}", "check ca_file, cert_file and key_file") from error

        self.loop = EventLoop()
        self.registry = Registry(self._announce)
        self._first_attempt: Callable[..., Initiator] = Initiator  # of several; vow.testing replaces it
        self._mutex = Lazy(new_lock)  # held while the runtime starts or ends
        self._started: Runtime | None = None
        self._warns_of_steps = True
        _clients.add(self)
        guard_dependencies()

    def __enter__(self) -> Client:
        self.start()
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    async def __aenter__(self) -> Client:
        self.start()
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.aclose()

    def start(self) -> None:
        """Connects in the background, recovers branches, and serves the registered steps and sagas. Idempotent.

        Call it in each worker process, and not in one that forks the workers. If the caller is on an event loop,
        `async def` steps and sagas run on that loop.

        Example::

            def post_worker_init(worker):  # in gunicorn.conf.py
                client.start()
        """
        self.loop.adopt_running()
        with self._mutex.get():
            self._warns_of_steps = False
            runtime = self._ensure_runtime(serves_steps=True)
            if not runtime.serves_steps:
                runtime.serves_steps = True
                runtime.coordinator.announce_again()

    def close(self, timeout: float = 5) -> None:
        """Rejects new work, waits for running work, and releases locks and connections. Also runs at exit.

        Afterwards, the client is as it was before start(), so that a test can start an application repeatedly.
        """
        with self._mutex.get():
            if self._started:
                self._started.close(timeout)
            for database in self.registry.databases.values():
                database.close()

            self._started = None
            self._warns_of_steps = True
            atexit.unregister(self.close)

    async def aclose(self, timeout: float = 5) -> None:
        """Closes the client without blocking the event loop, on which running steps may have to finish."""
        await asyncio.to_thread(self.close, timeout)

    def transaction(self, name: str = "transaction", **options: Unpack[Options]) -> Scope:
        """Returns a context manager, for `with` or `async with`, that makes one attempt.

        Example::

            with client.transaction("transfer", timeout=10):
                east.connection().execute("update account set balance = balance - 30 where id = 1")
                west.connection().execute("update account set balance = balance + 30 where id = 1")
        """
        return single_attempt(self._runtime, name, options)

    def run(self, function: Callable[[Transaction], T], name: str | None = None, **options: Unpack[Options]) -> T:
        """Calls the function in a transaction, commits, and returns its result.

        The function runs once, unless `max_attempts` allows more. If it returns a response of Starlette, Flask or
        Django with a status of 400 or more, the transaction rolls back.

        Example::

            def transfer(transaction: vow.Transaction) -> str:
                east.connection().execute("update account set balance = balance - 30 where id = 1")
                west.connection().execute("update account set balance = balance + 30 where id = 1")
                return transaction.xid

            xid = client.run(transfer, max_attempts=5)
        """
        title = name or str(getattr(function, "__name__", "transaction"))
        with Attempts(self._runtime, title, options, self._first_attempt) as attempts:
            while True:
                try:
                    with attempts.next() as transaction:
                        return successful(function(transaction))
                except ErrorResponse as failure:
                    return cast(T, failure.response)
                except Error as error:
                    time.sleep(attempts.delay(error))

    @overload
    def transactional(self, function: F, /) -> F: ...
    @overload
    def transactional(
        self, /, *, mode: Mode = "required", name: str | None = None, **options: Unpack[Options]
    ) -> Callable[[F], F]: ...
    def transactional(
        self, function: Any = None, /, *, mode: Mode = "required", name: str | None = None, **options: Unpack[Options]
    ) -> Any:
        """Decorates a function or coroutine function, so that each call executes as with run().

        The function joins a running transaction. If there is none, the mode "required" begins one, "supports" runs
        the function without one, and "mandatory" raises Misuse.

        Example::

            @client.transactional(timeout=10)
            def place_order(item):
                orders.connection().execute("insert into purchase values (%s)", [item])
                payments.post("/charges", json={"item": item})
        """
        check_mode(mode)
        if function is None:
            return functools.partial(self.transactional, mode=mode, name=name, **options)
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise misuse("a generator would run after its transaction has ended", "return a list instead")
        title = name or function.__name__

        def call(*args: object, **kwargs: object) -> object:
            if not runs_in_transaction(title, mode):
                return function(*args, **kwargs)
            return self.run(lambda _: function(*args, **kwargs), title, **options)

        async def call_async(*args: object, **kwargs: object) -> object:
            await defer_late_task(f"'{title}'")
            if not runs_in_transaction(title, mode):
                return await function(*args, **kwargs)

            with Attempts(self._runtime, title, options, self._first_attempt) as attempts:
                while True:
                    try:
                        async with attempts.next():
                            return successful(await function(*args, **kwargs))
                    except ErrorResponse as failure:
                        return failure.response
                    except Error as error:
                        await asyncio.sleep(attempts.delay(error))

        wrapper = functools.wraps(function)(call_async if inspect.iscoroutinefunction(function) else call)
        if mode != "supports":
            mark_wrapped(function)
        return wrapper

    def serve(self, name: str, headers: Mapping[str, str], *, share: bool | None = None) -> Scope:
        """Returns a context manager that joins a caller's transaction. Respond with `response_headers` after it.

        `share` is as for vow.route(). Unlike the middleware, this method forwards no request to another instance.

        Example::

            with client.serve("charge", request_headers) as transaction:
                orders.connection().execute("update account set balance = balance - 30 where id = 1")
            response_headers = transaction.response_headers
        """
        headers = {key.lower(): value for key, value in headers.items()}
        request = parse_request(name, headers, share, Instance(service="", url=""))
        return serve(self._runtime, name, request, headers.get("traceparent"))

    def snapshot(
        self, *readers: Reader[Any], timeout: float = 30, pause_limit: float = 0.5, allow_unknown: bool = False
    ) -> SnapshotScope:
        """Returns a context manager, for `with` or `async with`, whose block reads the databases at one point in time.

        The block sees all or none of each transaction's xa branches. Its results are valid only if it ends without an
        error. Opening the snapshot pauses the commits on these databases for at most `pause_limit` (up to 1.5), and
        raises Unavailable after `timeout`, or in an outage. `allow_unknown` accepts a name that no running service has.

        Example::

            readers = [vow.postgres.Reader(name, f"dbname={name}") for name in ("east", "west")]
            with client.snapshot(*readers) as snapshot:
                sums = [snapshot.connection(reader).execute(SUM_OF_BALANCES).fetchone() for reader in readers]
        """
        return SnapshotScope(
            lambda: self._runtime.coordinator, self.loop, in_transaction, readers, timeout, pause_limit, allow_unknown
        )

    def wait_for_outcome(self, xid: str, timeout: float = 60) -> Outcome:
        """Returns "committed" or "rolled_back", or raises OutcomeUnknown.

        Example::

            try:
                place_order("lamp")
            except vow.OutcomeUnknown as error:
                is_placed = client.wait_for_outcome(error.xid) == "committed"
        """
        until = time.monotonic() + timeout
        while True:
            path = f"/v1/transactions/{Xid.parse(xid)}/outcome"
            reply = self._runtime.coordinator.request("GET", path, None, timeout=0.1)
            verdict = reply.body.get("verdict", reply.code)

            if verdict == "committed":
                return "committed"
            if verdict in ("rolled_back", "nothing_to_commit"):
                return "rolled_back"
            if verdict in ("forgotten", "wrong_cluster", "invalid", "denied"):
                raise verdict_error(xid, {**reply.body, "verdict": verdict}, "unknown")

            if time.monotonic() >= until:
                raise fail("in_doubt", xid, reply.body.get("message", verdict))
            time.sleep(0.05)

    def step(self, name: str, *, compensate: Callable[[Any, Any], object] | None = None) -> Callable[[F], F]:
        """Registers `function(input)` as the saga step "service/action". Without a database, it must be idempotent.

        The function and its compensation may be defined with `async def`.

        Example::

            @client.step("mail/confirm")
            def confirm(order):
                mailer.send(order["address"], deduplication_id=vow.idempotency_key())
        """

        def register(function: F) -> F:
            self.registry.add(self.registry.steps, name, Step(name, function, compensate))
            return function

        return register

    def saga(self, name: str) -> Callable[[SagaFunction], SagaFunction]:
        """Registers `function(saga, input)` as a saga. The function is replayed, so it must be deterministic.

        Raising Refused aborts the saga. After any other exception, `vow status` reports the saga, and the function runs
        again. A function that is defined with `async def` receives an AsyncSaga.

        Example::

            @client.saga("book-trip")
            def book_trip(saga: vow.Saga, trip):
                booking = saga.step("book", "trips/book", trip)
                saga.step("pay", "trips/pay", booking["price_cents"], pivot=True)
        """
        if not re.fullmatch("[A-Za-z0-9_-]{1,64}", name):
            raise misuse(f"invalid saga name {name!r}", "use 1 to 64 letters, digits, '-' and '_'")

        def register(function: SagaFunction) -> SagaFunction:
            self.registry.add(self.registry.sagas, name, function)
            return function

        return register

    def start_saga(
        self,
        saga: str | Mapping[str, Any],
        input: object = None,
        *,
        key: str | None = None,
        labels: Mapping[str, object] | None = None,
        timeout: float | None = None,
    ) -> str:
        """Starts a saga by name or from a definition, and returns its ID. A repeated `key` returns the first saga.

        In a transaction, the saga starts if and only if that commits, and cannot have a key.

        Example::

            saga_id = client.start_saga("book-trip", {"city": "Oslo"}, key="trip-17")
        """
        reject_in_local("a saga")
        defer_late_work("start_saga()")
        attempt = CURRENT.get()
        if attempt is None:
            return _sagas.start(self._runtime.coordinator, _sagas.new_saga(saga, input, labels, timeout), key)

        try:
            return attempt.start_saga(_sagas.new_saga(saga, input, labels, timeout), key)
        except Exception as error:
            attempt.fail(error)  # the transaction must not commit without its saga
            raise

    def signal_saga(self, saga: str, signal: str, body: object = None, *, key: str | None = None) -> str:
        """Signals the saga with this ID or, with `key`, this name.

        Returns "accepted", "duplicate", "timed_out" or "saga_finished". Raises Misuse in a transaction, because a
        rollback would not withdraw the signal.

        Example::

            client.signal_saga("book-trip", "approval", {"approved": True}, key="trip-17")
        """
        if in_transaction():
            message = "cannot signal a saga inside a transaction: it would take effect even after a rollback"
            with essential():
                raise misuse(message, "send the signal after the commit, with vow.after_commit()")

        return _sagas.signal(self._runtime.coordinator, saga, signal, body, key)

    def wait_for_saga(self, saga: str, timeout: float = 60) -> SagaStatus:
        """Returns the status when the saga has finished, or after the timeout.

        Example::

            status = client.wait_for_saga(client.start_saga("book-trip", {"city": "Oslo"}))
            if status.state == "compensated":
                print(status.reason)
        """
        if self.loop.is_current:
            message = "wait_for_saga() would block the event loop on which the saga's steps run"
            raise misuse(message, "use `await asyncio.to_thread(client.wait_for_saga, saga_id)`")
        return _sagas.wait(self._runtime.coordinator, saga, timeout)

    def lock(
        self, name: str, *, timeout: float = 60, shared: bool = False, on_lost: Callable[[], object] | None = None
    ) -> Lock:
        """Acquires a named lock. Raises LockTimeout, Deadlock or Unavailable.

        In a transaction or local transaction, a release before the commit prevents that, unless a fence has preceded.

        Example::

            with client.lock("invoices", timeout=30) as lock, orders.local() as connection:
                orders.fence(lock)
                connection.execute("update invoice set state = 'sent' where state = 'due'")
        """
        lock = cast(Lock, self._runtime.locks.acquire(name, timeout, shared, queue=True, on_lost=on_lost))
        watch_release(lock)
        return lock

    def try_lock(self, name: str, *, shared: bool = False, on_lost: Callable[[], object] | None = None) -> Lock | None:
        """Acquires a named lock if it is free, and otherwise returns None.

        Example::

            if lock := client.try_lock("nightly-report"):
                with lock:
                    send_report()
        """
        lock = self._runtime.locks.acquire(name, _TRY_LOCK_TIMEOUT, shared, queue=False, on_lost=on_lost)
        if lock:
            watch_release(lock)
        return lock

    @property
    def _runtime(self) -> Runtime:
        """The runtime. Without start(), its first use starts phase two and recovery, which that use may need."""
        if runtime := self._started:
            return runtime

        with self._mutex.get():
            if self._started is None:
                log.info("connecting on first use; call Client.start() in each worker to recover branches at startup")
            runtime = self._ensure_runtime(serves_steps=False)
            self._warn_of_unserved_steps()
            return runtime

    def _ensure_runtime(self, serves_steps: bool) -> Runtime:
        if self._started is None:
            self._started = Runtime(self.settings, self.registry, self.loop, serves_steps)
            atexit.register(self.close)
            guard_dependencies()  # FastAPI may have been imported after the constructor
        return self._started

    def _warn_of_unserved_steps(self) -> None:
        names = [*self.registry.steps, *self.registry.sagas]
        if names and self._warns_of_steps:
            self._warns_of_steps = False
            log.warning(
                "this process runs no saga steps or sagas, such as '%s', because Client.start() was not called; "
                "call it in each worker's startup hook, unless other processes run them",
                names[0],
            )

    def _announce(self) -> None:
        with self._mutex.get():
            if self._started:
                self._started.coordinator.announce_again()
                self._warn_of_unserved_steps()


def _restart_in_child() -> None:
    """Detaches a forked child from its parent's sessions, locks and connections."""
    CURRENT.set(None)
    for client in _clients:
        if client._started:
            client._started.inherited = True
            client._started.locks.inherited = True

        # Replace the mutex, because a thread of the parent may have held it at the fork.
        client._mutex = Lazy(new_lock)
        client.loop.reset()
        client._started = None
        client._warns_of_steps = True
        for database in client.registry.databases.values():
            database.restart_in_child()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_restart_in_child)
