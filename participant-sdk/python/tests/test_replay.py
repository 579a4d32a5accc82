"""Mistakes in the function of a saga, which is replayed."""

import asyncio

import pytest

import vow


def code_of(function):
    try:
        function()
    except vow.Misuse as error:
        return error.code


def test_second_wait_for_a_received_signal_fails(client):
    @client.saga("approvals")
    def approvals(saga, _):
        first = saga.wait_for("approval")
        with pytest.raises(vow.Misuse, match="already received the signal 'approval'"):
            saga.wait_for("approval")
        return [first, *(saga.wait_for("reply", 0.01, default=None) for _ in range(2))]

    saga_id = client.start_saga("approvals")
    client.signal_saga(saga_id, "approval", "yes")
    assert client.wait_for_saga(saga_id, 15).result == ["yes", None, None]


@pytest.mark.parametrize("is_async", [False, True])
def test_transaction_begins_only_in_record_or_without_transaction(bank, is_async):
    def in_transaction():
        bank.client.run(lambda _: bank.add(bank.east, 10))

    def in_local():
        with bank.west.local():
            bank.add(bank.west, 10)

    def begin_both():
        return [code_of(in_transaction), code_of(in_local)]

    def begin_outside():
        with vow.without_transaction():
            return begin_both()

    def blocking(saga, _):
        return [saga.record("both", begin_both), begin_both(), begin_outside()]

    async def asynchronous(saga, _):
        recorded = await saga.record("both", lambda: asyncio.to_thread(begin_both))
        return [recorded, await asyncio.to_thread(begin_both), await asyncio.to_thread(begin_outside)]

    bank.client.saga(bank.east.name)(asynchronous if is_async else blocking)
    status = bank.client.wait_for_saga(bank.client.start_saga(bank.east.name))
    assert status.result == [[None, None], ["VOW-5004", "VOW-5004"], [None, None]]
    assert bank.balances() == [120, 120]
