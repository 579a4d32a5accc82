package vow;

import static java.lang.System.Logger.Level.WARNING;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.net.URI;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import javax.sql.DataSource;
import vow.database.Database;
import vow.internal.Coordinator;
import vow.internal.Deadline;
import vow.internal.Errors;
import vow.internal.Hosts;
import vow.internal.Names;
import vow.internal.Outcomes;
import vow.internal.Request;
import vow.internal.Response;
import vow.internal.Response.Verdict;
import vow.internal.ServedPaths;
import vow.internal.Timers;

/**
 * The client of a Vow cluster. An application has one, which all threads share. Spring Boot's starter provides it as a
 * bean. Without Spring:
 *
 * <pre>{@code
 * Vow vow = Vow.builder().build();
 * DataSource orders = vow.enlist("orders", ordersPool);
 * DataSource stock = vow.enlist("stock", stockPool);
 *
 * vow.run("place-order", () -> {
 *   insertOrder(orders);
 *   reserveItem(stock);
 * });
 * }</pre>
 *
 * <p>An agent must serve each enlisted database. The client has no thread while it is idle, unless it serves
 * actions, steps or sagas.
 */
public final class Vow implements AutoCloseable {
  static final System.Logger LOG = System.getLogger("vow");

  final Coordinator coordinator;
  final Outcomes outcomes;
  final Duration timeout;
  final Duration outcomeTimeout;
  final Duration leaseTtl;
  final boolean usesXaForLocal;
  final Hosts seataHosts;
  final Map<String, String> callHeaders;
  final Tracing tracing;
  final HiddenFailures hiddenFailures;
  final boolean shares;
  final String service; // null if the header Host names the service
  final String instanceUrl; // null if it is the local address of each connection
  final String processId = Names.randomHex(16);
  final SharedBranches sharedBranches = new SharedBranches(this);
  final Worker worker = new Worker(this);
  final PendingVotes pendingVotes = new PendingVotes();
  /** The hosts of an earlier release about which a warning has been logged. */
  final Set<String> outdatedHosts = ConcurrentHashMap.newKeySet();
  final ServedPaths servedPaths = new ServedPaths();
  volatile Framework framework = this::within;

  private final Hosts hosts;
  private final Hosts sharedHosts;
  private final Hosts separateHosts;
  private final Map<String, Resource> resources = new ConcurrentSkipListMap<>();
  private final ThreadLocal<Transaction> bound = new ThreadLocal<>();
  private final ScheduledExecutorService timer = Timers.create("vow-deadlines", 1);
  private final JtaManager jta = new JtaManager(this);
  private final Locks locks = new Locks(this);

  Vow(VowBuilder builder) {
    coordinator = builder.newCoordinator();
    outcomes = new Outcomes(coordinator);
    timeout = builder.timeout;
    outcomeTimeout = builder.outcomeTimeout;
    leaseTtl = builder.leaseTtl;
    usesXaForLocal = builder.xaForLocal;
    hosts = new Hosts(builder.hosts);
    sharedHosts = new Hosts(builder.sharedHosts);
    separateHosts = new Hosts(builder.separateHosts);
    seataHosts = new Hosts(builder.seataHosts);
    callHeaders = Map.copyOf(builder.callHeaders);
    tracing = new Tracing(builder.tracer);
    hiddenFailures = new HiddenFailures(builder.failurePredicate);
    shares = builder.share;
    service = builder.service;
    instanceUrl = builder.validInstanceUrl();
  }

  /** {@return a builder, whose defaults come from the environment} */
  public static VowBuilder builder() {
    return new VowBuilder(System.getenv());
  }

  /**
   * Wraps a pool for PostgreSQL, MySQL or MariaDB. An agent must serve its database under this name.
   *
   * <pre>{@code
   * DataSource orders = vow.enlist("orders", ordersPool); // Use it wherever the application has used the pool.
   * }</pre>
   */
  public Resource enlist(String name, DataSource pool) {
    return enlist(name, pool, null);
  }

  /** Wraps a pool whose search path lacks the schema of Vow's tables. */
  public Resource enlist(String name, DataSource pool, String schema) {
    if (!Names.RESOURCE.matcher(name).matches() || schema != null && !schema.matches("\\w{1,64}")) {
      throw Errors.BAD_OPTIONS.with("invalid name or schema of the resource '" + name + "'",
          "use at most 64 letters, digits and underscores; a name may also have dots and hyphens");
    }

    var resource = new Resource(this, new Database(coordinator, name, true, pool, schema));
    if (resources.putIfAbsent(name, resource) != null) {
      throw Errors.BAD_OPTIONS.with(
          "the resource '" + name + "' is enlisted twice", "give each database one pool and one name");
    }
    return resource;
  }

  /**
   * Wraps a pool of any database for local transactions. A transaction that uses it cannot use anything else.
   *
   * @hidden
   */
  public DataSource localResource(String name, DataSource pool) {
    return new Resource(this, new Database(coordinator, name, false, pool, null));
  }

  /**
   * {@return the enlisted resource with this name}
   *
   * <pre>{@code
   * vow.resource("orders").publish(Message.of("order-placed", "order-17", "{}"));
   * }</pre>
   */
  public Resource resource(String name) {
    Resource resource = resources.get(name);
    if (resource == null) {
      VowException error =
          Errors.BAD_OPTIONS.with("no resource is named '" + name + "'", "use one of " + resources.keySet());
      throw current().map(transaction -> transaction.fail(error)).orElse(error);
    }
    return resource;
  }

  /**
   * Runs the work in a transaction with the default options.
   *
   * <pre>{@code
   * vow.run("place-order", () -> {
   *   insertOrder(orders);
   *   reserveItem(stock);
   * });
   * }</pre>
   */
  public <E extends Exception> void run(String name, Work.Action<E> work) throws E {
    run(TransactionOptions.named(name), () -> {
      work.run();
      return null;
    });
  }

  /**
   * Runs the work in a transaction. It commits if the work returns, and rolls back on any exception. The work runs
   * once, unless the options allow more attempts. If the thread already has a transaction, the work joins it.
   *
   * <pre>{@code
   * var options = TransactionOptions.named("place-order").withTimeout(Duration.ofSeconds(30));
   * long orderId = vow.run(options, () -> {
   *   reserveItem(stock);
   *   return insertOrder(orders);
   * });
   * }</pre>
   *
   * @return the result of the work
   * @throws OutcomeUnknownException if the transaction may have committed
   * @throws VowException if Vow has rolled it back
   */
  public <T, E extends Exception> T run(TransactionOptions options, Work<T, E> work) throws E {
    Transaction outer = bound();
    if (outer == null) {
      SagaRun.rejectInFunction("begin a transaction");
      return new Retries(this, options).run(work);
    }

    try {
      if (outer.options.isReadOnly() && !options.isReadOnly()) { // An ORM would drop the changes without an error.
        throw outer.fail(Errors.BAD_OPTIONS.with("cannot run '" + options.name() + "' in a read-only transaction",
            "remove readOnly from the outer method"));
      }
      outer.requireIsolation(options.isolation());
      return work.call();
    } catch (Throwable error) {
      outer.setRollbackOnly();
      throw error;
    }
  }

  /**
   * Runs the work outside the thread's transaction. Its effects stay after a rollback, and repeat in each retry.
   *
   * <pre>{@code
   * vow.withoutTransaction(() -> jdbc.update("INSERT INTO audit (event) VALUES ('order attempted')"));
   * }</pre>
   */
  public <T, E extends Exception> T withoutTransaction(Work<T, E> work) throws E {
    return framework.within(null, work);
  }

  /**
   * {@return the thread's transaction}
   *
   * <pre>{@code
   * vow.current().ifPresent(transaction -> transaction.label("customer", 42));
   * }</pre>
   */
  public Optional<Transaction> current() {
    return Optional.ofNullable(bound());
  }

  /** {@return a builder of a TCC action on an enlisted resource} */
  public <P> TccAction.Builder<P> action(String resource, String name, Class<P> payloadType) {
    return new TccAction.Builder<>(this, resource(resource), name, payloadType);
  }

  /** {@return a builder of the saga step RESOURCE/NAME} Its writes to that enlisted resource take effect once. */
  public <I, O> SagaStep.Builder<I, O> step(String resource, String name, Class<I> inputType, Class<O> outputType) {
    return new SagaStep.Builder<>(this, resource(resource).database, resource, name, inputType, outputType);
  }

  /**
   * {@return a builder of the saga step SERVICE/NAME, whose callbacks run outside a transaction} They may run repeatedly,
   * and the compensation even without its step, so pass {@link Sagas#idempotencyKey} to the system that they call.
   */
  public <I, O> SagaStep.Builder<I, O> stepWithoutDatabase(
      String service, String name, Class<I> inputType, Class<O> outputType) {
    return new SagaStep.Builder<>(this, null, service, name, inputType, outputType);
  }

  /** Defines a {@linkplain SagaRun saga as code}, at startup. {@return the saga, for {@link Sagas#start}} */
  public <I> Saga saga(String name, Class<I> inputType, SagaRun.Body<I> body) {
    worker.register(new SagaRun.Definition<>(name, inputType, body));
    return Saga.named(name);
  }

  /** {@return the interface to named locks} */
  public Locks locks() {
    return locks;
  }

  /** {@return the interface to sagas} */
  public Sagas sagas() {
    return new Sagas(this);
  }

  /**
   * Waits for the outcome after an {@link OutcomeUnknownException}. It is still unknown after the timeout.
   *
   * <pre>{@code
   * try {
   *   vow.run("place-order", () -> insertOrder(orders));
   * } catch (OutcomeUnknownException error) {
   *   // A commit on one database has no xid.
   *   Outcome outcome = error.xid() == null ? Outcome.UNKNOWN : vow.waitForOutcome(error.xid(), Duration.ofMinutes(1));
   * }
   * }</pre>
   */
  public Outcome waitForOutcome(String xid, Duration wait) {
    if (xid == null || !Names.XID.matcher(xid).matches()) {
      throw Errors.BAD_OPTIONS.with(
          "'" + xid + "' is not an xid", "a local commit has none; look for its changes in the database");
    }
    return Outcomes.of(coordinator.send(Request.outcome(xid), Deadline.after(wait)));
  }

  /**
   * {@return the reason why the cluster is unusable, or nothing if a node responds to this client}
   *
   * @hidden
   */
  public Optional<String> probe() {
    Request request = Request.get("/v1/cluster", Duration.ZERO);
    Response response = coordinator.sendOnce(request);
    if (response.verdict() == Verdict.NO_RESPONSE) {
      return Optional.of(request.lastFailure());
    }
    if (response.verdict().isRejection()) {
      return Optional.of(response.describe());
    }
    return response.text("leader").isEmpty() ? Optional.of("the cluster has no leader") : Optional.empty();
  }

  /**
   * {@return whether requests to this URI take part in transactions}
   *
   * @hidden
   */
  public boolean isParticipant(URI uri) {
    return hosts.contains(uri) || seataHosts.contains(uri) || modeOf(uri).isPresent();
  }

  /**
   * Runs a request in its caller's transaction. Throws the exception of a handler that has no response.
   *
   * <pre>{@code
   * if (exchange.isStep()) {
   *   vow.serveStep(vow.resource("orders"), exchange);
   * } else if (exchange.hasTransaction()) {
   *   vow.serve(exchange);
   * } else {
   *   exchange.handle();
   * }
   * }</pre>
   */
  public void serve(Exchange exchange) throws Exception {
    JoinedTransaction.serve(this, exchange);
  }

  /** Runs a saga step or its compensation at most once, in a local transaction of the resource. */
  public void serveStep(Resource resource, Exchange exchange) throws Exception {
    Transaction outer = bind(null);
    try {
      StepTransaction.serve(this, resource.database, exchange);
    } finally {
      bind(outer);
    }
  }

  /**
   * {@return the JTA interfaces to this client's transactions}
   *
   * <pre>{@code
   * vow.jta().begin();
   * try {
   *   insertOrder(orders);
   * } catch (SQLException error) {
   *   vow.jta().rollback();
   *   throw error;
   * }
   * vow.jta().commit();
   * }</pre>
   */
  public JtaManager jta() {
    return jta;
  }

  /**
   * Lets a framework begin and end the scope of each transaction. Call it before the first one.
   *
   * @hidden
   */
  public void integrate(Framework integration) {
    framework = integration;
  }

  /**
   * Serves the actions, steps and sagas again after {@link #stop}.
   *
   * @hidden
   */
  public void start() {
    worker.resume();
  }

  /**
   * Stops all work that needs the pools. It waits for up to 5 s each for the prepares that follow their responses, and
   * for the running steps and TCC callbacks.
   *
   * @hidden
   */
  public void stop() {
    try {
      if (!pendingVotes.drain(InitiatedTransaction.WAIT_FINISHED)) {
        LOG.log(WARNING, "closing before all branches have voted; their transactions may roll back");
      }
      worker.pause(Deadline.after(InitiatedTransaction.WAIT_FINISHED));
    } catch (InterruptedException interrupted) {
      Thread.currentThread().interrupt();
    }
  }

  /**
   * Waits for up to 5 s each for the votes and the callbacks of served requests, rolls back the shared branches that are
   * not prepared, releases the named locks, and closes the connections to the coordinator.
   * Call it before you close the pools.
   */
  @Override
  public void close() {
    stop();
    locks.close();
    sharedBranches.close();

    try {
      long lost = outcomes.drain(Deadline.after(InitiatedTransaction.WAIT_FINISHED));
      if (lost > 0) {
        LOG.log(
            WARNING, "closing before the outcome of " + lost + " transactions is known; their callbacks may not run");
      }
    } catch (InterruptedException interrupted) {
      Thread.currentThread().interrupt();
    }
    coordinator.closeIdleConnections();
  }

  Transaction bound() {
    return bound.get();
  }

  /** Replaces the thread's transaction, and returns the previous one. Both may be null. */
  Transaction bind(Transaction transaction) {
    Transaction previous = bound.get();
    bound.set(transaction);
    return previous;
  }

  Future<?> atDeadline(Deadline deadline, Runnable action) {
    return timer.schedule(action, deadline.remainingMillis(), MILLISECONDS);
  }

  /** Sends a request that begins new work. Throws if the coordinator is unavailable. */
  Response sendFirst(String name, Request request) {
    Response response = coordinator.sendFirst(request);
    if (response.verdict() == Verdict.NO_RESPONSE) {
      throw Errors.NO_COORDINATOR.with(name, request.lastFailure());
    }
    return response;
  }

  ObjectNode addTraceparent(ObjectNode request) {
    String traceparent = tracing.traceparent();
    return traceparent == null ? request : request.put("traceparent", traceparent);
  }

  /** Returns the call mode with which the application has listed the host. */
  Optional<CallMode> modeOf(URI uri) {
    if (sharedHosts.contains(uri)) {
      return Optional.of(CallMode.SHARED);
    }
    return separateHosts.contains(uri) ? Optional.of(CallMode.SEPARATE) : Optional.empty();
  }

  boolean serves(String resource) {
    return resources.containsKey(resource);
  }

  String anyResourceName() {
    return resources.keySet().stream().findFirst().orElse("relay");
  }

  /** The scope of a transaction without a framework. */
  private <T, E extends Exception> T within(Transaction transaction, Work<T, E> work) throws E {
    Transaction outer = bind(transaction);
    try {
      T result = work.call();
      if (transaction != null) {
        transaction.commit();
      }
      return result;
    } finally {
      if (transaction != null && transaction.isActive()) {
        transaction.rollBack();
      }
      bind(outer);
    }
  }
}
