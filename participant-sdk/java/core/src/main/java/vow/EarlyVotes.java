package vow;

import static vow.internal.Coordinator.CALL_TIMEOUT;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Future;
import vow.database.XaBranch;
import vow.internal.Deadline;
import vow.internal.Request;
import vow.internal.Timers;

/**
 * The votes of prepared branches that wait for the slow prepare of another one. An agent's scan takes a branch that has
 * not voted within 3 s for that of a dead process, and rolls it back. The regular votes repeat these.
 */
final class EarlyVotes implements AutoCloseable {
  private static final Duration DELAY = Duration.ofSeconds(1);

  private final Transaction transaction;
  private final List<Future<?>> timers = new ArrayList<>();
  private boolean isClosed;

  EarlyVotes(Transaction transaction) {
    this.transaction = transaction;
  }

  void schedule(XaBranch prepared) {
    timers.add(transaction.vow.atDeadline(Deadline.after(DELAY), () -> send(prepared)));
  }

  /** Takes no further vote, so that the caller can tell which branches it may still roll back. */
  @Override
  public synchronized void close() {
    isClosed = true;
    timers.forEach(timer -> timer.cancel(false));
  }

  private synchronized void send(XaBranch branch) {
    if (isClosed) {
      return;
    }

    // All deadlines share the timer's thread, so it must not wait for a response.
    Request request = Request.post(transaction.xid, "votes", branch.takeVote());
    Deadline until = transaction.deadline.plus(CALL_TIMEOUT);
    Timers.newThread("vow-vote", () -> transaction.vow.coordinator.send(request, until)).start();
  }
}
