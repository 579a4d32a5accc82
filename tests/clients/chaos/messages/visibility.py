"""Checks, while the load runs, that a transaction's other branches are visible when one of its messages arrives."""
import contextlib
import threading

from chaos.messages.publishing import origin_of
from chaos.system import describe
from processes import import_from_venv

INTERVAL_SECONDS = 0.01


class Visibility:
    """Follows growing lists of messages on a thread of its own. `transfers` maps IDs to transfers, and grows too."""

    def __init__(self, transfers, *message_lists):
        self.checks = 0
        self.violations = []
        self.failure = None  # the exception that has ended the thread
        self._transfers, self._message_lists = transfers, message_lists
        self._seen = set()  # the IDs of transfers
        self._connections = {}  # by service: the port of a primary, and a connection to it
        # The servers' command-line clients would take longer to start than phase two takes to finish.
        self._psycopg, self._pymysql = import_from_venv("psycopg"), import_from_venv("pymysql")

        self._is_closed = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def close(self):
        """Checks the remaining messages, and stops."""
        self._is_closed.set()
        self._thread.join()

    def _run(self):
        try:
            self._follow()
        except Exception as error:
            self.failure = error

    def _follow(self):
        positions = [0] * len(self._message_lists)
        is_last = False
        while not is_last:
            is_last = self._is_closed.wait(INTERVAL_SECONDS)
            for number, messages in enumerate(self._message_lists):
                recent = messages[positions[number]:]
                positions[number] += len(recent)
                for message in recent:
                    self._check(message)

    def _check(self, message):
        """Checks the first message of each transaction. The steps of a saga commit one by one."""
        transfer_id, publisher = origin_of(message)
        transfer = self._transfers[transfer_id]
        if transfer_id in self._seen or "saga" in transfer.modes or b"/cancel/" in message.payload:
            return
        self._seen.add(transfer_id)

        for service in transfer.programs:
            if service.name == publisher:
                continue
            try:
                is_visible = self._has_publication(service, transfer_id)
            except (self._psycopg.OperationalError, self._pymysql.OperationalError):
                self._disconnect(service)  # The database is down.
                continue

            self.checks += 1
            if not is_visible:
                self.violations.append(f"{message.payload.decode()} arrived before the commit of {describe(service)}")

    def _has_publication(self, service, transfer_id):
        schema = "public" if service.database.server.name == "postgres" else service.database.name
        with self._connection(service).cursor() as cursor:
            cursor.execute(f"SELECT 1 FROM {schema}.publication WHERE transfer = '{transfer_id}'")
            return cursor.fetchone() is not None

    def _connection(self, service):
        """Returns a connection to the current primary that bypasses the address, on which a query could hang."""
        server = service.database.server
        primary = getattr(server, "primary", server)  # A server without a standby has no such member.
        port, connection = self._connections.get(service, (None, None))
        if port == primary.port:
            return connection

        self._disconnect(service)
        if primary.name == "postgres":
            connection = self._psycopg.connect(primary.url(service.database.name), autocommit=True)
        else:
            # A switchover waits for the sessions of all databases but this one.
            connection = self._pymysql.connect(host="127.0.0.1", port=primary.port, user="root", autocommit=True,
                                               database=primary.admin_database, ssl_disabled=True)
        self._connections[service] = primary.port, connection
        return connection

    def _disconnect(self, service):
        if service in self._connections:
            _, connection = self._connections.pop(service)
            with contextlib.suppress(self._pymysql.Error):
                connection.close()
