"""Measures transfers between two PostgreSQL databases, with Vow or with a bare two-phase commit loop."""

import argparse
import contextlib
import json
import os
import random
import time
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import psycopg

import vow
from vow.postgres import Postgres

ACCOUNTS = 10_000
BALANCE = 1000
UPDATE = "update python_account set balance = balance + %s where id = %s"
Transfer = Callable[[], None]


@contextlib.contextmanager
def with_vow(options: argparse.Namespace) -> Iterator[list[Transfer]]:
    with vow.Client() as client:
        east = Postgres(client, "python-east", options.east, max_connections=options.threads)
        west = Postgres(client, "python-west", options.west, max_connections=options.threads)

        @client.transactional
        def transfer() -> None:
            east.connection().execute(UPDATE, (-1, random.randrange(ACCOUNTS)))
            west.connection().execute(UPDATE, (1, random.randrange(ACCOUNTS)))

        yield [transfer] * options.threads


@contextlib.contextmanager
def bare(options: argparse.Namespace) -> Iterator[list[Transfer]]:
    with contextlib.ExitStack() as stack:
        decisions = stack.enter_context(open(os.path.join(options.directory, "python-decisions"), "ab", buffering=0))

        def connect() -> Transfer:
            urls = {"east": options.east, "west": options.west}
            sides = {side: stack.enter_context(psycopg.connect(url, autocommit=True)) for side, url in urls.items()}

            def transfer() -> None:
                name = uuid.uuid4().hex
                for connection, amount in zip(sides.values(), (-1, 1), strict=True):
                    connection.execute("begin", prepare=False)
                    connection.execute(UPDATE, (amount, random.randrange(ACCOUNTS)))

                # The decision becomes durable between the two phases.
                for side, connection in sides.items():
                    connection.execute(f"prepare transaction '{name}-{side}'", prepare=False)
                decisions.write(f"commit {name}\n".encode())
                os.fdatasync(decisions)
                for side, connection in sides.items():
                    connection.execute(f"commit prepared '{name}-{side}'", prepare=False)

            return transfer

        yield [connect() for _ in range(options.threads)]


def repeat(transfers: list[Transfer], seconds: float) -> int:
    """Runs each function in a loop on its own thread, and returns the number of calls."""
    until = time.monotonic() + seconds

    def loop(transfer: Transfer) -> int:
        count = 0
        while time.monotonic() < until:
            transfer()
            count += 1
        return count

    with ThreadPoolExecutor(len(transfers)) as threads:
        return sum(threads.map(loop, transfers))


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mode", choices=("bare", "vow"), required=True)
    parser.add_argument("--east", required=True, help="URL of the debited database")
    parser.add_argument("--west", required=True, help="URL of the credited database")
    parser.add_argument("--threads", type=int, default=16)
    parser.add_argument("--seconds", type=float, default=8)
    parser.add_argument("--directory", required=True, help="directory for the decisions of the bare loop")
    return parser.parse_args()


def create_accounts(url: str) -> None:
    with psycopg.connect(url) as connection:
        connection.execute("drop table if exists python_account")
        connection.execute("create table python_account (id int primary key, balance bigint not null)")
        connection.execute(f"insert into python_account select generate_series(0, {ACCOUNTS - 1}), {BALANCE}")


def check_gain(url: str, expected: int) -> None:
    with psycopg.connect(url) as connection:
        [(gain,)] = connection.execute(f"select sum(balance - {BALANCE}) from python_account")
    if gain != expected:
        raise SystemExit(f"the balances in {url} have changed by {gain} instead of {expected}")


def main() -> None:
    options = parse_options()
    create_accounts(options.east)
    create_accounts(options.west)

    mode = with_vow if options.mode == "vow" else bare
    with mode(options) as transfers:
        warm_up = repeat(transfers, 1)
        started, cpu_started = time.monotonic(), time.process_time()
        count = repeat(transfers, options.seconds)
        elapsed, cpu = time.monotonic() - started, time.process_time() - cpu_started

    # Each transfer must have changed both databases exactly once.
    check_gain(options.east, -(warm_up + count))
    check_gain(options.west, warm_up + count)
    print(json.dumps({"per_second": round(count / elapsed, 1), "cpu_us": round(cpu / count * 1e6, 1)}))


if __name__ == "__main__":
    main()
