"""The base class of the Seata tests."""
import os
import time
import unittest

from processes import wait_until
from seata.service import BALANCE, LATEST, Database, Service, file_registry
from servers import Cluster, Mariadb, Postgres, Sandbox

QUICK = "VOW_QUICK" in os.environ
nightly = unittest.skipIf(QUICK, "nightly")


class SeataTest(unittest.TestCase):
    """Provides a cluster and databases for each class. After each test, all work must finish by itself."""

    version = LATEST
    accounts = 2
    settle_timeout = 60

    @classmethod
    def setUpClass(cls):
        cls.sandbox = cls.enterClassContext(Sandbox(cls.__name__))
        cls.postgres, cls.mariadb = Postgres(cls.sandbox), Mariadb(cls.sandbox)
        cls.at = Database(cls.postgres, "at_first", cls.accounts)
        cls.at_mariadb = Database(cls.mariadb, "at_second", cls.accounts)
        cls.xa = Database(cls.postgres, "xa_first")
        cls.xa_mariadb = Database(cls.mariadb, "xa_second")
        cls.tcc = Database(cls.postgres, "tcc")
        cls.databases = [cls.at, cls.at_mariadb, cls.xa, cls.xa_mariadb, cls.tcc]
        cls.cluster = Cluster(cls.sandbox)
        cls.service = cls.start_service()

    @classmethod
    def client_settings(cls):
        return file_registry(cls.cluster.nodes[0].address("seata.listen"))

    @classmethod
    def start_service(cls, application="orders", databases=None):
        return Service(cls.sandbox, cls.client_settings(), databases or cls.databases, cls.version, application)

    def setUp(self):
        self.cluster.transfer_leadership(self.cluster.nodes[1])  # The client's node is a follower.
        for database in self.databases:
            database.query(f"UPDATE account SET balance = {BALANCE}, reserved = 0; DELETE FROM tcc_fence_log")

    def tearDown(self):
        self.service.sessions.close()
        self.settle()

    def leftovers(self):
        found = {"transactions": self.cluster.unfinished_transactions(),
                 "row locks": self.cluster.row_lock_holders(),
                 "undo records": self.at.undo_records() + self.at_mariadb.undo_records(),
                 "prepared branches": self.postgres.prepared_branches() + self.mariadb.prepared_branches(),
                 "reservations": self.tcc.query("SELECT reserved FROM account WHERE reserved <> 0")}
        return {kind: value for kind, value in found.items() if value}

    def settle(self):
        def is_settled():
            if leftovers := self.leftovers():
                raise OSError(leftovers)
            return True

        wait_until("all work has finished", is_settled, self.settle_timeout)

    def assert_debited(self, amount, *databases):
        """Checks account 1 after all work has finished."""
        self.settle()
        self.assertEqual({database.name: BALANCE - database.balance() for database in databases},
                         {database.name: amount for database in databases})

    def timed(self, function):
        start = time.monotonic()
        function()
        return time.monotonic() - start

    def debit_everywhere(self, session, amount):
        """Adds a branch for each mode and database."""
        for database in (self.at, self.xa, self.at_mariadb, self.xa_mariadb):
            session.debit(database, amount)
        session.reserve(amount)
