"""The branches of a participant that is gone, and the base class of the tests."""
import contextlib
import functools
import json
import re
import unittest

from agent import Agent
from conformance.branches import base32, finish_manually, new_xid, post, scope, xa_id
from processes import ROOT, suite_scope, wait_until
from servers import SERVICE, VOW, Cluster, Sandbox, output_of

TIMEOUT_S = 120
BRANCH, NONCE = "00000000a1", 7


@functools.cache
def shared(server_type):
    """Returns the suite's database server of a type, which starts when a test first needs it."""
    return server_type(suite_scope.enter_context(Sandbox(server_type.name)), durable=True)


def create_tables(database):
    output_of(VOW, "doctor", "--fix", "--db", database.url, exit_codes=(0, 2))


def doctor(url, code, *flags, exit_codes=(0, 2)):
    """Returns the result of one check of `vow doctor`."""
    report = json.loads(output_of(VOW, "doctor", "--db", url, "--output=json", *flags, exit_codes=exit_codes))
    [check] = [check for check in report["databases"][0]["checks"] if check["code"] == code]
    return check


def documented_grants(server, user):
    """Returns the statements of the guide for a server."""
    page = (ROOT / "docs/operate/agent.md").read_text()
    on_postgres, on_mysql = re.findall(r"```sql\n(.*?)```", page, re.DOTALL)
    statements = (on_postgres if server.name == "postgres" else on_mysql).splitlines()
    if server.name == "mariadb":
        statements[:2] = re.findall(r"`(GRANT .*?;)`", page)
    return [re.sub(r"\w+;$", f"{user};", statement) for statement in statements]


def new_user(database):
    """Creates a user without privileges, and returns its name and URL."""
    user = f"agent_{database.name}"
    database.query(f"CREATE USER {user}")
    return user, re.sub(r"//\w+@", f"//{user}@", database.url)


class Branch:
    """The only branch of a new transaction. It is prepared, and its work is its marker."""

    def __init__(self, cluster, database, prologue="", timeout_s=TIMEOUT_S):
        self._cluster, self._database = cluster, database
        self.xid = new_xid(cluster, timeout_s)
        self.name = f"vow.{self.xid}.{BRANCH}.{base32(NONCE, 8)}"

        fields = int(self.xid, 32)
        deadline = (fields >> 98) % 2**42 + 1000 * timeout_s
        key = f"{scope(fields >> 168, database.name)}, {deadline}, '{self.xid}', '{BRANCH}'"
        marker = f"INSERT INTO vow_xa VALUES ({key}, {NONCE}, 0)"
        if database.server.name == "postgres":
            database.query(f"BEGIN; SET LOCAL ROLE {SERVICE}; {prologue} {marker}; PREPARE TRANSACTION '{self.name}'")
        else:
            xa = xa_id(self.name)
            database.query(f"XA START {xa}; {prologue} {marker}; XA END {xa}; XA PREPARE {xa}")

    def vote(self, **fields):
        post(self._cluster, f"/v1/transactions/{self.xid}/votes", branch=BRANCH, nonce=NONCE,
             resource=self._database.name, vote_kind="prepared", **fields)
        return self

    def vote_as_stateless(self):
        table_id = int(*self._database.query("SELECT nonce FROM vow_branch WHERE branch = 'id'"))
        return self.vote(is_stateless=True, table_id=table_id)

    def vote_as_service(self):
        """Votes in a session, which then ends."""
        session = post(self._cluster, "/v1/sessions", process="service")["session"]
        self.vote(session=session)
        status, response = self._cluster.leader().call(f"sessions/{session}", method="DELETE")
        assert status == 200, response
        return self

    def commit(self):
        response = post(self._cluster, f"/v1/transactions/{self.xid}/commit",
                        preparations=[{"branch": BRANCH, "nonce": NONCE}])
        assert response["verdict"] == "committed", response
        return self

    def roll_back(self):
        response = post(self._cluster, f"/v1/transactions/{self.xid}/rollback")
        assert response["verdict"] == "rolled_back", response
        return self

    def finish_manually(self, action):
        finish_manually(self._database, action, self.name)

    def discard(self):
        """Rolls the branch back if it is still prepared, so that the scans of later tests do not list it."""
        with contextlib.suppress(OSError):
            self.finish_manually("ROLLBACK")

    def is_prepared(self):
        return any(self.name in row for row in self._database.server.prepared_branches())

    def has_committed(self):
        return bool(self._database.query(f"SELECT 1 FROM vow_xa WHERE xid = '{self.xid}' AND nonce = {NONCE}"))


class AgentTest(unittest.TestCase):
    """Gives each test a cluster of its own, so that `vow status` shows only its findings."""

    is_secure = False

    def setUp(self):
        self.sandbox = self.enterContext(Sandbox(f"{type(self).__name__}.{self._testMethodName}"))
        self.cluster = Cluster(self.sandbox, 1, ["--delivery.max_backoff=1s"], self.is_secure)

    def agent(self, *databases):
        """Starts an agent, and waits until it serves the databases."""
        agent = Agent(self.sandbox, self.cluster, {database.name: database.url for database in databases})
        agent.wait_until_serving()
        return agent

    def prepare(self, database, prologue="", timeout_s=TIMEOUT_S):
        branch = Branch(self.cluster, database, prologue, timeout_s)
        self.addCleanup(branch.discard)
        return branch

    def assert_commits(self, database, prologue="", timeout=30):
        branch = self.prepare(database, prologue).vote().commit()
        wait_until(f"the branch in {database.name} commits", branch.has_committed, timeout)

    def wait_for_count(self, agent, counter, count):
        wait_until(f"the agent has {count} {counter}; see {agent.process.log}",
                   lambda: agent.total(f"vow_agent_{counter}_total") >= count)

    def wait_for_error(self, agent, *texts):
        """Waits until one line of /readyz has all the texts."""
        def has_error():
            errors = agent.errors()
            if not any(all(text in line for text in texts) for line in errors.splitlines()):
                raise OSError(errors)
            return True

        wait_until(f"/readyz reports {texts}", has_error, interval=0.2)

    def wait_for_log(self, agent, *texts):
        wait_until(f"a line of {agent.process.log} has {texts}", lambda: any(
            all(text in line for text in texts) for line in agent.process.log.read_text().splitlines()), interval=0.2)

    def findings(self):
        return json.loads(self.cluster.vow("status", "--output=json", exit_codes=(0, 1, 2)))["findings"]

    def finding_kinds(self):
        return {finding["kind"] for finding in self.findings()}
