"""Compares the bank's throughput with one snapshot per second and with none, in alternating runs. See README.md."""
import argparse
import itertools
import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[1]), str(HERE.parents[1] / "tests/clients")]

from bench.rounds import alternate, medians, ratio
from chaos.snapshots.pauses import Pauses
from chaos.workloads.bank import ALL_ACCOUNTS, add_accounts
from conformance.program import ACCOUNTS, BALANCE, Database, Program
from conformance.sdks import CPP
from conformance.transfers import Transfer
from servers import Cluster, Mariadb, Postgres, Sandbox

CALLERS = 8
WARM_UP_SECONDS = 3


class Bank:
    """Three nodes, and one C++ service on each of two database servers. All of them flush to disk."""

    def __init__(self, sandbox):
        self.cluster = Cluster(sandbox)
        self._services = []
        for server_type in (Postgres, Mariadb):
            database = Database(server_type(sandbox, durable=True))
            add_accounts(database)
            self._services.append(Program(sandbox, CPP, self.cluster, database, is_proxied=False))

    def run(self, seconds, has_snapshots):
        with ThreadPoolExecutor(CALLERS) as pool:
            start = time.monotonic()
            callers = [pool.submit(self._transfer_until, number, start + seconds) for number in range(CALLERS)]
            snapshots = self._take_snapshots(start, start + seconds) if has_snapshots else 0
            commits = sum(caller.result() for caller in callers)

        return {"per_second": commits / seconds, "snapshots_per_second": snapshots / seconds}

    def _transfer_until(self, caller, end):
        """Returns the number of commits. No two callers use the same account."""
        accounts = itertools.cycle(range(caller, ALL_ACCOUNTS, CALLERS))
        commits = 0
        while time.monotonic() < end:
            response = Transfer(self._services, ["xa", "xa"], next(accounts)).run()
            assert response["outcome"] == "committed", response
            commits += 1
        return commits

    def _take_snapshots(self, start, end):
        """Checks the total in the middle of each second, and returns the number of snapshots."""
        readers = [{"resources": [service.name], "database": service.database.url,
                    "sql": ["SELECT sum(balance) FROM account"]} for service in self._services]
        count = 0
        while (due := max(start + count + 0.5, time.monotonic())) < end:
            time.sleep(max(0, due - time.monotonic()))
            response = self._services[0].post("/snapshot", readers=readers, timeout_ms=30_000)

            total = sum(int(balance) for [balance] in response.get("values", []))
            assert total == len(readers) * ACCOUNTS * BALANCE, response
            count += 1
        return count


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--seconds", type=float, default=5, help="duration of each run")
    parser.add_argument("--rounds", type=int, default=14, help="runs of each mode")
    options = parser.parse_args()

    with Sandbox("bench-snapshots") as sandbox:
        bank = Bank(sandbox)
        bank.run(WARM_UP_SECONDS, has_snapshots=False)

        def run(mode):
            result = bank.run(options.seconds, has_snapshots=mode == "with_snapshots")
            print(f"{mode:17} {result['per_second']:6.0f} transfers/s", flush=True)
            return result

        runs = alternate(("with_snapshots", "without_snapshots"), options.rounds, run)
        pauses = Pauses(bank.cluster)
        pauses.sample()

    result = {"benchmark": "snapshots", **{mode: medians(results, 2) for mode, results in runs.items()}}
    result["ratio"], result["ratio_range"] = ratio(runs["with_snapshots"], runs["without_snapshots"], "per_second")
    print(json.dumps(result | pauses.statistics(options.rounds * options.seconds)))


if __name__ == "__main__":
    main()
