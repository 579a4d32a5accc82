"""Compares the Python and Go SDKs with a bare two-phase commit loop in the same language, in alternating runs."""
import argparse
import json
import os
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[1]), str(HERE.parents[1] / "tests/clients")]

from bench.rounds import alternate, medians, ratio
from processes import BUILD, ROOT
from servers import Cluster, Postgres, Sandbox

PROGRAMS = {"python": [BUILD / "venv/bin/python", ROOT / "participant-sdk/python/bench/main.py"],
            "go": [BUILD / "bench-go"]}


def compare(run, rounds):
    """Returns the medians of both modes, and the median and range of the ratios of their throughput."""
    runs = alternate(("vow", "bare"), rounds, run)
    result = {mode: medians(results) for mode, results in runs.items()}
    result["ratio_to_bare"], result["ratio_range"] = ratio(runs["vow"], runs["bare"], "per_second")
    return result


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--seconds", type=int, default=8, help="duration of each run")
    parser.add_argument("--rounds", type=int, default=5, help="runs of each mode")
    parser.add_argument("--threads", type=int, default=16, help="concurrent transactions")
    parser.add_argument("--only", choices=PROGRAMS, help="run only this language")
    options = parser.parse_args()
    result = {"benchmark": "sdks", "threads": options.threads}
    with Sandbox("bench-sdks") as sandbox:
        node = Cluster(sandbox, 1).nodes[0]
        east, west = (Postgres(sandbox, durable=True).url("postgres") for _ in range(2))
        flags = ["--east", east, "--west", west, "--threads", options.threads, "--seconds", options.seconds,
                 "--directory", sandbox.directory()]
        environment = os.environ | {"VOW_ENDPOINTS": node.address("http.listen")}
        for language in [options.only] if options.only else PROGRAMS:
            def run(mode, language=language):
                sandbox.run(language, [*PROGRAMS[language], "--mode", mode, *flags], environment=environment)
                line = (sandbox.logs / f"{language}.log").read_text().splitlines()[-1]
                print(f"{language:7} {mode:5} {line}", flush=True)
                return json.loads(line)

            result[language] = compare(run, options.rounds)
    print(json.dumps(result))


if __name__ == "__main__":
    main()
