"""The engine, and the tables of ../schema.sql. This module does not mention Vow."""

import os

from sqlalchemy import BigInteger, String, make_url
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

_DRIVERS = {"postgresql": "postgresql+asyncpg", "mysql": "mysql+aiomysql"}

_url = make_url(os.environ["DATABASE_URL"])
engine = create_async_engine(_url.set(drivername=_DRIVERS[_url.drivername]))
new_session = async_sessionmaker(engine, expire_on_commit=False)


class Base(DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "account"

    id: Mapped[int] = mapped_column(BigInteger, primary_key=True, autoincrement=False)
    balance_cents: Mapped[int] = mapped_column(BigInteger)


class Entry(Base):
    __tablename__ = "entry"

    id: Mapped[int] = mapped_column(primary_key=True)
    transfer: Mapped[str] = mapped_column(String(40))
    account_id: Mapped[int] = mapped_column(BigInteger)
    amount_cents: Mapped[int] = mapped_column(BigInteger)


async def request_session():
    """Yields the session of a request, and commits it unless the request fails."""
    async with new_session() as session:
        yield session
        await session.commit()
