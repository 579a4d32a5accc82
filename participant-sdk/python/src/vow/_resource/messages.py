"""The tables vow_outbox and vow_inbox, whose rows commit with the work of the application."""

from __future__ import annotations

import functools
import json
from collections.abc import Callable
from typing import Any, Protocol, TypeVar

from .._errors import Error, fail
from .._messages import Headers, Key, Payload, inbox_key, key_lock_name, new_message
from .._tracing import current_traceparent
from .connector import Connector
from .tables import Tables
from .work import Work

T = TypeVar("T")
_INBOX_RETENTION_MS = 14 * 24 * 3_600_000
_MAX_REPORTED_MESSAGES = 10_000
_MAX_REPORTED_BYTES = 500


class Execute(Protocol):
    """A function that runs a statement as a write of the application."""

    def __call__(self, statement: Callable[[], T], /) -> T: ...


class Messages:
    """The statements on the two tables of one database."""

    def __init__(
        self, connector: Connector[Any], tables: Tables, without_stalling: Callable[[Callable[[], str]], str]
    ) -> None:
        self._connector = connector
        self._name = connector.name
        self._sql = connector.link_type
        self._tables = tables
        self._without_stalling = without_stalling

    def publish(
        self, work: Work[Any], execute: Execute, topic: str, key: Key, payload: Payload, headers: Headers, lock: bool
    ) -> str:
        self._reject_try("publish()", work)
        message = new_message(topic, key, payload, headers)
        all_headers = message.headers | current_traceparent()
        encoded = json.dumps(all_headers, separators=(",", ":")) if all_headers else None

        # The relay needs vow_fence too, and creates no table.
        fences = self._table("vow_fence")
        table = self._table("vow_outbox")

        # The lock must precede the insert, which gives the message its position.
        if lock:
            lock_key = functools.partial(work.link.raise_fence, fences, key_lock_name(message), 0)
            self._write(work, execute, "vow_fence", lock_key)

        insert = functools.partial(work.link.add_to_outbox, table, message, encoded, work.message_xid)
        self._write(work, execute, "vow_outbox", insert)
        return message.id

    def once(self, work: Work[Any], execute: Execute, consumer: str, message_id: Key) -> bool:
        self._reject_try("once()", work)
        key = inbox_key(consumer, message_id)

        table = self._table("vow_inbox")
        return self._write(work, execute, "vow_inbox", functools.partial(work.link.add_to_inbox, table, *key))

    def _reject_try(self, call: str, work: Work[Any]) -> None:
        if work.is_try:
            reason = "a try commits before its transaction is decided"
            raise fail("message_not_allowed", call, self._name, reason, remedy="call it in the confirm")

    def _table(self, name: str) -> str:
        try:
            return self._tables.known.get(name) or self._without_stalling(lambda: self._tables.require(name))
        except Error as error:
            if error.retryable:
                raise
            raise fail("message_table_failed", name, self._name, error.message, remedy=error.remedy) from error

    def _write(self, work: Work[Any], execute: Execute, table: str, statement: Callable[[], T]) -> T:
        try:
            result = execute(statement)
        except self._sql.DRIVER_ERROR as error:
            work.explain_aborted(error)
            transient = self._connector.as_transient(self._name, error)
            raise transient or fail("message_table_failed", table, self._name, error) from error

        work.has_written = True
        return result

    def report_outbox(self) -> dict[str, Any] | None:
        """Returns the field `outbox` of a scan, or None if the table does not exist."""
        table = self._tables.look_up("vow_outbox")
        if not table:
            return None

        oldest = f"select seq, created_at, error from {table} order by seq limit {_MAX_REPORTED_MESSAGES}"
        [(count, age_ms, blocked, blocked_seq)] = self._tables.query(
            "scanning vow_outbox",
            f"select count(*), coalesce({self._sql.NOW} - min(created_at), 0), count(error), "
            f"min(case when error is not null then seq end) from ({oldest}) as oldest limit 1",
        )
        report: dict[str, Any] = {"messages": int(count), "oldest_ms": max(0, int(age_ms)), "blocked": int(blocked)}
        if blocked_seq is None:
            return report

        # The relay may have delivered the message since the first query.
        select = f"select id, topic, error from {table} where seq = {int(blocked_seq)} limit 1"
        for row in self._tables.query("scanning vow_outbox", select):
            report.update(zip(("blocked_id", "blocked_topic", "error"), map(_for_report, row), strict=True))
        return report

    def expire_inbox(self, now_ms: int) -> bool:
        """Deletes a batch of expired rows, and returns true if it was full."""
        table = self._tables.look_up("vow_inbox")
        if not table:
            return False

        delete = functools.partial(self._tables.query, "deleting expired rows")
        condition = f"created_at < {now_ms - _INBOX_RETENTION_MS}"
        return self._tables.expire_batch(table, condition, "created_at", delete)


def _for_report(value: str | bytes | None) -> str:
    text = value.decode(errors="replace") if isinstance(value, bytes) else value or ""
    return text.encode(errors="replace")[:_MAX_REPORTED_BYTES].decode(errors="ignore")
