"""The settings of PostgreSQL that a session changes with SET LOCAL or set_config(), and that must end with it."""

from __future__ import annotations

import re
import threading
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

_CANDIDATE = re.compile(r"\bset(?:_config|\s+local)\b|(?:^|;|\*/)\s*set\b", re.I)
_TOKEN = re.compile(
    r"""--[^\n]*|/\*.*?\*/|(\$[a-z_]*\$).*?\1|'(?:[^']|'')*'|%%|%s|%\(\w+\)s|\$\d+|::\w+|(?:[\w.]|"[^"]*")+|\S""", re.S
)
_NAME = re.compile(r"(?!transaction(?:_(?!timeout)\w+)?$|seed$)[\w.]+")  # the excluded ones cannot be set back
_KEYWORDS = {
    "time": "timezone",
    "schema": "search_path",
    "names": "client_encoding",
    "session": "session_authorization",
    "xml": "xmloption",
}


def changed_settings(sql: str, parameters: Any) -> dict[str, bool]:
    """Returns whether the SQL's last change of each setting is local. Omits a name that the server computes."""
    if not _CANDIDATE.search(sql):
        return {}

    tokens = [";", *_tokens(sql, parameters), ";"]
    is_local = {}
    for index, token in enumerate(tokens):
        if token == "set" and tokens[index - 1] == ";":
            scope = tokens[index + 1]
            name = tokens[index + 2] if scope in ("local", "session") else scope
            is_local[_KEYWORDS.get(name, name)] = scope == "local"
        elif token.removeprefix("pg_catalog.") == "set_config":
            match list(_arguments(tokens[index + 2 :])):
                case [[name], _, [flag]] if name.startswith("'"):
                    is_local[name.strip("'")] = flag in ("true", "'true'", "'t'", "'on'")
    return {name: value for name, value in is_local.items() if _NAME.fullmatch(name)}


def _tokens(sql: str, parameters: Any) -> Iterator[str]:
    """Yields the tokens in lowercase, without comments and casts. A parameter becomes a literal."""
    named = parameters if isinstance(parameters, Mapping) else {}
    positional = parameters if isinstance(parameters, list | tuple) else ()
    values = {f"%({name})s": value for name, value in named.items()}
    values |= {f"${number}": value for number, value in enumerate(positional, 1)}
    remaining = iter(positional)

    for match in _TOKEN.finditer(sql):
        token = match[0]
        if token == "%s" or token in values:
            value = values[token] if token in values else next(remaining, "")
            yield f"'{value}'".lower()
        elif not token.startswith(("--", "/*", "::")):
            yield token.lower().replace('"', "")


def _arguments(tokens: list[str]) -> Iterator[list[str]]:
    """Splits the tokens after the opening parenthesis of a call."""
    start = depth = 0
    for index, token in enumerate(tokens):
        if depth == 0 and token in (",", ")"):
            yield tokens[start:index]
            start = index + 1

        depth += (token in ("(", "[")) - (token in (")", "]"))
        if depth < 0:
            return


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
