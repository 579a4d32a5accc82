"""Runs a handler in its caller's transaction. A response is a status, headers and a body."""
import json
import re
import secrets
import threading
import time
import traceback

from . import names
from .coordinator import CALL_TIMEOUT
from .errors import VowError, fail, from_response
from .transaction import NAME, Transaction

_served_paths = set()  # pairs of a registered xid and a path
_served_paths_lock = threading.Lock()


def serve(participant, headers, handler, may_be_unused=False):
    """Returns the response to a request. `handler(transaction)` returns a status."""
    try:
        xid, path = _parse_headers(headers)
    except VowError as error:
        return problem(error)

    deadline = time.monotonic() + names.deadline_ms(xid) / 1000 - time.time()
    transaction = Transaction(participant, deadline, xid, path or secrets.token_hex(8))
    is_duplicate = bool(path) and transaction.is_registered and not _claim(xid, path)

    status = 500
    try:
        if is_duplicate:
            raise fail("duplicate_path", NAME)

        status = handler(transaction)
        if 200 <= status < 300 and not transaction.error:
            _vote(transaction, may_be_unused)
            return status, {"vow-branches": names.format_branches(transaction.preparations())}, b""
    except VowError as error:
        transaction.error = transaction.error or error
    except Exception:
        traceback.print_exc()
        status = 500

    transaction.abandon()
    if transaction.is_registered and (transaction.calls or transaction.may_have_voted or is_duplicate):
        refusal = {"branch": "refusal", "nonce": 1, "resource": participant.resource, "vote_kind": "refused"}
        transaction.request("votes", refusal, deadline + CALL_TIMEOUT, repeat_on=["overloaded"])
    return _failure(transaction, status)


def problem(error, status=None):
    status = status or error.status
    body = {"status": status, "title": error.code, "detail": str(error), "code": error.code, "remedy": error.remedy,
            "retryable": error.retryable or error.outcome == "unknown"}
    return status, {"Content-Type": "application/problem+json"}, json.dumps(body).encode()


def _parse_headers(headers):
    """Returns the xid, and the path if the request has a context."""
    values = headers.get_all("TX_XID", []) + headers.get_all("TX-XID", [])
    xids = {xid.strip() for value in values for xid in value.split(",")} - {""}
    context = next(filter(None, headers.get_all("vow-context", [])), None)

    path = None
    if context or not xids:
        if not (parsed := names.parse_context(context or "")):
            raise fail("bad_context", NAME)
        xid, path = parsed
        xids.add(xid)
    if len(xids) > 1:
        raise fail("conflicting_xids", NAME)

    [xid] = xids
    if not path and not (re.fullmatch(names.XID, xid) and names.is_registered(xid)):
        raise fail("unregistered_xid", NAME)
    return xid, path


def _claim(xid, path):
    """Returns false if an earlier request has had this path. Forgets the paths of expired transactions."""
    with _served_paths_lock:
        now_ms = time.time() * 1000
        _served_paths.difference_update([entry for entry in _served_paths if names.deadline_ms(entry[0]) < now_ms])

        is_new = (xid, path) not in _served_paths
        _served_paths.add((xid, path))
        return is_new


def _vote(transaction, may_be_unused):
    if not transaction.work:
        if not transaction.calls and not may_be_unused:
            raise fail("handler_unused", NAME)
        return

    transaction.prepare()
    response = transaction.vote()
    verdict = response and response["verdict"]
    if verdict == "rolled_back":
        raise from_response(response)
    if verdict != "accepted":
        raise fail("in_doubt", NAME, response)


def _failure(transaction, status):
    error = transaction.error
    if error and (error.retryable or not 300 <= status < 500):
        return problem(error)

    is_expected = 400 <= status < 500 and status != 429 and not error and not transaction.calls
    return status, {"vow-branches": "1"} if is_expected else {}, b""
