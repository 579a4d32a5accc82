"""Steps and sagas that are defined with `async def`, and the threads that run steps."""

import asyncio
import threading

import pytest
from processes import wait_until

import vow


async def outcome(client, saga, input=None):
    saga_id = await asyncio.to_thread(client.start_saga, saga, input)
    return await asyncio.to_thread(client.wait_for_saga, saga_id)


def test_steps_and_sagas_run_on_the_loop_that_started_the_client(idle_client):
    client, loops, keys = idle_client, set(), []

    async def visit():
        await asyncio.sleep(0)
        loops.add(asyncio.get_running_loop())
        return 7

    async def cancel(room, booking):
        await visit()
        keys.append((vow.idempotency_key(), booking))

    @client.step("hotels/book", compensate=lambda room, booking: cancel(room, booking))
    async def book(room):
        await visit()
        if room > 7:
            raise vow.Refused("no such room")
        keys.append((vow.idempotency_key(), f"booking {room}"))
        return f"booking {room}"

    @client.saga("rooms")
    async def rooms(saga, count):
        first = await saga.record("first", visit)
        await visit()
        return [await saga.step(f"book-{room}", "hotels/book", room) for room in range(first, first + count)]

    async def main():
        async with client:
            completed, compensated = await outcome(client, "rooms", 1), await outcome(client, "rooms", 2)
        assert loops == {asyncio.get_running_loop()}
        return completed, compensated

    completed, compensated = asyncio.run(main())
    assert (completed.result, compensated.state) == (["booking 7"], "compensated")
    assert len(keys) == 3 and keys[0] != keys[1] == keys[2]


def test_saga_takes_its_steps_in_the_order_of_the_calls_and_is_replayed(client):
    executed, runs = [], []

    @client.step("mail/send")
    async def send(name):
        executed.append(name)
        return name

    @client.saga("ordered")
    async def ordered(saga, _):
        def step(name):
            return saga.step(name, "mail/send", name, compensate="none")

        runs.append(saga.id)
        step("forgotten")
        gathered = await asyncio.gather(step("first"), step("second"))
        return [*gathered, await saga.wait_for("go")]

    saga_id = client.start_saga("ordered")
    wait_until("the steps have run", lambda: len(executed) == 3)
    client.close()
    client.start()
    client.signal_saga(saga_id, "go", "signal")

    assert client.wait_for_saga(saga_id).result == ["first", "second", "signal"]
    assert list(dict.fromkeys(executed)) == ["forgotten", "first", "second"]
    assert len(runs) >= 2


def test_only_a_refusal_aborts_an_async_saga(client):
    errors = [vow.Refused("sold out"), KeyError("sku")]

    @client.saga("failing")
    async def failing(saga, _):
        await saga.sleep("nap", 0.001)
        raise errors.pop()

    status = client.wait_for_saga(client.start_saga("failing"))
    assert (status.state, status.reason) == ("compensated", "sold out")


def test_loop_that_ends_does_not_abort_a_saga(idle_client):
    client, entered = idle_client, threading.Event()

    @client.saga("interrupted")
    async def interrupted(saga, _):
        if not entered.is_set():
            entered.set()
            await asyncio.Event().wait()
        return "resumed"

    async def main():
        client.start()
        saga_id = await asyncio.to_thread(client.start_saga, "interrupted")
        assert await asyncio.to_thread(entered.wait, 60)
        return saga_id

    saga_id = asyncio.run(main())
    client.close()
    client.start()
    assert client.wait_for_saga(saga_id).result == "resumed"


def test_waiting_for_a_saga_must_not_block_its_loop(idle_client):
    async def main():
        async with idle_client:
            idle_client.wait_for_saga("0" * 40)

    with pytest.raises(vow.Misuse, match="to_thread"):
        asyncio.run(main())


def test_step_threads_raise_the_concurrency(node):
    all_running = threading.Barrier(12)
    definition = {"name": "meet", "steps": [{"name": "meet", "call": "crowd/meet", "compensate": "none"}]}

    with vow.Client(node.address("http.listen"), step_threads=12) as client:
        client.step("crowd/meet")(lambda _: all_running.wait(30))
        sagas = [client.start_saga(definition) for _ in range(12)]
        assert all(client.wait_for_saga(saga, 30).state == "completed" for saga in sagas)
