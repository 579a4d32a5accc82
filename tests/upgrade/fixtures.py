#!/usr/bin/env python3
"""Creates the fixture of a release, or checks that a binary runs on the fixtures of all releases.

    tests/upgrade/fixtures.py create VOW
    tests/upgrade/fixtures.py check VOW

A fixture contains only state that never expires, so that the check passes on any date.
"""
import contextlib
import json
import signal
import sys
import tarfile
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "clients"))
from processes import Process, free_port, wait_until
from servers import output_of, request

FIXTURES = Path(__file__).resolve().parent / "fixtures"
ADMIN = {"operator_name": "fixture", "reason": "create a fixture"}
STEPS = [{"name": "amount", "value": 42}, {"name": "approval", "wait_for": "approval"}]


@contextlib.contextmanager
def serve(vow, data):
    """Runs a node, and yields its address and a function that calls its API."""
    port = free_port()
    log = data.with_suffix(".log")
    process = Process([vow, "serve", f"--node.data={data}", "--node.name=fixture", "--history.retention=87600h",
                       f"--http.listen=127.0.0.1:{port}", f"--client.listen=127.0.0.1:{free_port()}",
                       f"--peer.listen=127.0.0.1:{free_port()}", "--sagas.allowed_hosts=127.0.0.1"],
                      log, kill_signal=signal.SIGTERM)

    def call(path, body=None):
        response, text = request(port, "GET" if body is None else "POST", f"/v1/{path}",
                                 None if body is None else json.dumps(body))
        if response.status != 200:
            raise OSError(f"{path} failed with status {response.status}: {text}")
        return json.loads(text)

    try:
        process.wait_for_port(port)
        wait_until("the node is the leader", lambda: call("status")["is_leader"])
        yield f"127.0.0.1:{port}", call
    except Exception:
        print(log.read_text())
        raise
    finally:
        process.kill()


def add_state(address, call, name):
    """Adds one item of each kind, and returns their IDs. No participant runs, so all work stays unfinished."""
    xid = call("transactions", {"timeout_s": 60})["xid"]
    call(f"transactions/{xid}/votes", {"branch": "a", "nonce": 7, "resource": "stock", "vote_kind": "prepared"})
    call(f"transactions/{xid}/commit", {"preparations": [{"branch": "a", "nonce": 7}]})

    registered = call("registered", {"timeout_ms": 60_000, "name": name})["xid"]
    call(f"registered/{registered}/branches", {"branch_id": "1", "protocol": "xa", "resource": "orders"})
    call(f"registered/{registered}/conclude", {"commit": True})

    # The deadline of a saga does not apply after its pivot. Any successful request can serve as one.
    pivot = {"name": "charge", "pivot": True, "http": {"url": f"http://{address}/v1/caller", "method": "GET"}}
    saga = call("sagas", {"saga": {"name": "approval", "steps": [pivot, *STEPS]}, "key": name})["saga"]
    wait_until("the saga waits for its signal", lambda: call(f"sagas/{saga}")["steps"][1]["state"] == "completed")
    finished = call("sagas", {"saga": {"name": f"finished-{name}", "steps": STEPS[:1]}})["saga"]
    wait_until("the history has the saga", lambda: finished in json.dumps(call("history")))

    lease = call("leases", {"process": "fixture", "ttl_ms": 600_000})["lease"]
    token = call(f"leases/{lease}/locks/1", {"name": f"lock-{name}"})["token"]
    call("grants", {"principal": f"cert:{name}", "roles": ["viewer"], **ADMIN})
    call("tokens", {"name": f"token-{name}", **ADMIN})
    return {"name": name, "xid": xid, "registered": registered, "saga": saga, "finished": finished, "token": token}


def anonymous(member):
    member.uid = member.gid = member.mtime = 0
    member.uname = member.gname = ""
    return member


def create(vow, directory):
    with serve(vow, directory / "data") as (address, call):
        in_snapshot = add_state(address, call, "in-snapshot")
        output_of(vow, "backup", "save", directory / "backup", "--endpoints", address)
        in_log = add_state(address, call, "in-log")
    (directory / "contents.json").write_text(json.dumps([in_snapshot, in_log], indent=2))
    path = FIXTURES / f"{json.loads(output_of(vow, 'version', '-o', 'json'))['version']}.tar.xz"
    with tarfile.open(path, "x:xz") as archive:
        for name in ("data", "backup", "contents.json"):
            archive.add(directory / name, name, filter=anonymous)
    print(f"created {path}")


def expect(call, path, *texts):
    response = json.dumps(call(path))
    for text in texts:
        assert text in response, f"{path} lacks {text}: {response}"


def check_state(call, items):
    name = items["name"]
    expect(call, f"transactions/{items['xid']}", '"committing"', '"stock"')
    expect(call, f"transactions/{items['registered']}", '"committing"', '"orders"')
    expect(call, f"sagas/{items['saga']}", '"running"', '"completed"', '"output": 42')
    expect(call, "grants", f'"cert:{name}"')
    expect(call, "tokens", f"token-{name}")
    call("signals", {"saga_name": "approval", "key": name, "signal": "approval"})  # finds the saga by its key


def check(vow, fixture, directory):
    output_of("tar", "-xf", fixture, "-C", directory)
    in_snapshot, in_log = json.loads((directory / "contents.json").read_text())
    with serve(vow, directory / "data") as (_, call):
        for items in (in_snapshot, in_log):
            check_state(call, items)
            expect(call, "locks", f"lock-{items['name']}", str(items["token"]))
            expect(call, "history", items["finished"])
            wait_until("the saga has completed", lambda: call(f"sagas/{items['saga']}")["state"] == "completed")
    output_of(vow, "backup", "restore", "--from", directory / "backup", "--node.data", directory / "restored",
              "--reason", "test")
    # A restore drops the locks, and a backup has no history.
    with serve(vow, directory / "restored") as (_, call):
        check_state(call, in_snapshot)
        expect(call, f"transactions/{in_log['xid']}/outcome", "history_lost")
    print(f"{fixture.name}: ok")


def main(action, vow):
    if action == "create":
        with tempfile.TemporaryDirectory() as directory:
            return create(vow, Path(directory))
    fixtures = sorted(FIXTURES.glob("*.tar.xz"))
    assert action == "check" and fixtures, __doc__
    for fixture in fixtures:
        with tempfile.TemporaryDirectory() as directory:
            check(vow, fixture, Path(directory))


main(*sys.argv[1:])
