import com.atomikos.icatch.jta.UserTransactionManager;
import com.atomikos.jdbc.AtomikosDataSourceBean;
import com.mysql.cj.jdbc.MysqlXADataSource;
import java.sql.SQLException;
import java.util.List;
import javax.sql.DataSource;
import javax.sql.XADataSource;
import javax.transaction.SystemException;
import org.postgresql.xa.PGXADataSource;

/** Atomikos with its own pool, and with a higher max_actives. */
final class AtomikosManager implements Manager {
  private final UserTransactionManager manager = new UserTransactionManager();

  AtomikosManager(int poolSize, String logDirectory) throws SystemException {
    System.setProperty("com.atomikos.icatch.registered", "true");
    System.setProperty("com.atomikos.icatch.max_actives", String.valueOf(poolSize + 50));
    System.setProperty("com.atomikos.icatch.log_base_dir", logDirectory);
    manager.init();
  }

  @Override
  public DataSource open(String name, String url, int poolSize) throws SQLException {
    var pool = new AtomikosDataSourceBean();
    pool.setUniqueResourceName(name);
    pool.setXaDataSource(driver(url));
    pool.setPoolSize(poolSize);
    pool.init();
    return pool;
  }

  @Override
  public void commit(List<Branch> branches) throws Exception {
    manager.begin();
    for (Branch branch : branches) {
      branch.run();
    }
    manager.commit();
  }

  private static XADataSource driver(String url) {
    if (url.startsWith("jdbc:mysql:")) {
      var mysql = new MysqlXADataSource();
      mysql.setUrl(url);
      return mysql;
    }

    var postgres = new PGXADataSource();
    postgres.setUrl(url);
    return postgres;
  }
}
