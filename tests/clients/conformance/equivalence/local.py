"""Runs a program as one local transaction, which defines its result."""
import contextlib
import itertools
from dataclasses import dataclass, field

from conformance.equivalence.programs import Request, Savepoint, Statement
from conformance.equivalence.tables import DUPLICATED_ROW, READ_RESULT


@dataclass
class Result:
    is_committed: bool = False
    reads: dict = field(default_factory=dict)  # the list of the values that each statement has read
    locks: dict = field(default_factory=dict)  # just before the commit, by service and row
    tables: dict = field(default_factory=dict)  # by service


class LocalRun:
    """One database has a table for each service. A call is a savepoint, to which its failure returns."""

    def __init__(self, connection, observer, tables):
        self._connection, self._observer, self._tables = connection, observer, tables
        self._savepoints = (f"local_{number}" for number in itertools.count())
        self._result = Result()

        # The rows of reverted statements, by service. MySQL keeps most of their locks, so a comparison omits them.
        self.reverted_rows = {(service, DUPLICATED_ROW) for service in tables}

    def run(self, program):
        result = self._result
        self._connection.execute("BEGIN")
        result.is_committed = self._serve(program.root)

        for service, rows in self._tables.items():
            result.locks |= {(service, row): kind for row, kind in rows.locks(self._observer).items()}

        self._connection.execute("COMMIT" if result.is_committed else "ROLLBACK")
        result.tables = {service: rows.contents(self._observer) for service, rows in self._tables.items()}
        return result

    def _serve(self, request):
        """Returns true if the handler has succeeded."""
        return self._run_steps(request.service, request.steps) and request.ending == "success"

    def _run_steps(self, service, steps):
        """Returns false after a failure that the handler has not caught."""
        return all(self._run_step(service, step) for step in steps)

    def _run_step(self, service, step):
        if isinstance(step, Statement):
            self._execute(service, step)
            return True

        savepoint = next(self._savepoints)
        self._connection.execute(f"SAVEPOINT {savepoint}")
        is_complete = self._run_steps(step.service if isinstance(step, Request) else service, step.steps)

        if isinstance(step, Savepoint):
            if is_complete and step.is_reverted:
                self._revert(savepoint, service, step)
            return is_complete

        if is_complete and step.ending == "success":
            return True

        # The caller expects only the status of the handler's own ending, and not that of an exception.
        self._revert(savepoint, service, step)
        return step.reaction == "ignore" or (step.reaction == "expect" and is_complete)

    def _revert(self, savepoint, service, step):
        self._connection.execute(f"ROLLBACK TO SAVEPOINT {savepoint}")
        self._mark_reverted(service, step)

    def _mark_reverted(self, service, step):
        if isinstance(step, Statement):
            self.reverted_rows.add((service, step.row))
        for child in getattr(step, "steps", ()):
            self._mark_reverted(getattr(step, "service", service), child)

    def _execute(self, service, statement):
        for sql in self._tables[service].sql(statement):
            ignored = [self._connection.error] if sql.startswith("-- ignore") else []
            with contextlib.suppress(*ignored):
                for (value,) in self._connection.execute(sql):
                    self._result.reads[statement.number] = [int(READ_RESULT.match(value.encode())[3])]
