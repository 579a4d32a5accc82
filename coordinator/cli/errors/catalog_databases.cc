// VOW-51xx: 10 to 29 are for PostgreSQL, 30 to 49 for MariaDB and MySQL, 50 to 69 for SQLite.
#include "coordinator/cli/errors/catalog.h"

namespace vow::cli {
namespace {

constexpr std::string_view fix_branch_table =
    "`vow doctor --fix` creates a missing table, and `vow doctor --print-sql` prints its SQL. If the columns "
    "differ, another application or version created it; identify it before renaming or dropping it.";

const Explanation database_entries[] = {
    {"VOW-5110", "PostgreSQL misconfigured",
     "PostgreSQL is not configured to store prepared branches safely.",
     "max_prepared_transactions is 0, fsync or full_page_writes is off, the server is read-only or older "
     "than version 12, or the role cannot read pg_prepared_xacts.",
     "Change the settings named in the message."},
    {"VOW-5111", "PostgreSQL prepare disabled",
     "A branch could not be prepared, because max_prepared_transactions is 0.",
     "That is PostgreSQL's default. The setting was reset, or this is not the server that was checked at "
     "startup.",
     "Set max_prepared_transactions to at least max_connections and restart the server."},
    {"VOW-5112", "PostgreSQL permission denied",
     "This role may not commit or roll back the prepared transaction.",
     "Another role prepared it. Only that role or a superuser can finish it.",
     "Use the same role in all processes that serve this resource."},
    {"VOW-5113", "PostgreSQL wrong database",
     "The branch was prepared in another database on this PostgreSQL server.",
     "The connection string changed, or two databases share a resource name.",
     "Connect the resource to the database where the branch was prepared, and give each database its own "
     "resource name."},
    {"VOW-5114", "PostgreSQL max_prepared_transactions", "PostgreSQL allows too few prepared transactions.",
     "max_prepared_transactions is 0 (the default) or less than max_connections. Every session may prepare a "
     "transaction while earlier ones still await their outcome.",
     "Set max_prepared_transactions to at least max_connections with ALTER SYSTEM, and restart the server."},
    {"VOW-5115", "PostgreSQL pg_prepared_xacts denied", "This role may not read pg_prepared_xacts.",
     "The privilege was revoked from PUBLIC. Without it, recovery cannot find prepared branches after a "
     "crash.",
     "Run GRANT SELECT ON pg_catalog.pg_prepared_xacts for the role."},
    {"VOW-5116", "PostgreSQL fsync off", "PostgreSQL can lose prepared transactions on power failure.",
     "fsync is off.",
     "Run ALTER SYSTEM SET fsync = on and SELECT pg_reload_conf(). In tests, options::allow_non_durable "
     "disables this check."},
    {"VOW-5117", "PostgreSQL full_page_writes off",
     "A power failure can tear pages in PostgreSQL and lose prepared transactions.",
     "full_page_writes is off.",
     "Run ALTER SYSTEM SET full_page_writes = on and SELECT pg_reload_conf(). In tests, "
     "options::allow_non_durable disables this check."},
    {"VOW-5118", "PostgreSQL asynchronous commit",
     "Other PostgreSQL sessions use a non-default commit durability (informational).",
     "synchronous_commit is not `on`. Branches enable it for themselves.", "No action is needed."},
    {"VOW-5119", "PostgreSQL too old", "The PostgreSQL server is older than version 12.",
     "Older versions are not supported.", "Upgrade the server."},
    {"VOW-5120", "PostgreSQL read-only", "The PostgreSQL server does not accept writes.",
     "It is a standby, or default_transaction_read_only is on for this role or database.",
     "Connect to the primary (target_session_attrs=read-write), or turn default_transaction_read_only off."},
    {"VOW-5121", "PostgreSQL connection pooler", "The connection to PostgreSQL goes through a pooler.",
     "Branches that wait for locks can take all server connections of the pooler. The commits that would "
     "release those locks then wait until the branches time out.",
     "Set options::phase_two_connect to a separate pool or to the server, or make the pool at least as large "
     "as "
     "options::max_connections + 2, summed over all processes."},
    {"VOW-5122", "PostgreSQL vow_branch",
     "Table vow_branch in PostgreSQL is missing, has unexpected columns, or is not accessible.",
     "The table records actions (TCC, hooks). The SDK creates it on demand if it has the privilege.",
     fix_branch_table},
    {"VOW-5123", "PostgreSQL idle timeout", "PostgreSQL terminates idle sessions (informational).",
     "idle_in_transaction_session_timeout or a similar setting is enabled. A branch that is idle for longer "
     "is rolled back; prepared branches are not affected.",
     "Keep the idle time of branches below the timeout."},
    {"VOW-5124", "PostgreSQL max_connections",
     "PostgreSQL accepts fewer connections than one process may open.",
     "The server's max_connections, minus those reserved for superusers, is below options::max_connections.",
     "Raise the server's max_connections, or lower options::max_connections."},
    {"VOW-5126", "PostgreSQL asynchronous replication",
     "A PostgreSQL failover can lose prepared transactions and commits (informational).",
     "Replication is asynchronous: synchronous_standby_names is empty.",
     "List the failover candidates in synchronous_standby_names, or accept the risk."},

    {"VOW-5127", "PostgreSQL rejected a statement",
     "PostgreSQL rejected one of Vow's own statements. It is not retried.",
     "The role lacks a privilege, such as the right to create vow_fence, or its search_path names no schema.",
     "Run `vow doctor` as this role. `vow doctor --print-sql postgresql` prints the SQL for Vow's tables."},
    {"VOW-5130", "MySQL too old",
     "The MariaDB or MySQL server rolls back a prepared transaction when its connection closes.",
     "The server is older than MariaDB 10.5 or MySQL 5.7.7.", "Upgrade the server."},
    {"VOW-5131", "Galera cluster", "The MariaDB or MySQL server is part of a Galera cluster.",
     "Galera does not replicate prepared transactions.", "Use a server with standard replication."},
    {"VOW-5132", "MySQL log not flushed", "MariaDB or MySQL can lose prepared transactions on power failure.",
     "innodb_flush_log_at_trx_commit is not 1.",
     "Set it to 1, also in the server's configuration file. In tests, add this code to "
     "options::ignored_findings."},
    {"VOW-5133", "MySQL read-only", "The MariaDB or MySQL server does not accept writes.",
     "read_only or super_read_only is set, probably because it is a replica.",
     "Connect to the primary, or run SET GLOBAL read_only = 0."},
    {"VOW-5134", "MySQL binary log not synced",
     "MariaDB or MySQL replicas can diverge after a power failure (warning).",
     "The binary log is enabled and sync_binlog is not 1.",
     "Set sync_binlog to 1, also in the server's configuration file."},
    {"VOW-5135", "MySQL default engine",
     "New MariaDB or MySQL tables use a non-transactional engine (warning).",
     "default_storage_engine is not InnoDB.", "Set it to InnoDB, also in the server's configuration file."},
    {"VOW-5136", "MySQL non-transactional tables",
     "Changes to some MariaDB or MySQL tables cannot be prepared or rolled back (warning).",
     "The tables do not use InnoDB, so writes persist regardless of the outcome.",
     "Run ALTER TABLE ... ENGINE = InnoDB, or do not write to these tables in transactions."},
    {"VOW-5137", "MySQL proxy", "The connection to MariaDB or MySQL goes through a proxy.",
     "Proxies such as MaxScale and ProxySQL may route a branch's statements to different sessions or "
     "servers.",
     "Connect directly. Alternatively, use a listener that pins each connection to one session on the "
     "primary, and add this code to options::ignored_findings."},
    {"VOW-5138", "MySQL XA RECOVER denied", "This MariaDB or MySQL user may not run XA RECOVER.",
     "MySQL 8 requires a privilege for it. Without it, recovery cannot find prepared branches after a crash.",
     "Run GRANT XA_RECOVER_ADMIN ON *.* for the user."},
    {"VOW-5139", "MySQL read-only detection unavailable",
     "Read-only branches in MariaDB or MySQL cannot be detected and are prepared like others (warning).",
     "This user may not read information_schema.innodb_trx.",
     "Run GRANT PROCESS ON *.* for the user, or set options::detect_read_only to false, which saves a round "
     "trip."},
    {"VOW-5140", "MySQL vow_branch",
     "Table vow_branch in MariaDB or MySQL is missing, has unexpected columns, or is not accessible.",
     "The table records actions (TCC, hooks). The SDK creates it on demand if it has the privilege.",
     fix_branch_table},
    {"VOW-5141", "MySQL max_connections", "MariaDB or MySQL accepts too few connections for one process.",
     "The server's max_connections does not exceed options::max_connections, and each prepared branch holds "
     "a connection.",
     "Raise the server's max_connections, also in its configuration file, or lower "
     "options::max_connections."},
    {"VOW-5142", "MySQL group replication", "The MySQL server uses group replication.",
     "After a failover, the new primary may lack prepared transactions. Vow is not tested with this setup.",
     "Use a server outside the group, or use a single primary and switch it only while no branch is "
     "prepared."},
    {"VOW-5143", "MySQL torn pages",
     "A power failure can tear pages in MariaDB or MySQL and lose prepared transactions.",
     "innodb_doublewrite is off, or innodb_flush_method does not sync.",
     "Set innodb_doublewrite = ON and innodb_flush_method = O_DIRECT, and restart the server."},
    {"VOW-5144", "MySQL vow_branch not InnoDB",
     "Table vow_branch in MariaDB or MySQL uses a non-transactional engine.",
     "The table was created or altered with another engine, or InnoDB is unavailable.",
     "Run ALTER TABLE vow_branch ENGINE = InnoDB."},
    {"VOW-5145", "MySQL lock waits not visible",
     "This MySQL user cannot see lock waits, so deadlocks across databases last until a timeout (warning).",
     "The user may not read performance_schema.", "Run GRANT SELECT ON performance_schema.* for the user."},

    {"VOW-5150", "SQLite library unsupported", "The SQLite library lacks required features.",
     "It is older than 3.37, or was compiled without SQLITE_ENABLE_PREUPDATE_HOOK or SQLITE_THREADSAFE.",
     "Link SQLite 3.37 or later, compiled with both options."},
    {"VOW-5151", "SQLite cannot open file", "SQLite cannot open or initialize the file.",
     "The file is not a SQLite database, or this process may not write to it or create files in its "
     "directory.",
     "See SQLite's error in the message, and correct the path or permissions."},
    {"VOW-5152", "SQLite not in WAL mode",
     "The SQLite database is not in WAL mode. This is informational in `vow doctor`, because the first "
     "branch enables WAL.",
     "WAL cannot be enabled for databases in memory or on network file systems.",
     "Store the database on a local file system that supports shared memory."},
    {"VOW-5153", "SQLite synchronous too low",
     "SQLite can lose prepared branches and commits on power failure.",
     "on_open set PRAGMA synchronous below FULL.",
     "Set it to FULL or EXTRA, or accept the risk with options::allow_non_durable."},
    {"VOW-5154", "SQLite encoding not UTF-8", "The SQLite database is encoded in UTF-16.",
     "Not every string can be stored losslessly in that encoding.",
     "Copy the data into a database created with PRAGMA encoding = 'UTF-8'."},
    {"VOW-5155", "SQLite temporary objects", "The SQLite connection has temporary tables, views or triggers.",
     "on_open created them. Temporary triggers would fire a second time at commit.",
     "Create them on another connection."},
    {"VOW-5156", "SQLite file already open", "This process already has a resource for the SQLite file.",
     "SQLite before 3.51.3 can corrupt a WAL database that one process opens several times.",
     "Use the existing resource."},
    {"VOW-5157", "SQLite used after fork", "A SQLite resource was used in a child process after fork().",
     "A SQLite connection belongs to the process that opened it.",
     "Create the client and its resources in the child."},
    {"VOW-5158", "SQLite recovery lock file",
     "The recovery lock file next to the SQLite database cannot be created or opened.",
     "This process may not create files in that directory, or the file belongs to another user.",
     "Fix the permissions of the file named in the message and of its directory."},
    {"VOW-5159", "SQLite special table", "A SQLite table is WITHOUT ROWID, or cannot be written by branches.",
     "Changes to WITHOUT ROWID tables are tracked by primary key, which is supported. Changes to virtual "
     "tables and some tables with unusual keys cannot be tracked.",
     "No action is needed for WITHOUT ROWID tables. Write to the others outside Vow transactions, or change "
     "their schema."},
    {"VOW-5160", "SQLite WAL corruption bug", "This version of SQLite can corrupt a database in WAL mode.",
     "Versions before 3.51.3 have a bug that occurs when several connections write or checkpoint.",
     "Upgrade to 3.51.3 or later. Until then, open the file with only one connection in one process."},
    {"VOW-5161", "SQLite statement not allowed",
     "The statement is not allowed in a SQLite branch. It had no effect.",
     "It changes the schema or settings, ends the transaction, or writes to another database or an "
     "unsupported table.",
     "Run it outside Vow transactions."},
    {"VOW-5162", "SQLite guard triggers missing",
     "A branch is prepared, but a SQLite table lacks the guard triggers that block other writers.",
     "The triggers were dropped, or the table was created, after the branch was prepared.",
     "Do not write to the table until the branch finishes. The next branch recreates the triggers."},
    {"VOW-5163", "SQLite vow_branch", "Table vow_branch in SQLite is missing or has unexpected columns.",
     "The table stores prepared branches. The first branch creates it.", fix_branch_table},
    {"VOW-5164", "SQLite linked twice", "The process contains two copies of SQLite.",
     "The application and a library each link their own. The copies do not coordinate file locks, so closing "
     "a file in one releases the other's locks.",
     "Link SQLite as a shared library everywhere."},
    {"VOW-5165", "SQLite hook conflict",
     "The application set a preupdate or commit hook on Vow's connection. The transaction is rolled back.",
     "SQLite supports one hook of each kind per connection, and Vow needs both to track changes.",
     "Set the hook on another connection."},
    {"VOW-5166", "tables without version column",
     "Some tables have a version column and others do not (informational).",
     "expect_version() and advance_version() need that column; lock() does not.",
     "Add the column to tables that need optimistic locking."},
    {"VOW-5167", "vow_fence", "Table vow_fence is missing, inaccessible or has unexpected columns.",
     "The table stores fencing tokens. Only fence() needs it, and creates it if the user may create tables.",
     fix_branch_table},
};

}  // namespace

std::span<const Explanation> database_explanations() { return database_entries; }

}  // namespace vow::cli
