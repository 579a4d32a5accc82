package vow.database;

import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import vow.internal.Names;

/**
 * The rows of {@code vow_branch} that record TCC branches and saga steps. A row changes in the same local transaction as
 * the work that it records, so a repeated or late command finds out what has taken effect.
 */
public final class BarrierRows {
  private static final int MAX_LISTED = 10_000;

  public enum State { ATTEMPTING, PREPARED, COMMITTED, CANCELLED }

  /** The identity of a row, and its columns that never change. {@code kind} is "tcc" or "step". */
  public record Key(String xid, Names.Preparation preparation, String kind, String action, long deadlineMillis) {
    public static Key ofTry(String xid, Names.Preparation preparation, String action) {
      return new Key(xid, preparation, "tcc", action, Names.deadlineMillis(xid));
    }

    /** All attempts at a step share its row, so the nonce is constant. */
    public static Key ofStep(String xid, String branch, String action) {
      return new Key(xid, new Names.Preparation(branch, 1), "step", action, Tables.UNTIL_RELEASED);
    }

    public String name() {
      return Names.preparedName(xid, preparation);
    }
  }

  /** The payload is empty if there is none. */
  public record Row(long nonce, String kind, String action, State state, byte[] payload) {}

  public record OpenRow(Key key, long ageMillis) {}

  private final XaBranch branch;
  private final Database database;
  private final Tables tables;
  private final String table;

  /** Throws if no agent has created the table in the branch's database. */
  public BarrierRows(Branch branch) {
    this.tables = new Tables(branch);
    this.branch = (XaBranch) branch;
    this.database = branch.database;
    this.table = database.table("vow_branch");
    this.branch.requireRegistered();
  }

  public long tableId() {
    return branch.session.tableId();
  }

  public boolean isLockTimeout(SQLException error) {
    return branch.isLockTimeout(error);
  }

  /**
   * Inserts the row. Returns false if it exists, or if its deadline has passed. The database's clock decides that,
   * because it also measures the retention: a late try must not follow the deletion of the row that blocks it.
   */
  public boolean add(Key key, State state, byte[] payload) throws SQLException {
    String now = database.now();
    String sql = "insert into " + table + " (xid, branch, nonce, kind, action, state, payload, created_at, deadline) "
        + "select ?, ?, ?, ?, ?, ?, " + (database.isPostgres() ? "?::bytea, " : "?, ") + now + ", ?"
        + (database.isPostgres() ? "" : " from dual") + " where " + now + " < " + key.deadlineMillis();

    // MySQL counts a changed row twice. With INSERT IGNORE, two callers would deadlock on their shared locks.
    String onConflict = database.isPostgres()
        ? " on conflict do nothing"
        : " on duplicate key update created_at = vow_branch.created_at + 1";
    return tables.update(sql + onConflict, key.xid(), key.preparation().branch(), key.preparation().nonce(), key.kind(),
        key.action(), text(state), payload, key.deadlineMillis()) == 1;
  }

  /** Locks and returns the row with the key's xid and branch, or null. */
  public Row find(Key key) throws SQLException {
    String where = " where xid = ? and branch = ?";
    String sql = "select nonce, kind, action, state, payload from " + table + where + " limit 1 for update";

    Row row;
    try (PreparedStatement statement = tables.prepare(sql, key.xid(), key.preparation().branch());
        ResultSet rows = statement.executeQuery()) {
      if (!rows.next()) {
        return null;
      }
      State state = State.valueOf(rows.getString(4).toUpperCase(Locale.ROOT));
      byte[] payload = Objects.requireNonNullElse(rows.getBytes(5), new byte[0]);
      row = new Row(rows.getLong(1), rows.getString(2), rows.getString(3), state, payload);
    }

    // A failover could still lose a finished row. After this update, the commit waits until the standbys have it.
    if (row.state() == State.COMMITTED || row.state() == State.CANCELLED) {
      tables.update("update " + table + " set created_at = created_at + 1" + where, key.xid(), key.preparation().branch());
    }
    return row;
  }

  /** The payload may be null. */
  public void set(Key key, State state, byte[] payload) throws SQLException {
    String sql = "update " + table + " set state = ?, payload = ?, created_at = " + database.now()
        + " where xid = ? and branch = ?";
    tables.update(sql, text(state), payload, key.xid(), key.preparation().branch());
  }

  /** Returns whether the agent may have deleted the transaction's rows, which it does only after they have finished. */
  public boolean mayHaveExpired(Key key) throws SQLException {
    String scope = "select scope" + branch.fromRegistration(database.table("vow_resource"), Names.cluster(key.xid()));
    return !branch.queryRow("select 1 from " + database.table("vow_expiry") + " where scope = (" + scope + ") "
        + "and deadline > " + key.deadlineMillis() + " limit 1").isEmpty();
  }

  /** Lists the unfinished branches. The cluster's own come first, because those of a lost one stay open forever. */
  public List<OpenRow> listOpen(long cluster) throws SQLException {
    String isOwn = "xid >= '" + Names.firstXid(cluster) + "' and xid < '" + Names.firstXid(cluster + 1) + "'";
    String sql = "select xid, branch, nonce, kind, action, deadline, " + database.now() + " - created_at from " + table
        + " where state in ('attempting', 'prepared') and kind <> 'step' "
        + "order by case when " + isOwn + " then 0 else 1 end, created_at limit " + MAX_LISTED;

    List<OpenRow> open = new ArrayList<>();
    try (PreparedStatement statement = tables.prepare(sql); ResultSet rows = statement.executeQuery()) {
      while (rows.next()) {
        var preparation = new Names.Preparation(rows.getString(2), rows.getLong(3));
        var key = new Key(rows.getString(1), preparation, rows.getString(4), rows.getString(5), rows.getLong(6));
        open.add(new OpenRow(key, Math.max(rows.getLong(7), 0)));
      }
    }
    return open;
  }

  private static String text(State state) {
    return state.name().toLowerCase(Locale.ROOT);
  }
}
