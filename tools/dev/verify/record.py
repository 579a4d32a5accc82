"""The record of the verification: a committed text file with one line for each step."""
import dataclasses
import enum
import os
import sys
import threading
from pathlib import Path

RECORD = Path("tests/verification.txt")
HEADER = "# Written by `./dev verify`. tools/dev/verify/README.md explains the columns.\n"
COLUMNS = ("# step", "result", "date", "commit", "digest", "seconds", "failures", "seed")

_writing = threading.Lock()  # Two steps may end at the same time.


class Result(enum.Enum):
    UNFINISHED = "unfinished"  # It is running, was interrupted, or passed while its files changed.
    FAILED = "failed"
    PASSED = "passed"


@dataclasses.dataclass(frozen=True)
class Entry:
    """The last run of a step."""

    result: Result
    date: str
    commit: str  # only to name a changed file; a rebase does not invalidate the entry
    digest: str  # of the step's command and of the files that it covers
    seconds: int
    failures: int  # of all runs with this digest
    seed: int | None

    @property
    def must_be_repeated(self):
        """Returns whether the run may have found a fault, so that only a pass with the same seed may replace it."""
        return self.result is Result.FAILED or (self.result is Result.UNFINISHED and self.seed is not None)


def read_record():
    """Returns the entries by the names of their steps. Exits if a line is malformed, because it may hold a failed seed."""
    entries = {}
    lines = RECORD.read_text().splitlines() if RECORD.exists() else []
    for number, line in enumerate(lines, 1):
        if not line or line.startswith("#"):
            continue

        try:
            name, result, date, commit, digest, seconds, failures, seed = line.split()
            entry = Entry(Result(result), date, commit, digest, int(seconds), int(failures), None if seed == "-" else int(seed))
        except ValueError:
            sys.exit(f"dev: {RECORD}:{number} is malformed. After a merge conflict, keep a line that has not passed.")
        if name in entries:
            sys.exit(f"dev: {RECORD}:{number} repeats the step {name}. Keep a line that has not passed.")
        entries[name] = entry
    return entries


def write_entry(name, entry):
    """Replaces one entry. The rename is atomic, so a kill leaves either the old record or the new one."""
    with _writing:
        entries = read_record() | {name: entry}
        lines = [format_line(COLUMNS)] + [format_entry(*item) for item in sorted(entries.items())]

        temporary = RECORD.with_name(f"{RECORD.name}.new")
        with temporary.open("w") as file:
            file.write(HEADER + "".join(lines))
            file.flush()
            os.fsync(file.fileno())
        temporary.replace(RECORD)


def format_entry(name, entry):
    seed = "-" if entry.seed is None else entry.seed
    return format_line((name, entry.result.value, entry.date, entry.commit, entry.digest, entry.seconds, entry.failures, seed))


def format_line(fields):
    return "{:<26} {:<10} {:<10} {:<12} {:<16} {:>7} {:>8} {}\n".format(*fields)
