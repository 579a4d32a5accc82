"""Injects one fault at a time, and waits after each until every service commits again."""
import collections
import random
import time

from chaos.history import Injection, Operation
from chaos.system import describe

# Longer than any transaction's timeout, so a service that has not committed by then is not waiting for one.
STALL_SECONDS = 75


def shuffled_rounds(items, chooser):
    """Yields the items forever, each once in every round, so that a short run has no repetitions."""
    while True:
        yield from chooser.sample(items, len(items))


def schedule(system, options):
    """Yields faults and their targets. Faults with the same targets share their rounds, which spreads them evenly."""
    chooser = random.Random(f"{options.seed} schedule")
    rounds = {}
    for fault in shuffled_rounds(options.faults, chooser):
        targets = tuple(fault.targets(system, options).items())
        yield fault, *next(rounds.setdefault(targets, shuffled_rounds(targets, chooser)))


def wait_for_commits(history, expected, participants=lambda operation: operation.services):
    """Returns the time until each expected participant was in a new distributed commit. Stalled ones are missing."""
    since, position, delays = history.now(), len(history.operations), {}
    while set(expected) - delays.keys() and history.now() < since + STALL_SECONDS:
        time.sleep(0.1)
        recent = history.operations[position:]
        position += len(recent)

        for operation in recent:
            if operation.outcome == "committed" and operation.start >= since and len(operation.services) > 1:
                for participant in participants(operation):
                    delays.setdefault(participant, operation.end - since)
    return delays


def observe_recovery(system, history, injection):
    delays = wait_for_commits(history, system.services)
    affected = system.services_on(injection.promoted) if injection.promoted else system.services
    injection.pause = max(delays.get(service, STALL_SECONDS) for service in affected)
    injection.stalled = [service for service in system.services if service not in delays]

    result = "stalled" if injection.stalled else f"commits resumed after {injection.pause:.1f} s"
    history.report(f"  {result}; {history.outcomes()['committed']} of {len(history.operations)} operations committed")


def observe_partition(system, history, injection, fault):
    """Requires commits on the side of the majority, and only then heals the partition."""
    observe_recovery(system, history, injection)

    history.report("  healing")
    fault.heal(system)
    injection.end = history.now()


def count_names(faults):
    return collections.Counter(fault.name for fault in faults)


def is_complete(history, options):
    return (history.now() >= options.seconds
            and len(history.injections) >= options.injections
            and count_names(history.injections) >= count_names(options.faults * options.rounds)
            and len(history.kills()) >= options.kills
            and len(history.failovers()) >= options.failovers
            and history.outcomes()["committed"] >= options.commits)


def inject_faults(system, history, options, after_recovery=lambda: True, before_fault=lambda fault: True):
    """Returns when the run is complete, or a service has stalled.

    `before_fault` returns false to skip a fault, and `after_recovery` to prolong the run.
    """
    working = wait_for_commits(history, system.services)
    broken = [describe(service) for service in system.services if service not in working]
    assert not broken, f"no commits even without a fault: {', '.join(broken)}"

    chooser = random.Random(f"{options.seed} faults")
    for fault, description, target in schedule(system, options):
        time.sleep(chooser.uniform(0.3, 1.5))
        if not before_fault(fault):
            continue

        history.report(f"{fault.name} of {description}")

        start = history.now()
        fault.inject(system, target, chooser)
        injection = Injection(fault.name, description, start, history.now(), target if fault.promotes else None,
                              is_database_outage=fault.is_database_outage)
        history.injections.append(injection)

        if fault.is_partition:
            observe_partition(system, history, injection, fault)
        if not injection.stalled:
            observe_recovery(system, history, injection)
        if injection.stalled:
            return
        if after_recovery() and is_complete(history, options):
            break

    # One working mode ends a pause, but the others must have recovered too.
    roles = {role for operation in history.operations for role in operation.roles()}
    history.broken_roles = roles - wait_for_commits(history, roles, Operation.roles).keys()
