package vow.database;

import static java.lang.System.Logger.Level.WARNING;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import vow.internal.Deadline;
import vow.internal.Names;

/** A copy of the row with whose value the instances of a service sign their addresses. */
public final class HolderKey {
  private static final Duration MAX_AGE = Duration.ofSeconds(10);
  private static final String ZEROS = "0".repeat(40);

  private final Database database;
  private volatile String value;
  private volatile Deadline staleFrom = Deadline.after(Duration.ZERO);
  private volatile Deadline nextWarning = Deadline.after(Duration.ZERO);

  HolderKey(Database database) {
    this.database = database;
  }

  /** Returns the key, or null if it has never been read. */
  public String value() {
    return value;
  }

  /** Reads the row if the copy is stale, on a connection that has no transaction. A failure keeps the copy. */
  public void refresh(Connection connection) {
    if (!staleFrom.hasPassed()) {
      return;
    }

    try {
      value = readOrCreate(connection);
      staleFrom = Deadline.after(MAX_AGE);
    } catch (SQLException error) {
      onFailure(error);
    }
  }

  /** Does the same on a connection of its own. */
  public void refresh(Database.ConnectionSource source) {
    if (!staleFrom.hasPassed()) {
      return;
    }

    try {
      database.product();
      try (Connection connection = source.get()) {
        refresh(connection);
      }
    } catch (SQLException error) {
      onFailure(error);
    }
  }

  private String readOrCreate(Connection connection) throws SQLException {
    // Leaving the pool's manual mode commits, and so keeps the SETs with which the pool has initialized the connection.
    boolean hadAutoCommit = connection.getAutoCommit();
    connection.setAutoCommit(true);

    try (Statement statement = connection.createStatement()) {
      String existing = read(statement);
      if (existing != null) {
        return existing;
      }

      statement.executeUpdate("insert into " + database.table("vow_branch")
          + " (xid, branch, nonce, kind, action, state, created_at, deadline) "
          + "values ('" + ZEROS + "', 'key', 1, 'id', '" + Names.randomHex(64) + "', 'permanent', 0, 0) "
          + (database.isPostgres() ? "on conflict do nothing" : "on duplicate key update nonce = nonce"));
      return read(statement);
    } finally {
      connection.setAutoCommit(hadAutoCommit);
    }
  }

  private String read(Statement statement) throws SQLException {
    String sql = "select action from " + database.table("vow_branch")
        + " where xid = '" + ZEROS + "' and branch = 'key' limit 1";
    try (ResultSet rows = statement.executeQuery(sql)) {
      return rows.next() ? rows.getString(1) : null;
    }
  }

  private void onFailure(SQLException error) {
    if (value != null) { // Otherwise each request would wait for an exhausted pool, although the copy will do.
      staleFrom = Deadline.after(MAX_AGE);
    } else if (nextWarning.hasPassed()) {
      nextWarning = Deadline.after(MAX_AGE);
      System.getLogger("vow").log(WARNING, "cannot read the holder key of " + database.name()
          + ", so the service's instances cannot forward shared calls to each other", error);
    }
  }
}
