import java.sql.Connection;
import java.util.List;
import javax.sql.DataSource;
import org.apache.seata.rm.RMClient;
import org.apache.seata.rm.datasource.xa.DataSourceProxyXA;
import org.apache.seata.tm.TMClient;
import org.apache.seata.tm.api.GlobalTransaction;
import org.apache.seata.tm.api.GlobalTransactionContext;

/** Seata's client in XA mode. System properties name its server. */
final class SeataManager implements Manager {
  SeataManager() {
    TMClient.init("bench", "default_tx_group");
    RMClient.init("bench", "default_tx_group");
  }

  @Override
  public DataSource open(String name, String url, int poolSize) {
    return new DataSourceProxyXA(Manager.pool(url, 2 * poolSize)); // Phase two may need a connection of its own.
  }

  @Override
  public void commit(List<Branch> branches) throws Exception {
    GlobalTransaction transaction = GlobalTransactionContext.createNew();
    transaction.begin(60_000, "transfer");
    for (Branch branch : branches) {
      try (Connection connection = branch.database().getConnection()) {
        connection.setAutoCommit(false);
        branch.statements().run(connection);
        connection.commit();
      }
    }
    transaction.commit();
  }
}
