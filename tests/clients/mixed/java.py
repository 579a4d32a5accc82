"""The Java bank of tests/clients/seata/src/vow/bank as a conformance program, and its database."""
import re

from conformance.program import Database, Program
from conformance.sdks import JVM_FLAGS, Sdk
from seata.service import JDBC_URLS, java_command, raft_registry, seata_tables
from servers import SERVICE

SEATA = Sdk("Seata", command=())
TIMEOUT_MS = 30_000


class JavaDatabase(Database):
    def __init__(self, server):
        super().__init__(server)
        # AT requires a primary key. The bank writes a random trace ID, so a duplicate effect remains visible.
        self.query(f"ALTER TABLE entry ADD PRIMARY KEY (trace); {seata_tables(server)}")

    @property
    def jdbc_url(self):
        return JDBC_URLS[self.server.name].format(address=f"127.0.0.1:{self.server.port}", database=self.name, user=SERVICE)

    def reservations(self):
        """Returns the accounts with a reservation, and the xids of the tries in Seata's fence."""
        return self.query("SELECT id FROM account WHERE reserved <> 0; SELECT xid FROM tcc_fence_log WHERE status = 1")

    def undo_records(self):
        """Returns the ID of the transfer in each undo record. Rows with another status only block a late commit."""
        image = "convert_from(rollback_info, 'UTF8')" if self.server.name == "postgres" else "rollback_info"
        images = self.query(f"SELECT {image} FROM undo_log WHERE log_status = 0")
        return re.findall(r"transfer\d+", " ".join(images))


class JavaProgram(Program):
    """One JVM. `settings` are further properties of its Seata client."""

    def __init__(self, sandbox, cluster, database, settings=(), route=None):
        self._settings = raft_registry(cluster) | dict(settings)
        super().__init__(sandbox, SEATA, cluster, database, is_proxied=False, route=route)
        self.modes = ("at", "xa", "tcc")

    def deploy(self):
        port = self.database.server.port
        url = self.database.jdbc_url.replace(f":{port}/", f":{self._route('database', port)}/")
        properties = {"application": self.name, "port": self.port,
                      "client.tm.defaultGlobalTransactionTimeout": TIMEOUT_MS,
                      **{f"database.{name}": url for name in ("at_bank", "xa_bank", "tcc")},
                      **self._settings}
        command = java_command("vow.bank.Bank", properties, flags=JVM_FLAGS)

        # Tomcat creates files in its working directory.
        self.process = self._sandbox.spawn(f"{self.name}-Seata-{self.port}", command, directory=self._sandbox.directory())
        self.process.wait_for_port(self.port)

    def call(self, work):
        return super().call(work) | {"seata": True}
