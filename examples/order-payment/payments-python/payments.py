#!/usr/bin/env python3
"""The payments service in Python, on PostgreSQL. It has the same HTTP API and table as ../payments/main.cc.

Environment: LISTEN, DATABASE, CHARGES, VOW_ENDPOINTS, VOW_PROCESS.
"""

import json
import os
from typing import Any

import uvicorn
from fastapi import FastAPI, HTTPException
from psycopg import Connection
from pydantic import BaseModel, NonNegativeInt

import vow
from vow.asgi import VowMiddleware
from vow.postgres import Postgres

SCHEMA = """CREATE TABLE IF NOT EXISTS account(
    owner VARCHAR(64) PRIMARY KEY, balance BIGINT NOT NULL, reserved BIGINT NOT NULL)"""

client = vow.Client()
accounts = Postgres(client, "payments-db", os.getenv("DATABASE", "postgresql:///payments"))
app = FastAPI()

# Runs a request in its caller's transaction. Only the shop's own services can reach this one. A service with public
# routes must check its callers instead, for example with vow.trust_header().
app.add_middleware(VowMiddleware, client=client, trusted=lambda request: True)


class Account(BaseModel):
    balance: NonNegativeInt


class Charge(BaseModel):
    owner: str
    amount: NonNegativeInt


def withdraw(db: Connection, charge: dict[str, Any]) -> None:
    sql = "UPDATE account SET balance = balance - %(amount)s WHERE owner = %(owner)s AND balance >= %(amount)s"
    if db.execute(sql, charge).rowcount == 0:
        raise HTTPException(402, f"{charge['owner']} has insufficient funds for a charge of {charge['amount']} cents")


def announce(charge: dict[str, Any]) -> None:
    """Publishes the payment. The relay delivers it if and only if the order commits."""
    accounts.publish("payment-received", charge["owner"], json.dumps(charge))


def reserve(db: Connection, charge: dict[str, Any]) -> None:
    withdraw(db, charge)
    db.execute("UPDATE account SET reserved = reserved + %(amount)s WHERE owner = %(owner)s", charge)


def capture(db: Connection, charge: dict[str, Any]) -> None:
    db.execute("UPDATE account SET reserved = reserved - %(amount)s WHERE owner = %(owner)s", charge)
    announce(charge)


def release(db: Connection, charge: dict[str, Any]) -> None:
    sql = "UPDATE account SET balance = balance + %(amount)s, reserved = reserved - %(amount)s WHERE owner = %(owner)s"
    db.execute(sql, charge)


def charge_with_xa(charge: dict[str, Any]) -> None:
    withdraw(accounts.connection(), charge)
    announce(charge)


# XA locks the account until the transaction finishes. A reservation lets other transactions charge it in the
# meantime.
CHARGERS = {"xa": charge_with_xa, "reservations": accounts.tcc("charge", reserve, capture, release)}
charge_account = CHARGERS[os.getenv("CHARGES", "xa")]


# The handlers are not coroutines, so FastAPI runs them on threads, where they may block.
@app.post("/charges")
def post_charge(charge: Charge) -> Charge:
    charge_account(charge.model_dump())
    return charge


@app.put("/accounts/{owner}")
def put_account(owner: str, account: Account) -> Account:
    with accounts.local() as db:
        db.execute("DELETE FROM account WHERE owner = %s", [owner])
        db.execute("INSERT INTO account(owner, balance, reserved) VALUES (%s, %s, 0)", [owner, account.balance])
    return account


@app.get("/accounts/{owner}")
def get_account(owner: str) -> dict[str, int]:
    with accounts.local() as db:
        row = db.execute("SELECT balance, reserved FROM account WHERE owner = %s", [owner]).fetchone()
    if row is None:
        raise HTTPException(404, f"{owner} has no account")
    return {"balance": row[0], "reserved": row[1]}


@app.get("/health")
def get_health() -> None:
    pass


if __name__ == "__main__":
    with accounts.local() as db:
        db.execute(SCHEMA)
    host, _, port = os.getenv("LISTEN", "127.0.0.1:7502").rpartition(":")
    uvicorn.run(app, host=host, port=int(port), access_log=False)
