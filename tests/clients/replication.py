"""A primary and its synchronous standby behind one address. `Pair` is the interface; the members do each database's part."""
import contextlib
import copy
import signal

from address import Address
from processes import ROOT, wait_until
from servers import Mariadb, Mysql, Postgres, output_of

# The old primary's behaviour toward its clients.
FAILOVERS = {
    "crash": "it dies, and its connections close",
    "switchover": "it closes its connections, and the standby receives everything",
    "silent": "its connections drop all packets",
    "frozen": "its connections stay open, and only TCP responds",
    "read_only": "it keeps its connections until the next failover, but rejects writes",
    "renamed": "it dies, and the new primary has another URL",
}

# After this time, semi-synchronous replication would become asynchronous.
ACKNOWLEDGEMENT_TIMEOUT_MS = 24 * 3600 * 1000


class Pair:
    """Has the interface of a server. Only `url` and `port` pass through the address; queries go directly to the primary."""

    # The failovers during which another fault can be injected.
    double_failovers = ("crash", "switchover", "silent", "frozen", "read_only")

    def __init__(self, sandbox, name, flags=()):
        self.name, self._sandbox = name, sandbox
        self.primary = MEMBERS[name](sandbox, durable=True, flags=[*MEMBERS[name].replication_flags, *flags])
        self.admin_database, self.recovery_user = self.primary.admin_database, self.primary.recovery_user
        self._demoted = None
        self._address = self._new_address()
        self._add_standby_and_open()

    @property
    def port(self):
        return self._address.port

    def url(self, database, user=None):
        return self.primary.url(database, user).replace(f":{self.primary.port}/", f":{self.port}/")

    def query(self, database, sql):
        return self.primary.query(database, sql)

    def create(self, database, options=""):
        self.primary.create(database, options)

    def copy_tables(self, source, target):
        self.primary.copy_tables(source, target)

    def prepared_branches(self):
        return self.primary.prepared_branches()

    def stop_standby(self):
        """Makes every prepare and commit wait, until `start_standby` or a failover."""
        self.standby.stop_receiving()
        self._is_standby_stopped = True

    def start_standby(self):
        self.standby.start_receiving()
        self._is_standby_stopped = False
        self._wait_for_standby()

    def waiting_sessions(self):
        """Returns the IDs of the sessions that wait for the standby."""
        return self.primary.waiting_sessions()

    def interrupt_waits(self, kill=False):
        """Cancels the statements that wait for the standby, or kills their sessions. Returns their number."""
        sessions = self.waiting_sessions()
        self.primary.interrupt(sessions, kill)
        return len(sessions)

    def crash_and_restart(self):
        """Restarts the primary. A stopped standby stays stopped."""
        if self._is_standby_stopped:
            self.primary.crash_and_restart()
        elif self.name == "mariadb":
            # MariaDB can recover a branch whose commit it has logged. The second commit would stop the old standby.
            self.primary.process.kill()
            self._address.disconnect()
            self._discard(self.standby)
            self.primary.crash_and_restart()
            self._add_standby_and_open()
        else:
            self.primary.crash_and_restart()
            self._wait_for_standby()

    def fail_over(self, kind="crash"):
        self.fail_primary(kind)
        self.promote()

    def abandon_primary(self):
        """Promotes the standby. The old primary runs until the next failover, fenced only by its lack of a standby."""
        self._discard_demoted()
        self._demoted = self.primary
        self._address.disconnect()
        self.promote()
        wait_until("the old primary has lost its standby", lambda: not self._demoted.has_standby())

    def stale_standby(self):
        """Returns a copy of the primary that receives nothing more, like an asynchronous standby that lags."""
        stale = self.primary.new_standby()
        stale.stop_receiving()
        return stale

    def independent_copy(self):
        """Returns a writable server with the primary's data and prepared branches, like one from a disk snapshot."""
        server = self.stale_standby()
        server.become_independent()
        return server

    def fail_over_to(self, stale):
        """Promotes a `stale_standby`, which loses all later writes."""
        self._discard(self.standby)
        self.standby = stale
        self.fail_over()

    def fail_primary(self, kind="crash"):
        """Begins one of FAILOVERS. A stopped standby catches up only in the planned ones, `switchover` and `read_only`."""
        assert kind in FAILOVERS, kind
        self._discard_demoted()
        if kind in ("switchover", "read_only"):
            self.start_standby()

        match kind:
            case "read_only":
                # The promotion fences this server: without its standby, it cannot acknowledge a write.
                self.primary.reject_writes()
                self._demoted = self.primary
                return
            case "switchover":
                self._address.disconnect()
                self.primary.drain()
            case "silent":
                self._address.silence()
            case "frozen":
                self._address.freeze()
            case "renamed":
                self._address = self._new_address()
        self._discard(self.primary)

    def promote(self):
        """Ends a failover. New connections reach the new primary from the moment that this returns."""
        self.standby.promote()
        self.primary = self.standby
        self._add_standby_and_open()

    def _new_address(self):
        return self._sandbox.enter_context(contextlib.closing(Address()))

    def _add_standby_and_open(self):
        # An old primary may have writes that the new one lacks, so every standby is a new copy.
        self.standby = self.primary.new_standby()
        self.start_standby()
        self._address.lead_to(self.primary.port)

    def _wait_for_standby(self):
        wait_until(f"the standby is connected; see {self.standby.process.log}", self.primary.has_standby)

    def _discard_demoted(self):
        if self._demoted:
            self._discard(self._demoted)
            self._demoted = None

    def _discard(self, server):
        server.process.kill()
        self._sandbox.spawn(self.name, ["rm", "-rf", server.data])  # in the background, because it can take seconds


class PostgresMember(Postgres):
    replication_flags = ("--synchronous_standby_names=walreceiver", "--wal_keep_size=256MB",
                         "--wal_retrieve_retry_interval=100ms")

    def new_standby(self):
        data = self._sandbox.directory(self._user)
        command = [self._binaries / "pg_basebackup", "-d", self.url("postgres"), "-D", data, "--write-recovery-conf",
                   "--checkpoint=fast", "--wal-method=fetch", "--no-sync", "--no-manifest"]
        self._sandbox.run("postgres", command, user=self._user, directory=data)
        # Otherwise every start would flush thousands of files. A killed process loses nothing without fsync.
        with open(data / "postgresql.auto.conf", "a") as settings:
            settings.write("fsync = off\n")

        standby = copy.copy(self)
        standby.start(data)
        return standby

    def has_standby(self):
        return self.query("postgres", "SELECT 1 FROM pg_stat_replication WHERE sync_state = 'sync'")

    def stop_receiving(self):
        self.process.kill()

    def start_receiving(self):
        if not self.process.is_running():
            self.process.start()
            self.wait_until_ready()

    def waiting_sessions(self):
        return self.query("postgres", "SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep'")

    def interrupt(self, sessions, kill):
        function = "pg_terminate_backend" if kill else "pg_cancel_backend"
        self.query("postgres", "".join(f"SELECT {function}({session});" for session in sessions))

    def reject_writes(self):
        self._configure("default_transaction_read_only = on")

    def drain(self):
        self.process.signal(signal.SIGINT)  # A fast shutdown sends the rest of the log.
        self.process.wait()

    def promote(self):
        self.start_receiving()
        assert self.query("postgres", "SELECT pg_promote()") == ["t"], f"the promotion failed; see {self.process.log}"
        self._configure("fsync = on")

    def become_independent(self):
        """Promotes a stopped standby without letting it catch up. Its writes wait for no standby."""
        (self.data / "standby.signal").unlink()
        self._flags = [flag for flag in self._flags if flag not in self.replication_flags]
        self.start(self.data)
        self._configure("fsync = on")

    def _configure(self, setting):
        self.query("postgres", f"ALTER SYSTEM SET {setting}")
        self.query("postgres", "SELECT pg_reload_conf()")


class SemiSynchronous:
    """The part that MySQL and MariaDB share. Each server starts as a primary, so that a restart never skips a wait."""

    def new_standby(self):
        """Copies this server, which must have no clients. The copy recovers as after a crash."""
        data = self._sandbox.directory(self._user)
        self.query("mysql", "FLUSH LOCAL ENGINE LOGS")
        with self.process.paused():
            output_of("cp", "--archive", "--sparse=always", self.data / "data", data)
        (data / "data/auto.cnf").unlink(missing_ok=True)  # MySQL's server UUID

        standby = copy.copy(self)
        standby.start(data)
        standby.query("mysql", f"SET GLOBAL {self._primary_prefix}_enabled = OFF; {self._follow.format(port=self.port)}")
        return standby

    def has_standby(self):
        return self.query("mysql", f"SHOW GLOBAL STATUS LIKE '{self._primary_prefix}_clients'")[1] != "0"

    def stop_receiving(self):
        self.query("mysql", "STOP REPLICA IO_THREAD")

    def start_receiving(self):
        self.query("mysql", "START REPLICA")

    def waiting_sessions(self):
        """Returns only the first session of a group commit. The others wait for that one."""
        return self._sessions("state LIKE 'Waiting for semi-sync ACK%'")

    def interrupt(self, sessions, kill):
        for session in sessions:
            try:
                self.query("mysql", f"KILL {'CONNECTION' if kill else 'QUERY'} {session}")
            except OSError as error:
                if "Unknown thread id" not in str(error):
                    raise

    def reject_writes(self):
        self.query("mysql", f"SET GLOBAL {self._read_only} = ON")

    def drain(self):
        # A clean shutdown would end the waits for the standby.
        wait_until("the sessions have ended", lambda: not self._sessions("db <> 'mysql'"))

    def promote(self):
        self.stop_receiving()
        wait_until(f"the standby has applied its log; see {self.process.log}", self._has_applied_log)
        self.query("mysql", f"STOP REPLICA; RESET REPLICA ALL; SET GLOBAL {self._primary_prefix}_enabled = ON")

    def become_independent(self):
        self.query("mysql", "STOP REPLICA; RESET REPLICA ALL")

    def _sessions(self, condition):
        return self.query("mysql", f"SELECT id FROM information_schema.processlist WHERE {condition}")

    def _has_applied_log(self):
        names, values = (line.split("\t") for line in self._client("-e", "SHOW REPLICA STATUS").splitlines())
        status = dict(zip(names, values))
        assert not status["Last_SQL_Error"], f"the standby has failed: {status['Last_SQL_Error']}"
        return self.query("mysql", self._is_applied.format(**status)) == ["1"]


class MysqlMember(SemiSynchronous, Mysql):
    replication_flags = (f"--plugin-dir={ROOT}/build/mysql/usr/lib/mysql/plugin",
                         "--plugin-load=semisync_source.so;semisync_replica.so", "--gtid-mode=ON",
                         "--enforce-gtid-consistency=ON", "--replica-parallel-workers=1", "--innodb-use-native-aio=OFF",
                         "--rpl-semi-sync-source-enabled=ON",
                         f"--rpl-semi-sync-source-timeout={ACKNOWLEDGEMENT_TIMEOUT_MS}")
    _binary_log = "--log-bin=binlog"
    _primary_prefix, _read_only = "rpl_semi_sync_source", "super_read_only"
    _follow = ("SET GLOBAL rpl_semi_sync_replica_enabled = ON;"
               "CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = {port}, SOURCE_USER = 'root', "
               "SOURCE_SSL = 0, SOURCE_AUTO_POSITION = 1, SOURCE_CONNECT_RETRY = 1, SOURCE_RETRY_COUNT = 3600, "
               "SOURCE_HEARTBEAT_PERIOD = 1")
    _is_applied = "SELECT GTID_SUBSET('{Retrieved_Gtid_Set}', @@gtid_executed)"


class MariadbMember(SemiSynchronous, Mariadb):
    replication_flags = ("--log-bin=binlog", "--binlog-format=ROW", "--sync-binlog=1", "--log-slave-updates",
                         "--innodb-use-native-aio=OFF", "--rpl-semi-sync-master-enabled=ON",
                         "--rpl-semi-sync-master-wait-point=AFTER_SYNC",
                         f"--rpl-semi-sync-master-timeout={ACKNOWLEDGEMENT_TIMEOUT_MS}")
    # An administrator can still write to a read-only MariaDB, and then waits for the standby forever.
    _primary_prefix, _read_only = "rpl_semi_sync_master", "read_only"
    _follow = ("SET GLOBAL rpl_semi_sync_slave_enabled = ON; SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos;"
               "CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = {port}, MASTER_USER = 'root', "
               "MASTER_SSL = 0, MASTER_USE_GTID = slave_pos, MASTER_CONNECT_RETRY = 1")
    _is_applied = "SELECT MASTER_GTID_WAIT('{Gtid_IO_Pos}', 1) = 0"


MEMBERS = {member.name: member for member in (PostgresMember, MysqlMember, MariadbMember)}
