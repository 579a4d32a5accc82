package vow;

import java.sql.SQLException;
import vow.database.BarrierRows;
import vow.database.Branch;
import vow.database.Database;
import vow.database.Tables;
import vow.internal.Deadline;
import vow.internal.Errors;

/** The local transaction of a TCC callback, or of a saga step that arrives as a command. */
final class BarrierTransaction extends CallbackTransaction {
  interface Body<T> {
    T run(BarrierRows rows) throws Exception;
  }

  private final Database database;
  private Branch branch;
  private boolean hasReachedCommit;

  BarrierTransaction(Vow vow, Database database, String name, Deadline deadline) {
    super(vow, name, deadline);
    this.database = database;
  }

  /** Creates a transaction with the client's timeout. */
  BarrierTransaction(Vow vow, Database database, String name) {
    this(vow, database, name, Deadline.after(vow.timeout));
  }

  /** Suspends the thread's transaction, runs the body in this one, and commits unless the body throws. */
  <T> T run(Body<T> body) throws Exception {
    try {
      return vow.framework.within(this, () -> body.run(begin()));
    } catch (Exception error) {
      // The statements of the application pass through a handle, which reports their errors. Those of the SDK do not.
      if (error instanceof SQLException own && branch != null) {
        branches.onError(branch, own);
      }
      branches.onException(error);
      throw error;
    }
  }

  /** Returns whether the row may have been committed, even if {@link #run} has thrown. */
  boolean hasReachedCommit() {
    return hasReachedCommit;
  }

  @Override
  boolean hasBarrierRow() {
    return true;
  }

  @Override
  void complete() {
    hasReachedCommit = true;

    // This fails if a routine has ended the transaction. On PostgreSQL, the commit has a check of its own.
    if (!database.isPostgres()) {
      try {
        new Tables(branch).execute("release savepoint vow_work");
      } catch (SQLException error) {
        throw (branch.isTransient(error) ? Errors.TRANSIENT : Errors.ROLLBACK_ONLY).with(name(), error);
      }
    }
    branch.commit();
  }

  @Override
  void abandon() {
    branches.rollBack();
  }

  private BarrierRows begin() throws SQLException {
    branch = branches.on(database);
    branches.onWrite(branch);
    var rows = new BarrierRows(branch);

    if (!database.isPostgres()) {
      new Tables(branch).execute("savepoint vow_work");
    }
    return rows;
  }
}
