"""A FastAPI service with one route for each mistake. Its arguments are a database URL, and options of Uvicorn as JSON."""
import asyncio
import json
import sys
import threading

import psycopg
import sqlalchemy
import uvicorn
import vow
import vow.sqlalchemy
from fastapi import FastAPI, HTTPException
from pydantic import BaseModel
from sqlalchemy.orm import Session
from vow.asgi import VowMiddleware

url, options = sys.argv[1], json.loads(sys.argv[2])
client = vow.Client()
engine = sqlalchemy.create_engine(url.replace("postgresql:", "postgresql+psycopg:"))
database = vow.sqlalchemy.enlist(client, url.rpartition("/")[2], engine)
routes = FastAPI()

RECORD = "INSERT INTO entry VALUES ('charge', 'audit', '')"


class Charge(BaseModel):
    amount: int


def execute(statement):
    with engine.begin() as connection:
        return connection.exec_driver_sql(statement).rowcount


def start_thread(function, *arguments):
    thread = threading.Thread(target=function, args=arguments)
    thread.start()
    return thread


@routes.post("/charge")
def charge(request: Charge):
    if not execute(f"UPDATE account SET balance = balance - {request.amount} WHERE id = 0 AND balance >= {request.amount}"):
        raise HTTPException(402, "insufficient funds")


@routes.post("/thread")
def charge_with_thread(request: Charge):
    start_thread(execute, RECORD).join()
    charge(request)


@routes.post("/late-thread")
def charge_with_late_thread(request: Charge):
    charge(request)
    start_thread(execute, "UPDATE account SET reserved = reserved + 1 WHERE id = 0")  # waits for the branch's lock


@routes.post("/own-connection")
def charge_with_own_connection(request: Charge):
    charge(request)
    with psycopg.connect(url) as connection:
        connection.execute(RECORD)


@routes.post("/message")
def charge_with_message(request: Charge):
    def publish():
        with database.local(), Session(engine) as session, session.begin():
            database.publish("charged", "0", "{}", session=session)

    charge(request)
    start_thread(publish).join()


joining = VowMiddleware(routes, client=client, trusted=vow.trust_header("X-Service-Token", "secret"))


async def app(scope, receive, send):
    """Acts as the outermost middleware, whose mistake is selected by the query string."""
    mistake = scope.get("query_string", b"").decode()

    async def send_changed(message):
        if message["type"] == "http.response.start":
            if mistake == "always-200":
                message["status"] = 200
            elif mistake == "drops-header":
                message["headers"] = [header for header in message["headers"] if header[0] != b"vow-branches"]
            elif mistake == "hangs":
                await asyncio.Event().wait()
        await send(message)

    await (routes if mistake == "no-middleware" else joining)(scope, receive, send_changed)


uvicorn.run(app, **options)
