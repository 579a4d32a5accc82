package vow;

import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import vow.database.Branch;
import vow.database.Database;
import vow.database.XaBranch;
import vow.internal.Errors;
import vow.internal.Json;
import vow.internal.Names;
import vow.internal.Request;
import vow.internal.Response;
import vow.internal.Response.Verdict;
import vow.internal.Use;

/**
 * One request's use of the shared branches. It takes each at its first statement, works behind a savepoint, and passes
 * the branch to {@link SharedBranches} before it responds.
 *
 * <p>The name of a shared branch does not show which requests it contains. If a proxy discards a response and repeats
 * the request, the commit would include work that the caller has never heard of. So each request also enlists a
 * <em>receipt</em>, a branch without work, and the coordinator commits only if the caller lists exactly those receipts.
 */
final class SharedCall {
  private static final long RECEIPT_ENLISTMENT = 1;

  private final Transaction transaction;
  private final SharedBranches table;
  private final Exchange exchange;

  /** The entries of the table that this request uses. A new branch gets its entry only when it is kept. */
  private final List<SharedBranch> taken = new ArrayList<>();
  private final List<Names.Preparation> listed = new ArrayList<>();

  SharedCall(Transaction transaction, Exchange exchange) {
    this.transaction = transaction;
    this.table = transaction.vow.sharedBranches;
    this.exchange = exchange;
  }

  /** Returns the branch that earlier calls have left on the database, or null if they have left none. */
  XaBranch resume(Database database) {
    SharedBranch shared = table.take(transaction.xid, database.name());
    if (shared == null && transaction.uses.of(database.name()).isShared()) {
      throw Errors.SHARED_BRANCH_UNREACHABLE.with(database.name(), "this process does not have it");
    }
    if (shared == null) {
      return null;
    }

    if (shared.state == SharedBranch.State.PREPARED || shared.servedPaths.contains(transaction.path)) {
      table.release(shared);
      throw Errors.DUPLICATE_CALL.with(database.name());
    }
    taken.add(shared);
    return shared.branch;
  }

  /** Takes a connection for a new branch, which has not begun yet. */
  Branch newBranch(Database database, Database.Settings settings) throws SQLException {
    // Each shared branch keeps a connection, so two transactions can wait for each other's pools.
    Branch branch = database.newBranch(settings, PoolWait.limited(transaction.vow, database));

    // The response will need the key. A second connection for it could exhaust the pool.
    if (branch instanceof XaBranch && Forwarding.isPossible(transaction.vow, exchange)) {
      database.holderKey().refresh(branch.connection());
    }
    return branch;
  }

  /** Keeps the work of a successful request in its branches. */
  void keepWork() {
    List<XaBranch> branches = transaction.branches.xa();
    branches.forEach(XaBranch::endCall);

    for (XaBranch branch : branches) {
      if (taken.stream().noneMatch(shared -> shared.branch == branch)) {
        addToTable(branch);
      }
    }
    keepTaken();
  }

  /** Reverts the work of a request that has ended with an expected error, and keeps that of earlier calls. */
  void revertWork() {
    taken.forEach(shared -> shared.branch.revertCall());
    keepTaken();
  }

  /** Rolls back the branches that this request has not kept, with the work of earlier calls. */
  void abandon() {
    for (SharedBranch shared : taken) {
      transaction.branches.list.remove(shared.branch);
      shared.isAbandoned = true;
      table.release(shared);
    }
    taken.clear();
  }

  /** Returns the branches that are kept, and their receipts. */
  List<Names.Preparation> preparations() {
    return listed;
  }

  private void addToTable(XaBranch branch) {
    // The caller would learn only that a vote was refused, and not why.
    branch.requirePreparable();
    branch.requireRegistered();

    // A later call must never take the branch for one that has only read.
    branch.onWrite();

    String holder = Forwarding.holder(transaction.vow, exchange, transaction.xid, branch.database());
    var shared = new SharedBranch(transaction.xid, branch, transaction.deadline, holder);
    taken.add(shared);
    table.add(shared);
    enlist(shared, branch.preparation().branch(), shared.enlistment);
  }

  private void keepTaken() {
    for (SharedBranch shared : taken) {
      transaction.requireTime(shared.resource(), "continue");
      enlist(shared, receipt(shared), RECEIPT_ENLISTMENT);
    }

    for (SharedBranch shared : taken) {
      listed.add(new Names.Preparation(shared.branch.preparation().branch(), 0));
      listed.add(new Names.Preparation(receipt(shared), 0));
      transaction.uses.report(shared.resource(), new Use(Use.Kind.SHARED, shared.holder));

      // The transaction would otherwise roll the branch back when it finishes.
      transaction.branches.list.remove(shared.branch);
      shared.servedPaths.add(transaction.path);
      table.release(shared);
    }
    taken.clear();
  }

  private void enlist(SharedBranch shared, String branch, long enlistment) {
    var body = Json.object()
        .put("branch", branch)
        .put("resource", shared.resource())
        .put("session", shared.session.id())
        .put("enlistment", Long.toString(enlistment));
    Response response =
        transaction.vow.coordinator.send(Request.post(shared.xid, "enlistments", body), shared.deadline);

    if (response.verdict() == Verdict.ROLLED_BACK || response.verdict().isRejection()) {
      throw response.toError(transaction.name());
    }
    if (response.verdict() != Verdict.ACCEPTED) {
      throw Errors.IN_DOUBT.with(transaction.name(), response.describe());
    }
  }

  private String receipt(SharedBranch shared) {
    return Names.branch(transaction.path, shared.resource());
  }
}
