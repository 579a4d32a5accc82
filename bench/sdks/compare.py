"""Compares the Python, Go and TypeScript SDKs with a bare two-phase commit loop in the same language, and enlisted pools
outside transactions with plain ones, in alternating runs."""
import argparse
import json
import os
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[1]), str(HERE.parents[1] / "tests/clients")]

from agent import Agent
from bench.rounds import alternate, medians, ratio
from processes import BUILD, ROOT
from servers import Cluster, Postgres, Sandbox

PROGRAMS = {"python": [BUILD / "venv/bin/python", ROOT / "participant-sdk/python/bench/main.py"],
            "go": [BUILD / "bench-go"],
            "typescript": ["node", ROOT / "participant-sdk/typescript/build/bench/main.js"]}
ENGINE = [BUILD / "venv/bin/python", ROOT / "participant-sdk/python/bench/engine.py"]


def compare(run, rounds, mode, baseline):
    """Returns the medians of both modes, and the median and range of the ratios of their throughput."""
    runs = alternate((mode, baseline), rounds, run)
    result = {name: medians(results) for name, results in runs.items()}
    result[f"ratio_to_{baseline}"], result["ratio_range"] = ratio(runs[mode], runs[baseline], "per_second")
    return result


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--seconds", type=int, default=8, help="duration of each run")
    parser.add_argument("--rounds", type=int, default=5, help="runs of each mode")
    parser.add_argument("--threads", type=int, default=16, help="concurrent transactions")
    parser.add_argument("--only", choices=[*PROGRAMS, "engine", "go-sql", "go-pgx", "node-pg"], help="run only this comparison")
    options = parser.parse_args()
    result = {"benchmark": "sdks", "threads": options.threads}
    with Sandbox("bench-sdks") as sandbox:
        cluster = Cluster(sandbox, 1)
        east, west = (Postgres(sandbox, durable=True).url("postgres") for _ in range(2))
        flags = ["--east", east, "--west", west, "--threads", options.threads, "--seconds", options.seconds,
                 "--directory", sandbox.directory()]
        environment = os.environ | {"VOW_ENDPOINTS": cluster.addresses("http.listen")}
        comparisons = {language: ([*program, *flags], "vow", "bare") for language, program in PROGRAMS.items()}
        comparisons["engine"] = ([*ENGINE, "--database", east, "--seconds", options.seconds], "enlisted", "plain")

        # Without a flush for each write, the disk does not hide the cost of the adapters.
        unflushed = [*PROGRAMS["go"], *flags, "--east", f"{east}?synchronous_commit=off",
                     "--west", f"{west}?synchronous_commit=off"]
        comparisons["go-sql"] = (unflushed, "enlisted", "plain")
        comparisons["go-pgx"] = (unflushed, "enlisted-pgx", "plain-pgx")
        comparisons["node-pg"] = ([*PROGRAMS["typescript"], *flags], "enlisted", "plain")

        for name in [options.only] if options.only else comparisons:
            command, *modes = comparisons[name]

            def run(mode, name=name, command=command):
                sandbox.run(name, [*command, "--mode", mode], environment=environment)
                line = (sandbox.logs / f"{name}.log").read_text().splitlines()[-1]
                print(f"{name:7} {mode:8} {line}", flush=True)
                return json.loads(line)

            # The agent would otherwise scan the databases of the other comparisons.
            agent = Agent(sandbox, cluster, {"typescript-east": east, "typescript-west": west}) if name == "typescript" else None
            if agent:
                agent.wait_until_serving()

            result[name] = compare(run, options.rounds, *modes)
            if agent:
                agent.process.kill()
    print(json.dumps(result))


if __name__ == "__main__":
    main()
