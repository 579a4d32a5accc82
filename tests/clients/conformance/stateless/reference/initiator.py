"""Begins a transaction, and commits it or rolls it back."""
import contextlib
import logging
import random
import time

from .coordinator import CALL_TIMEOUT, PAUSE, REJECTIONS
from .errors import VowError, fail, from_response
from .transaction import NAME, Transaction, begin

WAIT_FINISHED_MS = 5000


def run(participant, function, timeout, attempts=1, registered=False, outcome_timeout=30):
    """Commits the work of `function(transaction)`. Returns the transaction, without an xid after a local commit."""
    for attempt in range(1, attempts + 1):
        deadline, xid = time.monotonic() + timeout, None
        try:
            if registered:
                xid = begin(participant.coordinator, "/v1/registered", {"timeout_ms": int(timeout * 1000), "name": NAME})
            transaction = Transaction(participant, deadline, xid)
            return _Attempt(transaction, timeout, outcome_timeout, is_last=attempt == attempts).run(function)
        except VowError as error:
            if attempt == attempts or not _permits_retry(error):
                raise
        time.sleep(min(2, 0.01 * 2**(attempt - 1)) * random.uniform(0.5, 1))


def _permits_retry(error):
    return isinstance(error, VowError) and error.retryable and error.outcome == "rolled_back" and error.code != "VOW-5001"


class _Attempt:
    def __init__(self, transaction, timeout, outcome_timeout, is_last):
        self._transaction, self._timeout, self._outcome_timeout = transaction, timeout, outcome_timeout
        self._is_last = is_last

    def run(self, function):
        transaction = self._transaction
        try:
            function(transaction)
            if transaction.error:
                raise transaction.error
            if self._commit_locally():
                transaction.xid, transaction.visible = None, True
                return transaction

            transaction.prepare()
            if transaction.is_registered and transaction.work:
                self._vote()
        except Exception as error:
            transaction.abandon()
            self._roll_back(error)
            raise

        needs_commit = transaction.is_registered or transaction.calls or transaction.preparations() or transaction.sagas
        unfinished = self._commit() if needs_commit else 0

        transaction.visible = unfinished == 0
        if not transaction.visible:
            logging.warning("'%s' has committed as %s, but its changes may not be visible yet", NAME, transaction.xid)
        return transaction

    def _commit_locally(self):
        """Returns false if the transaction needs the coordinator. The application never sees the xid."""
        transaction = self._transaction
        if not transaction.work or transaction.calls or transaction.sagas or transaction.is_registered:
            return False

        transaction.require_time("commit")
        with contextlib.closing(transaction.work):
            transaction.work.commit()
        return True

    def _vote(self):
        response = self._transaction.vote()
        if response is None or response["verdict"] == "committed":
            raise fail("deadline_passed", self._transaction.work.resource, "vote")
        if response["verdict"] != "accepted":
            raise from_response(response)

    def _commit(self):
        """Returns the number of branches that have not finished."""
        transaction = self._transaction
        transaction.require_xid()
        response = transaction.request("commit", self._commit_request(), transaction.deadline + self._outcome_timeout,
                                       repeat_on=["open"])
        verdict = response and response["verdict"]
        if verdict in ("committed", "nothing_to_commit"):
            return response["unfinished"]
        if verdict == "forgotten":
            raise from_response(response)

        # An earlier attempt may have been accepted, so only a rollback settles a rejected commit.
        if verdict in REJECTIONS:
            rollback = transaction.request("rollback", {"name": NAME}, time.monotonic() + CALL_TIMEOUT)
            verdict = rollback and rollback["verdict"]
        if verdict != "rolled_back":
            raise fail("in_doubt", NAME, transaction.xid)

        transaction.on_rolled_back()
        transaction.abandon()
        error = from_response(response)
        if transaction.is_registered:
            self._roll_back(error)
        raise error

    def _commit_request(self):
        transaction = self._transaction
        request = {"name": NAME, "wait_finished_ms": WAIT_FINISHED_MS, "preparations": []}
        if transaction.is_registered:
            return request

        request["preparations"] = [{"branch": branch, "nonce": nonce} for branch, nonce in transaction.preparations()]
        request["votes"] = [transaction.take_vote() | {"xid": transaction.xid}] if transaction.work else []
        return request | {"sagas": transaction.sagas}

    def _roll_back(self, error):
        """Requests the rollback of the other services' branches."""
        transaction = self._transaction
        request = {"name": NAME, "reason": str(error)}
        if not transaction.is_registered:
            if transaction.calls:
                transaction.request("rollback", request, time.monotonic() + CALL_TIMEOUT)
            return

        # Until the rollback has finished, the writes of a Seata service may be visible, so no attempt may follow.
        will_retry = _permits_retry(error) and not self._is_last
        until = time.monotonic() + (self._timeout if will_retry else WAIT_FINISHED_MS / 1000)
        while time.monotonic() < until:
            response = transaction.request("rollback", request | {"wait_finished_ms": WAIT_FINISHED_MS}, until)
            verdict = response and response["verdict"]
            if verdict == "committed":
                raise fail("committed_by_other", NAME, error)
            if verdict == "rolled_back" and response["unfinished"] == 0:
                return
            time.sleep(PAUSE)

        # After the last attempt, the application could retry by itself.
        if _permits_retry(error):
            raise fail("rollback_unfinished", NAME, error)
