"""Transfers between the databases of several programs: their SQL, their messages and their permitted effects."""
import itertools
import uuid

from conformance.proxy import Message, coordinator_call

# For each mode, the effects of a committed transfer, and those that a rolled-back one may leave.
EFFECTS = {"xa": (["update"], [[]]),
           "at": (["update"], [[]]),
           "tcc": (["confirm", "try"], [[], ["cancel", "try"]]),
           "saga": (["execute"], [[], ["compensate", "execute"]])}
SERIALIZATION_FAILURE = "DO $$ BEGIN RAISE SQLSTATE '40001'; END $$"


def _work(effect):
    # A payload contains the same statement, but with the placeholder.
    return rb"'%s', 'trace-\w*'" % effect.encode()


MESSAGES = {
    "response": Message("caller", rb"^POST /serve"),
    "prepare": Message("database", rb"prepare transaction|xa prepare"),
    "commit_prepared": Message("database", rb"commit prepared|xa commit"),
    "rollback_prepared": Message("database", rb"rollback prepared|xa rollback"),
    "begin": coordinator_call(b"begin", b"transactions"),
    "enlist": coordinator_call(b"enlist", b"/enlistments"),
    "vote": coordinator_call(b"vote", b"/votes"),
    "commit": coordinator_call(b"commit", b"/commit"),
    "begin_registered": coordinator_call(b"begin_registered", b"registered"),
    "conclude": coordinator_call(b"(?:conclude|commit)", b"/(?:conclude|commit)"),
    "report": coordinator_call(b"report", b"/reports"),
    "reconcile": coordinator_call(b"reconcile", b"reconcile"),
    "start_saga": coordinator_call(b"start_saga", b"sagas"),
    "add_step": coordinator_call(b"add_step", b"/steps"),
    "end_saga": coordinator_call(b"end_saga", b"/end"),
}
for _effect in ("update", "try", "confirm", "cancel", "execute", "compensate"):
    MESSAGES[_effect] = Message("database", _work(_effect))
    MESSAGES[f"{_effect}_commit"] = Message("database", rb"(?<![a-z_])commit(?![a-z_])", preceded_by=_work(_effect))

_numbers = itertools.count(1)


def statements(work):
    """Returns the list of statements that the work runs first."""
    return work["xa"] if "xa" in work else work["tcc"]["try"]


class Transfer:
    """Moves money from the first program's database to the others'. Each program has its own mode."""

    def __init__(self, programs, modes, account=0):
        self.id = f"transfer{next(_numbers)}"
        self.programs, self.modes, self._account = programs, modes, account
        self._amounts = [1 - len(programs)] + [1] * (len(programs) - 1)
        self.trace = uuid.uuid4().hex
        self.headers = {"traceparent": f"00-{self.trace}-00f067aa0ba902b7-01"}
        self.outcome = "unknown"  # as the initiator has reported it
        self.response = None

    def sql(self, effect, balance=0, reserved=0):
        return [f"UPDATE account SET balance = balance + {balance}, reserved = reserved + {reserved} "
                f"WHERE id = {self._account}",
                f"INSERT INTO entry VALUES ('{self.id}', '{effect}', 'trace-{{trace}}')"]

    def work(self, position=0):
        """Returns the work of a program, which calls the next one."""
        amount, mode = self._amounts[position], self.modes[position]
        if mode == "tcc":
            work = {"tcc": {"try": self.sql("try", 0, 1), "confirm": self.sql("confirm", amount, -1),
                            "cancel": self.sql("cancel", 0, -1)}}
        else:
            work = {mode: self.sql("update", amount)}
        if position + 1 < len(self.programs):
            work["call"] = self.programs[position + 1].call(self.work(position + 1))
        return work

    def run(self, work=None, timeout_ms=30_000, attempts=1, registered=False, initiator=None, **options):
        """Returns the response of the initiator, by default the first program. The outcome is unknown if it dies."""
        initiator = initiator or self.programs[0]
        try:
            self.response = initiator.post("/run", self.headers, work=work or self.work(),
                                           timeout_ms=timeout_ms, attempts=attempts, registered=registered, **options)
        except OSError as error:
            assert not isinstance(error, TimeoutError), "the initiator never responded"
            self.response = {"outcome": "unknown", "message": str(error)}
        self.outcome = self.response["outcome"]
        return self.response

    def steps(self, refuse=False):
        """Returns one saga step for each program. With `refuse`, the last one is refused."""
        return [{"name": f"step{position}", "call": f"{program.name}/apply",
                 "input": {"execute": self.sql("execute", amount), "compensate": self.sql("compensate", -amount),
                           "refuse": refuse and program is self.programs[-1]}}
                for position, (program, amount) in enumerate(zip(self.programs, self._amounts))]

    def start(self, starter, saga, saga_input=None):
        """Starts a saga through a program, and returns the saga's ID."""
        self.response = starter.post("/start", self.headers, saga=saga, input=saga_input, key=self.id)
        assert "id" in self.response, self.response
        return self.response["id"]

    def definition(self, refuse=False):
        return {"name": self.programs[0].name, "steps": self.steps(refuse)}

    def wait(self, waiter, saga):
        """Waits through a program until the saga has finished, and returns the program's response."""
        self.response = waiter.post("/wait", id=saga, timeout_ms=60_000)
        self.outcome = {"completed": "committed", "compensated": "rolled_back"}.get(self.response.get("state"), "unknown")
        return self.response

    def _own_effects(self, effects):
        return [effects[program.name].get(self.id, []) for program in self.programs]

    def is_committed(self, effects):
        """Returns whether each database has exactly the effects of a commit."""
        return self._own_effects(effects) == [EFFECTS[mode][0] for mode in self.modes]

    def verify(self, effects):
        """Returns the outcome that the effects of each database show. It must be atomic, and the reported one."""
        found = self._own_effects(effects)
        description = f"{self.id} in modes {self.modes} has the effects {found}, and the response {self.response}"
        if self.is_committed(effects):
            outcome = "committed"
        else:
            assert all(actual in EFFECTS[mode][1] for actual, mode in zip(found, self.modes)), f"not atomic: {description}"
            outcome = "rolled_back"
        assert self.outcome in (outcome, "unknown"), f"the reported outcome is wrong: {description}"
        return outcome
