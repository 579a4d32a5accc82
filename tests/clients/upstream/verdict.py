"""Compares the results of a project's tests with its list of expected failures."""
import dataclasses
import json
import re
import tomllib
from pathlib import Path


@dataclasses.dataclass
class Results:
    passed: set[str]
    failed: dict[str, str]  # the errors of each test

    @classmethod
    def read(cls, path):
        """Reads the lines that a driver has written. A test with several lines has failed if one of them says so."""
        passed, failed = set(), {}
        for line in map(json.loads, path.read_text().splitlines()):
            if line["error"] is None:
                passed.add(line["test"])
            else:
                failed[line["test"]] = failed.get(line["test"], "") + line["error"] + "\n"
        return cls(passed - failed.keys(), failed)


def expected_failures(project, in_transaction):
    """Returns, for each test that must fail, the regular expression that its error must contain."""
    path = Path(__file__).parent / f"expected/{project}.toml"
    groups = tomllib.loads(path.read_text())["failures"] if path.exists() else []

    expected = {}
    for group in (group for group in groups if in_transaction or group.get("enlisted")):
        assert group["reason"].strip(), f"{group['tests'][0]} has no reason"
        for test in group["tests"]:
            assert test not in expected, f"{test} is listed twice"
            expected[test] = group["error"]
    return expected


def differences(results, expected, run_without_vow):
    """Returns a description of each unexpected result. Calls `run_without_vow` only if a failure is not listed."""
    found = []
    for test, pattern in expected.items():
        if test in results.passed:
            found.append(f"{test} passes, but is listed as a failure")
        elif test not in results.failed:
            found.append(f"{test} is listed as a failure, but did not run")
        elif not re.search(pattern, results.failed[test]):
            found.append(f"{test} fails without the listed error {pattern!r}:\n{results.failed[test]}")

    unlisted = results.failed.keys() - expected.keys()
    if unlisted:
        unlisted -= run_without_vow().failed.keys()
    return found + [f"{test} fails only with Vow:\n{results.failed[test]}" for test in sorted(unlisted)]
