package vow;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import vow.database.XaBranch;
import vow.internal.Deadline;
import vow.internal.Names;
import vow.internal.Session;

/**
 * An unprepared branch that outlives its request, so that later calls of its transaction can continue it. One request
 * or command uses it at a time, and its creator is the first.
 *
 * <pre>
 *   OPEN --the command prepare--> PREPARED --the response to its vote--> REMOVED
 *     \--a failed call, the command rollback, the deadline or a lost session--^
 * </pre>
 */
final class SharedBranch {
  enum State { OPEN, PREPARED, REMOVED }

  final String xid;
  final XaBranch branch;
  final Deadline deadline;
  final String holder; // null if other instances cannot forward requests to this one

  /** A successor has another number, from which the coordinator detects that this one's work is lost. */
  final long enlistment = Names.randomEnlistment();
  final Set<String> servedPaths = new HashSet<>();

  volatile State state = State.OPEN;
  volatile Session session; // null until it is enlisted
  volatile Future<?> timer;
  /** True once the branch must end, even though it may still be in use. */
  volatile boolean isAbandoned;

  private final Semaphore use = new Semaphore(0);

  SharedBranch(String xid, XaBranch branch, Deadline deadline, String holder) {
    this.xid = xid;
    this.branch = branch;
    this.deadline = deadline;
    this.holder = holder;
  }

  String resource() {
    return branch.database().name();
  }

  /** Returns false if the branch stays in use, or the thread is interrupted. */
  boolean take(Duration wait) {
    try {
      return use.tryAcquire() || use.tryAcquire(wait.toMillis(), MILLISECONDS);
    } catch (InterruptedException interrupted) {
      Thread.currentThread().interrupt();
      return false;
    }
  }

  void endUse() {
    use.release();
  }
}
