"""The statements for PostgreSQL and MySQL. Each unit of work has a new connection, so there are no settings to restore."""
import contextlib
import math
import os
import secrets
import socket
import threading
import time
from urllib.parse import urlsplit

import psycopg
import pymysql

from . import names
from .errors import VowError, fail, from_mysql, from_response

CONNECT_TIMEOUT = 5
RESPONSE_TIMEOUT = int(os.environ.get("BANK_SOCKET_TIMEOUT_MS", 60_000)) / 1000
PROCESS = f"reference/{os.getpid()}"
DRIVER_ERRORS = (psycopg.Error, pymysql.Error)


class Work:
    """A branch, or the local transaction of a step. Its socket is closed at the monotonic time `deadline`."""

    def __init__(self, participant, path, deadline):
        self.resource, self._url, self._coordinator = participant.resource, participant.database_url, participant.coordinator
        self._deadline = deadline
        self._response_deadline = math.inf  # for the running statement
        self.branch = names.branch_name(path, self.resource)
        self.nonce = 1 + secrets.randbelow(names.MAX_NONCE)
        self.xid = None
        self.table_id = None
        self.has_message_without_xid = False
        self._role = {}  # the fields of the check
        self._check_error = None  # the reason why the work has begun without an accepted connection
        self._resources = contextlib.ExitStack()

    @property
    def name(self):
        return names.prepared_name(self.xid, self.branch, self.nonce) if self.xid else self.branch

    def execute(self, sql, parameters=None):
        cursor = self._connection.cursor()
        self._response_deadline = time.monotonic() + RESPONSE_TIMEOUT
        try:
            cursor.execute(sql, parameters)
        finally:
            self._response_deadline = math.inf
        return cursor

    def close(self):
        """Closes the connection, which rolls back the work unless it is prepared."""
        self._resources.close()

    def roll_back_prepared(self):
        with contextlib.suppress(*DRIVER_ERRORS), contextlib.closing(self):
            self._open(time.monotonic() + CONNECT_TIMEOUT)
            self.execute(self._rollback_statement())

    def _open(self, deadline):
        def shut_down_when_late():
            while (remaining := min(deadline, self._response_deadline) - time.monotonic()) > 0:
                if closed.wait(min(remaining, RESPONSE_TIMEOUT)):
                    return
            with contextlib.suppress(OSError):
                duplicate.shutdown(socket.SHUT_RDWR)

        self._connection, descriptor = self._connect()
        self._resources.callback(self._disconnect)
        duplicate = self._resources.enter_context(socket.socket(fileno=os.dup(descriptor)))

        closed = threading.Event()
        threading.Thread(target=shut_down_when_late).start()
        self._resources.callback(closed.set)

    def _disconnect(self):
        with contextlib.suppress(*DRIVER_ERRORS):
            self._connection.close()

    def _check_at_begin(self):
        """Work without an xid may commit locally, which needs neither the coordinator nor an agent."""
        try:
            self._check_database()
        except VowError as error:
            if self.xid or error.code in ("VOW-5170", "VOW-5023"):
                raise
            self._check_error = error

    def _check_database(self):
        """Sets the table ID, unless the database has none. Raises if the cluster does not accept the connection."""
        request = {"resource": self.resource, "process": PROCESS, "is_stateless": True}
        first = self._send_check(request)

        # Read only now, because an earlier position would look like that of a copy.
        table_id, position, is_writable = map(int, self._read_identity(first.get("cluster_id", 0)))

        if table_id and first:
            # The position of a demoted primary has stopped, so the cluster would report a copy.
            if not is_writable and position < first["expected"].get("position", 0):
                raise fail("transient", self.resource, "the server is read-only, and lacks the latest writes of the primary")

            found = {"table_id": table_id, "position": position}
            second = self._send_check(request | self._role | {"expected": first["expected"], "found": found})
            if "wrong_database" in second:
                raise fail("database_rejected", self.resource, second["wrong_database"])
            if "wrong_role" in second:
                raise fail("role_rejected", self.resource, second["wrong_role"])
        self.table_id = table_id

    def _send_check(self, request):
        """Returns an empty response for a cluster of release 0.2.0, which lacks the call."""
        send = self._coordinator.first_request if self.xid else self._coordinator.optional_request
        response = send(self.resource, "/v1/check-database", request)
        if response.get("status") == 404:
            return {}
        if "verdict" in response:
            raise from_response(response)
        return response

    def _read_identity(self, cluster):
        """Returns the table ID, the position, and whether the server is writable. The numbers are 0 without an agent."""
        rows = f"from vow_branch where xid = '{'0' * 40}'"
        table_id = f"select nonce {rows} and branch = 'id'"
        position = f"select deadline {rows} and kind = 'position' and action = '{self.resource}' and nonce = {cluster}"
        try:
            return self._select_briefly(f"coalesce(({table_id}), 0), coalesce(({position}), 0), {self.IS_WRITABLE}")
        except DRIVER_ERRORS as error:
            if not self._is_missing_table(error):
                raise
            return 0, 0, True

    def _marker_key(self):
        if not self.table_id:
            raise self._not_registered()

        scope = (f"select scope from vow_resource where name = '{self.resource}' "
                 f"and cluster_id = {names.cluster(self.xid)} limit 1")
        return f"({scope}), {names.deadline_ms(self.xid)}, '{self.xid}', '{self.branch}'"

    def _not_registered(self):
        return fail("resource_not_registered", self.name, self.resource, names.cluster(self.xid))


def _sqlstate(error):
    return error.sqlstate or "08006"  # The driver's own errors mean that the connection is lost.


def _last_row(cursor):
    """Returns the row of the last of several statements."""
    while cursor.nextset():
        pass
    return cursor.fetchone()


class PostgresWork(Work):
    needs_xid_to_begin = False
    NOW = "(extract(epoch from clock_timestamp()) * 1000)::bigint"
    IS_WRITABLE = "not pg_is_in_recovery() and not current_setting('default_transaction_read_only')::bool"
    ON_STEP_CONFLICT = "on conflict (xid, branch) do update set"

    _TRANSIENT = ("08", "57P", "40", "55P03", "25006")
    _RETRYABLE = (*_TRANSIENT, "53", "57", "58")
    _IN_DOUBT = ("08", "57", "40003")

    @classmethod
    def is_transient(cls, error):
        return _sqlstate(error).startswith(cls._TRANSIENT)

    @staticmethod
    def is_lock_timeout(error):
        return error.sqlstate == "55P03"

    def begin(self):
        try:
            self._open(self._deadline)
            self._read_role()
            self._check_at_begin()

            [setting] = self.execute("show synchronous_commit").fetchone()
            self._durable = "remote_apply" if setting == "remote_apply" else "on"
            self.execute(f"begin; set local lock_timeout = 2000; set local vow.nonce = '{self.nonce}'")
        except psycopg.Error as error:
            raise fail("postgres.begin_failed", self.branch, error, retryable=self._is_retryable(error)) from error

    def once(self, consumer, message_id):
        sql = (f"insert into vow_inbox as i values (%s, %s, {self.NOW}, 0) "
               "on conflict (consumer, id) do update set duplicates = i.duplicates + 1 returning duplicates")
        return self.execute(sql, (consumer, message_id)).fetchone()[0] == 0

    def prepare(self):
        if self._check_error:
            self._check_in_branch()

        statements = ["set constraints all immediate; set local session authorization default; set local role to default"]
        if self.has_message_without_xid:
            statements.append(f"update vow_outbox set xid = '{self.xid}' "
                              "where txid = pg_catalog.txid_current() and xid is null")
        statements.append(f"insert into vow_xa values ({self._marker_key()}, "
                          "pg_catalog.current_setting('vow.nonce')::bigint, 0)")

        try:
            self._end_durably(statements, f"prepare transaction '{self.name}'")
        except psycopg.Error as error:
            raise self._prepare_error(error) from error

    def commit(self):
        statements = ["set constraints all immediate", "select pg_catalog.current_setting('vow.nonce')::bigint"]
        try:
            self._end_durably(statements, "commit")
        except psycopg.Error as error:
            if _sqlstate(error).startswith(self._IN_DOUBT):
                raise fail("local_commit_unknown", self.resource, error) from error
            raise self._prepare_error(error) from error

    def _connect(self):
        connection = psycopg.connect(self._url, autocommit=True, prepare_threshold=None, connect_timeout=CONNECT_TIMEOUT)
        return connection, connection.fileno()

    def _read_role(self):
        cursor = self.execute("set local session authorization default; set local role to default; "
                              "select rolname, rolsuper from pg_catalog.pg_roles where rolname = current_user")
        role, is_superuser = _last_row(cursor)
        self._role = {"role": role, "is_superuser": is_superuser}

    def _select_briefly(self, columns):
        return _last_row(self.execute(f"set local lock_timeout = 2000; select {columns}"))

    def _check_in_branch(self):
        try:
            # The snapshot of a stricter level has an old position.
            if self.execute("show transaction_isolation").fetchone() != ("read committed",):
                raise self._check_error
            self._check_database()
        except psycopg.Error as error:
            raise self._prepare_error(error) from error

    def _end_durably(self, statements, ending):
        sources = []
        self._connection.add_notice_handler(lambda notice: sources.append(notice.source_function))
        settings = f"set local synchronous_commit = {self._durable}; set local client_min_messages = warning"
        self.execute("; ".join([*statements, settings, ending]))

        if "SyncRepWaitForLSN" in sources:
            raise psycopg.errors.QueryCanceled("the wait for a synchronous standby was cancelled")

    @staticmethod
    def _is_missing_table(error):
        return error.sqlstate == "42P01"

    def _is_retryable(self, error):
        return _sqlstate(error).startswith(self._RETRYABLE)

    def _prepare_error(self, error):
        state, message = _sqlstate(error), str(error)
        if (state == "23502" and "scope" in message) or (state == "42P01" and "vow_" in message):
            return self._not_registered()
        if state == "23505" and "vow_xa" in message:
            return fail("duplicate_branch", self.branch)
        if state == "22P02" or (state == "42704" and "vow.nonce" in message):
            return fail("postgres.ended_by_application", self.branch)
        if state.startswith(self._IN_DOUBT):
            return fail("postgres.prepare_in_doubt", self.name, message)
        if state == "55000" and "session-level" not in message:
            return fail("postgres.prepare_disabled", self.name)
        if state == "53200":
            return fail("postgres.too_many_prepared", self.name, message)
        if state in ("55000", "0A000"):
            return fail("postgres.cannot_be_prepared", self.name, message, "remove the statement that the server names")
        return fail("postgres.prepare_failed", self.name, message, retryable=self._is_retryable(error))

    def _rollback_statement(self):
        return f"rollback prepared '{self.name}'"


def _number(error):
    return error.args[0] if error.args and error.args[0] else 2013  # The driver's own errors mean a lost connection.


class MysqlWork(Work):
    needs_xid_to_begin = True
    NOW = "(TIMESTAMPDIFF(MICROSECOND,'1970-01-01',UTC_TIMESTAMP(3)) DIV 1000)"
    IS_WRITABLE = "not @@global.read_only"
    ON_STEP_CONFLICT = "on duplicate key update"

    @staticmethod
    def is_transient(error):
        return from_mysql(_number(error), error).retryable

    @staticmethod
    def is_lock_timeout(error):
        return _number(error) == 1205

    def begin(self):
        """Begins a branch if there is an xid, and otherwise a local transaction."""
        try:
            self._open(self._deadline)
            self._check_at_begin()
            if self.xid and not self._detaches_on_prepare():
                raise fail("xa_unsupported", self.resource, "a session without xa_detach_on_prepare")

            self.execute("SET SESSION autocommit = 0, innodb_lock_wait_timeout = 2, lock_wait_timeout = 2, @vow_session = 1")
            self.execute("SET TRANSACTION ISOLATION LEVEL READ COMMITTED")
            if self.xid:
                self.execute(f"XA START {self._xa}")
        except pymysql.Error as error:
            raise from_mysql(_number(error), error) from error

    def once(self, consumer, message_id):
        sql = f"INSERT INTO vow_inbox VALUES (%s, %s, {self.NOW}, 0) ON DUPLICATE KEY UPDATE duplicates = duplicates + 1"
        return self.execute(sql, (consumer, message_id)).rowcount == 1

    def prepare(self):
        try:
            self.execute(f"INSERT INTO vow_xa VALUES ({self._marker_key()}, {self.nonce} * @vow_session, 0)")
            self.execute(f"XA END {self._xa}")
            self.execute(f"XA PREPARE {self._xa}")
        except pymysql.Error as error:
            raise self._prepare_error(error) from error

    def commit(self):
        try:
            if self.xid:
                self.execute(f"XA END {self._xa}")
            self.execute(f"XA COMMIT {self._xa} ONE PHASE" if self.xid else "COMMIT AND NO CHAIN NO RELEASE")
        except pymysql.Error as error:
            if self._is_lost(error):
                raise fail("local_commit_unknown", self.resource, error) from error
            raise self._prepare_error(error) from error

    @property
    def _xa(self):
        return f"'{self.name}','',7761783"

    def _connect(self):
        url = urlsplit(self._url)
        # The driver applies connect_timeout only to TCP, so a frozen server needs the second timeout.
        connection = pymysql.connect(host=url.hostname, port=url.port, user=url.username, password=url.password or "",
                                     database=url.path[1:], autocommit=True, connect_timeout=CONNECT_TIMEOUT,
                                     read_timeout=max(CONNECT_TIMEOUT, self._deadline - time.monotonic()))
        return connection, connection._sock.fileno()

    def _select_briefly(self, columns):
        return self.execute(f"select /*+ SET_VAR(lock_wait_timeout = 2) */ {columns} limit 1").fetchone()

    def _detaches_on_prepare(self):
        return self.execute("SHOW SESSION VARIABLES LIKE 'xa_detach_on_prepare'").fetchone() == ("xa_detach_on_prepare", "ON")

    @staticmethod
    def _is_missing_table(error):
        return _number(error) == 1146

    @staticmethod
    def _is_lost(error):
        return from_mysql(_number(error), error).code == "VOW-5230"

    def _prepare_error(self, error):
        number, message = _number(error), str(error)
        if number == 1146 or (number == 1048 and "scope" in message):
            return self._not_registered()
        if number == 1062:
            return fail("duplicate_branch", self.branch)
        if number == 1399 and "ROLLBACK ONLY" in message:
            return from_mysql(1402, message)
        if number in (1048, 1397, 1399):
            return fail("mysql.session_left_branch", "XA PREPARE", self.name, number, message)
        if self._is_lost(error):
            return fail("mysql.prepare_in_doubt", self.name, message)
        return from_mysql(number, message)

    def _rollback_statement(self):
        return f"XA ROLLBACK {self._xa}"


def new_work(participant, path, deadline):
    kind = PostgresWork if participant.database_url.startswith("postgresql:") else MysqlWork
    return kind(participant, path, deadline)
