"""Named locks that are acquired inside a transaction."""

import contextlib

import httpx
import pytest
from conftest import CREDIT

import vow
from vow import wsgi
from vow.httpx import Transport

RELEASED = "VOW-5004.*the lock '.*' was released before its transaction committed"


def run_in(place, bank, function):
    if place == "local":
        with bank.east.local():
            function()
    elif place == "try":
        action = bank.east.tcc(function.__name__, lambda *_: function())
        bank.client.run(lambda _: action(None))
    else:
        bank.client.run(lambda _: function())


@pytest.mark.parametrize("place", ["transaction", "local", "try"])
def test_release_prevents_the_commit_unless_the_transaction_has_fenced(bank, place):
    def unfenced():
        with bank.client.lock(bank.east.name):
            bank.add(bank.east, 1)

    def failing():
        with bank.client.try_lock(bank.east.name):
            bank.add(bank.east, 2)
            raise KeyError

    def fenced():
        with bank.client.lock(bank.east.name) as lock:
            bank.east.fence(lock)
            bank.add(bank.east, 10)

    def unrelated():
        with vow.without_transaction():
            lock = bank.client.lock(bank.east.name)
        bank.add(bank.east, 20)
        lock.release()

    with pytest.raises(vow.Misuse, match=RELEASED):
        run_in(place, bank, unfenced)
    with pytest.raises(KeyError):
        run_in(place, bank, failing)
    run_in(place, bank, fenced)
    run_in(place, bank, unrelated)
    assert bank.balances() == [130, 100]


def test_lock_may_outlast_its_transaction(bank):
    with contextlib.ExitStack() as locks, bank.client.transaction():
        locks.enter_context(bank.client.lock(bank.east.name))
        bank.transfer(10)
    assert bank.balances() == [90, 110]


def test_service_responds_with_an_expected_error_after_a_release(bank):
    def reject(environ, start_response):
        with bank.client.lock(bank.west.name):
            bank.west.connection().execute(CREDIT)
        start_response("409 Conflict", [])
        return [b""]

    service = wsgi.VowMiddleware(reject, bank.client, trusted=lambda _: True)
    http = httpx.Client(transport=Transport(["service"], factory=lambda: httpx.WSGITransport(service)))
    with bank.client.transaction(), vow.expect(409):
        bank.add(bank.east, 10)
        assert http.post("http://service/").status_code == 409
    assert bank.balances() == [110, 100]


def test_fence_without_a_lock_prevents_the_commit(bank):
    with pytest.raises(vow.Misuse, match="try_lock"), bank.east.local():
        with contextlib.suppress(vow.Misuse):
            bank.east.fence(None)
        bank.add(bank.east, 10)
    assert bank.balances() == [100, 100]
