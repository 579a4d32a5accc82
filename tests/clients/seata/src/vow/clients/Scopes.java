package vow.clients;

import org.apache.seata.spring.annotation.GlobalLock;
import org.apache.seata.spring.annotation.GlobalTransactional;

/** Runs code under Seata's annotations. */
public class Scopes {
  public interface Body {
    void run() throws Exception;
  }

  @GlobalTransactional(name = "default", rollbackFor = Exception.class)
  public void transaction(Body body) throws Exception {
    body.run();
  }

  @GlobalTransactional(name = "short", rollbackFor = Exception.class, timeoutMills = 8000)
  public void shortTransaction(Body body) throws Exception {
    body.run();
  }

  /** Sends the begin that Seata's state machine engine sends for a machine named "order". */
  @GlobalTransactional(name = "$Saga_order", rollbackFor = Exception.class)
  public void stateMachine(Body body) throws Exception {
    body.run();
  }

  @GlobalLock
  public void globalLock(Body body) throws Exception {
    body.run();
  }
}
