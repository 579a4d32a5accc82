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
import org.apache.seata.core.protocol.Version;
import org.apache.seata.rm.datasource.DataSourceProxy;
import org.apache.seata.rm.datasource.xa.DataSourceProxyXA;
import org.springframework.jdbc.datasource.DriverManagerDataSource;

/** Seata's data sources for the system properties database.at_NAME and database.xa_NAME, which are JDBC URLs. */
public class Databases {
  private final Map<String, DataSource> sources = new HashMap<>();

  public Databases() {
    for (String key : System.getProperties().stringPropertyNames()) {
      String name = key.substring(key.indexOf('.') + 1);
      if (key.startsWith("database.at_")) sources.put(name, new DataSourceProxy(pool(System.getProperty(key))));
      if (key.startsWith("database.xa_")) sources.put(name, new DataSourceProxyXA(xaSource(System.getProperty(key))));
    }
  }

  public static DataSource pool(String url) {
    var pool = new HikariDataSource();
    pool.setJdbcUrl(url);
    pool.setMinimumIdle(1);
    pool.setMaximumPoolSize(40); // more than the threads of a load, so that phase two gets a connection
    return pool;
  }

  /** Avoids the pool for client 1.3, which cannot unwrap a connection of HikariCP in XA mode. */
  private static DataSource xaSource(String url) {
    return Version.getCurrent().startsWith("1.3.") ? new DriverManagerDataSource(url) : pool(url);
  }

  /** Executes the statements in one local transaction, which is one branch. */
  public void execute(String database, String... statements) throws SQLException {
    DataSource source = sources.get(database);
    BranchType mode = source instanceof DataSourceProxyXA ? BranchType.XA : BranchType.AT;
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
