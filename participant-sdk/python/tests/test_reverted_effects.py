"""Sagas and callbacks that are registered inside a session or savepoint."""

# Fixtures are imported, and then named as arguments.
# ruff: noqa: F811

import contextlib

import pytest
from conftest import CREDIT
from sqlalchemy import text
from sqlalchemy.exc import IntegrityError
from test_sqlalchemy import Account, drivers, loop, shop, some_drivers  # noqa: F401

import vow

REVERTED = "VOW-5004.*has rolled back"


def closed_session(shop, register):
    with shop.engine.connect() as connection:
        connection.execute(text(CREDIT))
        register()


def savepoint(shop, register):
    with shop.engine.begin() as connection, contextlib.suppress(KeyError), connection.begin_nested():
        register()
        raise KeyError


def unflushed_savepoint(shop, register):
    with shop.session() as session, session.begin(), contextlib.suppress(IntegrityError), session.begin_nested():
        register()
        session.add(Account(id=1, balance=0))


def failed_commit(shop, register):
    with contextlib.suppress(IntegrityError), shop.session() as session:
        session.add(Account(id=1, balance=0))
        register()
        session.commit()


@some_drivers
@pytest.mark.parametrize("mistake", [closed_session, savepoint, unflushed_savepoint, failed_commit])
def test_rollback_around_a_callback_or_saga_prevents_the_commit(shop, mistake):
    effects = []
    shop.client.saga(shop.name)(lambda *_: effects.append("saga"))

    def work(register):
        shop.add(2, 10)
        mistake(shop, register)

    for register in (
        lambda: vow.after_commit(lambda: effects.append("mail")),
        lambda: shop.client.start_saga(shop.name),
    ):
        with pytest.raises(vow.Misuse, match=REVERTED):
            shop.run(lambda register=register: work(register))
    assert (shop.balances(), effects) == ([100, 100], [])


@drivers("postgresql+psycopg")
def test_callback_survives_the_rollback_of_other_work(shop):
    effects = []
    with shop.client.transaction(), shop.session() as session:
        session.execute(text(CREDIT))
        vow.after_commit(lambda: effects.append("before a savepoint"))
        with contextlib.suppress(IntegrityError), session.begin_nested():
            session.add(Account(id=2, balance=0))
        session.commit()

        session.execute(text("select * from account"))
        vow.after_commit(lambda: effects.append("before a write"))
        session.execute(text(CREDIT))
        session.rollback()

        session.execute(text("set local app.tenant = 'east'"))
        session.get(Account, 1, with_for_update=True)
        vow.after_commit(lambda: effects.append("in a reader"))
    assert (shop.balances(), len(effects)) == ([110, 100], 3)


def test_savepoint_of_psycopg_counts_and_an_exception_stays(bank):
    effects = []

    def credit(connection):
        with connection.transaction():
            connection.execute(CREDIT)
            vow.after_commit(lambda: effects.append("mail"))
            raise KeyError

    with pytest.raises(vow.Misuse, match=REVERTED), bank.east.local() as connection, contextlib.suppress(KeyError):
        credit(connection)
    with pytest.raises(KeyError), bank.client.transaction():
        credit(bank.east.connection())
    assert (bank.balances(), effects) == ([100, 100], [])
