package vow;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import vow.database.Database;
import vow.internal.Timers;

/** The prepares of this process that follow their responses. */
final class PendingVotes {
  /** A process with more is saturated. It gains no time by responding first, and saves the enlistment. */
  private static final int MAX_PENDING = 8;

  /** The databases whose latest vote was accepted. A mistake in the configuration should fail the response. */
  final Set<Database> proven = ConcurrentHashMap.newKeySet();
  /** The threads for enlistments. They are separate, because a vote must not wait behind them in an outage. */
  final Executor enlisters = Timers.create("vow-enlist", MAX_PENDING);

  private final Executor voters = Timers.create("vow-vote", MAX_PENDING);
  private final Semaphore slots = new Semaphore(MAX_PENDING);

  boolean isFull() {
    return slots.availablePermits() == 0;
  }

  /** Returns whether a further vote may be pending. If so, the caller must pass it to {@link #start}. */
  boolean reserve() {
    return slots.tryAcquire();
  }

  void start(Runnable vote) {
    voters.execute(() -> {
      try {
        vote.run();
      } finally {
        slots.release();
      }
    });
  }

  /** Waits until no vote is pending. Returns false after the timeout. */
  boolean drain(Duration timeout) throws InterruptedException {
    boolean isDrained = slots.tryAcquire(MAX_PENDING, timeout.toMillis(), MILLISECONDS);
    if (isDrained) {
      slots.release(MAX_PENDING);
    }
    return isDrained;
  }
}
