package vow.database;

import java.sql.Connection;
import java.sql.SQLException;
import vow.VowException;
import vow.internal.Errors;

/**
 * An ordinary JDBC transaction, on any database. Unless it is read-only, it must be the only work of its transaction.
 */
final class JdbcBranch extends Branch {
  private boolean hadAutoCommit;
  private boolean hasSetReadOnly;
  private int previousIsolation = Connection.TRANSACTION_NONE;

  JdbcBranch(Database database, Connection connection, Database.Settings settings) {
    super(database, connection, settings);
  }

  @Override
  public void begin() {
    runOrDiscard(this::changeSettings, this::failure);
  }

  @Override
  public void commit() {
    runOrDiscard(connection::commit, error -> hasState(error, "08", "57") && !settings.isReadOnly()
        ? Errors.LOCAL_COMMIT_UNKNOWN.with(database.name(), error)
        : failure(error));
    release();
  }

  @Override
  public void requireTwoPhase() {
    if (!settings.isReadOnly()) {
      throw database.localOnly();
    }
  }

  @Override
  public boolean isTransient(SQLException error) {
    // MySQL's driver reports a lock timeout in the class 40, although the server has reverted only that statement.
    return hasState(error, "08", "40") && !isLockTimeout(error);
  }

  @Override
  void sendRollback() throws SQLException {
    connection.rollback();
  }

  @Override
  void restoreSettings() throws SQLException {
    if (hadAutoCommit) {
      connection.setAutoCommit(true);
    }
    if (previousIsolation != Connection.TRANSACTION_NONE) {
      connection.setTransactionIsolation(previousIsolation);
    }
    if (hasSetReadOnly) {
      connection.setReadOnly(false);
    }
  }

  private void changeSettings() throws SQLException {
    hasSetReadOnly = settings.isReadOnly();
    if (hasSetReadOnly) {
      connection.setReadOnly(true);
    }

    if (settings.isolation() != Connection.TRANSACTION_NONE) {
      previousIsolation = connection.getTransactionIsolation();
      connection.setTransactionIsolation(settings.isolation());
    }

    hadAutoCommit = connection.getAutoCommit();
    if (hadAutoCommit) {
      connection.setAutoCommit(false);
    }
  }

  private VowException failure(SQLException error) {
    return (isTransient(error) ? Errors.TRANSIENT : Errors.ROLLBACK_ONLY).with(database.name(), error);
  }
}
