package vow.bank;

import org.apache.seata.rm.tcc.api.BusinessActionContext;
import org.apache.seata.rm.tcc.api.BusinessActionContextParameter;
import org.apache.seata.rm.tcc.api.LocalTCC;
import org.apache.seata.rm.tcc.api.TwoPhaseBusinessAction;
import org.springframework.jdbc.core.JdbcTemplate;

/** A TCC action with Seata's fence. Each argument has the statements of one phase, one on each line. */
@LocalTCC
public interface TransferAction {
  @TwoPhaseBusinessAction(name = "transfer", commitMethod = "confirm", rollbackMethod = "cancel", useTCCFence = true)
  void reserve(String trySql, String confirmSql, String cancelSql);

  boolean confirm(BusinessActionContext context);

  boolean cancel(BusinessActionContext context);

  class Transfers implements TransferAction {
    private final JdbcTemplate database;

    public Transfers(JdbcTemplate database) {
      this.database = database;
    }

    @Override
    public void reserve(
        String trySql,
        @BusinessActionContextParameter("confirm") String confirmSql,
        @BusinessActionContextParameter("cancel") String cancelSql) {
      execute(trySql);
    }

    @Override
    public boolean confirm(BusinessActionContext context) {
      execute(context.getActionContext("confirm", String.class));
      return true;
    }

    @Override
    public boolean cancel(BusinessActionContext context) {
      execute(context.getActionContext("cancel", String.class));
      return true;
    }

    private void execute(String statements) {
      statements.lines().forEach(database::execute);
    }
  }
}
