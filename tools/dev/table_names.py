"""Writes the SDKs' lists of Vow's tables from the schema that `vow doctor --fix` creates."""

import argparse
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SCHEMA = "participant-sdk/cpp/databases/sql/schema.h"
NOTICE = f"Code generated from {SCHEMA} by `./dev generate`. DO NOT EDIT."


def read_names():
    text = (ROOT / SCHEMA).read_text("utf-8")
    names = re.findall(r'^ *\.name = "(\w+)"', text, re.M)
    if not names or len(names) != len(re.findall(r"constexpr TableSchema \w+", text)):
        sys.exit(f'{SCHEMA}: each TableSchema needs a line that starts with .name = "NAME"')
    return sorted(names)


def python(names):
    yield f"# {NOTICE}\n"
    yield "OWN_TABLES = ("
    yield from (f'    "{name}",' for name in names)
    yield ")"


def go(names):
    yield f"// {NOTICE}\n"
    yield "package vowtest\n"
    yield "// ownTables has the tables that Vow keeps in an application's database."
    yield "var ownTables = []string{"
    yield from (f'\t"{name}",' for name in names)
    yield "}"


OUTPUTS = {
    "participant-sdk/go/vowtest/own_tables.go": go,
    "participant-sdk/python/src/vow/_own_tables.py": python,
}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="report stale files instead of writing them")
    arguments = parser.parse_args()

    names = read_names()
    problems = []
    for name, render in OUTPUTS.items():
        path = ROOT / name
        text = "\n".join(render(names)) + "\n"
        if path.exists() and path.read_text("utf-8") == text:
            continue

        if arguments.check:
            problems.append(f"{name} differs from {SCHEMA}; run ./dev generate")
        else:
            path.write_text(text, "utf-8")
            print(f"wrote {name}")

    sys.exit("\n".join(problems) or 0)


if __name__ == "__main__":
    main()
