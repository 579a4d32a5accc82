"""Runs the same Java client against Vow and against Seata's server, in alternating runs. See README.md."""
import argparse
import contextlib
import json
import sys
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[1]), str(HERE.parents[1] / "tests/clients")]

from bench.rounds import alternate, medians, ratio
from bench.seata.coordinators import start_coordinator
from processes import wait_until
from seata.service import BALANCE, LATEST, Database, Service, file_registry
from servers import Postgres, Sandbox

ACCOUNTS = 10_000
THREADS = {"tcc": 64, "at": 16, "hot_row": 16}
BRANCHES = 2


class Contender:
    """A coordinator with its own client process and PostgreSQL server."""

    def __init__(self, stack, name, options):
        sandbox = stack.enter_context(Sandbox(f"bench-{name}"))
        self.processes, address = start_coordinator(sandbox, name, options.nodes)
        postgres = Postgres(sandbox, durable=True)
        self.databases = [Database(postgres, database, ACCOUNTS) for database in ("at_first", "at_second")]
        self.service = Service(sandbox, file_registry(address), self.databases, options.client)

    def sample(self, workload):
        """Returns cumulative counters. A transaction has finished once it is confirmed or its undo records are gone."""
        unfinished = 0 if workload == "tcc" else sum(database.undo_records() for database in self.databases)
        counters = self.service.call("counters")
        unfinished += counters["unfinished_tcc"]
        return {"time": time.monotonic(), "finished": counters["committed"] - unfinished / BRANCHES,
                "unfinished": unfinished, "failed": counters["failed"],
                "cpu": sum(process.cpu_seconds() for process in self.processes),
                "client_cpu": self.service.process.cpu_seconds()}

    def run(self, workload, seconds):
        """Measures an interval under steady load, then waits for phase two, so that it does not slow the next run."""
        self.service.call("start_load", workload.upper(), THREADS[workload], ACCOUNTS)
        time.sleep(3)  # Both the client and Seata's server run phase two of AT commits once a second.
        first = self.sample(workload)
        time.sleep(seconds)
        last = self.sample(workload)
        self.service.call("stop_load")
        wait_until("phase two has finished", lambda: self.sample(workload)["unfinished"] <= 0, timeout=600)
        change = {key: last[key] - first[key] for key in first}
        finished = max(change["finished"], 1)
        return {"per_second": finished / change["time"], "failed_per_second": change["failed"] / change["time"],
                "cpu_us": change["cpu"] / finished * 1e6, "client_cpu_us": change["client_cpu"] / finished * 1e6}

    def check_balances(self):
        total = sum(database.query("SELECT sum(balance) FROM account")[0] for database in self.databases)
        assert total == BRANCHES * ACCOUNTS * BALANCE, f"the sum of the balances has changed to {total}"


def compare(contenders, workload, options):
    """Returns the medians of each contender, and the medians of the ratios of Vow to Seata."""
    for contender in contenders.values():
        contender.run(workload, options.warmup)

    def run(name):
        result = contenders[name].run(workload, options.seconds)
        print(f"{workload:8} {name:6}", *(f"{key}={value:.0f}" for key, value in result.items()), flush=True)
        return result

    runs = alternate(contenders, options.rounds, run)
    result = {name: medians(results, 1) for name, results in runs.items()}
    for label, key in (("throughput_ratio", "per_second"), ("cpu_ratio", "cpu_us")):
        result[label], result[f"{label}_range"] = ratio(runs["vow"], runs["seata"], key)
    return result


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--seconds", type=float, default=10, help="duration of each run")
    parser.add_argument("--warmup", type=float, default=45, help="duration of the unmeasured run for the JIT compilers")
    parser.add_argument("--rounds", type=int, default=5, help="runs of each coordinator for each workload")
    parser.add_argument("--nodes", type=int, default=1, help="size of the Vow cluster")
    parser.add_argument("--client", default=LATEST, help="version of the client")
    parser.add_argument("--only", choices=THREADS, help="run only this workload")
    options = parser.parse_args()
    result = {"benchmark": "seata", "client": options.client, "nodes": options.nodes}
    with contextlib.ExitStack() as stack:
        contenders = {name: Contender(stack, name, options) for name in ("vow", "seata")}
        for workload in [options.only] if options.only else THREADS:
            result[workload] = compare(contenders, workload, options)
        memory = {}
        for name, contender in contenders.items():
            contender.check_balances()
            memory[name] = sum(process.peak_memory_bytes() for process in contender.processes)
        result["peak_memory_bytes"] = memory
        result["memory_ratio"] = round(memory["vow"] / memory["seata"], 3)
    print(json.dumps(result))


if __name__ == "__main__":
    main()
