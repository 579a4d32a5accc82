"""The rows of the programs, and the statements on them. Each run has a number, and rows of its own."""
import re
from dataclasses import dataclass

from conformance.equivalence.programs import MAX_REQUESTS, ROWS_PER_REQUEST
from processes import import_from_venv

READ_RESULT = re.compile(rb"read:(\d+):(\d+)=(-?\d+);")
DUPLICATED_ROW = 0  # exists, and no program changes it
# Each request also has a row that does not exist yet.
EXISTING_ROWS = [row for row in range(MAX_REQUESTS * ROWS_PER_REQUEST) if row == DUPLICATED_ROW or row % ROWS_PER_REQUEST]


class Connection:
    """A connection of the superuser, in autocommit mode and at READ COMMITTED."""

    def __init__(self, database):
        server = database.server
        if server.name == "postgres":
            psycopg = import_from_venv("psycopg")
            self.error = psycopg.IntegrityError
            self._driver = psycopg.connect(server.url(database.name), autocommit=True, prepare_threshold=None)
        else:
            pymysql = import_from_venv("pymysql")
            self.error = pymysql.IntegrityError
            self._driver = pymysql.connect(host="127.0.0.1", port=server.port, user=server.superuser, database=database.name,
                                           autocommit=True, ssl_disabled=True)
            self.execute("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")

    def execute(self, sql):
        cursor = self._driver.cursor()
        cursor.execute(sql)
        return [tuple(row) for row in cursor.fetchall()] if cursor.description else []

    def close(self):
        self._driver.close()


def create_table(database, name):
    database.query(f"CREATE TABLE {name} (run int, id int, amount int NOT NULL, PRIMARY KEY (run, id))")


@dataclass(frozen=True)
class Rows:
    """The rows of one run in one table."""

    table: str
    run: int

    def fill(self, connection):
        connection.execute(f"INSERT INTO {self.table} VALUES " + ", ".join(f"({self.run}, {row}, {row})" for row in EXISTING_ROWS))

    def contents(self, connection):
        return dict(connection.execute(f"SELECT id, amount FROM {self.table} WHERE run = {self.run}"))

    def locks(self, connection):
        """Returns the kind of lock on each locked row that the connection can see."""
        def unlocked(clause):
            query = f"SELECT id FROM {self.table} WHERE run = {self.run} {clause} SKIP LOCKED"
            return {row for (row,) in connection.execute(query)}

        locked, readable = self.contents(connection).keys() - unlocked("FOR UPDATE"), unlocked("FOR SHARE")
        return {row: "shared" if row in readable else "exclusive" for row in locked}

    def sql(self, statement):
        """Returns the statements of a step. An update depends on the earlier ones, so the result shows their order."""
        row = f"run = {self.run} AND id = {statement.row}"
        label = f"'read:', {self.run}, ':', {statement.number}, '='"

        match statement.kind:
            case "read":
                return [f"SELECT concat({label}, coalesce(max(amount), -1), ';') FROM {self.table} WHERE {row}"]
            case "lock_for_update" | "lock_for_share":
                clause = statement.kind.removeprefix("lock_").replace("_", " ").upper()
                return [f"SELECT concat({label}, amount, ';') FROM {self.table} WHERE {row} {clause}"]
            case "update":
                return [f"UPDATE {self.table} SET amount = mod(amount * 31 + {statement.number}, 1000003) WHERE {row}"]
            case "insert":
                return [f"INSERT INTO {self.table} SELECT {self.run}, {statement.row}, {statement.number} FROM (SELECT 1) AS one "
                        f"WHERE NOT EXISTS (SELECT 1 FROM {self.table} WHERE {row})"]
            case "delete":
                return [f"DELETE FROM {self.table} WHERE {row}"]
            case "caught_error":
                duplicate = f"-- ignore\nINSERT INTO {self.table} VALUES ({self.run}, {DUPLICATED_ROW}, 0)"
                return ["SAVEPOINT caught", duplicate, "ROLLBACK TO SAVEPOINT caught"]
