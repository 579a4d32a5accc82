"""One run: start the system, inject faults under load, let it settle, check it, and report."""
import collections
import contextlib
import datetime
import json
import os
import resource
import signal
import sys
import textwrap
import traceback

from chaos.checkers import wait_until_settled
from chaos.growth import growth
from chaos.history import History
from chaos.load import Load
from chaos.lock_time import PreparedWatch
from chaos.locks.clients import LockClients, lock_outcomes
from chaos.network import enter_private_network
from chaos.options import parse_options
from chaos.plot import Plot, plot_sizes
from chaos.sampler import Sampler
from chaos.workloads import workload_class
from servers import Sandbox

PRINTED_PER_CHECKER = 3


def disturb_and_settle(system, workload, history, options):
    load = Load(workload, history, options)
    try:
        with Sampler(system, history):
            workload.drive(system, history, options)
    finally:
        history.seconds = history.now()
        load.stop()

    history.report("waiting for the last responses")
    load.wait_for_responses()
    history.report("waiting for recovery")
    wait_until_settled(workload.checkers, system, history, options)


def run(system, workload, history, options):
    """Returns the messages of each checker."""
    # In other workloads, a branch may wait by design, as for the deadline of a registered transaction or for an operator.
    watched = system.agent_servers() if options.workload == "bank" else []
    lock_clients = LockClients(system, history, options) if options.partitions else None
    with PreparedWatch(watched, history), lock_clients or contextlib.nullcontext():
        disturb_and_settle(system, workload, history, options)

    history.report("checking")
    checkers = list(workload.checkers)
    if lock_clients:
        checkers.append(lock_clients.locks)
    if options.short_retentions:
        checkers.append(growth)
    return {checker.__name__: list(checker(system, history, options)) for checker in checkers}


def summarize(workload, history, violations, options):
    return {"workload": options.workload, "seed": options.seed, "seconds": round(history.seconds),
            "operations": len(history.operations), **history.outcomes(), "faults": len(history.injections),
            "faults_by_kind": collections.Counter(sorted(injection.name for injection in history.injections)),
            **workload.statistics(history),
            **({"lock_requests": lock_outcomes(history.lock_requests)} if options.partitions else {}),
            "violations": sum(map(len, violations.values()))}


def report(history, violations, summary, directory):
    for checker, messages in violations.items():
        print(f"{checker:14}{f'FAILED ({len(messages)})' if messages else 'ok'}")
        for message in messages[:PRINTED_PER_CHECKER]:
            print("   ", textwrap.shorten(message, 400))
    if "growth" not in violations:
        print(f"{'growth':14}not judged")

    title = "{workload}, seed {seed}: {operations} operations, {faults} faults, {violations} violations"
    (directory / "plot.svg").write_text(Plot(history).svg(title.format(**summary)))
    (directory / "violations.json").write_text(json.dumps(violations, indent=2))
    (directory / "sizes.svg").write_text(plot_sizes(history.samples, history.seconds))
    print(f"The logs, plot.svg, sizes.svg and violations.json are in {directory}")
    print(json.dumps(summary))


def save_results(path, summary, history):
    """Writes the input of report.py."""
    results = {"date": datetime.date.today().isoformat(), "cores": os.cpu_count(), "summary": summary,
               "samples": history.samples}
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(results))


def main():
    options = parse_options()
    if options.print_needs:
        print(options.workload, *(sdk.name.lower() for sdk in options.sdks), *options.databases,
              *(["java", "typescript"] if options.agents or options.workload == "upgrade" else []),
              *(["partitions"] if options.partitions else []), *(["haproxy"] if options.shared else []))
        return 0

    if options.partitions:
        enter_private_network()

    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the data directories are removed
    _, max_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))  # Frozen connections stay open until the end.

    if options.results:
        options.results.unlink(missing_ok=True)  # A run that crashes must not leave the results of an earlier one.

    print(f"Starting {options.workload} with --seed {options.seed}", flush=True)
    with Sandbox(f"chaos/{options.workload}-{options.seed}") as sandbox:
        workload = workload_class(options)(sandbox, options)
        history = History()
        try:
            violations = run(workload.system, workload, history, options)
        except (AssertionError, OSError) as error:  # For example, no leader was elected.
            traceback.print_exc()
            violations = {"aborted": [str(error)]}

    summary = summarize(workload, history, violations, options)
    report(history, violations, summary, sandbox.logs)
    if options.results:
        save_results(options.results, summary, history)
    return 1 if summary["violations"] else 0


if __name__ == "__main__":
    sys.exit(main())
