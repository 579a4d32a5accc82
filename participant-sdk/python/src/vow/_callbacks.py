"""The application's callbacks that run after a commit."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import inspect
from collections.abc import Awaitable, Callable

from ._ambient import without_transaction
from ._threads import log

_scheduled: set[object] = set()  # an event loop holds its tasks only weakly

# Each function captures state that a library keeps for each thread. Its result applies that state to another thread.
thread_states: list[Callable[[], contextlib.AbstractContextManager[object]]] = []


class Callback:
    """A function or coroutine function, with the context variables, thread state and event loop of its registration."""

    def __init__(self, function: Callable[[], object], loop: asyncio.AbstractEventLoop | None = None) -> None:
        self._function = function
        self._loop = asyncio._get_running_loop() or loop
        with without_transaction():
            self._context = contextvars.copy_context()
            self._states = [capture() for capture in thread_states]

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
            return self._context.run(self._call_with_states)
        except Exception:
            log.exception("an after_commit callback failed")
            return None

    def _call_with_states(self) -> object:
        with contextlib.ExitStack() as stack:
            for state in self._states:
                stack.enter_context(state)
            return self._function()

    async def _await(self, result: Awaitable[object]) -> None:
        try:
            await result
        except Exception:
            log.exception("an after_commit callback failed")
