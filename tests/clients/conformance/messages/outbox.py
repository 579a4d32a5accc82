"""The statements that call `publish` and `once`, and the rows that they leave."""
import itertools
import json
import re
import sqlite3
from dataclasses import dataclass

from conformance.sdks import CPP, DATABASES

_numbers = itertools.count(1)


def publish(topic, key="k", payload="", **fields):
    """Returns a statement of the conformance program. The payload is text or bytes."""
    fields |= {"payload_hex": payload.hex()} if isinstance(payload, bytes) else {"payload": payload}
    return f"-- publish {json.dumps({'topic': topic, 'key': key, **fields})}"


def once(consumer, message_id, **fields):
    return f"-- once {json.dumps({'consumer': consumer, 'id': message_id, **fields})}"


def outbox_databases(sdk):
    return [database for database in DATABASES if database != "sqlite" or sdk is CPP]


@dataclass
class Row:
    id: str
    topic: str
    key: str
    payload: bytes
    headers: dict  # None without headers
    xid: str
    created_at: int


def _hexadecimal(server, column):
    """Returns an expression whose value has no white space and is never empty: `x` and the bytes, or `null`."""
    if server == "postgres":
        data = column if column == "payload" else f"convert_to({column}::text, 'UTF8')"
        value = f"'x' || encode({data}, 'hex')"
    else:
        value = f"'x' || hex({column})" if server == "sqlite" else f"concat('x', hex(cast({column} AS binary)))"
    return f"CASE WHEN {column} IS NULL THEN 'null' ELSE {value} END"


def _row(values):
    data = [None if value == "null" else bytes.fromhex(value[1:]) for value in values]
    message_id, topic, key, payload, headers, xid, created_at = data
    return Row(message_id.decode(), topic.decode(), key.decode(), payload, headers and json.loads(headers.decode("ascii")),
               xid and xid.decode(), int(created_at))


def outbox_rows(database, condition="1 = 1"):
    """Returns the committed messages in their order. A database that has never published may lack the table."""
    columns = ("id", "topic", "message_key", "payload", "headers", "xid", "created_at")
    expressions = ", ".join(_hexadecimal(database.server.name, column) for column in columns)
    try:
        values = database.query(f"SELECT {expressions} FROM vow_outbox WHERE {condition} ORDER BY seq")
    except (OSError, sqlite3.OperationalError) as error:
        if not re.search("does not exist|doesn't exist|no such table", str(error)):
            raise
        return []
    return [_row(values[start:start + len(columns)]) for start in range(0, len(values), len(columns))]


class Topic:
    """A topic that no other test uses."""

    def __init__(self):
        self.name = f"topic{next(_numbers)}"

    def publish(self, key="k", payload="", **fields):
        return publish(self.name, key, payload, **fields)

    def rows(self, program):
        return outbox_rows(program.database, f"topic = '{self.name}'")

    def keys(self, program):
        return [row.key for row in self.rows(program)]
