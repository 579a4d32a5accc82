"""The table vow_branch, whose rows make tcc actions and saga steps take effect once.

Their work commits in a local transaction, and their requests can be repeated, delayed and reordered. Suppose that a try
stalls, its transaction times out, and the cancel arrives first. It has nothing to undo, and if the try then ran, its
reservation would stay forever. Likewise, a confirm whose report is lost is sent again, and would run twice.

So each branch has one *barrier row*, which changes in the same local transaction as the work that it records. A try or
a step runs only if it can insert the row. A cancel that finds no row inserts a cancelled one, which blocks the late
try, and a repeated request finds the row finished, and skips its work. The row of a tcc action is deleted only after
its transaction's deadline, when the insert of a try fails anyway; that of a step only after its saga has finished.
docs/internals/participant-sql.md has the transitions.
"""

from __future__ import annotations

import json
import secrets
from collections.abc import Container, Sequence
from typing import Any, NamedTuple

from .._drivers.link import ID_XID, MISSING_ID, Link
from .._errors import Error
from .._names import MAX_TERM, Preparation, Xid
from .markers import Markers
from .tables import Tables
from .work import LocalWork

NO_DEADLINE = 253402300800000
_EXPIRY_BATCH = 500
_MAX_LISTED = 10_000
FINISHED = ("committed", "cancelled")


def decode(payload: bytes) -> Any:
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

    def __init__(self, tables: Tables) -> None:
        self._tables = tables
        self._sql = tables.sql
        self.expects_id = False  # the resource has actions or steps
        self.has_id = False

    @property
    def lacks_id(self) -> bool:
        return self.expects_id and not self.has_id

    @property
    def _table(self) -> str:
        return self._tables.require("vow_branch")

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

        # Update a finished row, because the primary can show a commit that its standbys lack, and that a failover
        # would lose. The commit of this transaction then waits until they have the row.
        row = Row(*rows[0])
        if row.state in FINISHED and self._sql.IS_SERVER:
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

        return self._tables.run("scanning vow_branch", query)

    def ensure_table_id(self) -> None:
        """Creates the table and its permanent row, by which the leader notices a dropped or a second table."""
        if self._read_id(self._table) == MISSING_ID:
            self._add_permanent("id", Preparation.random(ID_XID, "id").nonce, action="")
        self.has_id = True

    def holder_key(self) -> str:
        """Returns the secret with which the instances of a service sign their addresses. The first creates it."""
        query = f"select action from {self._table} where {_key(ID_XID, 'key')} limit 1"
        rows = self._tables.query("reading the holder key", query)
        if not rows:
            self._add_permanent("key", 1, action=secrets.token_hex(32))
            rows = self._tables.query("reading the holder key", query)

        [(key,)] = rows
        return key.decode() if isinstance(key, bytes) else str(key)

    def _add_permanent(self, branch: str, nonce: int, action: str) -> None:
        self._tables.query(
            f"inserting the {branch} row of vow_branch",
            f"insert into {self._table} (xid, branch, nonce, kind, action, state, created_at, deadline) "
            f"values ('{ID_XID}', '{branch}', {nonce}, 'id', '{action}', 'permanent', 0, 0) {self._sql.ON_CONFLICT}",
        )

    def table_id(self, is_wanted: bool) -> int:
        """Returns the ID, or -1 if it is missing. Without actions or steps, that is 0 unless the ID `is_wanted`."""
        if self.has_id:
            return self._read_id(self._table)
        table = self._tables.known.get("vow_branch")
        if not table and not is_wanted:
            return 0

        # Such a resource may lack the privilege to read the table. MySQL then hides it, so only a query can tell
        # whether it is missing.
        try:
            table_id = self._read_id(table or "vow_branch")
        except Error:
            return 0
        return table_id if is_wanted else max(table_id, 0)

    def _read_id(self, table: str) -> int:
        rows = self._query(f"select nonce from {table} where {_key(ID_XID, 'id')} limit 1")
        return int(rows[0][0]) if rows else MISSING_ID

    def list_open(self, cluster_id: int, actions: Container[str]) -> list[tuple[str, int, bool]]:
        """Returns the name and age of each open row, and whether this process can finish it."""
        if not self._tables.find("vow_branch"):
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
            can_finish = kind == "tcc" and action in actions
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
            if fields.cluster_id != cluster_id or state not in FINISHED or created_at >= cutoff:
                continue
            if deadline < cutoff:
                expired.add(xid)
            elif deadline == NO_DEADLINE:
                sagas.add(xid)

        has_more = len(rows) == _EXPIRY_BATCH
        return sorted(expired), sorted(sagas), after if has_more else ""

    def release_sagas(self, xids: list[str]) -> None:
        """Starts the retention of the steps of finished sagas."""
        listed = "', '".join(xids)
        now = self._sql.NOW
        self._query(
            f"update /*+ INDEX(vow_branch PRIMARY) */ {self._table} set deadline = {now}, created_at = {now} "
            f"where xid in ('{listed}') and kind = 'step' and deadline = {NO_DEADLINE}"
        )

    def delete(self, markers: Markers, cluster_id: int, cutoff: int, xids: list[str]) -> None:
        listed = "', '".join(xids)
        # coalesce keeps the database from deleting along the state index, which can deadlock with updates.
        delete = (
            f"delete /*+ INDEX(vow_branch PRIMARY) */ from {self._table} where xid in ('{listed}') "
            f"and coalesce(state, '') in ('committed', 'cancelled') and created_at < {cutoff} and deadline < {cutoff}"
        )
        markers.delete_below(cluster_id, cutoff, delete)
