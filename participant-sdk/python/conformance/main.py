"""The conformance program of the Python SDK. tests/clients/conformance/README.md specifies its behavior."""

import contextlib
import functools
import json
import logging
import os
import secrets
import signal
import sys
from collections.abc import Callable, Iterable
from typing import Any

import httpx
import psycopg
from enlisted import TENANT, Enlisted
from httpx import HTTPTransport
from opentelemetry import context, propagate, trace
from opentelemetry.sdk.trace import TracerProvider
from readers import Source
from server import Server

import vow
from vow.httpx import Transport
from vow.mysql import MySQL
from vow.postgres import Postgres
from vow.sqlite import SQLite
from vow.wsgi import VowMiddleware

Json = dict[str, Any]
ROUTES: dict[str, Json] = {
    "/serve": {},
    "/serve/shared": {"share": True},
    "/serve/unshared": {"share": False},
    "/serve/unused": {"allow_unused": True},
    "/serve/required": {"mode": "required"},
    "/serve/registered": {"mode": "required", "registered": True},
    "/serve/mandatory": {"mode": "mandatory"},
}


def ignoring_errors(condition: object) -> contextlib.AbstractContextManager[None]:
    return contextlib.suppress(Exception) if condition else contextlib.nullcontext()


@functools.cache
def plain_connection() -> psycopg.Connection[Any]:
    return psycopg.connect(os.environ["BANK_DATABASE"])


def write_without_sdk(statements: list[str]) -> None:
    with plain_connection().transaction():
        for statement in statements:
            plain_connection().execute(statement.encode())


def run_saga(saga: vow.Saga, elements: list[Json]) -> list[object]:
    outputs = []
    for element in elements:
        if "record" in element:
            outputs.append(saga.record(element["name"], secrets.token_hex))
        elif "timeout_ms" in element:
            outputs.append(saga.wait_for(element["name"], element["timeout_ms"] / 1000, {"is late": True}))
        elif "wait" in element:
            outputs.append(saga.wait_for(element["name"]))
        else:
            outputs.append(saga.step(element["name"], element["call"], element["input"]))

        if "bug" in element and os.path.exists(element["bug"]):
            raise KeyError("no discount")
        if "refuse" in element:
            raise vow.Refused("not approved")
    return outputs


def open_database(client: vow.Client, name: str, url: str) -> SQLite | MySQL | Postgres | Enlisted:
    """Opens the database. The program's arguments, if any, are the drivers of an engine for PostgreSQL and MySQL."""
    options: dict[str, Any] = {}
    if retention_ms := os.environ.get("BANK_RETENTION_MS"):
        options["retention"] = int(retention_ms) / 1000

    if url.startswith("sqlite:"):
        return SQLite(client, name, url.removeprefix("sqlite:"), **options)

    if control_url := os.environ.get("BANK_CONTROL_DATABASE"):
        options["phase_two_connect"] = control_url

    is_mysql = url.startswith("mysql:")
    if drivers := sys.argv[1:]:
        return Enlisted(client, name, url, drivers[is_mysql], **options)
    return MySQL(client, name, url, **options) if is_mysql else Postgres(client, name, url, **options)


class Bank:
    """Each method with a `request` handles the path of its name."""

    def __init__(self, client: vow.Client, name: str, url: str) -> None:
        self.client = client
        self.database = open_database(client, name, url)
        transport = Transport(
            ["127.0.0.1"],
            shared_hosts=["127.0.0.2"],
            separate_hosts=["127.0.0.4"],
            seata_hosts=["127.0.0.3"],
            factory=lambda: HTTPTransport(verify=False),
        )
        self.http = httpx.Client(transport=transport, timeout=None)
        self.locks: dict[str, vow.Lock] = {}
        self.sources: dict[tuple[str, ...], Source] = {}

        if "BANK_XA_ONLY" not in os.environ:
            self.register_callbacks()
        client.saga(name)(run_saga)

        # Start first, because the check may wait for a table whose lock waits for a prepared branch.
        client.start()
        try:
            self.database.check()
        except vow.Error as error:
            if not error.retryable:  # the first use repeats the check
                raise

    def register_callbacks(self) -> None:
        self.transfer = self.database.tcc(
            "transfer",
            lambda connection, payload: self.execute(connection, payload["try"]),
            lambda connection, payload: self.execute(connection, payload["confirm"]),
            lambda connection, payload: self.execute(connection, payload["cancel"]),
        )
        register_step = self.database.step("apply", compensate=self.compensate_step)
        register_step(self.execute_step)

    def execute(self, connection: Any, statements: list[str]) -> None:
        span = trace.get_current_span().get_span_context()
        trace_id = trace.format_trace_id(span.trace_id) if span.is_valid else ""
        message_id = ""

        for template in statements:
            statement = template.replace("{trace}", trace_id).replace("{message}", message_id)
            if statement.startswith("-- publish "):
                message_id = self.publish(json.loads(statement.removeprefix("-- publish ")))
            elif statement.startswith("-- once "):
                if not self.once(json.loads(statement.removeprefix("-- once "))):
                    return
            else:
                with ignoring_errors(statement.startswith("-- ignore")):
                    connection.cursor().execute(statement)

    def publish(self, call: Json) -> str:
        payload = bytes.fromhex(call["payload_hex"]) if "payload_hex" in call else call["payload"]
        lock_key = call.get("lock_key", False)
        with ignoring_errors(call.get("ignore")):
            return self.database.publish(call["topic"], call["key"], payload, call.get("headers"), lock_key=lock_key)
        return ""

    def once(self, call: Json) -> bool:
        with ignoring_errors(call.get("ignore")):
            return self.database.once(call["consumer"], call["id"])
        return True

    def execute_step(self, connection: Any, input: Json) -> object:
        self.execute(connection, input["execute"])
        if input.get("refuse"):
            raise vow.Refused("the account is closed")
        return input["compensate"]

    def compensate_step(self, connection: Any, input: Json, output: list[str]) -> None:
        self.execute(connection, output)

    def perform(self, work: Json) -> None:
        if "tenant" in work:
            TENANT.set(work["tenant"])
        if locked := work.get("locked"):
            with self.client.lock(locked["name"]) as lock:
                if locked.get("fence"):
                    self.database.fence(lock)
                self.perform(locked["work"])
        if "xa" in work:
            with ignoring_errors(work.get("ignore")):
                self.execute(self.database.connection(), work["xa"])
        if "tcc" in work:
            self.transfer(work["tcc"])
        if "saga" in work:
            self.client.start_saga(work["saga"]["saga"], work["saga"]["input"])
        if "signal" in work:
            with contextlib.suppress(vow.Error):
                self.signal(work["signal"])
        if "call" in work:
            self.call(work["call"])
        if "joined" in work:
            with contextlib.suppress(Exception):
                self.client.transactional(self.perform)(work["joined"])
        if "then" in work:
            self.perform(work["then"])
        if work.get("fail"):
            raise RuntimeError("the work failed as requested")

    def call(self, call: Json) -> None:
        with contextlib.ExitStack() as stack:
            stack.enter_context(vow.expect(*call.get("expect", [])))
            if call.get("ignore"):
                stack.enter_context(contextlib.suppress(Exception))
            if call.get("seata"):
                stack.enter_context(vow.seata_calls())
            if call.get("outside"):
                stack.enter_context(vow.without_transaction())
            self.http.request(call.get("method", "POST"), call["url"], json=call.get("work"))

    def run(self, request: Json) -> Json:
        timeout = request["timeout_ms"] / 1000
        options = vow.Options(timeout=timeout, outcome_timeout=timeout, registered=request.get("registered", False))
        if "attempts" in request:
            options["max_attempts"] = request["attempts"]
        if "calls" in request:
            options["calls"] = request["calls"]

        def transfer(transaction: vow.Transaction) -> vow.Transaction:
            self.perform(request["work"])
            return transaction

        committed = self.client.run(transfer, "transfer", **options)
        return {"outcome": "committed", "xid": committed.xid, "visible": committed.visible}

    def lock(self, request: Json) -> Json:
        lock = self.client.lock(request["name"], timeout=request["wait_ms"] / 1000)
        self.locks[request["name"]] = lock
        return {"token": str(lock.token)}

    def unlock(self, request: Json) -> Json:
        self.locks[request["name"]].release()
        return {}

    def fenced(self, request: Json) -> Json:
        name = request["name"]
        with self.database.local() as connection:
            self.database.fence((name, int(request["token"])) if "token" in request else self.locks[name])
            self.execute(connection, request["sql"])
        return {"outcome": "committed"}

    def local(self, request: Json) -> Json:
        if request.get("plain"):
            write_without_sdk(request["sql"])
        else:
            with self.database.local() as connection:
                self.execute(connection, request["sql"])
        return {"outcome": "committed"}

    def outside(self, request: Json) -> Json:
        self.execute(None, request["sql"])
        return {"outcome": "committed"}

    def source(self, names: list[str], url: str) -> Source:
        key = (url, *names)
        if key not in self.sources:
            self.sources[key] = Source(self.client, names, url)
        return self.sources[key]

    def snapshot(self, request: Json) -> Json:
        work = [(self.source(each["resources"], each["database"]), each["sql"]) for each in request["readers"]]
        with self.client.snapshot(
            *(source.reader for source, _ in work),
            timeout=request["timeout_ms"] / 1000,
            pause_limit=request.get("limit_ms", 500) / 1000,
            allow_unknown=request.get("allow_unknown", False),
        ) as view:
            values = [[source.query(view, statement) for statement in statements] for source, statements in work]
        return {"values": values}

    def start(self, request: Json) -> Json:
        return {"id": self.client.start_saga(request["saga"], request["input"], key=request["key"])}

    def signal(self, request: Json) -> Json:
        return {"result": self.client.signal_saga(request["id"], request["signal"], request["body"])}

    def wait(self, request: Json) -> Json:
        status = self.client.wait_for_saga(request["id"], request["timeout_ms"] / 1000)
        return {"state": status.state, "result": status.result}


def error_response(error: Exception) -> Json:
    if isinstance(error, vow.Error):
        details = {"code": error.code, "remedy": error.remedy, "message": str(error), "retryable": error.retryable}
        return {"outcome": error.outcome, **details}
    return {"outcome": "rolled_back", "code": "", "remedy": "", "message": repr(error), "retryable": False}


def is_failure(status: int, headers: object, body: bytes) -> bool:
    envelope = json.loads(body)
    return isinstance(envelope, dict) and envelope.get("code") == 500


def handle(bank: Bank | vow.Error, path: str, request: Json, traceparent: str) -> object:
    if isinstance(bank, vow.Error):
        return error_response(bank)
    if path in ROUTES:
        with ignoring_errors(request.get("catch")):
            bank.perform(request)
        return request.get("body", {})

    token = context.attach(propagate.extract({"traceparent": traceparent}))
    try:
        return dict(getattr(bank, path[1:])(request))
    except Exception as error:
        return error_response(error)
    finally:
        context.detach(token)


def main() -> None:
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(name)s %(message)s")
    trace.set_tracer_provider(TracerProvider())

    recovery = int(os.environ["BANK_RECOVERY_MS"]) / 1000
    lease_ttl = int(os.environ["BANK_LEASE_MS"]) / 1000
    options: Json = {}
    if timeout_ms := os.environ.get("BANK_COORDINATOR_TIMEOUT_MS"):
        options["coordinator_timeout"] = int(timeout_ms) / 1000
    client = vow.Client(recovery_interval=recovery, recovery_age=recovery, lease_ttl=lease_ttl, **options)

    bank: Bank | vow.Error
    try:
        bank = Bank(client, os.environ["BANK_NAME"], os.environ["BANK_DATABASE"])
    except vow.Error as error:
        bank = error

    def application(environ: Json, start_response: Callable[..., Any]) -> Iterable[bytes]:
        request = json.loads(environ["wsgi.input"].read(int(environ["CONTENT_LENGTH"])))
        response = handle(bank, environ["PATH_INFO"], request, environ.get("HTTP_TRACEPARENT", ""))

        body = json.dumps(response).encode()
        is_unavailable = isinstance(bank, vow.Error) and environ["PATH_INFO"] in ROUTES
        status = f"{503 if is_unavailable else request.get('status', 200)} Status"
        redirect = [("Location", "/serve")] if status.startswith("3") else []
        start_response(status, [("Content-Type", "application/json"), ("Content-Length", str(len(body))), *redirect])
        return [body]

    def is_trusted(request: vow.Request) -> bool:
        return "bank-untrusted" not in request.headers

    common: Json = {"trusted": is_trusted, "is_failure": is_failure}
    routes = {path: VowMiddleware(application, client, **common, **ROUTES[path]) for path in ROUTES}

    def dispatch(environ: Json, start_response: Callable[..., Any]) -> Iterable[bytes]:
        return routes.get(environ["PATH_INFO"], application)(environ, start_response)

    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    Server(int(os.environ["BANK_PORT"]), dispatch).serve_forever()


if __name__ == "__main__":
    main()
