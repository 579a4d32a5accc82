package vow;

import java.sql.SQLException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import vow.database.Branch;
import vow.internal.Errors;

/**
 * A point to which the databases of this process can return, for an integration with nested transactions.
 *
 * @hidden
 */
public final class Savepoint {
  private final Transaction transaction;
  private final Map<Branch, java.sql.Savepoint> byBranch = new LinkedHashMap<>();
  private final int callsWithWork;
  private final int sagaCount;
  private final int listenerCount;
  private final boolean wasRollbackOnly;

  Savepoint(Transaction transaction) {
    this.transaction = transaction;
    callsWithWork = transaction.calls.countWithWork();
    sagaCount = countSagas();
    listenerCount = transaction.listeners.size();
    wasRollbackOnly = transaction.isRollbackOnly;
  }

  /** Reverts the statements and callbacks since the savepoint. Work that it cannot revert prevents the commit. */
  public void rollback() {
    if (transaction.calls.mayHaveWorkSince(callsWithWork) || countSagas() > sagaCount) {
      transaction.branches.failToRevert("a call, a saga, a TCC action or a fence");
    }
    if (transaction.hasOrm()) {
      transaction.branches.failToRevert("the entities of JPA");
    }

    byBranch.forEach((branch, savepoint) -> run(branch, () -> branch.connection().rollback(savepoint)));
    transaction.listeners.subList(listenerCount, transaction.listeners.size()).clear();
    transaction.isRollbackOnly = wasRollbackOnly;
  }

  /** Forgets this savepoint and all later ones. */
  public void release() {
    List<Savepoint> open = transaction.branches.savepoints;
    if (open.contains(this)) {
      open.subList(open.indexOf(this), open.size()).clear();
      byBranch.forEach((branch, savepoint) -> run(branch, () -> branch.connection().releaseSavepoint(savepoint)));
    }
  }

  void include(Branch branch) {
    run(branch, () -> byBranch.put(branch, branch.connection().setSavepoint()));
  }

  private int countSagas() {
    return transaction instanceof InitiatedTransaction initiated ? initiated.sagas.size() : 0;
  }

  private void run(Branch branch, Work.Action<SQLException> action) {
    try {
      action.run();
      transaction.branches.onSuccess(branch);
    } catch (SQLException error) {
      VowException transientError = transaction.branches.onError(branch, error);
      throw transaction.fail(
          transientError != null ? transientError : Errors.ROLLBACK_ONLY.with(transaction.name(), error));
    }
  }
}
