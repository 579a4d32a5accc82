package vow.clients;

import org.apache.seata.rm.tcc.api.BusinessActionContext;
import org.apache.seata.rm.tcc.api.BusinessActionContextParameter;
import org.apache.seata.rm.tcc.api.LocalTCC;
import org.apache.seata.rm.tcc.api.TwoPhaseBusinessAction;
import org.springframework.jdbc.core.JdbcTemplate;

/** The replacement of PaymentAction for the clients before 1.5, which have no fence. It ignores the delay. */
@LocalTCC
public interface UnfencedPaymentAction {
  @TwoPhaseBusinessAction(name = "payment", commitMethod = "confirm", rollbackMethod = "cancel")
  boolean reserve(@BusinessActionContextParameter(paramName = "amount") int amount, int confirmDelaySeconds);

  boolean confirm(BusinessActionContext context);

  boolean cancel(BusinessActionContext context);

  class Payments implements UnfencedPaymentAction {
    private final JdbcTemplate database;

    public Payments(JdbcTemplate database) {
      this.database = database;
    }

    @Override
    public boolean reserve(int amount, int confirmDelaySeconds) {
      database.update("UPDATE account SET reserved = reserved + ? WHERE id = 1", amount);
      return true;
    }

    @Override
    public boolean confirm(BusinessActionContext context) {
      Object amount = context.getActionContext("amount");
      database.update("UPDATE account SET reserved = reserved - ?, balance = balance - ? WHERE id = 1", amount, amount);
      return true;
    }

    @Override
    public boolean cancel(BusinessActionContext context) {
      database.update("UPDATE account SET reserved = reserved - ? WHERE id = 1", context.getActionContext("amount"));
      return true;
    }
  }
}
