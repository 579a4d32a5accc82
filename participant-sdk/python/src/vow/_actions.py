"""The application's tcc actions and saga steps on a database, which a barrier row makes take effect once."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Generic, TypeVar

from ._errors import Error, fail
from ._names import Preparation, Xid, to_json
from ._resource.barrier import FINISHED, NO_DEADLINE, Row, decode
from ._resource.resource import Resource
from ._resource.work import LocalWork
from ._steps import Step, StepResult, awaited, completed, finished, refused
from ._threads import EventLoop
from ._transaction.context import current_attempt

T = TypeVar("T")
Callback = Callable[..., object]


class Action(Generic[T]):
    """A tcc action. Calling it tries the action in the current transaction."""

    def __init__(
        self,
        resource: Resource[Any],
        loop: EventLoop,
        name: str,
        try_: Callable[..., T],
        confirm: Callback | None,
        cancel: Callback | None,
    ) -> None:
        self._resource = resource
        self._loop = loop
        self._name = name
        self._try = self._awaiting(try_)
        self.callbacks = {"commit": confirm and self._awaiting(confirm), "rollback": cancel and self._awaiting(cancel)}

    def _awaiting(self, callback: Callback) -> Callable[..., Any]:
        """Returns a function that blocks until the callback, with or without `async`, has finished."""

        def call(*arguments: object) -> object:
            result = callback(*arguments)
            return finished(result) if self._loop.is_current else awaited(self._loop, result)

        return call

    def __call__(self, payload: object = None) -> T:
        attempt = current_attempt()
        resource = self._resource
        with attempt.trying(resource) as branch:
            with resource.local(branch.preparation.branch, attempt) as work:
                result = self._run(work, branch.preparation, to_json(payload))

                # Set the flag before the local commit at the end of this block. That commit may take effect
                # even if it fails, and the rollback must then cancel the try.
                branch.prepared = True
            return result

    def _run(self, work: LocalWork[Any], preparation: Preparation, encoded: bytes) -> T:
        """Adds the row, and calls the try."""
        rows = self._resource.rows
        row = Row(preparation.nonce, "tcc", self._name, "prepared", encoded)
        if not rows.add(work, preparation.xid, row, Xid.parse(preparation.xid).deadline_ms):
            raise self._rejection(work, preparation)

        payload = decode(encoded)
        result: T = work.call(self._try, payload)

        # The confirm or cancel must see the try's changes to the payload.
        changed = to_json(payload)
        if changed != encoded:
            rows.set(work, preparation.xid, "prepared", changed)
        return result

    def _rejection(self, work: LocalWork[Any], preparation: Preparation) -> Error:
        """Returns the reason why the row of a try was not added."""
        row = self._resource.rows.find(work, preparation.xid)
        if row is None:
            return fail("database_deadline_passed", "be tried", name=preparation)

        key = f"already_{row.state}" if row.state in FINISHED else "already_tried"
        return fail(key, branch=work.branch, name=preparation._replace(nonce=row.nonce))


class DatabaseStep(Step):
    def __init__(self, resource: Resource[Any], action: str, execute: Callback, compensate: Callback | None) -> None:
        super().__init__(f"{resource.name}/{action}", execute, compensate)
        self._resource = resource
        self._rows = resource.rows
        self._action = action

    def _add(self, work: LocalWork[Any], xid: str, state: str, payload: bytes = b"") -> bool:
        row = Row(nonce=1, kind="step", action=self._action, state=state, payload=payload)
        return self._rows.add(work, xid, row, NO_DEADLINE)

    def _recorded_result(self, work: LocalWork[Any], xid: str) -> StepResult:
        """Returns the result of the earlier attempt that added the row.

        It returns a refusal instead of raising it, so that the local transaction commits. Only that commit shows that
        the standbys have the row, which a failover could otherwise lose after the result has been reported.
        """
        row = self._rows.find(work, xid)
        if row and row.state == "committed":
            return StepResult("duplicate", completed(decode(row.payload)).report)
        if row and row.state == "cancelled":
            return refused(row.payload.decode(errors="replace") or "the step was compensated")
        raise fail("step_in_doubt")

    def execute(self, preparation: Preparation, task: dict[str, Any]) -> StepResult:
        xid = preparation.xid
        added = False
        try:
            with self._resource.local(preparation.branch) as work:
                added = self._add(work, xid, "attempting")
                if not added:
                    return self._recorded_result(work, xid)

                result = work.call(self._execute, task.get("input"))
                output = self._encode(result)
                self._rows.set(work, xid, "committed", output)
                return completed(decode(output))
        except Error as error:
            if not added and self._resource.connector.link_type.classify(error.__cause__ or error) == "lock_timeout":
                return StepResult("duplicate", report=None)  # another attempt is running, and will report
            raise

    def refuse(self, preparation: Preparation, reason: str) -> StepResult:
        # Record the refusal before it is reported. Without a row, another attempt could still take effect.
        with self._resource.local(preparation.branch) as work:
            if self._add(work, preparation.xid, "cancelled", reason.encode()):
                return refused(reason)
            return self._recorded_result(work, preparation.xid)

    def compensate(self, preparation: Preparation, task: dict[str, Any]) -> None:
        xid = preparation.xid
        manual = task.get("manual")
        with self._resource.local(preparation.branch) as work:
            # A manually completed step may have no row. For any other, a new row blocks a late attempt.
            if manual:
                self._add(work, xid, "committed", to_json(task.get("output")))
            elif self._add(work, xid, "cancelled"):
                # If the coordinator has an output, the step has run and its row is lost. Raise, which rolls
                # back the new row. Otherwise the retry would find that row, and succeed without compensating.
                if "output" in task:
                    raise fail("step_row_lost", self.name)
                return

            row = self._rows.find(work, xid)
            if row is None or (row.state == "attempting" and not manual):
                raise fail("step_in_doubt")
            if row.state != "cancelled":
                output = decode(row.payload) if row.state == "committed" else task.get("output")
                self._rows.set(work, xid, "cancelled")  # precedes the callback; see Resource._finish_action()
                work.call(self._compensation(), task.get("input"), output)
