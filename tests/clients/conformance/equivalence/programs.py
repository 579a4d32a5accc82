"""Programs, their generator, and their simplifications."""
import itertools
import random
from dataclasses import dataclass, field, replace

ROWS_PER_REQUEST = 3
MAX_REQUESTS = 8
READS = ("read",)
LOCKS = ("lock_for_update", "lock_for_share")
WRITES = ("update", "insert", "delete")

# The ways in which a handler ends, with the status of its response. `handled` is an exception that the framework has
# turned into a 200.
STATUSES = {"success": 200, "not_found": 404, "handled": 200, "exception": 500}


@dataclass(frozen=True)
class Statement:
    kind: str  # one of READS, LOCKS and WRITES, or `caught_error`
    row: int
    number: int  # unique in its program; it labels a read, and determines a written value


@dataclass(frozen=True)
class Savepoint:
    steps: tuple
    is_reverted: bool


@dataclass(frozen=True)
class Request:
    """The function of the initiator, or a call with its handler."""

    service: str
    steps: tuple
    ending: str = "success"
    reaction: str = "propagate"  # of the caller to a failure; it may also `expect` its status, or `ignore` it


@dataclass(frozen=True)
class Program:
    mode: str
    root: Request

    @property
    def services(self):
        return sorted({step.service for step in walk(self.root) if isinstance(step, Request)})

    def __str__(self):
        return "\n".join([f"in the mode {self.mode}:", *_describe(self.root, "  ")])


def walk(step):
    yield step
    for child in getattr(step, "steps", ()):
        yield from walk(child)


def _describe(step, indent):
    match step:
        case Statement(kind, row, number):
            yield f"{indent}{number}: {kind} row {row}"
        case Savepoint(_, is_reverted):
            yield f"{indent}savepoint, {'rolled back' if is_reverted else 'released'}"
        case Request(service, _, ending, reaction):
            yield f"{indent}{service}, ending with {ending}" + (f"; on a failure, {reaction}" if reaction != "propagate" else "")

    for child in getattr(step, "steps", ()):
        yield from _describe(child, indent + "  ")


@dataclass
class Generator:
    """Draws one program. It uses few services and rows, so that repeated calls, diamonds and callbacks are common."""

    mode: str
    seed: int
    services: dict  # true for the name of each service whose SDK sees its statements and responses
    _numbers: object = field(default_factory=lambda: itertools.count(1))
    _requests: int = 0

    def program(self):
        self._random = random.Random(f"{self.mode}.{self.seed}")
        names = sorted(self.services)
        initiator = names[self.seed % len(names)]
        self._callees = self._random.sample(names, min(len(names), self._random.choice((1, 2, 2, 3, 4))))

        # With many writes, the mode `single` would reject nearly every program.
        self._write_share = self._random.choice((0.1, 0.25, 0.5) if self.mode == "single" else (0.4, 0.6))
        ending = "exception" if self._random.random() < 0.04 else "success"
        return Program(self.mode, Request(initiator, self._body(initiator, depth=0), ending))

    def _body(self, service, depth):
        # In the mode `separate`, the application promises that no two requests use one row.
        first_row = 1 + (self._requests * ROWS_PER_REQUEST if self.mode == "separate" else 0)
        self._requests += 1

        rows = range(first_row, first_row + ROWS_PER_REQUEST)
        count = self._random.randint(2, 6) if depth == 0 else self._random.randint(1, 3)
        return tuple(self._step(service, depth, rows, may_call=True) for _ in range(count))

    def _step(self, service, depth, rows, may_call):
        call_share = (0.7, 0.25, 0.15, 0)[depth] if may_call and self._requests < MAX_REQUESTS else 0
        if self._random.random() < call_share:
            return self._call(depth + 1)

        if self._random.random() < self._write_share / 5:
            # An SDK that sees no statements cannot notice that a call is inside a reverted savepoint.
            is_reverted = self._random.random() < 0.6
            may_call = may_call and (self.services[service] or not is_reverted)
            return Savepoint(tuple(self._step(service, depth, rows, may_call) for _ in range(self._random.randint(1, 2))), is_reverted)

        kinds = (*WRITES, "update", "update", *LOCKS, "caught_error") if self._random.random() < self._write_share else READS
        return Statement(self._random.choice(kinds), self._random.choice(rows), next(self._numbers))

    def _call(self, depth):
        service = self._random.choice(self._callees)
        steps = self._body(service, depth)

        endings = {"success": 84, "not_found": 8, "handled": 6 if self.services[service] else 0, "exception": 2}
        [ending] = self._random.choices(list(endings), endings.values())

        reactions = {"propagate": 90, "ignore": 10} if ending in ("success", "exception") else {"expect": 80, "propagate": 10, "ignore": 10}
        [reaction] = self._random.choices(list(reactions), reactions.values())
        return Request(service, steps, ending, reaction)


def simplifications(step):
    """Yields the variants of a request or savepoint that have one step less, or a plainer one."""
    if isinstance(step, Request) and (step.ending, step.reaction) != ("success", "propagate"):
        yield replace(step, ending="success", reaction="propagate")

    for index, child in enumerate(getattr(step, "steps", ())):
        substitutes = [()] if len(step.steps) > 1 else []
        if isinstance(child, Savepoint):
            substitutes.append(child.steps)
        substitutes += [(simpler,) for simpler in simplifications(child)]

        for substitute in substitutes:
            yield replace(step, steps=(*step.steps[:index], *substitute, *step.steps[index + 1:]))


def shrink(program, fails):
    """Returns a program that still fails, and has no simplification that does."""
    for root in simplifications(program.root):
        if fails(simpler := replace(program, root=root)):
            return shrink(simpler, fails)
    return program
