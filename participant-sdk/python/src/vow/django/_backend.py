"""The part of the database backends that PostgreSQL and MySQL share.

A transaction takes the connection out of the wrapper of the thread that first needs it, and puts it back at its end.
Meanwhile, each wrapper that works in the transaction has a session on that connection. Django therefore cannot close
it at the end of a request, and a shared branch can keep it while the thread serves other requests.
"""

from __future__ import annotations

import functools
import threading
import time
from collections.abc import Callable
from typing import Any

from django.db import router, transaction
from django.db.backends.base.base import BaseDatabaseWrapper
from django.db.backends.base.creation import BaseDatabaseCreation
from django.utils.asyncio import async_unsafe

from .._ambient import without_transaction
from .._callbacks import thread_states
from .._errors import misuse
from ..adapter import Loan, Session, defer_late_work, in_transaction, reject
from ._databases import close_database, database
from ._replicas import db_for_read
from ._tenants import capture_tenants, forget_search_path

_ATOMIC_REMEDY = "end the atomic block first; with ATOMIC_REQUESTS, mark the view with @transaction.non_atomic_requests"
_ASYNC_MESSAGE = "You cannot call this from an async context - await apublish() or aonce()."
_ADDRESS_SETTINGS = ("NAME", "HOST", "PORT")

# The address in the settings at the time when each connection was lent, by the connection's id().
_lent_addresses: dict[int, list[object]] = {}


class Creation(BaseDatabaseCreation):  # type: ignore[misc]
    """The management of test databases, which PostgreSQL neither drops nor copies while they have connections."""

    def destroy_test_db(self, *arguments: Any, **options: Any) -> Any:
        close_database(self.connection.alias)
        return super().destroy_test_db(*arguments, **options)

    def create_test_db(self, *arguments: Any, **options: Any) -> Any:
        close_database(self.connection.alias)
        return super().create_test_db(*arguments, **options)

    def clone_test_db(self, *arguments: Any, **options: Any) -> Any:
        close_database(self.connection.alias)
        return super().clone_test_db(*arguments, **options)


class Wrapper(BaseDatabaseWrapper):  # type: ignore[misc]
    vow_driver: str

    def __init__(self, *arguments: Any, **options: Any) -> None:
        self._session: Session | None = None
        self._loan_mutex = threading.Lock()  # orders the return of a connection, which any thread may perform
        self._lent: Any = None  # the connection that the wrapper wants back
        self._notes: dict[str, Any] = {}
        super().__init__(*arguments, **options)
        self.execute_wrappers.append(self._reject_earlier_cursor)

    @property
    def connection(self) -> Any:
        """The wrapper's own connection, or in a transaction its session, whose commit() cannot end the branch."""
        session = self._session
        return session if session and session.is_current else self._own

    @connection.setter
    def connection(self, value: Any) -> None:
        self._own = value

    def connect(self) -> None:
        self._notes = {}

        # Django configures a new connection through the wrapper. In a transaction, that would reach the session, and
        # leave the connection without autocommit, so that its later writes would never be committed.
        with without_transaction():
            super().connect()

    def ensure_connection(self) -> None:
        defer_late_work(f"the database '{self.alias}'")
        if in_transaction():
            self._join()
            return

        if self._session:
            self._leave()
        if self._lent:
            self._abandon_loan()
        super().ensure_connection()

    @property
    def _has_begun(self) -> bool:
        """True in an atomic block or a manual transaction."""
        is_manual = self._own is not None and not self.autocommit
        return self.in_atomic_block or is_manual or not self.settings_dict["AUTOCOMMIT"]

    def _join(self) -> Session:
        """Returns the wrapper's session of the current transaction."""
        if not (self._session and self._session.is_current):
            if self._has_begun:
                database(self.alias).reject_earlier_session()
            self._session = database(self.alias).session(autocommit=True)
            self.autocommit = True
            forget_search_path(self)  # the transaction may have another connection

        # An application can select a tenant by changing the settings and closing the connection. The transaction
        # keeps its connection, so the statements would reach the database of the earlier tenant.
        if _lent_addresses.get(id(self._session.dbapi_connection), self._address) != self._address:
            message = f"the NAME, HOST or PORT of DATABASES['{self.alias}'] has changed in a transaction"
            reject(misuse(message, "give each database an alias and a VOW_RESOURCE of its own"))
        return self._session

    @property
    def _address(self) -> list[object]:
        return [self.settings_dict[name] for name in _ADDRESS_SETTINGS]

    @async_unsafe(_ASYNC_MESSAGE)  # type: ignore[untyped-decorator]
    def message_session(self) -> Session:
        """Returns the session for publish() and once(), after the checks that precede a query."""
        self.validate_no_broken_transaction()
        return self._join()

    def _reject_earlier_cursor(
        self, execute: Callable[..., Any], sql: str, params: Any, many: bool, context: Any
    ) -> Any:
        if in_transaction() and not hasattr(context["cursor"].cursor, "session"):
            database(self.alias).reject_earlier_session()
        return execute(sql, params, many, context)

    def _leave(self) -> None:
        # The wrapper has one stack of atomic blocks, which cannot serve two connections.
        if self.in_atomic_block:
            reject(misuse("cannot query outside a transaction in one of its atomic blocks", _ATOMIC_REMEDY))
        self._session = None
        self.autocommit = True
        forget_search_path(self)  # a rollback has reverted it, or the wrapper gets another connection

    def lend(self) -> Loan:
        """Takes the connection out of the wrapper."""
        if self._has_begun:
            raise misuse("cannot begin a fence, a TCC action or local() in an earlier atomic block", _ATOMIC_REMEDY)

        self.ensure_connection()
        connection = self._lent = self._own
        self._own = None
        _lent_addresses[id(connection)] = self._address
        return Loan(connection, functools.partial(self._take_back, connection), self._notes)

    def _abandon_loan(self) -> None:
        """Has the lent connection closed at the end of its transaction."""
        with self._loan_mutex:
            self._lent = None

    def _take_back(self, connection: Any, is_reusable: bool) -> None:
        del _lent_addresses[id(connection)]

        pool = getattr(connection, "_pool", None)  # with OPTIONS["pool"]
        with self._loan_mutex:
            if self._lent is connection:
                if is_reusable and not pool:
                    self._own = connection
                    self._lent = None
                    return
                self._lent = None

        if not (pool and is_reusable):
            connection.close()
        if pool:
            pool.putconn(connection)

    def close(self) -> None:
        # Django would roll the block back by closing its connection, which here belongs to the whole transaction.
        if self.in_atomic_block and self._session and self._session.is_current:
            remedy = "close it after the block, or raise an exception to roll the block back"
            reject(misuse("cannot close the connection in an atomic block of a transaction", remedy))

        self._abandon_loan()
        with without_transaction():
            super().close()

    def close_if_unusable_or_obsolete(self) -> None:
        if self.close_at is not None and time.monotonic() >= self.close_at:
            self._abandon_loan()
        with without_transaction():
            super().close_if_unusable_or_obsolete()

    def close_if_health_check_failed(self) -> None:
        if not in_transaction():  # which replaces a dead connection itself
            super().close_if_health_check_failed()

    def create_cursor(self, name: str | None = None) -> Any:
        # Omit the name in a transaction. A server-side cursor would be declared WITH HOLD, which prevents the prepare.
        return super().create_cursor(None if self._session else name)

    def _set_autocommit(self, autocommit: bool) -> None:
        if self._session is None:
            super()._set_autocommit(autocommit)
        else:
            self._session.autocommit = autocommit

    def _commit(self) -> None:
        if self._session is None:
            if in_transaction() and self._has_begun:
                database(self.alias).reject_earlier_session()
            super()._commit()
        else:
            self._session.commit()

    def _rollback(self) -> None:
        if self._session is None:
            super()._rollback()
        else:
            self._session.rollback()

    def on_commit(self, func: Callable[[], object], robust: bool = False) -> None:
        """Defers the function until the real commit. Django still drops it if its atomic block is rolled back."""
        if in_transaction() and callable(func):  # Django rejects any other argument.
            func = functools.partial(self._join().after_commit, func)
        super().on_commit(func, robust)


def _enter_atomic(block: Any) -> Any:
    """Rejects a durable block in a transaction, as Django does in another atomic block."""
    if block.durable and in_transaction() and isinstance(transaction.get_connection(block.using), Wrapper):
        message = "cannot begin atomic(durable=True) in a transaction, whose rollback would undo the block"
        remedy = "remove durable=True, or run the block in vow.without_transaction() so that it commits alone"
        reject(misuse(message, remedy))
    return _enter_any_atomic(block)


# Django's backends have no hooks for these, so change Django itself, but only in a process that uses Vow's backends.
_enter_any_atomic = transaction.Atomic.__enter__
transaction.Atomic.__enter__ = _enter_atomic
router.db_for_read = functools.partial(db_for_read, router.db_for_read)

thread_states.append(capture_tenants)
