package vow.clients;

import java.util.concurrent.TimeUnit;
import org.apache.seata.rm.tcc.api.BusinessActionContext;
import org.apache.seata.rm.tcc.api.BusinessActionContextParameter;
import org.apache.seata.rm.tcc.api.BusinessActionContextUtil;
import org.apache.seata.rm.tcc.api.LocalTCC;
import org.apache.seata.rm.tcc.api.TwoPhaseBusinessAction;
import org.springframework.jdbc.core.JdbcTemplate;

/** A TCC action with Seata's fence. The try reserves an amount of account 1, and the confirm debits it. */
@LocalTCC
public interface PaymentAction {
  @TwoPhaseBusinessAction(name = "payment", commitMethod = "confirm", rollbackMethod = "cancel", useTCCFence = true)
  boolean reserve(int amount, @BusinessActionContextParameter(paramName = "delay") int confirmDelaySeconds);

  boolean confirm(BusinessActionContext context) throws InterruptedException;

  boolean cancel(BusinessActionContext context);

  class Payments implements PaymentAction {
    private final JdbcTemplate database;

    public Payments(JdbcTemplate database) {
      this.database = database;
    }

    @Override // Client 2.6 reads the parameter's annotation here, and client 1.8 in the interface.
    public boolean reserve(int amount, @BusinessActionContextParameter(paramName = "delay") int confirmDelaySeconds) {
      String sql = "UPDATE account SET reserved = reserved + ? WHERE id = 1 AND balance >= ?";
      if (database.update(sql, amount, amount) == 0) throw new IllegalStateException("insufficient balance");
      // The registration lacks the amount, so phase two depends on the branch report.
      BusinessActionContextUtil.addContext("amount", amount);
      return true;
    }

    @Override
    public boolean confirm(BusinessActionContext context) throws InterruptedException {
      TimeUnit.SECONDS.sleep(context.getActionContext("delay", Integer.class));
      int amount = context.getActionContext("amount", Integer.class);
      database.update("UPDATE account SET reserved = reserved - ?, balance = balance - ? WHERE id = 1", amount, amount);
      return true;
    }

    @Override
    public boolean cancel(BusinessActionContext context) {
      int amount = context.getActionContext("amount", Integer.class);
      database.update("UPDATE account SET reserved = reserved - ? WHERE id = 1", amount);
      return true;
    }
  }
}
