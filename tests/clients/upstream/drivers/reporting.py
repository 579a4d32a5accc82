"""The parts that the drivers of Python projects share."""
import json
import os

MODE = os.environ["UPSTREAM_MODE"]
TIMEOUT = 30  # of each transaction; a test that waits for one of its own locks takes this long


def record(test, error=None):
    with open(os.environ["UPSTREAM_RESULTS"], "a") as results:
        print(json.dumps({"test": test, "error": error}), file=results)
