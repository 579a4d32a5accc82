import asyncio
import contextlib
import os
import signal
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from conftest import fork
from processes import free_port, wait_until
from servers import SERVICE

import vow
from vow._http import _read_reply


def test_deadlock_across_databases_is_retried(bank):
    both_locked, attempts = threading.Barrier(2), []

    @bank.client.transactional(max_attempts=12)
    def move(source, target, amount):
        attempts.append(amount)
        bank.add(source, -amount)
        if attempts.count(amount) == 1:
            both_locked.wait(30)
        bank.add(target, amount)

    with ThreadPoolExecutor() as threads:
        list(threads.map(move, (bank.east, bank.west), (bank.west, bank.east), (10, 1)))
    assert len(attempts) > 2
    assert bank.balances() == [91, 109]


def test_application_error_is_not_retried(bank):
    attempts = []

    def work(transaction):
        attempts.append(transaction)
        bank.transfer(10)
        raise KeyError

    with pytest.raises(KeyError):
        bank.client.run(work)
    assert [attempt.outcome for attempt in attempts] == ["rolled_back"]
    assert bank.balances() == [100, 100]


def test_caught_failure_of_nested_block_prevents_commit(bank):
    with pytest.raises(KeyError), bank.client.transaction():
        bank.add(bank.east, -10)
        with contextlib.suppress(KeyError), bank.client.transaction():
            raise KeyError
    assert bank.balances() == [100, 100]


def test_unreachable_cluster_fails_after_one_timeout():
    with vow.Client(f"127.0.0.1:{free_port()}") as client, pytest.raises(vow.Unavailable, match="VOW-5001"):
        started = time.monotonic()
        client.run(print, timeout=0.2, max_attempts=20)
    assert time.monotonic() - started < 10


@pytest.mark.parametrize(("timeout", "at_least", "below"), [(0, 0, 5), (6, 6, 60)])
def test_commit_waits_for_a_stopped_service_until_the_completion_timeout(node, postgres, timeout, at_least, below):
    name, url = f"stopped{timeout}", postgres.url("postgres", SERVICE)

    def work(headers):
        with vow.Client(node.address("http.listen")) as service:
            database = vow.postgres.Postgres(service, name, url)
            with service.serve("work", headers) as served:
                database.connection().execute(f"create table {name} ()")
        return served.response_headers

    # The initiator opens the database only afterwards, because its recovery would finish the branch.
    with vow.Client(node.address("http.listen")) as client, ThreadPoolExecutor() as threads:
        with client.transaction(completion_timeout=timeout) as transaction:
            call = transaction.call()
            call.complete(threads.submit(work, call.headers).result())
            started = time.monotonic()
        waited = time.monotonic() - started
        vow.postgres.Postgres(client, name, url)
        wait_until("the branch is committed", lambda: not postgres.prepared_branches())
    assert at_least - 0.1 <= waited < below


def test_thrift_port_gets_a_hint(node):
    with vow.Client(node.address("client.listen")) as client, pytest.raises(vow.Unavailable, match="Thrift port"):
        client.run(print, timeout=4)


@pytest.mark.parametrize(("code", "expected"), [("not_ready", "not_ready"), ("new_code", "unknown")])
def test_unknown_error_code_may_have_taken_effect(code, expected):
    node, connection = socket.socketpair()
    with node, connection:
        body = f'{{"code": "{code}"}}'
        node.sendall(f"HTTP/1.1 503 Error\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        assert _read_reply(connection)[0].code == expected


def test_saga_starts_only_with_a_commit(bank):
    bank.client.saga("echo")(lambda saga, input: input)
    with pytest.raises(KeyError), bank.client.transaction(timeout=2):
        abandoned = bank.client.start_saga("echo", 1)
        raise KeyError
    started = bank.client.run(lambda _: bank.client.start_saga("echo", 2))
    assert bank.client.wait_for_saga(started).result == 2
    with pytest.raises(vow.Misuse, match="VOW-5036"):
        bank.client.wait_for_saga(abandoned)  # the coordinator responds at the deadline


async def cancel_transfer(bank, before_commit, is_due, after_cancel=lambda: None):
    """Cancels a transfer once `is_due()` is true, and returns its transaction."""
    transactions = []

    async def transfer():
        async with bank.client.transaction() as transaction:
            transactions.append(transaction)
            await asyncio.to_thread(bank.transfer, 10)
            await before_commit()

    task = asyncio.create_task(transfer())
    await asyncio.to_thread(wait_until, "the cancellation is due", is_due)
    task.cancel()
    await asyncio.sleep(0)  # delivers the cancellation
    after_cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    return transactions[0]


def test_cancellation_during_work_rolls_back(bank):
    working = threading.Event()

    async def hang():
        working.set()
        await asyncio.Event().wait()

    assert asyncio.run(cancel_transfer(bank, hang, working.is_set)).outcome == "rolled_back"
    assert bank.balances() == [100, 100]


def test_cancellation_between_prepare_and_vote_rolls_back(bank):
    with psycopg.connect(bank.server.url("postgres")) as blocker:
        # The uniqueness check runs in the prepare of west, and waits for the blocker.
        blocker.execute(f"create table {bank.west.name}.gate (id int unique deferrable initially deferred)")
        blocker.commit()
        blocker.execute(f"insert into {bank.west.name}.gate values (1)")

        async def enter_gate():
            sql = "set local lock_timeout = 0; insert into gate values (1)"
            await asyncio.to_thread(lambda: bank.west.connection().execute(sql))

        transaction = asyncio.run(cancel_transfer(bank, enter_gate, bank.server.prepared_branches, blocker.rollback))
    assert transaction.outcome == "rolled_back"
    assert bank.server.prepared_branches() == []
    assert bank.balances() == [100, 100]


def test_cancellation_after_vote_leaves_the_decision_to_the_coordinator(bank, node):
    async def freeze_node():
        node.process.signal(signal.SIGSTOP)

    def has_voted():
        sql = "select 1 from pg_prepared_xacts where prepared < now() - interval '0.5 s'"
        return len(bank.server.query("postgres", sql)) == 2

    try:
        transaction = asyncio.run(cancel_transfer(bank, freeze_node, has_voted))
        assert transaction.outcome == "unknown"
        assert len(bank.server.prepared_branches()) == 2
    finally:
        node.process.signal(signal.SIGCONT)
    balances = bank.balances()
    assert (
        balances == {"committed": [90, 110], "rolled_back": [100, 100]}[bank.client.wait_for_outcome(transaction.xid)]
    )


def test_forked_workers_share_a_client(bank):
    def work():
        for _ in range(10):
            bank.client.run(lambda _: bank.transfer(1))

    work()
    children = [fork(work) for _ in range(3)]
    work()
    assert [os.waitpid(child, 0)[1] for child in children] == [0, 0, 0]
    assert bank.balances() == [50, 150]


def test_child_leaves_its_parents_transaction_and_lock_alone(bank):
    def child():
        assert not lock.held
        lock.release()
        with pytest.raises(vow.Misuse, match="VOW-5003"):
            transaction.call()
        assert bank.client.try_lock("fork") is None
        bank.client.close()

    with bank.client.lock("fork") as lock, bank.client.transaction() as transaction:
        bank.transfer(10)
        assert os.waitpid(fork(child), 0)[1] == 0
        bank.east.fence(lock)
    assert bank.balances() == [90, 110]


def test_expired_lease_notifies_the_holder_and_fails_its_fence(node, bank):
    lost = threading.Event()
    with vow.Client(node.address("http.listen"), lease_ttl=1) as holder:
        lock = holder.lock("expiring", on_lost=lost.set)
        with node.process.paused():
            assert lost.wait(30)
        assert not lock.held
        with pytest.raises(vow.LockLost), bank.east.local():
            bank.east.fence(lock)
        assert holder.lock("expiring").token > lock.token


def test_caught_fence_failure_prevents_commit(bank):
    bank.client.run(lambda _: bank.east.fence(("job", 8)))
    with pytest.raises(vow.LockLost), bank.client.transaction():
        with contextlib.suppress(vow.LockLost):
            bank.east.fence(("job", 7))
        bank.transfer(10)
    assert bank.balances() == [100, 100]


def test_callback_sees_that_the_commit_is_visible(bank):
    seen = []

    @bank.client.transactional
    def transfer():
        transaction = vow.current()
        bank.transfer(10)
        seen.append(transaction.visible)
        vow.after_commit(lambda: seen.append(transaction.visible))

    transfer()
    assert seen == [False, True]
