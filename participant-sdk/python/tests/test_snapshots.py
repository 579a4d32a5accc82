"""Snapshots: handles, cancellation and SQLAlchemy. ledger/checks.py covers Django."""

# Fixtures are imported, and then named as arguments.
# ruff: noqa: F811

import asyncio
import contextlib
import threading

import pytest
from conftest import CREDIT
from processes import wait_until
from servers import SERVICE
from sqlalchemy import func, select, text
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session
from sqlalchemy.util import greenlet_spawn
from test_sqlalchemy import ASYNCHRONOUS, Account, all_drivers, drivers, loop, shop  # noqa: F401

import vow
import vow.postgres
import vow.sqlalchemy
from vow._drivers.postgres import PostgresLink

TOTAL = select(func.sum(Account.balance))


def snapshot_of(shop, **options):
    """Returns a new engine that is not enlisted, and the scope of a snapshot that reads it."""
    engine = shop.create_engine(**options)
    return engine, shop.client.snapshot(vow.sqlalchemy.Reader(shop.name, engine), allow_unknown=True)


def run_in(shop, scope, function):
    """Calls blocking-style code in the snapshot."""

    async def run():
        async with scope:
            return await greenlet_spawn(function)

    if shop.driver in ASYNCHRONOUS:
        return shop.wait(run())
    with scope:
        return function()


def test_connection_is_valid_only_in_the_block(client, postgres):
    reader = vow.postgres.Reader("handles", postgres.url("postgres", SERVICE))

    with client.snapshot(reader, allow_unknown=True) as view:
        cursor = view.connection(reader).cursor()
        with pytest.raises(vow.Misuse, match="cannot commit"):
            view.connection(reader).commit()
        with pytest.raises(vow.Misuse, match="transaction in a snapshot"), client.transaction():
            pass
        assert cursor.execute("select 1").fetchone() == (1,)

    with pytest.raises(vow.Misuse, match="snapshot that has ended"):
        cursor.execute("select 1")
    with client.transaction(), pytest.raises(vow.Misuse, match="VOW-5088"), client.snapshot(reader):
        pass


@all_drivers
def test_sessions_share_the_snapshot_despite_commits(shop):
    _, scope = snapshot_of(shop, pool_pre_ping=True, pool_size=1, max_overflow=0)
    engine = shop.engines[-1]
    options = {"isolation_level": "AUTOCOMMIT", "stream_results": True, "postgresql_readonly": True}

    def read_total():
        with Session(engine) as session:
            return session.scalar(TOTAL)

    def report():
        shop.server.query(shop.name, CREDIT)
        with Session(engine) as session:
            totals = [session.scalar(TOTAL)]
            session.commit()
            totals.append(session.scalar(TOTAL))
            session.rollback()
            totals.append(session.scalar(TOTAL))
        with engine.execution_options(**options).connect() as connection:
            return [*totals, connection.scalar(TOTAL)]

    assert run_in(shop, scope, report) == [200] * 4

    # The pool's only connection is an ordinary one again.
    def write():
        with engine.connect() as connection:
            connection.execute(text(CREDIT))
            connection.rollback()

    shop.call(write)
    assert shop.call(read_total) == 210


@drivers("postgresql+psycopg")
def test_reads_from_before_the_block_fail_in_it(shop):
    assert shop.database
    reader = vow.sqlalchemy.Reader(shop.name, shop.engine)

    def assert_fails(remedy, read):
        scope = shop.client.snapshot(reader, allow_unknown=True)
        with pytest.raises(vow.Misuse, match=remedy), scope, contextlib.suppress(Exception):
            read()

    with Session(shop.create_engine()) as session:
        assert_fails("add the engine's", lambda: session.scalar(TOTAL))

    for enclosing in (contextlib.nullcontext, shop.client.transaction):
        with enclosing(), shop.session() as session:
            session.scalar(TOTAL)
            with vow.without_transaction():
                assert_fails("open sessions and connections inside", lambda: session.scalar(TOTAL))

    with Session(shop.engine, expire_on_commit=False) as session:
        account = session.get(Account, 1)
        session.commit()
        assert_fails("open a new session", lambda: session.get(Account, account.id))
        assert_fails("open a new session", lambda: session.scalars(select(Account)).all())


@drivers("postgresql+psycopg")
def test_lazy_reads_fail_after_the_block(shop):
    engine, scope = snapshot_of(shop)

    with Session(engine) as session:
        with scope:
            account = session.get(Account, 1)
            assert session.get(Account, 1) is account
            query = session.query(Account).filter_by(id=2)
            session.commit()

        for _ in range(2):
            with pytest.raises(vow.Misuse, match="objects from a snapshot"):
                assert account.balance

        session.close()
        for read in (query.all, query.count):
            with pytest.raises(vow.Misuse, match="lazy query"):
                read()
        assert session.scalar(TOTAL) == 200

    with pytest.raises(vow.Misuse, match="second block"), scope:
        pass


@drivers("mysql+pymysql")
def test_locking_read_fails(shop):
    for statement in ("select 1 from account for share /* report */", "set @total = (select count(*) from account)"):
        engine, scope = snapshot_of(shop)
        with pytest.raises(vow.Misuse, match="locking read"), scope, Session(engine) as session:
            session.execute(text(statement))

    engine, scope = snapshot_of(shop)
    with scope, Session(engine) as session:
        assert session.scalar(text("select 'for share'")) == "for share"


@drivers("postgresql+asyncpg")
def test_tasks_share_the_snapshot(shop):
    engine, scope = snapshot_of(shop)

    async def read_total():
        async with AsyncSession(engine) as session:
            return await session.scalar(TOTAL)

    async def report():
        with pytest.raises(vow.Misuse, match="async with"), scope:
            pass
        async with scope:
            shop.server.query(shop.name, CREDIT)
            totals = await asyncio.gather(read_total(), read_total(), read_total())

            # Leave the block while one task runs a statement and another waits for its turn.
            running, waiting = asyncio.create_task(read_total()), asyncio.create_task(read_total())
            await asyncio.sleep(0)

        with pytest.raises(vow.Misuse, match="through a snapshot that has ended"):
            await waiting
        await asyncio.gather(running, return_exceptions=True)
        return totals

    assert shop.wait(report()) == [200] * 3


@drivers("postgresql+asyncpg")
def test_cancellation_releases_the_hold(shop, monkeypatch):
    engine, scope = snapshot_of(shop)
    in_hold, cancelled = threading.Event(), threading.Event()
    request = vow._session.Session.request
    methods = []

    def record(self, method, path, *arguments, **options):
        if path.startswith("/v1/holds"):
            methods.append(method)
        return request(self, method, path, *arguments, **options)

    def stall(link):
        in_hold.set()
        return cancelled.wait(20)

    monkeypatch.setattr(vow._session.Session, "request", record)
    monkeypatch.setattr(PostgresLink, "open_snapshot", stall)

    async def cancel():
        task = asyncio.create_task(scope.__aenter__())
        assert await asyncio.to_thread(in_hold.wait, 20)
        task.cancel()
        await asyncio.wait([task])
        cancelled.set()
        return task.cancelled()

    assert shop.wait(cancel())
    wait_until("the hold is released", lambda: methods[-1] == "DELETE", 20)
    wait_until("the pool has its connection back", lambda: engine.pool.checkedout() == 0, 20)
