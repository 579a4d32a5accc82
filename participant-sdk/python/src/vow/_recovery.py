"""Recovery of one database: finishes the branches whose vote or command was lost, and deletes expired rows."""

from __future__ import annotations

import random
import threading
from typing import TYPE_CHECKING, Any

from ._errors import describe
from ._names import Preparation, Xid
from ._threads import log, spawn

if TYPE_CHECKING:
    from ._database import Database
    from ._runtime import Runtime

_PAGE_SIZE = 1000


class Recovery:
    def __init__(self, runtime: Runtime, database: Database[Any]) -> None:
        self._runtime = runtime
        self._database = database
        self._errors: dict[str, str] = {}  # of the previous scan, by branch name
        self._last_saga = ""
        self._due = threading.Event()
        self.wake = self._due.set
        spawn(f"recovery-{database.name}", self._run)

    def _run(self) -> None:
        interval = self._runtime.coordinator.settings.recovery_interval
        changed, last_error = False, ""
        while True:
            self._due.wait(min(interval, 0.5) if changed else interval * random.uniform(0.5, 1.5))
            self._due.clear()
            if self._runtime.closing:
                return
            try:
                changed, last_error = self._scan(), ""
            except Exception as error:
                if describe(error) != last_error and not self._runtime.closing:
                    log.warning("the recovery scan of %s failed: %s", self._database.name, error)
                changed, last_error = False, describe(error)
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
        """Returns true after a repair or a new error."""
        found = []
        for name, age_ms, can_finish in self._database._list_open():
            try:
                in_use = self._runtime.is_in_use(Preparation.parse(name))
            except ValueError:
                continue
            state = "prepared" if can_finish and not in_use else "in_use"
            found.append({"name": name, "state": state, "age_ms": age_ms, "error": self._errors.get(name, "")})
        errors: dict[str, str] = {}
        repaired = keep_rows = False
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
        if not keep_rows:
            self._expire_rows()
        return repaired or has_new_error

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

    def _expire_rows(self) -> None:
        rows = self._database._rows
        if (cutoff := rows.cutoff()) is None:
            return
        xids = [str(Xid.parse(xid)) for xid in rows.finished_sagas(cutoff, self._last_saga, _PAGE_SIZE)]
        self._last_saga = xids[-1] if len(xids) == _PAGE_SIZE else ""
        if xids:
            response = self._reconcile(page=0, branches=[{"name": xid, "state": "finished"} for xid in xids])
            if response is None or response["keep_rows"]:
                return
            for xid, resolution in zip(xids, response["resolutions"], strict=True):
                if resolution["action"] == "delete_rows":
                    rows.release_saga(xid)
        rows.delete_expired(cutoff)
