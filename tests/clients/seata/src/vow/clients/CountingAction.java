package vow.clients;

import java.util.concurrent.atomic.LongAdder;
import org.apache.seata.rm.tcc.api.BusinessActionContext;
import org.apache.seata.rm.tcc.api.LocalTCC;
import org.apache.seata.rm.tcc.api.TwoPhaseBusinessAction;

/** A TCC action without a database. */
@LocalTCC
public interface CountingAction {
  @TwoPhaseBusinessAction(name = "counting", commitMethod = "finish", rollbackMethod = "finish")
  boolean start();

  boolean finish(BusinessActionContext context);

  /** Returns the number of branches that await phase two. */
  long unfinished();

  class Counter implements CountingAction {
    private final LongAdder unfinished = new LongAdder();

    @Override
    public boolean start() {
      unfinished.increment();
      return true;
    }

    @Override
    public boolean finish(BusinessActionContext context) {
      unfinished.decrement();
      return true;
    }

    @Override
    public long unfinished() {
      return unfinished.sum();
    }
  }
}
