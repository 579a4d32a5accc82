"""The measurements. Each takes the system, a topic of its own and the options, and returns its part of the result."""
import contextlib
import functools
import random
import statistics
import time
import uuid

import vow.postgres

from bench.messages.system import BATCH, create_outbox, repeat, send_directly
from bench.rounds import alternate, medians, ratio
from processes import wait_until
from servers import Postgres

LEASE_SECONDS = 3
# The backlog of a run of `drain`, for each second of --seconds.
BACKLOG_PER_SECOND = 20_000

# The mean time of the relay's polls, in milliseconds.
POLL_TIME = """
    select sum(total_plan_time + total_exec_time) / sum(calls) from pg_stat_statements
    where query ~ '^\\s*with arrivals'"""


def compare(contenders, options):
    """Alternates between the functions, and returns the results of each."""
    def run(name):
        result = contenders[name]()
        print(f"  {name:18}", *(f"{key}={value:.2f}" for key, value in result.items()), flush=True)
        return result

    return alternate(contenders, options.rounds, run)


def summarize(runs, results, baselines, key):
    median, bounds = ratio(results, baselines, key)
    return {name: medians(each, 2) for name, each in runs.items()} | {"ratio": median, "ratio_range": bounds}


def memory(system, topic, options):
    system.insert_backlog(topic, options.backlog)
    with system.relay() as relay:
        relay.wait_until_active()
        start = time.monotonic()
        system.wait_until_drained()
        elapsed = time.monotonic() - start

        wait_until("the relay has counted every message", lambda: relay.metric("delivered_total") >= options.backlog)
        peak = relay.process.peak_memory_bytes()

    system.discard_dead_rows()
    return {"backlog": options.backlog, "per_second": round(options.backlog / elapsed),
            "peak_mib": round(peak / (1 << 20), 1)}


def publish(system, topic, options):
    def run(publisher):
        results, elapsed = repeat(functools.partial(system.transfer, publisher, topic), options.seconds)
        system.wait_until_drained()
        return {"per_second": len(results) / elapsed}

    publishers = {"no_message": None, "message": "east", "message_no_relay": "west"}
    with system.relay():
        system.warm_up(topic)
        runs = compare({name: functools.partial(run, publisher) for name, publisher in publishers.items()}, options)

    system.connections["west"].execute("truncate vow_outbox")
    without_relay, _ = ratio(runs["message_no_relay"], runs["no_message"], "per_second")
    return summarize(runs, runs["message"], runs["no_message"], "per_second") | {"ratio_no_relay": without_relay}


def drain(system, topic, options):
    batches = max(1, round(BACKLOG_PER_SECOND * options.seconds / BATCH))
    producer, ids = system.new_producer(), [str(uuid.uuid4()) for _ in range(BATCH)]
    connection = system.connections["east"]
    connection.execute("create table bare_outbox (like vow_outbox including all)")

    def rate(function):
        start = time.monotonic()
        function()
        return {"per_second": batches * BATCH / (time.monotonic() - start)}

    def rate_with_backlog(table, function):
        system.insert_backlog(topic, batches * BATCH, table=table)
        result = rate(function)
        system.discard_dead_rows(table)
        return result

    def produce():
        for _ in range(batches):
            send_directly(producer, topic, ids)

    with system.relay():
        system.warm_up(topic)
        runs = compare({"producer": lambda: rate(produce),
                        "relay": lambda: rate_with_backlog("vow_outbox", system.wait_until_drained),
                        "select_and_delete": lambda: rate_with_backlog("bare_outbox", lambda: read_all(connection))},
                       options)

    slower = [min(pair, key=lambda result: result["per_second"])
              for pair in zip(runs["producer"], runs["select_and_delete"])]
    return summarize(runs, runs["relay"], slower, "per_second")


def read_all(connection):
    """Selects and deletes the rows of bare_outbox in batches."""
    connection.execute("set enable_seqscan = off")  # The table has no statistics.
    while rows := connection.execute(f"select * from bare_outbox order by seq limit {BATCH}", binary=True).fetchall():
        connection.execute("delete from bare_outbox where seq = any(%s::bigint[])", ([row[0] for row in rows],))
    connection.execute("reset enable_seqscan")


def latency(system, topic, options):
    producer = system.new_producer()

    # Both return a message's ID, and the start of its latency.
    def through_relay():
        return system.transfer("east", topic), time.time()

    def directly():
        message_id, start = str(uuid.uuid4()), time.time()
        send_directly(producer, topic, [message_id])
        return message_id, start

    def run(send):
        def sample():
            time.sleep(random.uniform(0, 0.02))  # Otherwise each message would meet the same phase of the polls.
            message_id, start = send()
            return arrival_time(consumer, message_id) - start

        latencies, _ = repeat(sample, options.seconds)
        return {"p50_ms": statistics.median(latencies) * 1000}

    with system.relay(), system.kafka.consume(topic) as consumer:
        for send in (through_relay, directly):
            arrival_time(consumer, send()[0])
        runs = compare({"relay": lambda: run(through_relay), "direct": lambda: run(directly)}, options)
    return summarize(runs, runs["relay"], runs["direct"], "p50_ms")


def arrival_time(consumer, message_id):
    """Waits for the only message that is in flight."""
    wait_until(f"{message_id} arrives", lambda: consumer.messages and consumer.messages[-1].id == message_id,
               interval=0.005)
    return consumer.messages[-1].received_at


def poll(system, topic, options):
    flags = ["--shared_preload_libraries=pg_stat_statements", "--pg_stat_statements.track_planning=on"]
    # A prepared transaction keeps the dead rows of a whole server.
    urls = {name: Postgres(system.sandbox, durable=True, flags=flags).url("postgres") for name in ("dead_rows", "clean")}
    connections = {name: system.connect(url) for name, url in urls.items()}
    with system.new_client() as client:
        for name, url in urls.items():
            create_outbox(vow.postgres.Postgres(client, name, url))
            connections[name].execute("create extension pg_stat_statements")

    def run(connection):
        def send():
            system.insert_backlog(topic, 1, connection)
            time.sleep(0.05)

        connection.execute("select pg_stat_statements_reset()")
        repeat(send, options.seconds / 2)
        return {"poll_us": connection.execute(POLL_TIME).fetchone()[0] * 1000}

    dirty = connections["dead_rows"]
    leave_dead_rows(system, topic, dirty, options.dead_rows)
    with system.relay(urls):
        for connection in connections.values():
            system.warm_up(topic, connection)
        runs = compare({name: functools.partial(run, each) for name, each in connections.items()}, options)

    return summarize(runs, runs["dead_rows"], runs["clean"], "poll_us") | {"full_scan_us": full_scan_us(dirty)}


def leave_dead_rows(system, topic, connection, count):
    """Deletes messages while an older branch is prepared, so that PostgreSQL cannot remove their rows."""
    connection.execute("begin")
    system.insert_backlog(topic, 1, connection)
    connection.execute("prepare transaction 'stuck'")

    system.insert_backlog(topic, count, connection)
    connection.execute("delete from vow_outbox")


def full_scan_us(connection):
    """Returns the time of a poll that starts at the first row, which shows that the dead rows still exist."""
    [[[plan]]] = connection.execute(f"explain (analyze, format json) select * from vow_outbox order by seq limit {BATCH}")
    return round(plan["Execution Time"] * 1000)


def takeover(system, topic, options):
    def run():
        arrival_time(consumer, system.transfer("east", topic))
        time.sleep(random.uniform(0, 1))  # The lease is renewed periodically.
        active = max(relays, key=lambda relay: relay.metric("active"))

        start = time.time()
        active.process.kill()
        seconds = arrival_time(consumer, system.transfer("east", topic)) - start
        active.start()
        return {"seconds": seconds}

    with contextlib.ExitStack() as stack:
        relays = [stack.enter_context(system.relay()) for _ in range(2)]
        consumer = stack.enter_context(system.kafka.consume(topic))
        runs = compare({"kill": run}, options)
    return summarize(runs, runs["kill"], [{"seconds": LEASE_SECONDS}] * options.rounds, "seconds")


# `memory` comes first, because it also warms up the broker's JIT compiler.
MEASUREMENTS = {each.__name__: each for each in (memory, drain, publish, latency, poll, takeover)}
