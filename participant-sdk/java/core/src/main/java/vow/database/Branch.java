package vow.database;

import static java.lang.System.Logger.Level.ERROR;
import static java.util.concurrent.TimeUnit.SECONDS;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.sql.SQLWarning;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Function;
import java.util.stream.Stream;
import vow.VowException;
import vow.internal.Timers;

/**
 * A transaction's work in one database. It keeps one connection of the pool from its begin until it is prepared,
 * committed or rolled back. Only {@link #cancel} and {@link #abort} may run on another thread.
 *
 * <p>A branch changes its session with SQL, so the pool does not know what to reset. Suppose that a statement reaches
 * the deadline, and its connection returns to the pool with MySQL's {@code autocommit = 0}. The next user's insert
 * succeeds, but nothing ever commits it. So a connection returns only if it is restored, or known to be closed. After a
 * failure the branch prefers to close it. Some wrappers cannot close the session beneath them, so the branch checks the
 * result, restores the session if it is still open, and keeps the connection out of the pool if that fails too.
 */
public abstract sealed class Branch permits JdbcBranch, XaBranch {
  static final int LOCK_TIMEOUT_SECONDS = 2;
  private static final int CLEANUP_TIMEOUT_SECONDS = 5;
  private static final Set<Integer> MYSQL_READ_ONLY = Set.of(1290, 1836);

  final Database database;
  final Connection connection;
  final Database.Settings settings;
  final Reads reads = new Reads();

  /** Keeps {@link #abort} from closing a connection that has returned to the pool. */
  private final ReentrantLock releaseLock = new ReentrantLock();
  private boolean isReleased;
  private boolean hasEnded; // The work is prepared, committed or rolled back.
  private volatile Statement running; // the application's
  private volatile CompletableFuture<Void> cancellation; // null unless a statement was cancelled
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

  /** Returns the level that the branch has begun with. Without a requested one, READ COMMITTED is the lowest. */
  public int isolation() {
    int requested = settings.isolation();
    return requested == Connection.TRANSACTION_NONE ? Connection.TRANSACTION_READ_COMMITTED : requested;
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
    } catch (SQLException | RuntimeException error) {
      discard();
    }
  }

  /** Notes a statement of the application that looks like a read. */
  public final void onRead(String sql) {
    reads.add(sql);
  }

  /** Notes work that may write or lock. That includes any use of the connection that the SDK cannot see. */
  public final void onWrite() {
    reads.onWrite();
  }

  public final boolean hasWritten() {
    return reads.hasWritten();
  }

  /** Returns whether a rollback would lose nothing, and a second branch would read the same. It may ask the server. */
  public boolean hasOnlyRead() {
    return !hasWritten() && isolation() == Connection.TRANSACTION_READ_COMMITTED;
  }

  /** Notes that a statement of the application has failed. */
  public void onError(SQLException error) {
    mayBeDemoted |=
        database.isPostgres() ? state(error).equals("25006") : MYSQL_READ_ONLY.contains(error.getErrorCode());

    // MySQL's driver does not know that the session is in a transaction. With autoReconnect, it would send the next
    // statement to a new session, where it commits alone.
    if (error.getSQLState() != null && hasState(error, "08")) {
      abort();
    }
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
    if (statement == null) {
      return false;
    }

    var sent = new CompletableFuture<Void>();
    cancellation = sent;
    Timers.newThread("vow-cancel", () -> {
      ignoringErrors(statement::cancel);
      sent.complete(null);
    }).start();
    return true;
  }

  public final boolean isCancelled() {
    return cancellation != null;
  }

  /**
   * Closes the socket, which rolls back unprepared work, and ends a statement that waits for the server. It has no
   * effect on a connection that does not implement {@link Connection#abort}.
   */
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

  /** Leaves the session without a transaction, or throws. Any statement of the branch may have failed before. */
  void rollBackAfterFailure() throws SQLException {
    if (!connection.getAutoCommit()) {
      connection.rollback();
    }
  }

  /** Restores what {@link #begin} has changed, even if it has failed halfway. */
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
    hasEnded = true;

    // A cancellation may still arrive, and would hit the connection's next user. A demoted server still responds, so
    // the pool would never replace its connections.
    if (isCancelled() || mayBeDemoted) {
      discard();
      return;
    }

    try {
      restoreSettings();
      close();
    } catch (SQLException | RuntimeException error) {
      discard();
    }
  }

  /** Returns the warnings of the statements. */
  final SQLWarning execute(String sql) throws SQLException {
    try (Statement statement = unfiltered(connection).createStatement()) {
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

  /** Returns the first row, which is empty if there is none. */
  final List<String> queryRow(String sql) throws SQLException {
    List<String> values = new ArrayList<>();
    try (Statement statement = unfiltered(connection).createStatement(); ResultSet rows = statement.executeQuery(sql)) {
      int columns = rows.next() ? rows.getMetaData().getColumnCount() : 0;
      for (int column = 1; column <= columns; column++) {
        values.add(rows.getString(column));
      }
    }
    return values;
  }

  /** Returns the first column of all rows. */
  final List<String> queryAll(String sql) throws SQLException {
    List<String> values = new ArrayList<>();
    try (Statement statement = unfiltered(connection).createStatement(); ResultSet rows = statement.executeQuery(sql)) {
      while (rows.next()) {
        values.add(rows.getString(1));
      }
    }
    return values;
  }

  /**
   * Returns the connection for the SDK's own statements, which Druid's filter {@code wall} would reject. Other pools must
   * see them, because they reset a connection only after they have seen it used.
   */
  static Connection unfiltered(Connection connection) throws SQLException {
    boolean isDruid = connection.getClass().getName().startsWith("com.alibaba.druid.");
    return isDruid ? connection.unwrap(Connection.class) : connection;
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
    } catch (SQLException | RuntimeException ignored) {
      // The caller has no use for the result.
    }
  }

  private void discard() {
    abort();
    ignoringErrors(() -> { // A pool evicts a connection only after it has seen an error.
      try (Statement statement = connection.createStatement()) {
        statement.execute("select 1");
      }
    });

    try {
      if (!isDisconnected()) {
        restoreOpenSession();
      }
    } catch (SQLException | RuntimeException error) {
      if (!isDisconnected()) {
        markReleased();
        System.getLogger("vow").log(ERROR, "cannot close or restore a connection to " + database.name() + ", so it "
            + "stays out of its pool and may hold locks; enlist a pool whose connections implement abort()", error);
        return;
      }
    }
    close();
  }

  private void restoreOpenSession() throws SQLException {
    if (isCancelled()) { // Otherwise the cancellation could hit a later statement.
      cancellation.orTimeout(CLEANUP_TIMEOUT_SECONDS, SECONDS).join();
    }
    if (!hasEnded) { // On MySQL, a rollback would reach the prepared branch, which is about to vote.
      rollBackAfterFailure();
    }
    restoreSettings();
  }

  private boolean isDisconnected() {
    try {
      return connection.isClosed() || !connection.isValid(CLEANUP_TIMEOUT_SECONDS);
    } catch (SQLFeatureNotSupportedException | RuntimeException unknown) {
      return false;
    } catch (SQLException error) {
      return hasState(error, "08");
    }
  }

  private void close() {
    markReleased();
    ignoringErrors(connection::close);
  }

  private void markReleased() {
    releaseLock.lock();
    isReleased = true;
    releaseLock.unlock();
  }
}
