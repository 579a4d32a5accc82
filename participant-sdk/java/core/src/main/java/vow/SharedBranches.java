package vow;

import static java.lang.System.Logger.Level.WARNING;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static vow.internal.Coordinator.CALL_TIMEOUT;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.ReentrantLock;
import vow.SharedBranch.State;
import vow.internal.Command;
import vow.internal.Deadline;
import vow.internal.Errors;
import vow.internal.Json;
import vow.internal.Names;
import vow.internal.Outcomes;
import vow.internal.Request;
import vow.internal.Response;
import vow.internal.Response.Verdict;
import vow.internal.Session;
import vow.internal.Timers;

/**
 * The shared branches of this process between their requests.
 *
 * <p>A request cannot know whether it is the last one of its transaction, so it cannot prepare a shared branch. It only
 * enlists the branch, under a session. At the commit, the coordinator sends the command {@code prepare} through that
 * session, and the process votes. From then on the branch is like any other, and an agent finishes it.
 *
 * <p>Other work uses the same session to save time, but never waits for it.
 */
final class SharedBranches implements Session.Listener {
  private static final Duration IDLE_SESSION_TIME = Duration.ofSeconds(10);
  private static final Duration OUTCOME_INTERVAL = Duration.ofSeconds(5);
  /** A cluster of release 0.2.0, or one with too many sessions, rejects each attempt at an optional one. */
  private static final Duration REOPEN_INTERVAL = Duration.ofSeconds(5);

  private record Key(String xid, String resource) {}

  private final Vow vow;
  private final Map<Key, SharedBranch> table = new ConcurrentHashMap<>();
  private final ScheduledExecutorService workers = Timers.create("vow-shared", 32);

  /** Keeps a session from closing for idleness while a new branch chooses it. */
  private final ReentrantLock sessionLock = new ReentrantLock();
  private volatile Session session; // null while there is none
  private boolean isClosed;
  private final AtomicInteger optionalUses = new AtomicInteger();
  private final AtomicReference<Deadline> nextOpening = new AtomicReference<>(Deadline.after(Duration.ZERO));
  private volatile Deadline idleSessionEnd = Deadline.after(IDLE_SESSION_TIME);

  SharedBranches(Vow vow) {
    this.vow = vow;
  }

  /** Returns the branch for the caller's exclusive use until {@link #release}, or null if there is none. */
  SharedBranch take(String xid, String resource) {
    SharedBranch shared = table.get(new Key(xid, resource));
    if (shared == null) {
      return null;
    }
    if (!shared.take(CALL_TIMEOUT)) {
      throw Errors.SHARED_IN_USE.with(resource);
    }

    // An abandoned branch may contain a part of a failed call.
    if (shared.isAbandoned || shared.state == State.REMOVED) {
      release(shared);
      return null;
    }
    return shared;
  }

  /** Adds a new branch, which its creator still uses, and assigns its session. */
  void add(SharedBranch shared) {
    if (table.putIfAbsent(new Key(shared.xid, shared.resource()), shared) != null) {
      throw Errors.SHARED_IN_USE.with(shared.resource());
    }

    sessionLock.lock();
    try {
      if (session == null) {
        var freshness = Session.Freshness.ofNextRequest();
        session = Session.open(vow.coordinator, openSession(shared.resource()), freshness, this);
        session.startPolling();
      }
      shared.session = session;
    } finally {
      sessionLock.unlock();
    }

    shared.timer = vow.atDeadline(shared.deadline, () -> expire(shared));
    watchOutcome(shared);
  }

  /**
   * Returns the session, and keeps it open until {@link #releaseSession}. If there is none, it returns null, and begins
   * to open one for later work.
   */
  Session useOptionalSession() {
    Session current = session;
    if (current != null) {
      optionalUses.incrementAndGet();
      return current;
    }

    Deadline due = nextOpening.get();
    if (vow.shares && due.hasPassed() && nextOpening.compareAndSet(due, Deadline.after(REOPEN_INTERVAL))) {
      workers.execute(this::openOptionalSession);
    }
    return null;
  }

  void releaseSession() {
    idleSessionEnd = Deadline.after(IDLE_SESSION_TIME);
    optionalUses.decrementAndGet();
  }

  /** Ends the caller's use of the branch. */
  void release(SharedBranch shared) {
    shared.endUse();
    if (shared.isAbandoned) {
      abandon(shared);
    }
  }

  /** Removes the branch, and rolls it back unless it is prepared. Returns false if that is left to its current user. */
  boolean abandon(SharedBranch shared) {
    shared.isAbandoned = true;
    if (!shared.take(Duration.ZERO)) {
      return false;
    }

    try {
      shared.branch.rollBack();
    } finally {
      remove(shared);
      shared.endUse();
    }
    return true;
  }

  /** Rolls back the unprepared branches, and closes the session. */
  void close() {
    table.values().forEach(this::abandon);

    sessionLock.lock();
    try {
      isClosed = true;
      if (session != null) {
        session.close();
        session = null;
      }
    } finally {
      sessionLock.unlock();
    }
  }

  @Override
  public void onCommand(Session receiver, Command command) {
    workers.execute(() -> receiver.report(execute(command)));
  }

  @Override
  public boolean retireIfIdle(Session idle) {
    sessionLock.lock();
    try {
      boolean isRetired = table.isEmpty() && optionalUses.get() == 0 && idleSessionEnd.hasPassed();
      if (isRetired && session == idle) {
        session = null;
      }
      return isRetired;
    } finally {
      sessionLock.unlock();
    }
  }

  /** The coordinator rolls back the transactions of the session's unprepared branches. */
  @Override
  public void onLost(Session lost) {
    List<SharedBranch> orphans;
    sessionLock.lock();
    try {
      if (session == lost) {
        session = null;
      }
      orphans = table.values().stream().filter(shared -> shared.session == lost).toList();
    } finally {
      sessionLock.unlock();
    }

    orphans.forEach(shared -> workers.execute(() -> abandon(shared)));
  }

  private void openOptionalSession() {
    sessionLock.lock();
    try {
      if (session != null || isClosed) {
        return;
      }

      var freshness = Session.Freshness.ofNextRequest();
      Response response = vow.coordinator.sendUnlessFailing(Session.openRequest(true));
      if (!response.text("session").isEmpty()) {
        idleSessionEnd = Deadline.after(IDLE_SESSION_TIME);
        session = Session.open(vow.coordinator, response, freshness, this);
        session.startPolling();
      }
    } finally {
      sessionLock.unlock();
    }
  }

  private Response openSession(String resource) {
    Response response = vow.sendFirst(resource, Session.openRequest(false));
    if (response.text("session").isEmpty()) {
      throw response.toError(resource);
    }
    return response;
  }

  /** Returns the report. */
  private ObjectNode execute(Command command) {
    try {
      if (command.nonce() == 0 && command.action().equals("prepare")) {
        prepare(command);
      } else if (command.nonce() == 0 && command.action().equals("rollback")) {
        rollBack(command);
      } else {
        return command.failed("only an agent finishes a prepared branch");
      }
      return command.completed();
    } catch (RuntimeException error) {
      return command.failed(error);
    }
  }

  private void prepare(Command command) {
    if (isReceipt(command)) {
      vote(command, voteWithoutWork(command, "read_only").put("enlistment", "1"));
      return;
    }

    boolean isKnown = table.containsKey(new Key(command.xid(), command.resource()));
    SharedBranch shared = take(command.xid(), command.resource());
    if (shared == null && isKnown) { // An earlier copy of this command may just have voted.
      throw new IllegalStateException("the branch has ended meanwhile");
    }
    if (shared == null) {
      vote(command, voteWithoutWork(command, "refused"));
      return;
    }

    try {
      prepareAndVote(command, shared);
    } finally {
      release(shared);
    }
  }

  private void prepareAndVote(Command command, SharedBranch shared) {
    String enlistment = Long.toString(shared.enlistment);
    RuntimeException failure = shared.state == State.OPEN ? tryPrepare(shared) : null;
    if (failure != null) {
      shared.isAbandoned = true;
      ObjectNode refusal = voteWithoutWork(command, "refused").put("nonce", shared.branch.preparation().nonce());
      vote(command, refusal.put("enlistment", enlistment).set("error", LateVotes.toRefusal(failure)));
      return;
    }

    // The vote has no session, so that the agent gets the commit. Without a response, the entry stays for a repetition.
    Response response = vote(command, shared.branch.takeVote().put("enlistment", enlistment));
    remove(shared);

    if (response.verdict() == Verdict.ROLLED_BACK) {
      shared.branch.onRolledBack(response);
      shared.branch.rollBackPrepared();
    }
  }

  /** Returns the failure, or null. */
  private RuntimeException tryPrepare(SharedBranch shared) {
    if (shared.deadline.hasPassed()) {
      return Errors.DEADLINE_PASSED.with(shared.resource(), "prepare");
    }

    try {
      shared.branch.prepare(shared.xid, false);
      shared.state = State.PREPARED;
      return null;
    } catch (RuntimeException error) {
      Vow.LOG.log(WARNING, "cannot prepare the shared branch of " + shared.xid + " on " + shared.resource(), error);
      return error;
    }
  }

  private void rollBack(Command command) {
    SharedBranch shared = isReceipt(command) ? null : table.get(new Key(command.xid(), command.resource()));
    if (shared != null && !abandon(shared)) {
      throw Errors.SHARED_IN_USE.with(command.resource());
    }
  }

  /** Returns the response. Throws if it has no verdict, so that the coordinator repeats the command. */
  private Response vote(Command command, ObjectNode vote) {
    Request request = Request.post(command.xid(), "votes", vote);
    Response response = vow.coordinator.send(request, Deadline.after(CALL_TIMEOUT));
    if (response.verdict() == Verdict.NO_RESPONSE || response.verdict() == Verdict.OVERLOADED) {
      throw new IllegalStateException("the vote was not delivered: " + request.lastFailure());
    }
    return response;
  }

  /** A rollback could wait forever for a frozen database, whereas closing the socket never waits. */
  private void expire(SharedBranch shared) {
    workers.execute(() -> abandon(shared));
    vow.atDeadline(Deadline.after(Transaction.TIME_TO_CANCEL), shared.branch::abort);
  }

  /** A new leader sends no command for the transactions of the previous one. */
  private void watchOutcome(SharedBranch shared) {
    Runnable check = () -> {
      if (shared.state != State.OPEN) {
        return;
      }

      if (Outcomes.of(vow.coordinator.sendOnce(Request.outcome(shared.xid))) == Outcome.UNKNOWN) {
        watchOutcome(shared);
      } else {
        abandon(shared);
      }
    };
    workers.schedule(check, OUTCOME_INTERVAL.toMillis(), MILLISECONDS);
  }

  private void remove(SharedBranch shared) {
    shared.state = State.REMOVED;
    idleSessionEnd = Deadline.after(IDLE_SESSION_TIME);
    table.remove(new Key(shared.xid, shared.resource()), shared);

    if (shared.timer != null) {
      shared.timer.cancel(false);
    }
  }

  private static boolean isReceipt(Command command) {
    return !command.branch().equals(Names.branch(Names.SHARED_PATH, command.resource()));
  }

  private static ObjectNode voteWithoutWork(Command command, String kind) {
    return Json.object()
        .put("branch", command.branch())
        .put("nonce", 1)
        .put("resource", command.resource())
        .put("vote_kind", kind);
  }
}
