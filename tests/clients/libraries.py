"""Compares the table in docs/reference/supported-libraries.md with the versions that the tests run.

`./dev test libraries` installs the newest releases, selects them with VOW_SDK_PYTHON, GOWORK and VOW_TYPESCRIPT_SDK, and
runs the tests first.
"""
import argparse
import functools
import json
import os
import platform
import re
import subprocess
import sys
import tomllib
from pathlib import Path
from typing import NamedTuple

from processes import BUILD, ROOT
from typescript_sdk.package_test import OLDEST_PRISMA

PAGE = ROOT / "docs/reference/supported-libraries.md"
PYTHON_SDK = ROOT / "participant-sdk/python"
JAVA_POMS = ("pom.xml", "tests/pom.xml", "stacks/pom.xml")
GO_TESTS = ROOT / "participant-sdk/go/integration"

DEBIAN_PACKAGES = {
    "PostgreSQL": "postgresql", "MariaDB": "mariadb-server", "SQLite": "libsqlite3-dev", "PgBouncer": "pgbouncer",
    "Patroni": "patroni", "HAProxy": "haproxy", "libpqxx": "libpqxx-dev", "libmariadb": "libmariadb-dev",
    "Asio": "libasio-dev", "Poco": "libpoco-dev", "Thrift": "libthrift-dev", "gRPC": "libgrpc++-dev"}
LIST_MODULES = "import importlib.metadata as m, json; print(json.dumps(m.packages_distributions()))"


class Row(NamedTuple):
    language: str
    name: str  # for Python and Go, that of the package or module
    tested: list[str]


class Versions(NamedTuple):
    required: list[str]  # the row must list each of these
    optional: list[str] = []  # the row may also list these


class NotCovered(Exception):
    pass


def read_table():
    section = PAGE.read_text().partition("## Tested libraries")[2].partition("\n## ")[0]
    lines = [line for line in section.splitlines() if line.startswith("|")][2:]
    if not lines:
        sys.exit(f"{PAGE} has no table of tested libraries")

    rows = [[field.strip(" `") for field in line.split("|")[1:4]] for line in lines]
    return [Row(language, name, tested.split(", ")) for language, name, tested in rows]


@functools.cache
def output_of(*command, cwd=ROOT, **environment):
    return subprocess.run(command, cwd=cwd, env=os.environ | environment, stdout=subprocess.PIPE, text=True,
                          check=True).stdout


def numbers(version):
    """Returns the upstream part of a version such as v1.2.3 or 1:10.11.6-0+deb12u1."""
    return [int(part) for part in re.match(r"(?:v|\d+:)?(\d+(?:\.\d+)*)", version)[1].split(".")]


def matches(claim, version):
    """Returns true if the version begins with the claim or, after a plus, is a later one of the same major version."""
    claimed, actual = numbers(claim), numbers(version)
    if claim.endswith("+"):
        return actual[0] == claimed[0] and actual >= claimed
    return actual[:len(claimed)] == claimed


def python_packages():
    """Returns the third-party packages of all extras, without their version ranges."""
    extras = tomllib.loads((PYTHON_SDK / "pyproject.toml").read_text())["project"]["optional-dependencies"]
    names = {re.match(r"[\w-]+(\[.*?\])?", requirement)[0] for extra in extras.values() for requirement in extra}
    return sorted(name for name in names if not name.startswith("vow["))


def normalized(package):
    return package.lower().replace("_", "-")


def installed_version(python, package):
    installed = json.loads(output_of(python, "-m", "pip", "list", "--format=json", "--disable-pip-version-check"))
    return [entry["version"] for entry in installed if normalized(entry["name"]) == normalized(package)]


@functools.cache
def imported_packages(python):
    """Returns the packages of which record_imports.py has logged a module."""
    packages_of_module = json.loads(output_of(python, "-c", LIST_MODULES))
    modules = (Path(python).parents[1] / "imports.log").read_text().split()
    return {normalized(package) for module in modules for package in packages_of_module.get(module, ())}


def python_versions(package):
    python = os.environ["VOW_SDK_PYTHON"]
    newest = installed_version(python, package)
    if not newest:
        raise NotCovered("the extra `test` does not install it")
    if normalized(package) not in imported_packages(python):
        raise NotCovered("no test has imported it")
    return Versions(newest, installed_version(BUILD / "venv/bin/python", package))


def go_versions(module):
    imports = output_of("go", "list", "-f", '{{join .TestImports "\\n"}}', ".", cwd=GO_TESTS).split()
    if not any(f"{path}/".startswith(f"{module}/") for path in imports):
        raise NotCovered(f"no test in {GO_TESTS.relative_to(ROOT)} imports it")

    query = ("go", "list", "-m", "-f", "{{.Version}}", module)
    pinned, newest = output_of(*query, cwd=GO_TESTS, GOWORK="off"), output_of(*query, cwd=GO_TESTS)
    return Versions(list(dict.fromkeys([pinned.strip(), newest.strip()])))


def java_versions(name):
    """Returns the versions in the build of the Java SDK's tests, which pins them in properties or in a dependency."""
    poms = "".join((ROOT / "participant-sdk/java" / path).read_text() for path in JAVA_POMS)
    key = name.removesuffix("-spring-boot-starter")
    artifact = rf"(?:{name}|\${{{name}\.starter}})"
    versions = re.findall(rf"(?:<{key}\.version>|<artifactId>{artifact}</artifactId>\s*<version>)(\d[^<]*)", poms)
    if not versions:
        raise NotCovered("the tests of the Java SDK do not depend on it")
    return Versions(versions)


def node_versions(package):
    def locked(directory):
        """An older version is installed under an alias, and then has the member `name`."""
        entries = json.loads((Path(directory) / "package-lock.json").read_text())["packages"]
        if f"node_modules/{package}" not in entries:
            raise NotCovered("the tests of the TypeScript SDK do not depend on it")
        return [entry["version"] for path, entry in entries.items()
                if entry.get("name", path.removeprefix("node_modules/")) == package]

    pinned, newest = locked(ROOT / "participant-sdk/typescript"), locked(os.environ["VOW_TYPESCRIPT_SDK"])
    return Versions([*pinned, *newest, *([OLDEST_PRISMA] if package == "@prisma/client" else [])])


def debian_versions(package):
    if not re.search(rf"[ (]{re.escape(package)}\s", (ROOT / "tools/dev/packages.sh").read_text()):
        raise NotCovered(f"no check installs {package}")
    if platform.freedesktop_os_release().get("VERSION_CODENAME") != "bookworm":
        return None  # the table has the versions of Debian 12
    return Versions(re.findall(r"Candidate: (\d\S*)", output_of("apt-cache", "policy", package, LC_ALL="C")))


def find_versions(row):
    """Returns the versions of the library that tests run, or None if this system has other ones."""
    if row.language == "Python":
        return python_versions(row.name)
    if row.language == "Go":
        return go_versions(row.name)
    if row.language == "Node.js":
        return node_versions(row.name)
    if row.name in DEBIAN_PACKAGES:
        return debian_versions(DEBIAN_PACKAGES[row.name])
    if row.name == "MySQL":
        return Versions(re.findall(r"Ver (\S+)", output_of(ROOT / "build/mysql/mysqld", "--no-defaults", "--version")))
    if row.name == "Seata's client":
        lists = re.findall(r"versions\+?=\((.*?)\)", (ROOT / "tools/dev/clients.sh").read_text())
        return Versions(" ".join(lists).split())
    if row.language == "Java":
        return java_versions(row.name)
    raise NotCovered("tests/clients/libraries.py does not know its tests")


def verify_row(row):
    """Prints the versions of the library, and returns the errors of its row."""
    try:
        versions = find_versions(row)
    except NotCovered as error:
        return [f"not covered, because {error}"]
    if versions is None:
        print(f"{row.language:7} {row.name:32} not verified, because this system is not Debian 12")
        return []

    known = list(dict.fromkeys(versions.optional + versions.required))
    print(f"{row.language:7} {row.name:32} {', '.join(known)}")

    untested = [claim for claim in row.tested if not any(matches(claim, version) for version in known)]
    unlisted = [version for version in versions.required if not any(matches(claim, version) for claim in row.tested)]
    return [*(f"the table lists {claim}, which no test runs" for claim in untested),
            *(f"the tests run {version}, which the table does not list" for version in unlisted)]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("action", choices=["python-packages", "go-modules", "node-packages", "verify"])
    action = parser.parse_args().action

    if action == "python-packages":
        print(*python_packages(), sep="\n")
    elif action == "go-modules":
        print(*(row.name for row in read_table() if row.language == "Go"), sep="\n")
    elif action == "node-packages":
        rows = [row for row in read_table() if row.language == "Node.js"]
        print(*(row.name for row in rows if row.tested[-1].endswith("+")), sep="\n")
    else:
        errors = [f"{PAGE.relative_to(ROOT)}: {row.name}: {error}" for row in read_table() for error in verify_row(row)]
        sys.exit("\n".join(errors) or None)


if __name__ == "__main__":
    main()
