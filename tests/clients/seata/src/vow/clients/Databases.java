package vow.clients;

import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HashMap;
import java.util.Map;
import javax.sql.DataSource;
import org.apache.seata.core.context.RootContext;
import org.apache.seata.core.model.BranchType;
import org.apache.seata.rm.datasource.DataSourceProxy;
import org.apache.seata.rm.datasource.SeataDataSourceProxy;
import org.apache.seata.rm.datasource.xa.DataSourceProxyXA;

/** Seata's data sources for the system properties database.at_NAME and database.xa_NAME, which are JDBC URLs. */
public class Databases {
  private final Map<String, SeataDataSourceProxy> sources = new HashMap<>();

  public Databases() {
    for (String key : System.getProperties().stringPropertyNames()) {
      String name = key.substring(key.indexOf('.') + 1);
      if (key.startsWith("database.at_")) sources.put(name, new DataSourceProxy(pool(System.getProperty(key))));
      if (key.startsWith("database.xa_")) sources.put(name, new DataSourceProxyXA(pool(System.getProperty(key))));
    }
  }

  static DataSource pool(String url) {
    var pool = new HikariDataSource();
    pool.setJdbcUrl(url);
    pool.setMinimumIdle(1);
    pool.setMaximumPoolSize(40); // more than the threads of a load, so that phase two gets a connection
    return pool;
  }

  /** Executes the statements in one local transaction, which is one branch. */
  void execute(String database, String... statements) throws SQLException {
    SeataDataSourceProxy source = sources.get(database);
    BranchType mode = source.getBranchType();
    RootContext.bindBranchType(mode); // The default mode is that of the last data source created.
    try (Connection connection = source.getConnection()) {
      connection.setAutoCommit(false);
      try (Statement statement = connection.createStatement()) {
        for (String sql : statements) statement.execute(sql);
      } catch (SQLException error) {
        connection.rollback();
        throw error;
      }
      connection.commit();
    } finally {
      RootContext.unbindBranchType();
    }
  }
}
