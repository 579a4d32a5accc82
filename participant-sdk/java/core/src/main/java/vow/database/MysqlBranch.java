package vow.database;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import vow.VowException;
import vow.database.DatabaseCheck.Identity;
import vow.internal.Errors;

/**
 * A branch on MySQL or MariaDB. Without an xid, it is the local transaction of a callback. A prepared branch of MariaDB
 * stays with its connection, so a branch there must either only read, or be the only one.
 */
final class MysqlBranch extends XaBranch {
  private static final int CONNECTION_LOST = 2013;

  /** The session's own settings wait in user variables, which costs no round trip. */
  private static final String SAVE_SETTINGS = "@vow_autocommit = @@session.autocommit, "
      + "@vow_row_lock_timeout = @@session.innodb_lock_wait_timeout, @vow_lock_timeout = @@session.lock_wait_timeout";
  private static final String LIMIT_LOCK_WAITS = "SESSION innodb_lock_wait_timeout = " + LOCK_TIMEOUT_SECONDS
      + ", SESSION lock_wait_timeout = " + LOCK_TIMEOUT_SECONDS;
  private static final String RESTORE_SETTINGS = "SET SESSION autocommit = @vow_autocommit, "
      + "innodb_lock_wait_timeout = @vow_row_lock_timeout, lock_wait_timeout = @vow_lock_timeout, @vow_session = NULL";
  private static final String SELECT_BRIEFLY = "select /*+ SET_VAR(lock_wait_timeout = " + LOCK_TIMEOUT_SECONDS + ") */";
  private static final String ROLLBACK = "ROLLBACK AND NO CHAIN NO RELEASE";

  private boolean hasChangedSettings;
  private boolean hasLimitedLockWaits;

  MysqlBranch(Database database, Connection connection, Database.Settings settings) {
    super(database, connection, settings);
  }

  @Override
  public void begin() {
    runOrDiscard(
        this::sendBegin, error -> Errors.mysql(number(error)).with("beginning a branch on " + database.name(), error));
  }

  @Override
  public void commit() {
    runOrDiscard(this::sendCommit,
        error -> isLost(error) ? Errors.LOCAL_COMMIT_UNKNOWN.with(database.name(), error) : prepareError(error));
    release();
  }

  @Override
  public boolean isTransient(SQLException error) {
    return Errors.mysql(number(error)).isRetryable();
  }

  @Override
  public void limitLockWaits() throws SQLException {
    if (!hasLimitedLockWaits) {
      execute("SET " + LIMIT_LOCK_WAITS);
      hasLimitedLockWaits = true;
    }
  }

  @Override
  public void requirePreparable() {
    if (!isXa()) {
      throw Errors.LOCAL_ONLY.with(database.name(), "its server does not detach a prepared branch from its session",
          "write in a TCC action, or use MySQL 8.0.29 or later, with xa_detach_on_prepare");
    }
  }

  @Override
  Database.Session readSession() throws SQLException {
    List<String> row = queryRow("SHOW SESSION VARIABLES LIKE 'xa_detach_on_prepare'");
    return new Database.Session(row.isEmpty() ? null : row.get(1), "", false);
  }

  @Override
  Identity readIdentity(long cluster) throws SQLException {
    try {
      return queryIdentity(SELECT_BRIEFLY, "not @@global.read_only", cluster);
    } catch (SQLException error) {
      if (number(error) != 1146) {
        throw error;
      }
      return Identity.NONE; // No agent has created the table.
    }
  }

  @Override
  Database.Markers readMarkers(long cluster) throws SQLException {
    List<String> row;
    try {
      row = queryRow(SELECT_BRIEFLY + " scope, database()" + fromRegistration(database.table("vow_resource"), cluster));
    } catch (SQLException error) {
      if (number(error) != 1142 && number(error) != 1146) {
        throw error;
      }
      return null; // The privilege or the table is missing.
    }
    if (row.isEmpty()) {
      return null;
    }

    String table = database.table("vow_xa");
    String qualified = table.contains(".") ? table : "`" + row.get(1).replace("`", "``") + "`." + table;
    return new Database.Markers(cluster, qualified, row.get(0));
  }

  @Override
  void sendPrepare(boolean hasMessagesWithoutXid) throws SQLException {
    // A reconnection or a reset of the session clears the variable, so the marker cannot commit alone.
    execute(insertMarker(preparation.nonce() + " * @vow_session"));
    execute("XA END " + xaId());
    execute("XA PREPARE " + xaId());
  }

  @Override
  void sendRollback() throws SQLException {
    if (!isXa()) {
      execute(ROLLBACK);
      return;
    }

    ignoringErrors(() -> execute("XA END " + xaId())); // It fails after a deadlock.
    execute("XA ROLLBACK " + xaId());
  }

  @Override
  void rollBackAfterFailure() throws SQLException {
    ignoringErrors(this::sendRollback); // The branch may not have started, or may have ended.
    execute(ROLLBACK); // It fails while the session is in any branch.
  }

  @Override
  String rollbackPreparedStatement() {
    return "XA ROLLBACK " + xaId();
  }

  /** The server does not say whether a transaction has written, but a read can do so only through these objects. */
  @Override
  String hiddenEffectsQuery() {
    String throughRoles = detachesBranches()
        ? "routine_name FROM information_schema.role_routine_grants "
            + "UNION ALL SELECT '' FROM DUAL WHERE @@mandatory_roles <> ''"
        : "'' FROM DUAL WHERE CURRENT_ROLE() <> 'NONE'";
    return """
        SELECT routine_name FROM information_schema.routines WHERE routine_type = 'FUNCTION' AND routine_schema <> 'sys'
        UNION ALL SELECT %s
        UNION ALL SELECT table_name FROM information_schema.views WHERE table_schema <> 'sys' LIMIT 1000000
        """.formatted(throughRoles);
  }

  @Override
  void restoreSettings() throws SQLException {
    if (hasChangedSettings) {
      execute(RESTORE_SETTINGS);
    }
  }

  @Override
  VowException prepareError(SQLException error) {
    int number = number(error);
    String message = String.valueOf(error.getMessage());

    if (number == 1146 || number == 1048 && message.contains("scope")) {
      return notRegistered();
    }
    if (number == 1062) {
      return Errors.DUPLICATE_BRANCH.with(preparation.branch());
    }
    if (number == 1399 && message.contains("ROLLBACK ONLY")) {
      return Errors.mysql(1402).with("preparing " + preparedName(), error);
    }
    if (number == 1048 || number == 1397 || number == 1399) {
      return Errors.MYSQL_SESSION_LEFT_BRANCH.with("XA PREPARE", preparedName(), number, error);
    }
    if (isLost(error)) {
      return Errors.MYSQL_PREPARE_IN_DOUBT.with(preparedName(), error);
    }
    return Errors.mysql(number).with("preparing " + preparedName(), error);
  }

  private void sendBegin() throws SQLException {
    loadSession();

    // A transaction that has been local so far keeps the connection's timeouts and its level.
    hasLimitedLockWaits = !settings.isLocal();
    boolean setsLevel = !settings.isLocal() || settings.isolation() != Connection.TRANSACTION_NONE;
    String level = isolationLevel(settings.isolation());

    var sql = new StringBuilder("SET " + SAVE_SETTINGS + ", SESSION autocommit = 0, @vow_session = 1");
    if (hasLimitedLockWaits) {
      sql.append(", ").append(LIMIT_LOCK_WAITS);
    }
    if (setsLevel && detachesBranches()) { // Without SESSION, the level applies to the next transaction only.
      sql.append(", @@transaction_isolation = '").append(level.replace(' ', '-')).append("'");
    }
    execute(sql.toString());
    hasChangedSettings = true;

    if (setsLevel && !detachesBranches()) { // MariaDB has another name for that variable.
      execute("SET TRANSACTION ISOLATION LEVEL " + level);
    }
    if (isXa()) {
      execute("XA START " + xaId());
    }
  }

  private boolean detachesBranches() {
    return session != null && "ON".equals(session.setting());
  }

  private boolean isXa() {
    return xid != null && detachesBranches();
  }

  private void sendCommit() throws SQLException {
    if (!isXa()) {
      execute("COMMIT AND NO CHAIN NO RELEASE");
      return;
    }

    execute("XA END " + xaId());
    execute("XA COMMIT " + xaId() + " ONE PHASE");
  }

  private String xaId() {
    return "'" + preparedName() + "','',7761783";
  }

  private static int number(SQLException error) {
    return error.getErrorCode() == 0 && hasState(error, "08") ? CONNECTION_LOST : error.getErrorCode();
  }

  private static boolean isLost(SQLException error) {
    return Errors.mysql(number(error)).code().equals(Errors.mysql(CONNECTION_LOST).code());
  }
}
