package vow.database;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLWarning;
import java.sql.Statement;
import java.util.Set;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Function;
import java.util.stream.Stream;
import vow.VowException;
import vow.internal.Timers;

/**
 * A transaction's work in one database. It keeps one connection of the pool from its begin until it is prepared,
 * committed or rolled back. Only {@link #cancel} and {@link #abort} may run on another thread.
 */
public abstract sealed class Branch permits JdbcBranch, XaBranch {
  static final int LOCK_TIMEOUT_SECONDS = 2;
  private static final Set<Integer> MYSQL_READ_ONLY = Set.of(1290, 1836);

  final Database database;
  final Connection connection;
  final Database.Settings settings;

  /** Keeps {@link #abort} from closing a connection that has returned to the pool. */
  private final ReentrantLock releaseLock = new ReentrantLock();
  private boolean isReleased;
  private volatile Statement running; // the application's
  private volatile boolean isCancelled;
  private boolean mayBeDemoted; // The server has rejected a write.

  interface Action {
    void run() throws SQLException;
  }

  Branch(Database database, Connection connection, Database.Settings settings) {
    this.database = database;
    this.connection = connection;
    this.settings = settings;
  }

  public Database database() {
    return database;
  }

  public Connection connection() {
    return connection;
  }

  /** Begins the database's transaction. After a failure, the connection is released. */
  public abstract void begin();

  /** Commits without the coordinator, and releases the connection. */
  public abstract void commit();

  /** Rolls back the work unless the connection has been released. It never fails. */
  public final void rollBack() {
    if (isReleased) {
      return;
    }

    try {
      sendRollback();
      release();
    } catch (SQLException error) {
      discard();
    }
  }

  /** Notes that a statement of the application has failed. */
  public void onError(SQLException error) {
    mayBeDemoted |=
        database.isPostgres() ? state(error).equals("25006") : MYSQL_READ_ONLY.contains(error.getErrorCode());
  }

  /** Throws unless this branch can be a part of a two-phase commit. */
  public void requireTwoPhase() {}

  /** Returns whether another attempt at the transaction may avoid this error of the application's statement. */
  public abstract boolean isTransient(SQLException error);

  /**
   * Returns whether the server rejects all further statements after an error, until the application has reverted it.
   */
  public boolean failsAfterError() {
    return database.isPostgres();
  }

  public boolean isLockTimeout(SQLException error) {
    return database.isPostgres() ? state(error).equals("55P03") : error.getErrorCode() == 1205;
  }

  /** Limits the waits for locks of a branch that began as a local transaction. */
  public void limitLockWaits() throws SQLException {}

  /** Notes the application's statement that is executing, or null. */
  public final void setRunning(Statement statement) {
    running = statement;
  }

  /**
   * Cancels the application's running statement, and returns whether there is one. A closed socket would not end it, so
   * it would keep its locks. The cancellation needs a new connection, which may block, and so has a thread of its own.
   */
  public final boolean cancel() {
    Statement statement = running;
    if (statement != null) {
      isCancelled = true;
      Timers.newThread("vow-cancel", () -> ignoringErrors(statement::cancel)).start();
    }
    return statement != null;
  }

  public final boolean isCancelled() {
    return isCancelled;
  }

  /** Closes the socket, which rolls back unprepared work, and ends a statement that waits for the server. */
  public final void abort() {
    releaseLock.lock();
    try {
      if (!isReleased) {
        ignoringErrors(() -> connection.unwrap(Connection.class).abort(Runnable::run));
      }
    } finally {
      releaseLock.unlock();
    }
  }

  abstract void sendRollback() throws SQLException;

  /** Restores what {@link #begin} has changed. */
  abstract void restoreSettings() throws SQLException;

  /** Runs the SDK's statements. After a failure, the state of the session is unknown, so it is closed. */
  final void runOrDiscard(Action action, Function<SQLException, VowException> translation) {
    try {
      action.run();
    } catch (SQLException error) {
      discard();
      throw translation.apply(error);
    } catch (RuntimeException error) {
      discard();
      throw error;
    }
  }

  /** Returns the connection to the pool. */
  final void release() {
    // A cancellation may still arrive, and would hit the connection's next user. A demoted server still responds, so
    // the pool would never replace its connections.
    if (isCancelled || mayBeDemoted) {
      discard();
      return;
    }

    try {
      restoreSettings();
      close();
    } catch (SQLException error) {
      discard();
    }
  }

  /** Returns the warnings of the statements. */
  final SQLWarning execute(String sql) throws SQLException {
    try (Statement statement = connection.createStatement()) {
      statement.setEscapeProcessing(false);
      if (database.isPostgres()) {
        statement.execute(sql);
        return statement.getWarnings();
      }

      // For execute(), MySQL's driver would first query whether the session is read-only.
      statement.executeUpdate(sql);
      return null;
    }
  }

  /** Returns a column of the first row, or null. */
  final String query(String sql, int column) throws SQLException {
    try (Statement statement = connection.createStatement(); ResultSet rows = statement.executeQuery(sql)) {
      return rows.next() ? rows.getString(column) : null;
    }
  }

  /** An error without an SQLSTATE comes from a pool that has closed the connection. */
  static String state(SQLException error) {
    return error.getSQLState() == null ? "08003" : error.getSQLState();
  }

  static boolean hasState(SQLException error, String... prefixes) {
    return Stream.of(prefixes).anyMatch(state(error)::startsWith);
  }

  static void ignoringErrors(Action action) {
    try {
      action.run();
    } catch (SQLException ignored) {
      // The caller has no use for the result.
    }
  }

  private void discard() {
    abort();
    ignoringErrors(() -> execute("select 1")); // A pool evicts a connection only after it has seen an error.
    close();
  }

  private void close() {
    releaseLock.lock();
    isReleased = true;
    releaseLock.unlock();

    ignoringErrors(connection::close);
  }
}
