"""Scripted attacks that consist of valid calls."""
import asyncio
import itertools
import time

from chaos.amplify.batch import PENDING
from chaos.amplify.connections import outcome_of
from chaos.amplify.encoding import Items, ThriftEncoder, Variable, render
from chaos.amplify.requests import Xids

DAY_SECONDS, HOUR_MS = 86_400, 3_600_000
PROCESS = "attacker"
PREPARATION = {"branch": "a", "nonce": 1}
# The fields of the requests for a branch that no participant ever finishes.
VOTE = PREPARATION | {"resource": "unserved", "vote_kind": "prepared"}
COMMIT = {"preparations": [PREPARATION]}
UNKNOWN_BRANCH = {"completed": False, "failure": "unknown_branch"}
MIN_UNCONFIRMED_SECONDS = 5

_resource_names = (f"pod-{number}" for number in itertools.count())


def new_resources(count):
    return [{"resource": name} for name in itertools.islice(_resource_names, count)]


async def open_or_raise(connection, kind, **fields):
    """Opens a session or a lease, and returns the response."""
    response = await connection.call(f"open_{kind}", process=PROCESS, **fields)
    if kind not in response:
        raise ConnectionRefusedError(response)
    return response


async def lasting_xids(connection, timeout_seconds):
    """Returns the xids of a closed session. If the session expired instead, its transactions would roll back."""
    session = await open_or_raise(connection, "session")
    await connection.call("close_session", session=session["session"])
    return Xids(session, timeout_seconds)


def batch_template(connection, call_name, count, fields):
    """Returns the template of a list of requests, which is rendered with a result of Xids.reserve."""
    requests = Items(count, lambda index: fields | {"xid": Variable(lambda xid: xid(index))})
    return connection.template(call_name, requests)


async def repeat_for_new_xids(target, count, fields_by_call):
    """Keeps making the calls, each time for `count` new transactions whose deadline is a day away."""
    async with target.connect() as connection:
        xids = await lasting_xids(connection, DAY_SECONDS)
        templates = {name: batch_template(connection, name, count, fields) for name, fields in fields_by_call.items()}
        while not target.is_over.is_set() and not connection.is_closed():
            xid = xids.reserve(count)
            for name, template in templates.items():
                target.count(await connection.send(target.calls[name], render(template, xid)))


async def roll_back_unknown(target):
    """Each rollback leaves a tombstone that must be kept until the transaction's deadline."""
    await repeat_for_new_xids(target, 1000, {"rollbacks": {}})


async def commit_long_lived(target):
    await repeat_for_new_xids(target, 500, {"votes": VOTE, "commits": COMMIT})


async def churn_resources(target):
    async with target.connect() as connection:
        session = await open_or_raise(connection, "session", resources=new_resources(10))
        target.count(await connection.call("close_session", session=session["session"]))


async def open_large_sessions(target):
    """The sessions all expire at about the same time."""
    call = target.calls["open_session"]
    fields = {"process": PROCESS, "resources": [{"resource": f"pod-{number}"} for number in range(10_000)]}
    request = render(ThriftEncoder(target.interface).request(call, fields))
    while not target.is_over.is_set():
        async with target.connect() as connection:
            target.count(await connection.send(call, request))


async def hoard_sessions_and_leases(target):
    async with target.connect() as connection:
        while not target.is_over.is_set() and not connection.is_closed():
            responses = [connection.call(name, process=PROCESS) for name in ("open_session", "open_lease") * 100]
            target.count(*await asyncio.gather(*responses))


async def prepare_waits(target, is_one_transaction):
    """Prepares the transactions of 1,000 commits, and returns the request that waits an hour for their branches."""
    async with target.connect() as connection:
        reserved = (await lasting_xids(connection, 60)).reserve(1000)
        xid = (lambda _: reserved(0)) if is_one_transaction else reserved
        votes = batch_template(connection, "votes", 1 if is_one_transaction else 1000, VOTE)
        target.count(await connection.send(target.calls["votes"], render(votes, xid)))
        return render(batch_template(connection, "commits", 1000, COMMIT | {"wait_finished_ms": HOUR_MS}), xid)


async def abandon(target, requests):
    """Sends 200,000 waits, and disconnects."""
    async with target.connect() as connection:
        responses = [connection.send(target.calls["commits"], request)
                     for request in itertools.islice(itertools.cycle(requests), 200)]
        await asyncio.wait([connection.call("ping")], timeout=1)
        target.count(*(response.result() if response.done() else PENDING for response in responses))


async def abandon_waits(target):
    await abandon(target, [await prepare_waits(target, is_one_transaction=True)])


async def abandon_waits_of_many_transactions(target):
    """Abandons as many waits, but stays within the limit of each transaction."""
    requests = [await prepare_waits(target, is_one_transaction=False) for _ in range(13)]
    while not target.is_over.is_set():
        await abandon(target, requests)


async def list_many_locks(target):
    """Pipelines requests for a large response."""
    async with target.connect() as connection:
        lease = (await open_or_raise(connection, "lease"))["lease"]
        for first in range(1, 10_000, 500):
            responses = await asyncio.gather(*(
                connection.call("acquire_lock", lease=lease, number=number, name=f"lock-{number % 1000}", wait_ms=0,
                                note="x" * 256) for number in range(first, first + 500)))
            target.outcomes.update(response.get("state") or response["code"] for response in responses)

    async with target.connect("viewer") as connection:
        request = render(connection.template("list_locks", {"limit": 1000}))
        while not target.is_over.is_set() and not connection.is_closed():
            responses = [connection.send(target.calls["list_locks"], request) for _ in range(1000)]
            done, _ = await asyncio.wait(responses, timeout=1)
            target.count(*(response.result() for response in done))


async def begin_registered(connection):
    response = await connection.call("begin_registered", timeout_ms=HOUR_MS, application=PROCESS)
    if "xid" not in response:
        raise ConnectionRefusedError(response)
    return response["xid"]


async def update_branches(target):
    """Replaces the data of a branch with data of the same size, which adds nothing to the state."""
    async with target.connect() as connection:
        branch = {"xid": await begin_registered(connection), "branch_id": 1, "data": "x" * 65_536}
        await connection.call("register_branch", protocol="tcc", resource="bad-action", **branch)

        request = render(connection.template("update_branch", branch))
        while not target.is_over.is_set() and not connection.is_closed():
            responses = [connection.send(target.calls["update_branch"], request) for _ in range(64)]
            target.count(*await asyncio.gather(*responses))


async def commit_many_branches(connection, call, resource):
    """Commits a registered transaction with up to 1,000 XA branches. Returns false if the quota rejects any."""
    xid = await begin_registered(connection)
    template = connection.template(call.name, {"xid": xid, "branch_id": Variable(int), "protocol": "xa",
                                               "resource": resource, "application": PROCESS})
    outcomes = set()
    for first in range(1, 1001, 250):
        responses = [connection.send(call, render(template, number)) for number in range(first, first + 250)]
        outcomes.update(map(outcome_of, await asyncio.gather(*responses)))

    await connection.call("conclude", xid=xid, commit=True)
    return outcomes == {"ok"}


async def leave_unconfirmed_branches(target):
    """Fills the quota with committed branches that their database does not know, under a name that is slow to show."""
    resource = "bad-" + "=" * 508
    async with target.connect() as connection:
        with target.counting_errors():
            for _ in range(53):
                if not await commit_many_branches(connection, target.calls["register_branch"], resource):
                    break

        participant = {"application": PROCESS, "resources": [resource]}
        session = (await open_or_raise(connection, "session", participant=participant))["session"]

        # The registrations may have used up the time of the attack, and the bystander needs some for its snapshots.
        end = time.monotonic() + MIN_UNCONFIRMED_SECONDS
        while (time.monotonic() < end or not target.is_over.is_set()) and not connection.is_closed():
            response = await connection.call("poll", session=session, max_commands=2000, wait_ms=100)
            reports = [{key: command[key] for key in ("xid", "preparation", "action")} | UNKNOWN_BRANCH
                       for command in response.get("commands", ())]
            if reports and outcome_of(await connection.call("report", session=session, reports=reports)) == "ok":
                target.outcomes["unconfirmed"] += len(reports)


async def search_continuously(target):
    async with target.connect("viewer") as connection:
        while not target.is_over.is_set() and not connection.is_closed():
            target.count(await connection.call("search_history", text="matches nothing"))
