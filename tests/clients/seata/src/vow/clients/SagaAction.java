package vow.clients;

import org.apache.seata.rm.tcc.api.BusinessActionContext;
import org.apache.seata.rm.tcc.api.BusinessActionContextParameter;
import org.apache.seata.rm.tcc.api.LocalTCC;
import org.apache.seata.saga.rm.api.CompensationBusinessAction;
import org.springframework.jdbc.core.JdbcTemplate;

/** A saga step that appends its number to the journal. Its compensation appends the negated number. */
@LocalTCC
public interface SagaAction {
  @CompensationBusinessAction(name = "journal", compensationMethod = "compensate")
  boolean execute(@BusinessActionContextParameter(paramName = "step") int step);

  boolean compensate(BusinessActionContext context) throws InterruptedException;

  class Journal implements SagaAction {
    private final JdbcTemplate database;

    public Journal(JdbcTemplate database) {
      this.database = database;
    }

    @Override
    public boolean execute(@BusinessActionContextParameter(paramName = "step") int step) {
      database.update("INSERT INTO journal (step) VALUES (?)", step);
      return true;
    }

    @Override
    public boolean compensate(BusinessActionContext context) throws InterruptedException {
      int step = context.getActionContext("step", Integer.class);
      Thread.sleep(50L * step); // Compensations that ran in parallel would finish in the wrong order.
      database.update("INSERT INTO journal (step) VALUES (?)", -step);
      return true;
    }
  }
}
