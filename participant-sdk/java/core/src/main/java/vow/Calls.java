package vow;

import java.net.URI;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.locks.ReentrantLock;
import vow.internal.Errors;
import vow.internal.Names;

/** The calls of a transaction, and the branches that their responses have listed. Calls may run on any thread. */
final class Calls {
  private final Transaction transaction;
  /** Held while the first call requests the xid. A monitor would pin a virtual thread during that request. */
  private final ReentrantLock beginning = new ReentrantLock();
  private final Set<Names.Preparation> preparations = new LinkedHashSet<>();
  private int count;
  private int running;
  private boolean hasEnded;
  private volatile List<Integer> expectedStatuses = List.of();

  Calls(Transaction transaction) {
    this.transaction = transaction;
  }

  Call begin(URI uri) {
    Vow vow = transaction.vow;

    // The query and the user information may be confidential.
    String target =
        uri.getScheme() + "://" + String.valueOf(uri.getRawAuthority()).replaceFirst(".*@", "") + uri.getRawPath();
    boolean isSeata = vow.seataHosts.contains(uri);
    if (!vow.isParticipant(uri)) {
      throw Errors.HOST_NOT_LISTED.with(target);
    }
    if (isSeata && !transaction.isRegistered()) {
      throw Errors.SEATA_NEEDS_REGISTERED.with(target);
    }

    beginning.lock();
    try {
      String xid = transaction.xid();
      transaction.requireTime(target, "begin");
      return new Call(
          transaction, target, xid, Names.callPath(transaction.path, open(target)), isSeata, expectedStatuses);
    } finally {
      beginning.unlock();
    }
  }

  <T, E extends Exception> T expecting(List<Integer> statuses, Work<T, E> work) throws E {
    if (statuses.stream().anyMatch(status -> status / 100 != 4)) {
      throw transaction.fail(
          Errors.BAD_OPTIONS.with("cannot expect " + statuses, "list only statuses from 400 to 499"));
    }

    List<Integer> outer = expectedStatuses;
    expectedStatuses = List.copyOf(statuses);
    try {
      return work.call();
    } finally {
      expectedStatuses = outer;
    }
  }

  synchronized void complete(List<Names.Preparation> listed) {
    preparations.addAll(listed);
    running--;
  }

  /** Adds the branches of a response that the handler has obtained by itself, and has passed on. */
  synchronized void addRelayed(List<Names.Preparation> listed) {
    preparations.addAll(listed);
    count++;
  }

  /** Rejects further calls. Returns whether any has not completed. */
  synchronized boolean end() {
    hasEnded = true;
    return running > 0;
  }

  synchronized int count() {
    return count;
  }

  /** Returns the own branches and those of all responses, each once. */
  synchronized Set<Names.Preparation> allPreparations() {
    Set<Names.Preparation> all = new LinkedHashSet<>(transaction.branches.preparations());
    all.addAll(preparations);
    return all;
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
