r"""The scanner of the application's SQL.

Some statements must not reach a connection that is in a distributed transaction. After `UPDATE ...; COMMIT`, for
example, the update would stay although the transaction rolls back. A search for such words goes wrong in both
directions, because the databases disagree on where a literal or a comment ends: `'C:\'` is complete on PostgreSQL, and
not on MySQL. So the text is split into tokens by the rules of its dialect, and every question is answered from those.

The scanner holds the GIL, and the text may have megabytes, so it takes linear time: a pattern that has found the start
of a token cannot fail later, because an unterminated token extends to the end of the text. What the tokens do not show,
such as the body of a function, is accepted. The check before the prepare or commit still detects an ended transaction.
participant-sdk/sql_corpus.json has the answers on which the SDKs agree.
"""

from __future__ import annotations

import functools
import itertools
import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass

Statement = list[str]  # tokens, without comments; names and keywords are in lowercase, and keep their quotes

_MAX_CACHED_LENGTH = 8192
_LETTER = r"\w\x80-\U0010ffff"
_PLAIN_STRING = r"'[^']*(?:''[^']*)*'?"
_ESCAPED_STRING = r"{0}[^{0}\\]*(?:(?:\\.|{0}{0})[^{0}\\]*)*{0}?"  # with the quote as {0}
_DOLLAR_STRING = rf"(?P<tag>\$(?!\d)[{_LETTER}]*\$).*?(?:(?P=tag)|\Z)"
_BLOCK_COMMENT = r"/\*.*?(?:\*/|\Z)"
_COMMENT_DELIMITER = re.compile(r"/\*|\*/")
_PLACEHOLDER_OR_CAST = r"%%|%s|%\(\w+\)s|::\w+"

_READS = {"select", "with", "show", "describe"}
_KEEP_DATA = {
    *("select", "values", "table", "explain", "declare", "fetch", "close"),
    *("set", "reset", "lock", "savepoint", "release", "rollback"),
}


@dataclass(frozen=True, eq=False)
class Dialect:
    token: re.Pattern[str]
    session_locks: Collection[str] = ()  # the functions whose locks outlast the transaction
    transaction_locks: Collection[str] = ()  # the functions whose locks a return to a savepoint releases
    has_blocks: bool = False  # BEGIN and END can enclose statements outside a routine
    body_start: tuple[str, ...] = ()  # in a CREATE, begins a list of statements that a statement END closes


def _token_pattern(comment: str, string: str, quoted_name: str) -> re.Pattern[str]:
    part = rf"(?:[{_LETTER}$]+|{quoted_name})"
    kinds = rf"(?P<comment>{comment})|(?P<string>{string})|(?P<name>{part}(?:\.{part})*)"
    return re.compile(rf"\s*(?:{kinds}|(?P<other>{_PLACEHOLDER_OR_CAST}|\S))", re.ASCII | re.DOTALL)


POSTGRES = Dialect(
    _token_pattern(
        comment=r"--[^\r\n]*|(?P<nesting>/\*)",
        string="|".join([_PLAIN_STRING, "[Ee]" + _ESCAPED_STRING.format("'"), _DOLLAR_STRING]),
        quoted_name=r'"[^"]*"?',
    ),
    session_locks=(
        "pg_advisory_lock",
        "pg_advisory_lock_shared",
        "pg_try_advisory_lock",
        "pg_try_advisory_lock_shared",
    ),
    transaction_locks=(
        "pg_advisory_xact_lock",
        "pg_advisory_xact_lock_shared",
        "pg_try_advisory_xact_lock",
        "pg_try_advisory_xact_lock_shared",
    ),
    body_start=("begin", "atomic"),
)
MYSQL = Dialect(
    _token_pattern(
        # The server executes the text between /*! and */, so only those delimiters count as comments.
        comment=rf"(?:#|--(?![^\0- ]))[^\n]*|/\*M?!\d*|\*/(?!\*)|{_BLOCK_COMMENT}",
        string="|".join(_ESCAPED_STRING.format(quote) for quote in "'\""),
        quoted_name=r"`[^`]*`?",
    ),
    session_locks=("get_lock",),
    has_blocks=True,
)
SQLITE = Dialect(
    _token_pattern(
        comment=rf"--[^\n]*|{_BLOCK_COMMENT}",
        string=_PLAIN_STRING,
        quoted_name=r'"[^"]*"?|`[^`]*`?|\[[^]]*]?',
    ),
    body_start=("begin",),
)


def _tokens(text: str, dialect: Dialect) -> Iterator[str]:
    position = 0
    while match := dialect.token.match(text, position):
        position = match.end()
        kind = match.lastgroup or ""
        if kind == "name":
            yield match[kind].lower()
        elif kind != "comment":
            yield match[kind]
        elif match.groupdict().get("nesting"):
            position = _end_of_nested_comment(text, position)


def _end_of_nested_comment(text: str, position: int) -> int:
    depth = 1
    for delimiter in _COMMENT_DELIMITER.finditer(text, position):
        depth += 1 if delimiter[0] == "/*" else -1
        if depth == 0:
            return delimiter.end()
    return len(text)


def unquoted(name: str) -> str:
    """Returns a name without its quotes, and without the schema of PostgreSQL's own functions."""
    return name.replace('"', "").replace("`", "").removeprefix("pg_catalog.")


def contains(statement: Statement, *phrase: str) -> bool:
    """Returns true if the tokens of the phrase follow each other in the statement."""
    if phrase[0] not in statement:
        return False
    return phrase in zip(*(statement[offset:] for offset in range(len(phrase))), strict=False)


def _verb(statement: Statement) -> str:
    return next((token for token in statement if token != "("), "")


def _is_read(statement: Statement) -> bool:
    # INTO covers INSERT and MERGE, and UPDATE covers two of the locking clauses.
    if _verb(statement) not in _READS or not {"into", "update", "delete"}.isdisjoint(statement):
        return False
    return not any(contains(statement, word, "share") for word in ("for", "key", "in"))


def _savepoint_of(statement: Statement) -> tuple[str, bool] | None:
    match statement[0]:
        case "savepoint":
            return unquoted(statement[-1]), False
        case "rollback" if "to" in statement:
            return unquoted(statement[-1]), True
    return None


def _is_control(statement: Statement, dialect: Dialect) -> bool:
    match statement[:3]:
        case ["commit" | "abort" | "xa", *_] | ["start", "transaction", *_] | ["begin"] | ["begin", "work"]:
            return True
        case ["begin" | "end", *_]:
            return not dialect.has_blocks
        case ["rollback", *_]:
            return "to" not in statement
        case ["prepare", "transaction", following]:
            return following not in ("as", "(")  # otherwise it prepares a statement of that name
    return False


def _controls_transaction(statements: list[Statement], dialect: Dialect) -> bool:
    is_in_body = False
    for statement in statements:
        if is_in_body:
            is_in_body = statement[0] != "end"
        elif statement[0] == "create" and dialect.body_start and contains(statement, *dialect.body_start):
            is_in_body = not contains(statement, *dialect.body_start, "end")
        elif _is_control(statement, dialect):
            return True
    return False


class Sql:
    """A text of one or more statements, and what its tokens show. Immutable, because scan() shares it."""

    def __init__(self, text: str, dialect: Dialect) -> None:
        groups = itertools.groupby(_tokens(text, dialect), ";".__eq__)
        self.text = text
        self.statements = [list(tokens) for is_separator, tokens in groups if not is_separator]

        pairs = itertools.chain.from_iterable(map(itertools.pairwise, self.statements))
        self.functions = {unquoted(name) for name, following in pairs if following == "("}  # and other names before (
        self.session_lock = next((name for name in dialect.session_locks if name in self.functions), None)
        self.takes_transaction_lock = not self.functions.isdisjoint(dialect.transaction_locks)

        self.controls_transaction = _controls_transaction(self.statements, dialect)
        self.sets_isolation = any(tokens[:3] == ["set", "transaction", "isolation"] for tokens in self.statements)
        # The name of each savepoint that the text sets or returns to, and true if it returns.
        self.savepoints = [savepoint for savepoint in map(_savepoint_of, self.statements) if savepoint]

        # A write may merely lock rows, change a setting or manage a savepoint.
        writes = [statement for statement in self.statements if not _is_read(statement)]
        self.is_read = not writes
        self.reads_or_sets_savepoints = all(_savepoint_of(tokens) or tokens[0] == "release" for tokens in writes)
        self.changes_data = any(_verb(statement) not in _KEEP_DATA for statement in writes)


_scan_cached = functools.lru_cache(maxsize=256)(Sql)


def scan(text: str, dialect: Dialect) -> Sql:
    """Returns the scanned text. An application repeats its statements, so the short ones are cached."""
    return _scan_cached(text, dialect) if len(text) <= _MAX_CACHED_LENGTH else Sql(text, dialect)
