"""Runs the tests in ledger with Django's test runner, which also creates, migrates and drops a test database."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

OTHER_DRIVERS = [] if os.environ.get("VOW_QUICK") else ["pool", "psycopg2", "mysqlclient"]


@pytest.mark.parametrize("driver", ["psycopg", "tenants", *OTHER_DRIVERS])
def test_backend(request, node, driver):
    server = request.getfixturevalue("mysql" if driver == "mysqlclient" else "postgres")
    name = f"ledger_{driver}"
    server.create(name)
    database = {
        "ENGINE": "vow.django.mysql" if driver == "mysqlclient" else "vow.django.postgresql",
        "VOW_RESOURCE": name,
        "NAME": name,
        "USER": "root" if driver == "mysqlclient" else "test",
        "HOST": "127.0.0.1",
        "PORT": server.port,
        "OPTIONS": {"pool": {"max_size": 10}} if driver == "pool" else {},
    }
    environment = {
        **os.environ,
        "LEDGER_DRIVER": driver,
        "LEDGER_DATABASE": json.dumps(database),
        "VOW_ENDPOINTS": node.address("http.listen"),
    }

    module, count = ("ledger.tenants", 3) if driver == "tenants" else ("ledger.checks", 30)
    command = [sys.executable, "-B", "-m", "django", "test", module, "--settings=ledger.settings", "--noinput"]
    result = subprocess.run(command, cwd=Path(__file__).parent, env=environment, capture_output=True, timeout=180)
    assert result.returncode == 0, result.stderr.decode()
    assert f"Ran {count} tests" in result.stderr.decode()
