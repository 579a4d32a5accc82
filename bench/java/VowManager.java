import java.sql.SQLException;
import java.util.List;
import javax.sql.DataSource;
import vow.TransactionOptions;
import vow.Vow;

/** Vow's SDK with retries, and otherwise its defaults. VOW_ENDPOINTS names the coordinator. */
final class VowManager implements Manager {
  private static final TransactionOptions OPTIONS = TransactionOptions.named("transfer").withMaxAttempts(12);

  private final Vow vow = Vow.builder().build();

  @Override
  public DataSource open(String name, String url, int poolSize) {
    return vow.enlist(name, Manager.pool(url, poolSize));
  }

  @Override
  public void commit(List<Branch> branches) throws SQLException {
    vow.run(OPTIONS, () -> {
      for (Branch branch : branches) {
        branch.run();
      }
      return null;
    });
  }
}
