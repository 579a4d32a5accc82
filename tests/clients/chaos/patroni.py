"""PostgreSQL under Patroni, behind HAProxy. docs/operate/runbooks/database-failover.md quotes these settings."""
import json
import signal

from processes import free_port, wait_until
from servers import Postgres, postgres_binaries, request, unprivileged

USER = unprivileged("postgres")

CLUSTER_SETTINGS = {
    "ttl": 20, "loop_wait": 2, "retry_timeout": 5, "synchronous_mode": True, "synchronous_mode_strict": True,
    "postgresql": {
        "use_pg_rewind": True,
        "parameters": {"max_prepared_transactions": 100, "max_connections": 300, "wal_retrieve_retry_interval": "1s"},
    },
}

HAPROXY_SETTINGS = """\
global
    maxconn 1000
listen primary
    bind 127.0.0.1:{port}
    mode tcp
    timeout connect 4s
    timeout client 30m
    timeout server 30m
    timeout check 2s
    option httpchk OPTIONS /primary
    http-check expect status 200
    default-server inter 1s fall 3 rise 2 on-marked-down shutdown-sessions
"""

WAIT_FOR_PREPARED_BRANCH = """
DO $$ BEGIN
    WHILE NOT EXISTS (SELECT FROM pg_prepared_xacts) LOOP PERFORM pg_sleep(0.005); END LOOP;
END $$"""

# Patroni detaches PostgreSQL. In these namespaces, it still dies with its member, and leaks no shared memory.
IN_NAMESPACES = ("unshare", "--map-current-user", "--pid", "--mount-proc", "--ipc", "--kill-child")


class Patroni(Postgres):
    """Three members that fail over like a `Pair`, except that Patroni promotes. All queries pass through HAProxy."""

    # A switchover could finish before the second fault.
    double_failovers = ("crash", "frozen")

    def __init__(self, sandbox):
        self._sandbox, self._psql = sandbox, postgres_binaries() / "psql"
        etcd_port = start_etcd(sandbox)
        self._members = [Member(sandbox, f"patroni-{number}", etcd_port) for number in range(3)]
        self._primary = wait_for_role("primary", self._members)

        self.port = free_port()
        self.process = start_haproxy(sandbox, self.port, self._members)
        self._wait_for_standbys()
        self._create_users()

    def fail_over(self, kind):
        self.fail_primary(kind)
        self.promote()

    def fail_primary(self, kind):
        standby = self._wait_for_standbys()
        assert self._primary.has_role("primary"), f"the primary has changed without a fault; see {self._primary.process.log}"

        # Under a light load, a random moment would rarely leave the new primary a branch to finish.
        self.query("postgres", WAIT_FOR_PREPARED_BRANCH)
        match kind:
            case "crash":
                self._primary.process.kill()
            case "frozen":
                self._primary.process.signal_tree(signal.SIGSTOP)
            case "switchover":
                self._sandbox.spawn("patronictl", ["patronictl", "-c", standby.settings, "switchover", "--force",
                                                   "--candidate", standby.name])

    def promote(self):
        """Waits until Patroni has chosen another primary. The old one returns at that moment, unaware of it."""
        previous = self._primary
        self._primary = wait_for_role("primary", [member for member in self._members if member is not previous])
        previous.resume()

    def _wait_for_standbys(self):
        """Returns the synchronous standby, once the previous primary has rejoined."""
        streaming = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND application_name ^@ 'patroni'"
        wait_until(f"both standbys are streaming; see {self._sandbox.logs}",
                   lambda: self.query("postgres", streaming) == ["2"], timeout=180, interval=0.5)
        return wait_for_role("synchronous", self._members)


class Member:
    """A Patroni process and its PostgreSQL server."""

    def __init__(self, sandbox, name, etcd_port):
        self.name, self.port, self.api_port = name, free_port(), free_port()
        directory = sandbox.directory(USER)
        self.settings, self._data = directory / "patroni.yml", directory / "data"

        self.settings.write_text(json.dumps({
            "scope": "chaos",
            "name": name,
            # With `etcd3`, a frozen primary of Patroni 3.0.2 can overwrite its successor's leader key when it resumes.
            "etcd": {"host": f"127.0.0.1:{etcd_port}"},
            "restapi": addresses(self.api_port),
            "watchdog": {"mode": "off"},  # It would reboot this machine.
            "bootstrap": {"dcs": CLUSTER_SETTINGS, "initdb": ["no-sync", {"locale": "C"}, {"encoding": "UTF8"}]},
            "postgresql": {
                **addresses(self.port),
                "bin_dir": str(postgres_binaries()),
                "data_dir": str(self._data),
                "pgpass": str(directory / "pgpass"),
                "authentication": {"superuser": {"username": Postgres.superuser}, "replication": {"username": "replicator"}},
                "basebackup": ["no-sync", {"checkpoint": "fast"}],
                "parameters": {"unix_socket_directories": "", "dynamic_shared_memory_type": "sysv"},
            },
        }))
        self.process = sandbox.spawn(name, [*IN_NAMESPACES, "patroni", self.settings], user=USER, directory=directory)

    def has_role(self, role):
        response, _ = request(self.api_port, "GET", f"/{role}", timeout=5)
        return response.status == 200

    def resume(self):
        if self.process.is_running():
            self.process.signal_tree(signal.SIGCONT)
        else:
            (self._data / "postmaster.pid").unlink()  # The new namespace reuses this process ID.
            self.process.start()


def addresses(port):
    return {"listen": f"127.0.0.1:{port}", "connect_address": f"127.0.0.1:{port}"}


def wait_for_role(role, members):
    return wait_until(f"Patroni has a {role} member; see {members[0].process.log}",
                      lambda: next((member for member in members if member.has_role(role)), None), interval=0.2)


def start_etcd(sandbox):
    """Returns the port for clients."""
    port = free_port()
    url, peer_url = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{free_port()}"
    command = ["etcd", "--enable-v2", f"--data-dir={sandbox.directory()}", f"--listen-client-urls={url}",
               f"--advertise-client-urls={url}", f"--listen-peer-urls={peer_url}"]
    sandbox.spawn("etcd", command).wait_for_port(port)
    return port


def start_haproxy(sandbox, port, members):
    servers = [f"    server {member.name} 127.0.0.1:{member.port} check port {member.api_port}\n" for member in members]
    settings = sandbox.directory() / "haproxy.cfg"
    settings.write_text(HAPROXY_SETTINGS.format(port=port) + "".join(servers))
    return sandbox.spawn("haproxy", ["/usr/sbin/haproxy", "-db", "-f", settings])
