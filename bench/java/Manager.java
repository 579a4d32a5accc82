import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import javax.sql.DataSource;

/** One way to commit the work in several databases together. */
interface Manager {
  interface Statements {
    void run(Connection connection) throws SQLException;
  }

  record Branch(DataSource database, Statements statements) {
    void run() throws SQLException {
      try (Connection connection = database.getConnection()) {
        statements.run(connection);
      }
    }
  }

  DataSource open(String name, String url, int poolSize) throws SQLException;

  /** Returns once the changes are visible. */
  void commit(List<Branch> branches) throws Exception;

  static DataSource pool(String url, int size) {
    var pool = new HikariDataSource();
    pool.setJdbcUrl(url);
    pool.setMaximumPoolSize(size);
    return pool;
  }
}
