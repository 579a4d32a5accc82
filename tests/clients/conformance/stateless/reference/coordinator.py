"""Requests to the coordinator: the choice of a route, repetitions, and the rule for outages."""
import collections
import http.client
import json
import select
import ssl
import threading
import time

from .errors import fail

CALL_TIMEOUT = 2
COORDINATOR_TIMEOUT = 5
PAUSE = 0.05

REJECTIONS = ("overloaded", "invalid", "denied", "wrong_cluster")
VERDICTS = ("committed", "rolled_back", "nothing_to_commit", "forgotten", "accepted", "open", *REJECTIONS)


def _interpret(status, body):
    """Returns a response, in which a rejection has the form of a verdict, or None for a failed attempt."""
    if status == 200:
        return body

    if body["code"] == "overloaded":
        rejection = {"verdict": "overloaded", "code": "VOW-3003", "retryable": True, "remedy": "retry later"}
    elif status in (401, 403):
        rejection = {"verdict": "denied", "code": "VOW-5046", "retryable": False, "remedy": "fix the client's grant"}
    elif 400 <= status < 500 and status not in (408, 421):
        rejection = {"verdict": "invalid", "code": "VOW-3004", "retryable": False, "remedy": "correct the request"}
    else:
        return None
    return rejection | {"message": body["message"], "status": status}


def _is_open(connection):
    """An idle connection becomes readable only when the node closes it."""
    if connection.sock is None:
        return False

    poller = select.poll()
    poller.register(connection.sock, select.POLLIN)
    return not poller.poll(0)


class Coordinator:
    def __init__(self, endpoints, ca_file=None, token=None):
        credentials = {"Authorization": f"Bearer {token}"} if token else {}
        self._routes = [(endpoint, credentials | member)
                        for member in ({"Vow-Member": "self"}, {}) for endpoint in endpoints]
        self._tls = ssl.create_default_context(cafile=ca_file) if ca_file else None
        self._lock = threading.Lock()
        self._position = 0  # of the route to try next
        self._down_since = self._last_failure = None
        self._probing = threading.Lock()
        self._idle = collections.defaultdict(list)  # connections, by endpoint

    def request(self, path, body, until, repeat_on=()):
        """Returns the response, or None if there is none by the monotonic time `until`."""
        failures = 0
        while True:
            response = self._attempt(path, body)
            verdict = response and response.get("verdict")
            if verdict in VERDICTS and verdict not in repeat_on:
                return response
            if time.monotonic() >= until:
                return None

            failures += response is None
            if response is not None or failures % len(self._routes) == 0:
                time.sleep(PAUSE)

    def first_request(self, name, path, body=None):
        """Returns the response to a request that begins new work, or raises `no_coordinator`."""
        failures = 0
        while not self._is_in_outage():
            if (response := self._attempt(path, body)) is not None:
                return response

            failures += 1
            if failures % len(self._routes) == 0:
                time.sleep(PAUSE)

        # A caller that has already waited does not try another round.
        response = self._probe(path, body) if failures == 0 else None
        if response is None:
            raise fail("no_coordinator", name, "no node responds")
        return response

    def optional_request(self, name, path, body):
        """Like `first_request`, for work that can continue without a response, and so must not wait for an election."""
        response = self._try_each_route(path, body) if self._failing_for() is None else None
        if response is None:
            raise fail("no_coordinator", name, "no node responds")
        return response

    def require_contact(self, name, xid):
        """Raises `no_coordinator` if a branch that was prepared now could probably not vote."""
        if self._failing_for() is not None:
            self.first_request(name, f"/v1/transactions/{xid}/outcome")

    def _failing_for(self):
        """Returns the time since `down_since`, or None if that is clear."""
        now = time.monotonic()
        with self._lock:
            if self._down_since is None or now - self._last_failure > COORDINATOR_TIMEOUT:
                return None
            return now - self._down_since

    def _is_in_outage(self):
        return (self._failing_for() or 0) >= COORDINATOR_TIMEOUT

    def _probe(self, path, body):
        """Tries each route once, unless another caller is doing so."""
        if not self._probing.acquire(blocking=False):
            return None

        try:
            return self._try_each_route(path, body)
        finally:
            self._probing.release()

    def _try_each_route(self, path, body):
        until = time.monotonic() + CALL_TIMEOUT
        for _ in self._routes:
            response = self._attempt(path, body)
            if response is not None or time.monotonic() >= until:
                return response
        return None

    def _attempt(self, path, body):
        start, position = time.monotonic(), self._position
        response = self._send(*self._routes[position], path, body)

        with self._lock:
            if response is not None:
                self._position, self._down_since = position, None
                return response

            if self._down_since is None or start - self._last_failure > COORDINATOR_TIMEOUT:
                self._down_since = max(start, time.monotonic() - CALL_TIMEOUT)
            self._last_failure = time.monotonic()
            if self._position == position:  # Otherwise another caller has already moved on.
                self._position = (position + 1) % len(self._routes)
            return None

    def _connect(self, endpoint, timeout):
        """Returns an idle connection, or a new one."""
        with self._lock:
            while self._idle[endpoint]:
                connection = self._idle[endpoint].pop()
                if _is_open(connection):
                    connection.sock.settimeout(timeout)
                    return connection
                connection.close()

        if self._tls:
            return http.client.HTTPSConnection(endpoint, timeout=timeout, context=self._tls)
        return http.client.HTTPConnection(endpoint, timeout=timeout)

    def _send(self, endpoint, headers, path, body):
        timeout = CALL_TIMEOUT + (body or {}).get("wait_finished_ms", 0) / 1000
        connection = self._connect(endpoint, timeout)
        try:
            if body is None:
                connection.request("GET", path, headers=headers)
            else:
                connection.request("POST", path, json.dumps(body).encode(), headers | {"Content-Type": "application/json"})
            response = connection.getresponse()
            result = _interpret(response.status, json.loads(response.read()))
        except (OSError, http.client.HTTPException, ValueError, KeyError, TypeError):
            connection.close()
            return None

        with self._lock:
            self._idle[endpoint].append(connection)
        return result
