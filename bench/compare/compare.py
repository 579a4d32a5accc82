"""Measures throughput against latency for Vow and Seata, with two empty TCC branches. See README.md."""
import argparse
import contextlib
import csv
import json
import os
import statistics
import subprocess
import sys
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[1]), str(HERE.parents[1] / "tests/clients")]

from bench.rounds import alternate, medians, ratio
from bench.seata.coordinators import start_coordinator
from processes import ROOT
from seata.service import Service, file_registry
from servers import Cluster, Sandbox

BINARIES = ROOT / "build/release/bench"
RAMP_UP_SECONDS = 1
BASELINE = "Seata with its Java client"
CONDITIONS = """\
Each thread runs one transaction of two empty TCC branches at a time. One coordinator node syncs every decision.
A transaction is complete when its commit returns, which in every series includes phase two:
- With Seata's Java client, either coordinator calls both confirms and awaits their results before it responds.
- The C++ SDK calls both confirms itself once the decision is durable, and reports the results in the background.
"""


class JavaClient:
    """Seata's client with its own coordinator."""

    def __init__(self, sandbox, coordinator):
        _, address = start_coordinator(sandbox, coordinator)
        self._service = Service(sandbox, file_registry(address), [])

    def latencies_us(self, threads, seconds):
        self._service.call("start_load", "TCC", threads, 0)
        time.sleep(RAMP_UP_SECONDS)
        latencies = self._service.call("latencies_us", seconds * 1000)
        self._service.call("stop_load")
        counters = self._service.call("counters")
        assert counters["failed"] == counters["unfinished_tcc"] == 0, f"{counters}; see {self._service.process.log}"
        return latencies


class CppClient:
    """The C++ SDK with its own Vow node."""

    def __init__(self, sandbox):
        self._sandbox = sandbox
        self._environment = os.environ | {"VOW_ENDPOINTS": Cluster(sandbox, 1).addresses("client.listen")}

    def latencies_us(self, threads, seconds):
        result = self._sandbox.directory() / "latencies.json"
        self._sandbox.run("load", [BINARIES / "vow_bench_tcc_load", "--threads", threads, "--seconds", seconds,
                                   "--ramp-up", RAMP_UP_SECONDS, "--json", result], environment=self._environment)
        return json.loads(result.read_text())


def measure(clients, series, threads, seconds):
    latencies_us = clients[series].latencies_us(threads, seconds)
    percentiles = statistics.quantiles(latencies_us, n=100, method="inclusive")
    run = {"per_second": len(latencies_us) / seconds, "p50_ms": percentiles[49] / 1000,
           "p99_ms": percentiles[98] / 1000}
    print(f"{series:28} threads={threads:<4}", *(f"{key}={value:.2f}" for key, value in run.items()), flush=True)
    return run


def compare(clients, options):
    """Returns one row of medians for each series and number of threads."""
    for series, client in clients.items():
        if isinstance(client, JavaClient):
            print(f"warming up {series}", flush=True)
            client.latencies_us(64, options.warmup)
    points = [(series, threads) for threads in options.threads for series in clients]
    runs = alternate(points, options.rounds, lambda point: measure(clients, *point, options.seconds))
    rows = []
    for (series, threads), results in runs.items():
        median, (lowest, highest) = ratio(results, runs[BASELINE, threads], "per_second")
        rows.append({"series": series, "threads": threads, **medians(results, 2),
                     "ratio_to_seata": median, "min_ratio": lowest, "max_ratio": highest})
    return sorted(rows, key=lambda row: (row["series"], row["threads"]))


def write_results(rows, directory):
    directory.mkdir(parents=True, exist_ok=True)
    table = directory / "throughput-latency.csv"
    with table.open("w") as file:
        writer = csv.DictWriter(file, rows[0], lineterminator="\n")
        writer.writeheader()
        writer.writerows(rows)
    subprocess.run(["gnuplot", HERE / "plot.gnuplot"], cwd=directory, check=True)
    print(f"\n{table.read_text()}\nwrote {table} and {table.with_suffix('.svg')}")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--seconds", type=int, default=4, help="duration of each run")
    parser.add_argument("--warmup", type=int, default=60, help="duration of the unmeasured run for the JIT compilers")
    parser.add_argument("--rounds", type=int, default=5, help="runs of each series for each number of threads")
    parser.add_argument("--threads", type=int, nargs="+", default=[1, 4, 16, 64, 256], help="concurrent transactions")
    parser.add_argument("--output", type=Path, default=BINARIES, help="directory for the CSV file and the plot")
    options = parser.parse_args()
    print(CONDITIONS, flush=True)
    with contextlib.ExitStack() as stack:
        seata, java, cpp = (stack.enter_context(Sandbox(f"bench-compare-{name}")) for name in ("seata", "java", "cpp"))
        rows = compare({BASELINE: JavaClient(seata, "seata"),
                        "Vow with Seata's Java client": JavaClient(java, "vow"),
                        "Vow with its C++ SDK": CppClient(cpp)}, options)
    write_results(rows, options.output)
    print(json.dumps({"benchmark": "compare", "results": rows}))


if __name__ == "__main__":
    main()
