"""Measures the cost of messages, and the relay against bare loops, in alternating runs. See README.md."""
import argparse
import json
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[1]), str(HERE.parents[1] / "tests/clients")]

from bench.messages.measurements import MEASUREMENTS
from bench.messages.system import System
from servers import Sandbox


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--seconds", type=float, default=3, help="duration of each run")
    parser.add_argument("--rounds", type=int, default=5, help="runs of each contender")
    parser.add_argument("--backlog", type=int, default=1_000_000, help="messages that `memory` drains")
    parser.add_argument("--dead-rows", type=int, default=300_000, help="deleted messages that `poll` leaves behind")
    parser.add_argument("--only", nargs="+", choices=MEASUREMENTS, help="run only these measurements")
    options = parser.parse_args()

    result = {"benchmark": "messages"}
    with Sandbox("bench-messages") as sandbox:
        system = System(sandbox)
        for name in options.only or MEASUREMENTS:
            print(name, flush=True)
            system.kafka.create_topic(name)
            result[name] = MEASUREMENTS[name](system, name, options)
            print(f"  {json.dumps(result[name])}", flush=True)
    print(json.dumps(result))


if __name__ == "__main__":
    main()
