"""The fixtures that pytest loads through the package's entry point."""

from collections.abc import Iterator

import pytest

from ._cluster import Cluster


@pytest.fixture(scope="session")
def vow_cluster() -> Iterator[Cluster]:
    """A private Vow coordinator. `with vow_cluster.connect(client):` points the application's client at it."""
    with Cluster() as cluster:
        yield cluster
