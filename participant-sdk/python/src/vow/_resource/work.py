"""A database transaction on a pooled connection, from its begin until it is prepared, committed or rolled back."""

from __future__ import annotations

import contextlib
import math
import time
from collections.abc import Callable, Iterator, Sequence
from contextvars import ContextVar
from typing import Any, Literal, NoReturn, Protocol, TypeVar, cast

from .._ambient import ambient_variable
from .._callbacks import Callback
from .._catalog import Code
from .._drivers.link import REQUEST_TIMEOUT, C, Guard, Handle, Link
from .._drivers.sql import scan
from .._errors import Error, Failures, fail, misuse, transaction_finished
from .._names import Preparation
from .._threads import backoff, log
from .markers import Markers
from .pools import BorrowedPool, Pool
from .reads import Reads
from .savepoint import Savepoint
from .settings import LocalSettings, changed_settings

T = TypeVar("T")
Overlap = Literal["read", "written"]
_DEADLINE_GRACE = 0.5  # lets a prepare that began just before the deadline finish


class Enclosing(Protocol):
    """The transaction of an xa branch or a try, which learns of its failures and runs its callbacks."""

    name: str
    failures: Failures

    def fail(self, error: BaseException) -> None: ...

    def record_transient(self, error: Error) -> None: ...

    def after_commit(self, callback: Callable[[], object]) -> None: ...


def begin_failure(resource: str, error: BaseException) -> Exception:
    """Returns the error of the commit after a failed begin. A cancellation that was caught must not be raised again."""
    return error if isinstance(error, Exception) else fail("transient", resource, "the begin was cancelled")


def _text_of(sql: Any, connection: object) -> str:
    """Returns the text of a statement in any form that a driver accepts, or nothing if the form is unknown."""
    if hasattr(sql, "as_string"):  # composed with the module sql of psycopg or psycopg2
        sql = sql.as_string(connection)
    if isinstance(sql, bytes | bytearray):
        return sql.decode(errors="replace")
    return sql if isinstance(sql, str) else ""


class Work(Guard[C]):
    """The base class of an xa branch and a local transaction."""

    handle: C  # the application's view of a connection that the SDK owns
    is_try = False
    max_pool_wait = math.inf

    def __init__(self, pool: Pool[C] | BorrowedPool[C], branch: str, enclosing: Enclosing | None) -> None:
        super().__init__(pool.pools.connector.suspend)
        self.connector = pool.pools.connector
        self.pool = pool
        self.branch = branch
        self.enclosing = enclosing
        self.failures = Failures()
        self.fences: set[tuple[str, int]] = set()  # the names and tokens; only of a local transaction
        self.callbacks: list[Callback] = []  # only without an enclosing transaction
        self.savepoint = self._new_savepoint()
        self.settings = LocalSettings()
        self.reads = Reads()
        self.sql = scan("", self.connector.link_type.DIALECT)  # of the application's latest statement
        self.deadline = math.inf
        self.message_xid: str | None = None  # the transaction whose other branches precede the delivery of a message
        self.has_written = False  # by a statement of the SDK
        self.closed = False
        self.on_first_write: Callable[[], None] | None = None  # precedes the first statement that is not a read

        self._has_link = False
        self._is_interrupted = False
        self._transient: Error | None = None
        self._retry_cause: Error | None = None  # a transient error that has prevented the commit
        self._on_rollback: dict[str, Callable[[], None]] = {}  # for each of the application's savepoints

    def _new_savepoint(self) -> Savepoint:
        return Savepoint(self.connector.name, self.connector.link_type.MOVE_SAVEPOINT)

    def open(self) -> None:
        """Takes a connection and begins the transaction, unless that has happened."""
        if self._has_link:
            return

        with self._mutex:
            self._check_usable()
            if not self._has_link:
                self._connect()

    def _connect(self) -> None:
        try:
            self.link, _ = self.pool.acquire(self._check_and_begin, max_wait=self.max_pool_wait)
        except BaseException as error:
            # Prevent the commit, which would otherwise connect again and prepare a branch without the work.
            self.fail(begin_failure(self.connector.name, error))
            raise

        if not self.connector.is_borrowed:
            self.handle = cast(C, self.link.HANDLE(self, self.link.connection))
        self._has_link = True

    def _check_and_begin(self, link: Link[C]) -> None:
        """Begins the transaction. A new connection is checked first, because it may lead to another server."""
        check = self.pool.pools.check_connection
        if check and not link.facts.get("is_checked"):
            link.facts["is_checked"] = check(link)
            link.set_timeout(REQUEST_TIMEOUT)
        self._begin(link)

    def _begin(self, link: Link[C]) -> None:
        raise NotImplementedError

    def after_commit(self, callback: Callable[[], object]) -> None:
        if self.enclosing:  # the work of a branch or a try is final only when its transaction commits
            self.enclosing.after_commit(callback)
        elif self.closed:
            raise transaction_finished("after_commit()")
        else:
            self.callbacks.append(Callback(callback))
            self.failures.effects += 1

    def watch_rollback(self) -> Callable[[], None]:
        return (self.enclosing or self).failures.watch_rollback()

    def fail(self, error: BaseException) -> None:
        """Prevents the commit."""
        self.failures.add(error)
        if self.enclosing and isinstance(error, Error):
            self.enclosing.fail(error)

    def reject(self, error: Error) -> NoReturn:
        """Raises the error, and prevents the commit even if the application catches it."""
        self.fail(error)
        raise error

    def guarded(self, statement: Callable[..., T], *arguments: object, **options: object) -> T:
        """Executes a statement of the application, unless its handle is revoked."""
        with self._mutex:
            self._check_usable()
            self._check_deadline()

            self.link.busy_since = time.monotonic()
            self._watch_statement()
            try:
                return statement(*arguments, **options)
            except Exception as error:
                self._examine(error)
                raise
            except BaseException:
                # A cancellation leaves the state of the statement and of the connection unknown.
                self._is_interrupted = True
                remedy = "to continue after a slow statement, limit it with a timeout of the database instead"
                self.fail(fail("transient", self.connector.name, "a statement was cancelled", remedy=remedy))
                raise
            finally:
                self.link.busy_since = math.inf

    def inspect_sql(self, sql: object) -> None:
        with self._mutex:
            self._check_usable()
            self._admit_statement()
            self.sql = scan(_text_of(sql, self.link.connection), self.link.DIALECT)
            self.reads.add(self.sql)

            if self.sql.session_lock:
                self.reject(fail("session_lock", self.sql.session_lock, self.connector.name))
            if self.sql.controls_transaction:
                message = f"cannot run {self.sql.text[:40]!r} in a transaction of Vow"
                remedy = "remove BEGIN, COMMIT and ROLLBACK from the SQL; end a library's session with its methods"
                self.reject(misuse(message, remedy))

            if self.on_first_write and not self.reads.are_all:
                notify, self.on_first_write = self.on_first_write, None
                notify()

            for name, is_rollback in self.sql.savepoints:
                if not is_rollback:
                    self._on_rollback[name] = self.watch_rollback()
                elif name in self._on_rollback:
                    self._on_rollback[name]()

    def keep_settings(self, session: object, parameters: object, execute: Callable[[], T]) -> T:
        """Executes the inspected statement, and records the previous values of the settings that it changes locally."""
        is_local = changed_settings(self.sql, parameters) if self.link.HAS_LOCAL_SETTINGS else {}
        if not is_local:
            return execute()

        local_names = [name for name in is_local if is_local[name]]
        previous = self.link.read_settings(local_names) if local_names else {}
        result = execute()

        self.settings.record(session, previous)  # only now, because a name may be invalid
        self.settings.keep(is_local.keys() - local_names)
        return result

    def _admit_statement(self) -> None:
        """Runs before the SQL of each statement is inspected, and may use the connection."""

    def _watch_statement(self) -> None:
        """Runs before each statement of the application."""

    def _examine(self, error: Exception) -> None:
        """Records a transient error, which the application may hide, or raises a more specific one."""
        if self.link.timed_out:
            self._check_deadline()

        transient = self.connector.as_transient((self.enclosing or self.connector).name, error)
        if not transient:
            # After a deadlock, the server rejects statements with errors that would not be retried.
            if self._retry_cause and isinstance(self.connector.unwrap(error), self.link.DRIVER_ERROR):
                raise self._retry_cause
            return

        self._transient = self._transient or transient
        if self.enclosing:
            self.enclosing.record_transient(transient)

        if self.link.must_retry(self.connector.unwrap(error), self.sql):
            self._retry_cause = transient
            self.fail(transient)

    def _check_usable(self) -> None:
        if self.is_revoked or self._is_interrupted:
            if self.failures.first and not self.closed:
                raise self.failures.first
            raise transaction_finished("a connection")

    def _check_deadline(self) -> None:
        if time.monotonic() >= self.deadline:
            raise fail("deadline_passed", self.connector.name, "continue")

    def send_savepoints(self, statements: Sequence[str]) -> None:
        """Executes statements on the SDK's savepoints. A failure prevents the commit, because work may be missing."""
        if statements:
            with self._on_savepoints():
                for statement in statements:
                    self.link.send(statement)

    @contextlib.contextmanager
    def _on_savepoints(self) -> Iterator[None]:
        try:
            yield
        except self.link.DRIVER_ERROR as error:
            # Report an earlier transient error, such as a MySQL deadlock, which removes all savepoints.
            failure = self._transient or self.connector.as_transient(self.connector.name, error)
            failure = failure or fail("savepoint_failed", self.connector.name, error)
            self.fail(failure)
            raise failure from error

    def explain_aborted(self, error: Exception) -> None:
        """Raises an error with a remedy if the statement was rejected only because an earlier one has failed."""
        if self.link.is_aborted(self.connector.unwrap(error)):
            raise self._transient or fail("savepoint_failed", self.connector.name, error) from error

    def settle(self) -> None:
        """Applies the last commit or rollback of a session. Raises an error if one has uncommitted writes."""
        self.send_savepoints(self.savepoint.settle())

    def revoke(self) -> None:
        """Waits for the application's running statement, and rejects later ones, such as those of a stray thread."""
        with self._mutex:
            self.is_revoked = True

    def _end_statements(self) -> None:
        """Revokes the handle, and raises an error if the application's work must not commit."""
        self.revoke()
        self.failures.check()
        self.settle()

    def roll_back(self, preparation: Preparation | None, cause: BaseException) -> None:
        """Gives up the connection. It is reused only after a successful rollback; otherwise closing it rolls back."""
        is_read_only = self.connector.classify(cause.__cause__ or cause) == "read_only"
        clean = False

        try:
            self.revoke()
            is_intact = self._has_link and not self._is_interrupted and not self.pool.pools.inherited
            if is_intact and isinstance(cause, Exception) and not is_read_only:
                self.link.set_timeout(REQUEST_TIMEOUT)
                with contextlib.suppress(Exception):
                    self.link.roll_back(preparation)
                    clean = True
        finally:
            self.close(reuse=clean)

    def close(self, reuse: bool) -> None:
        """Returns the connection to the pool, or closes it, which rolls back unprepared work."""
        if not self.closed:
            self.closed = self.is_revoked = True
            if self._has_link:
                self.link.on_slow = None
                self.pool.release(self.link, reuse)


LOCAL: ContextVar[tuple[Work[Any], ...]] = ambient_variable("vow.local_transactions", ())  # the innermost is last


class LocalWork(Work[C]):
    """A local transaction: local(), a TCC callback or a saga step."""

    def __init__(self, pool: Pool[C] | BorrowedPool[C], branch: str, enclosing: Enclosing | None) -> None:
        super().__init__(pool, branch, enclosing)
        self.is_try = enclosing is not None
        self._may_have_committed = False

    def _begin(self, link: Link[C]) -> None:
        link.begin_local(self.branch)

    def inspect_sql(self, sql: object) -> None:
        super().inspect_sql(sql)
        self._may_have_committed |= self.link.commits_implicitly(self.sql)

    def roll_back(self, preparation: Preparation | None, cause: BaseException) -> None:
        """Also raises VOW-5217 if a statement has committed a part of the work, which `cause` would hide."""
        try:
            if self._may_have_committed and not (self.is_revoked or self._is_interrupted or self.pool.pools.inherited):
                self.revoke()
                self.link.set_timeout(REQUEST_TIMEOUT)
                self.link.check_local(self.branch)
        except Error as error:
            if error.code == Code.TRANSACTION_ENDED_BY_APPLICATION:
                raise error from cause
        finally:
            super().roll_back(preparation, cause)

    def query(self, sql: str, *parameters: object) -> Sequence[Sequence[Any]]:
        return self._translated(self.link.query, sql, parameters)

    def write(self, sql: str, *parameters: object) -> bool:
        changed = self._translated(self.link.write, sql, parameters)
        self.has_written |= changed
        return changed

    def _translated(self, method: Callable[..., T], sql: str, parameters: tuple[object, ...]) -> T:
        self.link.set_timeout(REQUEST_TIMEOUT + self.link.options.lock_timeout)
        try:
            return method(sql, *parameters)
        except self.link.DRIVER_ERROR as error:
            raise self.link.translate(error, "accessing vow_branch", self.branch) from error

    def call(self, callback: Callable[..., T], *arguments: object) -> T:
        """Runs the application's callback. One of an adapter gets no connection, because it uses its library."""
        self.link.set_timeout(math.inf)  # the monitor ends a callback that waits for a failed server
        result = callback(*arguments) if self.connector.is_borrowed else callback(self.handle, *arguments)
        self.check()
        return result

    def check(self) -> None:
        if not self.is_revoked:
            self._end_statements()
            self.link.check_local(self.branch)

    def commit(self) -> None:
        """Commits the local transaction, and gives up the connection."""
        if self.pool.pools.inherited:
            raise fail("used_after_fork")
        self.check()

        with self.pool.pools.throttle.admit(self.link, self.has_written):
            self.link.set_timeout(REQUEST_TIMEOUT)
            self.link.commit_local(self.branch)
        self.close(reuse=True)


class BranchWork(Work[C]):
    """An xa branch. It takes its connection on first use, so that its creation never waits."""

    enclosing: Enclosing

    def __init__(
        self,
        pool: Pool[C] | BorrowedPool[C],
        markers: Markers,
        preparation: Preparation,
        enclosing: Enclosing,
        deadline: float,
        max_pool_wait: float = math.inf,
    ) -> None:
        super().__init__(pool, preparation.branch, enclosing)
        self.max_pool_wait = max_pool_wait
        self.deadline = deadline
        self.message_xid = preparation.xid
        self._markers = markers
        self._preparation = preparation
        self._needs_call_savepoint = False
        self._has_call_savepoint = False
        self._waits_for_itself = False
        self._overlap: Overlap | None = None

    @property
    def looks_written(self) -> bool:
        """True if the branch has run anything but a read. Does not block."""
        return self.has_written or not self.reads.are_all

    def outlives_request(self, server_loop: object) -> bool:
        """Returns true if the connection stays usable after the response. Any other event loop may end with that."""
        return not self.connector.is_bound_to_thread and self.link.loop in (None, server_loop)

    def overlap(self, has_other_written: bool) -> None:
        """Records that a callback has used the database in another branch, while this one looked unwritten."""
        if self._overlap != "written":
            self._overlap = "written" if has_other_written else "read"

    def _admit_statement(self) -> None:
        if self._overlap == "written":
            self.reject(fail("unshared_use", self.connector.name))
        self._check_overlap()

    def _check_overlap(self) -> None:
        """Fails if a callback has missed an effect of this branch's reads. A later write would hide the answer."""
        if self._overlap and not self._has_only_read():
            self.reject(fail("unshared_use", self.connector.name))
        if self._overlap == "read":
            self._overlap = None

    def _has_only_read(self) -> bool:
        if self.looks_written:
            return False

        # After a failure of the query, the prepare reports the cause.
        try:
            return not self.reads.mention_any(self.link.list_hidden_effects(self._preparation))
        except self.link.DRIVER_ERROR:
            return False

    def end_as_read(self) -> bool:
        """Ends the application's statements, and returns true if they have left neither a write nor a lock."""
        self._end_statements()
        return self._has_only_read()

    def _end_statements(self) -> None:
        super()._end_statements()
        self._check_overlap()

    def open(self) -> None:
        super().open()
        if self._overlap:  # a fence or a message may follow, whose SQL is not inspected
            with self._mutex:
                self._check_usable()
                self._admit_statement()
        if self._needs_call_savepoint:
            self.guarded(self._set_call_savepoint)

    def _begin(self, link: Link[C]) -> None:
        time_left = self.deadline - time.monotonic()
        if time_left <= 0:
            raise fail("deadline_passed", self.connector.name, "begin")

        # The deadline also releases the locks of a transaction that hangs between its statements.
        link.set_timeout(time_left + _DEADLINE_GRACE)
        link.begin(self._preparation, time_left)

    def begin_call(self, enclosing: Enclosing) -> None:
        """Admits the statements of a request on a shared branch. Does not block."""
        self.enclosing = enclosing
        self.savepoint = self._new_savepoint()
        self._transient = None
        self._needs_call_savepoint = True
        if self._has_link and not self.connector.is_borrowed:
            self._replace_handle()
        self.is_revoked = self.closed

    def _replace_handle(self) -> None:
        """Keeps the handle of an earlier request revoked, because a stray thread may still have it."""
        ended = Work(self.pool, self.branch, enclosing=None)
        ended.close(reuse=False)
        cast(Handle, self.handle)._guard = ended
        self.handle = cast(C, self.link.HANDLE(self, self.link.connection))

    def _set_call_savepoint(self) -> None:
        if self._needs_call_savepoint:
            self.send_savepoints([*self.settings.take_restores(), "savepoint vow_call"])
            self._needs_call_savepoint = False
            self._has_call_savepoint = True

    def end_call(self, keep: bool) -> None:
        """Keeps or reverts the work of a request. Raises an error if the whole branch must be rolled back."""
        if keep:
            self._end_statements()
        else:
            self.revoke()
            if self._is_interrupted and self.failures.first:
                raise self.failures.first
            self.failures.first = None

        self.reads.add_write()  # it continues an earlier call from now on
        self.savepoint = self._new_savepoint()
        self._needs_call_savepoint = False
        self._overlap = None
        if not self._has_call_savepoint:
            return

        self._has_call_savepoint = False
        if keep:
            with self._on_savepoints():
                self.link.keep_call(self._preparation)
        else:
            self.send_savepoints(["rollback to savepoint vow_call", "release savepoint vow_call"])

    def prepare(self) -> None:
        """Prepares the branch, and gives up the connection. After a failure, the branch is left to recovery."""
        try:
            self._end_statements()
            if not self._has_link:
                self._connect()
        except BaseException as error:
            self.roll_back(self._preparation, error)
            raise

        prepared = False
        try:
            self._check_deadline()  # slow work must not count as a failure of the database
            with self.pool.pools.throttle.admit(self.link):
                self._check_deadline()
                self._markers.prepare(self.link, self._preparation)
            prepared = True
        finally:
            self.close(reuse=prepared)

    def _watch_statement(self) -> None:
        self._waits_for_itself = False
        self.link.on_slow = self._detect_self_deadlock

    def _detect_self_deadlock(self) -> None:
        """Looks for a lock of an earlier call of the transaction, for as long as the statement runs."""
        link = self.link
        started = link.busy_since

        def query(control: Link[C]) -> bool:
            return link.waits_for_own_branch(control, self._preparation)

        for delay in backoff(0.4, 10):
            if link.busy_since != started or started == math.inf:
                return
            try:
                if self.pool.pools.control.run("examining a lock wait", query):
                    self._waits_for_itself = link.busy_since == started
                    return
            except Error as error:
                log.debug("cannot examine a lock wait in %s: %s", self.connector.name, error)
                return
            time.sleep(delay)

    def _examine(self, error: Exception) -> None:
        # Every retry would wait for the same lock.
        if self._waits_for_itself and self.connector.classify(error) == "lock_timeout":
            failure = fail("self_deadlock", self.connector.name)
            self.fail(failure)
            raise failure from error
        super()._examine(error)
