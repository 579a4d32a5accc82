"""The execution of the coordinator's commands: phase two, shared branches, saga steps and sagas."""

from __future__ import annotations

import functools
import time
from dataclasses import dataclass
from typing import Any

from .._errors import fail
from .._names import Preparation
from .._sagas import run_saga
from .._session import Session
from .._threads import EventLoop
from .._tracing import Span
from .checks import Checks
from .registry import Registry
from .reports import BATCH_PAUSE, Reports
from .scheduler import Scheduler
from .shared import SharedBranches

Command = dict[str, Any]
_SAGA_THREADS = 64
_SHARED_THREADS = 16  # for each resource, once for prepares and once for rollbacks


@dataclass
class Commands:
    registry: Registry
    scheduler: Scheduler
    reports: Reports
    shared: SharedBranches
    checks: Checks
    loop: EventLoop
    step_threads: int

    def dispatch(self, session: Session, commands: list[Command]) -> None:
        started = [self._dispatch(session, command) for command in commands]
        if started and not any(started):
            time.sleep(BATCH_PAUSE)  # lets the reports overtake the next commands for the same branches

    def _dispatch(self, session: Session, command: Command) -> bool:
        """Returns true if the command was passed to a thread."""
        if self.scheduler.closing:
            return False

        action, resource = command["action"], command["resource"]
        preparation = Preparation(command["xid"], command["preparation"]["branch"], command["preparation"]["nonce"])

        if action == "run_saga":
            run = command["run"]
            function = self.registry.sagas[run["name"]]
            key = (session.id, run["saga"], preparation.nonce)
            task = functools.partial(run_saga, session, function, run, self.loop, lambda: self.scheduler.closing)
            return self.scheduler.submit("sagas", _SAGA_THREADS, key, task)

        if action in ("execute_step", "compensate_step"):
            service, _, _ = resource.partition("/")
            task = functools.partial(self._run_step, preparation, command)
            key = (preparation.xid, preparation.branch, action)
            return self.scheduler.submit(f"steps-{service}", self.step_threads, key, task)

        if action not in ("prepare", "commit", "rollback") or resource not in self.registry.databases:
            self.reports.add_failure(preparation, action, fail("action_unknown", f" for {resource}", name=preparation))
            return False

        # The nonce 0 denotes a shared branch. Its prepare may wait for locks, so it has other threads than phase two.
        if action == "prepare" or (action == "rollback" and preparation.nonce == 0):
            task = functools.partial(self._end_shared, preparation, command)
            return self.scheduler.submit(f"{action}-shared-{resource}", _SHARED_THREADS, (preparation, action), task)

        task = functools.partial(self._finish, preparation, command)
        return self.scheduler.submit_phase_two(resource, preparation, action, task)

    def _reassign_if_unchecked(self, preparation: Preparation, action: str, name: str, is_xa: bool) -> bool:
        """Returns true after reporting a failure, because another process may be connected to the right database."""
        try:
            if database := self.registry.databases.get(name):
                self.checks.require(database)
        except Exception as error:
            # A check may fail because its table is locked by a statement that waits for this very xa branch.
            if not is_xa or self.checks.is_rejected(name):
                self.reports.add_failure(preparation, action, error, reassign=True)
                return True
        return False

    def _finish(self, preparation: Preparation, command: Command) -> None:
        action, resource = command["action"], command["resource"]
        if self._reassign_if_unchecked(preparation, action, resource, is_xa=not preparation.is_barrier):
            return

        with Span.start("phase_two", command.get("traceparent"), xid=preparation.xid, resource=resource) as span:
            try:
                self.registry.databases[resource].finish(preparation.validated(), action)
            except Exception as error:
                span.end("failed", error)
                self.reports.add_failure(preparation, action, error)
            else:
                span.end("committed" if action == "commit" else "rolled_back")
                self.scheduler.finished(preparation, action)
                if action == "commit":
                    self.reports.hurry()

    def _end_shared(self, preparation: Preparation, command: Command) -> None:
        action, resource = command["action"], self.registry.databases[command["resource"]]
        try:
            xid, name, _ = preparation.validated()
            if action == "prepare":
                self.shared.prepare(xid, name, resource, command.get("traceparent"))
            else:
                self.shared.roll_back(xid, name, resource)
        except Exception as error:
            self.reports.add_failure(preparation, action, error)
        else:
            self.reports.add(preparation, action, {"completed": True})

    def _run_step(self, preparation: Preparation, command: Command) -> None:
        action, resource, task = command["action"], command["resource"], command["step"]
        attributes = {"xid": preparation.xid, "resource": resource, "name": task["name"], "saga": task["saga"]}
        if self._reassign_if_unchecked(preparation, action, resource.partition("/")[0], is_xa=False):
            return

        with Span.start("saga_step", command.get("traceparent"), **attributes) as span:
            try:
                if resource not in self.registry.steps:
                    raise fail("step_unknown", resource)
                result = self.registry.steps[resource].run(action, preparation.validated(), task, self.loop)
            except Exception as error:
                span.end("failed", error)
                self.reports.add_failure(preparation, action, error)
            else:
                span.end(result.outcome)
                if result.report:
                    self.reports.add(preparation, action, result.report)
