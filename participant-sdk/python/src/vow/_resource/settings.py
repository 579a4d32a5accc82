"""The settings of PostgreSQL that a session changes with SET LOCAL or set_config(), and that must end with it."""

from __future__ import annotations

import re
import threading
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from .._drivers.sql import Sql, Statement, unquoted

_NAME = re.compile(r"(?!transaction(?:_(?!timeout)\w+)?$|seed$)[\w.]+")  # the excluded ones cannot be set back
_KEYWORDS = {
    "time": "timezone",
    "schema": "search_path",
    "names": "client_encoding",
    "session": "session_authorization",
    "xml": "xmloption",
}


def changed_settings(sql: Sql, parameters: Any) -> dict[str, bool]:
    """Returns whether the SQL's last change of each setting is local. Omits a name that the server computes."""
    if "set_config" not in sql.functions and not any(statement[0] == "set" for statement in sql.statements):
        return {}

    is_local = {}
    for statement in _with_parameters(sql, parameters):
        match statement:
            case ["set", "local", name, *_]:
                is_local[_KEYWORDS.get(name, unquoted(name))] = True
            case ["set", "session", name, *_] | ["set", name, *_]:
                is_local[_KEYWORDS.get(name, unquoted(name))] = False

        for name, flag in _set_config_calls(statement):
            is_local[name.strip("'")] = flag in ("true", "'true'", "'t'", "'on'")
    return {name: value for name, value in is_local.items() if _NAME.fullmatch(name)}


def _with_parameters(sql: Sql, parameters: Any) -> Iterator[Statement]:
    """Yields the statements in lowercase and without casts. A parameter becomes a literal."""
    named = parameters if isinstance(parameters, Mapping) else {}
    positional = parameters if isinstance(parameters, list | tuple) else ()
    values = {f"%({name})s": value for name, value in named.items()}
    values |= {f"${number}": value for number, value in enumerate(positional, 1)}
    remaining = iter(positional)

    def bind(token: str) -> str:
        if token == "%s":
            return f"'{next(remaining, '')}'"
        return f"'{values[token]}'" if token in values else token

    for statement in sql.statements:
        yield [bind(token).lower() for token in statement if not token.startswith("::")]


def _set_config_calls(statement: Statement) -> Iterator[tuple[str, str]]:
    """Yields the first and the last argument of each call in which those are a literal and a single token."""
    open_lists: list[list[int]] = []  # the positions of each open bracket, and of its commas
    for position, token in enumerate(statement):
        if token in ("(", "["):
            open_lists.append([position])
        elif token == "," and open_lists:
            open_lists[-1].append(position)
        elif token in (")", "]") and open_lists:
            match open_lists.pop():
                case [start, first_comma, last_comma] if unquoted(statement[start - 1]) == "set_config":
                    name, flag = statement[start + 1], statement[last_comma + 1]
                    if name.startswith("'") and first_comma == start + 2 and position == last_comma + 2:
                        yield name, flag


@dataclass
class _Change:
    session: object
    name: str
    previous: str  # a literal


class LocalSettings:
    """The changes of the open sessions, and the statements that revert those of the others. Thread-safe, no I/O."""

    def __init__(self) -> None:
        self._mutex = threading.RLock()  # reentrant, because the garbage collector may close a session
        self._changes: list[_Change] = []
        self._restores: list[str] = []

    def record(self, session: object, previous: Mapping[str, str]) -> None:
        with self._mutex:
            self._changes += [_Change(session, name, value) for name, value in previous.items()]

    def keep(self, names: Collection[str]) -> None:
        """Forgets the local changes of these settings, which a plain SET has superseded."""
        with self._mutex:
            self._changes = [change for change in self._changes if change.name not in names]

    def end(self, session: object) -> None:
        """Reverts the session's changes in reverse order, because a later role may lack the right to an earlier one."""
        with self._mutex:
            newer: dict[str, _Change] = {}
            for change in reversed(self._changes):
                if change.session is not session:
                    newer[change.name] = change
                elif change.name in newer:  # an open session relies on its own value, and reverts both at its end
                    newer[change.name].previous = change.previous
                else:
                    self._restores.append(f"select pg_catalog.set_config('{change.name}', {change.previous}, true)")
            self._changes = [change for change in self._changes if change.session is not session]

    def take_restores(self) -> list[str]:
        """Returns the statements that must precede the application's next one.

        The prepare does not need them, and its deferred triggers may rely on the settings of the last session.
        """
        with self._mutex:
            restores, self._restores = self._restores, []
            return ["; ".join(restores)] if restores else []
