"""Runs `vow check endpoint`, and checks its report."""
import json
import subprocess

from conformance.program import inherited_environment

PASSED, FAILED, INCONCLUSIVE = "passed", "failed", "inconclusive"
EXIT_STATUSES = {PASSED: 0, FAILED: 1, INCONCLUSIVE: 2}


class Report:
    """The result of one run. Messages go to `errors`, and `checks` is empty, if the run reaches no verdict."""

    def __init__(self, command, environment=()):
        self._run = subprocess.run([*command, "--output=json"], env=inherited_environment() | dict(environment),
                                   capture_output=True, text=True, timeout=120, check=False)
        document = json.loads(self._run.stdout or "{}")
        self.verdict, self.checks = document.get("verdict"), document.get("checks", [])
        self.errors = self._run.stderr

    def __str__(self):
        return f"exit status {self._run.returncode}: {self._run.stdout}{self.errors}"

    def expect(self, verdict, **problems):
        """Checks the verdict, and that exactly these checks have a problem, whose text contains the given one."""
        assert (self.verdict, self._run.returncode) == (verdict, EXIT_STATUSES[verdict]), str(self)
        found = {check["check"]: f"{check['message']} {check['remedy']}" for check in self.checks if check["result"] != "ok"}
        assert found.keys() == problems.keys(), str(self)
        assert all(text in found[name] for name, text in problems.items()), str(self)
        return self

    def expect_error(self, text):
        assert (self.verdict, self._run.returncode) == (None, 1) and text in self.errors, str(self)

    def tables(self, name):
        """Returns the numbers of added, changed and removed rows for each table that a check lists."""
        return {table["table"]: (table["added"], table["changed"], table["removed"])
                for check in self.checks if check["check"] == name for table in check["tables"]}


def command(cluster, url, databases, *flags, wait="100ms"):
    return cluster.command("check", "endpoint", url, *(f"--db={database}" for database in databases), f"--wait={wait}", *flags)


def check(*arguments, **options):
    return Report(command(*arguments, **options))
