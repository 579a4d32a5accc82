"""Settings of PostgreSQL that end with their database session."""

# Fixtures are imported, and then named as arguments.
# ruff: noqa: F811

import pytest
from sqlalchemy import func, select, text
from test_pool_hooks import first_balances, postgres_drivers, tenants  # noqa: F401
from test_sqlalchemy import drivers, loop, shop  # noqa: F401

CREDIT = text("update account set balance = balance + 10 where id = 1")
SETTINGS = text("select current_setting('timezone'), current_setting('role'), current_setting('app.tenant', true)")


def set_path(schema, is_local=True):
    return select(func.set_config("search_path", schema, is_local))


@postgres_drivers
def test_setting_ends_with_its_session(shop, tenants):
    statements = [
        text("/* tenant */ SET LOCAL search_path TO east"),
        text("set local schema 'east'"),
        text("select pg_catalog.set_config('search_path', concat('ea', lower(:end)), true)").bindparams(end="ST"),
        set_path("east"),
    ]

    def credit_tenant_and_public():
        for statement in statements:
            with shop.engine.begin() as connection:
                connection.execute(statement)
                connection.execute(CREDIT)
            with shop.engine.connect() as connection:  # its rollback must not bring the setting back
                connection.execute(CREDIT)
            shop.add(1, 1)

    shop.run(credit_tenant_and_public)
    assert first_balances(shop) == [104, 140, 100]


@drivers("postgresql+psycopg")
def test_role_and_time_zone_end_but_a_setting_of_the_connection_stays(shop, tenants):
    with shop.database.local():
        with shop.engine.begin() as connection:
            connection.execute(text("set app.tenant = 'it''s 100% \\'"))
            before = connection.execute(SETTINGS).one()
            role = connection.scalar(text("select current_user"))
            connection.execute(text(f"set local time zone 'Asia/Tokyo'; set local role {role}"))
            connection.execute(text("set local app.tenant = 'west'"))
            connection.execute(set_path("west", is_local=False))

        with shop.engine.begin() as connection:
            assert connection.execute(SETTINGS).one() == before
            connection.execute(CREDIT)
    assert first_balances(shop) == [100, 100, 110]


@drivers("postgresql+psycopg")
@pytest.mark.parametrize("lasting", [text("set search_path = east"), set_path("east", is_local=False)])
def test_plain_set_supersedes_a_local_one(shop, tenants, lasting):
    with shop.client.transaction():
        with shop.engine.begin() as connection:
            connection.execute(set_path("west"))
            connection.execute(lasting)
        shop.add(1, 10)
    assert first_balances(shop) == [100, 110, 100]


@drivers("postgresql+psycopg")
@pytest.mark.parametrize("ends_first", [0, 1])
def test_overlapping_sessions_keep_their_tenant(shop, tenants, ends_first):
    with shop.client.transaction():
        sessions = [shop.session(), shop.session()]
        for session in sessions:
            session.execute(set_path("east"))

        for session in (sessions[ends_first], sessions[1 - ends_first]):
            session.execute(CREDIT)
            session.commit()
        shop.add(1, 1)
    assert first_balances(shop) == [101, 120, 100]


@drivers("postgresql+psycopg")
def test_deferred_trigger_sees_the_setting_of_the_last_session(shop, tenants):
    shop.server.query(
        shop.name,
        """create function copy() returns trigger language plpgsql as
             'begin update account set balance = new.balance where id = 1; return null; end';
           create constraint trigger copy after update on public.account initially deferred
             for each row when (new.id = 2) execute function copy()""",
    )
    with shop.client.transaction(), shop.engine.begin() as connection:
        connection.execute(set_path("east"))
        connection.execute(text("update public.account set balance = 7 where id = 2"))
    assert first_balances(shop) == [100, 7, 100]
