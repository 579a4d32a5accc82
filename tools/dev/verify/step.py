"""The types in which stages.py describes the verification."""
import dataclasses
import enum
import functools
import re
import subprocess


class Priority(enum.Enum):
    """How a step shares the machine."""

    NORMAL = enum.auto()  # It tolerates an IDLE step beside it.
    IDLE = enum.auto()  # It needs only CPU time, and gets what the NORMAL steps leave while they wait for servers.
    ALONE = enum.auto()  # It asserts latencies or saturates the machine, so nothing runs beside it.


@dataclasses.dataclass(frozen=True)
class Need:
    """A property of the machine that ./dev cannot provide by installing a package."""

    probe: str  # a shell command that succeeds if the machine has the property
    remedy: str


@functools.cache
def is_met(need):
    probe = subprocess.run(["timeout", "60", "bash", "-c", need.probe], stdin=subprocess.DEVNULL, capture_output=True, check=False)
    return probe.returncode == 0


@dataclasses.dataclass(frozen=True)
class Step:
    """The unit that is run and recorded.

    A step covers every file, except those that match `ignores` and not `reads`. So a new directory invalidates the step
    until the table says otherwise. A pattern names a file or a directory, and `*` stands for any part of a name. A pattern
    that starts with `*` applies in every directory.
    """

    name: str
    minutes: float  # an estimate for two cores, including the builds that no earlier step has made
    command: str  # a shell command; $SEED in it makes the step seeded
    ignores: tuple[str, ...] = ()
    reads: tuple[str, ...] = ()
    needs: tuple[Need, ...] = ()
    packages: tuple[str, ...] = ()  # names of lists in tools/dev/packages.sh
    priority: Priority = Priority.NORMAL
    is_report: bool = False  # It runs only on request, and is no part of the verdict.

    @property
    def is_seeded(self):
        return "$SEED" in self.command

    def covers(self, path):
        return not matches(self.ignores, path) or matches(self.reads, path)

    def remedies(self):
        """Returns what an operator must do before this machine can run the step."""
        return [need.remedy for need in self.needs if not is_met(need)]


def stage(name, *steps, **shared):
    """Returns the steps, named STAGE/STEP. A shared tuple is added to each step's own, and any other shared value replaces it."""
    def with_shared(step):
        fields = {key: value + getattr(step, key) if isinstance(value, tuple) else value for key, value in shared.items()}
        return dataclasses.replace(step, name=f"{name}/{step.name}", **fields)

    return [with_shared(step) for step in steps]


def matches(patterns, path):
    return bool(patterns) and expression_of(patterns).match(path) is not None


@functools.cache
def expression_of(patterns):
    def translate(pattern):
        directories = "(.*/)?" if pattern.startswith("*") else ""
        return directories + re.escape(pattern).replace(r"\*", "[^/]*") + "(/|$)"

    return re.compile("|".join(map(translate, patterns)))
