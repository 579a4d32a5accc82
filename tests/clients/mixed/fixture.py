"""A bank with each language on PostgreSQL and on MySQL, and the checks that follow every test."""
import contextlib
import secrets
import unittest
from concurrent.futures import ThreadPoolExecutor

from conformance.program import ACCOUNTS, Database, Program
from conformance.sdks import SDKS
from conformance.transfers import Transfer
from mixed.java import SEATA, JavaDatabase, JavaProgram
from processes import wait_until
from servers import Cluster, Mysql, Postgres, Sandbox

LANGUAGES = (SEATA, *SDKS)


class MixedTest(unittest.TestCase):
    """`near` has the programs on the first of `server_types`, and `far` those on the second, by language."""

    server_types = (Postgres, Mysql)
    nodes = 1
    is_secure = True  # with a token or an access key for each service
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.sandbox = cls.enterClassContext(Sandbox(cls.__name__))
        with ThreadPoolExecutor(2 * len(LANGUAGES)) as pool:
            starting = [pool.submit(server_type, cls.sandbox, durable=True) for server_type in cls.server_types]
            cls._start_cluster()

            def start_program(position, language):
                return cls._start_program(language, starting[position].result(), access_key=f"java{position}")

            sides = [{language: pool.submit(start_program, position, language) for language in LANGUAGES}
                     for position in range(2)]

        cls.servers = [start.result() for start in starting]
        cls.near, cls.far = ({language: start.result() for language, start in side.items()} for side in sides)
        cls.programs = [*cls.near.values(), *cls.far.values()]

    @classmethod
    def _start_cluster(cls):
        cls._secret_keys = {f"java{position}": secrets.token_hex() for position in range(2)}
        keys = cls.sandbox.directory() / "keys"
        keys.write_text("".join(f"{key}={secret}\n" for key, secret in cls._secret_keys.items()))

        flags = [f"--seata.access_keys_file={keys}"] if cls.is_secure else []
        cls.cluster = Cluster(cls.sandbox, cls.nodes, flags, secure=cls.is_secure)

    @classmethod
    def _start_program(cls, language, server, access_key):
        if language is SEATA:
            settings = {"accessKey": access_key, "secretKey": cls._secret_keys[access_key]} if cls.is_secure else {}
            return JavaProgram(cls.sandbox, cls.cluster, JavaDatabase(server), settings)

        database = Database(server)
        environment = cls._admit(database.name) if cls.is_secure else {}
        return Program(cls.sandbox, language, cls.cluster, database, environment, is_proxied=False)

    @classmethod
    def _admit(cls, name):
        """Returns the environment of a service that serves only its own database."""
        # The resources of a Java bank are its JDBC URL and its TCC action.
        return cls.cluster.admit_token(name, serves=f"{name},{name}/*,saga:{name}", uses="bank*,jdbc:*,transfer")

    def setUp(self):
        self._transfers = []

    def transfer(self, programs, modes=None):
        """Returns a new transfer, by default in the first mode of each program."""
        # Phase two of an earlier transfer may still hold its account.
        account = len(self._transfers) % ACCOUNTS
        self._transfers.append(Transfer(programs, modes or [program.modes[0] for program in programs], account))
        return self._transfers[-1]

    def assert_runs(self, transfer, work, outcome, registered=True):
        """Checks the outcome that the initiator reports, and returns its response. `tearDown` checks the databases."""
        response = transfer.run(work, registered=registered)
        self.assertEqual(response["outcome"], outcome, response)
        return response

    @contextlib.contextmanager
    def assert_logs(self, program, pattern):
        start = program.process.log.stat().st_size
        yield
        self.assertRegex(program.process.log.read_bytes()[start:].decode(), pattern)

    def tearDown(self):
        self.settle()

        effects = {program.name: program.database.effects() for program in self.programs}
        for transfer in self._transfers:
            transfer.verify(effects)
        self.assertEqual(sum(program.database.gain() for program in self.programs), 0)

        # These tests roll back more transactions than they commit, which is a finding too.
        findings = self.cluster.get("/v1/status")["findings"]
        self.assertEqual([finding for finding in findings if finding["kind"] != "rollbacks"], [])

    def settle(self):
        def is_settled():
            for kind, found in self._leftovers():
                if found:
                    raise OSError(f"{kind} remain: {found}")
            return True

        wait_until("all work has finished", is_settled, timeout=20, interval=0.2)

    def _leftovers(self):
        """Yields each kind of unfinished work. The cheapest queries come first."""
        yield "transactions", self.cluster.unfinished_transactions()
        yield "row locks", self.cluster.row_lock_holders()
        for program in (self.near[SEATA], self.far[SEATA]):
            yield "undo records", program.database.undo_records()
        for server in self.servers:
            yield "prepared branches", server.prepared_branches()
        for program in self.programs:
            yield "reservations", program.database.reservations()
