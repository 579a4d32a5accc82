package vow;

import jakarta.transaction.InvalidTransactionException;
import jakarta.transaction.NotSupportedException;
import jakarta.transaction.RollbackException;
import jakarta.transaction.Status;
import jakarta.transaction.Synchronization;
import jakarta.transaction.SystemException;
import jakarta.transaction.TransactionManager;
import jakarta.transaction.UserTransaction;
import java.time.Duration;
import javax.transaction.xa.XAResource;

/**
 * The transactions of a {@link Vow} as JTA, through which Hibernate and Spring take part. A transaction that begins
 * here is {@linkplain Transaction#isLocal local} until it uses a second database or calls a service.
 */
public final class JtaManager implements TransactionManager, UserTransaction {
  private final Vow vow;
  private final ThreadLocal<Duration> timeout = new ThreadLocal<>();

  JtaManager(Vow vow) {
    this.vow = vow;
  }

  @Override
  public void begin() throws NotSupportedException {
    begin(TransactionOptions.named("transaction").withTimeout(timeout.get()));
  }

  /** Begins a local transaction on this thread. It makes one attempt, and is never registered. */
  public void begin(TransactionOptions options) throws NotSupportedException {
    SagaRun.rejectInFunction("begin a transaction");
    begin(new InitiatedTransaction(vow, options, true));
  }

  /**
   * Binds the transaction of {@link Framework#within} to this thread.
   *
   * @hidden
   */
  public void begin(Transaction transaction) throws NotSupportedException {
    if (vow.bound() != null) {
      throw new NotSupportedException("the thread already has a transaction");
    }
    vow.bind(transaction);
  }

  /** Commits. The cause of a failure is a {@link VowException}, or the exception of a synchronization. */
  @Override
  public void commit() throws RollbackException, SystemException {
    Transaction transaction = requireTransaction();
    try {
      transaction.commit();
    } catch (OutcomeUnknownException error) {
      throw (SystemException) new SystemException(error.getMessage()).initCause(error);
    } catch (RuntimeException error) {
      throw (RollbackException) new RollbackException(error.getMessage()).initCause(error);
    }
  }

  @Override
  public void rollback() {
    requireTransaction().rollBack();
  }

  @Override
  public void setRollbackOnly() {
    requireTransaction().setRollbackOnly();
  }

  @Override
  public int getStatus() {
    return vow.bound() == null ? Status.STATUS_NO_TRANSACTION : vow.bound().status();
  }

  @Override
  public jakarta.transaction.Transaction getTransaction() {
    return vow.bound() == null ? null : new View(vow.bound());
  }

  @Override
  public jakarta.transaction.Transaction suspend() {
    jakarta.transaction.Transaction suspended = getTransaction();
    vow.bind(null);
    return suspended;
  }

  @Override
  public void resume(jakarta.transaction.Transaction suspended) throws InvalidTransactionException {
    if (vow.bound() != null) {
      throw new IllegalStateException("the thread already has a transaction");
    }
    if (suspended != null && !(suspended instanceof View)) {
      throw new InvalidTransactionException("the transaction belongs to another manager");
    }
    vow.bind(suspended == null ? null : ((View) suspended).transaction);
  }

  @Override
  public void setTransactionTimeout(int seconds) {
    timeout.set(seconds > 0 ? Duration.ofSeconds(seconds) : null);
  }

  private Transaction requireTransaction() {
    return vow.current().orElseThrow(() -> new IllegalStateException("the thread has no transaction"));
  }

  private record View(Transaction transaction) implements jakarta.transaction.Transaction {
    @Override
    public int getStatus() {
      return transaction.status();
    }

    @Override
    public void setRollbackOnly() {
      transaction.setRollbackOnly();
    }

    @Override
    public void registerSynchronization(Synchronization synchronization) {
      transaction.requireActive("a synchronization");
      transaction.synchronizations.add(synchronization);
    }

    @Override
    public void commit() throws SystemException {
      throw new SystemException("commit through the TransactionManager, on the transaction's thread");
    }

    @Override
    public void rollback() throws SystemException {
      throw new SystemException("roll back through the TransactionManager, on the transaction's thread");
    }

    @Override
    public boolean enlistResource(XAResource resource) throws SystemException {
      transaction.setRollbackOnly();
      throw new SystemException(
          "Vow cannot enlist an XAResource, because no agent could recover it; publish a message instead");
    }

    @Override
    public boolean delistResource(XAResource resource, int flag) {
      return false;
    }
  }
}
