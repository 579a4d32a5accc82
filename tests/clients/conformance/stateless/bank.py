"""The conformance program of the reference participant. README.md describes it."""
import contextlib
import functools
import json
import os
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

from reference import initiator, service, steps
from reference.coordinator import Coordinator
from reference.errors import VowError

SEATA_HOST = "127.0.0.3"


@dataclass
class Participant:
    coordinator: Coordinator
    resource: str
    database_url: str


COORDINATOR = Coordinator(os.environ["VOW_ENDPOINTS"].split(","), os.environ.get("VOW_CA_FILE"), os.environ.get("VOW_TOKEN"))
PARTICIPANT = Participant(COORDINATOR, os.environ["BANK_NAME"], os.environ["BANK_DATABASE"])


def ignoring_errors(is_ignoring):
    return contextlib.suppress(Exception) if is_ignoring else contextlib.nullcontext()


def run_statements(transaction, statements):
    for statement in statements:
        if statement.startswith("-- publish "):
            message = json.loads(statement.removeprefix("-- publish "))
            transaction.publish(message["topic"], message["key"], message["payload"].encode())
        elif statement.startswith("-- once "):
            message = json.loads(statement.removeprefix("-- once "))
            if not transaction.once(message["consumer"], message["id"]):
                return
        else:
            with ignoring_errors(statement.startswith("-- ignore")):
                transaction.execute(statement.replace("{trace}", ""))


def run_call(transaction, call):
    body = json.dumps(call["work"]).encode() if "work" in call else None
    is_seata = call.get("seata") or urlsplit(call["url"]).hostname == SEATA_HOST
    with ignoring_errors(call.get("ignore")):
        transaction.call(call.get("method", "POST"), call["url"], body, call.get("expect", ()), is_seata)


def run_work(work, transaction):
    """Returns the status of a handler."""
    with ignoring_errors(work.get("ignore")):
        run_statements(transaction, work.get("xa", ()))
    if "saga" in work:
        transaction.start_saga(work["saga"])
    if "call" in work:
        run_call(transaction, work["call"])
    if "then" in work:
        run_work(work["then"], transaction)
    if work.get("fail"):
        raise RuntimeError("the application has failed")
    return work.get("status", 200)


def run_transaction(request):
    timeout = request["timeout_ms"] / 1000
    try:
        transaction = initiator.run(PARTICIPANT, functools.partial(run_work, request["work"]), timeout, request["attempts"],
                                    request.get("registered", False), outcome_timeout=timeout)
    except VowError as error:
        return {"outcome": error.outcome, "code": error.code, "remedy": error.remedy, "message": str(error)}
    except Exception as error:
        return {"outcome": "rolled_back", "code": "", "remedy": "", "message": repr(error)}
    return {"outcome": "committed", "xid": transaction.xid or "", "visible": transaction.visible}


def run_step(headers, request):
    def execute(work):
        run_statements(work, request["execute"])
        return (422, b'{"reason": "refused"}') if request["refuse"] else (201, json.dumps(request["compensate"]).encode())

    def compensate(work):
        run_statements(work, request["input"]["compensate"])
        return 200, b"null"

    return steps.serve_step(PARTICIPANT, headers, execute, compensate)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        status, headers, body = self._route(request)

        self.send_response(status)
        for name, value in (headers | {"Content-Length": len(body)}).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def _route(self, request):
        if self.path == "/run":
            return 200, {}, json.dumps(run_transaction(request)).encode()
        if self.path in ("/serve", "/serve/unused"):
            handler = functools.partial(run_work, request)
            return service.serve(PARTICIPANT, self.headers, handler, may_be_unused=self.path == "/serve/unused")
        if self.path in ("/step", "/compensation"):
            return run_step(self.headers, request)
        return 404, {}, b""


if __name__ == "__main__":
    ThreadingHTTPServer(("127.0.0.1", int(os.environ["BANK_PORT"])), Handler).serve_forever()
