"""Runs some tests of a project, and prints their errors. `./dev test --clients` must have run the suite before."""
import argparse

from servers import Sandbox
from upstream.harness import MODES, Run
from upstream.projects import PROJECTS

parser = argparse.ArgumentParser(prog="python3 -m upstream", description=__doc__)
parser.add_argument("project", choices=PROJECTS)
parser.add_argument("mode", choices=MODES)
parser.add_argument("selection", nargs=argparse.REMAINDER, help="arguments for the project's own test runner")
options = parser.parse_args()

Sandbox.log_root /= "upstream"
run = Run(PROJECTS[options.project], options.mode, options.selection)
for test, error in run.results.failed.items():
    print(f"FAILED {test}\n{error}")
print(f"{len(run.results.passed)} passed, {len(run.results.failed)} failed, {run.commits} commits; see {run.log}")
