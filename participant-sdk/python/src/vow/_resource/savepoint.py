"""The savepoint on which the sessions of the application commit and roll back.

The sessions of one transaction share a connection. A session that has written or failed since the savepoint was set is
its owner, and only the owner can move it or return to it. docs/internals/participant-sql.md has the rules.
"""

from __future__ import annotations

import re
import threading

from .._errors import fail, misuse

_NAME = "vow_app"
_PREFIX = r"(?:\s|\(|--[^\n]*\n|/\*(?!!).*?\*/)*"  # comments, except those that MySQL executes
_READ = re.compile(_PREFIX + r"(?:select|with|show|describe)\b", re.I | re.S)
_NOT_ONLY_READ = re.compile(r"\b(?:insert|update|delete|merge|into|for\s+(?:key\s+)?share|share\s+mode)\b|;\s*\S", re.I)
_CONTROL = re.compile(
    _PREFIX + r"(?:begin(?!\s+not\b)|start\s+transaction|commit|end|abort|rollback(?!\s+(?:\w+\s+)?to\b)|xa)\b",
    re.I | re.S,
)
# After a semicolon, BEGIN and END may belong to the body of a routine.
_LATER_CONTROL = re.compile(r";\s*(?:commit|abort|rollback(?!\s+(?:\w+\s+)?to\b))\b", re.I)
_LATER_END = re.compile(r";\s*end(?:\s+(?:work|transaction))?\s*(?:;|$)", re.I)
_ROUTINE_BODY = re.compile(r"\b(?:procedure|function|trigger|event|atomic)\b", re.I)
_QUOTED = re.compile(r"""'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|(\$\w*\$).*?\1|--[^\n]*|/\*.*?\*/""", re.S)
_KEEPS_DATA = re.compile(
    _PREFIX + r"(?:select|values|table|explain|set|reset|lock|savepoint|release|rollback|declare|fetch|close)\b",
    re.I | re.S,
)
_OWN_SAVEPOINT = re.compile(
    _PREFIX + r"""(?:savepoint|(rollback)\s+(?:\w+\s+)?to(?:\s+savepoint)?)\s+["`]?(\w+)""", re.I | re.S
)
_ISOLATION = re.compile(_PREFIX + r"set\s+transaction\s+isolation\b", re.I | re.S)


def controls_transaction(sql: str) -> bool:
    """Returns true if a statement of the SQL would begin or end the transaction."""
    if _CONTROL.match(sql):
        return True

    # Look for the words first, because removing the literals of a large statement is slow.
    if ";" not in sql or not any(word in sql.lower() for word in ("commit", "abort", "rollback", "end")):
        return False

    unquoted = _QUOTED.sub(" ", sql)
    has_end = _LATER_END.search(unquoted) and not _ROUTINE_BODY.search(unquoted)
    return bool(has_end or _LATER_CONTROL.search(unquoted))


def find_own_savepoint(sql: str) -> tuple[str, bool] | None:
    """Returns the name of the savepoint that the application's SQL sets or returns to, and true if it returns."""
    match = _OWN_SAVEPOINT.match(sql)
    return (match[2].lower(), bool(match[1])) if match else None


def changes_data(statement: object) -> bool:
    """Returns true for a write that does more than take a lock, change a setting or manage a savepoint."""
    return is_write(statement) and not (isinstance(statement, str) and _KEEPS_DATA.match(statement))


def is_write(statement: object) -> bool:
    """Returns true unless the statement is known to be a read. Raises Misuse if it would set the isolation level."""
    if not isinstance(statement, str):
        return True

    if _ISOLATION.match(statement):
        raise misuse(
            "cannot change the isolation level in a transaction", "set it in the database's connection options"
        )

    return not _READ.match(statement) or bool(_NOT_ONLY_READ.search(statement))


class Savepoint:
    """The state of the savepoint. Thread-safe.

    It performs no I/O. A commit or rollback takes effect through the statements that precede the next use of the
    connection, so a finalizer or a cancelled task can end a session.
    """

    def __init__(self, resource: str, move: str) -> None:
        self._resource = resource
        self._move = move.format(_NAME)
        self._mutex = threading.RLock()  # reentrant, because the garbage collector may close a session
        self._exists = False
        self._is_current = False  # nothing has been committed since it was set
        self._must_return = False
        self._owner: object = None
        self._users: set[object] = set()  # the sessions that have run a statement since it was set
        self._publishers: set[object] = set()  # the sessions that have written nothing but messages, even if closed

    def admit(self, session: object, writes: bool, autocommit: bool, restores: list[str]) -> list[str]:
        """Returns the statements that must precede one of the session. They include the restores of settings."""
        with self._mutex:
            if writes and self._owner not in (None, session):
                raise fail("second_session", self._resource)
            statements = self._take_return() + restores

            # A later return to the savepoint must revert neither of these.
            if (autocommit or restores) and self._owner is None:
                self._keep()
            if autocommit:
                return statements

            if not self._is_current:
                statements.append(self._move if self._exists else f"savepoint {_NAME}")
                self._exists = self._is_current = True
            self._users.add(session)
            if writes:
                self._owner = session
                self._publishers.discard(session)
            return statements

    def is_owned_by(self, session: object) -> bool:
        return self._owner is session

    def has_own_writes(self, session: object) -> bool:
        """Returns true if the session has uncommitted writes other than those of publish() and once()."""
        return self._owner is session and session not in self._publishers

    def expect_end(self, session: object) -> None:
        """Makes settle() fail if the session is closed without a commit, a rollback or a further write."""
        self._publishers.add(session)

    def record_failure(self, session: object) -> None:
        """Lets the session return to the savepoint, which PostgreSQL needs after any failed statement."""
        with self._mutex:
            if self._owner is None and session in self._users:
                self._owner = session

    def commit(self, session: object) -> None:
        with self._mutex:
            if self._owner is session:
                self._publishers.discard(session)

            # A read can call a function that writes, so its commit counts too, unless there is an owner.
            if session in self._users and self._owner in (None, session):
                self._keep()
            self._users.discard(session)

    def roll_back(self, session: object) -> None:
        self._publishers.discard(session)
        self.close(session)

    def close(self, session: object) -> None:
        with self._mutex:
            # For the same reason, return after a read, unless that could revert the work of another session.
            if self._owner is session or self._users == {session}:
                self._must_return = True
                self._owner = None
                self._users.clear()
            self._users.discard(session)

    def settle(self) -> list[str]:
        """Returns the statements that must precede one of the SDK, which no session may revert."""
        with self._mutex:
            if self._owner is not None:
                raise fail("uncommitted_writes", self._resource)
            if self._publishers:
                remedy = "call publish() and once() before the commit of their session; closing it has reverted them"
                raise fail("uncommitted_writes", self._resource, remedy=remedy)
            self._keep()
            return self._take_return()

    def _keep(self) -> None:
        self._is_current = False
        self._owner = None
        self._users.clear()

    def _take_return(self) -> list[str]:
        statements = [f"rollback to savepoint {_NAME}"] if self._must_return else []
        self._must_return = False
        return statements
