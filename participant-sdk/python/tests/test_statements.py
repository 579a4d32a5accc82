"""Statements that would end a transaction, or that their session does not allow."""

# Fixtures are imported, and then named as arguments.
# ruff: noqa: F811

import contextlib

import pytest
from conftest import CREDIT, balance, databases
from sqlalchemy import text
from test_sqlalchemy import drivers, loop, shop  # noqa: F401

import vow
from vow.sqlite import SQLite


@databases("postgres", "mysql", "sqlite")
@pytest.mark.parametrize(
    "script", [f"-- seed\nBEGIN; {CREDIT}; COMMIT;", "select 1; commit and chain", "COMMIT", f"{CREDIT}; /**/ COMMIT;"]
)
def test_script_with_a_commit_is_not_sent(client, database, script):
    for block in (database.local,) if isinstance(database, SQLite) else (client.transaction, database.local):
        with pytest.raises(vow.Misuse, match=r"VOW-5004.*cannot run"), block():
            cursor = database.connection().cursor()
            cursor.execute(CREDIT)
            with contextlib.suppress(vow.Misuse):
                cursor.execute(script)
    assert balance(database) == 100


@drivers("postgresql+psycopg")
@pytest.mark.parametrize(
    "query",
    [
        "select id from account /*action='update',route='/merge/into'*/",
        r"select 'C:\' like 'a' escape '\', '; commit'",
        "/* a /* nested */ commit */ select $$pg_advisory_lock(1)$$",
        pytest.param("/* a */ " * 1000 + "select 1", id="leading comments"),
        pytest.param("select length('" + "; commit; " * 1_000_000 + "')", id="literal of 10 MB"),
    ],
)
def test_query_is_a_read_whatever_its_comments_and_literals_contain(shop, query):
    with shop.client.transaction(), shop.session() as writer, writer.begin():
        writer.execute(text(CREDIT))
        with shop.engine.connect() as reader:
            reader.exec_driver_sql(query)
    assert shop.balances() == [110, 100]


@databases("mysql", "mariadb")
def test_rollback_reports_an_implicit_commit(database):
    def fail_after(statement):
        with database.local() as connection:
            for sql in (CREDIT, statement, CREDIT):
                connection.cursor().execute(sql)
            raise KeyError

    with pytest.raises(KeyError):
        fail_after("select 'create'")
    assert balance(database) == 100

    with pytest.raises(vow.Misuse, match="VOW-5217"):
        fail_after("create table archive (id int)")
    assert balance(database) == 110


@drivers("postgresql+psycopg", "postgresql+psycopg2", "postgresql+psycopg_async", "postgresql+asyncpg")
def test_write_of_a_read_only_session_prevents_the_commit(shop):
    shop.enlist()

    def work(sql):
        with shop.engine.execution_options(postgresql_readonly=True).begin() as connection:
            connection.execute(text("set local app.tenant = 'east'"))
            connection.execute(text(sql))
        shop.add(2, 10)

    shop.run(lambda: work("select * from account"))
    with pytest.raises(vow.Misuse, match="read-only"):
        shop.run(lambda: work(CREDIT))
    assert shop.balances() == [100, 110]
