"""The state of a client in one process: its session, its branches in use, and the execution of commands."""

from __future__ import annotations

import functools
import threading
import time
from collections import OrderedDict, deque
from collections.abc import Callable, Hashable
from dataclasses import dataclass, field
from typing import Any

from .._errors import Error, describe, fail, misuse
from .._locks import Locks
from .._names import Preparation, to_json
from .._resource.resource import Resource
from .._sagas import run_saga
from .._session import Coordinator, Session, Settings
from .._steps import Step
from .._threads import EventLoop, Workers, log, spawn
from .._tracing import Span
from .outcomes import Outcomes
from .recovery import Recovery
from .registered import ServedPaths
from .shared import SharedBranches

Command = dict[str, Any]
_MAX_QUEUED = 10_000  # commands of one pool, or reports; the coordinator resends the commands beyond that
_MAX_REPORT_BYTES = 400_000
_MAX_FINISHED = 8192
_PAUSE = 0.005
_SAGA_THREADS = 64
_PHASE_TWO_THREADS = 4  # for each resource, once for xa and once for tcc
_SHARED_THREADS = 16  # for each resource, once for prepares and once for rollbacks
_REASSIGN_CODES = ("VOW-5010", "VOW-5030", "VOW-5031", "VOW-5061")  # another process may succeed


@dataclass
class Registry:
    """The databases, steps and sagas that a client serves. A forked child inherits them."""

    on_change: Callable[[], None]
    databases: dict[str, Resource[Any]] = field(default_factory=dict)
    steps: dict[str, Step] = field(default_factory=dict)
    sagas: dict[str, Callable[[Any, Any], object]] = field(default_factory=dict)

    def add(self, table: dict[str, Any], name: str, value: object) -> None:
        """Adds the value to one of the three tables."""
        if table.setdefault(name, value) is not value:
            raise misuse(f"'{name}' is already registered", "use each name once in a client")
        self.on_change()


class Runtime:
    def __init__(self, settings: Settings, registry: Registry, loop: EventLoop, serves_steps: bool) -> None:
        self.registry = registry
        self.loop = loop
        self.serves_steps = serves_steps  # and sagas
        self.closing = False
        self.inherited = False  # true in a forked child, which must not use this object
        self.coordinator = Coordinator(settings, self._announcement, self._scan_all, self._on_commands)
        self.locks = Locks(self.coordinator)
        self.outcomes = Outcomes(self.coordinator)
        self.shared = SharedBranches(self)
        self.served_paths = ServedPaths()

        self._mutex = threading.RLock()
        self._in_use: dict[Hashable, int] = {}
        self._deferred: dict[Hashable, tuple[Session, Command]] = {}
        self._finished: OrderedDict[Preparation, str] = OrderedDict()
        self._workers: dict[str, Workers] = {}
        self._recoveries: dict[str, Recovery] = {}

        self._reports: deque[bytes] = deque(maxlen=_MAX_QUEUED)
        self._has_reports = threading.Event()
        self._stopped = False

        self._reporter = spawn("reports", self._send_reports)
        self.coordinator.start()

    def close(self, timeout: float) -> None:
        self.closing = True
        until = time.monotonic() + timeout
        while self._in_use and time.monotonic() < until:
            time.sleep(0.01)

        self.shared.close()

        # The last reports need the session.
        self._stopped = True
        self._has_reports.set()
        self._reporter.join(1)
        self.locks.close()
        self.coordinator.close(1)

        with self._mutex:
            for recovery in self._recoveries.values():
                recovery.wake()
            for workers in self._workers.values():
                workers.close()

    def _announcement(self) -> dict[str, Any]:
        resources = [{"resource": name} for name in list(self.registry.databases)]
        if not self.serves_steps:
            return {"resources": resources}
        return {"resources": resources, "steps": list(self.registry.steps), "sagas": list(self.registry.sagas)}

    def check_open(self) -> None:
        if self.closing:
            raise misuse("the client is closed", "call Client.close() only after all work has finished")

    def workers(self, name: str, max_threads: int) -> Workers:
        with self._mutex:
            if name not in self._workers:
                self._workers[name] = Workers(name, max_threads)
            return self._workers[name]

    def is_in_use(self, key: Hashable) -> bool:
        return key in self._in_use

    def use(self, key: Hashable, *, exclusive: bool = False) -> bool:
        """Marks a branch as in use, which keeps commands and recovery away from it until release()."""
        with self._mutex:
            count = self._in_use.get(key, 0)
            if exclusive and count:
                return False
            self._in_use[key] = count + 1
            return True

    def release(self, key: Hashable) -> None:
        with self._mutex:
            count = self._in_use.pop(key)
            if count > 1:
                self._in_use[key] = count - 1
                return

            # If the branch was finished meanwhile, its report makes a waiting command unnecessary.
            deferred = self._deferred.pop(key, None)
            if deferred and key not in self._finished:
                self._dispatch(*deferred)

    def finished(self, preparation: Preparation, action: str) -> None:
        """Reports a committed or rolled-back branch, and remembers it for late commands."""
        with self._mutex:
            self._finished[preparation] = action
            if len(self._finished) > _MAX_FINISHED:
                self._finished.popitem(last=False)
        self._report(preparation, action, {"completed": True})
        self.outcomes.finished(preparation, action)

    def _report(self, preparation: Preparation, action: str, result: dict[str, Any]) -> None:
        xid, branch, nonce = preparation
        report = {"xid": xid, "preparation": {"branch": branch, "nonce": nonce}, "action": action, **result}
        self._reports.append(to_json(report))
        if not self._has_reports.is_set():
            self._has_reports.set()

    def _report_failure(self, preparation: Preparation, action: str, error: Exception) -> None:
        known = isinstance(error, Error)
        log.warning("%s of %s failed: %s", action, preparation, error, exc_info=None if known else error)

        reassign = isinstance(error, Error) and error.code in _REASSIGN_CODES
        self._report(preparation, action, {"completed": False, "error": describe(error, 1000), "reassign": reassign})

    def _send_reports(self) -> None:
        while self._reports or not self._stopped:
            self._has_reports.clear()
            if not self._reports and not self._stopped:
                self._has_reports.wait()

            # Without a session, the batch is dropped, and the coordinator resends its commands.
            session = self.coordinator.wait(self.coordinator.settings.call_timeout) if self._reports else None
            batch = self._take_reports()
            if session:
                body = b'{"reports":[%s]}' % b",".join(batch)
                session.request("POST", f"/v1/sessions/{session.id}/reports", body)
                time.sleep(_PAUSE)

    def _take_reports(self) -> list[bytes]:
        """Removes and returns the oldest reports, as many as fit into a request."""
        batch: list[bytes] = []
        size = 0
        while self._reports and size < _MAX_REPORT_BYTES and len(batch) < _MAX_QUEUED:
            report = self._reports.popleft()
            batch.append(report)
            size += len(report)
        return batch

    def _scan_all(self) -> None:
        with self._mutex:
            for name, database in list(self.registry.databases.items()):
                if name not in self._recoveries:
                    self._recoveries[name] = Recovery(self, database)
                self._recoveries[name].wake()

    def _on_commands(self, session: Session, commands: list[Command]) -> None:
        started = [self._dispatch(session, command) for command in commands]
        if started and not any(started):
            time.sleep(_PAUSE)  # lets the reports overtake the next commands for the same branches

    def _dispatch(self, session: Session, command: Command) -> bool:
        """Returns true if the command was passed to a thread."""
        if self.closing:
            return False

        action, resource = command["action"], command["resource"]
        preparation = Preparation(command["xid"], command["preparation"]["branch"], command["preparation"]["nonce"])

        if action == "run_saga":
            run = command["run"]
            function = self.registry.sagas[run["name"]]
            key = (session.id, run["saga"], preparation.nonce)
            return self.submit("sagas", _SAGA_THREADS, key, lambda: run_saga(self, session, function, run))

        if action in ("execute_step", "compensate_step"):
            service, _, _ = resource.partition("/")
            task = functools.partial(self._run_step, preparation, command)
            key = (preparation.xid, preparation.branch, action)
            return self.submit(f"steps-{service}", self.coordinator.settings.step_threads, key, task)

        if action not in ("prepare", "commit", "rollback") or resource not in self.registry.databases:
            self._report_failure(preparation, action, fail("action_unknown", f" for {resource}", name=preparation))
            return False

        # The nonce 0 denotes a shared branch. Its prepare may wait for locks, so it has other threads than phase two.
        if action == "prepare" or (action == "rollback" and preparation.nonce == 0):
            task = functools.partial(self._end_shared, preparation, command)
            return self.submit(f"{action}-shared-{resource}", _SHARED_THREADS, (preparation, action), task)
        return self._dispatch_phase_two(session, preparation, command)

    def _dispatch_phase_two(self, session: Session, preparation: Preparation, command: Command) -> bool:
        """Returns true if the commit or rollback was passed to a thread."""
        action, resource = command["action"], command["resource"]
        with self._mutex:
            if self._finished.get(preparation) == action:
                self._report(preparation, action, {"completed": True})
                return False
            if preparation in self._in_use:
                self._deferred[preparation] = (session, command)
                return False

            # Confirmations run application code, which may wait for the locks of a prepared xa branch.
            kind = "tcc" if preparation.is_barrier else "xa"
            task = functools.partial(self._finish, preparation, command)
            return self.submit(f"{kind}-{resource}", _PHASE_TWO_THREADS, preparation, task)

    def submit(self, pool: str, max_threads: int, key: Hashable, task: Callable[[], None]) -> bool:
        """Runs the task while its key is in use. Returns false if the key already is, or the pool is full."""

        def execute() -> None:
            try:
                if not self._stopped:
                    task()
            finally:
                self.release(key)

        workers = self.workers(pool, max_threads)
        if workers.pending >= _MAX_QUEUED or not self.use(key, exclusive=True):
            return False

        try:
            workers.submit(execute)
        except RuntimeError:  # no thread could be started
            self.release(key)
            raise
        return True

    def _finish(self, preparation: Preparation, command: Command) -> None:
        action, resource = command["action"], command["resource"]
        with Span.start("phase_two", command.get("traceparent"), xid=preparation.xid, resource=resource) as span:
            try:
                self.registry.databases[resource].finish(preparation.validated(), action)
            except Exception as error:
                span.end("failed", error)
                self._report_failure(preparation, action, error)
            else:
                span.end("committed" if action == "commit" else "rolled_back")
                self.finished(preparation, action)

    def _end_shared(self, preparation: Preparation, command: Command) -> None:
        action, resource = command["action"], self.registry.databases[command["resource"]]
        try:
            xid, name, _ = preparation.validated()
            if action == "prepare":
                self.shared.prepare(xid, name, resource, command.get("traceparent"))
            else:
                self.shared.roll_back(xid, name, resource)
        except Exception as error:
            self._report_failure(preparation, action, error)
        else:
            self._report(preparation, action, {"completed": True})

    def _run_step(self, preparation: Preparation, command: Command) -> None:
        action, resource, task = command["action"], command["resource"], command["step"]
        attributes = {"xid": preparation.xid, "resource": resource, "name": task["name"], "saga": task["saga"]}

        with Span.start("saga_step", command.get("traceparent"), **attributes) as span:
            try:
                if resource not in self.registry.steps:
                    raise fail("step_unknown", resource)
                outcome, result = self.registry.steps[resource].run(action, preparation.validated(), task, self.loop)
            except Exception as error:
                span.end("failed", error)
                self._report_failure(preparation, action, error)
            else:
                span.end(outcome)
                if result:
                    self._report(preparation, action, result)
