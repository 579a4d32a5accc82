"""SQLAlchemy sessions that take part in Vow's transactions."""

from __future__ import annotations

from contextvars import ContextVar
from typing import Any, cast

from sqlalchemy import Connection, NullPool, create_engine
from sqlalchemy.orm import Session

from ._database import Database
from ._errors import misuse

__all__ = ["Sessions"]

_CONNECTING: ContextVar[_Adapter] = ContextVar("vow.connecting")
_URLS = {"vow.postgres": "postgresql+psycopg://", "vow.mysql": "mysql+pymysql://", "vow.sqlite": "sqlite://"}


class _Adapter:
    """The driver's connection as SQLAlchemy sees it. Only Vow ends the transaction."""

    def __init__(self, connection: object) -> None:
        self._connection = connection
        self.rolled_back = False

    def __getattr__(self, name: str) -> Any:
        return getattr(self._connection, name)

    def commit(self) -> None:
        pass

    def rollback(self) -> None:
        self.rolled_back = True

    def close(self) -> None:
        pass

    def add_notice_handler(self, handler: object) -> None:
        """Ignores the handler, which SQLAlchemy would add to the same pooled connection in every transaction."""


class _Session(Session):
    adapter: _Adapter

    def close(self) -> None:
        """Keeps the session open until its transaction ends, so that a `with` block does not discard changes."""

    def flush_changes(self) -> bool:
        changed = bool(self.new or self.dirty or self.deleted)
        self.flush()
        if self.adapter.rolled_back:
            raise misuse("the session was rolled back", "let its error propagate, or use Session.begin_nested()")
        return changed

    def detach(self) -> None:
        super().close()
        cast(Connection, self.bind).close()


class Sessions:
    """A callable that returns the session of the current transaction, local transaction or callback.

    The session is flushed before the commit and closed after it, so it needs no commit(). `engine_options` are passed
    to create_engine(), and further keyword arguments to Session().
    """

    def __init__(self, database: Database[Any], engine_options: dict[str, Any] | None = None, **options: Any) -> None:
        url = _URLS[database._link_type.__module__]
        engine_options = {"poolclass": NullPool, "pool_reset_on_return": None, **(engine_options or {})}
        if url.startswith("postgresql"):
            engine_options["use_native_hstore"] = False  # its lookup rejects the adapter

        self._database = database
        self._engine = create_engine(url, creator=lambda: _CONNECTING.get(), **engine_options)
        self._options = {"expire_on_commit": False, "close_resets_only": False, **options}

    def __call__(self) -> Session:
        work = self._database._work()
        if self not in work.attachments:
            work.attachments[self] = self._open(work.handle)
        return cast(Session, work.attachments[self])

    def _open(self, connection: object) -> _Session:
        # The engine's creator takes no arguments, so the connection reaches it through the context.
        adapter = _Adapter(connection)
        token = _CONNECTING.set(adapter)
        try:
            session = _Session(self._engine.connect(), **self._options)
        finally:
            _CONNECTING.reset(token)

        adapter.rolled_back = False  # the engine inspects its first connection, and then calls rollback()
        session.adapter = adapter
        return session
