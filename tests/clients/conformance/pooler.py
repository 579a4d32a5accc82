"""PgBouncer in transaction mode."""
from processes import free_port
from servers import SERVICE, output_of, postgres_binaries, unprivileged

# Round robin moves the clients between server connections.
CONFIGURATION = """
[databases]
* = host=127.0.0.1 port={server_port} user={user}
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {port}
unix_socket_dir =
auth_type = any
pool_mode = transaction
max_client_conn = 300
default_pool_size = {pool_size}
server_round_robin = 1
server_login_retry = 0.1
"""


class Pooler:
    """Has the interface of the server behind it. Only `url`, `port` and `query` lead through the pooler, as the service."""

    def __init__(self, sandbox, server, pool_size=20):
        self._server, self.port = server, free_port()
        self._psql = postgres_binaries() / "psql"

        user = unprivileged("postgres")
        file = sandbox.directory(user) / "pgbouncer.ini"
        file.write_text(CONFIGURATION.format(server_port=server.port, user=SERVICE, port=self.port, pool_size=pool_size))
        file.chmod(0o644)
        sandbox.spawn("pgbouncer", ["/usr/sbin/pgbouncer", file], user=user).wait_for_port(self.port)

    def url(self, database, user=None):
        return self._server.url(database, user).replace(f":{self._server.port}/", f":{self.port}/")

    def query(self, database, sql):
        """Fails until the pooler has reconnected after a failover, so that the checks wait for that."""
        return output_of(self._psql, "-XqAt", "-F ", self.url(database), "-c", sql).split()

    def __getattr__(self, name):
        return getattr(self._server, name)
