"""Branches whose initiator is the test itself, which can therefore act between the vote and the decision."""
import json
import re

from processes import wait_until
from servers import request

JSON = {"Content-Type": "application/json"}
# The environment of a program in which only commands finish branches.
WITHOUT_RECOVERY = {"BANK_RECOVERY_MS": "600000"}


def base32(value, count):
    return "".join("0123456789abcdefghijklmnopqrstuv"[value >> 5 * index & 31] for index in reversed(range(count)))


def fnv1a(text):
    value = 0xcbf29ce484222325
    for byte in text.encode():
        value = (value ^ byte) * 0x100000001b3 % 2**64
    return value


def scope(cluster_id, resource):
    """Returns the key of a resource's rows in vow_xa and vow_expiry."""
    value = fnv1a(f"{cluster_id}.{resource}")
    return value - 2**64 if value >= 2**63 else value


def post(cluster, path, **fields):
    response, body = request(cluster.leader().ports["http.listen"], "POST", path, json.dumps(fields).encode(), JSON)
    assert response.status == 200, f"{path} responded with status {response.status}: {body}"
    return json.loads(body)


def new_xid(cluster, timeout_s):
    return post(cluster, "/v1/transactions", timeout_s=timeout_s)["xid"]


def xa_id(name):
    return f"'{name}','',7761783"


def finish_manually(database, action, name):
    """Commits or rolls back a prepared branch, as an operator would."""
    is_postgres = database.server.name == "postgres"
    database.query(f"{action} PREPARED '{name}'" if is_postgres else f"XA {action} {xa_id(name)}")


class Branch:
    """The only branch of a new transaction. `branch`, `nonce` and `name` are known once the service has voted."""

    def __init__(self, bank, service, mode="xa", timeout_s=120, account=0):
        self._cluster, self._service = bank.cluster, service
        self.transfer = bank.transfer(mode, [service], account)
        self.work = self.transfer.work()
        self.branch = self.nonce = self.name = None

        self.xid = new_xid(bank.cluster, timeout_s)
        fields = int(self.xid, 32)
        self.deadline = (fields >> 98) % 2**42 + 1000 * timeout_s
        self.scope = scope(fields >> 168, service.name)

    def call(self, program=None):
        """Sends the request, by default to the service. Returns the SDK's error, or None after a vote."""
        headers = JSON | {"vow-context": f"1.{self.xid}.{1:016x}"}
        response, body = request((program or self._service).port, "POST", "/serve", json.dumps(self.work).encode(), headers)
        if response.status != 200:
            is_problem = response.headers.get_content_type() == "application/problem+json"
            return json.loads(body) if is_problem else {"detail": body}

        _, self.branch, nonce = response.headers["vow-branches"].split(".")
        self.nonce = int(nonce)
        self.name = f"vow.{self.xid}.{self.branch}.{base32(self.nonce, 8)}"
        return None

    def prepare(self):
        error = self.call()
        assert error is None, error
        return self

    def commit(self):
        self._decide("commit", "committed", preparations=[{"branch": self.branch, "nonce": self.nonce}])

    def roll_back(self):
        self._decide("rollback", "rolled_back")

    def _decide(self, action, verdict, **fields):
        response = post(self._cluster, f"/v1/transactions/{self.xid}/{action}", **fields)
        assert response["verdict"] == verdict, response
        self.transfer.outcome = verdict

    def finish_manually(self, action):
        database = self._service.database
        if database.server.name == "mariadb":  # The branch belongs to the service's connection.
            self._service.kill()
            wait_until("InnoDB has detached the branch", lambda: "recovered trx" in " ".join(
                database.query("SHOW ENGINE INNODB STATUS")))
            self._service.start()
        finish_manually(database, action, self.name)

    def repair(self):
        """Applies the work of a lost branch with its marker, after which the service can confirm the commit."""
        marker = f"UPDATE vow_xa SET nonce = {self.nonce} WHERE xid = '{self.xid}'"
        self._service.database.query(";".join([*self.work["xa"], marker]))

    def marker(self, columns="nonce"):
        return [int(value) for value in self._service.database.query(
            f"SELECT {columns} FROM vow_xa WHERE xid = '{self.xid}'")]

    def info(self):
        """Returns the coordinator's view of the branch."""
        [info] = self._cluster.get(f"/v1/transactions/{self.xid}")["branches"]
        return info

    def await_failed_commit(self, error):
        """Waits until the service reports an error that matches the regular expression. It must not confirm."""
        def has_failed():
            info = self.info()
            assert not info["confirmed_ms"], f"the service has confirmed the commit: {info}"
            if not re.search(error, info["last_error"]):
                raise OSError(info)
            return True

        wait_until(f"the commit fails with {error}", has_failed, timeout=30)

    def await_confirmation(self):
        def is_confirmed():
            info = self.info()
            if not info["confirmed_ms"]:
                raise OSError(info)
            return True

        wait_until("the service confirms the branch", is_confirmed, timeout=30)
