package vow;

import static vow.internal.Coordinator.CALL_TIMEOUT;

import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import vow.database.Branch;
import vow.database.Database;
import vow.database.Voter;
import vow.internal.Deadline;
import vow.internal.Errors;
import vow.internal.Json;
import vow.internal.Labels;
import vow.internal.Names;
import vow.internal.Request;
import vow.internal.Response;
import vow.internal.Response.Verdict;
import vow.internal.Session;

/** One attempt at a transaction that this process has begun, and whose outcome it requests. */
final class InitiatedTransaction extends Transaction {
  /** The time for which a caller waits until it can read its own writes. */
  static final Duration WAIT_FINISHED = Duration.ofSeconds(5);
  private static final int MAX_SAGAS = 16;

  final List<ObjectNode> sagas = new ArrayList<>();
  String firstAttempt; // the xid of the earliest attempt that has had one, or null

  /** True once any party besides one branch may know the transaction, which rules out a local commit. */
  private volatile boolean needsTwoPhases;
  private boolean hasRequestedCommit;
  private Outcome outcome = Outcome.UNKNOWN;

  /** A local transaction has no deadline by default, and leaves the settings of its connection unchanged. */
  InitiatedTransaction(Vow vow, TransactionOptions options, boolean isLocal) {
    super(vow, options, Names.ROOT_PATH, isLocal);
    if (options.timeout() != null || !isLocal) {
      deadline = Deadline.after(timeout());
    }
  }

  @Override
  public boolean isJoined() {
    return false;
  }

  /** Begins a registered transaction, which exists at the coordinator before any work. */
  void register() {
    if (options.calls() == CallMode.SHARED) {
      throw Errors.REGISTERED_SHARE.with("'" + name() + "'");
    }

    ObjectNode request = Json.object().put("timeout_ms", timeout().toMillis()).put("name", name());
    xid = begin(Request.post("/v1/registered", request));
    needsTwoPhases = true;
  }

  /** Returns the ID that the saga will have. */
  String addSaga(ObjectNode saga) {
    if (isRegistered()) {
      throw Errors.REGISTERED_SAGA.with();
    }
    if (sagas.size() == MAX_SAGAS) {
      throw Errors.BAD_OPTIONS.with(
          "a transaction can start at most " + MAX_SAGAS + " sagas", "use several transactions");
    }

    String id = sagas.isEmpty() ? xid() : xid() + "." + sagas.size();
    sagas.add(saga);
    return id;
  }

  /** Returns whether the transaction has ended and can never commit. */
  boolean isRolledBack() {
    return outcome == Outcome.ROLLED_BACK;
  }

  /** Returns whether a branch of AT or TCC may have writes that are visible until its rollback has finished. */
  boolean mayHaveVisibleWrites() {
    return isRegistered() || calls.hasTccBranch() || branches.hasFailedCancel();
  }

  /**
   * Requests the rollback, and waits until it has finished. Before that, neither the SDK nor the application may retry,
   * because the next attempt could read the writes of this one.
   */
  void awaitRollback(Exception cause, boolean willRetry) {
    boolean isRetryable = willRetry || cause instanceof VowException own && own.isRetryable();
    if (!isRetryable && !isRegistered()) { // abandon() has requested the rollback.
      return;
    }

    ObjectNode request = describe(Json.object()).put("wait_finished_ms", WAIT_FINISHED.toMillis());
    Deadline until = Deadline.after(willRetry ? timeout() : WAIT_FINISHED);
    Predicate<Response> isFinal = response -> response.verdict() == Verdict.COMMITTED
        || response.verdict() == Verdict.ROLLED_BACK && !response.hasUnfinishedBranches();
    Verdict verdict = vow.coordinator.send(Request.post(xid, "rollback", request), until, isFinal).verdict();

    if (verdict == Verdict.COMMITTED) {
      throw fail(Errors.COMMITTED_BY_OTHER.with(name(), cause));
    }

    // The coordinator does not know a try that has not voted.
    branches.tries.forEach(Try::rollBackPrepared);
    if ((verdict != Verdict.ROLLED_BACK || branches.hasFailedCancel()) && isRetryable) {
      throw fail(Errors.ROLLBACK_UNFINISHED.with(name(), cause));
    }
  }

  @Override
  void requireTwoPhase() {
    super.requireTwoPhase();
    needsTwoPhases = true;
  }

  @Override
  String requireXid() {
    if (xid != null) {
      return xid;
    }

    String own = xidFromSession();
    xid = own != null ? own : begin(beginRequest());
    return xid;
  }

  @Override
  String xidForBranch(Database database) throws SQLException {
    // The request precedes the wait for the pool, so that an outage of the coordinator occupies no connection.
    if (options.isReadOnly() || xid != null || !database.needsXidToBegin()) {
      return xid;
    }
    if (!isLocal()) {
      return requireXid();
    }

    // Work on one database must not depend on the coordinator. Without an xid, it just cannot get a second party.
    if (vow.usesXaForLocal) {
      String own = xidFromSession();
      String issued = own != null ? own : vow.coordinator.sendUnlessFailing(beginRequest()).text("xid");
      xid = issued.isEmpty() ? null : issued;
    }
    return xid;
  }

  @Override
  void complete() {
    if (!needsTwoPhases) {
      commitLocally();
      return;
    }

    branches.endReaders();
    branches.prepare();

    // Even a call that lists no branch needs the leader, which knows any that a gateway has dropped from the response.
    if (isRegistered()) {
      voteAsRegistered();
    } else if (calls.count() == 0 && calls.allPreparations().isEmpty() && sagas.isEmpty()) {
      return;
    }

    span("vow.decision", "vow.name", name(), "committed", () -> {
      requestCommit();
      return null;
    });
  }

  @Override
  void abandon() {
    branches.rollBack();

    // Called services and early votes hold their locks until the coordinator knows. A registered rollback follows in
    // awaitRollback(). A scan repeats a failed cancel only once the transaction is decided.
    boolean hasOtherWork = calls.count() > 0 || branches.hasVoted() || branches.hasFailedCancel();
    if (!hasOtherWork || hasRequestedCommit || isRegistered()) {
      return;
    }

    Response response = requestRollback();
    if (response.verdict() == Verdict.ROLLED_BACK) {
      branches.onRolledBack(response);
      branches.rollBack();
    }
  }

  @Override
  void deliver(Outcome result) {
    outcome = result;
    super.deliver(result);
  }

  private Duration timeout() {
    return options.timeout() == null ? vow.timeout : options.timeout();
  }

  private int remainingSeconds() {
    return ((deadline == null ? Deadline.after(timeout()) : deadline).remainingMillis() + 999) / 1000;
  }

  /** Returns null without a fresh session. */
  private String xidFromSession() {
    Session session = optionalSession();
    return session == null ? null : session.newXid(remainingSeconds());
  }

  private Request beginRequest() {
    return Request.post("/v1/transactions", Json.object().put("timeout_s", remainingSeconds()));
  }

  private String begin(Request request) {
    Response response = vow.sendFirst(name(), request);
    if (!Names.XID.matcher(response.text("xid")).matches()) {
      throw response.toError(name());
    }
    return response.text("xid");
  }

  /** There are several branches only if they are read-only. */
  private void commitLocally() {
    for (Branch branch : branches.list) {
      if (!isLocal()) {
        requireTime(branch.database().name(), "commit");
      }
      branch.commit();
    }
  }

  private void voteAsRegistered() {
    Response refusal = branches.vote(branches.voters(), deadline.plus(CALL_TIMEOUT));
    if (refusal == null) {
      return;
    }

    boolean hasError = refusal.verdict() == Verdict.ROLLED_BACK || refusal.verdict().isRejection();
    throw hasError ? refusal.toError(name()) : Errors.DEADLINE_PASSED.with(name(), "vote");
  }

  private void requestCommit() {
    Request request = Request.post(xid, "commit", commitRequest());
    hasRequestedCommit = true;
    Response response = vow.coordinator.send(request, deadline.plus(vow.outcomeTimeout));

    // An earlier attempt may have been accepted, so only a rollback settles a rejected commit.
    Verdict verdict = response.verdict();
    if (verdict.isRejection()) {
      verdict = requestRollback().verdict() == Verdict.ROLLED_BACK ? Verdict.ROLLED_BACK : Verdict.NO_RESPONSE;
    }

    switch (verdict) {
      case COMMITTED, NOTHING_TO_COMMIT -> hasUnfinishedBranches = response.hasUnfinishedBranches();
      case ROLLED_BACK -> {
        branches.onRolledBack(response);
        throw response.toError(name());
      }
      case FORGOTTEN -> throw response.toError(name());
      default ->
        throw Errors.IN_DOUBT.with(
            name(), response.verdict().isRejection() ? response.describe() : request.lastFailure());
    }
  }

  private Response requestRollback() {
    VowException cause = failure();
    String reason = cause == null ? "the application has failed" : cause.code() + ": " + cause.detail();
    ObjectNode request = describe(Json.object()).put("reason", Names.truncate(reason, 256));
    return vow.coordinator.send(Request.post(xid, "rollback", request), Deadline.after(CALL_TIMEOUT));
  }

  private ObjectNode commitRequest() {
    ObjectNode request = describe(Json.object()).put("wait_finished_ms", WAIT_FINISHED.toMillis());
    ArrayNode preparations = request.putArray("preparations");
    if (isRegistered()) { // Its commit covers every branch that has voted.
      return request;
    }

    for (Names.Preparation preparation : calls.allPreparations()) {
      preparations.addObject().put("branch", preparation.branch()).put("nonce", preparation.nonce());
    }
    request.putArray("sagas").addAll(sagas);

    ArrayNode votes = request.putArray("votes");
    for (Voter branch : branches.voters()) {
      votes.add(branch.takeVote().put("xid", xid));
    }
    return request;
  }

  private ObjectNode describe(ObjectNode request) {
    Labels.addTo(request.put("name", name()), labels);
    if (firstAttempt != null) {
      Labels.addTo(request, Map.of("retry_of", firstAttempt));
    }
    return vow.addTraceparent(request);
  }
}
