"""Writes the files that are generated from the error catalog, and compares its codes with the sources."""

import argparse
import os
import re
import sys
from pathlib import Path

from catalog import CODE, CatalogError, load
from outputs import cpp_code_names, render

ROOT = Path(__file__).resolve().parents[2]
SOURCE_DIRECTORIES = ("agent", "cli", "common", "coordinator", "database-tools", "participant-sdk", "relay", "storage",
                      "testkit", "thrift")
SOURCE_SUFFIXES = (".h", ".cc", ".go", ".py", ".java", ".js", ".ts", ".thrift")
NPM_DIRECTORIES = ("node_modules", "dist", "build")
# The codes of verdicts, reasons and API errors derive from enums, with which catalog_test.cc compares them.
ENUM_PREFIXES = ("VOW-2", "VOW-3")
CPP_CONSTANT = re.compile(r"\bcodes::(\w+)")
CPP_LITERAL = re.compile(r'^(?:(?!//).)*"(VOW-\d{4})"', re.MULTILINE)


def codes_in(name):
    return set(CODE.findall((ROOT / name).read_text("utf-8")))


def files_in(root):
    for directory, subdirectories, names in os.walk(root):
        subdirectories[:] = [name for name in subdirectories if name not in NPM_DIRECTORIES]
        yield from (Path(directory, name) for name in names)


def hand_written_sources(generated):
    """Yields the paths of the product's sources, without tests."""
    for directory in SOURCE_DIRECTORIES:
        for path in sorted(files_in(ROOT / directory)):
            name = path.relative_to(ROOT).as_posix()
            is_test = "/tests/" in name or "/src/test/" in name or name.endswith("_test.go")
            is_catalog = name in generated or path.match("common/errors/*.py")
            if path.suffix in SOURCE_SUFFIXES and not is_test and not is_catalog:
                yield name


def retired_mentions(catalog, generated):
    """Yields a problem for each retired code in the sources or the documentation."""
    successors = catalog.successors()
    pages = [path.relative_to(ROOT).as_posix() for path in sorted(ROOT.glob("docs/**/*.md"))]
    for name in [*hand_written_sources(generated), *(page for page in pages if page not in generated)]:
        for code in sorted(codes_in(name) & successors.keys()):
            yield f"{name}: {code} is retired; use {successors[code]}"


def cpp_literals(catalog, generated):
    """Yields a problem for each code that a C++ source spells out, instead of naming its constant."""
    constants = cpp_code_names(catalog)
    for name in hand_written_sources(generated):
        if name.endswith((".h", ".cc")):
            for code in sorted(set(CPP_LITERAL.findall((ROOT / name).read_text("utf-8"))) & constants.keys()):
                yield f"{name}: write codes::{constants[code]} instead of {code}"


def code_mismatches(catalog, generated):
    """Yields a problem for each code that is only in the sources, or only in the catalog."""
    known = {entry.code for entry in catalog.entries} | catalog.successors().keys()
    used = {error.code for error in catalog.errors + catalog.mysql_errors}
    by_constant = {constant: code for code, constant in cpp_code_names(catalog).items()}
    for name in hand_written_sources(generated):
        constants = CPP_CONSTANT.findall((ROOT / name).read_text("utf-8"))
        codes = codes_in(name) | {by_constant[constant] for constant in constants if constant in by_constant}
        used |= codes
        for code in sorted(codes - known):
            yield f"{name}: {code} is not in the catalog; add it to common/errors/catalog"

    for entry in catalog.entries:
        if entry.code not in used and not entry.computed and not entry.code.startswith(ENUM_PREFIXES):
            yield f"{entry.code}: no source uses this code; remove its entry, or set 'computed'"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="report stale files instead of writing them")
    arguments = parser.parse_args()

    try:
        catalog = load()
    except CatalogError as error:
        sys.exit(f"invalid error catalog: {error}")
    generated = render(catalog)
    problems = [*retired_mentions(catalog, generated), *code_mismatches(catalog, generated),
                *cpp_literals(catalog, generated)]

    # Unchanged files keep their timestamps, so that nothing is rebuilt.
    for name, text in generated.items():
        path = ROOT / name
        if path.exists() and path.read_text("utf-8") == text:
            continue
        if arguments.check:
            problems.append(f"{name} differs from the catalog in common/errors; run ./dev generate")
        else:
            path.write_text(text, "utf-8")
            print(f"wrote {name}")

    sys.exit("\n".join(problems) or 0)


if __name__ == "__main__":
    main()
