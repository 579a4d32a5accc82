# Code generated from common/errors by `./dev generate`. DO NOT EDIT.
# ruff: noqa: E501
# fmt: off

from typing import Literal, NamedTuple


class Template(NamedTuple):
    code: str
    kind: str
    outcome: Literal["committed", "rolled_back", "unknown"]
    retryable: bool
    message: str
    remedy: str
    mysql_numbers: tuple[int, ...] = ()


class Code:
    """The codes of the errors that this SDK raises, by the names of their entries in the catalog."""

    OUTCOME_UNKNOWN = "VOW-2008"
    ENLISTMENT_MISMATCH = "VOW-2109"
    NO_COORDINATOR = "VOW-5001"
    STOPPED = "VOW-5002"
    USED_AFTER_FORK = "VOW-5003"
    INVALID_OPTIONS_OR_ARGUMENTS = "VOW-5004"
    TRANSACTION_FINISHED = "VOW-5005"
    DEADLINE_EXCEEDED = "VOW-5006"
    INCOMPLETE_CALL = "VOW-5007"
    MISSING_CONTEXT = "VOW-5008"
    MISSING_BRANCH_LIST = "VOW-5009"
    UNKNOWN_ACTION = "VOW-5010"
    LATE_OR_DUPLICATE_REQUEST = "VOW-5012"
    BRANCH_RECORD_MISSING = "VOW-5016"
    ROLLBACK_OF_COMMITTED_BRANCH = "VOW-5017"
    SHARED_BRANCH_IN_USE = "VOW-5018"
    LOCAL_COMMIT_IN_DOUBT = "VOW-5019"
    SERVICE_CALL_FAILED = "VOW-5020"
    SERVICE_NOT_RESPONDING = "VOW-5021"
    TRANSIENT_FAILURE = "VOW-5023"
    SAGA_STEP_NOT_REGISTERED = "VOW-5030"
    SAGA_DATA_TOO_LARGE = "VOW-5032"
    SAGA_STEP_IN_DOUBT = "VOW-5033"
    SAGA_STATE_UNKNOWN = "VOW-5035"
    SAGA_REQUEST_REJECTED = "VOW-5036"
    SAGA_STEPS_ROW_LOST = "VOW-5037"
    LOCK_TIMEOUT = "VOW-5041"
    LOCK_DEADLOCK = "VOW-5042"
    LOCK_LOST = "VOW-5043"
    ACCESS_DENIED = "VOW-5046"
    RESOURCE_USED_TWICE = "VOW-5060"
    MODE_NOT_SUPPORTED_BY_THIS_SDK = "VOW-5061"
    UNTRUSTED_CALLER = "VOW-5063"
    HOST_DOES_NOT_TAKE_PART = "VOW-5064"
    TRANSACTION_REQUIRED = "VOW-5065"
    HANDLER_DID_NOT_USE_THE_TRANSACTION = "VOW-5066"
    DATABASE_NOT_ENLISTED = "VOW-5067"
    CONFLICTING_DATABASE_SESSIONS = "VOW-5068"
    UNCOMMITTED_WRITES = "VOW-5069"
    BODY_TOO_LARGE_TO_BUFFER = "VOW-5071"
    DUPLICATE_CALL_IN_A_REGISTERED_TRANSACTION = "VOW-5073"
    ROLLBACK_NOT_FINISHED = "VOW-5074"
    COMMITTED_BY_ANOTHER_CLIENT = "VOW-5075"
    DATABASE_TRANSACTION_HAS_FAILED = "VOW-5078"
    MESSAGE_TABLE_UNAVAILABLE = "VOW-5082"
    OUTBOX_IN_SQLITE = "VOW-5083"
    NO_CONSISTENT_SNAPSHOT = "VOW-5087"
    SNAPSHOT_REJECTED = "VOW-5088"
    SNAPSHOT_ENDED = "VOW-5089"
    POSTGRESQL_MISCONFIGURED = "VOW-5110"
    POSTGRESQL_WRONG_ROLE_OR_DATABASE = "VOW-5112"
    POSTGRESQL_MAX_PREPARED_TRANSACTIONS = "VOW-5114"
    DATABASE_ACCESS_DENIED = "VOW-5127"
    DATABASE_VERSION_UNSUPPORTED = "VOW-5130"
    GALERA_OR_GROUP_REPLICATION = "VOW-5131"
    COMMITS_NOT_DURABLE = "VOW-5132"
    DATABASE_READ_ONLY = "VOW-5133"
    DATABASE_PROXY_OR_POOLER = "VOW-5137"
    CANNOT_LIST_PREPARED_TRANSACTIONS = "VOW-5138"
    MYSQL_NON_TRANSACTIONAL_ENGINE = "VOW-5144"
    SQLITE_CANNOT_OPEN_FILE = "VOW-5151"
    SQLITE_NOT_IN_WAL_MODE = "VOW-5152"
    STATEMENT_NOT_ALLOWED_IN_A_BRANCH = "VOW-5161"
    WRONG_DATABASE = "VOW-5170"
    CONNECTION_POOL_EXHAUSTED = "VOW-5210"
    BRANCH_ROLLED_BACK_BY_THE_DATABASE = "VOW-5216"
    TRANSACTION_ENDED_BY_APPLICATION = "VOW-5217"
    PREPARE_IN_DOUBT = "VOW-5219"
    PHASE_TWO_OR_RECOVERY_DELAYED = "VOW-5221"
    BRANCH_COMMITTED_MANUALLY = "VOW-5222"
    BRANCH_LOST = "VOW-5223"
    DATABASE_CONNECTION_FAILED = "VOW-5230"
    MYSQL_SESSION_RESET = "VOW-5238"
    DATABASE_STATEMENT_FAILED = "VOW-5249"
    SQLITE_BUSY = "VOW-5250"


ERRORS = {
    "in_doubt": Template("VOW-2008", "OutcomeUnknown", "unknown", False,
        "the outcome of '{}' is unknown: timed out waiting for the coordinator ({})",
        "do not retry; call Client.wait_for_outcome() to get the outcome once a coordinator is reachable"),
    "shared_branch_unreachable": Template("VOW-2109", "RolledBack", "rolled_back", True,
        "cannot reach the shared branch on {}: {}",
        "the transaction can be retried; if this is frequent, let the service's instances reach each other; if another service uses the same database, use the call mode separate; see `vow explain VOW-2109`"),
    "no_coordinator": Template("VOW-5001", "Unavailable", "rolled_back", True,
        "cannot run '{}': timed out waiting for the cluster's leader ({})",
        "check that the cluster is running (`vow cluster status`) and that Client(endpoints=...) or VOW_ENDPOINTS lists its members"),
    "saga_unavailable": Template("VOW-5001", "Unavailable", "rolled_back", True,
        "no coordinator accepted the saga request, so it had no effect: {}",
        "check the cluster with `vow cluster status`, then repeat the request"),
    "lock_unavailable": Template("VOW-5001", "Unavailable", "rolled_back", True,
        "no coordinator accepted the request for the lock '{}': {}",
        "check the cluster with `vow cluster status`, then request the lock again"),
    "stopped": Template("VOW-5002", "Unavailable", "rolled_back", False,
        "'{}' was cancelled by its caller before it began",
        "no work was done"),
    "used_after_fork": Template("VOW-5003", "Misuse", "rolled_back", False,
        "cannot use a client that was created before fork(): its threads run in the parent process",
        "create a new client in the child process"),
    "bad_options": Template("VOW-5004", "Misuse", "rolled_back", False,
        "{}",
        "{}"),
    "session_lock": Template("VOW-5004", "Misuse", "rolled_back", False,
        "cannot call {} in a transaction on {}: the lock would be released before the transaction commits",
        "use pg_advisory_xact_lock or SELECT FOR UPDATE, which last until the commit, or a named lock with a fence"),
    "registered_saga": Template("VOW-5004", "Misuse", "rolled_back", False,
        "a registered transaction cannot start a saga or perform a saga step",
        "start the saga after the commit, or use a transaction without the option `registered`"),
    "registered_share": Template("VOW-5004", "Misuse", "rolled_back", False,
        "cannot use the call mode `shared` for {}: a registered transaction has no prepare phase",
        "do the work in one call, or use the call mode `separate` if the calls use different rows"),
    "sharing_unsupported": Template("VOW-5004", "Misuse", "rolled_back", False,
        "cannot use the call mode `shared`: {} is of a release before 0.3.0",
        "upgrade it; until then, do the work in one call, or use the call mode `separate` if the calls use different rows"),
    "seata_needs_registered": Template("VOW-5004", "Misuse", "rolled_back", False,
        "cannot call {}: a Seata service can join only a registered transaction",
        "begin the transaction with the option `registered`, which is registered=True in this SDK"),
    "invalid_message": Template("VOW-5004", "Misuse", "rolled_back", False,
        "invalid message: {}",
        "correct the argument; the transaction cannot commit without its message"),
    "transaction_finished": Template("VOW-5005", "Misuse", "rolled_back", False,
        "cannot use {}: the transaction is already committing or finished",
        "do all work inside the function passed to run(), and do not keep the tx after it returns"),
    "late_work": Template("VOW-5005", "Misuse", "rolled_back", False,
        "cannot use {}: the work has outlived its transaction",
        "finish the work before the function or handler returns, move it to vow.after_commit(), or set Client(defer_late_work=True), so that it waits for the commit"),
    "late_work_not_committed": Template("VOW-5005", "RolledBack", "rolled_back", False,
        "cannot use {}: the work has waited for '{}', which is not known to have committed",
        "to run the work whatever the outcome, start it with vow.without_transaction()"),
    "deadline_passed": Template("VOW-5006", "RolledBack", "rolled_back", True,
        "the branch on {} cannot {}: the transaction's deadline has passed",
        "raise the transaction's timeout, or shorten the transaction"),
    "database_deadline_passed": Template("VOW-5006", "RolledBack", "rolled_back", True,
        "{name} cannot {}: the transaction's deadline has passed by the database's clock",
        "raise the transaction's timeout, or check for clock skew between the database and the coordinator"),
    "incomplete_call": Template("VOW-5007", "RolledBack", "rolled_back", True,
        "cannot commit '{}': a call to another service was not completed",
        "pass every successful response to Call.complete(), and raise if a call fails"),
    "bad_context": Template("VOW-5008", "Misuse", "rolled_back", False,
        "cannot serve '{}': the request has no valid vow-context or TX_XID header",
        "send the headers from Transaction.call() unchanged, and use compatible SDK versions on both sides; if the caller uses Seata, check that no proxy or server drops TX_XID because of its underscore"),
    "unregistered_xid": Template("VOW-5008", "Misuse", "rolled_back", False,
        "cannot serve '{}': the request has only the header TX_XID, which does not name a registered transaction",
        "begin a transaction that passes through a Seata service with the option `registered`; a Seata client must begin its transaction on Vow, and not on a Seata server"),
    "conflicting_xids": Template("VOW-5008", "Misuse", "rolled_back", False,
        "cannot serve '{}': the headers vow-context and TX_XID name different transactions",
        "make a Seata service send only TX_XID, and not a copy of the vow-context that it has received"),
    "bad_response": Template("VOW-5009", "RolledBack", "rolled_back", False,
        "a service's response does not list its prepared branches: {}",
        "check the service's data, because its work may have committed; make it return the headers from Client.serve() unchanged or, if it uses Seata, mark the call as `seata` and begin with registered=True"),
    "action_unknown": Template("VOW-5010", "Error", "unknown", True,
        "cannot finish {name}: this process has no action{}",
        "register the action at startup under its original name; Vow retries automatically"),
    "already_tried": Template("VOW-5012", "Error", "rolled_back", True,
        "duplicate request: branch {branch} was already tried as {name}",
        "the first request may still succeed"),
    "already_cancelled": Template("VOW-5012", "RolledBack", "rolled_back", True,
        "branch {branch} was cancelled before it completed",
        "its transaction is rolled back"),
    "already_committed": Template("VOW-5012", "Error", "committed", False,
        "duplicate request: branch {branch} is already committed",
        "no action is needed: the first request did the work"),
    "duplicate_branch": Template("VOW-5012", "Error", "rolled_back", True,
        "branch {branch} was finished by another request, so this duplicate is rolled back",
        "no action is needed: the work takes effect at most once"),
    "duplicate_call": Template("VOW-5012", "Error", "rolled_back", True,
        "the shared branch on {} has already served this call, so the duplicate is not run",
        "no action is needed: the work takes effect at most once"),
    "cannot_commit": Template("VOW-5016", "Error", "unknown", False,
        "{name} cannot be committed: {}",
        "check that this is the right database; if it has lost the branch, apply the missing changes before you run `vow tx force-branch`"),
    "cannot_roll_back": Template("VOW-5017", "Error", "unknown", False,
        "{name} cannot be rolled back: it is committed",
        "this should never happen; preserve the database and report a bug"),
    "shared_in_use": Template("VOW-5018", "Error", "rolled_back", True,
        "the shared branch on {} is in use by another call of the same transaction",
        "make calls that share a branch sequentially"),
    "try_in_doubt": Template("VOW-5019", "RolledBack", "rolled_back", True,
        "branch {branch} was abandoned because the outcome of its local transaction is unknown: {}",
        "any work of the branch is cancelled, at the latest after its deadline"),
    "postgres.local_commit_in_doubt": Template("VOW-5019", "Error", "unknown", True,
        "COMMIT of the local transaction of branch {branch} failed, and its outcome is unknown: {}",
        "no action is needed: the branch's row records the outcome"),
    "sqlite.local_commit_in_doubt": Template("VOW-5019", "Error", "unknown", True,
        "COMMIT of the local transaction of branch {branch} failed, and its outcome is unknown: {}",
        "no action is needed: the branch's row records the outcome"),
    "mysql.local_commit_in_doubt": Template("VOW-5019", "Error", "unknown", True,
        "COMMIT of the local transaction of branch {branch} failed, and its outcome is unknown: {}",
        "no action is needed: the branch's row records the outcome"),
    "service_failed": Template("VOW-5020", "ServiceError", "rolled_back", False,
        "{} returned an error: {}{}",
        "{}"),
    "service_unreachable": Template("VOW-5021", "RolledBack", "rolled_back", True,
        "no response from {} after {} attempts: {}",
        "any work that it did is rolled back; check that the service is running and reachable"),
    "transient": Template("VOW-5023", "RolledBack", "rolled_back", True,
        "'{}' failed with a transient error: {}",
        "a transaction that ends with this error can be retried; max_attempts does that automatically"),
    "row_held": Template("VOW-5023", "RolledBack", "rolled_back", True,
        "cannot lock {} in {}: {}",
        "if this is frequent, find the transaction that holds the row"),
    "step_unknown": Template("VOW-5030", "Error", "rolled_back", True,
        "this process has no saga step '{}'",
        "register it with step() at startup; Vow retries automatically"),
    "missing_compensation": Template("VOW-5030", "Error", "rolled_back", True,
        "cannot compensate the completed step '{}': this process has no compensation for it",
        "pass a compensation to step(); Vow retries until then"),
    "output_too_long": Template("VOW-5032", "Error", "rolled_back", False,
        "step '{}' was rolled back: its output of {} bytes exceeds the limit of 65536",
        "store large data in the database and return a key"),
    "saga_request_too_large": Template("VOW-5032", "Misuse", "rolled_back", False,
        "the saga's {} is too large: {} bytes",
        "store large data in a database and pass a key"),
    "step_in_doubt": Template("VOW-5033", "Error", "rolled_back", False,
        "the saga step ended its own local transaction, so its result is unknown",
        "remove COMMIT, ROLLBACK and DDL from the step; pause the saga, inspect the database, complete or revert the step manually, then run `vow saga skip`"),
    "saga_in_doubt": Template("VOW-5035", "OutcomeUnknown", "unknown", False,
        "the saga's state is unknown: {}",
        "query it with Client.wait_for_saga() or `vow saga show`"),
    "saga_start_in_doubt": Template("VOW-5035", "OutcomeUnknown", "unknown", False,
        "the saga with the key '{}' may or may not have started: {}",
        "find it with `vow saga list --key`, and do not start it again with another key"),
    "saga_request_rejected": Template("VOW-5036", "Misuse", "rolled_back", False,
        "the coordinator rejected the saga request: {}",
        "correct the request in the application"),
    "step_row_lost": Template("VOW-5037", "Error", "rolled_back", False,
        "cannot compensate the completed step '{}': its row in vow_branch is missing",
        "check that all processes of the resource use one database; restore the row, or pause the saga, revert the step manually and run `vow saga skip --compensated`"),
    "lock_held": Template("VOW-5041", "LockTimeout", "rolled_back", False,
        "timed out waiting for the lock '{}': it is held by {}",
        "raise the lock's timeout, or inspect the holders and waiters with `vow lock list`"),
    "lock_cycle": Template("VOW-5042", "Deadlock", "rolled_back", True,
        "deadlock detected: lock cycle {} -> {}",
        "release the held locks and start over; always acquire locks in the same order"),
    "lock_is_lost": Template("VOW-5043", "LockLost", "rolled_back", False,
        "the lock '{}' is lost: {}",
        "acquire the lock again, and reread the data that it protects"),
    "access_denied": Template("VOW-5046", "Misuse", "rolled_back", False,
        "the coordinator denied access for '{}': {}",
        "fix the client's credentials or its grant"),
    "repeated_use": Template("VOW-5060", "Misuse", "rolled_back", False,
        "cannot use {} again: the transaction has written or locked it in a branch that other calls cannot see",
        "give the caller's transaction the call mode `shared` (calls=\"shared\" in this SDK), so that its calls continue one branch, or `separate` if they use different rows"),
    "unshared_use": Template("VOW-5060", "Misuse", "rolled_back", False,
        "cannot use {} in two branches of one transaction: one has written or locked it, and they cannot be shared",
        "a callback cannot share its caller's branch, and a service can decline to share; do the work in one place, or use the call mode `separate` if the branches use different rows"),
    "self_deadlock": Template("VOW-5060", "Misuse", "rolled_back", False,
        "the transaction deadlocks with itself in {}: it waits for a lock that one of its earlier calls holds",
        "use the call mode `shared` instead of `separate`, or do the work in one call"),
    "xa_unsupported": Template("VOW-5061", "Misuse", "rolled_back", False,
        "cannot enlist {}: this SDK does not support xa on {}",
        "use tcc or saga steps on this database, or the C++ SDK"),
    "untrusted_caller": Template("VOW-5063", "Misuse", "rolled_back", False,
        "cannot serve '{}': the request carries a transaction, but its caller is not trusted",
        "send the credentials that the middleware's trusted= checks, or correct that predicate"),
    "host_not_listed": Template("VOW-5064", "Misuse", "rolled_back", False,
        "cannot call {} in a transaction: the host is not listed as a participant",
        "add it to the transport's hosts if it runs Vow's middleware; call a third party with vow.without_transaction(), in vow.after_commit(), or in a saga step"),
    "transaction_required": Template("VOW-5065", "Misuse", "rolled_back", False,
        "{} requires a transaction, but none is active",
        "begin one with run(), and submit work for other threads through vow.ContextExecutor"),
    "message_not_allowed": Template("VOW-5065", "Misuse", "rolled_back", False,
        "cannot call {} on {}: {}",
        "call it in a transaction, a saga step, a compensation, a confirm or a cancel"),
    "handler_unused": Template("VOW-5066", "Misuse", "rolled_back", False,
        "'{}' reported success without using the transaction, so its work may be missing or committed separately",
        "write through an enlisted database, and keep idempotency keys in it; if the route needs no transactional work, set allow_unused=True"),
    "database_not_enlisted": Template("VOW-5067", "Misuse", "rolled_back", False,
        "cannot run a statement on {} in a transaction: the database is not enlisted, so it would commit separately",
        "{}, or run the statement with vow.without_transaction()"),
    "second_session": Template("VOW-5068", "Misuse", "rolled_back", False,
        "cannot write to {}: another database session of this transaction has uncommitted writes",
        "commit or roll back that session first, or write through it"),
    "earlier_session": Template("VOW-5068", "Misuse", "rolled_back", False,
        "cannot use a database session of {} that began before the transaction",
        "begin the session inside the transaction, or end its work before the transaction begins"),
    "pool_hook": Template("VOW-5068", "Misuse", "rolled_back", False,
        "cannot use {} for another tenant or with other settings: a hook of the pool has configured the transaction's only connection for an earlier caller",
        "select one tenant before the transaction begins; or replace the hook with SET LOCAL at the start of each database session"),
    "uncommitted_writes": Template("VOW-5069", "Misuse", "rolled_back", False,
        "a database session of {} has writes that it has neither committed nor rolled back",
        "commit the session before the function or handler returns; its writes take effect with the transaction"),
    "body_too_large": Template("VOW-5071", "Misuse", "rolled_back", False,
        "cannot serve '{}' in a transaction: a body exceeds the buffer of {} bytes",
        "serve large or streaming bodies outside transactions, or raise the middleware's max_body"),
    "duplicate_path": Template("VOW-5073", "RolledBack", "rolled_back", False,
        "cannot serve '{}': an earlier request of this registered transaction had the same vow-context",
        "make a Seata service forward only TX_XID, and not vow-context; disable retries in proxies and service meshes"),
    "rollback_unfinished": Template("VOW-5074", "RolledBack", "rolled_back", False,
        "'{}' cannot be retried yet, because its rollback has not finished; the attempt failed with: {}",
        "find the unfinished branch with `vow tx show`; its writes may stay visible until Vow has rolled it back"),
    "committed_by_other": Template("VOW-5075", "OutcomeUnknown", "unknown", False,
        "'{}' failed, but another client has committed a part of its work; the failure was: {}",
        "do not retry; find the committed branches with `vow tx show`, and let only the initiator commit"),
    "savepoint_failed": Template("VOW-5078", "Misuse", "rolled_back", False,
        "cannot continue on {}, because an earlier statement has failed or ended the transaction: {}",
        "roll back a session after its error, and run statements that may fail in a session, not in autocommit mode"),
    "message_table_failed": Template("VOW-5082", "Error", "rolled_back", False,
        "cannot write to {} in {}: {}",
        "check that the table exists or can be created, and that this user may write to it"),
    "outbox_in_sqlite": Template("VOW-5083", "Misuse", "rolled_back", False,
        "cannot publish from {}: no relay can run beside its SQLite database",
        "publish from a resource on PostgreSQL, MySQL or MariaDB"),
    "snapshot_unavailable": Template("VOW-5087", "Unavailable", "rolled_back", True,
        "cannot open a consistent snapshot within {} ms: {}",
        "see `vow status`; if the holds expire, raise the snapshot's pause limit"),
    "snapshot_rejected": Template("VOW-5088", "Misuse", "rolled_back", False,
        "cannot open a snapshot: {}",
        "{}"),
    "snapshot_ended": Template("VOW-5089", "Error", "rolled_back", False,
        "the snapshot of {} has ended early: {}",
        "discard the results, and take a new snapshot"),
    "postgres.misconfigured": Template("VOW-5110", "Misuse", "rolled_back", False,
        "the PostgreSQL database is misconfigured: {}",
        "{}"),
    "postgres.prepare_disabled": Template("VOW-5110", "Misuse", "rolled_back", False,
        "preparing {name} failed: prepared transactions are disabled (max_prepared_transactions = 0)",
        "set max_prepared_transactions to at least max_connections in postgresql.conf, or in the parameter group or flags of a managed service, and restart the server"),
    "postgres.not_permitted": Template("VOW-5112", "Misuse", "rolled_back", False,
        "{} {name} is not permitted: {}",
        "only the role that prepared a transaction, or a superuser, may finish it: connect all processes of this resource as the same role"),
    "postgres.wrong_database": Template("VOW-5112", "Misuse", "rolled_back", False,
        "{} {name} failed in this database: {}",
        "connect this resource to the database where the branch was prepared; two databases must not share one resource name"),
    "postgres.too_many_prepared": Template("VOW-5114", "Error", "rolled_back", True,
        "preparing {name} failed, and its work is rolled back: too many prepared transactions ({})",
        "raise max_prepared_transactions to at least max_connections and restart the server; check pg_prepared_xacts for orphaned transactions"),
    "postgres.query_rejected": Template("VOW-5127", "Misuse", "rolled_back", False,
        "{} in PostgreSQL was rejected: {}",
        "check the role's privileges with `vow doctor`; if it may not create Vow's tables, create them with the output of `vow doctor --print-sql postgresql`"),
    "mysql.too_old": Template("VOW-5130", "Misuse", "rolled_back", False,
        "the database {} is misconfigured: server version {} rolls back prepared transactions on disconnect",
        "upgrade to MariaDB 10.5 or MySQL 5.7.7, or later; or accept the risk by adding this code to ignored_findings"),
    "mysql.galera": Template("VOW-5131", "Misuse", "rolled_back", False,
        "the database {} is misconfigured: the server is a node of a Galera cluster (wsrep_on), which does not replicate prepared transactions",
        "use a server outside the cluster, with standard replication; or accept the risk by adding this code to ignored_findings"),
    "mysql.not_durable": Template("VOW-5132", "Misuse", "rolled_back", False,
        "the database {} is misconfigured: innodb_flush_log_at_trx_commit is {}: a power failure can lose prepared transactions",
        "SET GLOBAL innodb_flush_log_at_trx_commit = 1, and update the server's configuration file; or accept the risk by adding this code to ignored_findings"),
    "mysql.read_only": Template("VOW-5133", "Misuse", "rolled_back", False,
        "the database {} is misconfigured: the server is read_only and may be a replica",
        "connect to the primary, or SET GLOBAL read_only = 0"),
    "mysql.proxy": Template("VOW-5137", "Misuse", "rolled_back", False,
        "the database {} is misconfigured: a proxy (such as MaxScale or ProxySQL) is in front of the server and may route the statements of one branch to several servers or sessions",
        "connect directly to the server, or pin each connection to one session on the primary, and add VOW-5137 to ignored_findings"),
    "mysql.cannot_recover": Template("VOW-5138", "Misuse", "rolled_back", False,
        "the database {} is misconfigured: this user is not allowed to list prepared transactions (XA RECOVER: {})",
        "on MySQL 8: GRANT XA_RECOVER_ADMIN ON *.* TO the user; or accept the risk by adding this code to ignored_findings"),
    "mysql.wrong_engine": Template("VOW-5144", "Misuse", "rolled_back", False,
        "the table {} uses the engine {}, which does not support transactions",
        "ALTER TABLE {} ENGINE = InnoDB"),
    "sqlite.cannot_use": Template("VOW-5151", "Misuse", "rolled_back", False,
        "SQLite cannot use {}: {}",
        "check that the path is a SQLite database and that this process can write to it and to its directory"),
    "sqlite.no_wal": Template("VOW-5152", "Misuse", "rolled_back", False,
        "the journal of {} is in mode {} and cannot be switched to WAL",
        "use a file on a local file system that supports shared memory"),
    "postgres.cannot_be_prepared": Template("VOW-5161", "Misuse", "rolled_back", False,
        "preparing {name} failed, and its work is rolled back: {}",
        "{}"),
    "database_rejected": Template("VOW-5170", "Misuse", "rolled_back", False,
        "the cluster rejects the database of '{}': {}",
        "see `vow explain VOW-5170`"),
    "postgres.pool_exhausted": Template("VOW-5210", "Error", "rolled_back", True,
        "timed out waiting for a PostgreSQL connection: all {} are in use",
        "raise max_connections of the resource, or run fewer concurrent transactions"),
    "mysql.pool_exhausted": Template("VOW-5210", "Error", "rolled_back", True,
        "connection pool exhausted: all {} connections stayed in use for {} ms",
        "if this recurs, raise max_connections of the resource; a branch holds its connection until it finishes"),
    "postgres.prepare_failed": Template("VOW-5216", "Error", "rolled_back", False,
        "preparing {name} failed, and its work is rolled back: {}",
        "see the server's message; a statement of this branch or a deferred constraint failed"),
    "sqlite.rolled_back_by_sqlite": Template("VOW-5216", "RolledBack", "rolled_back", False,
        "SQLite rolled back the work in {}: a statement or trigger failed with ROLLBACK as its conflict clause, or the disk is full",
        "use ABORT instead, which rolls back only the statement"),
    "postgres.ended_by_application": Template("VOW-5217", "Misuse", "rolled_back", False,
        "branch {branch} has no open transaction: the application ran COMMIT, ROLLBACK, PREPARE TRANSACTION or RESET ALL",
        "remove those statements; review any changes that the application committed, because they are not rolled back"),
    "mysql.ended_by_application": Template("VOW-5217", "Misuse", "rolled_back", False,
        "the local transaction of branch {branch} ended prematurely: the application ran COMMIT, ROLLBACK or DDL, or continued after a deadlock",
        "remove such statements and let database errors propagate to Vow; review any changes that the application committed, because they are not rolled back"),
    "postgres.prepare_in_doubt": Template("VOW-5219", "Error", "rolled_back", True,
        "the connection to PostgreSQL was lost, or the statement cancelled, while {name} was being prepared, and the branch is still in doubt: {}",
        "the branch has not voted, so its transaction rolls back; recovery rolls back the branch if it was prepared, and its locks may be held until then"),
    "mysql.prepare_in_doubt": Template("VOW-5219", "Error", "rolled_back", True,
        "the connection was lost during XA PREPARE of {name}, and the branch is in doubt ({})",
        "recovery rolls back the branch once the server responds"),
    "postgres.phase_two_failed": Template("VOW-5221", "Error", "unknown", False,
        "{} {name} failed, or its response was lost: {}",
        "no action is needed: Vow retries until it succeeds"),
    "postgres.query_failed": Template("VOW-5221", "Error", "rolled_back", True,
        "{} in PostgreSQL failed: {}",
        "Vow retries automatically; see the server's message"),
    "branch_committed_manually": Template("VOW-5222", "Error", "unknown", False,
        "{name} cannot be rolled back: it was committed outside Vow",
        "this database is now inconsistent with the other participants; find out who finished the branch manually, and repair the data"),
    "branch_lost": Template("VOW-5223", "Error", "committed", False,
        "the transaction of {name} is committed, but this database has neither the branch nor its marker",
        "check that this is the right database; if a failover, a restore or a manual rollback has lost the branch, apply the missing changes before you run `vow tx force-branch`"),
    "postgres.connect_failed": Template("VOW-5230", "Error", "rolled_back", True,
        "connecting to PostgreSQL failed: {}",
        "check that the server is running and the connection string is correct"),
    "mysql.session_left_branch": Template("VOW-5238", "RolledBack", "rolled_back", False,
        "{} of {name} failed: the session left the branch, so its work is lost ({}: {})",
        "do not reset or reconnect the connection, change its user, or run XA statements inside a branch"),
    "postgres.begin_failed": Template("VOW-5249", "Error", "rolled_back", False,
        "beginning branch {branch} in PostgreSQL failed: {}",
        "no work has run; see the server's message"),
    "postgres.local_transaction_failed": Template("VOW-5249", "Error", "rolled_back", False,
        "the local transaction of branch {branch} in PostgreSQL failed: {}",
        "see the server's message"),
    "sqlite.action_failed": Template("VOW-5249", "Error", "rolled_back", True,
        "the local transaction of {name} in {} failed: {}",
        "fix the problem that SQLite reports"),
    "sqlite.busy": Template("VOW-5250", "RolledBack", "rolled_back", True,
        "timed out waiting to write to {}: {}",
        "if this persists, find the prepared branch with `vow participants` or in the table vow_branch"),
    "mysql.error.1020": Template("VOW-5023", "Error", "rolled_back", True,
        "{} failed: another transaction changed a row after this one read it ({}: {})",
        "", (1020,)),
    "mysql.error.1213": Template("VOW-5023", "Error", "rolled_back", True,
        "{} failed: the database rolled back this transaction as a deadlock victim ({}: {})",
        "lock rows in a consistent order", (1213, 1614)),
    "mysql.error.1044": Template("VOW-5127", "Error", "rolled_back", False,
        "{} failed: access denied ({}: {})",
        "check the user name, password and privileges with `vow doctor`; if the user may not create Vow's tables, create them with the output of `vow doctor --print-sql mysql`", (1044, 1045, 1142, 1227, 1698)),
    "mysql.error.1040": Template("VOW-5141", "Error", "rolled_back", True,
        "{} failed: the server has too many connections ({}: {})",
        "raise the server's max_connections, or lower max_connections of the resource", (1040, 1203, 1226)),
    "mysql.error.1399": Template("VOW-5161", "Error", "rolled_back", False,
        "{} failed: the statement would begin or end a transaction: DDL, BEGIN, COMMIT, ROLLBACK, LOCK TABLES and similar statements cannot be part of a branch ({}: {})",
        "run it outside the transaction", (1399,)),
    "mysql.error.1402": Template("VOW-5216", "Error", "rolled_back", True,
        "{} failed: the database rolled back the branch ({}: {})",
        "", (1402,)),
    "mysql.error.1053": Template("VOW-5230", "Error", "rolled_back", True,
        "{} failed: the connection to the database was lost ({}: {})",
        "if this recurs, check the server's log and the network", (1053, 1152, 1158, 1159, 1160, 1161, 1184, 1927, 2000, 2001, 2002, 2003, 2004, 2005, 2006, 2012, 2013, 2026, 2027, 2055, 4031)),
    "mysql.error.1205": Template("VOW-5231", "Error", "rolled_back", True,
        "{} failed: timed out waiting for a lock held by another transaction ({}: {})",
        "if this recurs, shorten the conflicting transactions", (1205, 1613)),
    "mysql.error.1290": Template("VOW-5242", "Error", "rolled_back", True,
        "{} failed: the server is read-only ({}: {})",
        "connect to the primary, or turn off read_only", (1290, 1836)),
    "mysql.error.1792": Template("VOW-5242", "Error", "rolled_back", False,
        "{} failed: the transaction is read-only ({}: {})",
        "do not write in a read-only transaction", (1792,)),
    "mysql.error.2014": Template("VOW-5249", "Error", "rolled_back", False,
        "{} failed: an earlier statement has unfetched rows ({}: {})",
        "fetch or free each result before the next statement, and before the transaction ends", (2014,)),
    "mysql.error.1021": Template("VOW-5249", "Error", "rolled_back", False,
        "{} failed: the server's disk or table is full ({}: {})",
        "free disk space on the server", (1021, 1114)),
    "mysql.error.other": Template("VOW-5249", "Error", "rolled_back", False,
        "{} failed: the database rejected the statement ({}: {})",
        "see the server's message", ()),
}

# The code of each verdict that is a failure, for a response without a reason.
VERDICT_CODES = {
    "rolled_back": "VOW-2101",
    "forgotten": "VOW-2004",
    "wrong_cluster": "VOW-2010",
    "denied": "VOW-2013",
    "overloaded": "VOW-3003",
    "invalid": "VOW-3004",
}

# The code of each reason of a verdict, and whether it is retryable.
REASONS = {
    "requested": ("VOW-2101", False),
    "deadline_exceeded": ("VOW-2102", True),
    "vote_refused": ("VOW-2103", True),
    "vote_missing": ("VOW-2104", True),
    "vote_not_listed": ("VOW-2105", False),
    "vote_mismatch": ("VOW-2106", True),
    "outcome_queried": ("VOW-2107", True),
    "leader_changed": ("VOW-2108", True),
    "enlistment_mismatch": ("VOW-2109", True),
    "preparation_mismatch": ("VOW-2110", False),
    "voted_after_commit": ("VOW-2111", False),
    "all_read_only": ("VOW-2112", False),
    "decision_compacted": ("VOW-2113", False),
    "too_many_tombstones": ("VOW-2114", True),
    "step_obsolete": ("VOW-2115", False),
    "session_retired": ("VOW-2116", True),
    "history_lost": ("VOW-2117", False),
    "forced": ("VOW-2118", False),
    "duplicate_key": ("VOW-2119", False),
    "begin_time_in_future": ("VOW-2120", True),
    "timeout_too_long": ("VOW-2121", False),
    "unknown_session": ("VOW-2122", True),
    "too_many_branches": ("VOW-2123", False),
    "not_enlisted": ("VOW-2124", False),
    "commit_mismatch": ("VOW-2125", False),
    "reserved_branch_name": ("VOW-2126", False),
    "unknown_destination": ("VOW-2127", False),
    "registered_transaction": ("VOW-2128", False),
    "resource_unserved": ("VOW-2129", True),
    "too_many_open": ("VOW-2130", True),
    "too_many_undelivered": ("VOW-2132", True),
    "too_many_resources": ("VOW-2133", True),
    "backlog_full": ("VOW-2134", True),
    "state_quota_full": ("VOW-2135", True),
    "too_many_sagas": ("VOW-2136", True),
    "members_too_old": ("VOW-2137", True),
}
