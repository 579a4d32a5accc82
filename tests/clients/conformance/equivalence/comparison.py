"""Runs programs under Vow and locally, and compares the results."""
import collections
import contextlib
import itertools
import json
import math
import re
import threading
from concurrent.futures import ThreadPoolExecutor

from conformance.calls import fake_service
from conformance.equivalence.local import LocalRun, Result
from conformance.equivalence.programs import STATUSES, Generator, Request, Savepoint, Statement, shrink, walk
from conformance.equivalence.rejections import CALL_FAILED, Prediction
from conformance.equivalence.tables import READ_RESULT, Connection, Rows, create_table
from conformance.program import Database

TABLE = "amounts"
MIN_SERVICES = 3
WORKERS = 3  # each nested callback takes a connection from its service's pool
TIMEOUT_MS = 60_000


class Difference(AssertionError):
    """A result that no local transaction gives, or a rejection that the rules do not permit."""


def chain(works):
    """Returns the work that runs these in order."""
    first, *others = works
    return first | ({"then": chain(others)} if others else {})


def cause_of(response):
    """Returns the code of the error in the service that has failed first."""
    codes = re.findall(r"VOW-\d+", f"{response['code']} {response['message']}")
    return next((code for code in codes if code != CALL_FAILED), codes[0] if codes else "an error of the application")


class Services:
    """One conformance program and database for each SDK, and a further database for the local runs."""

    def __init__(self, bank, server, sdks, has_both_orders=True):
        self._has_both_orders = has_both_orders

        # With fewer services, most calls would be callbacks.
        named = {f"{sdk.name.lower()}{copy or ''}": sdk for sdk in sdks for copy in range(math.ceil(MIN_SERVICES / len(sdks)))}
        self._programs = {name: bank.add(sdk, Database(server)) for name, sdk in named.items()}
        self._sees_statements = {name: program.sdk.is_ambient for name, program in self._programs.items()}
        self._sandbox = bank.sandbox
        self._local = Database(server)

        for name, program in self._programs.items():
            create_table(program.database, TABLE)
            create_table(self._local, f"{TABLE}_{name}")
            program.network.filter = self._record_reads

        self._runs = itertools.count(1)
        self._running = {}  # by the number of the run: its Result, and the function that probes its locks
        self._thread = threading.local()
        self._probe_url = bank.sandbox.enter_context(fake_service(self._probe, keep_alive=True))

    def compare_many(self, mode, seeds):
        """Returns the number of programs with each verdict. Raises Difference with a shrunk program."""
        def compare(seed):
            program = Generator(mode, seed, self._sees_statements).program()
            try:
                return self.compare(program)
            except Difference as difference:
                pool.shutdown(wait=False, cancel_futures=True)
                smallest = shrink(program, self._find_difference)
                raise Difference(f"seed {seed}, {smallest}\n{self._find_difference(smallest) or difference}") from None

        with ThreadPoolExecutor(WORKERS) as pool:
            return collections.Counter(pool.map(compare, seeds))

    def compare(self, program):
        """Returns `committed` or `rolled back` if both runs agree, or else the permitted error that Vow has reported."""
        run = next(self._runs)
        local_tables = {name: Rows(f"{TABLE}_{name}", run) for name in program.services}
        for name, rows in local_tables.items():
            rows.fill(self._connection(self._local))
            Rows(TABLE, run).fill(self._connection(self._programs[name].database))
        untouched = {name: rows.contents(self._connection(self._local)) for name, rows in local_tables.items()}

        local_run = LocalRun(self._connection(self._local), self._connection(self._local, "observer"), local_tables)
        expected = local_run.run(program)
        response, actual = self._run_under_vow(program, run)

        def require_equal(subject, under_vow, locally):
            if under_vow != locally:
                raise Difference(f"{subject}: {under_vow} under Vow, but {locally} locally; the initiator got {response}")

        def lasting(locks):
            return {row: kind for row, kind in locks.items() if row not in local_run.reverted_rows}

        if actual.is_committed:
            require_equal("committed", True, expected.is_committed)
            require_equal("the values read", actual.reads, expected.reads)
            require_equal("the locks", lasting(actual.locks), lasting(expected.locks))
            require_equal("the tables", actual.tables, expected.tables)
            return "committed"

        require_equal("the outcome", response["outcome"], "rolled_back")
        require_equal("the tables after the rollback", actual.tables, untouched)

        permitted, cause = Prediction(program.mode, self._sees_statements).of(program), cause_of(response)
        if not expected.is_committed:
            # After a rejection or a swallowed failure, the transaction is lost, and its further reads do not matter.
            may_swallow = any(isinstance(step, Request) and step.reaction != "propagate" for step in walk(program.root))
            if permitted <= {CALL_FAILED} and not may_swallow:
                require_equal("the values read", actual.reads, expected.reads)
            return "rolled back"

        if cause not in permitted or response.get("retryable") or not response["remedy"]:
            raise Difference(f"the rules permit only {sorted(permitted)}, with a remedy (see participant-calls.md on a "
                             f"shared call after a failure), but the initiator got {response}")
        return cause

    def _find_difference(self, program):
        try:
            self.compare(program)
        except Difference as difference:
            return difference
        return None

    def _connection(self, database, role="main"):
        """Returns a connection of the calling thread."""
        connections = self._thread.__dict__.setdefault("connections", {})
        if (database.name, role) not in connections:
            connections[database.name, role] = self._sandbox.enter_context(contextlib.closing(Connection(database)))
        return connections[database.name, role]

    def _run_under_vow(self, program, run):
        result, rows = Result(), Rows(TABLE, run)
        connections = {name: self._connection(self._programs[name].database) for name in program.services}

        def probe_locks():
            for name, connection in connections.items():
                result.locks |= {(name, row): kind for row, kind in rows.locks(connection).items()}

        self._running[run] = result, probe_locks
        probe = {"call": {"url": self._probe_url, "work": {"run": run}}}
        work = chain([*self._work_of(program.root.steps, rows, program.mode), probe, {"fail": program.root.ending != "success"}])

        # The default mode is not named, so the programs of the previous release can serve as the control.
        options = {"calls": program.mode} if program.mode != "single" else {}
        response = self._programs[program.root.service].post("/run", work=work, timeout_ms=TIMEOUT_MS, attempts=1, **options)
        del self._running[run]

        result.is_committed = response["outcome"] == "committed"
        result.tables = {name: rows.contents(connection) for name, connection in connections.items()}
        return response, result

    def _work_of(self, steps, rows, mode):
        for step in steps:
            match step:
                case Statement():
                    yield {"xa": rows.sql(step)}
                case Savepoint(inner, is_reverted):
                    name = f"step_{id(step)}"
                    yield {"xa": [f"SAVEPOINT {name}"]}
                    yield from self._work_of(inner, rows, mode)
                    yield {"xa": [f"{'ROLLBACK TO' if is_reverted else 'RELEASE'} SAVEPOINT {name}"]}
                case Request():
                    yield {"call": self._call_of(step, rows, mode)}

    def _call_of(self, request, rows, mode):
        work = chain([*self._work_of(request.steps, rows, mode), {"fail": request.ending == "exception"}])
        work |= {"not_found": {"status": 404}, "handled": {"body": {"code": 500}}}.get(request.ending, {})

        # The route that declines sharing prepares before it responds. The choice is part of the program, so it is repeatable.
        prepares_first = self._has_both_orders and mode != "shared" and len(request.steps) % 2 == 0
        url = f"http://127.0.0.1:{self._programs[request.service].port}/serve{'/unshared' if prepares_first else ''}"

        reactions = {"propagate": {}, "ignore": {"ignore": True}, "expect": {"expect": [STATUSES[request.ending]]}}
        return {"url": url, "work": work} | reactions[request.reaction]

    def _record_reads(self, channel, _, data, is_request):
        """Takes the values from the database's responses, so that the programs need not report them."""
        if channel == "database" and not is_request:
            for run, statement, value in READ_RESULT.findall(data):
                result, _ = self._running[int(run)]
                result.reads.setdefault(int(statement), []).append(int(value))
        return data

    def _probe(self, _, body):
        _, probe_locks = self._running[json.loads(body)["run"]]
        probe_locks()
        return 200, {"vow-branches": "1", "vow-resources": "1"}, b""
