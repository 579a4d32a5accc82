"""Support for an application's tests. pytest finds the fixture `vow_cluster` by itself."""

from ._cluster import Cluster

__all__ = ["Cluster"]
