"""The examples in the docstrings, which mypy checks against the API that they show."""

import ast
import subprocess
import sys
import textwrap
from pathlib import Path

SDK = Path(__file__).parents[1]

# The names that an example may take for granted. Those of the type Any stand for the application's own code.
PRELUDE = """
# mypy: allow-untyped-defs, allow-untyped-calls, allow-untyped-decorators, allow-incomplete-defs
import json, os, secrets
from typing import Any

import grpc, httpx
from sqlalchemy import Engine, create_engine
from sqlalchemy.orm import Session

import vow.asgi, vow.django, vow.httpx, vow.mysql, vow.postgres, vow.requests, vow.sqlalchemy, vow.sqlite
import vow.grpc, vow.testing, vow.wsgi

client: vow.Client
saga: vow.Saga
engine: Engine
replica_engine: Engine
payments: httpx.Client
request_headers: dict[str, str]
SUM_OF_BALANCES: str
"""
PRELUDE += "".join(f"{name}: vow.postgres.Postgres\n" for name in ("orders", "audit", "east", "west"))
PRELUDE += "".join(f"{name}: Any\n" for name in ("app", "mailer", "card_provider", "rpc_client", "Order", "Invoice"))
PRELUDE += "".join(f"{name}: Any\n" for name in ("place_order", "send_report", "send_confirmation"))


def examples():
    """Yields each example as a function that is named after its place. An example ends its docstring."""
    for path in sorted(SDK.glob("src/vow/**/*.py")):
        for node in ast.walk(ast.parse(path.read_text())):
            docstring = ast.get_docstring(node) if isinstance(node, ast.FunctionDef | ast.ClassDef) else None
            _, _, example = (docstring or "").partition("Example::\n\n")
            if example:
                body = textwrap.indent(textwrap.dedent(example), "    ")
                yield f"def {path.stem}_{node.name}_{node.lineno}() -> None:\n{body}\n"


def test_examples_match_the_api(tmp_path):
    functions = list(examples())
    assert functions

    module = tmp_path / "docstring_examples.py"
    module.write_text("\n".join([PRELUDE, *functions]))
    result = subprocess.run([sys.executable, "-m", "mypy", "--pretty", module], cwd=SDK, capture_output=True, text=True)
    assert result.returncode == 0, result.stdout + result.stderr
