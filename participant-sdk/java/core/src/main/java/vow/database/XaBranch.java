package vow.database;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import vow.VowException;
import vow.database.DatabaseCheck.Identity;
import vow.internal.Errors;
import vow.internal.Names;
import vow.internal.Response;

/**
 * A branch that can be prepared: the database makes its work durable and keeps its locks, until some session commits or
 * rolls it back by name. This process only prepares and votes. An agent, which outlives it, commits the branch.
 *
 * <p>The last write of a branch is its <em>marker</em>, a row in {@code vow_xa}. A name that is no longer prepared may
 * have been committed or rolled back, and the marker tells which, because it exists only if the work has committed. The
 * insert also reads a value that the begin has stored in the session, so it fails if the session has been reset.
 */
public abstract sealed class XaBranch extends Branch implements Voter permits MysqlBranch, PostgresBranch {
  final Names.Preparation preparation;
  String xid; // null until it is known
  Database.Session session;
  private VowException checkFailure; // null unless the branch has begun on a connection that is not accepted

  /** True from the prepare until the vote, and again after the verdict rolled_back. */
  private boolean mayRollBackPrepared;
  private boolean hasVoted;

  XaBranch(Database database, Connection connection, Database.Settings settings) {
    super(database, connection, settings);
    preparation = new Names.Preparation(Names.branch(settings.path(), database.name()), Names.randomNonce());
    xid = settings.xid();
  }

  @Override
  public Names.Preparation preparation() {
    return preparation;
  }

  /** A read can call a function that writes or locks, so the server must agree. */
  @Override
  public final boolean hasOnlyRead() {
    if (!super.hasOnlyRead()) {
      return false;
    }

    List<String> suspects = new ArrayList<>();
    runOrDiscard(() -> suspects.addAll(queryAll(hiddenEffectsQuery())), this::checkError);
    return !reads.mentionAny(suspects);
  }

  /** Sets the savepoint that precedes the work of one request in a shared branch. */
  public final void beginCall() {
    runOrDiscard(() -> execute("savepoint vow_call"), this::savepointError);
  }

  /** Keeps the work of the request. Fails if its handler has aborted or ended the transaction. */
  public final void endCall() {
    // The handler's own commit would have reported a violated deferred constraint. The return keeps it deferred.
    String check = database.isPostgres()
        ? "savepoint vow_check; set constraints all immediate; rollback to savepoint vow_check; "
        : "";
    runOrDiscard(() -> execute(check + "release savepoint vow_call"), this::checkError);
  }

  /** Reverts the work of the request. */
  public final void revertCall() {
    runOrDiscard(() -> {
      execute("rollback to savepoint vow_call");
      execute("release savepoint vow_call");
    }, this::savepointError);
  }

  /** Throws if the server cannot pass a prepared branch to an agent. */
  public void requirePreparable() {}

  /** Throws if no agent has created Vow's tables. */
  public final void requireRegistered() {
    if (session.tableId() == 0) {
      throw notRegistered();
    }
  }

  /** Writes the marker, prepares the branch, and releases the connection. After a failure, it must not vote. */
  public final void prepare(String transactionId, boolean hasMessagesWithoutXid) {
    xid = transactionId;
    requirePreparable();
    if (checkFailure != null) {
      runOrDiscard(this::checkInBranch, this::checkError);
    }
    requireRegistered();

    runOrDiscard(() -> sendPrepare(hasMessagesWithoutXid), this::prepareError);
    mayRollBackPrepared = true;
    release();
  }

  @Override
  public final ObjectNode takeVote() {
    mayRollBackPrepared = false;
    hasVoted = true;
    return Voter.vote(preparation, database, session.tableId());
  }

  @Override
  public final void onRolledBack(Response response) {
    mayRollBackPrepared |= hasVoted;
    hasVoted = false;

    // The resource may have moved to another database.
    if (response.text("reason").equals("resource_unserved")) {
      database.sessions.clear();
    }
  }

  @Override
  public final boolean hasVoted() {
    return hasVoted;
  }

  @Override
  public final void rollBackPrepared() {
    if (!mayRollBackPrepared) {
      return;
    }

    mayRollBackPrepared = false;
    ignoringErrors(() -> {
      try (Connection other = database.pool().getConnection();
          Statement statement = unfiltered(other).createStatement()) {
        boolean hadAutoCommit = other.getAutoCommit();
        other.setAutoCommit(true);
        ignoringErrors(() -> statement.executeUpdate(rollbackPreparedStatement()));
        other.setAutoCommit(hadAutoCommit);
      }
    });
  }

  abstract void sendPrepare(boolean hasMessagesWithoutXid) throws SQLException;

  abstract VowException prepareError(SQLException error);

  abstract String rollbackPreparedStatement();

  /** Returns a query for the names through which a read can have an effect, with an empty one if there is an effect. */
  abstract String hiddenEffectsQuery();

  /** Queries the server's setting and the role that the prepare depends on, before the branch begins. */
  abstract Database.Session readSession() throws SQLException;

  /** Queries the table ID and the position. It fails instead of waiting for a locked table. */
  abstract Identity readIdentity(long cluster) throws SQLException;

  /** Queries the agent's row for the resource. Returns null if it is missing or unreadable. */
  abstract Database.Markers readMarkers(long cluster) throws SQLException;

  /** Checks the connection, unless the cluster has already accepted it. */
  final void loadSession() throws SQLException {
    session = database.sessions.get(connection.unwrap(Connection.class));
    if (session != null) {
      return;
    }

    session = readSession();
    endQueries();

    try {
      checkDatabase(cluster -> {
        Identity identity = readIdentity(cluster);
        endQueries();
        return identity;
      });
      endQueries();
    } catch (VowException error) {
      // Work without an xid may commit locally, which needs neither the coordinator nor an agent.
      boolean isWrongDatabase = List.of(Errors.DATABASE_REJECTED.code(), Errors.TRANSIENT.code()).contains(error.code());
      if (needsVerdict() || isWrongDatabase) {
        throw error;
      }
      checkFailure = error;
    }
  }

  /** {@code select} is that keyword, with any hint. {@code isWritable} is a condition. */
  final Identity queryIdentity(String select, String isWritable, long cluster) throws SQLException {
    String rows = " from " + database.table("vow_branch") + " where xid = '" + "0".repeat(40) + "'";
    String tableId = "select nonce" + rows + " and branch = 'id'";
    String position = "select deadline" + rows + " and kind = 'position' and action = '" + database.name()
        + "' and nonce = " + cluster;

    List<String> row = queryRow(select + " coalesce((" + tableId + "), 0), coalesce((" + position + "), 0), "
        + "case when " + isWritable + " then 1 else 0 end limit 1");
    return new Identity(Long.parseLong(row.get(0)), Long.parseLong(row.get(1)), row.get(2).equals("1"));
  }

  /** Returns the end of a query for the agent's row of the resource. */
  final String fromRegistration(String table, long cluster) {
    return " from " + table + " where name = '" + database.name() + "' and cluster_id = " + cluster + " limit 1";
  }

  /** Returns the insert of the marker. It fails where no agent has registered the resource. */
  final String insertMarker(String nonce) {
    long cluster = Names.cluster(xid);
    Database.Markers markers = session.markers();

    // The subquery costs the server almost as much as the insert, so it serves only a connection that lacks the scope.
    if (markers == null || markers.cluster() != cluster) {
      String scope = "(select scope" + fromRegistration(database.table("vow_resource"), cluster) + ")";
      markers = new Database.Markers(cluster, database.table("vow_xa"), scope);
    }
    return "insert into " + markers.table() + " values (" + markers.scope() + ", " + Names.deadlineMillis(xid) + ", '"
        + xid + "', '" + preparation.branch() + "', " + nonce + ", 0)";
  }

  final String preparedName() {
    return xid == null ? database.name() : Names.preparedName(xid, preparation);
  }

  final VowException notRegistered() {
    return Errors.RESOURCE_NOT_REGISTERED.with(preparedName(), database.name(), xid == null ? "" : Names.cluster(xid));
  }

  public static String isolationLevel(int isolation) {
    return switch (isolation) {
      case Connection.TRANSACTION_READ_UNCOMMITTED -> "READ UNCOMMITTED";
      case Connection.TRANSACTION_REPEATABLE_READ -> "REPEATABLE READ";
      case Connection.TRANSACTION_SERIALIZABLE -> "SERIALIZABLE";
      default -> "READ COMMITTED";
    };
  }

  private boolean needsVerdict() {
    return xid != null && !settings.isLocal() || settings.hasBarrierRow();
  }

  private void checkDatabase(DatabaseCheck.IdentityReader reader) throws SQLException {
    var check = new DatabaseCheck(database.coordinator, database.name(), needsVerdict());
    DatabaseCheck.Result result = check.run(session, reader);

    session = session.withCheck(result.tableId(), result.isFinal() ? readMarkers(result.cluster()) : null);
    if (result.isFinal()) {
      database.sessions.put(connection.unwrap(Connection.class), session);
    }
  }

  /** Repeats the check of the begin, for a branch that has begun as a local transaction. */
  private void checkInBranch() throws SQLException {
    // The snapshot of a stricter level, such as MySQL's default, has an old position.
    if (!database.isPostgres() || !queryRow("show transaction_isolation").contains("read committed")) {
      throw checkFailure;
    }
    checkDatabase(this::readIdentity);
  }

  /**
   * Ends the transaction that a query has opened, and its snapshot. A rollback would also revert the SETs with which
   * the pool has initialized this connection.
   */
  private void endQueries() throws SQLException {
    // For commit(), PostgreSQL's driver keeps a named statement, which a transaction pooler loses.
    if (!connection.getAutoCommit()) {
      execute("commit");
    }
  }

  /** A check fails for the same reasons as a prepare, but leaves nothing in doubt. */
  private VowException checkError(SQLException error) {
    return isTransient(error) ? Errors.TRANSIENT.with(database.name(), error) : prepareError(error);
  }

  private VowException savepointError(SQLException error) {
    return (isTransient(error) ? Errors.TRANSIENT : Errors.ROLLBACK_ONLY).with(database.name(), error);
  }
}
