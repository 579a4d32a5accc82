"""Runs the Python SDK's own checks, which participant-sdk/python/pyproject.toml configures."""
import os
import subprocess
import unittest

from processes import BUILD, ROOT

PYTHON = os.environ.get("VOW_SDK_PYTHON", BUILD / "venv/bin/python")
EXAMPLES = ("../../examples/order-payment/payments-python", "../../examples/frameworks")


class PythonSdk(unittest.TestCase):
    def check(self, *arguments):
        command = [PYTHON, "-B", *arguments]
        result = subprocess.run(command, cwd=ROOT / "participant-sdk/python",
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=1800, check=False)
        if result.returncode != 0:
            self.fail(f"{' '.join(arguments)} failed:\n{result.stdout}")

    def test_mypy(self):
        self.check("-m", "mypy")

    def test_ruff(self):
        self.check("-m", "ruff", "check", ".", *EXAMPLES)
        self.check("-m", "ruff", "format", "--diff", ".", *EXAMPLES)

    def test_imports(self):
        self.check(str(BUILD / "venv/bin/lint-imports"), "--no-cache")

    def test_pytest(self):
        self.check("-m", "pytest", "--quiet")
