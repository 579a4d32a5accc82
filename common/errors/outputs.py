"""Renders the catalog as C++, Go, Python, Java, TypeScript and Markdown. Each renderer yields the lines of one file.

Strings are never wrapped, so that a search finds them and the output depends on no formatter.
"""

import json
import re
from itertools import groupby

from catalog import DATABASES, PLACEHOLDER

NOTICE = "Code generated from common/errors by `./dev generate`. DO NOT EDIT."

# By outcome and retryable flag; see error_template.h.
CPP_CONSEQUENCES = {
    ("rolled_back", False): "{}",
    ("rolled_back", True): "sdk::may_retry",
    ("unknown", False): "sdk::unknown_outcome",
    ("unknown", True): "sdk::retryable_unknown_outcome",
    ("committed", False): "sdk::committed_outcome",
}
# The code of each verdict that is a failure, for a response without a reason.
VERDICT_CODES = {"rolled_back": "VOW-2101", "forgotten": "VOW-2004", "wrong_cluster": "VOW-2010", "denied": "VOW-2013",
                 "overloaded": "VOW-3003", "invalid": "VOW-3004"}
CPP_CHAPTER_PREFIXES = {"1": "startup", "2": "outcome", "3": "api", "4": "cli", "5": "sdk"}
SPELLINGS = {"postgres": "Pg", "mysql": "MySQL", "sqlite": "SQLite", "xa": "XA", "wal": "WAL"}


def quote(text):
    """Returns a string literal that is valid in all these languages."""
    return json.dumps(text, ensure_ascii=False)


def pascal_case(name):
    return "".join(SPELLINGS.get(word, word.title()) for word in name.replace(".", "_").split("_"))


def identifier(entry):
    """Returns the name of an entry in snake case, from which each language derives the name of its constant."""
    return "_".join(re.findall(r"[a-z0-9]+", entry.name.lower().replace("'", "")))


def comma_separated(values):
    return ", ".join(map(str, values))


def cpp_file(namespace, includes, body, is_header=True):
    yield f"// {NOTICE}"
    yield "// clang-format off"
    if is_header:
        yield "#pragma once\n"
    for include in includes:
        yield f"#include {include}"

    yield f"\nnamespace {namespace} {{\n"
    yield from body
    yield f"\n}}  // namespace {namespace}"


def cpp_code_names(catalog):
    """Returns the name of each code's constant. Entries of different chapters can have the same name."""
    names = {}
    for entry in catalog.entries:
        name = identifier(entry)
        chapter = entry.code[4]
        if chapter == "3" or name in names.values():
            name = f"{CPP_CHAPTER_PREFIXES[chapter]}_{name}"
        names[entry.code] = name
    return names


def cpp_codes(catalog):
    body = [f"inline constexpr const char* {name} = {quote(code)};" for code, name in cpp_code_names(catalog).items()]
    return cpp_file("vow::codes", [], body)


def cpp_templates(catalog, database=""):
    for error in catalog.errors_of("cpp"):
        prefix, _, name = error.id.rpartition(".")
        if prefix != database:
            continue

        message, remedy = error.message["cpp"], error.remedy["cpp"]
        error_class = "error" if error.error_class == "service_error" else error.error_class
        yield f"inline constexpr sdk::ErrorTemplate<vow::{error_class}, {(message + remedy).count('{}')}> {name}{{"
        yield f"    {quote(error.code)}, {quote(message)},"
        yield f"    {quote(remedy)}, {CPP_CONSEQUENCES[error.outcome, error.retryable]}}};"


def cpp_core(catalog):
    headers = ["participant-sdk/cpp/support/error_template.h", "vow/lock.h", "vow/row.h"]
    return cpp_file("vow::sdk", map(quote, headers), cpp_templates(catalog))


def cpp_database(catalog, database):
    includes = [quote("participant-sdk/cpp/support/errors.h")]
    return cpp_file(f"vow::{database}::failures", includes, cpp_templates(catalog, database))


def cpp_mysql_errors(catalog):
    body = ["ServerError describe_server_error(unsigned number) {", "  switch (number) {"]
    for error in catalog.mysql_errors:
        labels = " ".join(f"case {number}:" for number in error.numbers) or "default:"
        body.append(f"    {labels}")
        body.append(f"      return {{{quote(error.code)}, {quote(error.cause['cpp'])},")
        body.append(f"              {quote(error.remedy['cpp'])}, {str(error.retryable).lower()}}};")
    body += ["  }", "}"]

    return cpp_file("vow::mysql", [quote("participant-sdk/cpp/databases/mysql/error_mapping.h")], body, is_header=False)


def cpp_explanations(catalog):
    body = ["constexpr Explanation all_explanations[] = {"]
    for entry in catalog.entries:
        body.append(f"    {{{quote(entry.code)}, {quote(entry.name)}, {quote(entry.summary)},")
        body.append(f"     {quote(entry.cause)},")
        body.append(f"     {quote(entry.remedy)}}},")
    body += ["};", "", "std::span<const Explanation> explanations() { return all_explanations; }", ""]

    body.append("constexpr RetiredCode all_retired_codes[] = {")
    for retired, successor in sorted(catalog.successors().items()):
        body.append(f"    {{{quote(retired)}, {quote(successor)}}},")
    body += ["};", "", "std::span<const RetiredCode> retired_codes() { return all_retired_codes; }"]

    return cpp_file("vow::cli", [quote("cli/errors/catalog.h")], body, is_header=False)


def cpp_verdict_case(label, entry, retryable):
    yield f"    case {label}:"
    yield f"      return {{{quote(entry.code)}, {str(retryable).lower()},"
    yield f"              {quote(entry.remedy)}}};"


def cpp_verdict_errors(catalog):
    # The first switch has no default, so that a reason without an entry does not compile.
    body = ["// NOLINTNEXTLINE(readability-function-size): a table",
            "VerdictError verdict_error(Verdict verdict, Reason reason) {", "  switch (reason) {"]
    for reason in catalog.reasons():
        body += cpp_verdict_case(f"Reason::{reason.name}", reason, reason.retryable)
    body += ["    case Reason::none:", "      break;", "  }", "", "  switch (verdict) {"]

    entries = {entry.code: entry for entry in catalog.entries}
    for verdict, code in VERDICT_CODES.items():
        body += cpp_verdict_case(f"Verdict::{verdict}", entries[code], verdict == "overloaded")
    body += ["    default:", "      return {};", "  }", "}"]

    return cpp_file("vow::txn", [quote("common/types/verdict.h")], body, is_header=False)


def go_format(text):
    return quote(PLACEHOLDER.sub("%v", text.replace("%", "%%")))


def go_flag(retryable):
    return "retryable" if retryable else "permanent"


def go_aligned(rows):
    """Yields the lines of a block with two columns, aligned as gofmt does."""
    width = max(len(left) for left, _ in rows)
    for left, right in rows:
        yield f"\t{left:{width}} {right}"


def go(catalog):
    yield f"// {NOTICE}\n\npackage errs\n"

    yield "// The codes of the SDKs, by the names of their entries in the catalog.\nconst ("
    sdk_entries = [entry for entry in catalog.entries if entry.code.startswith("VOW-5")]
    yield from go_aligned([("Code" + pascal_case(identifier(entry)), f"= {quote(entry.code)}") for entry in sdk_entries])
    yield ")\n"

    yield "var ("
    for error in catalog.errors_of("go"):
        is_generic = error.error_class in ("error", "service_error")
        error_class = "nil" if is_generic else "Err" + pascal_case(error.error_class)
        fields = [quote(error.code), error_class, go_flag(error.retryable), pascal_case(error.outcome)]
        yield f"\t{pascal_case(error.id)} = define({comma_separated(fields)},"
        yield f"\t\t{go_format(error.message['go'])},"
        yield f"\t\t{go_format(error.remedy['go'])})"
    yield ")\n"

    yield "// VerdictCodes maps each verdict that is a failure to its code, for a response without a reason."
    yield "var VerdictCodes = map[string]string{"
    yield from go_aligned([(f"{quote(verdict)}:", f"{quote(code)},") for verdict, code in VERDICT_CODES.items()])
    yield "}\n"

    yield "// Reasons maps the reason of a verdict to its error."
    yield "var Reasons = map[string]struct {\n\tCode      string\n\tRetryable bool\n}{"
    yield from go_aligned([(f"{quote(reason.name)}:", f"{{{quote(reason.code)}, {go_flag(reason.retryable)}}},")
                           for reason in catalog.reasons()])
    yield "}\n"

    yield "// MySQLErrors maps the error numbers of MySQL and MariaDB to errors. The last entry covers all others."
    yield "var MySQLErrors = []struct {\n\tNumbers []int\n\tTemplate\n}{"
    for error in catalog.mysql_errors:
        fields = [quote(error.code), "nil", go_flag(error.retryable), "RolledBack"]
        message = "{} failed: " + error.cause["go"] + " ({})"
        yield f"\t{{[]int{{{comma_separated(error.numbers)}}}, define({comma_separated(fields)},"
        yield f"\t\t{go_format(message)},"
        yield f"\t\t{go_format(error.remedy['go'])})}},"
    yield "}"


PYTHON_HEADER = f"""\
# {NOTICE}
# ruff: noqa: E501
# fmt: off

from typing import Literal, NamedTuple


class Template(NamedTuple):
    code: str
    kind: str
    outcome: Literal["committed", "rolled_back", "unknown"]
    retryable: bool
    message: str
    remedy: str
    mysql_numbers: tuple[int, ...] = ()

"""


def python(catalog):
    yield PYTHON_HEADER

    yield "class Code:"
    yield '    """The codes of the errors that this SDK raises, by the names of their entries in the catalog."""\n'
    raised = {error.code for error in catalog.errors_of("python")}
    for entry in catalog.entries:
        if entry.code in raised:
            yield f"    {identifier(entry).upper()} = {quote(entry.code)}"
    yield "\n"

    yield "ERRORS = {"
    for error in catalog.errors_of("python"):
        fields = [quote(error.code), quote(pascal_case(error.error_class)), quote(error.outcome), error.retryable]
        yield f"    {quote(error.id)}: Template({comma_separated(fields)},"
        yield f"        {quote(error.message['python'])},"
        yield f"        {quote(error.remedy['python'])}),"
    for error in catalog.mysql_errors:
        key = f"mysql.error.{min(error.numbers, default='other')}"
        message = "{} failed: " + error.cause["python"] + " ({}: {})"
        yield f'    {quote(key)}: Template({quote(error.code)}, "Error", "rolled_back", {error.retryable},'
        yield f"        {quote(message)},"
        yield f"        {quote(error.remedy['python'])}, {tuple(error.numbers)}),"
    yield "}\n"

    yield "# The code of each verdict that is a failure, for a response without a reason."
    yield "VERDICT_CODES = {"
    for verdict, code in VERDICT_CODES.items():
        yield f"    {quote(verdict)}: {quote(code)},"
    yield "}\n"

    yield "# The code of each reason of a verdict, and whether it is retryable."
    yield "REASONS = {"
    for reason in catalog.reasons():
        yield f"    {quote(reason.name)}: ({quote(reason.code)}, {reason.retryable}),"
    yield "}"


JAVA_HEADER = f"""\
// {NOTICE}
package vow.internal;

import static vow.Outcome.COMMITTED;
import static vow.Outcome.ROLLED_BACK;
import static vow.Outcome.UNKNOWN;

/** The errors that this SDK raises. */
public final class Errors {{
  private Errors() {{}}
"""


def java_template(code, error_class, outcome, retryable, message, remedy):
    fields = [quote(code), quote(error_class), outcome.upper(), str(retryable).lower()]
    texts = (quote(PLACEHOLDER.sub("{}", text)) for text in (message, remedy))
    return "new ErrorTemplate({},\n        {},\n        {})".format(comma_separated(fields), *texts)


def java(catalog):
    yield JAVA_HEADER

    for error in catalog.errors_of("java"):
        template = java_template(error.code, error.error_class, error.outcome, error.retryable,
                                 error.message["java"], error.remedy["java"])
        yield f"  public static final ErrorTemplate {error.id.replace('.', '_').upper()} = {template};"

    yield "\n  // The codes of the coordinator's verdicts, and of its reasons for a rollback."
    for verdict, code in VERDICT_CODES.items():
        yield f"  public static final String VERDICT_{verdict.upper()} = {quote(code)};"
    for reason in catalog.reasons():
        yield f"  public static final String REASON_{reason.name.upper()} = {quote(reason.code)};"

    yield "\n  /** Returns the error for an error number of MySQL. */"
    yield "  public static ErrorTemplate mysql(int number) {\n    return switch (number) {"
    for error in catalog.mysql_errors:
        label = f"case {comma_separated(error.numbers)}" if error.numbers else "default"
        message = "{} failed: " + error.cause["java"] + " ({})"
        template = java_template(error.code, "error", "rolled_back", error.retryable, message, error.remedy["java"])
        yield f"      {label} -> {template};"
    yield "    };\n  }\n}"


def typescript_template(code, error_class, outcome, retryable, message, remedy):
    message, remedy = (PLACEHOLDER.sub("{}", text) for text in (message, remedy))
    details = comma_separated(["unknown"] * (message + remedy).count("{}"))
    fields = comma_separated([quote(code), quote(error_class), quote(outcome), str(retryable).lower()])
    return f"define<[{details}]>({fields},\n    {quote(message)},\n    {quote(remedy)})"


def typescript(catalog):
    yield f'// {NOTICE}\nimport {{ define }} from "./errors.js";\n'

    yield "/** The errors that this SDK raises. */\nexport const errors = {"
    for error in catalog.errors_of("typescript"):
        name = re.sub(r"[._](.)", lambda match: match[1].upper(), error.id)
        template = typescript_template(error.code, error.error_class, error.outcome, error.retryable,
                                       error.message["typescript"], error.remedy["typescript"])
        yield f"  {name}: {template},"
    yield "};\n"

    yield "/** The code of each verdict that is a failure, for a response without a reason. */"
    yield "export const verdictCodes = {"
    for verdict, code in VERDICT_CODES.items():
        yield f"  {verdict}: {quote(code)},"
    yield "};\n"

    yield "/** Returns the error for an error number of MySQL. */"
    yield "export function mysqlError(number: number) {"
    for error in catalog.mysql_errors:
        condition = f"if ([{comma_separated(error.numbers)}].includes(number)) " if error.numbers else ""
        message = "{} failed: " + error.cause["typescript"] + " ({})"
        template = typescript_template(error.code, "error", "rolled_back", error.retryable, message, error.remedy["typescript"])
        yield f"  {condition}return {template};"
    yield "}"


def markdown(catalog):
    yield "# Errors\n"
    yield ("Error messages contain a code, which is never reused. `vow explain CODE` prints the entries of this page. "
           "A program of an earlier release may report a [retired code](#retired-codes).\n")
    yield f"<!-- {NOTICE} -->"

    for chapter, entries in groupby(catalog.entries, lambda entry: entry.chapter):
        yield f"\n## {chapter}"
        for entry in entries:
            yield f"\n### {entry.code} {entry.name}"
            yield f"\n{entry.summary}"
            yield f"\n**Cause.** {entry.cause}"
            yield f"\n**Remedy.** {entry.remedy}"

    yield "\n## Retired codes\n"
    yield "| Retired | Replaced by |\n|---|---|"
    for entry in catalog.entries:
        if entry.replaces:
            title = f"{entry.code} {entry.name}"
            yield f"| {comma_separated(entry.replaces)} | [{title}](#{title.lower().replace(' ', '-')}) |"


def render(catalog):
    """Returns the contents of every generated file, by its path from the repository root."""
    files = {
        "cli/errors/explanations.cc": cpp_explanations(catalog),
        "common/errors/codes.h": cpp_codes(catalog),
        "common/types/verdict_errors.cc": cpp_verdict_errors(catalog),
        "docs/reference/errors.md": markdown(catalog),
        "participant-sdk/cpp/support/error_catalog.h": cpp_core(catalog),
        "participant-sdk/cpp/databases/mysql/server_errors.cc": cpp_mysql_errors(catalog),
        "participant-sdk/go/internal/errs/catalog.go": go(catalog),
        "participant-sdk/java/core/src/main/java/vow/internal/Errors.java": java(catalog),
        "participant-sdk/python/src/vow/_catalog.py": python(catalog),
        "participant-sdk/typescript/src/catalog.ts": typescript(catalog),
    }
    for database in DATABASES:
        files[f"participant-sdk/cpp/databases/{database}/errors.h"] = cpp_database(catalog, database)
    return {path: "\n".join(lines) + "\n" for path, lines in files.items()}
