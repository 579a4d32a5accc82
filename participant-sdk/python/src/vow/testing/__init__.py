"""Support for an application's tests. pytest finds the fixture `vow_cluster` by itself."""

from .._messages import Message
from ._cluster import Cluster
from ._messages import take_messages

__all__ = ["Cluster", "Message", "take_messages"]
