"""The transfers that the callers have begun, against which every read of the databases is checked."""
import collections
import re
import threading
from dataclasses import dataclass

from conformance.program import ACCOUNTS, BALANCE

# A program returns one value for each statement. MySQL would truncate the result of GROUP_CONCAT.
LIST_TRANSFERS = {"postgres": "SELECT string_agg(transfer, ' ') FROM entry",
                  "mysql": "SELECT CAST(JSON_ARRAYAGG(transfer) AS CHAR) FROM entry"}


def statements(server):
    return ["SELECT sum(balance) FROM account", LIST_TRANSFERS[server.name]]


@dataclass
class Contents:
    """The state of one database in a snapshot, a restored dump or a plain read."""

    balance: int
    transfers: set

    @classmethod
    def parse(cls, values):
        """Parses the results of `statements`."""
        balance, *lists = values
        return cls(int(balance), set(re.findall(r"transfer\d+", " ".join(filter(None, lists)))))

    @classmethod
    def query(cls, server, database):
        return cls.parse(server.query(database, ";".join(statements(server))))


class Ledger:
    def __init__(self, databases):
        self._databases = set(databases)
        self._lock = threading.Lock()
        self._begun = collections.defaultdict(set)  # by database
        self._acknowledged = []

    def begin(self, transfer, databases):
        with self._lock:
            for database in databases:
                self._begun[database].add(transfer)

    def acknowledge(self, transfer):
        with self._lock:
            self._acknowledged.append(transfer)

    def position(self):
        """Returns the number of transfers whose callers have been told of their commit."""
        with self._lock:
            return len(self._acknowledged)

    def errors(self, contents, position):
        """Returns the errors of a read that was requested at `position`, by their kind. `contents` is by database."""
        visible = set().union(*(found.transfers for found in contents.values()))
        errors = {}

        with self._lock:
            acknowledged = set(self._acknowledged[:position])
            for database, found in contents.items():
                missing = self._begun[database] - found.transfers
                if torn := missing & visible:
                    errors["torn"] = f"{database} lacks {min(torn)}, which another database shows"
                if stale := missing & acknowledged:
                    errors["stale"] = f"{database} lacks {min(stale)}, which was acknowledged before the request"

        gain = sum(found.balance - ACCOUNTS * BALANCE for found in contents.values())
        if gain and contents.keys() == self._databases:
            errors["total"] = f"the sum of all balances is off by {gain}"
        return errors
