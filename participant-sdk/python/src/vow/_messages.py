"""The arguments of publish() and once(), and their validation. docs/internals/participant-messages.md has the rules."""

from __future__ import annotations

import re
import uuid
from collections.abc import Mapping
from typing import NamedTuple

from ._errors import fail
from ._names import SEATA_HEADERS, fnv1a

Key = str | int | uuid.UUID | bytes
Payload = str | bytes | bytearray | memoryview
Headers = Mapping[str, str] | None

_MAX_KEY_BYTES = 255
_MAX_PAYLOAD_BYTES = 512 << 10
_MAX_HEADERS = 64
_MAX_HEADER_BYTES = 8 << 10
_MAX_INBOX_BYTES = 128
_KEY_SLOTS = 250_000  # must be the same in all SDKs
_TOPIC = re.compile("[A-Za-z0-9._-]{1,249}")
_HEADER_NAME = re.compile("[A-Za-z0-9._-]{1,64}")
_CONTROL = re.compile("[\0-\x1f\x7f]")
_RESERVED_NAMES = ("id", "traceparent", *SEATA_HEADERS)
_RESERVED_PREFIXES = ("ce-", "ce_", "vow-")


class Message(NamedTuple):
    """A published message."""

    id: str
    topic: str
    key: str
    payload: bytes
    headers: dict[str, str]


def new_message(topic: str, key: Key, payload: Payload, headers: Headers) -> Message:
    """Returns a message with a random ID. Raises VOW-5004 if an argument is invalid."""
    return Message(
        id=str(uuid.uuid4()),
        topic=_checked_topic(topic),
        key=_checked_key("the key", key, _MAX_KEY_BYTES),
        payload=_checked_payload(payload),
        headers=_checked_headers(headers),
    )


def key_lock_name(message: Message) -> str:
    """Returns the name of the row of vow_fence that stands for the message's topic and key."""
    slot = fnv1a(f"{message.topic}/{message.key}") % _KEY_SLOTS
    return f"outbox/{slot}"


def inbox_key(consumer: str, message_id: Key) -> tuple[str, str]:
    """Returns the arguments of once() as text. Raises VOW-5004 if one is invalid."""
    checked_consumer = _checked_key("the consumer", consumer, _MAX_INBOX_BYTES)
    checked_id = _checked_key("the message ID", message_id, _MAX_INBOX_BYTES)
    return checked_consumer, checked_id


def _checked_topic(topic: object) -> str:
    if not isinstance(topic, str) or not _TOPIC.fullmatch(topic) or topic in (".", ".."):
        rule = "1 to 249 letters, digits, dots, hyphens and underscores, other than '.' and '..'"
        raise fail("invalid_message", f"the topic {topic!r:.80} must be a string of {rule}")

    # Copy the characters, because a driver may send the name of an enumeration's member instead of its value.
    return topic.encode().decode()


def _checked_key(what: str, key: object, limit: int) -> str:
    if key is None:
        remedy = "pass a value; the ID of a new object exists only after session.flush() or save()"
        raise fail("invalid_message", f"{what} is None", remedy=remedy)

    # Accept the types of primary keys. A caller that had to apply str() would turn a missing key into "None".
    if isinstance(key, uuid.UUID):
        key = str(key)
    elif isinstance(key, int) and not isinstance(key, bool):
        key = str(int(key))
    elif isinstance(key, bytes):
        key = key.decode(errors="surrogateescape")
    if not isinstance(key, str):
        raise fail("invalid_message", f"{what} must be a str, an int or a UUID, not {type(key).__name__}")

    encoded = _encode(what, key)
    if not 0 < len(encoded) <= limit or "\0" in key:
        raise fail("invalid_message", f"{what} {key!r:.80} must have 1 to {limit} bytes, and no U+0000")
    return encoded.decode()


def _checked_payload(payload: object) -> bytes:
    if not isinstance(payload, Payload):
        problem = f"the payload must be str or bytes, not {type(payload).__name__}"
        raise fail("invalid_message", problem, remedy="serialize it, for example with json.dumps()")

    encoded = _encode("the payload", payload) if isinstance(payload, str) else bytes(payload)
    if len(encoded) > _MAX_PAYLOAD_BYTES:
        problem = f"the payload has {len(encoded)} bytes, but the limit is {_MAX_PAYLOAD_BYTES}"
        raise fail("invalid_message", problem)
    return encoded


def _checked_headers(headers: object) -> dict[str, str]:
    if headers is None:
        return {}
    if not isinstance(headers, Mapping):
        raise fail("invalid_message", f"the headers must be a mapping, not {type(headers).__name__}")

    checked = {}
    size = 0
    for given_name, value in headers.items():
        name = _checked_header_name(given_name)
        if name in checked:
            raise fail("invalid_message", f"the header '{name}' occurs twice; names ignore case")
        if not isinstance(value, str) or _CONTROL.search(value):
            raise fail("invalid_message", f"the header '{name}' must be a string without control characters")
        checked[name] = value
        size += len(name) + len(_encode(f"the header '{name}'", value))

    if len(checked) > _MAX_HEADERS or size > _MAX_HEADER_BYTES:
        limits = f"the limits are {_MAX_HEADERS} and {_MAX_HEADER_BYTES}"
        raise fail("invalid_message", f"there are {len(checked)} headers with {size} bytes, but {limits}")
    return checked


def _checked_header_name(name: object) -> str:
    if not isinstance(name, str) or not _HEADER_NAME.fullmatch(name):
        rule = "1 to 64 letters, digits, dots, hyphens and underscores"
        raise fail("invalid_message", f"the header name {name!r:.80} must be a string of {rule}")

    lowercase = name.lower()
    if lowercase in _RESERVED_NAMES or lowercase.startswith(_RESERVED_PREFIXES):
        raise fail("invalid_message", f"the header name '{lowercase}' is reserved")
    return lowercase


def _encode(what: str, text: str) -> bytes:
    try:
        return text.encode()
    except UnicodeEncodeError:
        raise fail("invalid_message", f"{what} is not valid UTF-8") from None
