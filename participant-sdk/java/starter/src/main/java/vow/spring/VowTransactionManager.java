package vow.spring;

import jakarta.transaction.InvalidTransactionException;
import jakarta.transaction.NotSupportedException;
import jakarta.transaction.RollbackException;
import jakarta.transaction.SystemException;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.WeakHashMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.dao.support.PersistenceExceptionTranslator;
import org.springframework.jdbc.support.SQLExceptionSubclassTranslator;
import org.springframework.transaction.IllegalTransactionStateException;
import org.springframework.transaction.SavepointManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.TransactionSystemException;
import org.springframework.transaction.interceptor.TransactionAttribute;
import org.springframework.transaction.jta.JtaAfterCompletionSynchronization;
import org.springframework.transaction.jta.JtaTransactionObject;
import org.springframework.transaction.support.AbstractPlatformTransactionManager;
import org.springframework.transaction.support.DefaultTransactionStatus;
import org.springframework.transaction.support.ResourceTransactionManager;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionSynchronizationUtils;
import vow.Framework;
import vow.Savepoint;
import vow.Transaction;
import vow.TransactionOptions;
import vow.Vow;
import vow.VowException;
import vow.Work;
import vow.internal.Errors;

/**
 * The application's transaction manager. {@code @Transactional} begins a local transaction, or joins the thread's one.
 * Every transaction of the client passes through here, so that Spring's synchronizations span all of it.
 *
 * <p>It is deliberately not a {@code JtaTransactionManager}. Spring takes that type as a promise that message brokers
 * join the transaction through XA, and stops using their own transactions. A JMS listener would then acknowledge its
 * message before it has processed it. As a {@link ResourceTransactionManager}, it is treated like the manager for JDBC
 * that it replaces.
 */
public final class VowTransactionManager extends AbstractPlatformTransactionManager
    implements ResourceTransactionManager, Framework {
  /** The label of a {@code @Transactional} whose writes are meant to survive the rollback of a suspended transaction. */
  public static final String INDEPENDENT = "vow.independent";

  /**
   * An observer of one TCC try.
   *
   * @hidden
   */
  public interface TryObserver {
    /** Runs in the transaction of the try. */
    void beforeCommit();

    /** Runs in the caller's transaction again. It throws to fail that. */
    void afterCommit();
  }

  private final transient Vow vow;
  private final boolean rejectsRequiresNew;
  private final transient EscapeGuard guard;
  private final transient ObjectProvider<PersistenceExceptionTranslator> translators;
  private final transient List<Consumer<Transaction>> beginListeners = new CopyOnWriteArrayList<>();
  private final transient List<Supplier<TryObserver>> tryObservers = new CopyOnWriteArrayList<>();

  /** For each joined request, the running method that would have had a transaction of its own without Vow. */
  private final transient Map<Transaction, TransactionStatus> outermostMethods = new ConcurrentHashMap<>();

  /** The local transactions that must not write, each with the distributed one that it has suspended. */
  private final transient Map<Transaction, Transaction> restricted = Collections.synchronizedMap(new WeakHashMap<>());

  /** The scope of a transaction that the client has created, or of none. */
  private record Scope(Transaction transaction) implements TransactionDefinition {
    @Override
    public int getPropagationBehavior() {
      return transaction == null ? PROPAGATION_NOT_SUPPORTED : PROPAGATION_REQUIRES_NEW;
    }

    @Override
    public String getName() {
      return transaction == null ? null : transaction.name();
    }
  }

  VowTransactionManager(Vow vow, VowProperties properties, EscapeGuard guard,
      ObjectProvider<PersistenceExceptionTranslator> translators) {
    this.vow = vow;
    this.rejectsRequiresNew = properties.rejectRequiresNew();
    this.guard = guard;
    this.translators = translators;
    setNestedTransactionAllowed(true);
  }

  /** Runs the listener at the start of each transaction, once it can register synchronizations. */
  public void onBegin(Consumer<Transaction> listener) {
    beginListeners.add(listener);
  }

  /**
   * Creates an observer before each try, in the scope of its caller.
   *
   * @hidden
   */
  public void observeTries(Supplier<TryObserver> factory) {
    tryObservers.add(factory);
  }

  @Override
  public <T, E extends Exception> T within(Transaction transaction, Work<T, E> work) throws E {
    if (transaction == null || !transaction.isTry()) {
      return runInScope(transaction, work);
    }

    List<TryObserver> observers = tryObservers.stream().map(Supplier::get).toList();
    T result = runInScope(transaction, () -> {
      T value = work.call();
      observers.forEach(TryObserver::beforeCommit);
      return value;
    });
    observers.forEach(TryObserver::afterCommit);
    return result;
  }

  private <T, E extends Exception> T runInScope(Transaction transaction, Work<T, E> work) throws E {
    return guard.deliberately(() -> {
      TransactionStatus status = getTransaction(new Scope(transaction));
      T result;
      try {
        result = work.call();
      } catch (Throwable error) {
        rollBackStray(transaction);
        rollback(status);
        throw error;
      }

      rollBackStray(transaction);
      commit(status);
      return result;
    });
  }

  @Override
  public boolean flush() {
    boolean isActive = TransactionSynchronizationManager.isSynchronizationActive();
    if (isActive) {
      TransactionSynchronizationUtils.triggerFlush();
    }
    return isActive;
  }

  @Override
  public Object getResourceFactory() {
    return vow;
  }

  static int jdbcIsolation(int level) {
    return level == TransactionDefinition.ISOLATION_DEFAULT ? Connection.TRANSACTION_NONE : level;
  }

  @Override
  protected Object doGetTransaction() {
    return new TransactionWithSavepoints();
  }

  @Override
  protected boolean isExistingTransaction(Object object) {
    return vow.current().isPresent();
  }

  @Override
  protected void doBegin(Object object, TransactionDefinition definition) {
    try {
      if (definition instanceof Scope scope) {
        vow.jta().begin(scope.transaction());
      } else {
        beginLocal(definition);
        restrictWrites(((TransactionWithSavepoints) object).suspended, definition);
      }
    } catch (NotSupportedException error) {
      throw new IllegalTransactionStateException(error.getMessage(), error);
    }
  }

  @Override
  protected Object doSuspend(Object object) {
    ((TransactionWithSavepoints) object).suspended = vow.current().orElse(null);
    return vow.jta().suspend();
  }

  @Override
  protected void doResume(Object object, Object suspended) {
    try {
      vow.jta().resume((jakarta.transaction.Transaction) suspended);
    } catch (InvalidTransactionException | IllegalStateException error) {
      throw new IllegalTransactionStateException(error.getMessage(), error);
    }
  }

  @Override
  protected void prepareSynchronization(DefaultTransactionStatus status, TransactionDefinition definition) {
    super.prepareSynchronization(status, definition);

    Transaction transaction = vow.current().orElse(null);
    if (status.isNewTransaction()) {
      notifyBeginListeners(status, transaction);
    } else if (status.hasTransaction() && !transaction.isLocal()) {
      // Spring ignores the level of an inner method, which may have been the outermost one before Vow.
      transaction.requireIsolation(jdbcIsolation(definition.getIsolationLevel()));
      if (transaction.isJoined()) {
        outermostMethods.putIfAbsent(transaction, status);
      }
    }
  }

  @Override
  protected void prepareForCommit(DefaultTransactionStatus status) {
    // A violated constraint then surfaces where the application expects it, and not after its response.
    if (endOutermostMethod(status) && !status.isReadOnly()) {
      flush();
    }
  }

  @Override
  protected void doSetRollbackOnly(DefaultTransactionStatus status) {
    endOutermostMethod(status);
    vow.current().ifPresent(Transaction::setRollbackOnly);
  }

  @Override
  protected void doCommit(DefaultTransactionStatus status) {
    Transaction transaction = vow.current().orElseThrow();
    outermostMethods.remove(transaction);
    try {
      vow.jta().getTransaction().registerSynchronization(new DeferredSynchronizations(transaction));
      vow.jta().commit();
    } catch (RollbackException error) {
      throw translate((RuntimeException) error.getCause(), transaction);
    } catch (SystemException error) {
      throw (RuntimeException) error.getCause();
    }
  }

  @Override
  protected void doRollback(DefaultTransactionStatus status) {
    // Spring also calls this after a failed commit, which has already ended the transaction.
    vow.current().ifPresent(transaction -> {
      outermostMethods.remove(transaction);
      vow.jta().rollback();
    });
  }

  /** Lets the synchronizations wait for a transaction that the application has begun with {@link Vow#jta}. */
  @Override
  protected void registerAfterCompletionWithExistingTransaction(
      Object object, List<TransactionSynchronization> synchronizations) {
    if (vow.current().isEmpty()) {
      invokeAfterCompletion(synchronizations, TransactionSynchronization.STATUS_UNKNOWN);
      return;
    }

    try {
      vow.jta().getTransaction().registerSynchronization(new JtaAfterCompletionSynchronization(synchronizations));
    } catch (RollbackException | SystemException error) {
      throw new TransactionSystemException("cannot register the synchronizations", error);
    }
  }

  /** A local transaction fails as with Spring's own managers. For any other, the client reports the cause. */
  @Override
  protected boolean shouldCommitOnGlobalRollbackOnly() {
    return vow.current().filter(transaction -> !transaction.isLocal()).isPresent();
  }

  private void beginLocal(TransactionDefinition definition) throws NotSupportedException {
    boolean isIndependent = definition.getPropagationBehavior() == TransactionDefinition.PROPAGATION_REQUIRES_NEW;
    if (!definition.isReadOnly() && !isIndependent) {
      guard.check("a transaction");
    }

    // Spring's name has the package of the class.
    String name = definition.getName() == null ? "transaction" : definition.getName();
    int timeout = determineTimeout(definition);
    vow.jta().begin(TransactionOptions.named(name.substring(name.lastIndexOf('.', name.lastIndexOf('.') - 1) + 1))
        .withTimeout(timeout > 0 ? Duration.ofSeconds(timeout) : null)
        .withIsolation(jdbcIsolation(definition.getIsolationLevel()))
        .withReadOnly(definition.isReadOnly()));
  }

  /**
   * Seata's AT mode reverts the writes of a REQUIRES_NEW method too, so code that was written for it may rely on that.
   */
  private void restrictWrites(Transaction suspended, TransactionDefinition definition) {
    Transaction distributed = suspended == null || !suspended.isLocal() ? suspended : restricted.get(suspended);
    boolean isDeclared = definition instanceof TransactionAttribute method && method.getLabels().contains(INDEPENDENT);
    if (!rejectsRequiresNew || distributed == null || isDeclared) {
      return;
    }

    Transaction inner = vow.current().orElseThrow();
    restricted.put(inner, distributed);
    String name = inner.name();
    inner.rejectWrites(() -> distributed.fail(Errors.BAD_OPTIONS.with(
        "cannot write in '" + name + "': REQUIRES_NEW would survive the rollback of '" + distributed.name() + "'",
        "remove the propagation; if the write is independent, add label = \"" + INDEPENDENT + "\" to @Transactional")));
  }

  /** The work may have begun a transaction of its own, without ending it. */
  private void rollBackStray(Transaction expected) {
    Transaction stray = vow.current().orElse(null);
    if (stray == expected) {
      return;
    }
    if (stray != null) {
      vow.jta().rollback();
    }

    var error =
        Errors.BAD_OPTIONS.with("an inner transaction has not ended", "commit or roll it back in a finally block");
    if (expected == null) {
      logger.error("rolled back a transaction", error);
      return;
    }

    expected.fail(error);
    try {
      vow.jta().begin(expected);
    } catch (NotSupportedException impossible) {
      throw new AssertionError(impossible);
    }
  }

  private void notifyBeginListeners(TransactionStatus status, Transaction transaction) {
    try {
      beginListeners.forEach(listener -> listener.accept(transaction));
    } catch (RuntimeException error) {
      rollback(status); // The caller never receives the status.
      throw error;
    }
  }

  private boolean endOutermostMethod(TransactionStatus status) {
    return vow.current().filter(transaction -> outermostMethods.remove(transaction, status)).isPresent();
  }

  /** Returns the exception that Spring's own managers throw after a failed flush or a failed local commit. */
  private RuntimeException translate(RuntimeException error, Transaction transaction) {
    if (!(error instanceof VowException)) {
      return translators.orderedStream()
          .<RuntimeException>map(translator -> translator.translateExceptionIfPossible(error))
          .filter(Objects::nonNull)
          .findFirst()
          .orElse(error);
    }

    if (transaction.isLocal() && error.getCause() instanceof SQLException cause) {
      return Objects.requireNonNullElse(new SQLExceptionSubclassTranslator().translate("commit", null, cause), error);
    }
    return error;
  }

  private final class TransactionWithSavepoints extends JtaTransactionObject implements SavepointManager {
    Transaction suspended; // null unless this transaction has taken the place of another

    TransactionWithSavepoints() {
      super(vow.jta());
    }

    @Override
    public Object createSavepoint() {
      return vow.current().orElseThrow().setSavepoint();
    }

    @Override
    public void rollbackToSavepoint(Object savepoint) {
      ((Savepoint) savepoint).rollback();
    }

    @Override
    public void releaseSavepoint(Object savepoint) {
      ((Savepoint) savepoint).release();
    }
  }
}
