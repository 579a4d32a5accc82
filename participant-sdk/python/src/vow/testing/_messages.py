"""Access to the messages that a test has published."""

from __future__ import annotations

import json
from typing import Any

from .._database import Database
from .._messages import Message


def take_messages(database: Database[Any]) -> list[Message]:
    """Removes the committed messages from the database's outbox, and returns them in order. No relay may be running.

    Example::

        [message] = vow.testing.take_messages(orders)
        assert message.topic == "order-placed"
    """
    resource = database._resource
    resource.open()
    table = resource.tables.look_up("vow_outbox")
    if not table:
        return []

    messages = []
    select = f"select seq, id, topic, message_key, payload, headers from {table} order by seq"
    for seq, message_id, topic, key, payload, encoded in resource.tables.query("reading vow_outbox", select):
        headers = json.loads(encoded or "{}")
        messages.append(Message(_text(message_id), _text(topic), _text(key), bytes(payload), headers))
        resource.tables.query("deleting a message", f"delete from {table} where seq = {seq}")
    return messages


def _text(value: str | bytes) -> str:
    return value.decode() if isinstance(value, bytes) else value
