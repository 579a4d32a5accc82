"""The context variables that hold the caller's transaction, local transactions and snapshot.

Each layer declares its own variable. This module lets the layers below it leave all of them.
"""

from __future__ import annotations

import concurrent.futures
import contextlib
import contextvars
import functools
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import Any, ParamSpec, TypeVar

P = ParamSpec("P")
T = TypeVar("T")
_defaults: dict[ContextVar[Any], object] = {}


def ambient_variable(name: str, default: T) -> ContextVar[T]:
    """Returns a context variable that has its default in without_transaction()."""
    variable = ContextVar(name, default=default)
    _defaults[variable] = default
    return variable


@contextlib.contextmanager
def without_transaction() -> Iterator[None]:
    """Runs the block outside the transaction or snapshot. Its effects survive a rollback, and repeat in a retry.

    Example::

        with vow.without_transaction(), audit.local() as connection:
            connection.execute("insert into login_attempt values (%s)", ["ada"])
    """
    tokens = [variable.set(default) for variable, default in _defaults.items()]
    try:
        yield
    finally:
        for token in tokens:
            token.var.reset(token)


class ContextExecutor(concurrent.futures.ThreadPoolExecutor):
    """A thread pool that runs each function in the transaction or snapshot of the code that submits it.

    Example::

        with client.transaction(), vow.ContextExecutor(4) as threads:
            responses = list(threads.map(payments.post, ["/charges", "/bonus-points"]))
    """

    def submit(self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> concurrent.futures.Future[T]:
        context = contextvars.copy_context()
        return super().submit(context.run, functools.partial(fn, *args, **kwargs))
