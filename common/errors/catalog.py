"""Reads and validates the error catalog. README.md describes its format."""

import re
import tomllib
from collections import Counter
from dataclasses import dataclass, field, replace
from pathlib import Path

FULL_SDKS = ("cpp", "python", "go")
STATELESS_SDKS = ("java", "typescript")
SDKS = (*FULL_SDKS, *STATELESS_SDKS)
STATELESS = "stateless"  # in `sdks`, stands for all of STATELESS_SDKS
DATABASES = ("postgres", "mysql", "sqlite")
OUTCOMES = ("rolled_back", "unknown", "committed")
CLASSES = ("error", "rolled_back", "conflict", "service_error", "outcome_unknown", "unavailable", "misuse",
           "lock_timeout", "deadlock", "lock_lost")

CODE = re.compile(r"VOW-\d{4}")
ERROR_ID = re.compile(rf"(({'|'.join(DATABASES)})\.)?[a-z][a-z0-9_]*")
TERM = re.compile(r"\$\{(\w+)\}")
PLACEHOLDER = re.compile(r"\{(?:name|branch)?\}")

# Any SDK error can occur in phase two or in a saga step, where a rerun would repeat a committed transaction.
# Only RERUN_ADVICE, which states the conditions, may therefore suggest one.
RERUN = re.compile(r"(?<!do not )run (it|the transaction|the work) again|be run again", re.IGNORECASE)
RERUN_ADVICE = (
    " Run the transaction again only if its initiator received this error with the outcome `rolled_back`."
    " If it is reported from phase two, recovery or a saga step, do not: Vow retries automatically."
)


class CatalogError(Exception):
    """An invalid catalog. The message starts with the file or entry."""


@dataclass
class Entry:
    """The explanation of one code."""

    code: str
    chapter: str
    name: str
    summary: str
    cause: str
    remedy: str
    replaces: list[str]
    retryable: bool
    computed: bool

    @property
    def is_reason(self):
        return self.code.startswith("VOW-21")


@dataclass
class SdkError:
    """An error that SDKs raise. `message` and `remedy` map each SDK to its wording."""

    code: str
    id: str
    sdks: list[str]
    error_class: str
    outcome: str
    retryable: bool
    message: dict[str, str]
    remedy: dict[str, str]


@dataclass
class MysqlError:
    """The translation of some error numbers of MariaDB and MySQL. `cause` and `remedy` are by SDK."""

    code: str
    numbers: list[int]
    retryable: bool
    cause: dict[str, str]
    remedy: dict[str, str]


@dataclass
class Catalog:
    """The whole catalog in the order of its codes, except that the MySQL error without numbers is last."""

    entries: list[Entry] = field(default_factory=list)
    errors: list[SdkError] = field(default_factory=list)
    mysql_errors: list[MysqlError] = field(default_factory=list)

    def errors_of(self, sdk):
        return [error for error in self.errors if sdk in error.sdks]

    def reasons(self):
        return [entry for entry in self.entries if entry.is_reason]

    def successors(self):
        """Returns the code that replaces each retired code."""
        return {retired: entry.code for entry in self.entries for retired in entry.replaces}


class Table:
    """A TOML table whose keys are removed as they are read, so that the remaining ones are unknown."""

    def __init__(self, location, values):
        self.location = location
        self.values = values
        self.require(isinstance(values, dict), "expected a table")

    def require(self, condition, problem):
        if not condition:
            raise CatalogError(f"{self.location}: {problem}")

    def take(self, key, kind=str, default=None):
        value = self.values.pop(key, default)
        self.require(value is not None, f"'{key}' is missing")
        self.require(isinstance(value, kind), f"'{key}' must be a {kind.__name__}")
        self.require(kind is not str or "\n" not in value, f"'{key}' has a line break; end the line with a backslash")
        return value

    def take_choice(self, key, choices, default=None):
        value = self.take(key, str, default)
        self.require(value in choices, f"'{key}' must be one of {', '.join(choices)}")
        return value

    def take_tables(self, key):
        return [Table(f"{self.location}.{key}", values) for values in self.take(key, list, [])]

    def take_wordings(self, key, terms):
        """Returns the string for each SDK, with that SDK's terms."""
        text = self.take(key)
        for term in TERM.findall(text):
            self.require(term in terms, f"'{key}' uses ${{{term}}}, which is not in terms.toml")

        literal = PLACEHOLDER.sub("", TERM.sub("", text))
        self.require(not re.search("[{}]", literal), f"'{key}' has a placeholder other than {{}}, {{name}}, {{branch}}")
        self.require(not RERUN.search(text), f"'{key}' advises a rerun; set 'retryable' instead")
        return {sdk: TERM.sub(lambda match: terms[match[1]][sdk], text) for sdk in SDKS}

    def finish(self):
        self.require(not self.values, f"unexpected key: {', '.join(self.values)}")


def read_file(path):
    try:
        return Table(path.name, tomllib.loads(path.read_text("utf-8")))
    except tomllib.TOMLDecodeError as error:
        raise CatalogError(f"{path.name}: {error}") from None


def read_terms(path):
    terms = {}
    for term, values in read_file(path).values.items():
        table = Table(f"{path.name}: {term}", values)
        terms[term] = {sdk: table.take(sdk) for sdk in SDKS}
        table.finish()
    return terms


def read_entry(table, code, chapter):
    texts = {key: table.take(key) for key in ("name", "summary", "cause", "remedy")}
    for key, text in texts.items():
        table.require(text, f"'{key}' is empty")
        table.require(not TERM.search(text), f"'{key}' is the same for all SDKs, so it cannot use a term")

    if code.startswith("VOW-5"):
        table.require(not RERUN.search(texts["remedy"]), "'remedy' advises a rerun; set 'rerun_advice' instead")
    if table.take("rerun_advice", bool, False):
        texts["remedy"] += RERUN_ADVICE

    replaces = [f"VOW-{number}" for number in table.take("replaces", list, [])]
    table.require(all(map(CODE.fullmatch, replaces)), "'replaces' must list numbers such as 1234")

    flags = {key: table.take(key, bool, False) for key in ("retryable", "computed")}
    entry = Entry(code, chapter, **texts, replaces=replaces, **flags)
    table.require(entry.is_reason or not entry.retryable, "only a reason (VOW-21xx) or an error can be 'retryable'")
    table.finish()
    return entry


def read_error(table, code, terms, earlier_errors):
    error_id = table.take("id")
    table.require(ERROR_ID.fullmatch(error_id), f"'{error_id}' must look like lock_held or postgres.begin_failed")
    sdks = table.take("sdks", list, list(FULL_SDKS))
    known = (*SDKS, STATELESS)
    table.require(sdks and all(sdk in known for sdk in sdks), f"'sdks' must list some of {', '.join(known)}")
    if table.take("stateless", bool, False) or STATELESS in sdks:
        sdks = [*sdks, *STATELESS_SDKS]

    if like := table.take("like", str, ""):
        original = next((error for error in earlier_errors if error.id == like), None)
        table.require(original, f"'like' names '{like}', which is not the id of an earlier error")
        error = replace(original, code=code, id=error_id, sdks=sdks)
    else:
        error = SdkError(
            code,
            error_id,
            sdks,
            error_class=table.take_choice("class", CLASSES),
            outcome=table.take_choice("outcome", OUTCOMES, "rolled_back"),
            retryable=table.take("retryable", bool, False),
            message=table.take_wordings("message", terms),
            remedy=table.take_wordings("remedy", terms),
        )

    table.require(error.error_class != "conflict" or sdks == ["cpp"], "only the C++ SDK has the class 'conflict'")
    table.require(not (error.retryable and error.outcome == "committed"), "a committed outcome cannot be 'retryable'")
    table.finish()
    return error


def read_mysql_error(table, code, terms):
    numbers = table.take("numbers", list)
    table.require(all(isinstance(number, int) for number in numbers), "'numbers' must list integers")

    error = MysqlError(
        code,
        sorted(numbers),
        retryable=table.take("retryable", bool, False),
        cause=table.take_wordings("cause", terms),
        remedy=table.take_wordings("remedy", terms),
    )
    table.finish()
    return error


def read_chapter(path, terms, catalog):
    """Appends the contents of one file to the catalog."""
    chapter = read_file(path)
    title = chapter.take("title")

    for code, values in chapter.values.items():
        table = Table(f"{path.name}: {code}", values)
        previous = catalog.entries[-1].code if catalog.entries else ""
        table.require(CODE.fullmatch(code), "a code must look like VOW-1234")
        table.require(code > previous, f"codes must be unique and ascending, but this one follows {previous}")

        for error in table.take_tables("errors"):
            catalog.errors.append(read_error(error, code, terms, catalog.errors))
        for error in table.take_tables("mysql_errors"):
            catalog.mysql_errors.append(read_mysql_error(error, code, terms))
        catalog.entries.append(read_entry(table, code, title))


def require_unique(description, values):
    for value, count in Counter(values).items():
        if count > 1:
            raise CatalogError(f"{value}: this {description} occurs {count} times")


def load(directory=Path(__file__).parent):
    """Returns the catalog. Raises CatalogError for the first problem."""
    terms = read_terms(directory / "terms.toml")
    catalog = Catalog()
    for path in sorted(directory.glob("catalog/*.toml")):
        read_chapter(path, terms, catalog)

    codes = (code for entry in catalog.entries for code in (entry.code, *entry.replaces))
    require_unique("current or retired code", codes)
    require_unique("error id", (error.id for error in catalog.errors))
    require_unique("MySQL error number", (number for error in catalog.mysql_errors for number in error.numbers))
    if sum(not error.numbers for error in catalog.mysql_errors) != 1:
        raise CatalogError("mysql_errors: exactly one must have no numbers, to cover all others")

    catalog.mysql_errors.sort(key=lambda error: not error.numbers)
    return catalog
