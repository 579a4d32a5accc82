import json
import re
from datetime import datetime, timezone

import pytest
from processes import ROOT

import vow
from vow import _names as names
from vow._catalog import ERRORS
from vow._drivers import mysql, postgres
from vow._errors import fail, verdict_error
from vow._http import Reply, parse_endpoints
from vow._messages import new_message
from vow._resource.markers import marker_key

VECTORS = json.loads((ROOT / "participant-sdk/vectors.json").read_text())


def each(key):
    return pytest.mark.parametrize("case", VECTORS[key])


def assert_same_text(actual, expected):
    """Allows the replacement of C++ identifiers and terms."""
    literals = re.split(r"(?:\w+::)+\w+(?:\(\))?|\w+\(\)", expected)
    assert re.fullmatch(".+".join(map(re.escape, literals)), actual), (actual, expected)


@each("xids")
def test_xid(case):
    xid = names.Xid(*(int(case[field]) for field in names.Xid._fields))
    assert (str(xid), names.Xid.parse(case["xid"])) == (case["xid"], xid)
    assert (xid.deadline_ms, xid.registered) == (int(case["deadline_ms"]), case["registered"])


@each("messages")
def test_message(case):
    message = new_message(case["topic"], case["key"], "", case["headers"])
    headers = {name.lower(): value for name, value in case["headers"].items()}
    assert (message.topic, message.key, message.headers) == (case["topic"], case["key"], headers)


@each("invalid_messages")
def test_invalid_message(case):
    with pytest.raises(vow.Misuse, match=f"VOW-5004: invalid message: the {case['fault']}"):
        new_message(case["topic"], case["key"], "", case["headers"])


@each("call_paths")
def test_call_path(case):
    assert names.call_path(int(case["path"]), case["index"]) == int(case["call_path"])


@each("branch_names")
def test_branch_name(case):
    assert names.branch_name(int(case["path"]), case["resource"]) == case["branch"]


@each("barrier_names")
def test_barrier_name(case):
    assert names.barrier_name(int(case["path"]), case["resource"], case["index"]) == case["branch"]


@each("prepared_names")
def test_prepared_name(case):
    preparation = names.Preparation.parse(case["name"])
    assert preparation == (case["xid"], case["branch"], int(case["nonce"]))
    assert (str(preparation), preparation.is_barrier) == (case["name"], case["barrier"])


@each("contexts")
def test_context(case):
    assert names.parse_context(case["header"]) == (case["xid"], int(case["path"]))
    assert (names.format_context(case["xid"], int(case["path"])) == case["header"]) == case["canonical"]


@each("branch_lists")
def test_branch_list(case):
    branches = [(branch["branch"], int(branch["nonce"])) for branch in case["branches"]]
    assert (names.parse_branches(case["header"]), names.format_branches(branches)) == (branches, case["header"])


@each("endpoints")
def test_endpoints(case):
    assert parse_endpoints(case["text"]) == case["http"]


@pytest.mark.parametrize(
    ("key", "parse", "error"),
    [
        ("invalid_xids", names.Xid.parse, ValueError),
        ("invalid_prepared_names", names.Preparation.parse, ValueError),
        ("invalid_contexts", names.parse_context, ValueError),
        ("invalid_branch_lists", names.parse_branches, ValueError),
        ("invalid_endpoints", parse_endpoints, vow.Misuse),
    ],
)
def test_invalid_text(key, parse, error):
    for text in VECTORS[key]:
        with pytest.raises(error):
            parse(text)


def test_several_clusters_are_rejected():
    with pytest.raises(vow.Misuse, match="this SDK supports only one"):
        parse_endpoints("a=a0,a1;b=b0")


@each("markers")
def test_marker_key(case):
    assert marker_key(names.Preparation(case["xid"], case["branch"], 1), case["resource"]) == case["key"]


@each("mysql_branches")
def test_mysql_branch(case):
    preparation = names.Preparation(case["xid"], case["branch"], int(case["nonce"]))
    assert mysql._xa(preparation) == case["xa"]


@each("saga_steps")
def test_saga_step(case):
    sent = []

    def send(operation, body):
        sent.append(names.to_json(body["step"]).decode())
        return Reply("ok", {"outcome": "completed", "output": None})

    saga = vow.Saga("id", 0, send, vow._threads.EventLoop())
    members = {key: case[key] for key in case if key not in ("kind", "json")}
    name, seconds = case["name"], case["duration_ms"] / 1000 if "duration_ms" in case else None
    if "retry" in case:
        members["retry"] = json.loads(case["json"])["retry"]  # the SDK passes it on unchanged
    {
        "call": lambda: saga.step(**members),
        "value": lambda: saga.record(name, lambda: case.get("value")),
        "sleep": lambda: saga.sleep(name, seconds),
        "sleep_until": lambda: saga.sleep_until(name, datetime.fromtimestamp(int(case["unix_ms"]) / 1e3, timezone.utc)),
        "wait_for": lambda: saga.wait_for(name, seconds, **{key: case[key] for key in case if key == "default"}),
    }[case["kind"]]()
    assert sent == [case["json"]]


@pytest.mark.parametrize("key", ERRORS)
def test_every_error_can_be_created(key):
    error = fail(key, *["{}"] * 8, name="{name}", branch="{branch}")
    fields = (error.code, type(error).__name__, error.outcome, error.retryable, error.message, error.remedy)
    assert fields == ERRORS[key][:6]


@each("verdicts")
def test_verdict(case):
    error = verdict_error("transfer", case, case["outcome"])
    assert (error.code, error.retryable, error.outcome) == (case["code"], case["retryable"], case["outcome"])
    assert_same_text(error.remedy, case["remedy"])


def assert_finding(errors, case):
    assert [error.code for error in errors[:1]] == ([case["code"]] if "code" in case else [])
    for error in errors[:1]:
        assert error.message == case["message"]
        assert_same_text(error.remedy, case["remedy"])


@each("postgres_settings")
def test_postgres_settings(case):
    errors = []
    try:
        postgres.check_settings(list(case["settings"].values()), allow_non_durable=False, needs_xa=True)
    except vow.Misuse as error:
        errors.append(error)
    assert_finding(errors, case)


@each("mysql_settings")
def test_mysql_settings(case):
    assert_finding(list(mysql.setting_errors(case["database"], case["settings"])), case)


@each("mysql_errors")
def test_mysql_error(case):
    for number in case["numbers"]:
        error = mysql.translate(Exception(number, "text"), "operation")
        assert (error.code, error.retryable) == (case["code"], case["retryable"])
        assert case["cause"] in error.message
        assert_same_text(error.remedy, case["remedy"])


def test_every_error_key_exists():
    source = "".join(path.read_text() for path in (ROOT / "participant-sdk/python/src/vow").rglob("*.py"))
    assert set(re.findall(r'\bfail\(\s*"([\w.]+)"', source)) - set(ERRORS) == set()
