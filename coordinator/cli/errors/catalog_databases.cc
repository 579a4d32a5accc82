// Of 51xx, 10 to 29 are PostgreSQL's, 30 to 49 those of MariaDB and MySQL, 50 to 69 SQLite's.
#include "coordinator/cli/errors/catalog_databases.h"

namespace vow::cli {
namespace {

constexpr std::string_view databases = "A participant's database";

const Explanation database_entries[] = {
    {databases, "VOW-5110", "PostgreSQL not fit",
     "The PostgreSQL database is not set up to keep prepared branches safely.",
     "It prepares nothing (max_prepared_transactions = 0), can lose data (fsync or full_page_writes is off), "
     "is read-only, is older than 12, hides pg_prepared_xacts from this role, or is behind a pooler that "
     "mixes its sessions.",
     "The message names each setting and what to set it to."},
    {databases, "VOW-5111", "PostgreSQL prepares nothing",
     "A branch could not be prepared since PostgreSQL has max_prepared_transactions = 0.",
     "That is the default. The setting was changed back, or this is not the server that was checked at the "
     "start.",
     "Set it at least as large as max_connections, and restart the server."},
    {databases, "VOW-5112", "PostgreSQL role may not end it",
     "This role may not commit or roll back a transaction that is prepared in PostgreSQL.",
     "Another role prepared it. Only that one or a superuser may end it.",
     "Let all processes that share this resource connect as the same role."},
    {databases, "VOW-5113", "another PostgreSQL database",
     "The branch was prepared in another database of this PostgreSQL server.",
     "The connection string was changed, or two databases share one resource name.",
     "Connect the resource to the database where the branch was prepared; give each database a name of its "
     "own."},
    {databases, "VOW-5114", "PostgreSQL room to prepare",
     "PostgreSQL has no room, or too little room, for prepared transactions.",
     "max_prepared_transactions is 0, which is the default, or less than max_connections. Each session may "
     "prepare a transaction, and earlier ones may still wait for their outcome.",
     "ALTER SYSTEM SET max_prepared_transactions, at least to max_connections, and restart the server."},
    {databases, "VOW-5115", "PostgreSQL hides what is prepared",
     "This role may not read pg_prepared_xacts in PostgreSQL.",
     "The right was revoked from PUBLIC. Without it, branches that a crash leaves prepared are never found.",
     "GRANT SELECT ON pg_catalog.pg_prepared_xacts to the role."},
    {databases, "VOW-5116", "PostgreSQL without fsync",
     "PostgreSQL can lose prepared transactions when the power fails.", "fsync is off.",
     "ALTER SYSTEM SET fsync = on, and SELECT pg_reload_conf(). For tests, "
     "options::allow_forgetful_server takes the risk."},
    {databases, "VOW-5117", "PostgreSQL pages may tear",
     "PostgreSQL can lose pages when the power fails, and prepared transactions with them.",
     "full_page_writes is off.",
     "ALTER SYSTEM SET full_page_writes = on, and SELECT pg_reload_conf(). For tests, "
     "options::allow_forgetful_server takes the risk."},
    {databases, "VOW-5118", "PostgreSQL commits early",
     "Other sessions of PostgreSQL commit before their changes are on the disk. This is only a note.",
     "synchronous_commit is not on. Branches set it on for themselves.", "Nothing."},
    {databases, "VOW-5119", "PostgreSQL too old", "The PostgreSQL server is older than 12.",
     "Vow was never tested with it.", "Upgrade the server."},
    {databases, "VOW-5120", "PostgreSQL takes no writes", "PostgreSQL takes no changes.",
     "The server is a standby, or default_transaction_read_only is on for this role or database.",
     "Connect to the primary (target_session_attrs=read-write), or set default_transaction_read_only to "
     "off."},
    {databases, "VOW-5121", "PostgreSQL behind a pooler",
     "There is a connection pooler between the client and PostgreSQL.",
     "A pooler that pools transactions spreads the statements of one client session over several server "
     "sessions, so that settings and locks are lost. One that pools sessions is fine.",
     "PgBouncer: pool_mode = session for this database; or connect to the server itself."},
    {databases, "VOW-5122", "vow_branch in PostgreSQL",
     "The table vow_branch is missing in the PostgreSQL database, has other columns, or may not be used.",
     "Actions (tcc, hooks) are recorded there. A program that needs the table creates it, if it has the "
     "right to.",
     "`vow doctor --fix` makes it. If it has other columns, another program or version made it: see what it "
     "is before you rename or drop it."},
    {databases, "VOW-5123", "PostgreSQL ends idle sessions",
     "PostgreSQL ends sessions that are idle for long. This is only a note.",
     "idle_in_transaction_session_timeout or a similar setting is on. A branch that is idle for longer is "
     "rolled back; a prepared branch is not affected.",
     "Let no branch be idle for longer."},
    {databases, "VOW-5124", "PostgreSQL few connections",
     "PostgreSQL takes fewer connections than one process may use.",
     "max_connections, less what superusers have reserved, is below options::connections_max.",
     "Raise max_connections, or lower options::connections_max."},
    {databases, "VOW-5126", "PostgreSQL replicas lag",
     "A failover of PostgreSQL can lose prepared transactions and commits. This is only a note.",
     "Its replicas follow asynchronously: synchronous_standby_names is empty.",
     "Name those that may take over in synchronous_standby_names, or accept the risk."},

    {databases, "VOW-5130", "MySQL too old",
     "The MariaDB or MySQL server rolls a prepared transaction back when its connection closes.",
     "MariaDB before 10.5 and MySQL before 5.7.7 do.", "Upgrade the server."},
    {databases, "VOW-5131", "Galera cluster", "The MariaDB or MySQL server is a node of a Galera cluster.",
     "Such a cluster does not replicate prepared transactions: another node would not have them.",
     "Use a server outside of the cluster, with ordinary replication."},
    {databases, "VOW-5132", "MySQL may forget",
     "MariaDB or MySQL may lose what is prepared when the power fails.",
     "innodb_flush_log_at_trx_commit is not 1, so not every commit is written to the disk.",
     "Set it to 1, also in the server's configuration. For tests, options::accept can name this code."},
    {databases, "VOW-5133", "MySQL read-only", "The MariaDB or MySQL server takes no changes.",
     "It is read_only or super_read_only: probably a replica.",
     "Connect to the primary, or SET GLOBAL read_only = 0."},
    {databases, "VOW-5134", "MySQL binary log may lag",
     "After a loss of power, replicas of MariaDB or MySQL may differ from it. This is advice only.",
     "The binary log is on and sync_binlog is not 1.",
     "Set sync_binlog to 1, also in the server's configuration."},
    {databases, "VOW-5135", "MySQL default engine",
     "MariaDB or MySQL makes new tables with an engine that cannot roll back. This is advice only.",
     "default_storage_engine is not InnoDB.", "Set it to InnoDB, also in the server's configuration."},
    {databases, "VOW-5136", "MySQL tables outside",
     "Changes of some tables of this MariaDB or MySQL database can be neither prepared nor rolled back. This "
     "is advice only.",
     "Their engine is not InnoDB; what is written there stays, whatever the outcome.",
     "ALTER TABLE ... ENGINE = InnoDB, or keep them out of transactions."},
    {databases, "VOW-5137", "MySQL behind a proxy", "A proxy stands before the MariaDB or MySQL server.",
     "MaxScale, ProxySQL and the like may send the statements of one branch to several sessions or servers.",
     "Connect to the server itself; or to a listener that gives each connection one session of the primary, "
     "with this code in options::accept."},
    {databases, "VOW-5138", "MySQL hides what is prepared",
     "This user of MariaDB or MySQL may not run XA RECOVER.",
     "MySQL 8 requires a privilege for it. Without it, branches that a crash leaves prepared are never "
     "found.",
     "GRANT XA_RECOVER_ADMIN ON *.* to the user."},
    {databases, "VOW-5139", "MySQL hides what is read only",
     "In MariaDB or MySQL, branches that changed nothing are prepared like others. This is advice only.",
     "This user may not read information_schema.innodb_trx, which shows whether a branch changed anything.",
     "GRANT PROCESS ON *.* to the user; or set options::find_read_only to false, which spares a round trip."},
    {databases, "VOW-5140", "vow_branch in MySQL",
     "The table vow_branch is missing in the MariaDB or MySQL database, has other columns, or may not be "
     "used.",
     "Actions (tcc, hooks) are recorded there. A program that needs the table creates it, if it has the "
     "right to.",
     "`vow doctor --fix` makes it. If it has other columns, another program or version made it: see what it "
     "is before you rename or drop it."},
    {databases, "VOW-5141", "MySQL few connections",
     "MariaDB or MySQL takes fewer connections than one process may hold.",
     "max_connections is not above options::connections_max, and each prepared branch holds one.",
     "SET GLOBAL max_connections, also in the server's configuration; or lower the option."},
    {databases, "VOW-5142", "MySQL replication group", "The MySQL server is a member of a replication group.",
     "After a failover, the new primary may lack prepared transactions: this was never tested with Vow.",
     "Use a server outside of the group. Or use a single primary, and change it only while nothing is "
     "prepared."},
    {databases, "VOW-5143", "MySQL pages may tear",
     "MariaDB or MySQL can lose pages when the power fails, and prepared transactions with them.",
     "innodb_doublewrite is off, or innodb_flush_method does not sync.",
     "Set innodb_doublewrite = ON and innodb_flush_method = O_DIRECT in its configuration, and restart it."},
    {databases, "VOW-5144", "vow_branch not in InnoDB",
     "The table vow_branch in MariaDB or MySQL has a storage engine that cannot roll back.",
     "Somebody made or changed it so, or the server has no InnoDB.",
     "ALTER TABLE vow_branch ENGINE = InnoDB."},
    {databases, "VOW-5145", "waits not shown",
     "This user of MySQL may not see who waits for locks. This is advice only.",
     "It has no right to read performance_schema.",
     "GRANT SELECT ON performance_schema.* TO the user. Without it, transactions that wait for each other in "
     "different "
     "databases wait until their time is up."},

    {databases, "VOW-5150", "SQLite library not fit", "The SQLite library lacks what branches need.",
     "It is older than 3.37, or compiled without SQLITE_ENABLE_PREUPDATE_HOOK or SQLITE_THREADSAFE. It then "
     "cannot tell which rows change, or be used by several threads.",
     "Link SQLite 3.37 or later, compiled with both."},
    {databases, "VOW-5151", "SQLite file not usable", "SQLite cannot open the file or set it up.",
     "It is no SQLite database, or this process may not write to it or make files beside it.",
     "The message has SQLite's words; correct the path or the rights."},
    {databases, "VOW-5152", "SQLite journal not WAL",
     "The journal of the SQLite database is not in WAL mode. If `vow doctor` says so, the first branch will "
     "change it.",
     "Databases in memory and on network file systems cannot be in WAL mode.",
     "Keep the database in a file on a local file system that has shared memory."},
    {databases, "VOW-5153", "SQLite may forget",
     "SQLite can lose prepared branches and commits when the power fails.",
     "PRAGMA synchronous is below FULL: on_open has lowered it.",
     "Set it to FULL or EXTRA in on_open, or allow the loss by options::may_lose_on_power_failure."},
    {databases, "VOW-5154", "SQLite texts not UTF-8", "The SQLite database holds its texts in UTF-16.",
     "Not every text can be kept exactly in that encoding.",
     "Copy the data into a database made with PRAGMA encoding = 'UTF-8'."},
    {databases, "VOW-5155", "SQLite temporary objects",
     "The SQLite connection has temporary tables, views or triggers.",
     "on_open has made them. Temporary triggers would fire a second time at the commit.",
     "Make them in another connection."},
    {databases, "VOW-5156", "SQLite file in use here",
     "This process already has a resource on the SQLite file.",
     "SQLite before 3.51.3 can damage a file in WAL mode that one process opens several times.",
     "Use the existing resource."},
    {databases, "VOW-5157", "SQLite after fork()", "A SQLite resource was used after fork(), in the child.",
     "A connection to SQLite belongs to the process that opened it.",
     "Make the client and its resources in the child."},
    {databases, "VOW-5158", "SQLite recovery file",
     "The lock file that lets only one process run recovery cannot be created or opened beside the SQLite "
     "database.",
     "This process may not make files in that directory, or the file belongs to another user.",
     "Give it the rights; the message has the file's name."},
    {databases, "VOW-5159", "SQLite table special",
     "A table of the SQLite database is stored in a special way, or branches may not write to it.",
     "Tables WITHOUT ROWID are kept by primary key, which is fine. Virtual tables, and some with unusual "
     "keys, cannot be followed.",
     "Nothing for tables WITHOUT ROWID. Write to the others outside of Vow's transactions, or change them."},
    {databases, "VOW-5160", "SQLite can damage files",
     "This version of SQLite can corrupt a database in WAL mode.",
     "Versions before 3.51.3 can, when several connections write to it or check-point it.",
     "Use 3.51.3 or later; until then let one process alone open the file, by one connection."},
    {databases, "VOW-5161", "SQLite statement not permitted",
     "A statement was refused, because it cannot be part of a branch in SQLite. It had no effect.",
     "It changes the schema or settings, ends the transaction, or writes to another database or to a table "
     "that cannot be kept.",
     "Do that outside of Vow's transactions."},
    {databases, "VOW-5162", "SQLite guards incomplete",
     "A branch is prepared, and a table of the SQLite database does not have the guard triggers that keep "
     "others from writing to it.",
     "Each table gets three when a branch is prepared. Since then somebody dropped some, or made the table.",
     "Let nobody write to that table until the branch has ended. The next branch creates the triggers "
     "again."},
    {databases, "VOW-5163", "vow_branch in SQLite",
     "The table vow_branch of the SQLite database is missing or has other columns.",
     "Prepared branches are recorded there. The first branch creates the table.",
     "Nothing if it is missing; `vow doctor --fix` makes it now. If it has other columns, another program or "
     "version made it: see what it is before you rename or drop it."},
    {databases, "VOW-5164", "Two copies of SQLite", "The process has two copies of SQLite.",
     "One is in the program, and another in a library that it loads. Both lock files, and do not know of "
     "each "
     "other: when one closes a file, the locks of the other are gone.",
     "Link SQLite as a shared library everywhere."},
    {databases, "VOW-5165", "SQLite hook in the way",
     "The program has set a preupdate hook or a commit hook on the connection that Vow uses.",
     "SQLite has room for one of each, and Vow needs them to know what a branch changes.",
     "Do what needs the hook on another connection. The transaction is rolled back."},
    {databases, "VOW-5166", "tables without versions",
     "Some tables of the database have a column for versions, and others do not.",
     "expect() and advance() compare that column, so they cannot be used on the others. lock() needs none.",
     "Nothing, unless rows of these tables are to be locked optimistically. Then add the column."},
};

}  // namespace

std::span<const Explanation> database_explanations() { return database_entries; }

}  // namespace vow::cli
