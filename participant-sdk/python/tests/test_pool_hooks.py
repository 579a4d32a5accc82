"""Pools of SQLAlchemy whose listeners configure each connection for the current tenant."""

# Fixtures are imported, and then named as arguments.
# ruff: noqa: F811

import contextlib
import contextvars
import threading
import uuid

import pytest
from conftest import ACCOUNTS, CREDIT
from sqlalchemy import event, exc, text
from test_snapshots import TOTAL, run_in
from test_sqlalchemy import drivers, loop, shop  # noqa: F401

import vow
import vow.sqlalchemy

TENANT = contextvars.ContextVar("tenant", default="public")
postgres_drivers = drivers("postgresql+psycopg", "postgresql+psycopg2", "postgresql+asyncpg")


def always(connection, record, proxy):
    cursor = connection.cursor()
    cursor.execute(f"set search_path = {TENANT.get()}")
    cursor.close()


def if_changed(connection, record, proxy):
    if record.info.get("tenant") != TENANT.get():
        always(connection, record, proxy)
        connection.commit()
        record.info["tenant"] = TENANT.get()


def after_query(connection, record, proxy):
    cursor = connection.cursor()
    cursor.execute("show search_path")
    if cursor.fetchone()[0] != TENANT.get():
        always(connection, record, proxy)


def with_driver(connection, record, proxy):
    async def configure(driver_connection):
        await driver_connection.execute(f"set search_path = {TENANT.get()}")

    connection.run_async(configure)


@contextlib.contextmanager
def tenant(schema):
    token = TENANT.set(schema)
    try:
        yield
    finally:
        TENANT.reset(token)


@pytest.fixture
def tenants(shop):
    for schema in ("east", "west"):
        grants = f"grant usage on schema {schema} to public; grant all on account to public"
        shop.server.query(shop.name, f"create schema {schema}; set search_path = {schema}; {ACCOUNTS}; {grants}")
    shop.enlist()


def credit(shop, *schemas):
    for schema in schemas:
        with tenant(schema), contextlib.suppress(vow.Misuse):
            shop.add(1, 10)


def first_balances(shop):
    sql = "set lock_timeout = '20s'; select balance from {}.account where id = 1 for update"
    return [int(*shop.server.query(shop.name, sql.format(schema))) for schema in ("public", "east", "west")]


def check_one_tenant_for_each_transaction(shop, listener):
    event.listen(shop.engine, "checkout", listener)
    shop.run(lambda: credit(shop, "east", "east"))
    shop.run(lambda: credit(shop, "west"))

    for schemas in (["east", "west"], ["public", "east"]):
        with pytest.raises(vow.Misuse, match=r"VOW-5068.*hook"):
            shop.run(lambda schemas=schemas: credit(shop, *schemas))
    assert first_balances(shop) == [100, 120, 110]


@postgres_drivers
@pytest.mark.parametrize("listener", [always, if_changed, after_query])
def test_second_tenant_prevents_the_commit(shop, tenants, listener):
    check_one_tenant_for_each_transaction(shop, listener)


@drivers("postgresql+asyncpg")
def test_listener_may_use_the_asynchronous_driver(shop, tenants):
    check_one_tenant_for_each_transaction(shop, with_driver)


@drivers("postgresql+psycopg")
def test_tenant_must_precede_local_and_a_snapshot(shop, tenants):
    event.listen(shop.engine, "checkout", always)
    with tenant("east"), shop.database.local():
        shop.add(1, 10)
    with pytest.raises(vow.Misuse, match="VOW-5068"), shop.database.local():
        credit(shop, "west")
    assert first_balances(shop) == [100, 110, 100]

    def total(schema):
        with tenant(schema), shop.session() as session:
            return session.scalar(TOTAL)

    reader = vow.sqlalchemy.Reader(shop.name, shop.engine)
    with tenant("east"):
        assert run_in(shop, shop.client.snapshot(reader, allow_unknown=True), lambda: total("east")) == 210
        with pytest.raises(vow.Misuse, match="select the tenant before"):
            run_in(shop, shop.client.snapshot(reader, allow_unknown=True), lambda: total("west"))


@drivers("postgresql+psycopg")
def test_listener_of_the_engine_may_change_the_tenant(shop, tenants):
    @event.listens_for(shop.engine, "begin")
    def select_tenant(connection):
        connection.execute(text("select set_config('search_path', :schema, true)"), {"schema": TENANT.get()})

    shop.run(lambda: credit(shop, "east", "west", "west"))
    assert first_balances(shop) == [100, 110, 120]


@drivers("postgresql+asyncpg", "mysql+pymysql")
def test_listeners_that_ping_and_count_are_unaffected(shop):
    shop.enlist()
    in_use = []
    event.listen(shop.engine, "checkout", lambda connection, *_: connection.cursor().execute("select 1"))
    event.listen(shop.engine, "checkout", lambda _, record, __: in_use.append(record))
    event.listen(shop.engine, "checkin", lambda _, record: in_use.remove(record))

    shop.run(lambda: credit(shop, "east", "west"))
    assert (shop.balances(), in_use) == ([120, 100], [])


@drivers("postgresql+asyncpg", "mysql+pymysql")
def test_listeners_may_hold_a_lock_and_keep_state_in_the_record(shop):
    shop.enlist()
    lock, events = threading.Lock(), []

    @event.listens_for(shop.engine, "checkout")
    def acquire(_, record, __):
        events.append("out" if lock.acquire(timeout=1) else "blocked")
        record.info["use"] = len(events)

    @event.listens_for(shop.engine, "checkin")
    def release(_, record):
        events.append("in" if record.info.pop("use") == len(events) else "unpaired")
        lock.release()

    shop.run(lambda: credit(shop, "east", "west"))
    assert (shop.balances(), events) == ([120, 100], ["out", "in"] * 3)


@drivers("postgresql+psycopg")
def test_token_may_expire_during_a_transaction(shop, tenants):
    tokens = ["first"]
    event.listen(shop.engine, "do_connect", lambda _, record, *__: record.info.update(token=tokens[-1]))

    @event.listens_for(shop.engine, "checkout")
    def check_token(_, record, __):
        if record.info["token"] != tokens[-1]:
            raise exc.DisconnectionError("the token has expired")

    def credit_around_expiry(schema):
        credit(shop, "east")
        tokens.append(uuid.uuid4())
        credit(shop, schema)

    event.listen(shop.engine, "checkout", always)
    shop.run(lambda: credit_around_expiry("east"))
    with pytest.raises(vow.Misuse, match="VOW-5068"):
        shop.run(lambda: credit_around_expiry("west"))
    assert first_balances(shop) == [100, 120, 100]


@drivers("postgresql+psycopg", "postgresql+asyncpg")
def test_only_session_may_have_a_new_setting_in_each_checkout(shop):
    shop.enlist()

    @event.listens_for(shop.engine, "checkout")
    def label(connection, *_):
        connection.cursor().execute(f"set application_name = '{uuid.uuid4()}'")

    shop.run(lambda: shop.add(1, 10))
    assert shop.balances() == [110, 100]


@drivers("postgresql+psycopg")
def test_rejection_leaves_no_wrong_tenant_in_the_cache_of_a_listener(shop, tenants):
    event.listen(shop.engine, "checkout", if_changed)
    with pytest.raises(vow.Misuse, match="VOW-5068"), shop.client.transaction():
        credit(shop, "east", "west")
        with tenant("west"), pytest.raises(vow.Misuse):
            shop.engine.connect()

    credit(shop, "west")
    assert first_balances(shop) == [100, 100, 110]


@drivers("mysql+pymysql", "mysql+aiomysql")
def test_listener_that_caches_the_database_in_info_routes_each_statement(shop):
    shop.enlist(pool_size=1, max_overflow=0)
    other = f"{shop.name}_other"
    shop.server.create(other)
    shop.server.query(other, ACCOUNTS)

    @event.listens_for(shop.engine, "before_cursor_execute")
    def switch_database(connection, cursor, *_):
        database = connection.get_execution_options()["database"]
        if connection.info.get("database") != database:
            cursor.execute(f"use {database}")
            connection.info["database"] = database

    def credit_in(database):
        with shop.engine.execution_options(database=database).begin() as connection:
            connection.execute(text(CREDIT))

    shop.call(lambda: credit_in(shop.name))
    shop.run(lambda: credit_in(other))
    shop.call(lambda: credit_in(shop.name))
    assert (shop.balances()[0], shop.server.query(other, "select balance from account where id = 1")) == (120, ["110"])
