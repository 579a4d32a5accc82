"""Runs the Go SDK's own checks and the first program of its README, with the `go` in PATH."""
import functools
import os
import re
import subprocess
import unittest

from processes import ROOT, suite_scope
from servers import SERVICE, VOW, Cluster, Mysql, Postgres, Sandbox

SDK = ROOT / "participant-sdk/go"
EXAMPLES = [ROOT / "examples/order-payment/orders-go", ROOT / "examples/frameworks/gorm"]
MODULES = sorted(path.parent for path in SDK.rglob("go.mod"))


class Servers:
    def __init__(self):
        self.sandbox = suite_scope.enter_context(Sandbox("servers"))
        self.postgres = Postgres(self.sandbox, durable=True)
        self.environment = {
            "VOW_BINARY": str(VOW),
            "VOW_ENDPOINTS": Cluster(self.sandbox, 1).addresses("http.listen"),
            "VOW_TEST_POSTGRES": self.postgres.url("postgres"),
            "VOW_TEST_POSTGRES_USER": SERVICE,
            "VOW_TEST_MYSQL": f"root@tcp(127.0.0.1:{Mysql(self.sandbox, durable=True).port})/"}


servers = functools.cache(Servers)


def code_blocks(page, language):
    return re.findall(rf"^```{language}\n(.*?)^```$", page.read_text(), re.DOTALL | re.MULTILINE)


def readme_blocks(language):
    return code_blocks(SDK / "README.md", language)


class GoSdk(unittest.TestCase):
    def check(self, directory, *command, environment=()):
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("VOW_", "PG"))}
        result = subprocess.run(command, cwd=directory, env=inherited | dict(environment), stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, text=True, timeout=900, check=False)
        if result.returncode != 0:
            self.fail(f"{' '.join(command)} failed in {directory}:\n{result.stdout}")
        return result.stdout

    def test_gofmt(self):
        self.assertEqual(self.check(SDK, "gofmt", "-l", ".", *map(str, EXAMPLES)), "")

    def test_vet(self):
        for module in [*MODULES, *EXAMPLES]:
            self.check(module, "go", "vet", "./...")

    def test_with_race_detector(self):
        for module in MODULES:
            self.check(module, "go", "test", "-race", "-count=1", "-timeout=5m", "./...",
                       environment=servers().environment)

    def test_guide_snippets_are_tested(self):
        for page, source in (("README.md", "example_test.go"), ("gin.md", "guide_test.go")):
            examples = (SDK / "integration" / source).read_text()
            functions = [block for block in code_blocks(ROOT / "docs/develop/go" / page, "go") if "func " in block]
            self.assertTrue(functions)
            self.assertEqual([function for function in functions if function not in examples], [])

    def test_readme_first_program(self):
        program, (install, prepare, run) = readme_blocks("go")[0], readme_blocks("sh")[:3]
        self.assertLessEqual(len(program.splitlines()), 26)
        postgres, directory = servers().postgres, servers().sandbox.directory()
        (directory / "main.go").write_text(program)
        script = install.replace("/path/to/vow", str(ROOT)) + prepare + run
        self.check(directory, "bash", "-ec", script, environment=servers().environment | postgres.admit_reader())
        self.assertEqual([postgres.query(name, "SELECT balance FROM account") for name in ("east", "west")],
                         [["90"], ["110"]])
