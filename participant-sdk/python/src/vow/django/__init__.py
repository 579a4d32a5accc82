"""Django's middleware, and the client that it uses."""

from __future__ import annotations

import functools

from django.conf import settings
from django.utils.module_loading import import_string

from .._client import Client

__all__ = ["client"]


@functools.cache
def client() -> Client:
    """Returns the client whose dotted path is settings.VOW["CLIENT"], or else one with the default settings."""
    path = getattr(settings, "VOW", {}).get("CLIENT")
    return import_string(path) if path else Client()
