package vow.database;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Types;
import java.util.Arrays;
import vow.internal.Errors;
import vow.internal.Names;

/** The statements for messages, fences and HTTP saga steps, which run in a branch. */
public final class Tables {
  private static final int LOCK_SLOTS = 250_000;
  /** The deadline of a row that stays until the agent has seen the end of its saga. */
  public static final long UNTIL_RELEASED = 253402300800000L;

  /** The row of a saga step. It {@code isNew} if this request has inserted it. The payload may be null. */
  public record StepRow(long nonce, String state, byte[] payload, boolean isNew) {}

  private final Branch branch;
  private final Database database;

  /** Throws if the branch's database has no such tables. */
  public Tables(Branch branch) {
    this.branch = branch;
    this.database = branch.database;
    if (!database.isSupported()) {
      throw database.localOnly();
    }
  }

  /** The headers and the xid may be null. */
  public void insertMessage(String id, String topic, String key, byte[] payload, String headers, String xid)
      throws SQLException {
    update("insert into " + database.table("vow_outbox")
            + " (id, topic, message_key, payload, headers, xid, created_at) "
            + "values (?, ?, ?, ?, ?, ?, " + database.now() + ")",
        id, topic, key, payload, headers, xid);
  }

  /** Locks the slot of a topic and key until the branch has finished. */
  public void lockKey(String topic, String key) throws SQLException {
    long hash = 0xcbf29ce484222325L; // FNV-1a
    for (byte next : (topic + "/" + key).getBytes(UTF_8)) {
      hash = (hash ^ (next & 0xff)) * 0x100000001b3L;
    }

    String change = database.isPostgres()
        ? "on conflict (name) do update set token = vow_fence.token"
        : "on duplicate key update uses = uses + 1";
    update("insert into " + database.table("vow_fence") + " (name, token) values (?, 0) " + change,
        "outbox/" + Long.remainderUnsigned(hash, LOCK_SLOTS));
  }

  /** Raises the token of a lock's row, and locks that row. Returns false if it already has a later token. */
  public boolean fence(String lock, long token) throws SQLException {
    String table = database.table("vow_fence");
    String insert = "insert into " + table + " (name, token) values (?, " + token + ") ";
    if (database.isPostgres()) {
      String raise = "on conflict (name) do update set token = excluded.token where vow_fence.token <= excluded.token";
      return update(insert + raise, lock) == 1;
    }

    // After a crash, a prepared branch keeps only the locks of the rows that it has changed.
    update(insert + "on duplicate key update token = greatest(token, " + token + "), uses = uses + 1", lock);
    String sql = "select 1 from " + table + " where name = ? and token = " + token + " limit 1 for update";
    try (PreparedStatement statement = prepare(sql, lock); ResultSet rows = statement.executeQuery()) {
      return rows.next();
    }
  }

  /** Returns false if the row exists. It is then updated, so that the commit waits until the standbys have it. */
  public boolean insertIntoInbox(String consumer, String id) throws SQLException {
    String table = database.table("vow_inbox");
    String values = " values (?, ?, " + database.now() + ", 0) ";
    if (!database.isPostgres()) {
      String sql = "insert into " + table + values + "on duplicate key update duplicates = duplicates + 1";
      return update(sql, consumer, id) == 1;
    }

    String sql = "insert into " + table + " as i" + values
        + "on conflict (consumer, id) do update set duplicates = i.duplicates + 1 returning duplicates";
    try (PreparedStatement statement = prepare(sql, consumer, id); ResultSet rows = statement.executeQuery()) {
      return rows.next() && rows.getLong(1) == 0;
    }
  }

  /** Creates or locks the row of a step. */
  public StepRow lockStep(Names.Step step) throws SQLException {
    byte[] attempt = Names.randomHex(16).getBytes(UTF_8);
    String onConflict = database.isPostgres() ? "on conflict (xid, branch) do update set" : "on duplicate key update";
    update("insert into " + database.table("vow_branch")
        + " (xid, branch, nonce, kind, action, state, payload, created_at, deadline) "
        + "values (?, ?, 1, 'step', ?, 'attempting', ?, " + database.now() + ", " + UNTIL_RELEASED + ") "
        + onConflict + " created_at = vow_branch.created_at + 1", step.xid(), step.branch(), step.name(), attempt);

    String sql = "select nonce, state, payload from " + database.table("vow_branch")
        + " where xid = ? and branch = ? limit 1 for update";
    try (PreparedStatement statement = prepare(sql, step.xid(), step.branch());
        ResultSet rows = statement.executeQuery()) {
      rows.next();
      byte[] payload = rows.getBytes(3);
      var row = new StepRow(rows.getLong(1), rows.getString(2), payload, Arrays.equals(payload, attempt));

      if (row.state().equals("attempting") && !row.isNew()) {
        throw Errors.STEP_IN_DOUBT.with();
      }
      return row;
    }
  }

  /** The payload may be null. */
  public void setStep(Names.Step step, String state, byte[] payload) throws SQLException {
    String sql = "update " + database.table("vow_branch") + " set nonce = " + (step.generation() + 1) + ", state = '"
        + state + "', payload = ?, created_at = " + database.now() + " where xid = ? and branch = ?";
    update(sql, payload, step.xid(), step.branch());
  }

  public void execute(String sql) throws SQLException {
    branch.execute(sql);
  }

  int update(String sql, Object... values) throws SQLException {
    try (PreparedStatement statement = prepare(sql, values)) {
      return statement.executeUpdate();
    }
  }

  PreparedStatement prepare(String sql, Object... values) throws SQLException {
    PreparedStatement statement = Branch.unfiltered(branch.connection).prepareStatement(sql);
    for (int index = 0; index < values.length; index++) {
      if (values[index] == null) {
        statement.setNull(index + 1, database.isPostgres() ? Types.OTHER : Types.VARBINARY);
      } else if (values[index] instanceof String text && !database.isPostgres()) {
        statement.setBytes(index + 1, text.getBytes(UTF_8)); // independent of the connection's character set
      } else {
        statement.setObject(index + 1, values[index]);
      }
    }
    return statement;
  }
}
