"""The cluster's verdicts on whether this process is connected to the databases of its resources.

A copy of a database has an older position than the one that the cluster remembers. The original's position grows every
second, so a process that read its own first, and then paused, would look like a copy too. A check therefore fetches the
cluster's position, then reads the database, and then sends both. "Checking the database" in
docs/internals/participant-protocol.md has the rules.
"""

from __future__ import annotations

import functools
import threading
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from .._drivers.link import REQUEST_TIMEOUT, Link
from .._errors import Error, fail
from .._http import REJECTIONS, Reply
from .._resource.resource import Resource
from .._session import Coordinator
from .._threads import log

_RETRY_PAUSE = 0.02


class _Baseline(NamedTuple):
    """The identity that every connection to an accepted database shows, whose position can only grow."""

    cluster_id: int
    table_id: int
    position: int


class Checks:
    """Thread-safe. Recovery renews the verdicts, so other work sends a request only before the first one."""

    def __init__(self, coordinator: Coordinator) -> None:
        self._coordinator = coordinator
        self._verdicts: dict[str, str] = {}  # by resource: the cause of a rejection, or "" for an acceptance
        self._mutexes: dict[str, threading.Lock] = {}  # held during a check, so that it cannot overwrite a later one

    def is_rejected(self, name: str) -> bool:
        return bool(self._verdicts.get(name))

    def raise_if_rejected(self, name: str) -> None:
        if cause := self._verdicts.get(name):
            raise fail("database_rejected", name, cause)

    def require(self, database: Resource[Any]) -> None:
        """Raises an error if the database is rejected, or if it has no verdict and a check gives none."""
        if self._lacks_verdict(database):
            database.without_stalling(lambda: self.check(database, renew=False))
        self.raise_if_rejected(database.name)

    def check(self, database: Resource[Any], renew: bool) -> None:
        """Stores the cluster's verdict. Raises an error if it gives none, unless it denies the check."""
        with self._mutexes.setdefault(database.name, threading.Lock()):
            if not database.connector.link_type.IS_SERVER or not (renew or self._lacks_verdict(database)):
                return

            pools = database.pools  # those that replace them after close() belong to another runtime
            was_accepted = self._verdicts.get(database.name) == ""
            reply, baseline = self._exchange(database, database.identify, was_accepted)
            if baseline:
                check = functools.partial(self._check_connection, database, baseline)
                pools.check_connection = check if baseline.table_id > 0 else None

            # A cluster of release 0.2.0 does not know the check. After a denial, the vote fails too, with an error
            # that names the missing grant.
            if reply.code in ("ok", "not_found"):
                self._store(database.name, reply.body.get("wrong_database", ""))
            elif reply.code != "denied":
                raise fail("no_coordinator", f"the check of {database.name}", reply.message)

    def _check_connection(self, database: Resource[Any], baseline: _Baseline, link: Link[Any]) -> bool:
        """Raises an error if a new connection leads to a wrong database, as it may after a change in DNS.

        Returns false if a table lock has prevented the check. It stores no verdict, and so needs no mutex.
        """
        identify = functools.partial(database.identify_connection, link)
        try:
            found = identify(baseline.cluster_id)["found"]
        except Error as error:
            if link.classify(error.__cause__ or error) != "lock_timeout":
                raise
            link.set_timeout(REQUEST_TIMEOUT)
            link.roll_back(None)
            return False

        if found["table_id"] == baseline.table_id and found["position"] >= baseline.position:
            return True

        # The cluster may have accepted another database since the last check.
        reply, _ = self._exchange(database, identify, was_accepted=False)
        if reply.code not in ("ok", "not_found"):
            raise fail("no_coordinator", f"the check of {database.name}", reply.message)
        if cause := reply.body.get("wrong_database"):
            raise fail("database_rejected", database.name, cause)
        return True

    def _exchange(
        self, database: Resource[Any], identify: Callable[[int], dict[str, Any]], was_accepted: bool
    ) -> tuple[Reply, _Baseline | None]:
        """Sends the requests of a check. Returns the last reply, and a baseline if that accepts the database."""
        request = {"resource": database.name, "process": self._coordinator.process}
        first = database.without_stalling(lambda: self._send(request))
        if first.code != "ok":
            return first, None

        cluster_id, expected = first.body["cluster_id"], first.body["expected"]
        identity = identify(cluster_id)
        second = {**request, "expected": expected, **identity}
        if was_accepted:
            second["was_accepted"] = True

        reply = database.without_stalling(lambda: self._send(second))
        if reply.code != "ok" or reply.body.get("wrong_database"):
            return reply, None

        # A failover may lose the positions that the cluster has not confirmed.
        found = identity["found"]
        return reply, _Baseline(cluster_id, found["table_id"], min(found["position"], expected["position"]))

    def _lacks_verdict(self, database: Resource[Any]) -> bool:
        return database.connector.link_type.IS_SERVER and database.name not in self._verdicts

    def _send(self, body: dict[str, Any]) -> Reply:
        """Repeats the request for up to the call timeout, because its session may be replaced."""
        coordinator = self._coordinator
        until = time.monotonic() + coordinator.settings.call_timeout

        while True:
            reply = coordinator.request("POST", "/v1/check-database", body, until - time.monotonic())
            is_over = time.monotonic() >= until or coordinator.is_in_outage or coordinator.closed
            if is_over or reply.code in ("ok", "denied", *REJECTIONS):
                return reply
            time.sleep(_RETRY_PAUSE)

    def _store(self, name: str, cause: str) -> None:
        was_rejected = self.is_rejected(name)
        self._verdicts[name] = cause
        if was_rejected == bool(cause):
            return

        if cause:
            log.error("%s", fail("database_rejected", name, cause))
        else:
            log.info("the cluster accepts the database of %s again", name)
        self._coordinator.announce_again()
