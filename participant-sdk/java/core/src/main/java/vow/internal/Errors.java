// Code generated from common/errors by `./dev generate`. DO NOT EDIT.
package vow.internal;

import static vow.Outcome.COMMITTED;
import static vow.Outcome.ROLLED_BACK;
import static vow.Outcome.UNKNOWN;

/** The errors that this SDK raises. */
public final class Errors {
  private Errors() {}

  public static final ErrorTemplate IN_DOUBT = new ErrorTemplate("VOW-2008", "outcome_unknown", UNKNOWN, false,
        "the outcome of '{}' is unknown: timed out waiting for the coordinator ({})",
        "do not retry; call Vow.waitForOutcome() to get the outcome once a coordinator is reachable");
  public static final ErrorTemplate LOCAL_COMMIT_UNKNOWN = new ErrorTemplate("VOW-2008", "outcome_unknown", UNKNOWN, false,
        "the outcome of '{}' is unknown: its only database did not acknowledge the commit ({})",
        "do not retry; look for the changes in that database, because no coordinator knows this transaction");
  public static final ErrorTemplate SHARED_BRANCH_UNREACHABLE = new ErrorTemplate("VOW-2109", "rolled_back", ROLLED_BACK, true,
        "cannot reach the shared branch on {}: {}",
        "the transaction can be retried; if this is frequent, let the service's instances reach each other; if another service uses the same database, use the call mode separate; see `vow explain VOW-2109`");
  public static final ErrorTemplate NO_COORDINATOR = new ErrorTemplate("VOW-5001", "unavailable", ROLLED_BACK, true,
        "cannot run '{}': timed out waiting for the cluster's leader ({})",
        "check that the cluster is running (`vow cluster status`) and that vow.endpoints or VOW_ENDPOINTS lists its members");
  public static final ErrorTemplate SAGA_UNAVAILABLE = new ErrorTemplate("VOW-5001", "unavailable", ROLLED_BACK, true,
        "no coordinator accepted the saga request, so it had no effect: {}",
        "check the cluster with `vow cluster status`, then repeat the request");
  public static final ErrorTemplate LOCK_UNAVAILABLE = new ErrorTemplate("VOW-5001", "unavailable", ROLLED_BACK, true,
        "no coordinator accepted the request for the lock '{}': {}",
        "check the cluster with `vow cluster status`, then request the lock again");
  public static final ErrorTemplate BAD_OPTIONS = new ErrorTemplate("VOW-5004", "misuse", ROLLED_BACK, false,
        "{}",
        "{}");
  public static final ErrorTemplate SESSION_LOCK = new ErrorTemplate("VOW-5004", "misuse", ROLLED_BACK, false,
        "cannot call {} in a transaction on {}: the lock would be released before the transaction commits",
        "use pg_advisory_xact_lock or SELECT FOR UPDATE, which last until the commit, or a named lock with a fence");
  public static final ErrorTemplate REGISTERED_SAGA = new ErrorTemplate("VOW-5004", "misuse", ROLLED_BACK, false,
        "a registered transaction cannot start a saga or perform a saga step",
        "start the saga after the commit, or use a transaction without the option `registered`");
  public static final ErrorTemplate REGISTERED_SHARE = new ErrorTemplate("VOW-5004", "misuse", ROLLED_BACK, false,
        "cannot use the call mode `shared` for {}: a registered transaction has no prepare phase",
        "do the work in one call, or use the call mode `separate` if the calls use different rows");
  public static final ErrorTemplate SHARING_UNSUPPORTED = new ErrorTemplate("VOW-5004", "misuse", ROLLED_BACK, false,
        "cannot use the call mode `shared`: {} is of a release before 0.3.0",
        "upgrade it; until then, do the work in one call, or use the call mode `separate` if the calls use different rows");
  public static final ErrorTemplate SEATA_NEEDS_REGISTERED = new ErrorTemplate("VOW-5004", "misuse", ROLLED_BACK, false,
        "cannot call {}: a Seata service can join only a registered transaction",
        "begin the transaction with the option `registered`, which is registered = true in this SDK");
  public static final ErrorTemplate INVALID_MESSAGE = new ErrorTemplate("VOW-5004", "misuse", ROLLED_BACK, false,
        "invalid message: {}",
        "correct the argument; the transaction cannot commit without its message");
  public static final ErrorTemplate SELF_INVOCATION = new ErrorTemplate("VOW-5004", "misuse", ROLLED_BACK, false,
        "{} is running without its transaction: the call did not pass through the bean's proxy",
        "call the method on a Spring bean from another class, and make it neither private, static nor final; or use Vow.run()");
  public static final ErrorTemplate TRANSACTION_FINISHED = new ErrorTemplate("VOW-5005", "misuse", ROLLED_BACK, false,
        "cannot use {}: the transaction is already committing or finished",
        "do all work inside the function passed to @VowTransactional or Vow.run(), and do not keep its connections after it returns");
  public static final ErrorTemplate DEADLINE_PASSED = new ErrorTemplate("VOW-5006", "rolled_back", ROLLED_BACK, true,
        "the branch on {} cannot {}: the transaction's deadline has passed",
        "raise the timeout of @VowTransactional, or vow.timeout, or shorten the transaction");
  public static final ErrorTemplate DATABASE_DEADLINE_PASSED = new ErrorTemplate("VOW-5006", "rolled_back", ROLLED_BACK, true,
        "{} cannot {}: the transaction's deadline has passed by the database's clock",
        "raise the timeout of @VowTransactional, or vow.timeout, or check for clock skew between the database and the coordinator");
  public static final ErrorTemplate INCOMPLETE_CALL = new ErrorTemplate("VOW-5007", "rolled_back", ROLLED_BACK, true,
        "cannot commit '{}': a call to another service was not completed",
        "pass every successful response to Call.complete(), and throw if a call fails");
  public static final ErrorTemplate CALL_REPLACED = new ErrorTemplate("VOW-5007", "rolled_back", ROLLED_BACK, false,
        "the call {} has failed or was not sent, and a fallback has replaced its result",
        "let the failure end the transaction; make a call that may be skipped with Vow.withoutTransaction()");
  public static final ErrorTemplate BAD_CONTEXT = new ErrorTemplate("VOW-5008", "misuse", ROLLED_BACK, false,
        "cannot serve '{}': the request has no valid vow-context or TX_XID header",
        "send the headers from Transaction.call() unchanged, and use compatible SDK versions on both sides; if the caller uses Seata, check that no proxy or server drops TX_XID because of its underscore");
  public static final ErrorTemplate UNREGISTERED_XID = new ErrorTemplate("VOW-5008", "misuse", ROLLED_BACK, false,
        "cannot serve '{}': the request has only the header TX_XID, which does not name a registered transaction",
        "begin a transaction that passes through a Seata service with the option `registered`; a Seata client must begin its transaction on Vow, and not on a Seata server");
  public static final ErrorTemplate CONFLICTING_XIDS = new ErrorTemplate("VOW-5008", "misuse", ROLLED_BACK, false,
        "cannot serve '{}': the headers vow-context and TX_XID name different transactions",
        "make a Seata service send only TX_XID, and not a copy of the vow-context that it has received");
  public static final ErrorTemplate BAD_RESPONSE = new ErrorTemplate("VOW-5009", "rolled_back", ROLLED_BACK, false,
        "a service's response does not list its prepared branches: {}",
        "check the service's data, because its work may have committed; make it return the headers from Vow.serve() unchanged or, if it uses Seata, mark the call as `seata` and begin with registered = true");
  public static final ErrorTemplate ACTION_UNKNOWN = new ErrorTemplate("VOW-5010", "error", UNKNOWN, true,
        "cannot finish {}: this process has no action{}",
        "register the action at startup under its original name; Vow retries automatically");
  public static final ErrorTemplate ALREADY_TRIED = new ErrorTemplate("VOW-5012", "error", ROLLED_BACK, true,
        "duplicate request: branch {} was already tried as {}",
        "the first request may still succeed");
  public static final ErrorTemplate ALREADY_CANCELLED = new ErrorTemplate("VOW-5012", "rolled_back", ROLLED_BACK, true,
        "branch {} was cancelled before it completed",
        "its transaction is rolled back");
  public static final ErrorTemplate ALREADY_COMMITTED = new ErrorTemplate("VOW-5012", "error", COMMITTED, false,
        "duplicate request: branch {} is already committed",
        "no action is needed: the first request did the work");
  public static final ErrorTemplate DUPLICATE_BRANCH = new ErrorTemplate("VOW-5012", "error", ROLLED_BACK, true,
        "branch {} was finished by another request, so this duplicate is rolled back",
        "no action is needed: the work takes effect at most once");
  public static final ErrorTemplate DUPLICATE_CALL = new ErrorTemplate("VOW-5012", "error", ROLLED_BACK, true,
        "the shared branch on {} has already served this call, so the duplicate is not run",
        "no action is needed: the work takes effect at most once");
  public static final ErrorTemplate CANNOT_COMMIT = new ErrorTemplate("VOW-5016", "error", UNKNOWN, false,
        "{} cannot be committed: {}",
        "check that this is the right database; if it has lost the branch, apply the missing changes before you run `vow tx force-branch`");
  public static final ErrorTemplate CANNOT_ROLL_BACK = new ErrorTemplate("VOW-5017", "error", UNKNOWN, false,
        "{} cannot be rolled back: it is committed",
        "this should never happen; preserve the database and report a bug");
  public static final ErrorTemplate SHARED_IN_USE = new ErrorTemplate("VOW-5018", "error", ROLLED_BACK, true,
        "the shared branch on {} is in use by another call of the same transaction",
        "make calls that share a branch sequentially");
  public static final ErrorTemplate TRY_IN_DOUBT = new ErrorTemplate("VOW-5019", "rolled_back", ROLLED_BACK, true,
        "branch {} was abandoned because the outcome of its local transaction is unknown: {}",
        "any work of the branch is cancelled, at the latest after its deadline");
  public static final ErrorTemplate SERVICE_FAILED = new ErrorTemplate("VOW-5020", "service_error", ROLLED_BACK, false,
        "{} returned an error: {}{}",
        "{}");
  public static final ErrorTemplate SERVICE_UNREACHABLE = new ErrorTemplate("VOW-5021", "rolled_back", ROLLED_BACK, true,
        "no response from {} after {} attempts: {}",
        "any work that it did is rolled back; check that the service is running and reachable");
  public static final ErrorTemplate TRANSIENT = new ErrorTemplate("VOW-5023", "rolled_back", ROLLED_BACK, true,
        "'{}' failed with a transient error: {}",
        "a transaction that ends with this error can be retried; maxAttempts does that automatically");
  public static final ErrorTemplate CALL_WAITED_FOR_LOCK = new ErrorTemplate("VOW-5023", "rolled_back", ROLLED_BACK, true,
        "'{}' timed out waiting for a lock: {}",
        "if an earlier call of this transaction has written the same row, use the call mode `shared`, and not `separate`");
  public static final ErrorTemplate TRY_WAITED_FOR_LOCK = new ErrorTemplate("VOW-5023", "rolled_back", ROLLED_BACK, true,
        "the try of '{}' timed out waiting for a lock: {}",
        "if its own transaction has written or fenced the same row, no retry helps; change that row only in the action");
  public static final ErrorTemplate STEP_UNKNOWN = new ErrorTemplate("VOW-5030", "error", ROLLED_BACK, true,
        "this process has no saga step '{}'",
        "register it with Vow.step() at startup; Vow retries automatically");
  public static final ErrorTemplate MISSING_COMPENSATION = new ErrorTemplate("VOW-5030", "error", ROLLED_BACK, true,
        "cannot compensate the completed step '{}': this process has no compensation for it",
        "pass a compensation to Vow.step(); Vow retries until then");
  public static final ErrorTemplate OUTPUT_TOO_LONG = new ErrorTemplate("VOW-5032", "error", ROLLED_BACK, false,
        "step '{}' was rolled back: its output of {} bytes exceeds the limit of 65536",
        "store large data in the database and return a key");
  public static final ErrorTemplate SAGA_REQUEST_TOO_LARGE = new ErrorTemplate("VOW-5032", "misuse", ROLLED_BACK, false,
        "the saga's {} is too large: {} bytes",
        "store large data in a database and pass a key");
  public static final ErrorTemplate STEP_IN_DOUBT = new ErrorTemplate("VOW-5033", "error", ROLLED_BACK, false,
        "the saga step ended its own local transaction, so its result is unknown",
        "remove COMMIT, ROLLBACK and DDL from the step; pause the saga, inspect the database, complete or revert the step manually, then run `vow saga skip`");
  public static final ErrorTemplate SAGA_IN_DOUBT = new ErrorTemplate("VOW-5035", "outcome_unknown", UNKNOWN, false,
        "the saga's state is unknown: {}",
        "query it with Sagas.waitFor() or `vow saga show`");
  public static final ErrorTemplate SAGA_START_IN_DOUBT = new ErrorTemplate("VOW-5035", "outcome_unknown", UNKNOWN, false,
        "the saga with the key '{}' may or may not have started: {}",
        "find it with `vow saga list --key`, and do not start it again with another key");
  public static final ErrorTemplate SAGA_REQUEST_REJECTED = new ErrorTemplate("VOW-5036", "misuse", ROLLED_BACK, false,
        "the coordinator rejected the saga request: {}",
        "correct the request in the application");
  public static final ErrorTemplate STEP_ROW_LOST = new ErrorTemplate("VOW-5037", "error", ROLLED_BACK, false,
        "cannot compensate the completed step '{}': its row in vow_branch is missing",
        "check that all processes of the resource use one database; restore the row, or pause the saga, revert the step manually and run `vow saga skip --compensated`");
  public static final ErrorTemplate LOCK_HELD = new ErrorTemplate("VOW-5041", "lock_timeout", ROLLED_BACK, false,
        "timed out waiting for the lock '{}': it is held by {}",
        "raise the lock's timeout, or inspect the holders and waiters with `vow lock list`");
  public static final ErrorTemplate LOCK_CYCLE = new ErrorTemplate("VOW-5042", "deadlock", ROLLED_BACK, true,
        "deadlock detected: lock cycle {} -> {}",
        "release the held locks and start over; always acquire locks in the same order");
  public static final ErrorTemplate LOCK_IS_LOST = new ErrorTemplate("VOW-5043", "lock_lost", ROLLED_BACK, false,
        "the lock '{}' is lost: {}",
        "acquire the lock again, and reread the data that it protects");
  public static final ErrorTemplate ACCESS_DENIED = new ErrorTemplate("VOW-5046", "misuse", ROLLED_BACK, false,
        "the coordinator denied access for '{}': {}",
        "fix the client's credentials or its grant");
  public static final ErrorTemplate REPEATED_USE = new ErrorTemplate("VOW-5060", "misuse", ROLLED_BACK, false,
        "cannot use {} again: the transaction has written or locked it in a branch that other calls cannot see",
        "give the caller's transaction the call mode `shared` (calls = CallMode.SHARED in this SDK), so that its calls continue one branch, or `separate` if they use different rows");
  public static final ErrorTemplate UNSHARED_USE = new ErrorTemplate("VOW-5060", "misuse", ROLLED_BACK, false,
        "cannot use {} in two branches of one transaction: one has written or locked it, and they cannot be shared",
        "a callback cannot share its caller's branch, and a service can decline to share; do the work in one place, or use the call mode `separate` if the branches use different rows");
  public static final ErrorTemplate LOCAL_ONLY = new ErrorTemplate("VOW-5061", "misuse", ROLLED_BACK, false,
        "cannot commit {} together with other work: {}",
        "{}");
  public static final ErrorTemplate UNTRUSTED_CALLER = new ErrorTemplate("VOW-5063", "misuse", ROLLED_BACK, false,
        "cannot serve '{}': the request carries a transaction, but its caller is not trusted",
        "send the credentials that vow.trusted-header checks, or correct that predicate");
  public static final ErrorTemplate HOST_NOT_LISTED = new ErrorTemplate("VOW-5064", "misuse", ROLLED_BACK, false,
        "cannot call {} in a transaction: the host is not listed as a participant",
        "add it to vow.hosts if it runs Vow's middleware; call a third party with Vow.withoutTransaction(), in Transaction.afterCommit(), or in a saga step");
  public static final ErrorTemplate MESSAGE_NOT_ALLOWED = new ErrorTemplate("VOW-5065", "misuse", ROLLED_BACK, false,
        "cannot call {} on {}: {}",
        "call it in a transaction, a saga step, a compensation, a confirm or a cancel");
  public static final ErrorTemplate OTHER_THREAD = new ErrorTemplate("VOW-5065", "misuse", ROLLED_BACK, false,
        "cannot use {} on another thread than that of '{}': the work would commit separately",
        "do it on the transaction's thread, or start it after the commit; if it is independent, run it with Vow.withoutTransaction()");
  public static final ErrorTemplate HANDLER_UNUSED = new ErrorTemplate("VOW-5066", "misuse", ROLLED_BACK, false,
        "'{}' reported success without using the transaction, so its work may be missing or committed separately",
        "write through an enlisted database, and keep idempotency keys in it; if the route needs no transactional work, set vow.allow-unused");
  public static final ErrorTemplate OTHER_DATABASE = new ErrorTemplate("VOW-5067", "misuse", ROLLED_BACK, false,
        "cannot write to {} in a local transaction, step or callback of {}: the write would commit separately",
        "give each database a step or action of its own, or run an idempotent write with Vow.withoutTransaction()");
  public static final ErrorTemplate DATA_SOURCE_NOT_ENLISTED = new ErrorTemplate("VOW-5067", "misuse", ROLLED_BACK, false,
        "cannot commit the data source '{}' together with other work: it is not enlisted",
        "name its resource in vow.resources.{}; if its statements may commit separately, list it in vow.exempt");
  public static final ErrorTemplate EARLIER_SESSION = new ErrorTemplate("VOW-5068", "misuse", ROLLED_BACK, false,
        "cannot use a database session of {} that began before the transaction",
        "begin the session inside the transaction, or end its work before the transaction begins");
  public static final ErrorTemplate ISOLATION_TOO_LATE = new ErrorTemplate("VOW-5068", "misuse", ROLLED_BACK, false,
        "cannot raise the isolation level to {}: the transaction has already begun on {} at {}",
        "request the level before the first statement, on the outermost transactional method");
  public static final ErrorTemplate BODY_TOO_LARGE = new ErrorTemplate("VOW-5071", "misuse", ROLLED_BACK, false,
        "cannot serve '{}' in a transaction: a body exceeds the buffer of {} bytes",
        "serve large or streaming bodies outside transactions, or raise vow.max-body");
  public static final ErrorTemplate DUPLICATE_PATH = new ErrorTemplate("VOW-5073", "rolled_back", ROLLED_BACK, false,
        "cannot serve '{}': an earlier request of this registered transaction had the same vow-context",
        "make a Seata service forward only TX_XID, and not vow-context; disable retries in proxies and service meshes");
  public static final ErrorTemplate ROLLBACK_UNFINISHED = new ErrorTemplate("VOW-5074", "rolled_back", ROLLED_BACK, false,
        "'{}' cannot be retried yet, because its rollback has not finished; the attempt failed with: {}",
        "find the unfinished branch with `vow tx show`; its writes may stay visible until Vow has rolled it back");
  public static final ErrorTemplate COMMITTED_BY_OTHER = new ErrorTemplate("VOW-5075", "outcome_unknown", UNKNOWN, false,
        "'{}' failed, but another client has committed a part of its work; the failure was: {}",
        "do not retry; find the committed branches with `vow tx show`, and let only the initiator commit");
  public static final ErrorTemplate ROLLBACK_ONLY = new ErrorTemplate("VOW-5078", "rolled_back", ROLLED_BACK, false,
        "cannot commit '{}': {}",
        "let the failure end the transaction, or catch it inside the transactional method; if a called handler reports it with the status 200, describe that response with a FailurePredicate");
  public static final ErrorTemplate MESSAGE_TABLE_FAILED = new ErrorTemplate("VOW-5082", "error", ROLLED_BACK, false,
        "cannot write to {} in {}: {}",
        "check that the table exists or can be created, and that this user may write to it");
  public static final ErrorTemplate POSTGRES_PREPARE_DISABLED = new ErrorTemplate("VOW-5110", "misuse", ROLLED_BACK, false,
        "preparing {} failed: prepared transactions are disabled (max_prepared_transactions = 0)",
        "set max_prepared_transactions to at least max_connections in postgresql.conf, or in the parameter group or flags of a managed service, and restart the server");
  public static final ErrorTemplate ROLE_REJECTED = new ErrorTemplate("VOW-5112", "misuse", ROLLED_BACK, false,
        "cannot begin a branch in '{}': {}",
        "see `vow explain VOW-5112`");
  public static final ErrorTemplate POSTGRES_TOO_MANY_PREPARED = new ErrorTemplate("VOW-5114", "error", ROLLED_BACK, true,
        "preparing {} failed, and its work is rolled back: too many prepared transactions ({})",
        "raise max_prepared_transactions to at least max_connections and restart the server; check pg_prepared_xacts for orphaned transactions");
  public static final ErrorTemplate POSTGRES_CANNOT_BE_PREPARED = new ErrorTemplate("VOW-5161", "misuse", ROLLED_BACK, false,
        "preparing {} failed, and its work is rolled back: {}",
        "{}");
  public static final ErrorTemplate DATABASE_REJECTED = new ErrorTemplate("VOW-5170", "misuse", ROLLED_BACK, false,
        "the cluster rejects the database of '{}': {}",
        "see `vow explain VOW-5170`");
  public static final ErrorTemplate RESOURCE_NOT_REGISTERED = new ErrorTemplate("VOW-5175", "misuse", ROLLED_BACK, false,
        "cannot prepare {}: no agent has registered the resource {} in this database for cluster {}",
        "check the resource's name, and that `vow agent` serves it with the same database and cluster; the agent's log says why it rejects a database");
  public static final ErrorTemplate POSTGRES_PREPARE_FAILED = new ErrorTemplate("VOW-5216", "error", ROLLED_BACK, false,
        "preparing {} failed, and its work is rolled back: {}",
        "see the server's message; a statement of this branch or a deferred constraint failed");
  public static final ErrorTemplate POSTGRES_ENDED_BY_APPLICATION = new ErrorTemplate("VOW-5217", "misuse", ROLLED_BACK, false,
        "branch {} has no open transaction: the application ran COMMIT, ROLLBACK, PREPARE TRANSACTION or RESET ALL",
        "remove those statements; review any changes that the application committed, because they are not rolled back");
  public static final ErrorTemplate POSTGRES_PREPARE_IN_DOUBT = new ErrorTemplate("VOW-5219", "error", ROLLED_BACK, true,
        "the connection to PostgreSQL was lost, or the statement cancelled, while {} was being prepared, and the branch is still in doubt: {}",
        "the branch has not voted, so its transaction rolls back; recovery rolls back the branch if it was prepared, and its locks may be held until then");
  public static final ErrorTemplate MYSQL_PREPARE_IN_DOUBT = new ErrorTemplate("VOW-5219", "error", ROLLED_BACK, true,
        "the connection was lost during XA PREPARE of {}, and the branch is in doubt ({})",
        "recovery rolls back the branch once the server responds");
  public static final ErrorTemplate MYSQL_SESSION_LEFT_BRANCH = new ErrorTemplate("VOW-5238", "rolled_back", ROLLED_BACK, false,
        "{} of {} failed: the session left the branch, so its work is lost ({}: {})",
        "do not reset or reconnect the connection, change its user, or run XA statements inside a branch");
  public static final ErrorTemplate POSTGRES_BEGIN_FAILED = new ErrorTemplate("VOW-5249", "error", ROLLED_BACK, false,
        "beginning branch {} in PostgreSQL failed: {}",
        "no work has run; see the server's message");

  // The codes of the coordinator's verdicts, and of its reasons for a rollback.
  public static final String VERDICT_ROLLED_BACK = "VOW-2101";
  public static final String VERDICT_FORGOTTEN = "VOW-2004";
  public static final String VERDICT_WRONG_CLUSTER = "VOW-2010";
  public static final String VERDICT_DENIED = "VOW-2013";
  public static final String VERDICT_OVERLOADED = "VOW-3003";
  public static final String VERDICT_INVALID = "VOW-3004";
  public static final String REASON_REQUESTED = "VOW-2101";
  public static final String REASON_DEADLINE_EXCEEDED = "VOW-2102";
  public static final String REASON_VOTE_REFUSED = "VOW-2103";
  public static final String REASON_VOTE_MISSING = "VOW-2104";
  public static final String REASON_VOTE_NOT_LISTED = "VOW-2105";
  public static final String REASON_VOTE_MISMATCH = "VOW-2106";
  public static final String REASON_OUTCOME_QUERIED = "VOW-2107";
  public static final String REASON_LEADER_CHANGED = "VOW-2108";
  public static final String REASON_ENLISTMENT_MISMATCH = "VOW-2109";
  public static final String REASON_PREPARATION_MISMATCH = "VOW-2110";
  public static final String REASON_VOTED_AFTER_COMMIT = "VOW-2111";
  public static final String REASON_ALL_READ_ONLY = "VOW-2112";
  public static final String REASON_DECISION_COMPACTED = "VOW-2113";
  public static final String REASON_TOO_MANY_TOMBSTONES = "VOW-2114";
  public static final String REASON_STEP_OBSOLETE = "VOW-2115";
  public static final String REASON_SESSION_RETIRED = "VOW-2116";
  public static final String REASON_HISTORY_LOST = "VOW-2117";
  public static final String REASON_FORCED = "VOW-2118";
  public static final String REASON_DUPLICATE_KEY = "VOW-2119";
  public static final String REASON_BEGIN_TIME_IN_FUTURE = "VOW-2120";
  public static final String REASON_TIMEOUT_TOO_LONG = "VOW-2121";
  public static final String REASON_UNKNOWN_SESSION = "VOW-2122";
  public static final String REASON_TOO_MANY_BRANCHES = "VOW-2123";
  public static final String REASON_NOT_ENLISTED = "VOW-2124";
  public static final String REASON_COMMIT_MISMATCH = "VOW-2125";
  public static final String REASON_RESERVED_BRANCH_NAME = "VOW-2126";
  public static final String REASON_UNKNOWN_DESTINATION = "VOW-2127";
  public static final String REASON_REGISTERED_TRANSACTION = "VOW-2128";
  public static final String REASON_RESOURCE_UNSERVED = "VOW-2129";
  public static final String REASON_TOO_MANY_OPEN = "VOW-2130";
  public static final String REASON_TOO_MANY_UNDELIVERED = "VOW-2132";
  public static final String REASON_TOO_MANY_RESOURCES = "VOW-2133";
  public static final String REASON_BACKLOG_FULL = "VOW-2134";
  public static final String REASON_STATE_QUOTA_FULL = "VOW-2135";
  public static final String REASON_TOO_MANY_SAGAS = "VOW-2136";
  public static final String REASON_MEMBERS_TOO_OLD = "VOW-2137";

  /** Returns the error for an error number of MySQL. */
  public static ErrorTemplate mysql(int number) {
    return switch (number) {
      case 1020 -> new ErrorTemplate("VOW-5023", "error", ROLLED_BACK, true,
        "{} failed: another transaction changed a row after this one read it ({})",
        "");
      case 1213, 1614 -> new ErrorTemplate("VOW-5023", "error", ROLLED_BACK, true,
        "{} failed: the database rolled back this transaction as a deadlock victim ({})",
        "lock rows in a consistent order");
      case 1044, 1045, 1142, 1227, 1698 -> new ErrorTemplate("VOW-5127", "error", ROLLED_BACK, false,
        "{} failed: access denied ({})",
        "check the user name, password and privileges with `vow doctor`; if the user may not create Vow's tables, create them with the output of `vow doctor --print-sql mysql`");
      case 1040, 1203, 1226 -> new ErrorTemplate("VOW-5141", "error", ROLLED_BACK, true,
        "{} failed: the server has too many connections ({})",
        "raise the server's max_connections, or lower the size of the pool");
      case 1399 -> new ErrorTemplate("VOW-5161", "error", ROLLED_BACK, false,
        "{} failed: the statement would begin or end a transaction: DDL, BEGIN, COMMIT, ROLLBACK, LOCK TABLES and similar statements cannot be part of a branch ({})",
        "run it outside the transaction");
      case 1402 -> new ErrorTemplate("VOW-5216", "error", ROLLED_BACK, true,
        "{} failed: the database rolled back the branch ({})",
        "");
      case 1053, 1152, 1158, 1159, 1160, 1161, 1184, 1927, 2000, 2001, 2002, 2003, 2004, 2005, 2006, 2012, 2013, 2026, 2027, 2055, 4031 -> new ErrorTemplate("VOW-5230", "error", ROLLED_BACK, true,
        "{} failed: the connection to the database was lost ({})",
        "if this recurs, check the server's log and the network");
      case 1205, 1613 -> new ErrorTemplate("VOW-5231", "error", ROLLED_BACK, true,
        "{} failed: timed out waiting for a lock held by another transaction ({})",
        "if this recurs, shorten the conflicting transactions");
      case 1290, 1836 -> new ErrorTemplate("VOW-5242", "error", ROLLED_BACK, true,
        "{} failed: the server is read-only ({})",
        "connect to the primary, or turn off read_only");
      case 1792 -> new ErrorTemplate("VOW-5242", "error", ROLLED_BACK, false,
        "{} failed: the transaction is read-only ({})",
        "do not write in a read-only transaction");
      case 2014 -> new ErrorTemplate("VOW-5249", "error", ROLLED_BACK, false,
        "{} failed: an earlier statement has unfetched rows ({})",
        "fetch or free each result before the next statement, and before the transaction ends");
      case 1021, 1114 -> new ErrorTemplate("VOW-5249", "error", ROLLED_BACK, false,
        "{} failed: the server's disk or table is full ({})",
        "free disk space on the server");
      default -> new ErrorTemplate("VOW-5249", "error", ROLLED_BACK, false,
        "{} failed: the database rejected the statement ({})",
        "see the server's message");
    };
  }
}
