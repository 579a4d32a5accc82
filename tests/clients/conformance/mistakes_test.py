"""Ordinary habits of applications that must not give a wrong result in a transaction."""
import collections
import contextlib
import re
from concurrent.futures import ThreadPoolExecutor

from conformance.calls import Journal, fake_service
from conformance.fixture import (ConformanceTest, background, for_each_adapter, for_each_ambient_sdk, for_each_sdk,
                                 on_databases, on_postgres)
from conformance.program import ACCOUNTS
from conformance.proxy import Message
from conformance.sdks import GO
from conformance.transfers import statements
from processes import wait_until

MYSQL_FAMILY = ("mysql", "mariadb")
OTHER_ACCOUNT = ACCOUNTS - 1

# The places in which a transfer's statements run: the transfer's mode, and the position of the program.
PLACES = {"branch": ("xa", 0), "called branch": ("xa", 1), "shared branch": ("xa", 1),
          "try": ("tcc", 0), "called try": ("tcc", 1), "confirm": ("tcc", 1), "step": ("saga", 0)}

# A statement whose error the program swallows. The pattern does not match its copy in a payload, which still has `{trace}`.
# The literals must not pass for the application's own lock timeout.
IGNORED_UPDATE = ("-- ignore {transfer} trace-{trace}.\n"
                  f"UPDATE account SET reserved = 0 WHERE id = {OTHER_ACCOUNT} AND 'NOWAIT' <> 'WAIT 1'")
IGNORED = rb"-- ignore (transfer\d+) trace-\w*\."


class Case:
    """A transfer within one database, whose statements run in one place, with `extra` between the first and the last."""

    def __init__(self, bank, place, extra, account=0, attempts=12):
        mode, position = PLACES[place]
        self.place, self.account = place, account
        self.program = bank.programs[position]
        self.transfer = bank.transfer(mode, [self.program], account)
        self._initiator, self._attempts = bank.programs[0], attempts

        if place == "step":
            self._work = self.transfer.definition()
            sql = self._work["steps"][0]["input"]["execute"]
        else:
            self._work = self.transfer.work()
            sql = self._work["tcc"]["confirm"] if place == "confirm" else statements(self._work)
        sql[1:1] = [statement.replace("{transfer}", self.transfer.id) for statement in extra]

        if self.program is not self._initiator:
            self._work = {"call": self.program.call(self._work)}
        if place == "shared branch":
            self._work["call"]["url"] += "/shared"

    def run(self):
        """Returns the outcome."""
        if self.place == "step":
            self.transfer.wait(self.program, self.transfer.start(self.program, self._work))
        else:
            self.transfer.run(self._work, attempts=self._attempts, initiator=self._initiator)
        return self.transfer.outcome


def places_of(program):
    places = [place for place, (mode, _) in PLACES.items() if mode in (*program.modes, "saga")]
    return [place for place in places if place != "shared branch" or not program.sdk.is_stateless]  # It lacks that route.


@contextlib.contextmanager
def locked(database):
    """Locks the other account with a prepared transaction, which needs no connection."""
    name = f"'{database.name}'"
    update = f"UPDATE account SET reserved = 1 WHERE id = {OTHER_ACCOUNT}"
    if database.server.name == "postgres":
        prepare, roll_back = f"BEGIN; {update}; PREPARE TRANSACTION {name}", f"ROLLBACK PREPARED {name}"
    else:
        prepare, roll_back = f"XA START {name}; {update}; XA END {name}; XA PREPARE {name}", f"XA ROLLBACK {name}"

    database.query(prepare)
    try:
        yield
    finally:
        database.query(roll_back)


@contextlib.contextmanager
def counting_ignored(programs):
    """Yields the number of times that the programs have sent the ignored statement of each transfer."""
    counts = collections.Counter()

    def count(channel, _connection, data, is_request):
        if channel == "database" and is_request:
            counts.update(name.decode() for name in re.findall(IGNORED, data))
        return data

    for program in programs:
        program.network.filter = count
    try:
        yield counts
    finally:
        for program in programs:
            program.network.filter = None


def lose_deadlock(case):
    """Runs the case, whose ignored statement closes a cycle with a larger transaction. InnoDB keeps the larger one."""
    database = case.program.database
    update = "UPDATE account SET reserved = reserved + 1 WHERE id = {}".format
    rows = ", ".join(["('rival', '', '')"] * 100)
    rival = f"BEGIN; INSERT INTO entry VALUES {rows}; {update(OTHER_ACCOUNT)}; {update(case.account)}; ROLLBACK"
    rivals = []

    def start_rival():
        rivals.append(background.submit(database.query, rival))
        dirty_read = ("SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED;"
                      f"SELECT id FROM account WHERE id = {OTHER_ACCOUNT} AND reserved = 1")
        return wait_until("the rival has locked the other account", lambda: database.query(dirty_read))

    trap = case.program.trap("before", Message("database", IGNORED), start_rival)
    outcome = case.run()
    trap.wait()
    rivals[0].result()
    return outcome


class Mistakes(ConformanceTest):
    @on_databases(*MYSQL_FAMILY)
    def test_swallowed_lock_timeout_is_retried(self, bank, initiator, service):
        accounts, places = iter(range(OTHER_ACCOUNT)), places_of(initiator)
        retried = [Case(bank, place, [IGNORED_UPDATE], next(accounts)) for place in places]
        final = [Case(bank, place, [IGNORED_UPDATE], next(accounts), attempts=1)
                 for place in places if place in ("branch", "try")]

        # All cases wait in parallel. The locks stay until each has finished, or has sent its statement again.
        with counting_ignored(bank.programs) as counts, ThreadPoolExecutor(ACCOUNTS) as pool:
            with locked(initiator.database), locked(service.database):
                runs = {case: pool.submit(case.run) for case in retried + final}
                wait_until("each case has timed out",
                           lambda: all(run.done() or counts[case.transfer.id] > 1 for case, run in runs.items()))

        results = {case.place: (runs[case].result(), counts[case.transfer.id] > 1) for case in retried}
        self.assertEqual(results, dict.fromkeys(results, ("committed", True)))
        for case in final:
            self.assert_outcome(case.transfer.response, "rolled_back")
            self.assertEqual(case.transfer.response["code"], "VOW-5023", case.transfer.response)

    @on_databases(*MYSQL_FAMILY)
    def test_swallowed_deadlock_is_retried(self, bank, initiator, _):
        results = {}
        with counting_ignored(bank.programs) as counts:
            for account, place in enumerate(places_of(initiator)):
                case = Case(bank, place, [IGNORED_UPDATE], account)
                results[place] = (lose_deadlock(case), counts[case.transfer.id] > 1)
        self.assertEqual(results, dict.fromkeys(results, ("committed", True)))

    def assert_commits_beside_a_locked_row(self, bank, extra):
        """Checks that the first attempt commits in each place, although `extra` fails to lock the other account."""
        initiator, service = bank.programs
        with locked(initiator.database), locked(service.database):
            for place in places_of(initiator):
                case = Case(bank, place, extra, attempts=1)
                self.assertEqual(case.run(), "committed", (place, case.transfer.response))

    @on_databases(*MYSQL_FAMILY)
    def test_swallowed_failure_of_nowait_commits(self, bank, *_):
        self.assert_commits_beside_a_locked_row(
            bank, [f"-- ignore\nSELECT id INTO @id FROM account WHERE id = {OTHER_ACCOUNT} FOR UPDATE NOWAIT"])

    @on_postgres
    def test_lock_timeout_that_returns_to_a_savepoint_commits(self, bank, *_):
        self.assert_commits_beside_a_locked_row(
            bank, ["SAVEPOINT optional", "SET LOCAL lock_timeout = 1", IGNORED_UPDATE, "ROLLBACK TO SAVEPOINT optional"])

    def test_branch_on_mysql_is_read_committed(self):
        def scenario(bank, initiator, _):
            journal = Journal(bank)

            def commit_a_row(*_):
                initiator.database.query("INSERT INTO account VALUES (-1, 0, 0)")
                return 200, {"vow-branches": "1"}, b""

            count = "SELECT count(*) INTO @rows FROM account WHERE id = -1"
            record = journal.write("rows").replace("'rows'", "concat('rows=', @rows)")
            with fake_service(commit_a_row) as url:
                work = {"xa": [count], "call": {"url": url, "work": {}}, "then": {"xa": [count, record]}}
                self.assert_outcome(initiator.post("/run", work=work, timeout_ms=30_000, attempts=1), "committed")
            self.assertEqual(journal.final(initiator), ["rows=1"])

        self.on_banks(scenario, [name for name in MYSQL_FAMILY if name in self.sdk.xa_databases])

    @on_postgres
    def test_commit_in_a_script_is_rejected_or_reported(self, bank, initiator, _):
        journal = Journal(bank)
        work = {"xa": [f"BEGIN; {journal.write('script')}; COMMIT;"], "fail": True}
        response = initiator.post("/run", work=work, timeout_ms=30_000, attempts=1)

        # The application's own error would claim that nothing has happened.
        self.assertIn((response["code"], journal.final(initiator)), [("VOW-5004", []), ("VOW-5217", ["script"])], response)

    @on_postgres
    def test_signal_in_a_transaction_is_rejected(self, bank, initiator, service):
        journal = Journal(bank)
        saga = initiator.post("/start", saga=initiator.name, input=[{"name": "go", "wait": True}], key="signalled")["id"]
        signal = {"id": saga, "signal": "go", "body": None}

        work = {"xa": [journal.write("signalled")], "signal": signal}
        for place in (work, {"call": service.call(work)}):
            response = initiator.post("/run", work=place, timeout_ms=30_000, attempts=1)
            self.assert_outcome(response, "rolled_back")
            self.assertIn("cannot signal a saga inside a transaction", response["message"])

        self.assertEqual(initiator.post("/signal", **signal), {"result": "accepted"})
        self.assertEqual(initiator.post("/wait", id=saga, timeout_ms=30_000)["state"], "completed")
        self.assertEqual(journal.final(initiator) + journal.final(service), [])

    @on_postgres
    def test_lock_that_ends_before_the_commit_needs_a_fence(self, bank, initiator, service):
        journal = Journal(bank)

        def run(program, fence):
            work = {"locked": {"name": "coupon", "fence": fence, "work": {"xa": [journal.write(f"fence={fence}")]}}}
            work = work if program is initiator else {"call": program.call(work)}
            return initiator.post("/run", work=work, timeout_ms=30_000, attempts=1)

        for program in (initiator, service):
            rejected = run(program, fence=False)
            self.assert_outcome(rejected, "rolled_back")
            self.assertIn("was released before its transaction committed", rejected["message"])
            self.assert_outcome(run(program, fence=True), "committed")
        self.assertEqual(journal.final(initiator) + journal.final(service), ["fence=True"] * 2)


class PoolHooks(ConformanceTest):
    """The hook of the application's pool selects the tenant of each connection."""

    @on_postgres
    def test_second_tenant_is_rejected(self, bank, initiator, _):
        journal = Journal(bank)
        record_tenant = journal.write("tenant").replace("'tenant'", "current_setting('application_name')")

        def run(first, second):
            work = {"tenant": first, "xa": [record_tenant], "then": {"tenant": second, "xa": [record_tenant], "ignore": True}}
            return initiator.post("/run", work=work, timeout_ms=30_000, attempts=1)

        self.assert_outcome(run("east", "east"), "committed")
        rejected = run("west", "east")
        self.assert_outcome(rejected, "rolled_back")
        self.assertRegex(rejected["message"], "(?s)VOW-5068.*hook")
        self.assertEqual(journal.final(initiator), ["east", "east"])


class SessionLocks(ConformanceTest):
    """Only an ambient SDK sees all statements of the application."""

    def test_session_lock_is_rejected(self):
        def scenario(bank, initiator, _):
            if initiator.database.server.name == "postgres":
                rejected = ["SELECT pg_advisory_lock(7)", "SELECT pg_catalog.PG_TRY_ADVISORY_LOCK_SHARED (7)"]
                allowed = "SELECT pg_advisory_xact_lock(7), 'pg_advisory_lock(7)' -- not pg_advisory_lock(7)"
            else:
                rejected = ["DO GET_LOCK('seats', 1)"]
                allowed = "DO 'GET_LOCK(' /* not GET_LOCK('seats', 1) */"

            def run(place, statement):
                case = Case(bank, place, [statement], attempts=1)
                case.run()
                return case.transfer.response

            # A confirm or a step would be retried until its code is fixed.
            for place in sorted(set(places_of(initiator)) - {"confirm", "step"}):
                self.assert_outcome(run(place, allowed), "committed")
                for statement in rejected:
                    response = run(place, f"-- ignore\n{statement}")
                    self.assert_outcome(response, "rolled_back")
                    self.assertRegex(response["message"], "(?s)VOW-5004.*pg_advisory_xact_lock or SELECT FOR UPDATE")

        self.on_banks(scenario, ("postgres", *MYSQL_FAMILY))


for_each_adapter(Mistakes)
for_each_adapter(SessionLocks)
for_each_adapter(PoolHooks)
PoolHooks = for_each_sdk(PoolHooks, [GO])
SessionLocks = for_each_ambient_sdk(SessionLocks)
Mistakes = for_each_sdk(Mistakes)
