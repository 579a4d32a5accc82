"""Private servers on loopback: PostgreSQL, MariaDB, MySQL and Vow."""
import contextlib
import http.client
import json
import os
import shutil
import signal
import sqlite3
import ssl
import subprocess
import tempfile
from pathlib import Path

from processes import BUILD, ROOT, Process, free_port, wait_until

VOW = os.environ.get("VOW_BINARY", ROOT / "build/dev/cli/vow")
LOOPBACK = "127.0.0.1"

# The database users with exactly the documented privileges: of a service, of `vow recover`, and of `vow dump`.
SERVICE, RECOVERY, DUMPER = "service", "recovery", "dumper"


class Sandbox(contextlib.ExitStack):
    """Owns processes and data directories until it is closed. The logs remain in `log_root`/NAME."""

    log_root = BUILD / "logs"

    def __init__(self, name):
        super().__init__()
        self.logs = self.log_root / name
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


def output_of(*command, exit_codes=(0,)):
    result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    if result.returncode not in exit_codes:
        raise OSError(f"{command} failed: {result.stdout}{result.stderr}")
    return result.stdout


def http_connection(host, port, tls, timeout):
    """Returns a connection that opens with its first request, and again after it was closed."""
    if tls:
        return http.client.HTTPSConnection(host, port, timeout=timeout, context=tls)
    return http.client.HTTPConnection(host, port, timeout=timeout)


def request(port, method, path, body=None, headers=(), timeout=120, tls=None, host=LOOPBACK):
    """Sends an HTTP request, and returns the response and its body. Raises OSError if none arrives."""
    connection = http_connection(host, port, tls, timeout)
    try:
        # Without this header, the close after a poll would end its session.
        connection.request(method, path, body, {"Connection": "close", **dict(headers)})
        response = connection.getresponse()
        return response, response.read()
    except http.client.HTTPException as error:
        raise OSError(f"{method} {path} failed: {error!r}") from error
    finally:
        connection.close()


def client_context(certificates, name=None):
    """Returns the TLS context of a client. `certificates` is a directory of `vow cert`; `name` selects one of them."""
    tls = ssl.create_default_context(cafile=certificates / "ca.crt")
    if name:
        tls.load_cert_chain(certificates / f"{name}.crt", certificates / f"{name}.key")
    return tls


def unprivileged(user):
    """Returns the user for a server that does not run as root, or None if this process is not root."""
    return user if os.geteuid() == 0 else None


class Server:
    """A database server. Subclasses set `name`, and their `start(data)` sets `data`, `port` and `process`.

    `query`, and a `url` without a user, connect as the superuser.
    """

    def wait_until_ready(self):
        wait_until(f"{self.name} is ready; see {self.process.log}", lambda: self.query(self.admin_database, "SELECT 1"),
                   timeout=120)

    def crash_and_restart(self):
        self.process.kill()
        self.process.start()
        self.wait_until_ready()


def postgres_binaries():
    """Returns the directory of the server's programs. tests/support/postgres_server.cc searches in the same order."""
    candidates = os.get_exec_path()
    with contextlib.suppress(OSError):
        candidates.insert(0, output_of("pg_config", "--bindir").strip())
    # Debian keeps its servers out of PATH, and its pg_config may describe a version that has only the client installed.
    candidates += sorted(Path("/usr/lib/postgresql").glob("*/bin"), key=lambda path: -float(path.parent.name))

    server = shutil.which("postgres", path=os.pathsep.join(map(str, candidates)))
    assert server, "no PostgreSQL server found with pg_config or in PATH; on Debian, install `postgresql`"
    return Path(server).resolve().parent


class Postgres(Server):
    name, admin_database, superuser = "postgres", "postgres", "test"
    recovery_user = SERVICE

    def __init__(self, sandbox, durable=False, flags=()):
        self._sandbox, self._user = sandbox, unprivileged("postgres")
        self._flags = ["--max_prepared_transactions=100", "--max_connections=300", *flags]
        if not durable:
            self._flags.append("--fsync=off")
        self._binaries = postgres_binaries()
        self._psql = self._binaries / "psql"  # The psql in PATH is a slow Perl wrapper.

        data = sandbox.directory(self._user)
        sandbox.run("postgres", [self._binaries / "initdb", data, "-U", self.superuser, "--auth=trust", "--no-sync",
                                 "--locale=C", "--encoding=UTF8"], user=self._user, directory=data)
        self.start(data)
        self._create_users()

    def _create_users(self):
        self._query_without_standby("postgres", f"CREATE USER {SERVICE}; CREATE USER {DUMPER} IN ROLE pg_read_all_data")
        for database in ("postgres", "template1"):
            self._grant(database)

    def _grant(self, database):
        """Lets the service create tables, and use the application's, which the tests create as the superuser."""
        self._query_without_standby(database, f"""
            GRANT CREATE ON SCHEMA public TO {SERVICE};
            ALTER DEFAULT PRIVILEGES GRANT USAGE, CREATE ON SCHEMAS TO {SERVICE};
            ALTER DEFAULT PRIVILEGES GRANT SELECT, INSERT, UPDATE, DELETE ON TABLES TO {SERVICE};
            ALTER DEFAULT PRIVILEGES GRANT USAGE ON SEQUENCES TO {SERVICE}""")

    def _query_without_standby(self, database, sql):
        self.query(database, f"SET synchronous_commit = local; {sql}")

    def create(self, database, options=""):
        self.query("postgres", f"CREATE DATABASE {database} {options}")
        if "template0" in options:  # Any other database inherits the privileges from template1.
            self._grant(database)

    def start(self, data):
        self.data, self.port = data, free_port()
        command = [self._binaries / "postgres", "-D", data, "-p", self.port, "-k", data, "-h", "127.0.0.1", *self._flags]
        # SIGKILL would leak a shared memory segment.
        self.process = self._sandbox.spawn(f"postgres-{self.port}", command, user=self._user, directory=data,
                                           kill_signal=signal.SIGQUIT)
        self.wait_until_ready()

    def url(self, database, user=None):
        return f"postgresql://{user or self.superuser}@127.0.0.1:{self.port}/{database}"

    def admit_reader(self):
        """Returns the environment for the examples of the documentation, whose service also runs `createdb`."""
        self.query("postgres", f"ALTER USER {SERVICE} CREATEDB")
        return {"PGHOST": "127.0.0.1", "PGPORT": str(self.port), "PGUSER": SERVICE}

    def query(self, database, sql):
        """Returns the values of all rows as one list of strings."""
        return output_of(self._psql, "-XqAt", "-F ", self.url(database), "-c", sql).split()

    def copy_tables(self, source, target, target_server=None):
        """Replaces the tables of one database with those of another, in one transaction."""
        with tempfile.NamedTemporaryFile() as dump:
            output_of(self._binaries / "pg_dump", "--clean", "--if-exists", f"--file={dump.name}", self.url(source))
            output_of(self._psql, "-Xq1", "-v", "ON_ERROR_STOP=1", f"--file={dump.name}", (target_server or self).url(target))

    def prepared_branches(self):
        return self.query("postgres", "SELECT gid FROM pg_prepared_xacts")


class MysqlFamily(Server):
    """Subclasses set `_server_privileges`, the privileges of each user outside its databases."""

    admin_database, superuser = "mysql", "root"
    recovery_user = RECOVERY

    def __init__(self, sandbox, durable=False, flags=()):
        self._sandbox = sandbox
        self._flags = [f"--innodb-flush-log-at-trx-commit={1 if durable else 2}", "--max-connections=300", *flags]

        data = sandbox.directory(self._user)
        sandbox.run(self.name, self._install_command(data), user=self._user, directory=data)
        self.start(data)
        self._create_users()

    def _create_users(self):
        statements = ["SET sql_log_bin = 0"]  # A logged statement would wait for a standby, which does not exist yet.
        for user, privileges in self._server_privileges.items():
            statements.append(f"CREATE USER '{user}'")
            statements += [f"GRANT {privilege} TO '{user}'" for privilege in privileges]
        self.query("mysql", ";".join(statements))

    def create(self, database, options=""):
        self.query("mysql", f"""
            CREATE DATABASE {database} {options};
            GRANT CREATE, SELECT, INSERT, UPDATE, DELETE ON {database}.* TO '{SERVICE}', '{RECOVERY}';
            GRANT SELECT, SHOW VIEW, TRIGGER, EVENT ON {database}.* TO '{DUMPER}';""")

    def start(self, data):
        self.data, self.port = data, free_port()
        command = [*self._server_command(data), f"--port={self.port}", f"--server-id={self.port}",
                   "--bind-address=127.0.0.1", f"--socket={data}/socket", *self._flags]
        self.process = self._sandbox.spawn(f"{self.name}-{self.port}", command, user=self._user, directory=data)
        self.wait_until_ready()

    def url(self, database, user=None):
        return f"mysql://{user or self.superuser}@127.0.0.1:{self.port}/{database}"

    def query(self, database, sql):
        """Returns the values of all rows as one list of strings."""
        return self._client("--skip-column-names", database, "-e", sql).split()

    def copy_tables(self, source, target, target_server=None):
        """Replaces the rows of one database with those of another. Within one server, that is one transaction."""
        if target_server:
            dump = output_of("mariadb-dump", "--no-defaults", "--single-transaction", "--hex-blob", "-h127.0.0.1",
                             f"-P{self.port}", "-uroot", source)
            target_server.query(target, dump)
            return

        tables = self.query(source, "SHOW TABLES")
        create = "".join(f"CREATE TABLE IF NOT EXISTS {table} LIKE {source}.{table};" for table in tables)
        copy = "".join(f"DELETE FROM {table}; INSERT INTO {table} SELECT * FROM {source}.{table};" for table in tables)
        self.query(target, f"{create} SET TRANSACTION ISOLATION LEVEL READ COMMITTED; BEGIN; {copy} COMMIT")

    def _client(self, *arguments):
        return output_of("mariadb", "--no-defaults", "--batch", "-h127.0.0.1", f"-P{self.port}", "-uroot", *arguments)

    def prepared_branches(self):
        return self.query("mysql", "XA RECOVER")


class Mariadb(MysqlFamily):
    name = "mariadb"
    _user = unprivileged("mysql")
    _server_privileges = {SERVICE: ["PROCESS, REPLICA MONITOR ON *.*"],  # the second for the agent
                          RECOVERY: ["PROCESS ON *.*"], DUMPER: ["SELECT ON mysql.proc"]}

    def _common_flags(self, data):
        return ["--no-defaults", f"--datadir={data}/data", f"--tmpdir={data}", "--skip-name-resolve",
                "--innodb-log-file-size=8M"]

    def _install_command(self, data):
        return ["mariadb-install-db", *self._common_flags(data), "--innodb-flush-log-at-trx-commit=2", "--skip-test-db",
                "--auth-root-authentication-method=normal"]

    def _server_command(self, data):
        # MariaDB 11.4 and later offer TLS by default, which would hide the statements from a proxy.
        return ["/usr/sbin/mariadbd", *self._common_flags(data), "--skip-ssl"]


class Mysql(MysqlFamily):
    """The server from tools/dev/mysql.sh. It offers no TLS, so that a proxy can read the statements."""

    name = "mysql"
    _user = None  # The binary may be readable only by root. Other users ignore --user.
    _binary_log = "--skip-log-bin"
    _server_privileges = {SERVICE: ["XA_RECOVER_ADMIN ON *.*", "SELECT ON performance_schema.*"],
                          RECOVERY: ["XA_RECOVER_ADMIN, PROCESS ON *.*", "SELECT ON performance_schema.*"],
                          DUMPER: ["XA_RECOVER_ADMIN, SHOW_ROUTINE ON *.*"]}

    def _mysqld(self, data):
        return [ROOT / "build/mysql/mysqld", "--no-defaults", f"--datadir={data}/data", f"--tmpdir={data}",
                "--user=root", "--secure-file-priv=", "--innodb-redo-log-capacity=32M", "--innodb-doublewrite=OFF",
                "--tls-version=", "--auto-generate-certs=OFF"]

    def _install_command(self, data):
        return [*self._mysqld(data), "--initialize-insecure"]

    def _server_command(self, data):
        return [*self._mysqld(data), "--mysqlx=OFF", self._binary_log]


class Sqlite:
    """A directory of SQLite files, with the interface of a server."""

    name, port, recovery_user = "sqlite", None, None

    def __init__(self, sandbox):
        self._directory = sandbox.directory()

    def url(self, database, user=None):
        return f"sqlite:{self._directory / database}"

    def connect(self, database):
        return contextlib.closing(sqlite3.connect(self._directory / database, timeout=30, isolation_level=None))

    def query(self, database, sql):
        """Returns the values of all rows as one list of strings."""
        with self.connect(database) as connection:
            return [str(value) for statement in sql.split(";") for row in connection.execute(statement) for value in row]

    def create(self, database):
        self.query(database, "PRAGMA journal_mode = WAL")

    def prepared_branches(self):
        """Returns no branches, because SQLite's are rows of vow_branch."""
        return []


class Node:
    listeners = ("client.listen", "peer.listen", "http.listen", "seata.listen", "seata.metadata_listen")

    def __init__(self, name, tls=None, host=LOOPBACK):
        self.name, self.host = name, host
        self._tls = tls
        self.ports = {key: free_port() for key in self.listeners}
        self.settings = {"node.name": name, **{key: self.address(key) for key in self.ports}}
        self.data = self.flags = self.process = None

    def spawn(self, sandbox, data, flags=(), vow=(VOW,), **options):
        """Starts the process, and does not wait for it. `vow` is the binary, after any prefix of the command."""
        self.data = data
        self.flags = [f"--node.data={data}", *(f"--{key}={value}" for key, value in self.settings.items()), *flags]
        self.process = sandbox.spawn(self.name, [*vow, "serve", *self.flags], **options)

    def respawn(self, sandbox, vow):
        """Starts another binary with the same flags. The earlier process must have ended."""
        self.process = sandbox.spawn(self.name, [vow, "serve", *self.flags])

    def address(self, key):
        return f"{self.host}:{self.ports[key]}"

    def connect(self, tls, timeout):
        """Returns an HTTP connection for many requests."""
        return http_connection(self.host, self.ports["http.listen"], tls, timeout)

    def call(self, path, body=None, method=None, headers=(), timeout=120):
        """Calls /v1/PATH, and returns the status and the decoded response. A body makes POST the default method."""
        method = method or ("GET" if body is None else "POST")
        data = None if body is None else json.dumps(body, ensure_ascii=False).encode()
        response, text = request(self.ports["http.listen"], method, f"/v1/{path}", data, headers, timeout, self._tls,
                                 self.host)
        return response.status, json.loads(text)

    def get(self, path):
        return json.loads(self._get_body(path))

    def metrics(self):
        return self._get_body("/metrics").decode()

    def _get_body(self, path):
        response, body = request(self.ports["http.listen"], "GET", path, timeout=10, tls=self._tls, host=self.host)
        if response.status != 200:
            raise OSError(f"GET {path} failed with status {response.status}: {body}")
        return body

    def is_leader(self):
        try:
            return self.get("/v1/cluster")["is_leader"]
        except OSError:
            return False


class Cluster:
    def __init__(self, sandbox, size=3, flags=(), secure=False, launcher=lambda name: (), vow=(VOW,), new_node=Node,
                 hosts=(LOOPBACK,)):
        """`launcher` returns the prefix of a node's command. `vow` is the binary, after the prefix of all commands.

        The nodes' certificate is valid for `hosts`.
        """
        self._vow = vow
        tls, self.certificates, self._credentials = None, None, []
        if secure:
            tls, tls_flags = self._create_certificates(sandbox.directory(), hosts)
            flags = [*flags, *tls_flags]

        self.nodes = [new_node(f"node-{number}", tls) for number in range(size)]
        peers = ",".join(node.settings.get("peer.advertise", node.address("peer.listen")) for node in self.nodes)
        for node in self.nodes:
            node.spawn(sandbox, sandbox.directory(), [f"--cluster.initial={peers}", *flags],
                       [*launcher(node.name), *vow])
        self.wait_until_healthy()

    def _create_certificates(self, directory, hosts):
        """Returns the TLS context of an administrator, and the flags of a node."""
        for arguments in (["create-ca"], ["create-node", *hosts], ["create-client", "admin"]):
            output_of(*self._vow, "cert", *arguments, "--dir", directory)
        self.ca_file, certificate, key = directory / "ca.crt", directory / "admin.crt", directory / "admin.key"
        self._credentials = ["--ca-file", self.ca_file, "--cert-file", certificate, "--key-file", key]
        self.certificates = directory
        tls = client_context(directory, "admin")
        return tls, [f"--tls.ca_file={self.ca_file}", f"--tls.cert_file={directory}/node.crt",
                     f"--tls.key_file={directory}/node.key", "--auth.admins=admin"]

    def admit_services(self):
        """Returns the environment of a service that may use every resource of a secure cluster."""
        self.vow("grant", "set", "cert:admin", "--role=participant", "--reason=vow audit opens a session")
        return self.admit_token("bank", serves="*", uses="*")

    def admit_token(self, name, serves, uses):
        """Creates the token of an initiator and participant, and returns the environment of its service."""
        token = json.loads(self.vow("token", "create", name, "--reason=test", "--output=json"))["secret"]
        self.vow("grant", "set", f"token:{name}", "--role=initiator,participant", f"--serves={serves}", f"--uses={uses}",
                 "--reason=test")
        return {"VOW_CA_FILE": str(self.ca_file), "VOW_TOKEN": token}

    def admit_certificate(self, name, roles, pattern):
        """Creates a client certificate whose principal may serve and use the names that match a pattern."""
        output_of(*self._vow, "cert", "create-client", name, "--dir", self.certificates)
        self.vow("grant", "set", f"cert:{name}", f"--role={','.join(roles)}", f"--serves={pattern}",
                 f"--uses={pattern}", "--reason=test")

    def addresses(self, key):
        return ",".join(node.address(key) for node in self.nodes)

    def use_binary(self, vow):
        """Selects the binary for later commands."""
        self._vow = [vow]

    def command(self, *arguments):
        """Returns a command line that addresses the cluster."""
        return [*self._vow, *arguments, "--endpoints", self.addresses("http.listen"), *self._credentials]

    def vow(self, *arguments, **options):
        return output_of(*self.command(*arguments), **options)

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
