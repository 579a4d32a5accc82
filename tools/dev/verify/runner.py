"""Runs steps, and records each of them before it starts and after it ends.

A result may be recorded only for the files that were tested. A step takes minutes, and reads its files at any time during
them: a user could edit a source, let the step compile it, and undo the edit before the step ends. So a step starts only if
its files equal the commit, and its pass counts only if none of them has been written since.

The runner may be killed at any time. If it recorded a step only at the end, then a seed that hangs would be forgotten, and
the next run would pass with another one. So the seed is recorded before the step starts.
"""
import dataclasses
import datetime
import fcntl
import os
import random
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from verify.record import Entry, Result, read_record, write_entry
from verify.status import duration, summary_of
from verify.step import Priority
from verify.tree import Commit

LOGS = Path("build/verify")
SUPERVISE = Path(__file__).with_name("supervise")

# These variables could replace a program under test with another build, or select fewer tests.
OVERRIDES = re.compile(r"VOW_(?!SKIP_PACKAGES$).*|GTEST_.*|FLOOD_BINARY|GOWORK|GOFLAGS|PYTEST_ADDOPTS")


def say(step, message):
    print(f"{time.strftime('%H:%M')}  {step.name}: {message}\n", end="", flush=True)  # one write, because of the threads


def lock_checkout():
    """Waits until no other verification runs in this checkout. Returns the open file that holds the lock."""
    LOGS.mkdir(parents=True, exist_ok=True)
    lock = (LOGS / "lock").open("w")
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        print("waiting for another verification in this checkout", flush=True)
        fcntl.flock(lock, fcntl.LOCK_EX)
    return lock


class Runner:
    def __init__(self, lock, minutes):
        """`minutes` is the time budget, or None."""
        self._lock = lock
        self._deadline = None if minutes is None else time.monotonic() + minutes * 60

    def run(self, steps):
        """Runs the steps that must be repeated, then the normal and the idle ones in parallel, then those that run alone."""
        record = read_record()
        repeated = [step for step in steps if step.name in record and record[step.name].must_be_repeated]
        others = {priority: [step for step in steps if step.priority is priority and step not in repeated]
                  for priority in Priority}

        self._run_in_order(repeated)
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(self._run_in_order, (others[Priority.NORMAL], others[Priority.IDLE])))
        self._run_in_order(others[Priority.ALONE])

    def _run_in_order(self, steps):
        for step in steps:
            if remedies := step.remedies():
                say(step, f"cannot run here: {'; '.join(remedies)}")
            elif self._deadline is not None and step.minutes * 60 > self._seconds_left():
                say(step, "does not fit into the remaining time")
            else:
                self._run_step(step)

    def _seconds_left(self):
        return None if self._deadline is None else self._deadline - time.monotonic()

    def _run_step(self, step):
        # Take the times before comparing the contents, or an edit between the two would escape both checks.
        commit = Commit()
        times = commit.change_times(step)
        if uncommitted := list(filter(step.covers, commit.uncommitted())):
            say(step, f"cannot run with uncommitted changes: {summary_of(uncommitted)}")
            return

        entry = starting_entry(step, commit)
        write_entry(step.name, entry)

        log = LOGS / f"{step.name.replace('/', '-')}.log"
        start = time.monotonic()
        status = self._execute(step, entry, log)
        entry = dataclasses.replace(entry, seconds=round(time.monotonic() - start))

        written = {path for path, _ in times.items() ^ commit.change_times(step).items()}
        changed = sorted(written.union(filter(step.covers, commit.uncommitted())))
        if status is None:
            say(step, "stopped, because the time is over")
        elif status != 0:
            write_entry(step.name, dataclasses.replace(entry, result=Result.FAILED, failures=entry.failures + 1))
            say(step, f"FAILED after {duration(entry.seconds)}. {log} ends with:\n{end_of(log)}")
        elif changed:
            say(step, f"the pass does not count, because files changed meanwhile: {summary_of(changed)}")
        else:
            write_entry(step.name, dataclasses.replace(entry, result=Result.PASSED))
            say(step, f"passed in {duration(entry.seconds)}")

    def _execute(self, step, entry, log):
        """Runs the step's command. Returns its exit status, or None if the deadline has stopped it."""
        command = step.command.replace("$SEED", str(entry.seed))
        say(step, command)

        environment = {name: value for name, value in os.environ.items() if not OVERRIDES.fullmatch(name)}
        environment |= {"VOW_WERROR": "ON", "VOW_REQUIRE_MYSQL": "1", "PYTHONDONTWRITEBYTECODE": "1"}
        niceness = "19" if step.priority is Priority.IDLE else "0"

        # The log is appended to, so that a pass does not erase the failure before it.
        with log.open("a") as output:
            print(f"== {entry.date}, commit {entry.commit}: {command}", file=output, flush=True)
            supervisor = subprocess.Popen([SUPERVISE, str(self._lock.fileno()), niceness, command], env=environment,
                                          stdin=subprocess.PIPE, stdout=output, stderr=output,
                                          pass_fds=[self._lock.fileno()], start_new_session=True)

        # Leaving the block closes the supervisor's standard input, which stops the step, and waits for its end.
        with supervisor:
            try:
                return supervisor.wait(self._seconds_left())
            except subprocess.TimeoutExpired:
                return None


def starting_entry(step, commit):
    """Returns the entry that stays in the record if the step's run never ends."""
    digest = commit.digest(step)
    result, failures = Result.UNFINISHED, 0
    seed = random.randrange(1, 1 << 31) if step.is_seeded else None

    if previous := read_record().get(step.name):
        if previous.result is Result.FAILED:
            result = Result.FAILED
        if previous.digest == digest:
            failures = previous.failures
        if previous.must_be_repeated and previous.seed is not None:
            seed = previous.seed

    today = datetime.datetime.now(datetime.UTC).date().isoformat()
    return Entry(result, today, commit.id, digest, 0, failures, seed)


def end_of(log):
    return "\n".join(f"    {line[:300]}" for line in log.read_text(errors="replace").splitlines()[-30:])
