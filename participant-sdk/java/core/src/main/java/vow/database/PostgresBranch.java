package vow.database;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLWarning;
import java.util.List;
import vow.VowException;
import vow.database.DatabaseCheck.Identity;
import vow.internal.Errors;

/** A branch on PostgreSQL. The driver sends the statements of one string, and its own BEGIN, in one round trip. */
final class PostgresBranch extends XaBranch {
  private static final String LIMIT_LOCK_WAITS = "set local lock_timeout = " + 1000 * LOCK_TIMEOUT_SECONDS;
  /** Fails if the application has swallowed an error, or has ended the transaction. */
  private static final String NONCE = "pg_catalog.current_setting('vow.nonce')::bigint";
  private static final String RESET_ROLE = "set local session authorization default; set local role to default";
  private static final String IS_WRITABLE =
      "not pg_catalog.pg_is_in_recovery() and not pg_catalog.current_setting('default_transaction_read_only')::bool";
  private static final String TRANSACTION_ABORTED = "25P02";

  private SQLException abortingError; // the application's latest
  private boolean hadAutoCommit;
  private boolean hasLimitedLockWaits;

  PostgresBranch(Database database, Connection connection, Database.Settings settings) {
    super(database, connection, settings);
  }

  @Override
  public void begin() {
    runOrDiscard(this::sendBegin,
        error -> Errors.POSTGRES_BEGIN_FAILED.retryable(isRetryable(error)).with(preparation.branch(), error));
  }

  @Override
  public void commit() {
    runOrDiscard(() -> endDurably("set constraints all immediate; select " + NONCE, "commit"),
        error -> isInDoubt(error) ? Errors.LOCAL_COMMIT_UNKNOWN.with(database.name(), error) : prepareError(error));
    release();
  }

  @Override
  public boolean isTransient(SQLException error) {
    return hasState(error, "08", "57P", "40", "55P03", "25006");
  }

  @Override
  public void onError(SQLException error) {
    super.onError(error);
    if (!state(error).equals(TRANSACTION_ABORTED)) {
      abortingError = error;
    }
  }

  @Override
  public void limitLockWaits() throws SQLException {
    if (!hasLimitedLockWaits) {
      execute(LIMIT_LOCK_WAITS);
      hasLimitedLockWaits = true;
    }
  }

  @Override
  Database.Session readSession() throws SQLException {
    execute(RESET_ROLE);
    List<String> row = queryRow("select pg_catalog.current_setting('synchronous_commit'), rolname, rolsuper::text "
        + "from pg_catalog.pg_roles where rolname = current_user");

    String durability = row.get(0).equals("remote_apply") ? "remote_apply" : "on";
    return new Database.Session(durability, row.get(1), row.get(2).equals("true"));
  }

  @Override
  Identity readIdentity(long cluster) throws SQLException {
    // A local transaction needs neither the table nor the privilege.
    String table = "pg_catalog.to_regclass('" + database.table("vow_branch") + "')::pg_catalog.oid";
    if (!queryRow("select pg_catalog.has_table_privilege(" + table + ", 'select')::text").contains("true")) {
      return Identity.NONE;
    }

    execute(LIMIT_LOCK_WAITS);
    return queryIdentity("select", IS_WRITABLE, cluster);
  }

  @Override
  Database.Markers readMarkers(long cluster) throws SQLException {
    List<String> schema = queryRow("select relnamespace::pg_catalog.regnamespace::text from pg_catalog.pg_class "
        + "where oid = pg_catalog.to_regclass('" + database.table("vow_resource") + "') "
        + "and pg_catalog.has_table_privilege(oid, 'select')");
    if (schema.isEmpty()) {
      return null;
    }

    execute(LIMIT_LOCK_WAITS);
    List<String> row = queryRow("select scope" + fromRegistration(schema.get(0) + ".vow_resource", cluster));
    return row.isEmpty() ? null : new Database.Markers(cluster, schema.get(0) + ".vow_xa", row.get(0));
  }

  @Override
  void sendPrepare(boolean hasMessagesWithoutXid) throws SQLException {
    String work = "set constraints all immediate; " + RESET_ROLE + "; ";
    if (hasMessagesWithoutXid) {
      work += "update " + database.table("vow_outbox") + " set xid = '" + xid
          + "' where txid = pg_catalog.txid_current() and xid is null; ";
    }
    endDurably(work + insertMarker(NONCE), "prepare transaction '" + preparedName() + "'");
  }

  @Override
  void sendRollback() throws SQLException {
    connection.rollback();
  }

  @Override
  String rollbackPreparedStatement() {
    return "rollback prepared '" + preparedName() + "'";
  }

  /** A notification or a changed setting has neither a transaction ID nor a lock. */
  @Override
  String hiddenEffectsQuery() {
    return """
        select '' where pg_catalog.txid_current_if_assigned() is not null
          or pg_catalog.current_setting('transaction_isolation') <> 'read committed'
          or pg_catalog.current_setting('vow.nonce', true) is distinct from '%s'
          or exists (select from pg_catalog.pg_locks where pid = pg_catalog.pg_backend_pid()
                     and (locktype = 'advisory' or locktype <> 'virtualxid' and mode <> 'AccessShareLock'))
        union all select 'pg_notify' union all select 'set_config'
        union all select proname::text from pg_catalog.pg_proc p where oid >= 16384 and prorettype <> 'trigger'::regtype
          and case prosrc when '' then p::text ~ ':funcid (2078|3036) '
              else prosrc ~* 'notify|set_config|(^|[;'']|begin|then|else|loop)[[:space:]]*set[[:space:]]' end
        """.formatted(preparation.nonce());
  }

  @Override
  void restoreSettings() throws SQLException {
    connection.setAutoCommit(hadAutoCommit);
  }

  @Override
  VowException prepareError(SQLException error) {
    String state = state(error);
    String message = String.valueOf(error.getMessage());

    if (state.equals(TRANSACTION_ABORTED) && abortingError != null) {
      return Errors.ROLLBACK_ONLY.with(database.name(), "the application has ignored this error, which has aborted "
          + "the transaction in PostgreSQL: " + abortingError.getMessage());
    }
    if (state.equals("23502") && message.contains("scope") || state.equals("42P01") && message.contains("vow_")) {
      return notRegistered();
    }
    if (state.equals("23505") && message.contains("vow_xa")) {
      return Errors.DUPLICATE_BRANCH.with(preparation.branch());
    }
    if (state.equals("22P02") || state.equals("42704") && message.contains("vow.nonce")) {
      return Errors.POSTGRES_ENDED_BY_APPLICATION.with(preparation.branch());
    }
    if (isInDoubt(error)) {
      return Errors.POSTGRES_PREPARE_IN_DOUBT.with(preparedName(), error);
    }
    if (state.equals("55000") && !message.contains("session-level")) {
      return Errors.POSTGRES_PREPARE_DISABLED.with(preparedName());
    }
    if (state.equals("53200")) {
      return Errors.POSTGRES_TOO_MANY_PREPARED.with(preparedName(), error);
    }
    if (hasState(error, "55000", "0A000")) {
      return Errors.POSTGRES_CANNOT_BE_PREPARED.with(
          preparedName(), error, "remove the statement that the server names");
    }
    return Errors.POSTGRES_PREPARE_FAILED.retryable(isRetryable(error)).with(preparedName(), error);
  }

  private void sendBegin() throws SQLException {
    hadAutoCommit = connection.getAutoCommit();

    // With autocommit, the driver would reject large objects and savepoints, and would ignore the fetch size.
    connection.setAutoCommit(false);
    loadSession();

    var sql = new StringBuilder();
    if (settings.isolation() != Connection.TRANSACTION_NONE) {
      sql.append("set transaction isolation level ").append(isolationLevel(settings.isolation())).append("; ");
    }
    hasLimitedLockWaits = !settings.isLocal();
    if (hasLimitedLockWaits) {
      sql.append(LIMIT_LOCK_WAITS).append("; ");
    }
    execute(sql + "set local vow.nonce = '" + preparation.nonce() + "'");
  }

  private void endDurably(String work, String ending) throws SQLException {
    String durability =
        "set local synchronous_commit = " + session.setting() + "; set local client_min_messages = warning";
    SQLWarning warnings = execute(work + "; " + durability + "; " + ending);

    for (SQLWarning warning = warnings; warning != null; warning = warning.getNextWarning()) {
      if (isCancelledWaitForStandby(warning)) {
        throw new SQLException(warning.getMessage(), "57014");
      }
    }
  }

  /** The server reports success although no standby has the transaction. Only the source function is not translated. */
  private static boolean isCancelledWaitForStandby(SQLWarning warning) {
    try {
      Object fields = warning.getClass().getMethod("getServerErrorMessage").invoke(warning);
      return "SyncRepWaitForLSN".equals(fields.getClass().getMethod("getRoutine").invoke(fields));
    } catch (ReflectiveOperationException otherDriver) {
      return String.valueOf(warning.getMessage()).contains("synchronous replication");
    }
  }

  private boolean isRetryable(SQLException error) {
    return isTransient(error) || hasState(error, "53", "57", "58");
  }

  private static boolean isInDoubt(SQLException error) {
    return hasState(error, "08", "57", "40003");
  }
}
