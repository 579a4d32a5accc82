"""The checkers that workloads share. Each yields a message for each violation, under the function's name."""
import collections
import contextlib
import re

from chaos import retentions
from chaos.nemesis import STALL_SECONDS
from chaos.system import describe
from processes import wait_until

# The errors that tell an operator to repair a branch or a step, or that reject a database.
ALARMS = re.compile(rb"VOW-(?:5016|5017|5033|5037|5222|5223)|is connected to (?:a copy|another database|a database of)")
# The checkers whose violations recovery removes. A workload may have its own checker under one of these names.
TRANSIENT = ("unfinished", "prepared", "outboxes", "findings")


def wait_until_settled(checkers, system, history, options):
    """Gives recovery its time. The checkers report whatever remains."""
    if system.strays:
        system.strays.stop()  # Their findings are true.
    transient = [checker for checker in checkers if checker.__name__ in TRANSIENT]

    def is_settled():
        return not any(any(checker(system, history, options)) for checker in transient)

    with contextlib.suppress(AssertionError):
        wait_until("all work has finished", is_settled, STALL_SECONDS, interval=0.5)


def unfinished(system, history, options):
    for kind in ("transactions", "sagas"):
        for work in system.cluster.get(f"/v1/{kind}?unfinished=true")[kind]:
            yield f"one of the {kind} has not finished: {work}"


def prepared(system, history, options):
    for server in system.servers.values():
        if branches := server.prepared_branches():
            yield f"{server.name} has prepared branches: {' '.join(branches)}"
    for service in system.services:
        if reservations := service.database.reservations():
            yield f"{describe(service)} has reservations: {' '.join(reservations)}"


def outboxes(system, history, options):
    for service in system.pipeline.publishers:
        if count := int(service.database.query("SELECT count(*) FROM vow_outbox")[0]):
            yield f"{describe(service)} has {count} messages in its outbox"


def findings(system, history, options):
    for finding in system.cluster.get("/v1/status")["findings"]:
        yield f"{finding['kind']}: {finding['message']} {finding.get('error', '')}"


def participant_processes(system):
    """Returns the processes of the services and the agents by their descriptions."""
    owners = {describe(service): service for service in system.services}
    for processes in system.further_processes.values():
        owners |= {f"a further process of {describe(process)}": process for process in processes}
    if system.agents:
        owners |= system.agents.by_name
    return {description: owner.process for description, owner in owners.items()}


def alarms(system, history, options):
    """Reads the logs, because an alarm is false even if it has cleared by the end."""
    for description, process in participant_processes(system).items():
        for code, count in collections.Counter(ALARMS.findall(process.log.read_bytes())).items():
            yield f"{description} has logged {code.decode()} {count} times"


def audit(system, history, options):
    databases = [f"--db={service.name}={service.database.url}" for service in system.services]
    # A new connection gets no response if it happens to reuse the port of one that a failover has silenced.
    for is_last in (False, True):
        try:
            system.cluster.vow("audit", *databases, *(retentions.AUDIT_FLAGS if options.short_retentions else ()))
            return
        except OSError as error:
            if is_last or "the server did not respond" not in str(error):
                yield str(error).partition(" failed: ")[2]
                return


def processes(system, history, options):
    nodes = {node.name: node.process for node in system.cluster.nodes}
    for description, process in (nodes | participant_processes(system)).items():
        if not process.is_running():
            yield f"{description} has exited; see {process.log}"
        if b"DATA RACE" in process.log.read_bytes():
            yield f"{description} has a data race; see {process.log}"


def memory_kills(system, history, options):
    for name, count in (system.memory_limit.kills() if system.memory_limit else {}).items():
        if count:
            yield f"the kernel has killed {name} at its memory limit of {options.memory_limit} MiB"


def responses(system, history, options):
    for operation in history.operations:
        if operation.error:
            services = ", ".join(map(describe, operation.services))
            yield f"{operation.kind} at {operation.start:.1f} s through {services}: {operation.error}"


def progress(system, history, options):
    for injection in history.injections:
        cause = f"the {injection} at {injection.start:.1f} s"
        if injection.stalled:
            yield f"no commit for {STALL_SECONDS} s after {cause}: {', '.join(map(describe, injection.stalled))}"
        elif injection.promoted and injection.pause > options.max_pause:
            yield f"commits resumed only {injection.pause:.1f} s after the promotion in {cause}"

    for service, mode in history.broken_roles:
        yield f"{describe(service)} does not commit in the mode {mode} after the last fault"

    # An operation that always fails would satisfy all other checkers.
    committed = {operation.kind for operation in history.operations if operation.outcome == "committed"}
    for kind in sorted({operation.kind for operation in history.operations} - committed):
        yield f"no operation of the kind {kind} has committed"


CHECKERS = (unfinished, prepared, findings, alarms, audit, processes, memory_kills, responses, progress)
