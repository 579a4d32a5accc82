"""The parts of a started client, which transactions use, and the order in which they close."""

from __future__ import annotations

import threading
from typing import Any

from .._errors import misuse
from .._locks import Locks
from .._session import Coordinator, Settings
from .._threads import EventLoop
from .checks import Checks
from .commands import Commands
from .holders import Holders
from .outcomes import Outcomes
from .recovery import Recovery
from .registered import ServedPaths
from .registry import Registry
from .reports import Reports
from .scheduler import Scheduler
from .shared import SharedBranches


class Runtime:
    def __init__(self, settings: Settings, registry: Registry, loop: EventLoop, serves_steps: bool) -> None:
        self.registry = registry
        self.loop = loop
        self.serves_steps = serves_steps  # and sagas
        self.inherited = False  # true in a forked child, which must not use this object
        self._mutex = threading.Lock()  # guards `_recoveries`
        self._recoveries: dict[str, Recovery] = {}

        for database in list(registry.databases.values()):
            database.reopen()

        self.coordinator = Coordinator(settings)
        self.checks = Checks(self.coordinator)
        self.locks = Locks(self.coordinator)
        self.outcomes = Outcomes(self.coordinator)
        self.served_paths = ServedPaths()
        self.holders = Holders()
        self._reports = Reports(self.coordinator)
        self.scheduler = Scheduler(self._reports, self.outcomes)
        self.shared = SharedBranches(self.coordinator, self.scheduler, self.outcomes, self.checks)

        commands = Commands(
            registry, self.scheduler, self._reports, self.shared, self.checks, loop, settings.step_threads
        )
        self.coordinator.start(self._announcement, self._scan_all, commands.dispatch)

    def close(self, timeout: float) -> None:
        self.scheduler.drain(timeout)
        self.shared.close()
        leaves_branches = self.scheduler.has_branches_in_use
        self.scheduler.stop()

        # The last reports need the session.
        self._reports.close(1)
        self.locks.close()
        self.coordinator.close(1, is_orderly=not leaves_branches)

        with self._mutex:
            for recovery in self._recoveries.values():
                recovery.wake()
        self.scheduler.close()

    def check_open(self) -> None:
        if self.scheduler.closing:
            raise misuse("the client is closed", "call Client.close() only after all work has finished")

    def _announcement(self) -> dict[str, Any]:
        resources = [{"resource": name} for name in list(self.registry.databases) if not self.checks.is_rejected(name)]
        if not self.serves_steps:
            return {"resources": resources}

        steps = [name for name in list(self.registry.steps) if not self.checks.is_rejected(name.partition("/")[0])]
        return {"resources": resources, "steps": steps, "sagas": list(self.registry.sagas)}

    def _scan_all(self) -> None:
        with self._mutex:
            for name, database in list(self.registry.databases.items()):
                if name not in self._recoveries:
                    self._recoveries[name] = Recovery(self.coordinator, self.scheduler, self.checks, database)
                self._recoveries[name].wake()
