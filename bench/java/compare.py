"""Runs transfers between two databases through four transaction managers, in alternating runs. See README.md."""
import argparse
import json
import os
import statistics
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[1]), str(HERE.parents[1] / "tests/clients")]

from agent import Agent
from bench.rounds import alternate, medians, ratio
from bench.seata.coordinators import start_coordinator
from processes import ROOT
from seata.service import file_registry
from servers import SERVICE, Cluster, Mysql, Postgres, Sandbox

BUILD = ROOT / "build/java/vow-bench"
SERVERS = {"postgres": Postgres, "mysql": Mysql}
JDBC_URLS = {"postgres": "jdbc:postgresql://127.0.0.1:{}/{}?user={}",
             "mysql": "jdbc:mysql://127.0.0.1:{}/{}?user={}&sslMode=DISABLED"}
MANAGERS = ("bare", "vow", "atomikos", "seata")
ACCOUNTS = 10_000
HOT_ACCOUNTS = {"disjoint": 0, "hot": 8}


class Contender:
    """A JVM with its own two databases, and with its coordinator if it needs one."""

    def __init__(self, sandbox, server, manager, threads):
        self._server, self._threads, self._transfers = server, threads, 0
        self._databases = {resource: f"{manager}_{resource}" for resource in ("from", "to")}
        rows = ", ".join(f"({account}, 0)" for account in range(ACCOUNTS))
        for database in self._databases.values():
            server.create(database)
            server.query(database, f"CREATE TABLE account (id int PRIMARY KEY, balance bigint); INSERT INTO account VALUES {rows}")

        properties, environment = {"manager": manager, "org.slf4j.simpleLogger.defaultLogLevel": "warn"}, {}
        if manager == "vow":
            environment = self._start_vow(sandbox)
        if manager == "seata":
            properties |= self._start_seata(sandbox)

        urls = [JDBC_URLS[server.name].format(server.port, database, SERVICE) for database in self._databases.values()]
        command = ["java", "-Xmx1g", "-XX:+UseParallelGC", *(f"-D{key}={value}" for key, value in properties.items()),
                   "-cp", f"{BUILD}/*:{BUILD}/dependency/*", "Transfers", *urls, threads, ACCOUNTS, sandbox.directory()]

        self._log = sandbox.logs / f"{manager}.log"
        self._jvm = sandbox.enter_context(subprocess.Popen(
            list(map(str, command)), env=os.environ | environment, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=sandbox.enter_context(self._log.open("w"))))
        sandbox.callback(self._jvm.kill)

    def _start_vow(self, sandbox):
        cluster = Cluster(sandbox, 1)
        urls = {resource: self._server.url(database, SERVICE) for resource, database in self._databases.items()}
        Agent(sandbox, cluster, urls).wait_until_serving()
        return {"VOW_ENDPOINTS": cluster.addresses("http.listen")}

    @staticmethod
    def _start_seata(sandbox):
        _, address = start_coordinator(sandbox, "seata")
        return {"config.type": "file", "config.file.name": "file.conf", "service.vgroupMapping.default_tx_group": "default",
                **file_registry(address)}

    def run(self, workload, seconds):
        print(self._threads, 500, round(seconds * 1000), HOT_ACCOUNTS[workload], 1, file=self._jvm.stdin, flush=True)
        response = self._jvm.stdout.readline().split()
        assert response, f"the JVM has failed; see {self._log}"

        self._transfers += int(response[0])
        return {"per_second": float(response[1]), "p50_us": statistics.median(map(int, response[2:]))}

    def check_balances(self):
        totals = [int(*self._server.query(database, "SELECT sum(balance) FROM account")) for database in self._databases.values()]
        assert totals == [-self._transfers, self._transfers], f"{self._transfers} transfers have left the totals {totals}"


def compare(contenders, workload, options):
    """Returns the medians of each contender, and the medians of the ratios of Vow to each of the others."""
    def run(name):
        result = contenders[name].run(workload, options.seconds)
        print(f"{workload:8} {name:8}", *(f"{key}={value:.0f}" for key, value in result.items()), flush=True)
        return result

    runs = alternate(contenders, options.rounds, run)
    result = {name: medians(results) for name, results in runs.items()}
    for name in runs.keys() - {"vow"}:
        result[f"to_{name}"], result[f"to_{name}_range"] = ratio(runs["vow"], runs[name], "per_second")
    return result


def measure(database, options):
    with Sandbox(f"bench-java-{database}") as sandbox:
        server = SERVERS[database](sandbox, durable=True)
        contenders = {name: Contender(sandbox, server, name, options.threads) for name in options.managers.split(",")}
        for contender in contenders.values():
            contender.run("disjoint", options.warmup)

        result = {workload: compare(contenders, workload, options) for workload in HOT_ACCOUNTS}
        for contender in contenders.values():
            contender.check_balances()
        return result


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--seconds", type=float, default=3, help="duration of each run")
    parser.add_argument("--warmup", type=float, default=90, help="duration of the unmeasured run for the JIT compilers")
    parser.add_argument("--rounds", type=int, default=7, help="runs of each manager for each workload")
    parser.add_argument("--threads", type=int, default=16)
    parser.add_argument("--managers", default=",".join(MANAGERS), help="must include vow")
    parser.add_argument("--only", choices=SERVERS, help="run only on this database")
    options = parser.parse_args()

    results = {database: measure(database, options) for database in ([options.only] if options.only else SERVERS)}
    print(json.dumps({"benchmark": "java", "threads": options.threads, **results}))


if __name__ == "__main__":
    main()
