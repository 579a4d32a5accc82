"""The table vow_branch, whose rows make tcc actions and saga steps take effect once.

A row changes in the same local transaction as the work that it records.
docs/internals/participant-sql.md has the transitions.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Generic, NamedTuple, TypeVar

from .._errors import Error, fail
from .._names import MAX_TERM, Preparation, Xid, to_json
from .._steps import Result, Step, awaited, completed, finished, refused
from .._transaction import current_attempt

if TYPE_CHECKING:
    from .._drivers.link import Link
    from .resource import Resource
    from .work import LocalWork

T = TypeVar("T")
Callback = Callable[..., object]
_NO_DEADLINE = 253402300800000
_EXPIRY_BATCH = 500
_MAX_LISTED = 10_000
_FINISHED = ("committed", "cancelled")
_ID_XID = "0" * 40
_MISSING_ID = -1


def _decode(payload: bytes) -> Any:
    return json.loads(payload) if payload else None


def _key(xid: str, branch: str) -> str:
    return f"xid = '{xid}' and branch = '{branch}'"


def _last_xid(cluster_id: int, term: int) -> str:
    """Returns the greatest xid of the term. The cluster ID and the term fill the first 12 digits."""
    return str(Xid(cluster_id, term, 0, 0, 0, 0, 0))[:12].ljust(40, "v")


def _xid_range(cluster_id: int) -> tuple[str, str]:
    """Returns the least and the greatest xid of the cluster."""
    return str(Xid(cluster_id, 0, 0, 0, 0, 0, 0)), _last_xid(cluster_id, MAX_TERM)


class Row(NamedTuple):
    nonce: int
    kind: str
    action: str
    state: str
    payload: bytes


class Rows:
    """The statements on the table of one database."""

    def __init__(self, resource: Resource[Any]) -> None:
        self._resource = resource
        self._sql = resource.link_type
        self.expects_id = False  # the resource has actions or steps
        self.has_id = False

    @property
    def lacks_id(self) -> bool:
        return self.expects_id and not self.has_id

    @property
    def _table(self) -> str:
        return self._resource.table("vow_branch")

    def add(self, work: LocalWork[Any], xid: str, row: Row, deadline_ms: int) -> bool:
        """Inserts the row, unless there is one or the deadline has passed."""
        return work.write(
            f"insert into {self._table} (xid, branch, nonce, kind, action, state, payload, created_at, deadline) "
            f"select '{xid}', '{work.branch}', {row.nonce}, '{row.kind}', %s, '{row.state}', %s, {self._sql.NOW}, "
            f"{deadline_ms} {self._sql.FROM_DUAL} where {self._sql.NOW} < {deadline_ms} {self._sql.ON_CONFLICT}",
            row.action,
            row.payload,
        )

    def find(self, work: LocalWork[Any], xid: str) -> Row | None:
        """Locks and returns the row. Do not report a finished row before the local transaction has committed."""
        key = _key(xid, work.branch)
        lock = "for update" if self._sql.IS_SERVER else ""
        rows = work.query(f"select nonce, kind, action, state, payload from {self._table} where {key} limit 1 {lock}")
        if not rows:
            return None

        # Update a finished row, because the primary can show a commit that its standbys lack. The commit of
        # this transaction then waits until they have the row (proof by update, docs/internals/participant-sql.md).
        row = Row(*rows[0])
        if row.state in _FINISHED and self._sql.IS_SERVER:
            work.write(f"update {self._table} set created_at = created_at + 1 where {key}")
        return row._replace(payload=bytes(row.payload or b""))

    def set(self, work: LocalWork[Any], xid: str, state: str, payload: bytes | None = None) -> None:
        changes = f"state = '{state}', payload = %s, created_at = {self._sql.NOW}"
        work.write(f"update {self._table} set {changes} where {_key(xid, work.branch)}", payload)

    def _query(self, sql: str) -> Sequence[Sequence[Any]]:
        """Treats a dropped table as empty, so that the scan continues and reports the missing ID."""

        def query(link: Link[Any]) -> Sequence[Sequence[Any]]:
            try:
                return link.query(sql)
            except link.DRIVER_ERROR as error:
                if link.is_missing_table(error):
                    return []
                raise

        return self._resource.pools.control.run("scanning vow_branch", query)

    def ensure_table_id(self) -> None:
        """Creates the table and its permanent row, by which the leader notices a dropped or a second table."""
        if self._read_id() == _MISSING_ID:
            nonce = Preparation.random(_ID_XID, "id").nonce
            self._resource.query(
                "inserting the ID of vow_branch",
                f"insert into {self._table} (xid, branch, nonce, kind, action, state, created_at, deadline) "
                f"values ('{_ID_XID}', 'id', {nonce}, 'id', '', 'permanent', 0, 0) {self._sql.ON_CONFLICT}",
            )
        self.has_id = True

    def table_id(self) -> int:
        """Returns the ID, -1 if it is missing, or 0 if the resource has no actions or steps."""
        return self._read_id() if self.has_id else 0

    def _read_id(self) -> int:
        rows = self._query(f"select nonce from {self._table} where {_key(_ID_XID, 'id')} limit 1")
        return int(rows[0][0]) if rows else _MISSING_ID

    def list_open(self, cluster_id: int) -> list[tuple[str, int, bool]]:
        """Returns the name and age of each open row, and whether this process can finish it."""
        if not self._resource.find_table("vow_branch"):
            return []

        def select(condition: str) -> dict[tuple[str, str], Sequence[Any]]:
            rows = self._query(
                f"select xid, branch, nonce, kind, action, {self._sql.NOW} - created_at from {self._table} "
                f"where state in ('attempting', 'prepared') and kind <> 'step' {condition} "
                f"order by created_at limit {_MAX_LISTED}"
            )
            return {(row[0], row[1]): row for row in rows}

        rows = select("")

        # If the listing is full, add the rows of this cluster. Those of a lost cluster stay open, and could
        # hide them forever.
        if len(rows) == _MAX_LISTED:
            first, last = _xid_range(cluster_id)
            rows |= select(f"and xid between '{first}' and '{last}'")

        listed = []
        for xid, branch, nonce, kind, action, age in rows.values():
            can_finish = kind == "tcc" and action in self._resource.actions
            listed.append((str(Preparation(xid, branch, nonce)), max(0, int(age)), can_finish))
        return listed

    def find_expired(self, cluster_id: int, cutoff: int, after: str) -> tuple[list[str], list[str], str]:
        """Examines a batch of the cluster's rows after the xid `after`, or else its first rows.

        Returns the xids of the expired rows, those of old steps whose sagas may still run, and the next `after`.
        The rows of a cluster are adjacent in the primary key, so those of other clusters cost nothing.
        """
        first, last = _xid_range(cluster_id)

        # Select by the xid alone, and filter below. Any further condition could make the database use the
        # state index, or read more rows than the limit.
        rows = self._query(
            f"select xid, branch, state, created_at, deadline from {self._table} "
            f"where xid > '{after or first}' and xid <= '{last}' order by xid limit {_EXPIRY_BATCH}"
        )

        expired = set()
        sagas = set()
        after = ""
        for xid, branch, state, created_at, deadline in rows:
            try:
                fields = Xid.parse(Preparation(xid, branch, 0).validated().xid)
            except ValueError:
                continue

            # Skip the rest of the term after a recent xid, because the following transactions began even
            # later.
            after = xid if fields.begin_ms < cutoff else _last_xid(fields.cluster_id, fields.term)

            # Keep open and recent rows. Check the cluster too, because some collations sort the xids of other
            # clusters into the range.
            if fields.cluster_id != cluster_id or state not in _FINISHED or created_at >= cutoff:
                continue
            if deadline < cutoff:
                expired.add(xid)
            elif deadline == _NO_DEADLINE:
                sagas.add(xid)

        has_more = len(rows) == _EXPIRY_BATCH
        return sorted(expired), sorted(sagas), after if has_more else ""

    def release_sagas(self, xids: list[str]) -> None:
        """Starts the retention of the steps of finished sagas."""
        listed = "', '".join(xids)
        now = self._sql.NOW
        self._query(
            f"update /*+ INDEX(vow_branch PRIMARY) */ {self._table} set deadline = {now}, created_at = {now} "
            f"where xid in ('{listed}') and kind = 'step' and deadline = {_NO_DEADLINE}"
        )

    def delete(self, cluster_id: int, cutoff: int, xids: list[str]) -> None:
        listed = "', '".join(xids)
        # coalesce keeps the database from deleting along the state index, which can deadlock with updates.
        delete = (
            f"delete /*+ INDEX(vow_branch PRIMARY) */ from {self._table} where xid in ('{listed}') "
            f"and coalesce(state, '') in ('committed', 'cancelled') and created_at < {cutoff} and deadline < {cutoff}"
        )
        self._resource.markers.delete_below(cluster_id, cutoff, delete)


class Action(Generic[T]):
    """A tcc action. Calling it tries the action in the current transaction."""

    def __init__(
        self,
        resource: Resource[Any],
        name: str,
        try_: Callable[..., T],
        confirm: Callback | None,
        cancel: Callback | None,
    ) -> None:
        self._resource = resource
        self._name = name
        self._try = self._awaiting(try_)
        self.callbacks = {"commit": confirm and self._awaiting(confirm), "rollback": cancel and self._awaiting(cancel)}

    def _awaiting(self, callback: Callback) -> Callable[..., Any]:
        """Returns a function that blocks until the callback, with or without `async`, has finished."""

        def call(*arguments: object) -> object:
            loop = self._resource.client.loop
            result = callback(*arguments)
            return finished(result) if loop.is_current else awaited(loop, result)

        return call

    def __call__(self, payload: object = None) -> T:
        attempt = current_attempt()
        resource = self._resource
        with attempt.trying(resource) as branch:
            resource.check_client(attempt)
            with resource.local(branch.preparation.branch) as work:
                work.is_try = True
                result = self._run(work, branch.preparation, to_json(payload), attempt.deadline_ms)

                # Set the flag before the local commit at the end of this block. That commit may take effect
                # even if it fails, and the rollback must then cancel the try.
                branch.prepared = True
            return result

    def _run(self, work: LocalWork[Any], preparation: Preparation, encoded: bytes, deadline_ms: int) -> T:
        """Adds the row, and calls the try."""
        rows = self._resource.rows
        row = Row(preparation.nonce, "tcc", self._name, "prepared", encoded)
        if not rows.add(work, preparation.xid, row, deadline_ms):
            raise self._rejection(work, preparation)

        payload = _decode(encoded)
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

        key = f"already_{row.state}" if row.state in _FINISHED else "already_tried"
        return fail(key, branch=work.branch, name=preparation._replace(nonce=row.nonce))


def finish_action(resource: Resource[Any], preparation: Preparation, action: str) -> None:
    """Confirms or cancels a tcc branch. Idempotent."""
    rows = resource.rows
    xid = preparation.xid
    is_confirm = action == "commit"
    final_state = "committed" if is_confirm else "cancelled"

    with resource.local(preparation.branch, is_confirmation=True) as work:
        # Add a tombstone, which blocks a late try. If that succeeds, no try has run that must be undone.
        if not is_confirm:
            tombstone = Row(preparation.nonce, "tcc", "", "cancelled", b"")
            if rows.add(work, xid, tombstone, Xid.parse(xid).deadline_ms):
                return

        # Accept a missing row below the expiry bound, because it was confirmed before its deletion.
        row = rows.find(work, xid)
        if row is None and is_confirm and resource.markers.has_expired(work, preparation):
            return

        # A row with another nonce belongs to another try, and counts as missing.
        state = row.state if row and row.nonce == preparation.nonce else None
        if row and state is not None and state not in _FINISHED:
            if row.kind != "tcc" or row.action not in resource.actions:
                raise fail("action_unknown", f" '{row.action}'", name=preparation)
            callback = resource.actions[row.action].callbacks[action]

            # Change the row before the callback runs. A callback that wrongly commits the local transaction
            # then commits the row with its work. Otherwise each retry would repeat the work.
            rows.set(work, xid, final_state)
            if callback:
                work.message_xid = xid if is_confirm else None
                work.call(callback, _decode(row.payload))
            return

    # Keep these checks outside the block, where raising would roll back. find() has updated a finished row,
    # and only the local commit shows that the standbys have it (proof by update, docs/internals/participant-sql.md).
    # Otherwise a failover could lose the row after the coordinator has acted on the error.
    if state == final_state:
        return  # an earlier attempt has finished the branch
    if state is None and not is_confirm:
        return  # the try has not taken effect, and no longer can
    if state is None:
        raise fail("cannot_commit", "its row is missing or belongs to another try", name=preparation)
    if state == "cancelled":
        raise fail("cannot_commit", "it is cancelled", name=preparation)
    raise fail("cannot_roll_back", name=preparation)


class DatabaseStep(Step):
    def __init__(self, resource: Resource[Any], action: str, execute: Callback, compensate: Callback | None) -> None:
        super().__init__(f"{resource.name}/{action}", execute, compensate)
        self._resource = resource
        self._rows = resource.rows
        self._action = action

    def _add(self, work: LocalWork[Any], xid: str, state: str, payload: bytes = b"") -> bool:
        row = Row(nonce=1, kind="step", action=self._action, state=state, payload=payload)
        return self._rows.add(work, xid, row, _NO_DEADLINE)

    def _recorded_result(self, work: LocalWork[Any], xid: str) -> Result:
        """Returns the result of the earlier attempt that added the row.

        It returns a refusal instead of raising it, so that the local transaction commits (proof by update).
        """
        row = self._rows.find(work, xid)
        if row and row.state == "committed":
            _, report = completed(_decode(row.payload))
            return "duplicate", report
        if row and row.state == "cancelled":
            return refused(row.payload.decode(errors="replace") or "the step was compensated")
        raise fail("step_in_doubt")

    def execute(self, preparation: Preparation, task: dict[str, Any]) -> Result:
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
                return completed(_decode(output))
        except Error as error:
            if not added and self._resource.link_type.classify(error.__cause__ or error) == "lock_timeout":
                return "duplicate", None  # another attempt is running, and will report
            raise

    def refuse(self, preparation: Preparation, reason: str) -> Result:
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
                output = _decode(row.payload) if row.state == "committed" else task.get("output")
                self._rows.set(work, xid, "cancelled")  # precedes the callback; see finish_action()
                work.call(self._compensation(), task.get("input"), output)
