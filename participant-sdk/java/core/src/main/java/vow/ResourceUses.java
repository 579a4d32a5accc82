package vow;

import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import vow.database.Branch;
import vow.internal.Errors;
import vow.internal.Use;

/**
 * The resources that a transaction has used, in any process, and the rules against a second branch on one of them.
 *
 * <p>Suppose that one call creates an order, and a second one marks it as paid. In a branch of its own, the second
 * finds no order, and both would commit. So each request lists the resources that the transaction has written, and each
 * response lists those that it has used. The rules have the numbers of docs/internals/participant-calls.md.
 *
 * <p>A call may complete on any thread, but only the transaction's own may use a connection or an ORM. Rule 4 therefore
 * leaves two checks to that thread.
 */
final class ResourceUses {
  private final Transaction transaction;

  /** The uses of the own request, and those of the responses to its calls. */
  private final Map<String, Use> known = new LinkedHashMap<>();
  /** The uses for the own response. */
  private final Map<String, Use> reported = new LinkedHashMap<>();

  /** The number of responses so far, which is the clock of the three maps below. */
  private int responses;
  private final Map<String, Integer> lastRead = new HashMap<>();
  private final Map<String, Integer> lastWritten = new HashMap<>();
  private final Map<String, Integer> branchBegun = new HashMap<>();

  /** The resources that a callback has used, while an ORM may have held changes for them. */
  private final Set<String> awaitingFlush = ConcurrentHashMap.newKeySet();
  /** The resources that a callback has used, while a read of the own branch may have written through a function. */
  private final Set<String> awaitingServer = ConcurrentHashMap.newKeySet();

  ResourceUses(Transaction transaction) {
    this.transaction = transaction;
  }

  synchronized void addFromRequest(Map<String, Use> uses) {
    known.putAll(uses);
  }

  /** Adds uses without a check, as for a response that the handler has passed on. */
  synchronized void add(Map<String, Use> uses) {
    uses.forEach((resource, use) -> {
      known.merge(resource, use, Use::merge);
      reported.merge(resource, use, Use::merge);
    });
  }

  /** Records the use of an own branch, for the response. */
  synchronized void report(String resource, Use use) {
    reported.merge(resource, use, Use::merge);
  }

  /** Returns the strongest known use. A resource without one counts as read. */
  synchronized Use of(String resource) {
    return known.getOrDefault(resource, Use.READ);
  }

  synchronized int responses() {
    return responses;
  }

  synchronized String requestHeader() {
    Map<String, Use> uses = new LinkedHashMap<>(known);
    uses.values().removeIf(Use::isRead);

    for (Branch branch : transaction.branches.list) {
      if (branch.database().isEnlisted() && branch.hasWritten()) {
        uses.put(branch.database().name(), Use.WRITTEN);
      }
    }
    return Use.formatList(uses);
  }

  synchronized String responseHeader() {
    return Use.formatList(reported);
  }

  /** Applies rule 1 to a branch that is about to begin, or to continue the shared one. */
  synchronized void beforeBranch(String resource, boolean isShared) {
    Use use = of(resource);
    if (isChecking() && !use.isRead() && !(use.isShared() && isShared)) {
      throw usedAgain(resource, transaction.options.calls());
    }
    branchBegun.put(resource, responses);
  }

  /** Applies rule 2, and the rest of rule 4, to a statement that is about to run. */
  void beforeStatement(Branch branch, boolean isRead) {
    String resource = branch.database().name();
    boolean mayBeEarlierChange = !isRead && awaitingFlush.contains(resource) && transaction.hasOrm();
    if (mayBeEarlierChange || isChecking() && isWrittenSinceBegin(resource)) {
      throw Errors.UNSHARED_USE.with(resource);
    }
    askServer(branch);
  }

  /** Applies the rest of rule 4 to the branches that have run no statement since a callback. */
  void beforeEnd() {
    transaction.branches.list.forEach(this::askServer);
  }

  /**
   * Adds the uses of a response, and applies rules 3 and 4. {@code begun} was {@link #responses} before the request.
   */
  synchronized void addFromResponse(Map<String, Use> uses, CallMode mode, int begun) {
    if (mode != CallMode.SEPARATE) {
      uses.forEach((resource, use) -> checkAgainstCalls(resource, use, mode, begun));
      uses.keySet().stream().filter(transaction.vow::serves).forEach(this::checkAgainstOwnWork);
    }

    responses++;
    uses.forEach((resource, use) -> (use.isRead() ? lastRead : lastWritten).put(resource, responses));
    add(uses);
  }

  /** Sends the changes that a callback has missed, so that {@link #beforeStatement} rejects them. */
  void flushAfterCallback() {
    if (awaitingFlush.isEmpty() || transaction.vow.bound() != transaction) {
      return;
    }

    try {
      if (!transaction.hasOrm() || transaction.options.isReadOnly() || transaction.vow.framework.flush()) {
        awaitingFlush.clear();
      }
    } catch (RuntimeException error) {
      transaction.fail(Errors.ROLLBACK_ONLY.with(transaction.name(), error));
      throw transaction.failure(); // The ORM may have wrapped an error of the SDK.
    }
  }

  private void checkAgainstCalls(String resource, Use use, CallMode mode, int begun) {
    Use earlier = of(resource);
    boolean hasMissedWrite = !earlier.isRead() && !(earlier.isShared() && use.isShared());
    boolean hasConcurrentReader = !use.isRead() && lastRead.getOrDefault(resource, 0) > begun;
    if (hasMissedWrite || hasConcurrentReader) {
      throw usedAgain(resource, mode);
    }
  }

  private void checkAgainstOwnWork(String resource) {
    awaitingFlush.add(resource);

    for (Branch branch : transaction.branches.list) {
      if (branch.database().name().equals(resource)) {
        if (branch.hasWritten()) {
          throw Errors.UNSHARED_USE.with(resource);
        }
        awaitingServer.add(resource);
      }
    }
  }

  private void askServer(Branch branch) {
    String resource = branch.database().name();
    if (awaitingServer.remove(resource) && !branch.hasOnlyRead()) {
      throw Errors.UNSHARED_USE.with(resource);
    }
  }

  private synchronized boolean isWrittenSinceBegin(String resource) {
    return lastWritten.getOrDefault(resource, 0) > branchBegun.get(resource);
  }

  private boolean isChecking() {
    return transaction.options.calls() != CallMode.SEPARATE;
  }

  private static VowException usedAgain(String resource, CallMode mode) {
    return (mode == CallMode.SINGLE ? Errors.REPEATED_USE : Errors.UNSHARED_USE).with(resource);
  }
}
