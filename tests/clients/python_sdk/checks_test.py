"""Runs the Python SDK's own checks, which participant-sdk/python/pyproject.toml configures."""
import subprocess
import unittest

from processes import BUILD, ROOT

EXAMPLE = "../../examples/order-payment/payments-python"


class PythonSdk(unittest.TestCase):
    def check(self, *arguments):
        command = [BUILD / "venv/bin/python", "-B", "-m", *arguments]
        result = subprocess.run(command, cwd=ROOT / "participant-sdk/python",
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=900, check=False)
        if result.returncode != 0:
            self.fail(f"{' '.join(arguments)} failed:\n{result.stdout}")

    def test_mypy(self):
        self.check("mypy")

    def test_ruff(self):
        self.check("ruff", "check", ".", EXAMPLE)
        self.check("ruff", "format", "--diff", ".", EXAMPLE)

    def test_pytest(self):
        self.check("pytest", "--quiet")
