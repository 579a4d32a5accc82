"""Recovery of one database: finishes the branches whose vote or command was lost, and deletes expired rows."""

from __future__ import annotations

import random
import threading
from typing import TYPE_CHECKING, Any

from ._errors import describe
from ._names import Preparation
from ._threads import log, spawn

if TYPE_CHECKING:
    from ._database import Database
    from ._runtime import Runtime

_PAGE_SIZE = 1000
_MAX_EXPIRY_BATCHES = 20


class Recovery:
    def __init__(self, runtime: Runtime, database: Database[Any]) -> None:
        self._runtime = runtime
        self._database = database
        self._errors: dict[str, str] = {}  # of the previous scan, by branch name
        self._positions: dict[int, str] = {}  # the xid after which the expiry continues, by cluster ID
        self._due = threading.Event()
        self.wake = self._due.set
        spawn(f"recovery-{database.name}", self._run)

    def _run(self) -> None:
        interval = self._runtime.coordinator.settings.recovery_interval
        repeat_soon, last_error = False, ""
        while True:
            self._due.wait(min(interval, 0.5) if repeat_soon else interval * random.uniform(0.5, 1.5))
            self._due.clear()
            if self._runtime.closing:
                return
            try:
                repeat_soon, last_error = self._scan(), ""
            except Exception as error:
                if describe(error) != last_error and not self._runtime.closing:
                    log.warning("the recovery scan of %s failed: %s", self._database.name, error)
                repeat_soon, last_error = False, describe(error)
                self._reconcile(page=0, error=last_error)

    def _reconcile(self, **fields: object) -> dict[str, Any] | None:
        coordinator = self._runtime.coordinator
        body = {
            "resource": self._database.name,
            "process": coordinator.process,
            "interval_ms": round(coordinator.settings.recovery_interval * 1000),
            "min_age_ms": round(coordinator.settings.recovery_age * 1000),
            **fields,
        }
        reply = coordinator.request("POST", "/v1/reconcile", body, 0)
        return reply.body if reply.code == "ok" else None

    def _scan(self) -> bool:
        """Returns true after a repair or a new error, and while expired rows remain."""
        found = []
        for name, age_ms, can_finish in self._database._list_open(self._runtime.coordinator.cluster_id):
            try:
                in_use = self._runtime.is_in_use(Preparation.parse(name))
            except ValueError:
                continue
            state = "prepared" if can_finish and not in_use else "in_use"
            found.append({"name": name, "state": state, "age_ms": age_ms, "error": self._errors.get(name, "")})
        errors: dict[str, str] = {}
        repaired = keep_rows = has_backlog = False
        for start in range(0, len(found) or 1, _PAGE_SIZE):
            page, has_more = found[start : start + _PAGE_SIZE], start + _PAGE_SIZE < len(found)
            if (response := self._reconcile(branches=page, page=start // _PAGE_SIZE + 1, has_more=has_more)) is None:
                return False
            keep_rows |= response["keep_rows"]
            for branch, resolution in zip(page, response["resolutions"], strict=True):
                if resolution["action"] == "needs_operator":
                    log.warning("%s needs an operator: %s", branch["name"], resolution.get("message"))
                elif resolution["action"] in ("commit", "rollback") and branch["state"] == "prepared":
                    repaired |= self._finish(str(branch["name"]), resolution["action"], errors)
        has_new_error = not errors.keys() <= self._errors.keys()
        self._errors = errors
        if "vow_branch" in self._database._tables:
            # The rows of any other cluster may be the only evidence of its commits, should it have to be restored.
            if not keep_rows:
                has_backlog = self._expire_rows(self._runtime.coordinator.cluster_id)
            has_backlog |= self._expire_rows(0)  # One-phase commits belong to no cluster.
        return repaired or has_new_error or has_backlog

    def _finish(self, name: str, action: str, errors: dict[str, str]) -> bool:
        preparation = Preparation.parse(name)
        if self._runtime.closing or not self._runtime.use(preparation, exclusive=True):
            return False
        try:
            self._database._finish(preparation, action)
            self._runtime.finished(preparation, action)
            log.info("recovery: %s of %s in %s", action, name, self._database.name)
        except Exception as error:
            errors[name] = describe(error)
            log.warning("recovery: %s of %s failed: %s", action, name, error)
        finally:
            self._runtime.release(preparation)
        return name not in errors

    def _expire_rows(self, cluster_id: int) -> bool:
        """Returns true if it reached its bound while it was changing rows."""
        rows, has_changed_rows = self._database._rows, False
        for _ in range(_MAX_EXPIRY_BATCHES):
            keys, sagas, after = rows.find_expired(cluster_id, self._positions.get(cluster_id, ""))
            self._positions[cluster_id] = after
            if sagas:
                response = self._reconcile(page=0, branches=[{"name": xid, "state": "finished"} for xid in sagas])
                if response is None or response["keep_rows"]:
                    return False
                resolved = zip(sagas, response["resolutions"], strict=True)
                if finished := [xid for xid, resolution in resolved if resolution["action"] == "delete_rows"]:
                    rows.release_sagas(finished)
                    has_changed_rows = True
            if keys:
                rows.delete(keys)
                has_changed_rows = True
            if not after:
                return False
        return has_changed_rows
