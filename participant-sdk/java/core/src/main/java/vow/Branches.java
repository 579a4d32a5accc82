package vow;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLTransientException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Stream;
import vow.database.Branch;
import vow.database.Database;
import vow.database.SqlText;
import vow.database.Voter;
import vow.database.XaBranch;
import vow.internal.Deadline;
import vow.internal.ErrorTemplate;
import vow.internal.Errors;
import vow.internal.Names;
import vow.internal.Request;
import vow.internal.Response;
import vow.internal.Response.Verdict;
import vow.internal.Use;

/** The branches of a transaction in this process: one for each database that it has used, and its tries. */
final class Branches {
  final List<Branch> list = new CopyOnWriteArrayList<>(); // The timer reads it too.
  final List<Try> tries = new ArrayList<>();
  final List<Savepoint> savepoints = new ArrayList<>();
  boolean hasMessagesWithoutXid;

  private final Transaction transaction;
  private int isolation;

  /** Transient errors on PostgreSQL, which the application can still revert by returning to a savepoint. */
  private final Map<Branch, VowException> unresolvedErrors = new ConcurrentHashMap<>();
  private VowException latestError;

  private final Map<Branch, ApplicationSavepoints> applicationSavepoints = new HashMap<>();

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

  /** Admits a statement of the application, and notes it. {@code text} is null for a write of the SDK's own. */
  void beforeStatement(Branch branch, SqlText.Findings text) {
    // The row of a callback would commit before its work. In an XA branch, the server itself rejects such a statement.
    if (text != null && text.commitsImplicitly() && transaction instanceof CallbackTransaction) {
      throw transaction.fail(Errors.BAD_OPTIONS.with(
          "cannot run DDL, TRUNCATE or LOCK TABLES in '" + transaction.name() + "': the server would commit its work",
          "use DELETE, and change the schema outside steps and TCC callbacks"));
    }

    boolean isRead = text != null && text.isRead() && !text.isAmbiguous();
    transaction.check(() -> transaction.uses.beforeStatement(branch, isRead));

    if (isRead) {
      branch.onRead(text.sql().toString());
    } else {
      transaction.requireWritable();
      onWrite(branch);
    }
  }

  boolean hasWritten(Database database) {
    return list.stream().anyMatch(branch -> branch.database() == database && branch.hasWritten());
  }

  /** Notes work that may write or lock. */
  void onWrite(Branch branch) {
    if (!branch.hasWritten()) {
      branch.onWrite();
      transaction.onFirstWrite(branch);
    }
  }

  ApplicationSavepoints savepointsOf(Branch branch) {
    return applicationSavepoints.computeIfAbsent(branch, unused -> new ApplicationSavepoints(transaction));
  }

  /** Prevents the commit after a return to a savepoint. If a transient error has caused it, a retry may not need it. */
  void failToRevert(String work) {
    VowException transientError = unresolvedError();
    transaction.fail(transientError != null
        ? transientError
        : Errors.ROLLBACK_ONLY.with(transaction.name(), "a savepoint cannot revert " + work));
  }

  /** Records the failure of a statement. Returns the error if it is transient, and otherwise null. */
  VowException onError(Branch branch, SQLException cause) {
    branch.onError(cause);
    if (!branch.isTransient(cause)) {
      return null;
    }

    ErrorTemplate template = branch.isLockTimeout(cause) ? lockTimeoutError(branch) : Errors.TRANSIENT;
    VowException error = template.with(transaction.name(), cause);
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
    list.forEach(branch -> requireIsolation(branch, level));

    int current = isolation == Connection.TRANSACTION_NONE ? Connection.TRANSACTION_READ_COMMITTED : isolation;
    if (level > current) {
      isolation = level;
    }
  }

  Savepoint setSavepoint() {
    var savepoint = new Savepoint(transaction);
    list.forEach(savepoint::include);
    savepoints.add(savepoint);
    return savepoint;
  }

  /** Returns the branches that take part in a two-phase commit. */
  List<Voter> voters() {
    return Stream.<Voter>concat(xa().stream(), tries.stream()).toList();
  }

  /** Returns those of them that the database prepares. */
  List<XaBranch> xa() {
    return list.stream().filter(XaBranch.class::isInstance).map(XaBranch.class::cast).toList();
  }

  List<Names.Preparation> preparations() {
    return voters().stream().map(Voter::preparation).toList();
  }

  /** Ends the branches that have only read, which need neither a prepare nor an agent. */
  void endReaders() {
    for (XaBranch branch : xa()) {
      if (branch.hasOnlyRead()) {
        branch.rollBack();
        list.remove(branch);
      }
    }
  }

  /** Prepares all branches that can write, and ends the others. */
  void prepare() {
    try (var earlyVotes = new EarlyVotes(transaction)) {
      for (Branch branch : list) {
        prepare(branch);
        if (branch instanceof XaBranch voter && branch != list.get(list.size() - 1)) {
          earlyVotes.schedule(voter);
        }
      }
    }
  }

  /** Returns whether the coordinator may count the vote of any branch. */
  boolean hasVoted() {
    return voters().stream().anyMatch(Voter::hasVoted);
  }

  /** Records that the coordinator will never commit the transaction. */
  void onRolledBack(Response response) {
    voters().forEach(branch -> branch.onRolledBack(response));
  }

  /** Sends the votes one by one. Returns the first response that does not accept its vote, or null. */
  Response vote(List<? extends Voter> branches, Deadline until) {
    for (Voter branch : branches) {
      Response response =
          transaction.vow.coordinator.send(Request.post(transaction.xid, "votes", branch.takeVote()), until);
      if (response.verdict() == Verdict.ROLLED_BACK) {
        branch.onRolledBack(response);
      }
      if (response.verdict() != Verdict.ACCEPTED) {
        return response;
      }
    }
    return null;
  }

  /** Rolls back each branch that the coordinator cannot commit, and leaves the others to it. */
  void rollBack() {
    list.forEach(Branch::rollBack);
    voters().forEach(Voter::rollBackPrepared); // The tries come last, because a cancel may need the others' locks.
  }

  /** Returns whether a try that cannot commit still has its effect, because its cancel has failed. */
  boolean hasFailedCancel() {
    return tries.stream().anyMatch(Try::needsCancel);
  }

  private void prepare(Branch branch) {
    String resource = branch.database().name();
    transaction.requireTime(resource, "prepare");
    if (!(branch instanceof XaBranch voter)) {
      branch.requireTwoPhase();
      branch.commit();
      return;
    }

    String xid = transaction.requireXid();
    requireContact(xid);
    transaction.span("vow.prepare", "vow.resource", resource, "prepared", () -> {
      voter.prepare(xid, hasMessagesWithoutXid);
      return null;
    });
  }

  /** The holder of the lock may be another part of the same transaction. */
  private ErrorTemplate lockTimeoutError(Branch branch) {
    if (transaction instanceof BarrierTransaction local && local.mayWaitForCaller()) {
      return Errors.TRY_WAITED_FOR_LOCK;
    }

    boolean mayWaitForCall = transaction.sharedCall == null && !transaction.uses.of(branch.database().name()).isRead();
    return mayWaitForCall ? Errors.CALL_WAITED_FOR_LOCK : Errors.TRANSIENT;
  }

  private Branch begin(Database database) throws SQLException {
    transaction.requireTime(database.name(), "begin");
    if (transaction instanceof CallbackTransaction && !list.isEmpty()) {
      throw Errors.OTHER_DATABASE.with(database.name(), list.get(0).database().name());
    }

    boolean isShared = transaction.sharedCall != null;
    transaction.uses.beforeBranch(database.name(), isShared);
    Branch branch = isShared ? enterShared(database) : beginNew(database);

    transaction.uses.report(database.name(), Use.READ);
    savepoints.forEach(savepoint -> savepoint.include(branch));
    return branch;
  }

  private Branch enterShared(Database database) throws SQLException {
    XaBranch branch = transaction.sharedCall.resume(database);
    if (branch == null) {
      branch = (XaBranch) beginNew(database); // Any other kind cannot have a second party.
    } else {
      list.add(branch);
      transaction.startTimer();
      requireIsolation(branch, isolation);
    }

    branch.beginCall();
    return branch;
  }

  private Branch beginNew(Database database) throws SQLException {
    boolean isReadOnly = transaction.options.isReadOnly();
    boolean hasOtherParties = transaction.xid != null || !list.isEmpty() && !isReadOnly;
    if (hasOtherParties) {
      transaction.requireTwoPhase();
    }

    String xid = transaction.xidForBranch(database);
    SharedCall sharedCall = transaction.sharedCall;
    String path = sharedCall == null ? transaction.path : Names.SHARED_PATH;
    var settings =
        new Database.Settings(path, xid, isolation, isReadOnly, transaction.isLocal(), transaction.hasBarrierRow());

    // The callers of tries may hold all connections of the pool, and would wait for each other.
    Database.ConnectionSource source =
        transaction.isTry() ? PoolWait.limited(transaction.vow, database) : database.pool()::getConnection;
    Branch branch = sharedCall == null ? database.newBranch(settings, source) : sharedCall.newBranch(database, settings);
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
    return branch;
  }

  private static void requireIsolation(Branch branch, int level) {
    if (level > branch.isolation()) {
      throw Errors.ISOLATION_TOO_LATE.with(
          XaBranch.isolationLevel(level), branch.database().name(), XaBranch.isolationLevel(branch.isolation()));
    }
  }

  /** Fails if a branch that was prepared now could probably not vote, and would keep its locks. */
  private void requireContact(String xid) {
    if (transaction.vow.coordinator.isFailing()) {
      transaction.vow.sendFirst(transaction.name(), Request.outcome(xid));
    }
  }
}
