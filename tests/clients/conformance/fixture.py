"""The shared servers, the checks that follow every scenario, and the base class of the tests."""
import contextlib
import functools
import json
import os
import re
import runpy
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

from agent import Agent
from conformance.branches import finish_manually
from conformance.program import Database, Program
from conformance.sdks import ADAPTERS, DATABASES, SDKS
from conformance.transfers import Transfer
from processes import ROOT, suite_scope, wait_until
from servers import Cluster, Mariadb, Mysql, Postgres, Sandbox, Sqlite

QUICK = "VOW_QUICK" in os.environ
nightly = unittest.skipIf(QUICK, "nightly")
VECTORS = json.loads((ROOT / "participant-sdk/vectors.json").read_text())
ERRORS = runpy.run_path(str(ROOT / "common/errors/catalog.py"))["load"]().errors
RECOVERY_TIMEOUT = 15
# The timeout of a transaction that may stay open until its deadline.
SHORT_TIMEOUT_MS = 4000

background = ThreadPoolExecutor(16)


class Servers:
    """The cluster and the four databases, which all tests share. Only nightly scenarios need several nodes."""

    def __init__(self):
        self.sandbox = sandbox = suite_scope.enter_context(Sandbox("servers"))
        self.cluster = Cluster(sandbox, 1 if QUICK else 3, ["--sessions.timeout=3s", "--delivery.report_timeout=2s",
                                                            "--delivery.max_backoff=1s"])
        self._kinds = {server.name: server for server in (Postgres, Mysql, Mariadb)}
        self._databases = {"sqlite": Sqlite(sandbox)}
        self._locks = {name: threading.Lock() for name in DATABASES}

    def database(self, name):
        """Returns a database server, which starts at its first use."""
        with self._locks[name]:
            if name not in self._databases:
                self._databases[name] = self._kinds[name](self.sandbox, durable=True)
            return self._databases[name]


servers = functools.cache(Servers)


class Bank:
    """Programs on one cluster, and the transfers between them."""

    def __init__(self, name, cluster=None):
        self.cluster = cluster or servers().cluster
        self.sandbox = Sandbox(name)
        self.programs, self.transfers = [], []
        self.agents = {}  # by the name of the resource, for stateless programs
        self.is_checked = False  # true if no transfer has begun since the last successful check

    def add(self, sdk, database, environment=(), is_proxied=True):
        """Starts a program on an existing Database, or on a new one of the named server."""
        if isinstance(database, str):
            database = Database(servers().database(database))
        if sdk.is_stateless and database.name not in self.agents:
            self.agents[database.name] = self.start_agent(database, environment)
        self.programs.append(Program(self.sandbox, sdk, self.cluster, database, environment, is_proxied))
        return self.programs[-1]

    def start_agent(self, database, environment=()):
        agent = Agent(self.sandbox, self.cluster, {database.name: database.url}, f"{database.name}-agent", environment)
        agent.wait_until_serving()
        return agent

    def transfer(self, modes, programs=None, account=0):
        """Returns a new transfer, by default through all programs. `modes` is one mode, or one for each program."""
        programs = programs or self.programs
        transfer = Transfer(programs, [modes] * len(programs) if isinstance(modes, str) else modes, account)
        self.transfers.append(transfer)
        self.is_checked = False
        return transfer

    def _databases(self):
        return {program.database for program in self.programs}

    def _is_finished(self):
        """Returns true, or raises OSError with the unfinished work. The cheapest queries come first."""
        def require_none(kind, found):
            if found:
                raise OSError(f"{kind} remain: {found}")

        leader = self.cluster.leader()
        for database in self._databases():
            for kind, selector in (("transactions", "resource"), ("sagas", "name")):
                require_none(kind, leader.get(f"/v1/{kind}?unfinished=true&{selector}={database.name}")[kind])
        for server in {database.server for database in self._databases()}:
            require_none("prepared branches", server.prepared_branches())
        for database in self._databases():
            require_none("reservations", database.reservations())
        return True

    def audit(self, *options, exit_codes=(0,)):
        """Returns the report of `vow audit`. Raises OSError if it has another exit code."""
        databases = [f"--db={database.name}={database.url}" for database in self._databases()]
        return json.loads(self.cluster.vow("audit", *databases, *options, "--output=json", exit_codes=exit_codes))

    def check(self, timeout=RECOVERY_TIMEOUT):
        """Waits for all work to finish, verifies the databases, and returns the actual outcome of each transfer."""
        wait_until("all work has finished", self._is_finished, timeout, interval=0.15)
        effects = {database.name: database.effects() for database in self._databases()}
        outcomes = {transfer: transfer.verify(effects) for transfer in self.transfers}
        gains = [database.gain() for database in self._databases()]
        assert sum(gains) == 0, f"the sum of all balances has changed: {gains}"
        self.audit()
        for program in self.programs:  # A scenario that kills the program would hide the race detector's exit.
            assert b"DATA RACE" not in program.process.log.read_bytes(), f"data race; see {program.process.log}"
        self.is_checked = True
        return outcomes

    def abandon(self):
        """Stops the programs, and rolls back the branches on their servers, which would fail all later checks."""
        self.sandbox.close()
        for database in self._databases():
            prepared = []
            with contextlib.suppress(OSError):  # A failed test stops its replicated servers.
                prepared = database.server.prepared_branches()
            for name in re.findall(r"vow\.[\w.-]+", " ".join(prepared)):
                with contextlib.suppress(OSError):  # PostgreSQL also lists the branches of other databases.
                    finish_manually(database, "ROLLBACK", name)


class ConformanceTest(unittest.TestCase):
    """Keeps one bank for each database, with two programs of `sdk`: an initiator and a called service."""

    sdk = None
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        servers()
        cls.banks = {}
        cls.addClassCleanup(lambda: [bank.sandbox.close() for bank in cls.banks.values()])

    def populate(self, bank, database):
        bank.add(self.sdk, database)
        bank.add(self.sdk, database)

    def new_bank(self, suffix="", cluster=None):
        """Returns an empty bank for this test alone."""
        bank = Bank(f"{type(self).__name__}.{self._testMethodName}{suffix}", cluster)
        self.enterContext(bank.sandbox)
        return bank

    def private_bank(self, name, *flags, secure=False):
        """Returns an empty bank on a new cluster of one node."""
        sandbox = self.enterContext(Sandbox(f"cluster.{self._testMethodName}.{name}"))
        return self.new_bank(f".{name}", Cluster(sandbox, 1, ["--delivery.max_backoff=1s", *flags], secure))

    def in_parallel(self, scenario, databases=DATABASES):
        """Runs `scenario(database)` for all databases concurrently, because a scenario mostly waits."""
        self.assertTrue(databases)
        if QUICK and self.sdk and set(databases) <= set(DATABASES):
            databases = [name for name in databases if name in self.sdk.quick_databases] or databases

        with ThreadPoolExecutor(len(databases)) as pool:
            runs = {database: pool.submit(scenario, database) for database in databases}
        for database, run in runs.items():
            with self.subTest(database=database):
                run.result()

    def on_banks(self, scenario, databases=DATABASES):
        """Runs `scenario(bank, *programs)` and then the checks, on the bank of each database."""
        def run(database):
            is_new = database not in self.banks
            if is_new:
                self.banks[database] = Bank(f"{type(self).__name__}.{self._testMethodName}.{database}")
            bank = self.banks[database]
            try:
                if is_new:
                    self.populate(bank, database)
                scenario(bank, *bank.programs)
                if not bank.is_checked:
                    bank.check()
            except Exception as error:
                self.banks.pop(database).abandon()  # The next test must not inherit the failure.
                error.add_note(f"The programs' logs are in {bank.sandbox.logs}")
                raise

        self.in_parallel(run, databases)

    def assert_outcome(self, response, outcome):
        self.assertEqual(response.get("outcome"), outcome, response)

    def assert_error(self, response, code, remedy=None):
        """Checks an error against the catalog. An SDK may replace the C++ identifiers in a remedy."""
        self.assertEqual(response.get("code"), code, response)
        if remedy is None:
            self.assert_catalog_error(response, next(error.id for error in ERRORS if error.code == code))
            return

        literals = re.split(r"\w+::\w+(?:\(\))?|\w+\(\)|\{}", remedy)
        self.assertRegex(response["remedy"], f"^{'.+'.join(map(re.escape, literals))}$")

    def assert_catalog_error(self, response, error_id):
        """Checks for one particular error of a code that has several."""
        expected = next(error for error in ERRORS if error.id == error_id)
        self.assert_error(response, expected.code, expected.remedy["cpp" if "cpp" in expected.sdks else self.sdk.name.lower()])
        self.assert_outcome(response, expected.outcome)


def for_each_sdk(scenarios, sdks=SDKS):
    """Replaces a class of scenarios with one test class for each SDK, such as CrashesCpp."""
    for sdk in sdks:
        name = scenarios.__name__ + sdk.name
        setattr(sys.modules[scenarios.__module__], name,
                type(name, (scenarios,), {"sdk": sdk, "__module__": scenarios.__module__}))


def for_each_ambient_sdk(scenarios):
    for_each_sdk(scenarios, [sdk for sdk in SDKS if sdk.is_ambient])


def for_each_adapter(scenarios):
    """Adds nightly test classes in which a library's own pool and driver serve the SDK."""
    members = {"__module__": scenarios.__module__}
    for_each_sdk(nightly(type(scenarios.__name__, (scenarios,), members)), ADAPTERS)


def on_databases(*databases):
    """Returns a decorator that turns the method `scenario(self, bank, initiator, service)` into a test."""
    return lambda scenario: lambda self: self.on_banks(functools.partial(scenario, self), databases)


on_each_database = on_databases(*DATABASES)
on_postgres = on_databases("postgres")


def with_fault(trap, action, restart=None):
    """Runs `action` into a trap, restarts the program that the trap has killed, and returns the action's result."""
    running = background.submit(action)
    try:
        trap.wait()
    except AssertionError as error:
        error.add_note(f"The request's result: {running.result() if running.done() else 'none yet'}")
        raise
    if restart:
        restart.start()
    return running.result()


def databases_for(message, databases=DATABASES):
    """Returns the databases on which a proxy sees the message. SQLite has no connection."""
    return [database for database in databases if database != "sqlite" or message.channel != "database"]
