#!/usr/bin/env python3
"""The couriers service, which takes part in sagas and receives messages over plain HTTP, without the SDK.

  POST /reservations    {"order": "o-17", "to": "Oslo"}: reserves a courier and returns the name,
                        or 422 if no courier serves the destination
  POST /cancellations   {"input": ..., "output": ...} of a reservation: compensates it
  GET /reservations     returns the active reservations: {"o-17": "Kari", ...}
  POST /mails           {"order": "o-17", "to": "ada", "courier": "Kari"}: emails the customer
  GET /mails            returns the sent emails: {"o-17": "ada: Kari is on the way", ...}
  POST /events          {"owner": "ada", "amount": 3}, a message of the payments service: issues a receipt
  GET /receipts         returns the sum of each customer's receipts: {"ada": 3, ...}

The Steps class implements what a saga requires of a service: each step is idempotent, and a step that was refused
or compensated is never executed later.

Environment: LISTEN, DATABASE (a file).
"""
import json
import os
import sqlite3
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

COURIERS = {"Oslo": "Kari", "Bergen": "Olav", "nowhere": "Ola"}


class Steps:
    """Stores the response to each step, keyed by saga and step, in the same transaction as the step's work."""

    def __init__(self, path):
        self.path = path
        with self.database() as db:
            db.execute("CREATE TABLE IF NOT EXISTS step(id TEXT PRIMARY KEY, status INTEGER, response TEXT)")
            db.execute("CREATE TABLE IF NOT EXISTS reservation(purchase TEXT, courier TEXT)")
            db.execute("CREATE TABLE IF NOT EXISTS mail(purchase TEXT, text TEXT)")

    def database(self):
        return sqlite3.connect(self.path, timeout=10)

    def execute(self, step, work):
        with self.database() as db:  # commits on success, rolls back on an exception
            db.execute("BEGIN IMMEDIATE")
            previous = db.execute("SELECT status, response FROM step WHERE id = ?", (step,)).fetchone()
            if previous:
                return previous[0], json.loads(previous[1])

            status, response = work(db)
            db.execute("INSERT INTO step VALUES (?, ?, ?)", (step, status, json.dumps(response)))
            return status, response

    def compensate(self, step, manual, work):
        with self.database() as db:
            db.execute("BEGIN IMMEDIATE")
            executed = db.execute("SELECT 1 FROM step WHERE id = ? AND status = 200", (step,)).fetchone()
            if executed or manual:  # a step that an operator completed manually has no row here
                work(db)

            # The stored refusal blocks a late or repeated execution.
            refusal = json.dumps({"reason": "the step was compensated"})
            db.execute("INSERT OR REPLACE INTO step VALUES (?, 422, ?)", (step, refusal))
            return 200, {}


class Receipts:
    """Issues one receipt for each message. A message can arrive twice, so its ID is the primary key."""

    def __init__(self, path):
        self.lock = threading.Lock()
        self.db = sqlite3.connect(path, timeout=10, check_same_thread=False)
        self.db.execute("PRAGMA journal_mode = WAL")
        self.db.execute("CREATE TABLE IF NOT EXISTS receipt(message TEXT PRIMARY KEY, owner TEXT, amount INTEGER)")

    def issue(self, message_id, payment):
        with self.lock, self.db:
            self.db.execute("INSERT OR IGNORE INTO receipt VALUES (?, ?, ?)",
                            (message_id, payment["owner"], payment["amount"]))
        return 200, {}

    def totals(self):
        with self.lock:
            return dict(self.db.execute("SELECT owner, SUM(amount) FROM receipt GROUP BY owner"))


def reserve(order):
    def work(db):
        courier = COURIERS.get(order["to"])
        if courier is None:
            return 422, {"reason": "no courier serves " + order["to"]}
        db.execute("INSERT INTO reservation VALUES (?, ?)", (order["order"], courier))
        return 200, {"courier": courier}

    return work


def cancel(reservation):
    return lambda db: db.execute("DELETE FROM reservation WHERE purchase = ?", (reservation["input"]["order"],))


def send(mail):
    """Queues an email in an outbox table. An email cannot be recalled, so this is the saga's last step."""

    def work(db):
        text = mail["to"] + ": " + mail["courier"] + " is on the way"
        db.execute("INSERT INTO mail VALUES (?, ?)", (mail["order"], text))
        return 200, {}

    return work


class Couriers(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"  # keeps connections open
    disable_nagle_algorithm = True
    steps = None
    receipts = None

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["content-length"])))

        if self.path == "/reservations":
            status, response = self.steps.execute(self.headers["idempotency-key"], reserve(body))
        elif self.path == "/mails":
            status, response = self.steps.execute(self.headers["idempotency-key"], send(body))
        elif self.path == "/events":
            status, response = self.receipts.issue(self.headers["ce-id"], body)
        else:  # rebuild the idempotency key of the step to compensate
            step = self.headers["vow-saga"] + "/" + self.headers["vow-step"]
            status, response = self.steps.compensate(step, "vow-manual" in self.headers, cancel(body))
        self.respond(status, response)

    def do_GET(self):
        if self.path == "/receipts":
            self.respond(200, self.receipts.totals())
            return

        with self.steps.database() as db:
            query = "SELECT * FROM mail" if self.path == "/mails" else "SELECT * FROM reservation"
            self.respond(200, dict(db.execute(query)))

    def respond(self, status, body):
        text = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("content-length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *_):
        pass


if __name__ == "__main__":
    host, port = os.environ.get("LISTEN", "127.0.0.1:7503").split(":")
    database = os.environ.get("DATABASE", "couriers.db")
    Couriers.steps = Steps(database)
    Couriers.receipts = Receipts(database)
    ThreadingHTTPServer((host, int(port)), Couriers).serve_forever()
