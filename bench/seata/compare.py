"""Runs the same Java client against Vow and against Seata's server, in alternating runs. See README.md."""
import argparse
import contextlib
import json
import statistics
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests/clients"))

from processes import BUILD, free_port, wait_until
from seata.service import BALANCE, LATEST, Database, Service, file_registry
from servers import Cluster, Postgres, Sandbox

ACCOUNTS = 10_000
THREADS = {"tcc": 64, "at": 16, "hot_row": 16}
BRANCHES = 2


def start_seata_server(sandbox):
    """Returns the process and its address."""
    port, directory = free_port(), sandbox.directory()
    settings = {"server.address": "127.0.0.1", "server.port": free_port(), "seata.server.service-port": port,
                "seata.store.mode": "file", "seata.store.file.flush-disk-mode": "sync",
                "seata.store.file.dir": directory / "store", "logging.file.path": directory / "logs",
                "logging.level.root": "warn"}
    process = sandbox.spawn("seata-server", [
        "java", "-Xmx2g", *(f"-D{key}={value}" for key, value in settings.items()),
        "-cp", (BUILD / "seata-server/classpath").read_text(), "io.seata.server.ServerApplication"],
        directory=directory)
    process.wait_for_port(port)
    return process, f"127.0.0.1:{port}"


class Contender:
    """A coordinator with its own client process and PostgreSQL server."""

    def __init__(self, stack, name, options):
        sandbox = stack.enter_context(Sandbox(f"bench-{name}"))
        if name == "vow":
            cluster = Cluster(sandbox, options.nodes)
            self.processes, address = [node.process for node in cluster.nodes], cluster.addresses("seata.listen")
        else:
            process, address = start_seata_server(sandbox)
            self.processes = [process]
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
    runs = {name: [] for name in contenders}
    for number in range(options.rounds):
        for name in sorted(contenders, reverse=number % 2 == 1):
            run = contenders[name].run(workload, options.seconds)
            runs[name].append(run)
            print(f"{workload:8} {name:6}", *(f"{key}={value:.0f}" for key, value in run.items()), flush=True)
    result = {name: {key: round(statistics.median(run[key] for run in runs[name]), 1) for key in runs[name][0]}
              for name in runs}
    for label, key in (("throughput_ratio", "per_second"), ("cpu_ratio", "cpu_us")):
        ratios = [vow[key] / seata[key] for vow, seata in zip(runs["vow"], runs["seata"])]
        result[label] = round(statistics.median(ratios), 3)
        result[f"{label}_range"] = [round(min(ratios), 3), round(max(ratios), 3)]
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
