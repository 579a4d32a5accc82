package vow;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.net.URI;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.ReentrantLock;
import vow.internal.Errors;
import vow.internal.Names;

/** The calls of a transaction, and the branches that their responses have listed. Calls may run on any thread. */
final class Calls {
  private final Transaction transaction;
  /** Held while the first call requests the xid. A monitor would pin a virtual thread during that request. */
  private final ReentrantLock beginning = new ReentrantLock();
  /** Concurrent shared calls would not name each other's branches, even if they go to different services. */
  private final Semaphore sharedTurn = new Semaphore(1, true);
  private final Set<Names.Preparation> preparations = new LinkedHashSet<>();
  private int count;
  private int countWithWork; // of the calls that have left a branch, the tries and the fences
  private int running;
  private boolean hasEnded;
  private volatile List<Integer> expectedStatuses = List.of();

  Calls(Transaction transaction) {
    this.transaction = transaction;
  }

  static boolean canBeExpected(int status) {
    return status / 100 == 2 || status / 100 == 4;
  }

  Call begin(URI uri) {
    Vow vow = transaction.vow;
    String target = Call.describe(uri);
    CallMode mode = vow.modeOf(uri).orElse(transaction.options.calls());

    if (!vow.isParticipant(uri)) {
      throw Errors.HOST_NOT_LISTED.with(target);
    }
    if (vow.seataHosts.contains(uri) && !transaction.isRegistered()) {
      throw Errors.SEATA_NEEDS_REGISTERED.with(target);
    }
    if (mode == CallMode.SHARED && transaction.isRegistered()) {
      throw Errors.REGISTERED_SHARE.with(target);
    }

    beginning.lock();
    try {
      transaction.xid();
      transaction.requireTime(target, "begin");
    } finally {
      beginning.unlock();
    }

    // The call counts as running while it waits, and computes its headers only afterwards.
    String path = Names.callPath(transaction.path, open(target));
    List<Integer> expected = expectedStatuses;
    if (mode == CallMode.SHARED) {
      awaitTurn(target);
    }
    return new Call(transaction, uri, path, mode, expected);
  }

  /** Lets the next shared call begin. */
  void endTurn() {
    sharedTurn.release();
  }

  <T, E extends Exception> T expecting(List<Integer> statuses, Work<T, E> work) throws E {
    if (!statuses.stream().allMatch(Calls::canBeExpected)) {
      throw transaction.fail(
          Errors.BAD_OPTIONS.with("cannot expect " + statuses, "list only statuses from 200 to 299, or 400 to 499"));
    }

    List<Integer> outer = expectedStatuses;
    expectedStatuses = List.copyOf(statuses);
    try {
      return work.call();
    } finally {
      expectedStatuses = outer;
    }
  }

  synchronized void complete(List<Names.Preparation> listed, boolean hasLeftWork) {
    preparations.addAll(listed);
    countWithWork += hasLeftWork ? 1 : 0;
    running--;
  }

  /** Adds the branches of a response that the handler has obtained by itself, and has passed on. */
  synchronized void addRelayed(List<Names.Preparation> listed) {
    preparations.addAll(listed);
    countWithWork += listed.isEmpty() ? 0 : 1;
    count++;
  }

  /** Notes a try or a fence, after which a return to an earlier savepoint must prevent the commit, as after a call. */
  synchronized void addIrreversibleWork() {
    countWithWork++;
  }

  synchronized boolean hasTccBranch() {
    return preparations.stream().anyMatch(Names.Preparation::isTcc);
  }

  /** Rejects further calls. Returns whether any has not completed. */
  synchronized boolean end() {
    hasEnded = true;
    return running > 0;
  }

  synchronized int count() {
    return count;
  }

  synchronized int countWithWork() {
    return countWithWork;
  }

  /** Returns whether a call has left work since {@link #countWithWork} had this value, or may still do so. */
  synchronized boolean mayHaveWorkSince(int earlierCount) {
    return countWithWork > earlierCount || running > 0;
  }

  /** Returns the own branches and those of all responses, each once. */
  synchronized Set<Names.Preparation> allPreparations() {
    Set<Names.Preparation> all = new LinkedHashSet<>(transaction.branches.preparations());
    all.addAll(preparations);
    return all;
  }

  private void awaitTurn(String target) {
    try {
      if (!sharedTurn.tryAcquire() && !sharedTurn.tryAcquire(transaction.deadline.remainingMillis(), MILLISECONDS)) {
        throw Errors.DEADLINE_PASSED.with(target, "begin");
      }
    } catch (InterruptedException interrupted) {
      Thread.currentThread().interrupt();
      throw Errors.SERVICE_UNREACHABLE.with(target, 0, interrupted);
    }

    // A failed call has rolled its shared branch back. This one would report that loss as retryable, although the first
    // failure may recur in each attempt.
    VowException earlier = transaction.failure();
    if (earlier != null) {
      endTurn();
      throw earlier;
    }
  }

  /** Returns the index of a new call. */
  private synchronized int open(String target) {
    if (hasEnded) {
      throw Errors.TRANSACTION_FINISHED.with(target);
    }

    running++;
    return count++;
  }
}
