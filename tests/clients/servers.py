"""Private servers on loopback: PostgreSQL, MariaDB and Vow."""
import contextlib
import json
import os
import shutil
import signal
import subprocess
import tempfile
import urllib.request
from pathlib import Path

from processes import BUILD, ROOT, Process, free_port, wait_until

VOW = os.environ.get("VOW_BINARY", ROOT / "build/release/coordinator/cli/vow")


class Sandbox(contextlib.ExitStack):
    """Owns processes and data directories until it is closed. The logs remain in build/clients/logs/NAME."""

    def __init__(self, name):
        super().__init__()
        self.logs = BUILD / "logs" / name
        shutil.rmtree(self.logs, ignore_errors=True)
        self.logs.mkdir(parents=True)

    def directory(self, owner=None):
        # Unlike /tmp, /var/tmp is on a disk on every system, which the benchmark needs.
        path = self.enter_context(tempfile.TemporaryDirectory(prefix="vow-clients-", dir="/var/tmp"))
        if owner:
            shutil.chown(path, owner)
        return Path(path)

    def spawn(self, name, command, **options):
        process = Process(command, self.logs / f"{name}.log", **options)
        self.callback(process.kill)
        return process

    def run(self, name, command, **options):
        process = self.spawn(name, command, **options)
        assert process.wait() == 0, f"{command[0]} failed; see {process.log}"


def output_of(*command):
    result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    if result.returncode != 0:
        raise OSError(f"{command} failed: {result.stdout}{result.stderr}")
    return result.stdout


def unprivileged(user):
    """Returns the user for a server that does not run as root, or None if this process is not root."""
    return user if os.geteuid() == 0 else None


class Postgres:
    def __init__(self, sandbox, durable=False):
        binaries = max(Path("/usr/lib/postgresql").glob("*/bin/postgres"), key=lambda path: int(path.parts[-3])).parent
        user = unprivileged("postgres")
        data = sandbox.directory(user)
        # SIGKILL would leak a shared memory segment.
        options = {"user": user, "directory": data, "kill_signal": signal.SIGQUIT}
        self.port = free_port()
        sandbox.run("postgres", [binaries / "initdb", data, "-U", "test", "--auth=trust", "--no-sync", "--locale=C",
                                 "--encoding=UTF8"], **options)
        sandbox.spawn("postgres", [binaries / "postgres", "-D", data, "-p", self.port, "-k", data, "-h", "127.0.0.1",
                                   "--max_prepared_transactions=100", "--max_connections=300", f"--fsync={durable}"],
                      **options)
        wait_until("PostgreSQL is ready", lambda: self.query("postgres", "SELECT 1"))

    def query(self, database, sql):
        """Returns the values of all rows as one list of strings."""
        return output_of("psql", "-XqAt", "-F ", "-h127.0.0.1", f"-p{self.port}", "-Utest", database, "-c", sql).split()

    def create(self, database):
        self.query("postgres", f"CREATE DATABASE {database}")

    def prepared_branches(self):
        return self.query("postgres", "SELECT gid FROM pg_prepared_xacts")


class Mariadb:
    def __init__(self, sandbox):
        user = unprivileged("mysql")
        data = sandbox.directory(user)
        self.port = free_port()
        common = ["--no-defaults", f"--datadir={data}/data", f"--tmpdir={data}", "--skip-name-resolve",
                  "--innodb-log-file-size=8M", "--innodb-flush-log-at-trx-commit=2"]
        sandbox.run("mariadb", ["mariadb-install-db", *common, "--auth-root-authentication-method=normal",
                                "--skip-test-db"], user=user, directory=data)
        sandbox.spawn("mariadb", ["/usr/sbin/mariadbd", *common, f"--port={self.port}", "--bind-address=127.0.0.1",
                                  f"--socket={data}/socket"], user=user, directory=data)
        wait_until("MariaDB is ready", lambda: self.query("mysql", "SELECT 1"))

    def query(self, database, sql):
        """Returns the values of all rows as one list of strings."""
        return output_of("mariadb", "--no-defaults", "-BN", "-h127.0.0.1", f"-P{self.port}", "-uroot", database,
                         "-e", sql).split()

    def create(self, database):
        self.query("mysql", f"CREATE DATABASE {database}")

    def prepared_branches(self):
        return self.query("mysql", "XA RECOVER FORMAT='SQL'")


class Node:
    def __init__(self, name):
        self.name = name
        self.ports = {key: free_port() for key in ("client.listen", "peer.listen", "http.listen", "seata.listen",
                                                   "seata.metadata_listen")}
        self.process = None

    def address(self, key):
        return f"127.0.0.1:{self.ports[key]}"

    def get(self, path):
        without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with without_proxy.open(f"http://{self.address('http.listen')}{path}", timeout=10) as response:
            return json.load(response)

    def is_leader(self):
        try:
            return self.get("/v1/cluster")["is_leader"]
        except OSError:
            return False


class Cluster:
    def __init__(self, sandbox, size=3, flags=()):
        self.nodes = [Node(f"node-{number}") for number in range(size)]
        for node in self.nodes:
            node.process = sandbox.spawn(node.name, [
                VOW, "serve", f"--node.data={sandbox.directory()}", f"--node.name={node.name}",
                f"--cluster.initial={self.addresses('peer.listen')}",
                *(f"--{key}={node.address(key)}" for key in node.ports), *flags])
        self.wait_until_healthy()

    def addresses(self, key):
        return ",".join(node.address(key) for node in self.nodes)

    def vow(self, *arguments):
        """Runs the command line against the cluster."""
        return output_of(VOW, *arguments, "--endpoints", self.addresses("http.listen"))

    def wait_until_healthy(self):
        wait_until("all members are healthy", lambda: self.vow("cluster", "status"))

    def leader(self):
        return wait_until("a leader is elected", lambda: next(filter(Node.is_leader, self.nodes), None))

    def get(self, path):
        return wait_until(f"the leader responds to {path}", lambda: self.leader().get(path))

    def transfer_leadership(self, node):
        self.wait_until_healthy()
        wait_until(f"{node.name} is the leader", lambda: node.is_leader() or (
            self.vow("cluster", "transfer-leadership", node.name, "--reason", "test") and node.is_leader()))

    def unfinished_transactions(self):
        return [transaction for transaction in self.get("/v1/transactions")["transactions"]
                if transaction["state"] not in ("committed", "rolled_back")]

    def row_lock_holders(self):
        return {lock["xid"] for lock in self.get("/v1/locks")["row_locks"]}
