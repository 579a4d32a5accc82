package vow.database;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.Collections;
import java.util.Map;
import java.util.WeakHashMap;
import javax.sql.DataSource;
import vow.VowException;
import vow.internal.Coordinator;
import vow.internal.Errors;

/** The application's pool, and what the SDK knows about its server. */
public final class Database {
  public enum Product { POSTGRES, MYSQL, OTHER }

  /**
   * The facts that hold for the life of a connection. The table ID is 0 before the check, and MySQL has no role.
   *
   * @param markers null unless a cluster has accepted the connection, and has an agent for it
   */
  record Session(long tableId, String setting, String role, boolean isSuperuser, Markers markers) {
    Session(String setting, String role, boolean isSuperuser) {
      this(0, setting, role, isSuperuser, null);
    }

    Session withCheck(long id, Markers found) {
      return new Session(id, setting, role, isSuperuser, found);
    }
  }

  /** The qualified name of the table of markers, and the first column of this resource's rows for one cluster. */
  record Markers(long cluster, String table, String scope) {}

  /**
   * The settings of a branch.
   *
   * @param xid null if the branch begins without one
   * @param isolation a constant of {@link Connection}, or {@code TRANSACTION_NONE} for the default
   * @param isLocal true if the transaction has been local so far, and so keeps the settings of the connection
   * @param hasBarrierRow true if the coordinator will rely on the branch's local commit, which so needs a checked database
   */
  public record Settings(
      String path, String xid, int isolation, boolean isReadOnly, boolean isLocal, boolean hasBarrierRow) {}

  /** A way to take a connection from the pool. */
  public interface ConnectionSource {
    Connection get() throws SQLException;
  }

  private final String name;
  private final boolean isEnlisted;
  private final DataSource pool;
  private final String tablePrefix;
  private final HolderKey holderKey = new HolderKey(this);
  private volatile Product product; // null before the first connection
  private volatile boolean isMariadb;

  final Coordinator coordinator;
  /** The physical connections that the cluster has accepted. */
  final Map<Connection, Session> sessions = Collections.synchronizedMap(new WeakHashMap<>());

  /** The schema of Vow's tables may be null. */
  public Database(Coordinator coordinator, String name, boolean isEnlisted, DataSource pool, String schema) {
    this.coordinator = coordinator;
    this.name = name;
    this.isEnlisted = isEnlisted;
    this.pool = pool;
    this.tablePrefix = schema == null ? "" : schema + ".";
  }

  public String name() {
    return name;
  }

  public boolean isEnlisted() {
    return isEnlisted;
  }

  public DataSource pool() {
    return pool;
  }

  public HolderKey holderKey() {
    return holderKey;
  }

  public Product product() throws SQLException {
    if (product == null) {
      try (Connection connection = pool.getConnection()) {
        isMariadb = connection.getMetaData().getDatabaseProductVersion().contains("MariaDB");
        product = switch (connection.getMetaData().getDatabaseProductName()) {
          case "PostgreSQL" -> Product.POSTGRES;
          case "MySQL", "MariaDB" -> Product.MYSQL;
          default -> Product.OTHER;
        };
      }
    }
    return product;
  }

  /** Returns whether a branch that may be prepared needs its xid before its first statement. */
  public boolean needsXidToBegin() throws SQLException {
    return isEnlisted && product() == Product.MYSQL && !isMariadb;
  }

  /** Takes a connection for a new branch, which has not begun yet. Throws the pool's exception. */
  public Branch newBranch(Settings settings, ConnectionSource source) throws SQLException {
    boolean mayPrepare = isEnlisted && !settings.isReadOnly();
    if (product() == Product.POSTGRES && mayPrepare) {
      return new PostgresBranch(this, source.get(), settings);
    }
    if (product() == Product.MYSQL && mayPrepare && (!settings.isLocal() || settings.xid() != null)) {
      return new MysqlBranch(this, source.get(), settings);
    }
    return new JdbcBranch(this, source.get(), settings);
  }

  boolean isSupported() {
    return isEnlisted && product != Product.OTHER;
  }

  String table(String table) {
    return tablePrefix + table;
  }

  /** Returns the expression for the server's time, in milliseconds. */
  String now() {
    return isPostgres()
        ? "(extract(epoch from pg_catalog.clock_timestamp()) * 1000)::bigint"
        : "(TIMESTAMPDIFF(MICROSECOND,'1970-01-01',UTC_TIMESTAMP(3)) DIV 1000)";
  }

  /** Requires that the database has had a branch. */
  public boolean isPostgres() {
    return product == Product.POSTGRES;
  }

  /** Returns the reason why a {@link JdbcBranch} of this database cannot be prepared. */
  VowException localOnly() {
    if (!isEnlisted) {
      return Errors.DATA_SOURCE_NOT_ENLISTED.with(name, name);
    }
    if (isMariadb) {
      return Errors.LOCAL_ONLY.with(name, "this SDK cannot prepare a branch on MariaDB", "write in a TCC action");
    }
    if (product == Product.OTHER) {
      return Errors.LOCAL_ONLY.with(name, "this SDK supports only PostgreSQL, MySQL and MariaDB", "use one of those");
    }
    return Errors.LOCAL_ONLY.with(name, "it has begun as a local transaction, which MySQL cannot prepare",
        "begin the outermost transaction with @VowTransactional or Vow.run(), or set vow.xa-for-local");
  }
}
