"""Predicts the errors with which Vow may reject a program. Without them, a Vow that rejects everything would pass.

The prediction follows docs/internals/participant-calls.md. Where that page leaves an SDK a choice, it assumes the one
that rejects more.
"""
from dataclasses import dataclass

from conformance.equivalence.programs import READS, Request, Savepoint, Statement

USED_TWICE = "VOW-5060"
CALL_FAILED = "VOW-5020"
CALL_REVERTED = ("VOW-5004", "VOW-5078")


@dataclass
class _Frame:
    """A running request."""

    service: str
    branch: str = ""  # "read", "written" or "continued", once it has run a statement
    has_called: bool = False


class Prediction:
    def __init__(self, mode, services):
        self._mode, self._sees_statements = mode, services
        self._uses = {}  # "s" or "w", by service
        self._stack = []
        self._listed_branches = 0  # increases with each response that lists a branch
        self.errors = set()

    def of(self, program):
        self._stack = [_Frame(program.root.service)]
        self._run_steps(program.root.steps)
        return self.errors

    def _run_steps(self, steps):
        """Returns false after a failure that the handler has not caught."""
        return all(self._run_step(step) for step in steps)

    def _run_step(self, step):
        match step:
            case Statement(kind):
                self._use(is_read=kind in READS)
                return True
            case Savepoint():
                return self._run_savepoint(step)
            case Request():
                return self._call(step)

    def _run_savepoint(self, savepoint):
        self._use(is_read=False)
        listed_before = self._listed_branches
        if not self._run_steps(savepoint.steps):
            return False

        self._use(is_read=False)
        if savepoint.is_reverted and self._listed_branches > listed_before:
            self.errors.update(CALL_REVERTED)
        return True

    def _use(self, is_read):
        *callers, frame = self._stack
        known = self._uses.get(frame.service)
        is_open_in_caller = any(caller.service == frame.service and caller.branch not in ("", "read") for caller in callers)

        if not frame.branch and known == "s" and callers:
            frame.branch = "continued"
        if self._mode != "separate" and (is_open_in_caller or (known and frame.branch != "continued")):
            self.errors.add(USED_TWICE)

        if frame.branch in ("", "read"):
            frame.branch = "read" if is_read and self._sees_statements[frame.service] else "written"

    def _call(self, request):
        self._stack[-1].has_called = True
        self._stack.append(_Frame(request.service))
        is_complete = self._run_steps(request.steps)
        frame = self._stack.pop()

        # A reverted call leaves only a shared branch that it has continued, or that its SDK keeps in any case.
        is_success = is_complete and request.ending == "success"
        is_kept_anyway = frame.branch == "continued" or (self._mode == "shared" and not self._sees_statements[frame.service])
        if frame.branch not in ("", "read") and (is_success or is_kept_anyway):
            self._uses[frame.service] = "s" if self._mode == "shared" else "w"
            self._listed_branches += 1
        if is_success:
            return True

        # Only a request without nested calls can be reverted alone. A handler's 4xx also hides an error of the SDK.
        is_expected = is_complete and request.reaction == "expect"
        if not is_expected or frame.has_called or self.errors:
            self.errors.add(CALL_FAILED)
        return is_expected or request.reaction == "ignore"
