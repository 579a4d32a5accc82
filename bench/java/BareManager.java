import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import javax.sql.DataSource;

/** The statements of a two-phase commit on two databases, without a log. It cannot recover, and is the upper bound. */
final class BareManager implements Manager {
  private final AtomicLong transactions = new AtomicLong();
  private boolean isMysql;

  @Override
  public DataSource open(String name, String url, int poolSize) {
    isMysql = url.startsWith("jdbc:mysql:");
    return Manager.pool(url, poolSize);
  }

  @Override
  public void commit(List<Branch> branches) throws SQLException {
    long number = transactions.incrementAndGet();
    try (Connection first = branches.get(0).database().getConnection();
        Connection second = branches.get(1).database().getConnection()) {
      List<Connection> connections = List.of(first, second);
      List<String> names = List.of("'first " + number + "'", "'second " + number + "'");

      for (int index = 0; index < 2; index++) {
        begin(connections.get(index), names.get(index));
        branches.get(index).statements().run(connections.get(index));
      }
      for (int index = 0; index < 2; index++) {
        prepare(connections.get(index), names.get(index));
      }
      for (int index = 0; index < 2; index++) {
        execute(connections.get(index), (isMysql ? "XA COMMIT " : "commit prepared ") + names.get(index));
      }
    }
  }

  private void begin(Connection connection, String name) throws SQLException {
    if (isMysql) {
      execute(connection, "XA START " + name);
    } else {
      connection.setAutoCommit(false);
    }
  }

  private void prepare(Connection connection, String name) throws SQLException {
    if (isMysql) {
      execute(connection, "XA END " + name);
      execute(connection, "XA PREPARE " + name);
    } else {
      execute(connection, "prepare transaction " + name);
      connection.setAutoCommit(true);
    }
  }

  private static void execute(Connection connection, String sql) throws SQLException {
    try (Statement statement = connection.createStatement()) {
      statement.executeUpdate(sql);
    }
  }
}
