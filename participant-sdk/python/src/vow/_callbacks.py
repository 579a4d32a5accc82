"""The application's callbacks that run after a commit."""

from __future__ import annotations

import asyncio
import contextvars
import inspect
from collections.abc import Awaitable, Callable

from ._ambient import without_transaction
from ._threads import log

_scheduled: set[object] = set()  # an event loop holds its tasks only weakly


class Callback:
    """A function or coroutine function, with the context variables and the event loop of its registration."""

    def __init__(self, function: Callable[[], object], loop: asyncio.AbstractEventLoop | None = None) -> None:
        self._function = function
        self._loop = asyncio._get_running_loop() or loop
        with without_transaction():
            self._context = contextvars.copy_context()

    def run(self) -> None:
        """Calls the function. A coroutine continues on its event loop after this method has returned."""
        result = self._call()
        if not inspect.isawaitable(result):
            return

        if self._loop is None or self._loop.is_closed():
            self._context.run(asyncio.run, self._await(result))
            return

        future = self._context.run(asyncio.run_coroutine_threadsafe, self._await(result), self._loop)
        _scheduled.add(future)
        future.add_done_callback(_scheduled.discard)

    async def run_async(self) -> None:
        """Calls the function on a thread, because it may block, and awaits its coroutine."""
        result = await asyncio.to_thread(self._call)
        if inspect.isawaitable(result):
            await self._context.run(asyncio.create_task, self._await(result))

    def _call(self) -> object:
        try:
            return self._context.run(self._function)
        except Exception:
            log.exception("an after_commit callback failed")
            return None

    async def _await(self, result: Awaitable[object]) -> None:
        try:
            await result
        except Exception:
            log.exception("an after_commit callback failed")
