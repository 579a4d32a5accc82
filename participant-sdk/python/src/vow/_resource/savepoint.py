"""The savepoints on which the sessions of the application commit and roll back.

An application opens several sessions, each of which expects a database transaction of its own. In a distributed
transaction they share one connection, so a session's rollback is a return to a savepoint. That return reverts every
later statement, whichever session has sent it. Suppose that a handler takes `pg_advisory_xact_lock`, and calls a helper
whose own session rolls back. With one savepoint before both, the handler would lose its lock without an error.

The text of a statement cannot show what is safe to revert, because a SELECT can call a function that locks or writes.
So whenever another session takes over the connection, a savepoint is set before its statement, and that session becomes
the *holder*. A rollback returns to one of two savepoints, and never across an earlier statement of a session that is
still open or has committed:

    vow_app         precedes all statements since the last commit; for the only session that is left
    vow_app_holder  precedes the holder's statements, if they follow those of another session

A holder that has written or failed is the *owner*. It must be able to return, so no session can take over from it: the
reads of the others run inside its savepoint, and their writes and advisory locks are rejected.
docs/internals/participant-sql.md has the rules.
"""

from __future__ import annotations

import threading

from .._errors import fail

_FIRST = "vow_app"
_HOLDER = "vow_app_holder"
_COMMITTED = object()  # stands for the sessions that have committed while another one was the holder


class Savepoint:
    """The state of the savepoints. Thread-safe.

    It performs no I/O. A commit or rollback takes effect through the statements that precede the next use of the
    connection, so a finalizer or a cancelled task can end a session.
    """

    def __init__(self, resource: str, move: str) -> None:
        self._resource = resource
        self._move = move
        self._mutex = threading.RLock()  # reentrant, because the garbage collector may close a session
        self._existing: set[str] = set()  # the savepoints on the server
        self._is_current = False  # nothing has been committed since vow_app was set
        self._users: set[object] = set()  # the sessions that have run a statement since then, and not rolled back
        self._holder: object = None
        self._holder_start = _FIRST  # the savepoint that precedes the holder's statements
        self._is_owned = False
        self._owner_restores: list[str] = []  # the restores of settings that have run inside the owner's savepoint
        self._pending_return: list[str] = []
        self._publishers: set[object] = set()  # the sessions that have written nothing but messages, even if closed

    def admit(self, session: object, writes: bool, autocommit: bool, restores: list[str]) -> list[str]:
        """Returns the statements that must precede one of the session. They include the restores of settings."""
        with self._mutex:
            if writes:
                self.reject_other_owner(session)
            statements = self._take_return() + restores

            # A later return to a savepoint must revert neither a restore nor a statement in autocommit mode.
            if self._is_owned:
                self._owner_restores += restores
            elif autocommit or restores:
                self._keep()
            if autocommit:
                return statements

            self._users.add(session)
            if not self._is_owned and self._holder is not session:
                statements += self._take_over(session)
            if writes:
                self._is_owned = True
                self._publishers.discard(session)
            return statements

    def reject_other_owner(self, session: object) -> None:
        """Fails if the rollback of another session could revert the next statement of this one."""
        with self._mutex:
            if self._is_owned and self._holder is not session:
                raise fail("second_session", self._resource)

    def _take_over(self, session: object) -> list[str]:
        """Makes the session the holder, and returns the statement that sets its savepoint, if it needs one."""
        self._holder = session
        self._holder_start = _FIRST if self._users == {session} else _HOLDER

        if self._holder_start == _HOLDER:
            return [self._set(_HOLDER)]
        if self._is_current:
            return []

        self._is_current = True
        self._existing.discard(_HOLDER)  # releasing a savepoint releases the later ones too
        return [self._set(_FIRST)]

    def _set(self, name: str) -> str:
        statement = self._move.format(name) if name in self._existing else f"savepoint {name}"
        self._existing.add(name)
        return statement

    def is_owned_by(self, session: object) -> bool:
        return self._is_owned and self._holder is session

    def has_own_writes(self, session: object) -> bool:
        """Returns true if the session has uncommitted writes other than those of publish() and once()."""
        return self.is_owned_by(session) and session not in self._publishers

    def expect_end(self, session: object) -> None:
        """Makes settle() fail if the session is closed without a commit, a rollback or a further write."""
        self._publishers.add(session)

    def record_failure(self, session: object) -> None:
        """Lets the session return to its savepoint, which PostgreSQL needs after any failed statement."""
        with self._mutex:
            if self._holder is session:
                self._is_owned = True

    def commit(self, session: object) -> None:
        with self._mutex:
            if self.is_owned_by(session):
                self._publishers.discard(session)
            if session not in self._users:
                return

            if self._holder in (None, session):
                self._keep()
            else:
                # The holder may still roll back, but only its own statements.
                self._users.remove(session)
                self._users.add(_COMMITTED)

    def roll_back(self, session: object) -> None:
        self._publishers.discard(session)
        self.close(session)

    def close(self, session: object) -> None:
        """Reverts the session's statements, except those that precede a statement of another session."""
        with self._mutex:
            if self._users == {session}:
                self._return_to(_FIRST)
            elif self._holder is session:
                self._return_to(self._holder_start)
            self._users.discard(session)

    def settle(self) -> list[str]:
        """Returns the statements that must precede one of the SDK, which no session may revert."""
        with self._mutex:
            if self._is_owned:
                raise fail("uncommitted_writes", self._resource)
            if self._publishers:
                remedy = "call publish() and once() before the commit of their session; closing it has reverted them"
                raise fail("uncommitted_writes", self._resource, remedy=remedy)
            self._keep()
            return self._take_return()

    def _return_to(self, name: str) -> None:
        self._pending_return = [f"rollback to savepoint {name}"]
        if name == _FIRST:
            self._existing.discard(_HOLDER)  # a return removes the later savepoints
            self._users.clear()
        else:
            # The return brings back a setting that an ended session had changed before this savepoint.
            self._pending_return += self._owner_restores
        self._drop_holder()

    def _keep(self) -> None:
        """Puts all statements so far beyond the reach of any rollback."""
        self._is_current = False
        self._users.clear()
        self._drop_holder()

    def _drop_holder(self) -> None:
        self._holder = None
        self._is_owned = False
        self._owner_restores = []

    def _take_return(self) -> list[str]:
        statements, self._pending_return = self._pending_return, []
        return statements
