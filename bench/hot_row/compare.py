"""Measures the rate of orders that all take from one row, with TCC, with `xa` and with Seata's AT mode. See README.md."""
import argparse
import contextlib
import functools
import http.client
import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[1]), str(HERE.parents[1] / "tests/clients")]

from bench.latency.network import start_network
from bench.rounds import alternate, medians, ratio
from bench.seata.coordinators import start_coordinator
from conformance.fleet import ENVIRONMENT, as_request, deposit, start_agent
from conformance.program import Database, Program
from conformance.sdks import JAVA
from mixed.java import JavaDatabase, JavaProgram
from processes import wait_until
from seata.service import file_registry
from servers import Cluster, Postgres, Sandbox

HOT_ACCOUNT = 0
SIDES = ("tcc", "xa", "at")


def start_vow_services(sandbox, cluster, server, route):
    databases = [Database(server) for _ in range(3)]
    start_agent(sandbox, cluster, databases, route)

    environment = {name: value for name, value in ENVIRONMENT.items() if name != "BANK_XA_ONLY"}
    return [Program(sandbox, JAVA, cluster, database, environment, is_proxied=False, route=route) for database in databases]


def start_seata_services(sandbox, cluster, server, route):
    _, address = start_coordinator(sandbox, "seata")
    settings = file_registry(f"127.0.0.1:{route(int(address.partition(':')[2]))}")
    return [JavaProgram(sandbox, cluster, JavaDatabase(server), settings, route) for _ in range(3)]


def work(side, account):
    """The try does all the work, so the confirm has no statement of the application."""
    if side == "tcc":
        return {"tcc": {"try": [deposit(account)], "confirm": [], "cancel": [deposit(account).replace("+", "-")]}}
    return {side: [deposit(account)]}


def send_orders(programs, side, seconds, account):
    """Sends one order after another, and returns the numbers of those that have committed and failed."""
    initiator, stock, payments = programs
    body = json.dumps(as_request([stock.call(work(side, HOT_ACCOUNT)), payments.call(work(side, account))]))
    outcomes, end = [], time.monotonic() + seconds

    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", initiator.port)) as connection:
        while time.monotonic() < end:
            connection.request("POST", "/run", body, {"Content-Type": "application/json"})
            outcomes.append(json.loads(connection.getresponse().read())["outcome"])
    return outcomes.count("committed"), len(outcomes) - outcomes.count("committed")


def measure(programs, callers, seconds, side):
    services = programs[side]
    before = [service.database.gain() for service in services[1:]]

    with ThreadPoolExecutor(callers) as pool:
        start = time.monotonic()
        counts = list(pool.map(functools.partial(send_orders, services, side, seconds), range(1, callers + 1)))
        elapsed = time.monotonic() - start
    committed, failed = map(sum, zip(*counts))

    # Seata reverts a failed order in the background.
    expected = [gain + committed for gain in before]
    wait_until(f"both databases have the orders of {side}",
               lambda: [service.database.gain() for service in services[1:]] == expected)
    return {"per_second": committed / elapsed, "failed_per_second": failed / elapsed}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--seconds", type=float, default=4, help="duration of each run")
    parser.add_argument("--warmup", type=float, default=20, help="duration of the unmeasured run of each side")
    parser.add_argument("--rounds", type=int, default=7, help="runs of each side")
    parser.add_argument("--callers", type=int, default=8, help="concurrent orders")
    parser.add_argument("--delay-us", type=int, default=1000, help="round-trip time between any two processes")
    options = parser.parse_args()

    with Sandbox("bench-hot-row") as sandbox:
        cluster, server = Cluster(sandbox, 1), Postgres(sandbox, durable=True, flags=["--max_connections=600"])
        route = start_network(sandbox, options.delay_us)
        vow = start_vow_services(sandbox, cluster, server, route)
        programs = {"tcc": vow, "xa": vow, "at": start_seata_services(sandbox, cluster, server, route)}

        for side in SIDES:
            measure(programs, options.callers, options.warmup, side)
        runs = alternate(SIDES, options.rounds, functools.partial(measure, programs, options.callers, options.seconds))

    ratios = {f"tcc_to_{side}": ratio(runs["tcc"], runs[side], "per_second") for side in SIDES[1:]}
    rates = {side: medians(results) for side, results in runs.items()}
    print(json.dumps({"benchmark": "hot_row", "round_trip_us": options.delay_us, **rates, **ratios}))


if __name__ == "__main__":
    main()
