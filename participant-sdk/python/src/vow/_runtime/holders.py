"""The signed addresses by which a request finds the process that has a shared branch.

A request lists the holder, so its caller chooses that text. The caller also knows the secret of the trusted header. So
the holder is signed with a key from the service's database, or a caller could make the service send requests anywhere.
"""

from __future__ import annotations

import hmac
import secrets
import time
from typing import Any, NamedTuple

from .._errors import Error
from .._resource.resource import Resource
from .._threads import log

_KEY_LIFETIME = 10  # a failover can lose a new key, which another instance then replaces


class Instance(NamedTuple):
    """This process, as a request has reached it."""

    service: str
    url: str  # empty if it is unknown


class Holders:
    """Thread-safe. A race only makes two threads read a key."""

    def __init__(self) -> None:
        self._process = secrets.token_hex(8)
        self._keys: dict[str, tuple[str, float]] = {}  # by resource, with the time at which each was read

    def describe(self, xid: str, resource: Resource[Any], instance: Instance) -> str:
        """Returns the holder for a branch of this process, or an empty string if it cannot be reached."""
        signature = instance.url and self._sign(xid, resource, instance, self._process)
        return signature and f"{self._process}:{signature}:{instance.url}"

    def is_other(self, holder: str) -> bool:
        return bool(holder) and not holder.startswith(f"{self._process}:")

    def locate(self, xid: str, resource: Resource[Any], service: str, holder: str) -> str | None:
        """Returns the holder's URL, if an instance of this service has signed it for this transaction."""
        process, _, rest = holder.partition(":")
        signature, _, url = rest.partition(":")

        expected = self._sign(xid, resource, Instance(service, url), process)
        return url if expected and hmac.compare_digest(signature, expected) else None

    def _sign(self, xid: str, resource: Resource[Any], instance: Instance, process: str) -> str:
        key = self._key(resource)
        message = "\n".join((xid, instance.service, resource.encoded_name, process, instance.url))
        return key and hmac.digest(key.encode(), message.encode(), "sha256").hex()[:32]

    def _key(self, resource: Resource[Any]) -> str:
        key, read_at = self._keys.get(resource.name, ("", 0))
        if key and time.monotonic() < read_at + _KEY_LIFETIME:
            return key

        try:
            resource.open()
            key = resource.rows.holder_key()
        except Error as error:
            log.warning("cannot read the key for forwarding the calls that share %s: %s", resource.name, error)

        self._keys[resource.name] = key, time.monotonic()
        return key
