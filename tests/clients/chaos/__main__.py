"""One run: start the system, inject faults under load, let it settle, check it, and report."""
import json
import resource
import signal
import sys
import textwrap
import traceback

from chaos.checkers import wait_until_settled
from chaos.history import History
from chaos.load import Load
from chaos.options import parse_options
from chaos.plot import Plot
from chaos.workloads import WORKLOADS
from servers import Sandbox

PRINTED_PER_CHECKER = 3


def run(system, workload, history, options):
    """Returns the messages of each checker."""
    load = Load(workload, history, options)
    try:
        workload.drive(system, history, options)
    finally:
        load.stop()

    history.report("waiting for the last responses")
    load.wait_for_responses()
    history.report("waiting for recovery")
    wait_until_settled(workload.checkers, system, history, options)

    history.report("checking")
    return {checker.__name__: list(checker(system, history, options)) for checker in workload.checkers}


def summarize(workload, history, violations, options):
    return {"workload": options.workload, "seed": options.seed, "operations": len(history.operations),
            **history.outcomes(), "faults": len(history.injections), **workload.statistics(history),
            "violations": sum(map(len, violations.values()))}


def report(history, violations, summary, directory):
    for checker, messages in violations.items():
        print(f"{checker:14}{f'FAILED ({len(messages)})' if messages else 'ok'}")
        for message in messages[:PRINTED_PER_CHECKER]:
            print("   ", textwrap.shorten(message, 400))

    title = "{workload}, seed {seed}: {operations} operations, {faults} faults, {violations} violations"
    (directory / "plot.svg").write_text(Plot(history).svg(title.format(**summary)))
    (directory / "violations.json").write_text(json.dumps(violations, indent=2))
    print(f"The logs, plot.svg and violations.json are in {directory}")
    print(json.dumps(summary))


def main():
    options = parse_options()
    if options.print_needs:
        print(options.workload, *(sdk.name.lower() for sdk in options.sdks), *options.databases)
        return 0

    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the data directories are removed
    _, max_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))  # Frozen connections stay open until the end.

    print(f"Starting {options.workload} with --seed {options.seed}", flush=True)
    with Sandbox(f"chaos/{options.workload}-{options.seed}") as sandbox:
        workload = WORKLOADS[options.workload](sandbox, options)
        history = History()
        try:
            violations = run(workload.system, workload, history, options)
        except (AssertionError, OSError) as error:  # For example, no leader was elected.
            traceback.print_exc()
            violations = {"aborted": [str(error)]}

    summary = summarize(workload, history, violations, options)
    report(history, violations, summary, sandbox.logs)
    return 1 if summary["violations"] else 0


if __name__ == "__main__":
    sys.exit(main())
