"""The tables vow_xa and vow_expiry, which tell the outcome of a branch that is no longer prepared.

A server forgets a prepared branch once it is finished. Suppose that COMMIT PREPARED succeeds, its response is lost, and
the repeated command gets "does not exist". The same error follows if a failover has lost the prepare, or an operator
has rolled the branch back. Taking it for a success would hide lost work. So a branch inserts a *marker* row into vow_xa
as its last statement, which commits if and only if the work does. For a missing branch, the marker decides.

Markers cannot stay forever, and a deleted one would look like lost work. So they are deleted only below the *expiry
bound* in vow_expiry, which never passes a commit that the coordinator has not seen confirmed. A missing branch below
that bound counts as finished.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Sequence
from typing import Any

from .._drivers.link import REQUEST_TIMEOUT, Link
from .._errors import fail
from .._names import Preparation, Xid, scope
from .tables import Tables


def marker_key(preparation: Preparation, resource: str) -> str:
    xid = Xid.parse(preparation.xid)
    return f"{scope(xid.cluster_id, resource)}, {xid.deadline_ms}, '{preparation.xid}', '{preparation.branch}'"


class Markers:
    """The statements on the two tables of one database."""

    def __init__(self, name: str, tables: Tables, has_xa: bool) -> None:
        self._name = name
        self._tables = tables
        self._bounds = tables.require("vow_expiry")
        self._table = tables.require("vow_xa") if has_xa else "vow_xa"

    def prepare(self, link: Link[Any], preparation: Preparation) -> None:
        link.prepare(preparation, self._table, marker_key(preparation, self._name))

    def verify(self, link: Link[Any], preparation: Preparation, action: str) -> None:
        """Raises an error unless a missing branch has the outcome of the action, also on the standbys."""
        try:
            if self.has_expired(link.query, preparation):
                return

            # Write the marker instead of reading it. The primary can show a commit that its standbys lack, and that a
            # failover would lose after this process has confirmed it. A write returns only once they have both.
            link.set_timeout(REQUEST_TIMEOUT)
            nonce = link.probe(self._table, marker_key(preparation, self._name))
        except link.DRIVER_ERROR as error:
            raise link.phase_two_error(error, preparation, action) from error

        if action == "commit" and nonce != preparation.nonce:
            raise fail("branch_lost", name=preparation)
        if action == "rollback" and nonce == preparation.nonce:
            raise fail("branch_committed_manually", name=preparation)

    def has_expired(self, query: Callable[[str], Sequence[Sequence[Any]]], preparation: Preparation) -> bool:
        """Returns true if the branch is below the expiry bound, so that its row may have been deleted."""
        xid = Xid.parse(preparation.xid)
        sql = f"select deadline from {self._bounds} where scope = {scope(xid.cluster_id, self._name)} limit 1"
        return any(xid.deadline_ms < bound for (bound,) in query(sql))

    def delete_below(self, cluster_id: int, cutoff: int, delete: str) -> None:
        """Raises the expiry bound to the cutoff, and executes a statement that deletes markers or barrier rows."""

        # Run both statements on one connection. Otherwise a failover between them could leave a server with
        # the deletion but without the bound, and the deleted rows would appear to be lost.
        def execute(link: Link[Any]) -> None:
            if cluster_id:
                values = {"table": self._bounds, "scope": scope(cluster_id, self._name), "cutoff": cutoff}
                link.query(link.RAISE_BOUND.format(**values))
            link.query(delete)

        self._tables.run("deleting expired rows", execute)

    def expire(self, cluster_id: int, cutoff: int) -> bool:
        """Deletes a batch of expired markers, and returns true if it was full."""
        condition = f"scope = {scope(cluster_id, self._name)} and deadline < {cutoff}"
        delete = functools.partial(self.delete_below, cluster_id, cutoff)
        return self._tables.expire_batch(self._table, condition, "deadline", delete)
