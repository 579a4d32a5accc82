package vow.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.time.Duration;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import vow.Outcome;

/** Polls the outcomes of transactions that this process has joined, for their callbacks. */
public final class Outcomes {
  private static final long INITIAL_BACKOFF_MILLIS = 5;
  private static final long MAX_BACKOFF_MILLIS = 500;
  /** The time for which a callback waits until it can read the committed writes. */
  private static final Duration WAIT_FINISHED = Duration.ofSeconds(5);

  private final Coordinator coordinator;
  private final ScheduledThreadPoolExecutor executor = Timers.create("vow-callbacks", 8);

  public interface Listener {
    void accept(Outcome outcome, boolean hasFinished);
  }

  public Outcomes(Coordinator coordinator) {
    this.coordinator = coordinator;
  }

  public static Outcome of(Response response) {
    return switch (response.verdict()) {
      case COMMITTED -> Outcome.COMMITTED;
      case ROLLED_BACK, NOTHING_TO_COMMIT -> Outcome.ROLLED_BACK;
      default -> Outcome.UNKNOWN;
    };
  }

  /** Passes the outcome to the listener, on another thread. It is unknown if there is none by {@code until}. */
  public void watch(String xid, Deadline until, Listener listener) {
    schedule(new Watch(xid, until, listener, Outcome.UNKNOWN), INITIAL_BACKOFF_MILLIS);
  }

  /** Waits until all listeners have run, or until the deadline. Returns the number of the others. */
  public long drain(Deadline until) throws InterruptedException {
    while (pending() > 0 && !until.hasPassed()) {
      Thread.sleep(INITIAL_BACKOFF_MILLIS);
    }
    return pending();
  }

  /** {@code known} is the outcome so far. */
  private record Watch(String xid, Deadline until, Listener listener, Outcome known) {}

  private long pending() {
    return executor.getQueue().size() + executor.getActiveCount();
  }

  private void schedule(Watch watch, long delayMillis) {
    executor.schedule(() -> poll(watch, Math.min(2 * delayMillis, MAX_BACKOFF_MILLIS)), delayMillis, MILLISECONDS);
  }

  private void poll(Watch watch, long nextDelayMillis) {
    Response response = coordinator.sendOnce(Request.outcome(watch.xid()));
    Outcome outcome = of(response);

    if (outcome == Outcome.ROLLED_BACK || outcome == Outcome.COMMITTED && !response.hasUnfinishedBranches()) {
      watch.listener().accept(outcome, true);
    } else if (outcome == Outcome.COMMITTED && watch.known() != outcome) {
      schedule(
          new Watch(watch.xid(), Deadline.after(WAIT_FINISHED), watch.listener(), outcome), INITIAL_BACKOFF_MILLIS);
    } else if (watch.until().hasPassed()) {
      watch.listener().accept(watch.known(), false);
    } else {
      schedule(watch, nextDelayMillis);
    }
  }
}
