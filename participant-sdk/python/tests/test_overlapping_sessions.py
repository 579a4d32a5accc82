"""Sessions of one transaction that are open at the same time, and so share the savepoints of its connection."""

# Fixtures are imported, and then named as arguments.
# ruff: noqa: F811

import contextlib

import pytest
from conftest import CREDIT
from sqlalchemy import text
from sqlalchemy.exc import DBAPIError, StatementError
from test_sqlalchemy import drivers, loop, shop  # noqa: F401

import vow

DEBIT = "update account set balance = balance - 1 where id = 2"
postgres_and_mysql = drivers("postgresql+psycopg", "mysql+pymysql")


def create_credit_function(shop):
    """Creates credit(), so that a statement can write although its text is that of a read."""
    if shop.is_postgres:
        shop.server.query(shop.name, f"create function credit() returns void language sql as '{CREDIT}'")
        return

    function = f"create function credit() returns int deterministic begin {CREDIT}; return 0; end"
    shop.server.query(shop.name, f"delimiter //\n{function}//\ngrant execute on {shop.name}.* to service//")


@drivers("postgresql+psycopg", "postgresql+asyncpg")
@pytest.mark.parametrize("statement", [DEBIT, "select 1 where 'read' <> 'update'", "select 1 / 0"])
def test_lock_outlasts_the_rollback_of_a_helper(shop, statement):
    def helper():
        with shop.session() as session, contextlib.suppress(DBAPIError):
            session.execute(text(statement))

    def can_another_request_lock():
        with shop.session() as session, session.begin():
            session.execute(text("select pg_advisory_xact_lock(7)"))
            helper()
            session.execute(text(CREDIT))
            return shop.server.query(shop.name, "select pg_try_advisory_xact_lock(7)")

    assert shop.run(can_another_request_lock) == ["f"]
    assert shop.balances() == [110, 100]


@drivers("postgresql+psycopg")
def test_lock_that_another_session_could_release_is_rejected(shop):
    def lock_behind_a_write():
        with shop.session() as writer, shop.session() as locker:
            writer.execute(text(DEBIT))
            locker.execute(text("select pg_advisory_xact_lock(7)"))
            writer.rollback()
            locker.execute(text(CREDIT))
            locker.commit()

    with pytest.raises((vow.Misuse, StatementError), match="VOW-5068"):
        shop.run(lock_behind_a_write)
    assert shop.balances() == [100, 100]


@postgres_and_mysql
@pytest.mark.parametrize(
    ("schedule", "expected"),
    [
        ("a:function b:debit b:rollback a:commit", [110, 100]),
        ("a:function b:debit a:commit b:rollback", [110, 100]),
        ("a:read b:function b:rollback a:commit", [100, 100]),
        ("a:read b:function a:commit b:rollback", [100, 100]),
        ("a:read b:function b:commit a:rollback", [110, 100]),
        ("a:function b:read b:rollback a:rollback", [100, 100]),
        ("a:function b:debit b:rollback a:rollback", [100, 100]),
        ("a:read b:read a:function b:debit b:rollback a:commit", [110, 100]),
        ("a:function b:read c:debit c:rollback b:debit b:rollback a:debit a:commit", [110, 99]),
        ("a:read b:debit b:commit b:function b:rollback a:read b:function b:rollback a:commit", [100, 99]),
    ],
)
def test_rollback_reverts_only_its_session(shop, schedule, expected):
    create_credit_function(shop)
    statements = {"read": "select 1", "function": "select credit()", "debit": DEBIT}

    def work():
        with shop.session() as a, shop.session() as b, shop.session() as c:
            for event in schedule.split():
                name, action = event.split(":")
                session = {"a": a, "b": b, "c": c}[name]
                if action in statements:
                    session.execute(text(statements[action]))
                else:
                    getattr(session, action)()

    shop.run(work)
    assert shop.balances() == expected


@drivers("postgresql+psycopg")
def test_setting_of_an_ended_session_does_not_return_with_a_rollback(shop):
    with shop.client.transaction(), shop.session() as reader, shop.session() as writer:
        reader.execute(text("select set_config('app.tenant', 'east', true)"))
        writer.execute(text(CREDIT))
        reader.commit()
        writer.execute(text(CREDIT))
        writer.rollback()

        assert not writer.scalar(text("select current_setting('app.tenant', true)"))
