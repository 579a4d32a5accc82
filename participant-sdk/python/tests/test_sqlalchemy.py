"""Enlisted engines. With an asynchronous one, the blocking-style code of a test runs in SQLAlchemy's greenlet."""

import asyncio
import contextlib
import functools
import itertools
import os
import re
import threading
import uuid

import httpx
import pytest
from conftest import ACCOUNTS, CREDIT
from processes import ROOT, free_port, wait_until
from servers import SERVICE
from sqlalchemy import StaticPool, create_engine, event, func, select, text
from sqlalchemy.exc import DBAPIError, IntegrityError, StatementError
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, scoped_session
from sqlalchemy.util import await_only, greenlet_spawn

import vow
from vow import wsgi
from vow._runtime.checks import _Baseline
from vow.httpx import Transport
from vow.sqlalchemy import enlist, exempt
from vow.testing import take_messages

BLOCKING = ["postgresql+psycopg", "postgresql+psycopg2", "mysql+pymysql", "mysql+mysqldb"]
ASYNCHRONOUS = ["postgresql+psycopg_async", "postgresql+asyncpg", "mysql+aiomysql"]
_numbers = itertools.count()


class Base(DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "account"
    id: Mapped[int] = mapped_column(primary_key=True)
    balance: Mapped[int]


class Shop:
    """A new database with the accounts, an enlisted engine, and the application's event loop."""

    def __init__(self, client, server, driver, loop):
        self.client, self.server, self.driver, self.loop = client, server, driver, loop
        self.is_postgres = driver.startswith("postgresql")
        self.name = f"shop{next(_numbers)}"
        server.create(self.name)
        server.query(self.name, ACCOUNTS)
        self.url = driver + "://" + server.url(self.name, SERVICE).partition("://")[2]
        self.engines = []

    @functools.cached_property
    def database(self):
        return self.enlist()

    def create_engine(self, **options):
        engine = (create_async_engine if self.driver in ASYNCHRONOUS else create_engine)(self.url, **options)
        self.engines.append(getattr(engine, "sync_engine", engine))
        return engine

    def enlist(self, **options):
        self.async_engine = self.create_engine(**options)
        self.engine = self.engines[-1]
        self.database = enlist(self.client, self.name, self.async_engine, lock_timeout=0.5)
        return self.database

    def session(self):
        assert self.database
        return Session(self.engine)

    def wait(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop).result(60)

    def call(self, function):
        """Calls blocking-style code outside a transaction."""
        return self.wait(greenlet_spawn(function)) if self.driver in ASYNCHRONOUS else function()

    def run(self, function, **options):
        """Calls blocking-style code in a transaction."""
        if self.driver in BLOCKING:
            return self.client.run(lambda _: function(), **options)
        return self.wait(self.client.transactional(**options)(greenlet_spawn)(function))

    def callback(self, function):
        """Returns the blocking-style function as a callback for this engine."""

        async def call(*arguments):
            return await greenlet_spawn(function, *arguments)

        return call if self.driver in ASYNCHRONOUS else function

    def add(self, account, amount):
        with self.session() as session:
            session.get(Account, account, with_for_update=True).balance += amount
            session.commit()

    def publish(self, key, session):
        return self.database.publish("account-changed", key, "{}", session=session)

    def published(self):
        """Removes the messages, and returns their keys."""
        return [message.key for message in take_messages(self.database)]

    def balances(self):
        """Returns the balances. Fails if a transaction keeps one locked."""
        timeout = "set lock_timeout = '20s'" if self.is_postgres else "set innodb_lock_wait_timeout = 20"
        sql = f"{timeout}; select balance from account order by id for update"
        return [int(balance) for balance in self.server.query(self.name, sql)]


@pytest.fixture(scope="module")
def loop():
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever, daemon=True)
    thread.start()
    yield loop
    loop.call_soon_threadsafe(loop.stop)
    thread.join()


@pytest.fixture
def shop(request, client, loop):
    server = request.getfixturevalue("postgres" if request.param.startswith("postgresql") else "mysql")
    shop = Shop(client, server, request.param, loop)
    shop.wait(client.__aenter__())
    yield shop

    for engine in shop.engines:
        wait_until("the pool has its connections back", lambda engine=engine: engine.pool.checkedout() == 0, 10)
        shop.call(engine.dispose)


def drivers(*names):
    """Runs a test on the drivers. A quick run takes only the first and the last."""
    selected = list(dict.fromkeys([names[0], names[-1]])) if os.environ.get("VOW_QUICK") else names
    return pytest.mark.parametrize("shop", selected, indirect=True)


all_drivers = drivers(*BLOCKING, *ASYNCHRONOUS)
some_drivers = drivers("postgresql+asyncpg", "mysql+pymysql")


@all_drivers
def test_connection_that_differs_from_the_baseline_is_used_if_the_cluster_accepts_it(shop):
    resource = shop.client.registry.databases[shop.database.name]
    checks = shop.client._runtime.checks
    outdated = _Baseline(cluster_id=1, table_id=1, position=0)
    results = []

    def check(link):
        results.append(checks._check_connection(resource, outdated, link))
        return results[-1]

    resource.open()
    resource.rows.ensure_table_id()
    checks.check(resource, renew=True)

    with checks._mutexes[resource.name]:  # keeps recovery from replacing the baseline
        resource.pools.check_connection = check
        shop.run(lambda: shop.add(1, 10))
        shop.run(lambda: shop.add(1, 10))

    assert results == [True]
    assert shop.balances() == [120, 100]


@all_drivers
def test_sessions_commit_only_with_the_transaction(shop):
    def transfer():
        shop.add(1, -10)
        with shop.session() as session:
            session.get(Account, 1).balance = 0
            session.flush()
            session.rollback()

            session.add(Account(id=1, balance=0))
            with pytest.raises(IntegrityError):
                session.commit()
            session.rollback()

            with contextlib.suppress(IntegrityError), session.begin_nested():
                session.add(Account(id=2, balance=0))
            streamed = session.scalars(select(Account).order_by(Account.id).execution_options(yield_per=1))
            assert [account.balance for account in streamed] == [90, 100]
            session.commit()
        shop.add(2, 10)

    def fail():
        transfer()
        raise KeyError

    with pytest.raises(KeyError):
        shop.run(fail)
    assert shop.balances() == [100, 100]
    shop.run(transfer)
    assert shop.balances() == [90, 110]


@drivers("mysql+pymysql", "mysql+mysqldb", "mysql+aiomysql")
@pytest.mark.parametrize(("level", "expected"), [(None, 3), ("AUTOCOMMIT", 3), ("REPEATABLE READ", 2)])
def test_later_session_sees_new_rows_unless_the_engine_has_a_level(shop, level, expected):
    shop.enlist(pool_size=1, max_overflow=0, isolation_level=level)

    def count():
        with shop.session() as session, session.begin():
            return len(session.scalars(select(Account)).all())

    def count_after_insert():
        with shop.session() as session:  # its rollback makes InnoDB begin again, which must keep the level
            session.get(Account, 1)
        count()
        shop.server.query(shop.name, "insert into account values (3, 0)")
        return count()

    def count_in_one_session():
        with shop.session() as session:
            before = len(session.scalars(select(Account)).all())
            shop.server.query(shop.name, "insert into account values (4, 0)")
            return len(session.scalars(select(Account)).all()) - before

    assert shop.run(count_after_insert) == expected
    assert shop.call(count_in_one_session) == (level == "AUTOCOMMIT")  # the connection has its own level again


@drivers("mysql+pymysql")
def test_branch_keeps_the_serializable_level_of_its_connection(shop):
    shop.enlist(connect_args={"init_command": "set session transaction isolation level serializable"})

    def read_locks_the_row():
        with shop.session() as session:
            session.get(Account, 1)
            return shop.server.query(shop.name, "select id from account where id = 1 for update skip locked")

    assert not shop.run(read_locks_the_row)


@drivers("mysql+pymysql")
def test_session_can_request_only_the_level_of_its_branch(shop):
    def request(level):
        with shop.session() as session:
            session.connection(execution_options={"isolation_level": level}).execute(text(CREDIT))
            session.commit()

    shop.run(lambda: [request("READ COMMITTED"), request("AUTOCOMMIT")])
    with pytest.raises(vow.Misuse, match="create_engine"):
        shop.run(lambda: request("REPEATABLE READ"))
    assert shop.balances() == [120, 100]


@some_drivers
def test_session_lock_prevents_commit(shop):
    def work():
        shop.add(1, 10)
        with contextlib.suppress(vow.Misuse), shop.session() as session:
            session.execute(select(func.pg_advisory_lock(7) if shop.is_postgres else func.get_lock("seats", 1)))

    with pytest.raises(vow.Misuse, match="pg_advisory_xact_lock"):
        shop.run(work)
    assert shop.balances() == [100, 100]


@all_drivers
def test_connection_returns_with_the_applications_settings(shop):
    shop.enlist(pool_size=1, max_overflow=0, isolation_level="SERIALIZABLE")
    if shop.is_postgres:
        setting = "set app.tenant = '7'"
        query = "select pg_backend_pid(), current_setting('app.tenant'), current_setting('transaction_isolation')"
        timeout = "show lock_timeout"
    else:
        setting = "set @tenant = 7"
        query = "select connection_id(), @tenant, @@transaction_isolation, @@autocommit"
        timeout = "select @@innodb_lock_wait_timeout"

    def inspect():
        with shop.engine.connect() as connection:
            connection.execute(text(CREDIT))  # is rolled back
            return connection.execute(text(query)).one(), connection.scalar(text(timeout))

    def configure():
        with shop.engine.begin() as connection:
            connection.execute(text(setting))

    shop.call(configure)
    before, inside, after = shop.call(inspect), shop.run(inspect), shop.call(inspect)
    assert before == after
    assert (inside[0], str(inside[1])) == (before[0], "500ms" if shop.is_postgres else "1")
    assert shop.balances() == [100, 100]


@all_drivers
def test_steps_and_actions_use_the_engine(shop):
    committed = []

    def withdraw(amount):
        shop.add(1, -amount)
        vow.after_commit(lambda: committed.append(amount))
        if amount > 50:
            raise vow.Refused("too much")
        return amount

    refund = shop.callback(lambda amount, *_: shop.add(1, amount))
    shop.database.step("withdraw", compensate=refund)(shop.callback(withdraw))
    reserve = shop.database.tcc("reserve", shop.callback(withdraw), shop.callback(lambda n: shop.add(2, n)), refund)

    @shop.client.saga("pay")
    def pay(saga, amounts):
        for amount in amounts:
            saga.step(str(amount), f"{shop.name}/withdraw", amount)

    sagas = [shop.client.start_saga("pay", amounts) for amounts in ([1], [2, 60])]
    assert [shop.client.wait_for_saga(saga).state for saga in sagas] == ["completed", "compensated"]

    async def reserve_async():
        async with shop.client.transaction():
            return await reserve(10)

    assert (shop.client.run(lambda _: reserve(10)) if shop.driver in BLOCKING else shop.wait(reserve_async())) == 10
    assert shop.balances() == [89, 110]
    wait_until("the callbacks have run", lambda: len(committed) >= 3)
    assert sorted(committed) == [1, 2, 10]


@all_drivers
def test_dead_connections_are_replaced_or_retried(shop):
    attempts = []

    def kill():
        with shop.session() as session:
            number = session.scalar(text("select pg_backend_pid()" if shop.is_postgres else "select connection_id()"))
        shop.server.query(
            shop.name, f"select pg_terminate_backend({number}, 9000)" if shop.is_postgres else f"kill {number}"
        )

    def credit():
        attempts.append(None)
        shop.add(1, 10)
        if len(attempts) == 1:
            kill()
        shop.add(2, 10)

    shop.call(kill)
    shop.run(credit, max_attempts=3)
    assert (len(attempts), shop.balances()) == (2, [110, 110])


@some_drivers
@pytest.mark.parametrize("mistake", ["uncommitted", "second", "earlier", "unenlisted", "sql", "isolation", "local"])
def test_caught_mistake_prevents_commit(shop, mistake):
    codes = {"uncommitted": "VOW-5069", "second": "VOW-5068", "earlier": "VOW-5068", "unenlisted": "VOW-5067"}
    first, second = shop.session(), shop.session()
    shop.create_engine()
    if mistake == "earlier":
        shop.call(lambda: first.get(Account, 1))

    def work():
        shop.add(2, 10)
        with contextlib.suppress(vow.Misuse):
            if mistake == "unenlisted":
                with shop.engines[-1].begin() as connection:
                    connection.execute(text(CREDIT))
            elif mistake == "isolation":
                first.connection(execution_options={"isolation_level": "SERIALIZABLE"})
            elif mistake == "local":
                shop.database.local().__enter__()
            else:
                first.execute(text("commit" if mistake == "sql" else CREDIT))

            if mistake == "second":
                second.execute(text(CREDIT))
        if mistake != "uncommitted":
            first.close()

    with pytest.raises(vow.Misuse, match=codes.get(mistake, "VOW-5004")):
        shop.run(work)
    shop.call(first.close)
    shop.call(second.close)
    assert shop.balances() == [100, 100]


@some_drivers
@pytest.mark.parametrize("change", ["add", "update", "delete"])
def test_unflushed_change_prevents_commit_and_is_discarded(shop, change):
    session = shop.session()

    def work():
        shop.add(2, 10)
        if change == "add":
            session.add(Account(id=3, balance=0))
            return

        account = session.get(Account, 1)
        session.commit()
        if change == "update":
            account.balance = 0
        else:
            session.delete(account)

    with pytest.raises(vow.Misuse, match="VOW-5069"):
        shop.run(work)
    shop.call(session.commit)
    assert shop.balances() == [100, 100]


@drivers("postgresql+asyncpg")
def test_retry_does_not_see_the_objects_of_the_failed_attempt(shop):
    shop.enlist()
    session = Session(shop.engine, expire_on_commit=False)
    old = shop.call(lambda: session.get(Account, 1))
    shop.call(session.commit)
    new = Account(id=3, balance=0)

    def retry(change):
        failures = [vow.RolledBack("VOW-5023", "deadlock", retryable=True)]

        def work():
            change()
            session.commit()
            if failures:
                raise failures.pop()

        shop.run(work, max_attempts=2)

    retry(lambda: setattr(old, "balance", old.balance + 10))
    retry(lambda: session.add(Account(id=4, balance=4)))
    with pytest.raises(vow.Misuse, match="each attempt"):
        retry(lambda: session.add(new))
    assert shop.balances() == [110, 100, 4]


@drivers("postgresql+psycopg")
def test_session_of_an_earlier_transaction_is_named_as_such(shop):
    with shop.session() as session:
        shop.run(lambda: session.get(Account, 1))
        with pytest.raises(vow.Misuse, match=r"VOW-5005.*after_commit"):
            session.connection().connection.cursor()
        with pytest.raises(StatementError, match=r"VOW-5068.*earlier request or attempt"):
            shop.run(lambda: session.get(Account, 2))


@some_drivers
def test_connection_from_before_the_transaction_cannot_commit_in_it(shop):
    session = shop.session()
    shop.call(lambda: session.execute(text(CREDIT)))
    with pytest.raises(vow.Misuse, match="VOW-5068"):
        shop.run(session.commit)
    shop.call(session.close)
    shop.call(lambda: shop.add(2, 10))  # commits on the same pooled connection

    raw = shop.call(shop.engine.raw_connection)
    with pytest.raises(vow.Misuse, match="VOW-5068"):
        shop.run(lambda: (raw.cursor().execute(CREDIT), raw.commit()))
    shop.call(raw.close)
    assert shop.balances() == [100, 110]


@drivers("postgresql+psycopg", "postgresql+psycopg2")
def test_raw_cursor_cannot_end_the_branch(shop):
    def execute(sql):
        with shop.session() as session:
            cursor = session.connection().connection.cursor()
            cursor.execute(sql)
            cursor.connection.commit()

    with pytest.raises(KeyError), shop.client.transaction():
        execute(CREDIT)
        raise KeyError
    for sql in (f"{CREDIT}; COMMIT", f"{CREDIT}; -- done\ncommit;", "set transaction isolation level serializable"):
        with pytest.raises(vow.Misuse, match="VOW-5004"), shop.client.transaction():
            execute(sql)
    shop.run(lambda: execute(f"{CREDIT}; select 'it''s; commit', $a$; commit$a$ -- ; commit"))
    assert shop.balances() == [110, 100]


@drivers("postgresql+asyncpg", "postgresql+psycopg2")
def test_statement_after_a_failed_one_in_autocommit_mode_has_a_remedy(shop):
    shop.enlist(isolation_level="AUTOCOMMIT")

    def work():
        with shop.engine.connect() as connection:
            with contextlib.suppress(IntegrityError):
                connection.execute(text("insert into account values (1, 0)"))
            connection.execute(text(CREDIT))

    with pytest.raises(vow.Misuse, match="VOW-5078"):
        shop.run(work)


@some_drivers
def test_reader_does_not_end_the_writers_work(shop):
    def work():
        with shop.session() as writer:
            writer.execute(text(CREDIT))
            with shop.session() as reader:
                assert reader.get(Account, 1).balance == 110
            writer.commit()

            writer.execute(text(CREDIT))
            with shop.session() as reader, reader.begin():
                reader.get(Account, 1)

    shop.run(work)
    assert shop.balances() == [110, 100]


@some_drivers
def test_calls_share_a_branch_and_an_expected_error_reverts_only_its_own(shop):
    def service(environ, start_response):
        shop.call(lambda: shop.add(1, 10))
        start_response(environ["PATH_INFO"][1:] + " Status", [])
        return []

    middleware = wsgi.VowMiddleware(service, shop.client, trusted=lambda _: True)
    http = httpx.Client(transport=Transport(["service"], factory=lambda: httpx.WSGITransport(middleware)))
    assert shop.database
    with shop.client.transaction(calls="shared"), vow.expect(404):
        for status in (404, 200, 404, 200):
            http.post(f"http://service/{status}")
    assert shop.balances() == [120, 100]


@drivers("postgresql+psycopg")
def test_adapter_of_the_guide(shop):
    guide = (ROOT / "docs/develop/python/databases.md").read_text()
    url = shop.server.url(shop.name, SERVICE)
    example = re.findall("```python\n(.*?)```", guide, re.S)[-1].replace("dbname=orders", url)
    names = {"client": shop.client}
    exec(example, names)

    def credit():
        with names["connection"]() as connection:
            connection.execute(CREDIT)

    with names["pool"]:
        credit()
        shop.run(credit)
        with pytest.raises(KeyError), shop.client.transaction():
            credit()
            raise KeyError
    assert shop.balances() == [120, 100]


@drivers("postgresql+psycopg")
def test_function_that_writes_follows_its_session(shop):
    shop.server.query(shop.name, f"create function credit() returns void language sql as '{CREDIT}'")

    def work():
        for end in (Session.commit, Session.rollback, Session.commit):
            with shop.session() as session:
                session.execute(text("select credit()"))
                end(session)

    shop.run(work)
    assert shop.balances() == [120, 100]


@some_drivers
def test_exempt_and_autocommit_engines(shop):
    audit = shop.create_engine()
    exempt(audit)
    audit = shop.engines[-1]

    def work():
        with shop.session() as session:
            session.connection(execution_options={"isolation_level": "AUTOCOMMIT"}).execute(text(CREDIT))
        with audit.begin() as connection:
            connection.execute(text("update account set balance = balance + 1 where id = 2"))

    def fail():
        work()
        raise KeyError

    shop.run(work)
    with pytest.raises(KeyError):
        shop.run(fail)
    assert shop.balances() == [110, 102]


@drivers("postgresql+psycopg2")
def test_rollback_of_a_session_keeps_the_fence(shop):
    def work():
        with shop.session() as session:
            session.get(Account, 1)
            shop.database.fence(("job", 8))
            session.execute(text(CREDIT))

    shop.run(work)
    with pytest.raises(vow.LockLost):
        shop.run(lambda: shop.database.fence(("job", 7)))
    assert shop.balances() == [100, 100]


@drivers("postgresql+psycopg2")
def test_warning_of_a_deferred_trigger_is_not_a_cancelled_wait(shop):
    shop.server.query(
        shop.name,
        "create function warn() returns trigger language plpgsql as $$ begin raise warning 'w'; return null; end $$; "
        "create constraint trigger warn after update on account initially deferred "
        "for each row execute function warn()",
    )
    shop.run(lambda: shop.add(1, 10), max_attempts=1)
    assert shop.balances() == [110, 100]


@drivers("postgresql+asyncpg", "mysql+mysqldb")
def test_hidden_lock_timeout_is_recorded(shop):
    def work():
        with contextlib.suppress(DBAPIError):
            shop.add(1, 10)
        assert vow.current().recorded_error().code == "VOW-5023"

    # Only on PostgreSQL does the session's rollback, which returns to a savepoint, count as handling the error.
    outcome = contextlib.nullcontext() if shop.is_postgres else pytest.raises(vow.RolledBack, match="VOW-5023")
    with create_engine(shop.url.replace("asyncpg", "psycopg")).connect() as blocker, outcome:
        blocker.execute(text(CREDIT))
        shop.run(work, max_attempts=1)


@drivers(*ASYNCHRONOUS)
def test_tasks_share_a_branch_and_transactions_share_a_small_pool(shop):
    shop.enlist(pool_size=2, max_overflow=0)

    async def read():
        async with AsyncSession(shop.async_engine) as session:
            return [account.id async for account in await session.stream_scalars(select(Account).order_by(Account.id))]

    @shop.client.transactional
    async def credit():
        assert await asyncio.gather(read(), read(), read()) == [[1, 2]] * 3
        async with shop.async_engine.begin() as connection:
            await connection.execute(text(CREDIT))

    async def main():
        await asyncio.gather(*(credit() for _ in range(8)))

    shop.wait(main())
    assert shop.balances() == [180, 100]


@drivers(*ASYNCHRONOUS)
def test_cancelled_statement_prevents_commit(shop):
    shop.enlist()

    async def work():
        async with shop.client.transaction():
            await greenlet_spawn(shop.add, 1, 10)
            with contextlib.suppress(asyncio.TimeoutError):
                async with shop.async_engine.connect() as connection:
                    sleep = "pg_sleep" if shop.is_postgres else "sleep"
                    await asyncio.wait_for(connection.execute(text(f"select {sleep}(1)")), 0.1)

    with pytest.raises(vow.RolledBack, match=r"cancelled.*timeout of the database"):
        shop.wait(work())
    assert shop.balances() == [100, 100]


@drivers("postgresql+asyncpg")
def test_blocking_block_on_the_event_loop_fails(shop):
    async def work():
        with shop.client.transaction():
            await greenlet_spawn(shop.add, 1, 10)

    with pytest.raises(vow.Misuse, match="async with"):
        shop.wait(work())
    assert shop.balances() == [100, 100]


@drivers("postgresql+psycopg")
def test_full_pool_is_transient_and_dispose_keeps_the_enlistment(shop):
    shop.enlist(pool_size=1, max_overflow=0, pool_timeout=0.1)
    shop.engine.dispose()
    with shop.engine.connect(), pytest.raises(vow.RolledBack, match=r"VOW-5023.*QueuePool"):
        shop.run(lambda: shop.add(1, 10), max_attempts=1)
    shop.run(lambda: shop.add(1, 10))
    assert shop.balances() == [110, 100]


@drivers("postgresql+asyncpg")
def test_cancelled_wait_for_a_connection_prevents_the_commit(shop):
    shop.enlist(pool_size=1, max_overflow=0).check()

    @shop.client.transactional(max_attempts=1)
    async def give_up():
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(greenlet_spawn(shop.add, 1, 10), 0.2)

    occupied = shop.call(shop.engine.connect)
    with pytest.raises(vow.RolledBack, match=r"VOW-5023.*begin was cancelled"):
        shop.wait(give_up())
    shop.call(occupied.close)


@some_drivers
def test_message_gets_its_position_after_the_row_lock(shop):
    def overwrite(balance, prepare=lambda session: None):
        with shop.session() as session:
            session.get(Account, 1).balance = balance
            prepare(session)
            shop.database.publish("account-changed", 1, str(balance), session=session)
            session.commit()

    # Another transaction commits just before the first one sends its update.
    def overtake(session):
        def commit_other(*_):
            with vow.without_transaction():
                wait_for_thread(lambda: shop.run(lambda: overwrite(2)))

        event.listen(session, "before_flush", commit_other, once=True)

    def wait_for_thread(function):
        if shop.driver in ASYNCHRONOUS:
            await_only(asyncio.to_thread(function))
        else:
            function()

    shop.run(lambda: overwrite(1, overtake))
    assert [message.payload for message in take_messages(shop.database)] == [b"2", b"1"]
    assert shop.balances() == [1, 100]


@all_drivers
def test_messages_follow_their_session(shop):
    def work():
        with shop.session() as session:
            shop.publish("rolled back", session)
            session.rollback()

            with contextlib.suppress(KeyError), session.begin_nested():
                shop.publish("nested", session)
                raise KeyError
            shop.publish("kept", session)
            session.commit()

            session.add(Account(id=1, balance=0))
            with pytest.raises(IntegrityError):
                shop.publish("failed flush", session)
            session.rollback()

        with shop.engine.connect() as connection:
            shop.publish("Müller/€", connection)
            connection.commit()

        scoped = scoped_session(lambda: Session(shop.engine.execution_options(logging_token="copy")))
        scoped.execute(text(CREDIT))
        shop.publish(uuid.UUID(int=1), scoped)
        scoped.commit()

    shop.run(work)
    assert shop.published() == ["kept", "Müller/€", str(uuid.UUID(int=1))]


@some_drivers
def test_mistakes_with_messages_prevent_the_commit(shop):
    def after_the_commit(session):
        shop.publish("k", session)

    def in_after_commit_event(session):
        event.listen(session, "after_commit", lambda _: shop.publish("k", session))
        session.commit()

    def through_second_session(session):
        session.execute(text(CREDIT))
        with shop.session() as other:
            shop.publish("k", other)

    mistakes = [
        (after_the_commit, "VOW-5069.*before the commit of their session"),
        (in_after_commit_event, "'committed' state"),
        (through_second_session, "VOW-5068"),
        (lambda session: shop.publish("k", None), "VOW-5004.*session=session"),
        (lambda session: shop.publish(Account().id, session), "VOW-5004.*flush"),
        (lambda session: shop.database.publish("t", "k", {}, session=session), "VOW-5004.*json.dumps"),
    ]

    def work(mistake):
        shop.add(1, 10)
        with shop.session() as session, contextlib.suppress(Exception):
            mistake(session)

    for mistake, message in mistakes:
        with pytest.raises(Exception, match=message):
            shop.run(functools.partial(work, mistake))
    assert (shop.balances(), shop.published()) == ([100, 100], [])


@drivers("postgresql+asyncpg", "postgresql+psycopg_async", "mysql+aiomysql")
def test_asynchronous_consumer(shop):
    database = shop.database

    async def consume(fails=False):
        async with database.local(), AsyncSession(shop.async_engine) as session:
            if await database.once("bank", "m", session=session):
                await session.execute(text(CREDIT))
                await shop.publish("credited", session)
                await (session.rollback() if fails else session.commit())

    async def forget_await(block):
        async with block, AsyncSession(shop.async_engine) as session, session.begin():
            if call := database.once("bank", "m", session=session):
                await session.execute(text(CREDIT))
            call.close()

    async def cancel_begin():
        task = asyncio.create_task(consume())
        await asyncio.sleep(0)
        task.cancel()
        await asyncio.wait([task])
        assert task.cancelled()

    shop.wait(cancel_begin())
    shop.wait(consume(fails=True))
    assert (shop.balances(), shop.published()) == ([100, 100], [])

    shop.wait(consume())
    shop.wait(consume())
    for block in (database.local(), shop.client.transaction()):
        with pytest.raises(vow.Misuse, match="await the call"):
            shop.wait(forget_await(block))

    assert (shop.balances(), shop.published()) == ([110, 100], ["credited"])
    assert shop.server.query(shop.name, "select duplicates from vow_inbox") == ["1"]


def test_engine_needs_no_coordinator_outside_transactions(postgres):
    threads, connections = set(threading.enumerate()), []
    engine = create_engine(postgres.url("postgres", SERVICE).replace("postgresql", "postgresql+psycopg"))
    event.listen(engine, "do_connect", lambda *_: connections.append(None))
    enlist(vow.Client(f"127.0.0.1:{free_port()}"), "idle", engine)
    assert connections == []

    with engine.begin() as connection:
        assert connection.scalar(text("select 1")) == 1
    assert (len(connections), set(threading.enumerate()) - threads) == (1, set())


def test_pool_that_shares_a_connection_is_rejected():
    with pytest.raises(vow.Misuse, match="StaticPool"):
        enlist(vow.Client(), "static", create_engine("postgresql+psycopg://", poolclass=StaticPool))


def test_second_engine_for_a_database_is_rejected():
    client = vow.Client()
    enlist(client, "orders", create_engine("postgresql+psycopg:///orders"))
    with pytest.raises(vow.Misuse, match=r"two engines cannot share.*execution_options"):
        enlist(client, "orders", create_async_engine("postgresql+asyncpg:///orders"))


@drivers("postgresql+psycopg")
def test_session_that_routes_reads_to_a_replica(shop):
    replica = shop.create_engine()  # like a replica, it lacks the uncommitted writes

    def read_after_write(route):
        shop.add(1, 10)
        with Session(route()) as session:
            return session.get(Account, 1).balance

    with pytest.raises(vow.Misuse, match=r"VOW-5067.*replica.*vow.in_transaction"):
        shop.run(lambda: read_after_write(lambda: replica))
    assert shop.run(lambda: read_after_write(lambda: shop.engine if vow.in_transaction() else replica)) == 110


def test_unsupported_driver_is_rejected():
    with pytest.raises(vow.Misuse, match=r"sqlite\+pysqlite.*use psycopg"):
        enlist(vow.Client(), "file", create_engine("sqlite://"))


@drivers("mysql+aiomysql")
def test_deadline_ends_the_handshake_with_a_frozen_server(shop):
    shop.database.check()
    with shop.server.process.paused(), pytest.raises(vow.Error, match="did not respond in time, or the pool"):
        shop.run(lambda: shop.add(1, 10), timeout=2, max_attempts=1)

    shop.run(lambda: shop.add(1, 10))
    assert shop.balances()[0] == 110
