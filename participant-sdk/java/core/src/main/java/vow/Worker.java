package vow;

import static java.lang.System.Logger.Level.WARNING;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;
import vow.database.Database;
import vow.internal.Command;
import vow.internal.Deadline;
import vow.internal.Errors;
import vow.internal.Json;
import vow.internal.Names;
import vow.internal.Request;
import vow.internal.Response;
import vow.internal.Session;
import vow.internal.Timers;

/**
 * The session through which this process serves its TCC actions, saga steps and sagas. It exists only if the application
 * has registered any.
 *
 * <p>A session's lists cannot change, so each registration replaces it. That would lose the shared branches, which
 * therefore have a session of their own.
 */
final class Worker implements Session.Listener {
  /** An application registers its callbacks one after another, and most of them then share one new session. */
  private static final Duration REGISTRATION_DELAY = Duration.ofMillis(20);
  private static final Duration REOPEN_DELAY = Duration.ofMillis(200);
  private static final Duration REJECTED_DELAY = Duration.ofSeconds(2);
  private static final long SCAN_INTERVAL_MILLIS = 5000;
  private static final long EARLY_SCAN_MILLIS = 500;

  final Actions actions;
  /** A commit waits for its confirms, so they must not queue behind slow steps. */
  final ScheduledThreadPoolExecutor phaseTwo = Timers.create("vow-phase-two", 16);

  private final Vow vow;
  private final Map<String, ServedStep<?, ?>> steps = new ConcurrentSkipListMap<>();
  private final Map<String, SagaRun.Definition<?>> sagas = new ConcurrentSkipListMap<>();
  private final ScheduledThreadPoolExecutor stepThreads = Timers.create("vow-step", 32);
  private final ScheduledThreadPoolExecutor sagaThreads = Timers.create("vow-saga", 256);
  private final ScheduledThreadPoolExecutor opener = Timers.create("vow-worker", 1);
  private final ScheduledThreadPoolExecutor scanner = Timers.create("vow-recovery", 4);
  /** The coordinator repeats the command of a slow step or saga. */
  private final Set<List<Object>> running = ConcurrentHashMap.newKeySet();

  private final ReentrantLock sessionLock = new ReentrantLock();
  private volatile Session session; // null while there is none
  private volatile boolean isPaused;
  private volatile boolean wasAccepted;
  private ObjectNode announcement; // of the session
  private String lastRejection = "";

  Worker(Vow vow) {
    this.vow = vow;
    this.actions = new Actions(vow);
  }

  void register(TccAction<?> action) {
    register("action", action.name, () -> actions.add(action));
  }

  void register(ServedStep<?, ?> step) {
    register("step", step.name(), () -> steps.putIfAbsent(step.call(), step) == null);
  }

  void register(SagaRun.Definition<?> saga) {
    register("saga", saga.name(), () -> sagas.putIfAbsent(saga.name(), saga) == null);
  }

  /** Throws unless a leader has accepted a session. An older one would commit a try that nothing ever confirms. */
  void requireAccepted(String action) {
    if (!wasAccepted) {
      openSession(action);
    }
  }

  boolean isCurrent(Session candidate) {
    return session == candidate;
  }

  void resume() {
    isPaused = false;
    maintainSession(Duration.ZERO);
  }

  /** Passes further commands to the other instances, and waits for the running ones until the deadline. */
  void pause(Deadline until) throws InterruptedException {
    isPaused = true;
    while (phaseTwo.getActiveCount() + stepThreads.getActiveCount() > 0 && !until.hasPassed()) {
      Thread.sleep(5);
    }

    sessionLock.lock();
    try {
      replaceSession(null);
    } finally {
      sessionLock.unlock();
    }
  }

  @Override
  public void onCommand(Session receiver, Command command) {
    boolean isTcc = command.preparation().isTcc() && command.task().isMissingNode();
    if (isPaused && !isTcc) { // Closing the session reassigns it. A running request may still wait for a confirm.
      return;
    }

    switch (command.action()) {
      case "execute_step", "compensate_step" -> {
        var key = List.<Object>of(command.xid(), command.branch(), command.action());
        startOnce(stepThreads, key, () -> executeStep(command).ifPresent(receiver::report));
      }
      case "run_saga" -> {
        var key = List.<Object>of(receiver, command.task().path("saga").asText(), command.nonce());
        SagaRun.Definition<?> saga = sagas.get(command.task().path("name").asText());
        startOnce(sagaThreads, key, () -> new SagaRun(vow, receiver, command).execute(saga));
      }
      default -> {
        if (isTcc) {
          phaseTwo.execute(() -> receiver.report(actions.execute(command)));
        } else { // the command for a shared branch whose own session has ended
          vow.sharedBranches.onCommand(receiver, command);
        }
      }
    }
  }

  @Override
  public boolean retireIfIdle(Session idle) {
    return false;
  }

  @Override
  public void onLost(Session lost) {
    sessionLock.lock();
    try {
      if (session == lost) {
        session = null;
      }
    } finally {
      sessionLock.unlock();
    }
    maintainSession(Duration.ZERO);
  }

  private void register(String kind, String name, BooleanSupplier add) {
    if (!Names.CALLBACK.matcher(name).matches()) {
      throw Errors.BAD_OPTIONS.with(
          "invalid name of the " + kind + " '" + name + "'", "use 1 to 64 letters, digits, hyphens and underscores");
    }
    if (!add.getAsBoolean()) {
      throw Errors.BAD_OPTIONS.with("the " + kind + " '" + name + "' is registered twice", "register it once, at startup");
    }
    maintainSession(REGISTRATION_DELAY);
  }

  private Optional<ObjectNode> executeStep(Command command) {
    ServedStep<?, ?> step = steps.get(command.resource());
    if (step == null) {
      return Optional.of(command.failed(Errors.STEP_UNKNOWN.with(command.resource())).put("reassign", true));
    }
    return step.execute(command);
  }

  private void startOnce(Executor threads, List<Object> key, Runnable task) {
    if (!running.add(key)) {
      return;
    }

    threads.execute(() -> {
      try {
        task.run();
      } finally {
        running.remove(key);
      }
    });
  }

  /** Opens a session in the background, and retries until that succeeds. */
  private void maintainSession(Duration delay) {
    opener.schedule(() -> {
      try {
        if (!isPaused && opener.getQueue().isEmpty()) { // Otherwise a later task does it.
          openSession("the callbacks of this process");
        }
      } catch (VowException error) {
        if (!error.code().equals(lastRejection)) {
          Vow.LOG.log(WARNING, "cannot serve actions, steps and sagas yet; retrying", error);
        }
        lastRejection = error.code();
        maintainSession(error.isRetryable() ? REOPEN_DELAY : REJECTED_DELAY);
      }
    }, delay.toMillis(), MILLISECONDS);
  }

  /** Opens a session, unless the present one has announced everything. */
  private void openSession(String subject) {
    sessionLock.lock();
    try {
      ObjectNode wanted = announce();
      boolean isNeeded = !actions.databases().isEmpty() || !steps.isEmpty() || !sagas.isEmpty();
      if (!isNeeded || session != null && wanted.equals(announcement)) {
        return;
      }

      var freshness = Session.Freshness.ofNextRequest();
      Response response = vow.sendFirst(subject, Request.post("/v1/sessions", wanted));
      if (response.text("message").contains("is_stateless")) {
        throw Errors.BAD_OPTIONS.with("the coordinator is too old for " + subject, "upgrade its nodes to 0.3.0");
      }
      if (response.text("session").isEmpty()) {
        throw response.toError(subject);
      }

      announcement = wanted;
      wasAccepted = true;
      Session opened = Session.open(vow.coordinator, response, freshness, this);
      replaceSession(opened);
      opened.startPolling();
      actions.databases().forEach(database -> scheduleScan(database, opened, 0));
    } finally {
      sessionLock.unlock();
    }
  }

  private void replaceSession(Session successor) {
    Session previous = session;
    session = successor;
    if (previous != null) {
      previous.close();
    }
  }

  private ObjectNode announce() {
    ObjectNode body = Json.object().put("process", Session.processName()).put("is_stateless", true);
    ArrayNode resources = body.putArray("resources");
    actions.databases().stream().map(Database::name).sorted().forEach(name -> resources.addObject().put("resource", name));

    steps.keySet().forEach(body.putArray("steps")::add);
    sagas.keySet().forEach(body.putArray("sagas")::add);
    return body;
  }

  /** Scans the database for as long as the session is the current one. */
  private void scheduleScan(Database database, Session owner, long delayMillis) {
    scanner.schedule(() -> {
      if (!isCurrent(owner)) {
        return;
      }

      long nextMillis = ThreadLocalRandom.current().nextLong(SCAN_INTERVAL_MILLIS / 2, SCAN_INTERVAL_MILLIS * 3 / 2);
      try {
        nextMillis = actions.scan(database, owner) ? EARLY_SCAN_MILLIS : nextMillis;
      } catch (Exception error) {
        Vow.LOG.log(WARNING, "cannot scan " + database.name() + " for unfinished TCC branches: " + error);
      } finally {
        scheduleScan(database, owner, nextMillis);
      }
    }, delayMillis, MILLISECONDS);
  }
}
