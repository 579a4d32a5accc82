"""One participant's part of a transaction: its branch on the process's only resource, its calls and its vote."""
import contextlib
import http.client
import json
import math
import time
import uuid
from urllib.parse import urlsplit

from . import names
from .coordinator import CALL_TIMEOUT
from .databases import DRIVER_ERRORS, new_work
from .errors import VowError, fail, from_response

NAME = "bank"
RETRYABLE_STATUSES = (429, 502, 503, 504)


class Transaction:
    """`deadline` is a monotonic time. An initiator of a native transaction has no `xid` until it needs one."""

    def __init__(self, participant, deadline, xid=None, path=names.ROOT_PATH):
        self._participant, self._coordinator = participant, participant.coordinator
        self.deadline, self.xid, self._path = deadline, xid, path
        self.is_registered = bool(xid) and names.is_registered(xid)

        self.work = None  # the branch, once it has begun
        self.error = None  # the first error that prevents the commit
        self.calls = 0
        self.remote = []  # the preparations of called services
        self.sagas = []
        self.visible = False  # true once all branches of the commit have finished
        self._may_roll_back_prepared = False
        self.may_have_voted = False  # and the verdict was not rolled_back

    def execute(self, sql, parameters=None):
        with self._statement() as work:
            work.execute(sql, parameters)

    def publish(self, topic, key, payload):
        with self._recording_errors(), self._statement(is_message=True) as work:
            message_id = str(uuid.uuid4())
            work.execute("insert into vow_outbox (id, topic, message_key, payload, headers, xid, created_at) "
                         f"values (%s, %s, %s, %s, null, %s, {work.NOW})", (message_id, topic, key, payload, self.xid))
            work.has_message_without_xid |= self.xid is None
            return message_id

    def once(self, consumer, message_id):
        with self._recording_errors(), self._statement(is_message=True) as work:
            return work.once(consumer, message_id)

    def start_saga(self, saga):
        with self._recording_errors():
            if self.is_registered:
                raise fail("registered_saga")
            if self._path != names.ROOT_PATH:
                raise fail("bad_options", "a called service cannot start a saga", "start it in the initiator")
            self.sagas.append(saga)

    def call(self, method, url, body, expected=(), is_seata=False):
        with self._recording_errors():
            if is_seata and not self.is_registered:
                raise fail("seata_needs_registered", url)

            xid = self.require_xid()
            headers = {"vow-context": f"1.{xid}.{names.call_path(self._path, self.calls)}"}
            if self.is_registered:
                headers["TX_XID"] = xid
            self.calls += 1
            response, content = self._send(method, url, body, headers)

            is_success = 200 <= response.status < 300
            if is_seata and is_success:
                return

            listed = names.parse_branches(response.headers.get("vow-branches", ""))
            is_expected = (not is_seata and 400 <= response.status < 500 and response.status in expected
                           and listed is not None and not any(nonce for _, nonce in listed))
            if not is_success and not is_expected:
                raise _service_error(url, response, content)
            if listed is None:
                raise fail("bad_response", url)
            self.remote += listed

    def require_xid(self):
        if self.xid is None:
            timeout_s = max(1, math.ceil(self.deadline - time.monotonic()))
            self.xid = begin(self._coordinator, "/v1/transactions", {"timeout_s": timeout_s})
        return self.xid

    def preparations(self):
        own = [(self.work.branch, self.work.nonce)] if self.work else []
        return list(dict.fromkeys(own + self.remote))

    def prepare(self):
        """Prepares the branch, if there is one, and releases its connection."""
        if not self.work:
            return

        self.require_time("prepare")
        self.work.xid = self.require_xid()
        self._coordinator.require_contact(NAME, self.xid)
        with contextlib.closing(self.work):
            self.work.prepare()
        self._may_roll_back_prepared = True

    def take_vote(self):
        """Returns the branch's vote. From now on, only the verdict `rolled_back` permits a rollback."""
        self._may_roll_back_prepared, self.may_have_voted = False, True
        return {"branch": self.work.branch, "nonce": self.work.nonce, "resource": self.work.resource,
                "vote_kind": "prepared", "is_stateless": True, "table_id": self.work.table_id}

    def vote(self):
        """Sends the vote by itself. Returns the response, or None if there is none."""
        response = self.request("votes", self.take_vote(), self.deadline + CALL_TIMEOUT)
        if response and response["verdict"] == "rolled_back":
            self.on_rolled_back()
        return response

    def on_rolled_back(self):
        self._may_roll_back_prepared |= self.may_have_voted
        self.may_have_voted = False

    def abandon(self):
        """Rolls back the branch if that is permitted, and otherwise leaves it to the agent."""
        if self.work:
            self.work.close()
        if self._may_roll_back_prepared:
            self._may_roll_back_prepared = False
            self.work.roll_back_prepared()

    def request(self, action, body, until, repeat_on=()):
        return self._coordinator.request(f"/v1/transactions/{self.xid}/{action}", body, until, repeat_on)

    def require_time(self, action):
        if time.monotonic() >= self.deadline:
            raise fail("deadline_passed", self._participant.resource, action)

    @contextlib.contextmanager
    def _recording_errors(self):
        try:
            yield
        except VowError as error:
            self.error = self.error or error
            raise

    @contextlib.contextmanager
    def _statement(self, is_message=False):
        """Yields the branch. A transient error prevents the commit, and any other belongs to the application."""
        with self._recording_errors():
            work = self.work or self._begin()
            try:
                yield work
            except DRIVER_ERRORS as error:
                if work.is_lock_timeout(error) and self._path != names.ROOT_PATH:
                    raise fail("call_waited_for_lock", NAME, error) from error
                if work.is_transient(error):
                    raise fail("transient", NAME, error) from error
                if is_message:
                    raise fail("message_table_failed", "a table of messages", work.resource, error) from error
                raise

    def _begin(self):
        self.require_time("begin")
        work = new_work(self._participant, self._path, self.deadline)
        work.xid = self.require_xid() if work.needs_xid_to_begin else self.xid

        try:
            work.begin()
        except VowError:
            work.close()
            raise
        self.work = work
        return work

    def _send(self, method, url, body, headers):
        target = urlsplit(url)
        # The service may wait for its vote until one call timeout after the deadline.
        timeout = max(0, self.deadline - time.monotonic()) + CALL_TIMEOUT
        connection = http.client.HTTPConnection(target.netloc, timeout=timeout)
        try:
            connection.request(method, target.path, body, headers | {"Content-Type": "application/json"})
            response = connection.getresponse()
            return response, response.read()
        except (OSError, http.client.HTTPException) as error:
            raise fail("service_unreachable", url, 1, repr(error)) from error
        finally:
            connection.close()


def begin(coordinator, path, body):
    """Returns the xid of a new transaction."""
    response = coordinator.first_request(NAME, path, body)
    if "xid" not in response:
        raise from_response(response)
    return response["xid"]


def _service_error(url, response, content):
    problem = json.loads(content) if response.headers.get_content_type() == "application/problem+json" else {}
    return fail("service_failed", url, response.status, f" ({problem.get('detail', 'no details')})",
                problem.get("remedy") or "check the request and the service's log",
                retryable=problem.get("retryable", response.status in RETRYABLE_STATUSES))
