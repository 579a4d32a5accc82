package vow;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLTransientException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import vow.database.Branch;
import vow.database.Database;
import vow.database.XaBranch;
import vow.internal.Deadline;
import vow.internal.Errors;
import vow.internal.Names;
import vow.internal.Request;
import vow.internal.Response;
import vow.internal.Response.Verdict;

/** The branches of a transaction in this process: one for each database that it has used. */
final class Branches {
  final List<Branch> list = new CopyOnWriteArrayList<>(); // The timer reads it too.
  final List<Savepoint> savepoints = new ArrayList<>();
  boolean hasMessagesWithoutXid;

  private final Transaction transaction;
  private int isolation;

  /** Transient errors on PostgreSQL, which the application can still revert by returning to a savepoint. */
  private final Map<Branch, VowException> unresolvedErrors = new ConcurrentHashMap<>();
  private VowException latestError;

  Branches(Transaction transaction) {
    this.transaction = transaction;
    this.isolation = transaction.options.isolation();
  }

  /** Returns the branch on the database, which begins at its first use. Any failure prevents the commit. */
  Branch on(Database database) throws SQLException {
    transaction.requireActive(database.name());
    for (Branch branch : list) {
      if (branch.database() == database) {
        return branch;
      }
    }

    // The pool may wrap another resource, whose connection must be a plain one.
    Transaction bound = transaction.vow.bind(null);
    try {
      return transaction.guarded(() -> begin(database));
    } catch (SQLException error) {
      boolean isTransient =
          error instanceof SQLTransientException || String.valueOf(error.getSQLState()).matches("(08|53|57).*");
      transaction.fail((isTransient ? Errors.TRANSIENT : Errors.ROLLBACK_ONLY).with(transaction.name(), error));
      throw error;
    } finally {
      transaction.vow.bind(bound);
    }
  }

  /** Records the failure of a statement. Returns the error if it is transient, and otherwise null. */
  VowException onError(Branch branch, SQLException cause) {
    branch.onError(cause);
    if (!branch.isTransient(cause)) {
      return null;
    }

    boolean mayWaitForEarlierCall = branch.isLockTimeout(cause) && transaction instanceof JoinedTransaction;
    VowException error =
        (mayWaitForEarlierCall ? Errors.CALL_WAITED_FOR_LOCK : Errors.TRANSIENT).with(transaction.name(), cause);
    if (!branch.failsAfterError()) {
      return transaction.fail(error);
    }

    unresolvedErrors.putIfAbsent(branch, error);
    latestError = error;
    return error;
  }

  void onSuccess(Branch branch) {
    unresolvedErrors.remove(branch);
  }

  /** Records a transient error that a savepoint has reverted, if its exception has still ended the work. */
  void onException(Throwable thrown) {
    if (latestError != null && VowException.isCausedBy(thrown, latestError.getCause())) {
      transaction.fail(latestError);
    }
  }

  VowException unresolvedError() {
    return unresolvedErrors.isEmpty() ? null : unresolvedErrors.values().iterator().next();
  }

  void requireIsolation(int level) {
    // Without a requested level, READ COMMITTED is the lowest that a branch can have.
    int current = isolation == Connection.TRANSACTION_NONE ? Connection.TRANSACTION_READ_COMMITTED : isolation;
    if (level <= current) {
      return;
    }
    if (!list.isEmpty()) {
      throw Errors.ISOLATION_TOO_LATE.with(
          XaBranch.isolationLevel(level), list.get(0).database().name(), XaBranch.isolationLevel(current));
    }
    isolation = level;
  }

  Savepoint setSavepoint() {
    var savepoint = new Savepoint(transaction);
    list.forEach(savepoint::include);
    savepoints.add(savepoint);
    return savepoint;
  }

  /** Returns the branches that take part in a two-phase commit. */
  List<XaBranch> voters() {
    return list.stream().filter(XaBranch.class::isInstance).map(XaBranch.class::cast).toList();
  }

  List<Names.Preparation> preparations() {
    return voters().stream().map(XaBranch::preparation).toList();
  }

  /** Prepares all branches that can write, and ends the others. */
  void prepare() {
    for (Branch branch : list) {
      String resource = branch.database().name();
      transaction.requireTime(resource, "prepare");
      if (!(branch instanceof XaBranch voter)) {
        branch.requireTwoPhase();
        branch.commit();
        continue;
      }

      String xid = transaction.requireXid();
      requireContact(xid);
      transaction.span("vow.prepare", "vow.resource", resource, "prepared", () -> {
        voter.prepare(xid, hasMessagesWithoutXid);
        return null;
      });
    }
  }

  /** Sends the votes one by one. Returns the first response that does not accept its vote, or null. */
  Response vote(Deadline until) {
    for (XaBranch branch : voters()) {
      Response response =
          transaction.vow.coordinator.send(Request.post(transaction.xid, "votes", branch.takeVote()), until);
      if (response.verdict() == Verdict.ROLLED_BACK) {
        branch.onRolledBack();
      }
      if (response.verdict() != Verdict.ACCEPTED) {
        return response;
      }
    }
    return null;
  }

  /** Rolls back each branch that the coordinator cannot commit, and leaves the others to the agent. */
  void rollBack() {
    list.forEach(Branch::rollBack);
    voters().forEach(XaBranch::rollBackPrepared);
  }

  private Branch begin(Database database) throws SQLException {
    transaction.requireTime(database.name(), "begin");
    if (transaction instanceof StepTransaction && !list.isEmpty()) {
      throw Errors.OTHER_DATABASE.with(database.name(), list.get(0).database().name());
    }

    boolean isReadOnly = transaction.options.isReadOnly();
    boolean hasOtherParties = transaction.xid != null || !list.isEmpty() && !isReadOnly;
    if (hasOtherParties) {
      transaction.requireTwoPhase();
    }

    String xid = transaction.xidForBranch(database);
    Branch branch =
        database.newBranch(new Database.Settings(transaction.path, xid, isolation, isReadOnly, transaction.isLocal()));
    list.add(branch);
    transaction.startTimer();

    try {
      // A timer that has fired during the wait for the pool has missed this branch.
      transaction.requireTime(database.name(), "begin");
      if (hasOtherParties) {
        branch.requireTwoPhase();
      }
    } catch (VowException error) {
      list.remove(branch);
      branch.connection().close();
      throw error;
    }

    try {
      branch.begin();
    } catch (RuntimeException error) { // The branch has released its connection.
      list.remove(branch);
      throw error;
    }
    savepoints.forEach(savepoint -> savepoint.include(branch));
    return branch;
  }

  /** Fails if a branch that was prepared now could probably not vote, and would keep its locks. */
  private void requireContact(String xid) {
    if (transaction.vow.coordinator.isFailing()) {
      transaction.vow.sendFirst(transaction.name(), Request.outcome(xid));
    }
  }
}
