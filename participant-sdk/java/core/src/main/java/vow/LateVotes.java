package vow;

import static java.lang.System.Logger.Level.DEBUG;
import static java.lang.System.Logger.Level.WARNING;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static vow.internal.Coordinator.CALL_TIMEOUT;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import vow.database.XaBranch;
import vow.internal.Deadline;
import vow.internal.Json;
import vow.internal.Request;
import vow.internal.Response.Verdict;
import vow.internal.Session;

/**
 * The enlistments that let a called service respond before it prepares.
 *
 * <p>The leader must know each branch before the caller can request the commit. So a branch enlists its nonce together
 * with its first write, and the service responds first only if every enlistment was accepted. Otherwise it prepares
 * first, and sends the same vote.
 */
final class LateVotes {
  private final Transaction transaction;
  private final Vow vow;
  private final Map<XaBranch, CompletableFuture<Boolean>> acceptances = new LinkedHashMap<>();

  LateVotes(Transaction transaction) {
    this.transaction = transaction;
    this.vow = transaction.vow;
  }

  /** Returns the error that a refused vote passes on to the initiator. */
  static ObjectNode toRefusal(Throwable error) {
    if (!(error instanceof VowException own)) {
      return Json.object().put("code", "VOW-2103").put("message", error.toString());
    }
    return Json.object()
        .put("code", own.code())
        .put("message", own.detail())
        .put("remedy", own.remedy())
        .put("retryable", own.isRetryable() || own.outcome() == Outcome.UNKNOWN);
  }

  /** Sends the enlistment if the branch could vote late. It does not wait for the response. */
  void enlist(XaBranch branch) {
    Session session = transaction.optionalSession();
    PendingVotes pending = vow.pendingVotes;
    if (session == null || !session.isFresh() || !pending.proven.contains(branch.database()) || pending.isFull()) {
      return;
    }

    Request request = Request.post(transaction.xid, "enlistments", describe(branch).put("session", session.id()));
    acceptances.put(branch, CompletableFuture.supplyAsync(
        () -> vow.coordinator.sendUnlessFailing(request).verdict() == Verdict.ACCEPTED, pending.enlisters));
  }

  /** Returns whether the service may respond now. If so, it must pass its vote to {@link PendingVotes#start}. */
  boolean reserve() {
    List<XaBranch> voters = transaction.branches.xa();
    boolean hasOnlyXa = voters.size() == transaction.branches.list.size() && transaction.branches.tries.isEmpty();
    return hasOnlyXa && !voters.isEmpty() && voters.stream().allMatch(this::isAccepted) && vow.pendingVotes.reserve();
  }

  /** Lets the caller commit without the branches, after the request has failed without a vote. */
  void withdraw() {
    for (XaBranch branch : acceptances.keySet()) {
      // The withdrawal must not overtake the enlistment, which may have been accepted even without a response.
      isAccepted(branch);
      vote(describe(branch).put("vote_kind", "withdrawn"), Deadline.after(CALL_TIMEOUT));
    }
  }

  /** Fails the caller's commit with this error, after the response. */
  void refuse(Throwable error) {
    ObjectNode refusal = toRefusal(error);
    String message = "'" + transaction.name() + "' has responded, but fails the commit of " + transaction.xid;
    Vow.LOG.log(refusal.path("retryable").asBoolean() ? DEBUG : WARNING, message, error);

    // The branches vote in turn, so the last one has not voted. One refusal fails the commit.
    List<XaBranch> voters = transaction.branches.xa();
    ObjectNode vote = describe(voters.get(voters.size() - 1)).put("vote_kind", "refused").set("error", refusal);
    vote(vote, transaction.deadline.plus(CALL_TIMEOUT));
  }

  private boolean isAccepted(XaBranch branch) {
    CompletableFuture<Boolean> acceptance = acceptances.get(branch);
    if (acceptance != null && !acceptance.isDone()) {
      acceptance.completeOnTimeout(false, CALL_TIMEOUT.toMillis(), MILLISECONDS);
    }
    return acceptance != null && acceptance.join();
  }

  private void vote(ObjectNode vote, Deadline until) {
    vow.coordinator.send(Request.post(transaction.xid, "votes", vote), until);
  }

  private static ObjectNode describe(XaBranch branch) {
    return Json.object()
        .put("branch", branch.preparation().branch())
        .put("nonce", branch.preparation().nonce())
        .put("resource", branch.database().name());
  }
}
