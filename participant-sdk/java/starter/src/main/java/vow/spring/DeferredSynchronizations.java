package vow.spring;

import jakarta.transaction.Status;
import jakarta.transaction.Synchronization;
import java.util.ArrayList;
import java.util.List;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionSynchronizationUtils;
import vow.Outcome;
import vow.Transaction;

/**
 * Takes over Spring's synchronizations if a commit ends without an outcome, as at the vote of a called service. Spring
 * would otherwise report a commit or a rollback to them. They are suspended, and resumed once the outcome is known.
 */
record DeferredSynchronizations(Transaction transaction) implements Synchronization {
  /**
   * These only release a connection or a session. Deferring them would be correct too, but would cost a request for the
   * outcome. So an unknown kind, such as that of a transacted message template, is safe by default.
   */
  private static final List<String> INDIFFERENT_TO_OUTCOME = List.of(
      "org.springframework.jdbc.datasource.DataSourceUtils$",
      "org.springframework.orm.jpa.EntityManagerFactoryUtils$",
      "org.springframework.orm.jpa.ExtendedEntityManagerCreator$",
      "org.mybatis.spring.SqlSessionUtils$");

  @Override
  public void beforeCompletion() {
    if (TransactionSynchronizationManager.isSynchronizationActive()
        && !TransactionSynchronizationManager.getSynchronizations().stream().allMatch(this::isIndifferent)) {
      transaction.expectListener();
    }
  }

  @Override
  public void afterCompletion(int status) {
    if (status != Status.STATUS_UNKNOWN || !TransactionSynchronizationManager.isSynchronizationActive()) {
      return;
    }

    List<TransactionSynchronization> all = TransactionSynchronizationManager.getSynchronizations();
    TransactionSynchronizationManager.clearSynchronization();
    TransactionSynchronizationManager.initSynchronization();

    List<TransactionSynchronization> deferred = new ArrayList<>();
    for (TransactionSynchronization synchronization : all) {
      if (isIndifferent(synchronization)) {
        TransactionSynchronizationManager.registerSynchronization(synchronization);
      } else {
        synchronization.suspend();
        deferred.add(synchronization);
      }
    }

    if (!deferred.isEmpty()) {
      transaction.afterCompletion(outcome -> complete(deferred, outcome));
    }
  }

  private boolean isIndifferent(TransactionSynchronization synchronization) {
    return INDIFFERENT_TO_OUTCOME.stream().anyMatch(synchronization.getClass().getName()::startsWith);
  }

  private static void complete(List<TransactionSynchronization> deferred, Outcome outcome) {
    deferred.forEach(TransactionSynchronization::resume);
    try {
      if (outcome == Outcome.COMMITTED) {
        TransactionSynchronizationUtils.invokeAfterCommit(deferred);
      }
    } finally {
      TransactionSynchronizationUtils.invokeAfterCompletion(deferred, switch (outcome) {
        case COMMITTED -> TransactionSynchronization.STATUS_COMMITTED;
        case ROLLED_BACK -> TransactionSynchronization.STATUS_ROLLED_BACK;
        case UNKNOWN -> TransactionSynchronization.STATUS_UNKNOWN;
      });
    }
  }
}
