"""Decides from the record which steps still have to run, and prints the table and the verdict."""
import dataclasses
import enum

from verify.record import RECORD, Entry, Result, read_record
from verify.step import Priority, Step
from verify.tree import Commit


class State(enum.Enum):
    PASSED = "passed"
    FAILED = "FAILED"
    UNFINISHED = "unfinished"
    OUTDATED = "outdated"  # It has passed, but with other files or another command.
    MISSING = "missing"


@dataclasses.dataclass(frozen=True)
class Status:
    step: Step
    entry: Entry | None
    state: State
    notes: list[str]


def statuses_of(steps):
    commit, record = Commit(), read_record()
    uncommitted = commit.uncommitted()
    return [status_of(step, record.get(step.name), commit, uncommitted) for step in steps]


def status_of(step, entry, commit, uncommitted):
    state, notes = recorded_state(step, entry, commit)

    # The record speaks of the commit, but a user with uncommitted changes would take a pass to include them.
    if paths := list(filter(step.covers, uncommitted)):
        notes.append(f"uncommitted: {summary_of(paths)}")
        if state is State.PASSED:
            state = State.OUTDATED

    if state is not State.PASSED and (remedies := step.remedies()):
        notes.append(f"cannot run here: {'; '.join(remedies)}")
    return Status(step, entry, state, notes)


def recorded_state(step, entry, commit):
    """Returns the state of the step for the commit, and a list of notes."""
    if entry is None:
        return State.MISSING, []

    if entry.result is not Result.PASSED:
        state = State.FAILED if entry.result is Result.FAILED else State.UNFINISHED
        return state, [] if entry.seed is None else [f"seed {entry.seed}"]

    if entry.digest != commit.digest(step):
        changed = commit.changed_since(entry.commit)
        if changed is None:
            return State.OUTDATED, [f"changed since commit {entry.commit}, which this clone lacks"]
        return State.OUTDATED, [f"changed: {summary_of(list(filter(step.covers, changed)) or ['its command'])}"]

    return State.PASSED, [f"flaky: {entry.failures} earlier run(s) failed with the same files"] if entry.failures else []


def summary_of(paths):
    return paths[0] if len(paths) == 1 else f"{paths[0]} and {len(paths) - 1} more"


def duration(seconds):
    return f"{seconds:.0f} s" if seconds < 60 else f"{seconds / 60:.0f} min"


def show_table(statuses):
    """Prints a line for each step, with its recorded duration if it has passed, and otherwise with the estimate."""
    for status in statuses:
        time = duration(status.entry.seconds) if status.state is State.PASSED else f"~{duration(status.step.minutes * 60)}"
        print(f"{status.step.name:26} {status.state.value:10} {time:>8}  {'; '.join(status.notes)}".rstrip())


def show_verdict(statuses):
    """Prints whether the commit is verified, given the statuses of all steps. Returns whether it is."""
    required = [status for status in statuses if not status.step.is_report]
    remaining = [status.step for status in required if status.state is not State.PASSED]

    # Renaming a step must not drop its failed seed.
    names = {status.step.name for status in statuses}
    orphans = [name for name, entry in read_record().items() if entry.must_be_repeated and name not in names]
    for name in orphans:
        print(f"{name} has not passed, and is no longer a step. Give its line in {RECORD} to the step that replaces it.")

    if not remaining and not orphans:
        print(f"Commit {Commit().id} is verified: all {len(required)} steps have passed.")
        return True

    # The idle steps run beside the others.
    idle = sum(step.minutes for step in remaining if step.priority is Priority.IDLE)
    normal = sum(step.minutes for step in remaining if step.priority is Priority.NORMAL)
    alone = sum(step.minutes for step in remaining if step.priority is Priority.ALONE)
    print(f"Commit {Commit().id} is not verified: {len(remaining)} of {len(required)} steps remain, "
          f"for about {duration((max(idle, normal) + alone) * 60)}.")
    return False
