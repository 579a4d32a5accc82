// Catalog entries for the command line and the SDK core.
#include "coordinator/cli/errors/catalog.h"

namespace vow::cli {
namespace {

const Explanation client_entries[] = {
    {"VOW-4001", "no node reachable", "None of the endpoints is reachable.",
     "The nodes are not running, or they listen on other addresses. The default HTTP address is "
     "127.0.0.1:7480.",
     "Set --endpoints or VOW_ENDPOINTS to a comma-separated list of nodes, or start a local node with `vow "
     "serve --dev`."},
    {"VOW-4002", "reason required", "An admin action was requested without a reason.",
     "Admin actions are logged with the operator's name and reason.", "Add --reason \"...\"."},
    {"VOW-4003", "no response", "The request was sent, but no response arrived.",
     "The node, the connection or a proxy failed. The request may have been executed.",
     "Check the state of the transaction or cluster before retrying."},
    {"VOW-4004", "invalid response", "The response cannot be parsed.",
     "The endpoint is not a Vow node, or it runs an incompatible version.",
     "Check the address, and compare `vow version` on both machines."},
    {"VOW-4005", "invalid arguments", "The command line is invalid.",
     "A subcommand, flag or argument is missing, unknown or malformed.",
     "Run `vow help SUBCOMMAND` for usage and an example."},
    {"VOW-4006", "cluster still running",
     "The branches were not rolled back, because their cluster is still running.",
     "The cluster may have decided to commit. While it runs, only it may decide its transactions.",
     "Start a process that serves the resource; it finishes the branches. See `vow participants`."},
    {"VOW-4007", "cluster not found", "The endpoints do not lead to the cluster that the command needs.",
     "An xid or saga ID names its cluster, and locks and keys need the home cluster. That cluster is missing "
     "from the endpoints or is unreachable, or the listed clusters have different homes. Without "
     "VOW_CLUSTER_ID, a command that needs the home requires a response from every cluster.",
     "List all clusters, as in --endpoints 'a=HOST,HOST;b=HOST,HOST'. `vow cluster status --cluster NAME` "
     "shows the ID and the home of each. Set VOW_CLUSTER_ID to the ID of the home."},
    {"VOW-4008", "resources not served",
     "The cluster was not activated, because some services do not use it yet.",
     "A resource or saga step is served on the home cluster, but not on this one. Work that needs it would "
     "fail or wait there.",
     "Add the cluster to the endpoints of those services and restart them. Pass --force if work on this "
     "cluster never needs them."},
    {"VOW-4010", "orphan",
     "A branch is still prepared and holds locks, although its transaction is decided or belongs to another "
     "cluster and has expired.",
     "No process serves the resource; or the branch cannot be finished, because another role prepared it or "
     "the server still holds a lost connection; or its cluster is lost.",
     "Start a process that serves the resource and check its log. If the cluster is permanently lost, roll "
     "back its branches with `vow doctor --orphans --cluster-id ID --reason TEXT`."},
    {"VOW-4011", "partial_commit",
     "One branch of a committed transaction has committed, while another is still prepared.",
     "The causes are the same as for VOW-4010. The databases are inconsistent until the branch commits.",
     "Start a process that serves the resource and check its log. `vow tx show` shows the branch's last "
     "error."},
    {"VOW-4012", "leaked_lock",
     "Guard triggers block writes to a SQLite database although no branch is prepared.",
     "The triggers read table vow_branch, which was dropped or lost in a partial restore.",
     "Recreate the table with `vow doctor --fix`. If the file is no longer used with Vow, drop the "
     "vow_guard_... triggers instead."},
    {"VOW-4013", "outcome_mismatch",
     "A branch's record in its database contradicts the transaction's outcome.",
     "The branch was finished manually, table vow_branch was modified, or the database or the coordinator "
     "was restored from a backup.",
     "Look up the outcome with `vow tx show` and repair the data to match. The record in vow_branch remains "
     "unchanged."},
    {"VOW-4030", "unusable backup", "The backup cannot be used. Nothing was changed.",
     "It is damaged or truncated, is not a Vow snapshot, was written by another version, or belongs to "
     "another cluster "
     "than --cluster-id.",
     "Use another backup, and check it with `vow snapshot verify`."},
    {"VOW-4031", "cannot write the backup", "The backup file cannot be written.",
     "The file already exists, the directory is missing or not writable, or the disk is full.",
     "Choose a new file name, or pass a directory so that a name is generated."},
    {"VOW-4032", "stale backup", "The backup was saved, but its state is more than five minutes old.",
     "Its node has been without a leader for that long, or the clock of this machine is wrong.",
     "Check `vow status`. If the majority is lost, this may still be the most recent state."},
    {"VOW-4033", "cannot restore", "The backup cannot be restored to the data directory.",
     "The directory belongs to a node, is in use, or cannot be written. A restore never deletes data.",
     "Stop the node, and restore to an empty directory."},
    {"VOW-4034", "recovery step rejected",
     "The step of the recovery conflicts with the state of the databases.",
     "The evidence proves the other outcome, a branch has two preparations, or transactions are "
     "still in doubt.",
     "Run `vow recover list` with all participant databases."},
    {"VOW-4040", "branch_blocked",
     "A branch of a Seata client cannot finish by itself, and its rows stay locked.",
     "The client reported that a retry cannot succeed. Usually a row of an AT branch was changed outside "
     "the transaction (a dirty row), so its undo record no longer matches.",
     "Set the row to its image after the branch, which undo_log contains, and run `vow tx retry`. Or "
     "finish the branch manually, and run `vow tx resolve`. See docs/runbooks/seata.md."},
    {"VOW-4041", "branch_failed_after_commit", "An XA branch failed after its transaction had committed.",
     "The initiator committed although a call had failed or was still running. The other branches are "
     "committed.",
     "Apply the branch's changes manually, or compensate the other branches. Make the application "
     "propagate the failure. See docs/runbooks/seata.md."},
    {"VOW-4042", "xa_branch_unknown", "The database does not know an XA branch, and Vow keeps retrying it.",
     "The branch has already finished, was never prepared, is lost, or still belongs to the connection of "
     "a stalled process.",
     "Run `vow doctor --orphans` for the database. If it lists the branch, restart the process that "
     "prepared it. Otherwise no action is needed."},
    {"VOW-4043", "branch_unconfirmed",
     "Vow has stopped retrying an XA branch that its database did not know.",
     "The time in seata.xa_retry_window has passed. The branch has most likely finished.",
     "Run `vow doctor --orphans` for the database. If it lists the branch, execute the statement that it "
     "prints."},
    {"VOW-5001", "no coordinator", "The transaction could not begin, because no leader was found in time.",
     "The cluster is down, has no quorum or is unreachable, or the endpoints are wrong.",
     "Check `vow cluster status`, and that client_options::endpoints or VOW_ENDPOINTS lists the members.",
     true},
    {"VOW-5002", "stopped", "The transaction did not begin, because its stop token was triggered.",
     "The application is shutting down or cancelled the operation.",
     "No action is needed. The transaction had no effect."},
    {"VOW-5003", "client used after fork", "A client was used in a child process after fork().",
     "The client's threads and connections belong to the parent process.",
     "Create a new client in the child."},
    {"VOW-5004", "invalid options", "A client or resource was created with invalid options.",
     "The message names the option.", "Correct the option."},
    {"VOW-5005", "transaction finished", "The transaction is already committing or finished.",
     "A tx was used after the function passed to run() returned.",
     "Do all work inside that function. Do not keep the tx or any object returned by enlist()."},
    {"VOW-5006", "deadline exceeded", "A branch cannot begin or prepare after the transaction's deadline.",
     "The transaction can no longer commit, so the branch would only hold locks.",
     "Raise run_options::timeout, or do less work in the transaction.", true},
    {"VOW-5007", "incomplete call", "Commit was requested while a call to another service had no response.",
     "The branches that the service prepared are unknown, so the commit would omit them.",
     "Pass every response to call::complete(), and throw if a call fails.", true},
    {"VOW-5008", "missing context", "The request has no valid transaction context.",
     "The vow-context header is missing, was modified, or has an unsupported version."
     " A Seata service sent no TX_XID header, or the xid of a transaction that it did not begin on Vow.",
     "Send the headers from tx::call() with the request, and make sure that proxies forward them."
     " Some proxies drop TX_XID because of its underscore; in nginx, set underscores_in_headers on."},
    {"VOW-5009", "missing branch list",
     "The response of a called service does not list its prepared branches.",
     "The vow-branches header is missing or was modified, or the service does not use client::serve().",
     "Send the headers from client::serve()'s reply with the response, and make sure that proxies forward "
     "them."},
    {"VOW-5010", "unknown action",
     "A branch must be committed or rolled back, but its action is not registered in this process.",
     "The action is not registered yet, or was removed or renamed.",
     "Register the action at startup under its original name. Vow retries automatically."},
    {"VOW-5012", "duplicate attempt", "This branch of an action has already been attempted.",
     "A request was retried during or after the original.",
     "Wait for the response to the original request. Nothing was executed twice.", true},
    {"VOW-5013", "branch already cancelled", "A branch of an action was cancelled before it completed.",
     "Its transaction was rolled back while the request was in transit or the branch was preparing.",
     "No cleanup is needed.", true},
    {"VOW-5014", "branch already committed", "This branch of an action is already committed.",
     "A request was retried after its transaction finished.",
     "No action is needed. The original request did the work."},
    {"VOW-5015", "deadline exceeded in database",
     "An action cannot begin, because the deadline has passed by the database's clock.",
     "The transaction took too long, or the clocks of the database and the coordinator differ.",
     "Raise run_options::timeout, and check the clocks.", true},
    {"VOW-5016", "branch record missing",
     "A branch cannot be committed, because table vow_branch has no prepared record of it.",
     "The database was replaced or restored, or the row was deleted.",
     "Check whether the branch's changes are in the database and apply them if not. Then record the outcome "
     "with `vow tx resolve`."},
    {"VOW-5017", "rollback of committed branch",
     "A branch cannot be rolled back, because table vow_branch records it as committed.",
     "This indicates a bug or corrupted data.", "Preserve the database and report the problem."},
    {"VOW-5018", "shared branch in use", "Another call of the same transaction is using the shared branch.",
     "The transaction made concurrent calls to a service that uses run_options::share.",
     "Make the calls that share a branch sequentially."},
    {"VOW-5019", "action in doubt", "The outcome of an action's local transaction is unknown.",
     "The database connection was lost during COMMIT.",
     "If the try was committed, Vow cancels it: immediately if the database responds, otherwise in recovery "
     "after the deadline.",
     true},
    {"VOW-5020", "service call failed", "A service called within the transaction returned an error.",
     "See the service's error in the message. The failure is transient if the status is 409, 429, 502, 503 "
     "or 504, or if the service marks it as retryable.",
     "The transaction is rolled back, and run() retries transient failures. Otherwise fix the request or the "
     "service."},
    {"VOW-5021", "service not responding",
     "A service called within the transaction did not respond to any attempt.",
     "The service is down, slow or unreachable, or the transaction's deadline passed first.",
     "Check the service, or raise the transaction or HTTP session timeout. Any work that the service did is "
     "rolled back.",
     true},
    {"VOW-5022", "response not cached", "A request was retried, but the original response was not cached.",
     "Responses larger than 64 KiB are not cached for retries.",
     "Return smaller responses within transactions.", true},
    {"VOW-5023", "transient failure", "Work for a caller failed with a transient error.",
     "The database detected a deadlock, or a lock wait timed out.",
     "If this is frequent, reduce lock contention in the database.", true},
    {"VOW-5024", "retry reached another process",
     "A retried request reached a different process than the original.",
     "The original response was lost, and only the process that produced it can replay it.",
     "If this is frequent, route the requests of one transaction to the same process.", true},
    {"VOW-5025", "original request still running",
     "A request was retried while the original was still running.",
     "The original is blocked, for example on a lock or on another service.",
     "Find out what blocks the original request.", true},
    {"VOW-5026", "version conflict",
     "Another transaction changed a row checked by expect_version() or advance_version().",
     "Two transactions used the same row concurrently.",
     "run() retries automatically and locks the row first. If the error persists, the version was read "
     "outside the transaction: reread the row and report the conflict to the user."},
    {"VOW-5027", "row lock unavailable", "A row lock wait timed out or was aborted to resolve a deadlock.",
     "Another transaction holds the row. On PostgreSQL the message names it, if the role has permission to "
     "see it.",
     "Lock rows as late as possible and in a consistent order, for example with lock_all().", true},
    {"VOW-5028", "invalid row reference",
     "lock(), expect_version() or advance_version() was given an unknown table or column, or no key.",
     "For example, the table has no `version` column, or the role may not lock its rows.",
     "Correct the names. To add versions, run: ALTER TABLE t ADD version bigint NOT NULL DEFAULT 0."},
    {"VOW-5029", "distributed deadlock",
     "The transaction was chosen as the victim of a deadlock across databases.",
     "Transactions access the databases in different orders. The oldest continues. A retried transaction "
     "keeps its age, so it cannot starve.",
     "run() retries automatically. If this is frequent, access the databases in the same order everywhere."},
    {"VOW-5030", "unknown saga step",
     "A saga step must be executed or compensated, but it is not registered in this process.",
     "The step was renamed or removed while sagas that use it were running.",
     "Register it with saga_step() under its original name. The sagas resume automatically."},
    {"VOW-5031", "missing compensation",
     "An aborted saga must compensate a step that is registered without a compensation.",
     "A new version of the application removed the compensation while sagas were running.",
     "Pass the compensation to saga_step() again. The saga waits until then."},
    {"VOW-5032", "step output too large",
     "A step's output exceeds 64 KiB. The step was rolled back and is retried like any failed step.",
     "Outputs are replicated, so their size is limited.", "Store the data in a database and return its key."},
    {"VOW-5033", "saga step in doubt",
     "A saga step ended its own local transaction, so its changes may be partly committed.",
     "The step ran COMMIT or ROLLBACK, or a DDL statement, which commits implicitly in MariaDB and MySQL.",
     "Remove the statement from the step. Inspect the database, complete or compensate the step manually, "
     "and record that with `vow saga skip`."},
    {"VOW-5034", "saga data too large", "The SDK did not send a request for a saga because of its size.",
     "An input, a signal or a result exceeds 64 KiB, or a definition exceeds 256 KiB.",
     "Store large data in a database and pass a key."},
    {"VOW-5035", "saga state unknown",
     "The saga's state could not be determined in time. A start or a signal may have taken effect.",
     "No coordinator was reachable, a limit was reached, or the application stopped waiting.",
     "Query the saga with `vow saga show` or client::wait_for_saga(). A start with an idempotency key, and a "
     "signal, are safe to repeat."},
    {"VOW-5036", "saga request rejected", "The coordinator rejected a start, a step, a result or a signal.",
     "The saga is unknown, the request is invalid, a grant is missing, the idempotency key belongs to other "
     "content, or the saga is too large.",
     "Fix the problem named in the message."},
    {"VOW-5039", "saga request not accepted", "No coordinator accepted the start of a saga, or a signal.",
     "No leader was reachable, a limit was reached, or the application stopped waiting.",
     "See the cause in the message. The request had no effect and can be repeated."},
    {"VOW-5040", "lock unavailable", "No coordinator accepted the request for a named lock.",
     "No leader responded in time, or a limit is reached.",
     "See the cause in the message. The request was withdrawn and can be retried."},
    {"VOW-5041", "lock timeout", "A named lock was not granted within the wait time.",
     "Other clients hold the lock or requested it earlier. The locks of a crashed process are released when "
     "its lease expires.",
     "`vow lock list` shows holders and waiters. Wait longer, or revoke the lock with `vow lock revoke`."},
    {"VOW-5042", "lock deadlock", "The request for a named lock was rejected, because it would deadlock.",
     "The caller already holds the lock, or its holder is waiting for a lock that the caller holds.",
     "Release the other locks and retry; run() does so for a transaction's locks. Acquire locks in the same "
     "order everywhere."},
    {"VOW-5043", "lock lost", "A named lock was lost and may now have another holder.",
     "The process stalled or was partitioned for longer than its lease, or an operator revoked the lock.",
     "Reacquire the lock and reread the data that it protects. If this is frequent, use a longer lease."},
    {"VOW-5044", "transaction ended during lock wait",
     "The transaction ended while it was requesting a named lock.",
     "The leader changed, the deadline passed, or the transaction was rolled back.",
     "No action is needed; run() retries automatically.", true},
    {"VOW-5045", "fence table missing", "The SQLite database has no table vow_fence yet.",
     "The first fence() came after the transaction began its branch there, when the schema cannot be "
     "changed.",
     "No action is needed; the next attempt of run() creates the table.", true},
    {"VOW-5046", "access denied",
     "The coordinator rejected the client's credentials, or the client lacks a right.",
     "The certificate or token is missing, revoked or expired, or its grant lacks a role, a resource, a step "
     "or a lock.",
     "Fix the credentials, or have an admin run the `vow grant` command in the message. The client keeps "
     "trying to connect, and its prepared branches stay prepared meanwhile."},
    {"VOW-5049", "lease of a transaction's lock ended",
     "The transaction was rolled back because the lease of a lock from tx.lock() ended.",
     "The process stalled or could not reach the cluster for longer than client_options::lease_ttl.",
     "run() retries automatically. If this is frequent, use a longer lease.", true},
    {"VOW-5060", "transaction deadlocks with itself",
     "The transaction needs a lock that one of its own prepared branches holds. It is not retried.",
     "Each call to a service has its own branch, which keeps its locks until the transaction finishes. Two "
     "calls changed or locked the same row, or used the same SQLite database.",
     "Serve both calls with run_options::share and route them to one process, or do the work in one call. A "
     "Seata transaction cannot share branches."},
    {"VOW-5061", "mode not supported by this SDK", "The SDK of this language does not support the mode.",
     "Only the C++ SDK supports xa on MariaDB, SQLite and MySQL without xa_detach_on_prepare, and joins "
     "transactions that a Seata client began.",
     "Use tcc or saga steps on such a database, and begin the transaction with a Vow SDK; or use the C++ "
     "SDK."},
    {"VOW-5062", "transaction needs the home cluster",
     "A transaction on another cluster requested a named lock, or a saga on the home cluster.",
     "Only the home cluster serves named locks. run() moves its transaction there, but a transaction from "
     "begin() "
     "cannot move, and a saga step runs on the cluster of its saga.",
     "Set run_options::home in begin(). For a saga step, start the saga with saga_options::home."},
};

}  // namespace

std::span<const Explanation> client_explanations() { return client_entries; }

}  // namespace vow::cli
