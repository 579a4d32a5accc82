"""The scanner of SQL, on the corpus that all SDKs share."""

import json
import time

import pytest
from processes import ROOT

from vow._drivers.sql import MYSQL, POSTGRES, SQLITE, Sql
from vow._resource.settings import changed_settings

CORPUS = json.loads((ROOT / "participant-sdk/sql_corpus.json").read_text())
DIALECTS = {"postgres": POSTGRES, "mysql": MYSQL, "sqlite": SQLITE}
PARTS = 32


def each(key):
    cases = [(case, name) for case in CORPUS[key] for name in case["dialects"]]
    parameters = [pytest.param(case, DIALECTS[name], id=f"{name}: {case['name']}") for case, name in cases]
    return pytest.mark.parametrize(("case", "dialect"), parameters)


@each("cases")
def test_corpus(case, dialect):
    sql = Sql(case["sql"], dialect)
    assert (sql.controls_transaction, sql.session_lock) == (case["control"], case["session_lock"])
    assert sql.is_read == case.get("read", sql.is_read)


def scan_time(case, dialect, size):
    """Returns the CPU time of this thread for a text of about that size, which other processes hardly affect."""
    text = case["start"] + case["repeat"] * (size // len(case["repeat"])) + case["end"]

    started = time.thread_time()
    sql = Sql(text, dialect)
    changed_settings(sql, parameters=None)
    elapsed = time.thread_time() - started

    assert sql.controls_transaction == case["control"]
    return elapsed


def assert_linear(case, dialect, size):
    """Compares one text with small ones of the same total size. In quadratic time, it takes PARTS times as long."""
    control = sum(scan_time(case, dialect, size // PARTS) for _ in range(PARTS))
    limit = control * PARTS / 4 + 0.02  # the constant is for a coarse clock

    # Take the best of three, because a garbage collection can fall into any one of them.
    assert any(scan_time(case, dialect, size) < limit for _ in range(3))


@each("large")
def test_time_is_linear(case, dialect):
    assert_linear(case, dialect, size=64_000)


@pytest.mark.parametrize("dialect", DIALECTS)
def test_time_is_linear_for_a_literal_of_10_mb(dialect):
    [case] = [case for case in CORPUS["large"] if case["name"] == "long literal"]
    assert_linear(case, DIALECTS[dialect], size=10_000_000)
