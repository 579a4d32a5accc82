"""The routes of ../README.md. Run `uvicorn main:app --workers 4 --port $PORT` in this directory."""

import os
from typing import Annotated

from fastapi import Depends, FastAPI, HTTPException
from pydantic import BaseModel
from sqlalchemy import update
from sqlalchemy.ext.asyncio import AsyncSession

import peers
import vow
import vow.asgi
import vow.sqlalchemy
from database import Account, Entry, engine, request_session

client = vow.Client()
retention = int(os.environ.get("RETENTION_SECONDS", "3600"))
vow.sqlalchemy.enlist(client, os.environ["BANK_NAME"], engine, retention=retention)

app = FastAPI()
app.add_middleware(
    vow.asgi.VowMiddleware, client=client, trusted=vow.trust_header("Authorization", peers.AUTHORIZATION)
)

Session = Annotated[AsyncSession, Depends(request_session)]


class Deposit(BaseModel):
    transfer: str
    account: int
    amount_cents: int


class Credit(BaseModel):
    bank: str
    account: int
    amount_cents: int
    open: bool = False


class Transfer(BaseModel):
    id: str
    account: int
    credits: list[Credit]


@app.post("/transfers", status_code=201)
@vow.route("required", timeout=10, max_attempts=5)
async def transfer(order: Transfer, session: Session):
    """Debits an account and credits those of other banks. A status of 400 or more rolls back all of them."""
    total_cents = sum(credit.amount_cents for credit in order.credits)

    account = await session.get(Account, order.account, with_for_update=True)
    if account is None or account.balance_cents < total_cents:
        raise HTTPException(402, "insufficient funds")
    account.balance_cents -= total_cents
    session.add(Entry(transfer=order.id, account_id=account.id, amount_cents=-total_cents))

    opened = []
    for credit in order.credits:
        body = {"transfer": order.id, "account": credit.account, "amount_cents": credit.amount_cents}
        if credit.open:
            new_account = await peers.open_account(credit.bank, body)
            if new_account is None:
                raise HTTPException(422, "the account already exists")
            opened.append(new_account)
        elif not await peers.deposit(credit.bank, body):
            raise HTTPException(422, "no such account")

    return {"opened": opened}


@app.post("/deposits", status_code=201)
@vow.route("mandatory")
async def deposit(credit: Deposit, session: Session):
    new_balance = Account.balance_cents + credit.amount_cents
    result = await session.execute(update(Account).filter_by(id=credit.account).values(balance_cents=new_balance))
    if result.rowcount == 0:
        raise HTTPException(404, "no such account")

    session.add(Entry(transfer=credit.transfer, account_id=credit.account, amount_cents=credit.amount_cents))
    return {}


@app.post("/accounts", status_code=201)
@vow.route("mandatory")
async def open_account(credit: Deposit, session: Session):
    session.add(Account(id=credit.account, balance_cents=credit.amount_cents))
    session.add(Entry(transfer=credit.transfer, account_id=credit.account, amount_cents=credit.amount_cents))
    return {}


@app.get("/accounts/{account_id}")
@vow.route("mandatory")
async def get_account(account_id: int, session: Session):
    account = await session.get(Account, account_id)
    if account is None:
        raise HTTPException(404, "no such account")
    return {"id": account.id, "balance_cents": account.balance_cents}
