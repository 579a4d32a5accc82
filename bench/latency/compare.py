"""Measures the latency that Vow adds to a request across one to eight services, in each SDK. See README.md."""
import argparse
import contextlib
import functools
import http.client
import json
import random
import statistics
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[1]), str(HERE.parents[1] / "tests/clients")]

from bench.latency.network import start_network
from bench.rounds import alternate, medians, ratio
from conformance.fleet import Fleet
from conformance.sdks import GO, JAVA, RELEASED_SDKS, TYPESCRIPT, previous
from processes import ROOT
from servers import Cluster, Postgres, Sandbox

OUTPUT = ROOT / "build/release/bench"
SDKS = {sdk.name.lower(): sdk for sdk in RELEASED_SDKS}
SERVICE_COUNTS = (1, 2, 4, 8)
THREADS = 16
HOT_ACCOUNTS = 8


def send_requests(fleet, next_request, seconds):
    """Sends one request after another, and returns their latencies in milliseconds."""
    latencies = []
    end = time.monotonic() + seconds

    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", fleet.initiator.port)) as connection:
        while time.monotonic() < end:
            body = json.dumps(next_request()).encode()
            start = time.monotonic()
            connection.request("POST", "/run", body, {"Content-Type": "application/json"})
            response = connection.getresponse().read()
            latencies.append(1000 * (time.monotonic() - start))
            assert json.loads(response)["outcome"] == "committed", response
    return latencies


class Comparison:
    """Both releases of one SDK, each with an initiator and eight services."""

    def __init__(self, sandbox, sdk, options):
        self._options = options
        cluster, server = Cluster(sandbox, 1), Postgres(sandbox, durable=True, flags=["--max_connections=600"])
        route = start_network(sandbox, options.delay_us)

        releases = {"vow": sdk, "previous": previous(sdk)}
        if sdk is GO:
            releases = {name: replace(go, command=(f"{go.command[0]}-optimized",)) for name, go in releases.items()}
        self._fleets = {name: Fleet(sandbox, release, cluster, server, max(SERVICE_COUNTS), route)
                        for name, release in releases.items()}

        # Without a JIT compiler, the warm-up only has to open the connections.
        warmup = options.warmup if sdk in (JAVA, TYPESCRIPT) else options.seconds
        for side in ("vow", "previous", "plain"):
            self._measure_latency(max(SERVICE_COUNTS), warmup, side)
        for side in self._fleets:
            self._measure_throughput(lambda thread: thread, warmup, side)

    def latency(self, services):
        measure = functools.partial(self._measure_latency, services, self._options.seconds)
        runs = alternate(("vow", "previous", "plain"), self._options.rounds, measure)

        def added(side):
            return [{"ms": result["ms"] - plain["ms"]} for result, plain in zip(runs[side], runs["plain"])]

        return {**{f"{side}_ms": medians(results, 1)["ms"] for side, results in runs.items()},
                "added_ms": medians(added("vow"), 1)["ms"],
                "previous_added_ms": medians(added("previous"), 1)["ms"],
                "added_to_previous": ratio(added("vow"), added("previous"), "ms")[0]}

    def throughput(self, choose_account):
        measure = functools.partial(self._measure_throughput, choose_account, 2 * self._options.seconds)
        runs = alternate(self._fleets, self._options.rounds, measure)
        return {**{f"{side}_per_second": medians(results)["per_second"] for side, results in runs.items()},
                "to_previous": ratio(runs["vow"], runs["previous"], "per_second")[0]}

    def _measure_latency(self, services, seconds, side):
        fleet = self._fleets["previous" if side == "previous" else "vow"]
        request = fleet.plain_request(services) if side == "plain" else fleet.request(services)

        with self._checking_balances(fleet, services) as latencies:
            latencies += send_requests(fleet, lambda: request, seconds)
        return {"ms": statistics.median(latencies)}

    def _measure_throughput(self, choose_account, seconds, side):
        fleet = self._fleets[side]

        def send(thread):
            return send_requests(fleet, lambda: fleet.request(2, choose_account(thread)), seconds)

        with self._checking_balances(fleet, 2) as latencies, ThreadPoolExecutor(THREADS) as pool:
            start = time.monotonic()
            for part in pool.map(send, range(THREADS)):
                latencies += part
            return {"per_second": len(latencies) / (time.monotonic() - start)}

    @contextlib.contextmanager
    def _checking_balances(self, fleet, services):
        """Yields a list for one element per request. The last service must have committed exactly that many updates."""
        database, requests = fleet.services[services - 1].database, []
        before = database.gain()
        yield requests
        assert database.gain() - before == len(requests), f"{database.name} lacks the work of a request"


def measure_sdk(name, options):
    with Sandbox(f"bench-latency-{name}") as sandbox:
        comparison = Comparison(sandbox, SDKS[name], options)
        measurements = {str(count): functools.partial(comparison.latency, count) for count in SERVICE_COUNTS}
        measurements["hot"] = functools.partial(comparison.throughput, lambda _: random.randrange(HOT_ACCOUNTS))
        measurements["disjoint"] = functools.partial(comparison.throughput, lambda thread: thread)

        results = {}
        for key, measure in measurements.items():
            results[key] = measure()
            print(f"{name:10} {key:8}", *(f"{metric}={value}" for metric, value in results[key].items()), flush=True)
        return results


def draw(results):
    rows = [["services", *results]]
    rows += [[count, *(result[str(count)]["added_ms"] for result in results.values())] for count in SERVICE_COUNTS]
    (OUTPUT / "latency.csv").write_text("".join(",".join(map(str, row)) + "\n" for row in rows))
    subprocess.run(["gnuplot", HERE / "plot.gnuplot"], cwd=OUTPUT, check=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--seconds", type=float, default=1, help="duration of each run")
    parser.add_argument("--warmup", type=float, default=10, help="duration of each unmeasured run of Java and TypeScript")
    parser.add_argument("--rounds", type=int, default=7, help="runs of each side")
    parser.add_argument("--delay-us", type=int, default=1000, help="round-trip time between any two processes")
    parser.add_argument("--only", choices=SDKS, help="measure only this SDK")
    options = parser.parse_args()

    results = {name: measure_sdk(name, options) for name in ([options.only] if options.only else SDKS)}
    if not options.only:
        draw(results)
    print(json.dumps({"benchmark": "latency", "round_trip_us": options.delay_us, **results}))


if __name__ == "__main__":
    main()
