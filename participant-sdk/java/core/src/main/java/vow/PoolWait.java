package vow;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLTransientConnectionException;
import java.time.Duration;
import java.util.concurrent.Future;
import vow.database.Database;
import vow.internal.Deadline;

/**
 * A wait for a connection with a limit of its own, which JDBC does not offer. Another thread cannot wait instead,
 * because a pool may depend on the caller's thread-local variables. So a timer interrupts the caller.
 */
final class PoolWait {
  private static final Duration LIMIT = Duration.ofSeconds(2);

  private final Thread thread = Thread.currentThread();
  private boolean isWaiting = true;
  private boolean hasInterrupted;

  private PoolWait() {}

  /** Returns a source of the pool's connections that fails with a transient error after 2 s. */
  static Database.ConnectionSource limited(Vow vow, Database database) {
    return () -> new PoolWait().connect(vow, database);
  }

  private Connection connect(Vow vow, Database database) throws SQLException {
    Future<?> timer = vow.atDeadline(Deadline.after(LIMIT), this::interrupt);
    try {
      return database.pool().getConnection();
    } catch (SQLException | RuntimeException error) {
      if (stop()) {
        throw new SQLTransientConnectionException("the pool of " + database.name() + " has had no free connection for "
            + LIMIT.toSeconds() + " s; a shared branch keeps one until its commit, and a try needs one of its own", error);
      }
      throw error;
    } finally {
      timer.cancel(false);
      stop();
    }
  }

  private synchronized void interrupt() {
    if (isWaiting) {
      hasInterrupted = true;
      thread.interrupt();
    }
  }

  /** Returns whether the limit has passed, and clears the timer's interrupt. */
  private synchronized boolean stop() {
    isWaiting = false;
    if (hasInterrupted) {
      Thread.interrupted();
    }
    return hasInterrupted;
  }
}
