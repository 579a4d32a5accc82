package vow;

import static java.lang.System.Logger.Level.DEBUG;
import static java.lang.System.Logger.Level.WARNING;
import static vow.internal.Coordinator.CALL_TIMEOUT;

import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import vow.database.XaBranch;
import vow.internal.Deadline;
import vow.internal.Errors;
import vow.internal.Json;
import vow.internal.Names;
import vow.internal.Request;
import vow.internal.Response;
import vow.internal.Response.Verdict;

/** The work of one request in its caller's transaction. It ends with the votes of its branches. */
final class JoinedTransaction extends Transaction {
  private final Exchange exchange;
  private boolean isDuplicate;

  private JoinedTransaction(Vow vow, Exchange exchange, Names.Context context) {
    super(vow, TransactionOptions.named(exchange.name()), context.path(), false);
    this.exchange = exchange;
    xid = context.xid();

    // A forged xid can have any deadline, but the longest timeout is three days.
    long remainingMillis = Names.deadlineMillis(xid) - System.currentTimeMillis();
    deadline = Deadline.after(Duration.ofMillis(Math.min(remainingMillis, Duration.ofDays(4).toMillis())));
  }

  /** Runs the handler, and sets its response or an error. Throws the exception of a handler that has no response. */
  static void serve(Vow vow, Exchange exchange) throws Exception {
    JoinedTransaction transaction;
    try {
      transaction = new JoinedTransaction(vow, exchange, parseContext(exchange));
    } catch (VowException error) {
      Problem.send(exchange, error);
      return;
    }
    transaction.serve();
  }

  /** Returns the values of the headers that are not empty. */
  static List<String> values(Exchange exchange, String... headers) {
    return Stream.of(headers)
        .flatMap(header -> exchange.headers(header).stream())
        .flatMap(value -> Stream.of(value.split(",")))
        .map(String::strip)
        .filter(value -> !value.isEmpty())
        .toList();
  }

  @Override
  String requireXid() {
    return xid;
  }

  @Override
  void complete() {
    // An ORM takes no connection before it flushes, so only now is it known whether the handler has used one.
    if (branches.list.isEmpty() && calls.count() == 0 && exchange.mustUseTransaction()) {
      throw Errors.HANDLER_UNUSED.with(name());
    }

    branches.prepare();
    Response refusal = branches.vote(deadline.plus(CALL_TIMEOUT));
    if (refusal != null) {
      throw refusal.verdict() == Verdict.ROLLED_BACK ? refusal.toError(name())
                                                     : Errors.IN_DOUBT.with(name(), refusal.describe());
    }
  }

  @Override
  void abandon() {
    branches.rollBack();

    // A Seata caller could ignore the failure, and commit the part of the request that has voted.
    boolean mayHaveLeftWork = calls.count() > 0 || branches.voters().stream().anyMatch(XaBranch::hasVoted);
    if (isRegistered() && (mayHaveLeftWork || isDuplicate)) {
      refuse();
    }
  }

  @Override
  Outcome outcomeOfCompletion() {
    return Outcome.UNKNOWN;
  }

  @Override
  void deliver(Outcome outcome) {
    if (outcome == Outcome.ROLLED_BACK) {
      super.deliver(outcome);
    } else if (!listeners.isEmpty()) {
      vow.outcomes.watch(xid, deadline.plus(vow.outcomeTimeout), super::deliver);
    }
  }

  private void serve() throws Exception {
    try {
      vow.tracing.span("vow.serve", Map.of("vow.name", name()), () -> xid, "prepared",
          () -> vow.framework.within(this, this::handle));
      exchange.setHeader(Call.BRANCHES_HEADER, Names.formatBranches(calls.allPreparations()));
    } catch (UnsuccessfulStatus unsuccessful) {
      respondAfterFailure(unsuccessful.status);
    } catch (Exception error) {
      branches.onException(error);
      if (failure() == null) {
        throw error;
      }
      respondAfterFailure(500);
    }
  }

  private Void handle() throws Exception {
    isDuplicate = isRegistered() && !vow.servedPaths.claim(xid, path, deadline);
    if (isDuplicate) {
      throw fail(Errors.DUPLICATE_PATH.with(name()));
    }

    int status = exchange.handle();
    String relayed = exchange.relayedBranches();
    if (relayed != null) {
      calls.addRelayed(Names.parseBranches(relayed).orElseThrow(() -> fail(Errors.BAD_RESPONSE.with(name()))));
    }

    // A client that follows a redirect would take the next response for the success of this request.
    if (status / 100 == 3 && status != 304) {
      throw fail(Errors.BAD_OPTIONS.with("'" + name() + "' has responded with a redirect, which rolls back its work",
          "respond with 2xx in a transaction, or call the final address"));
    }
    if (status / 100 != 2) {
      throw new UnsuccessfulStatus(status);
    }
    return null;
  }

  /** A handler may have caught the SDK's error. Its own status stands only if a retry would not change it. */
  private void respondAfterFailure(int status) {
    VowException error = failure();
    if (error != null && (error.isRetryable() || status < 300 || status >= 500)) {
      Vow.LOG.log(error.isRetryable() ? DEBUG : WARNING, "'" + name() + "' has failed", error);
      Problem.send(exchange, error);
      return;
    }

    boolean isExpectedError = status / 100 == 4 && status != 429 && error == null && calls.count() == 0;
    if (isExpectedError) {
      exchange.setHeader(Call.BRANCHES_HEADER, Names.formatBranches(List.of()));
    }
  }

  private void refuse() {
    var vote = Json.object()
        .put("branch", "refusal")
        .put("nonce", 1)
        .put("resource", branches.list.isEmpty() ? vow.anyResourceName() : branches.list.get(0).database().name())
        .put("vote_kind", "refused");

    // An overloaded node still accepts the caller's commit.
    Response response = vow.coordinator.send(Request.post(xid, "votes", vote), deadline.plus(CALL_TIMEOUT),
        result -> result.verdict() != Verdict.UNDECIDED && result.verdict() != Verdict.OVERLOADED);
    if (response.verdict() != Verdict.ROLLED_BACK || response.text("reason").equals("preparation_mismatch")) {
      Vow.LOG.log(WARNING, "'" + name() + "' has failed, but could not roll back " + xid + ": " + response.describe());
    }
  }

  private static Names.Context parseContext(Exchange exchange) {
    String name = Names.truncate(exchange.name(), 64);
    if (!exchange.isTrusted()) {
      throw Errors.UNTRUSTED_CALLER.with(name);
    }

    List<String> contexts = values(exchange, "vow-context");
    Set<String> xids = new HashSet<>(values(exchange, "TX_XID", "TX-XID"));
    Names.Context context = null;
    if (!contexts.isEmpty() || xids.isEmpty()) {
      context =
          contexts.stream().findFirst().flatMap(Names::parseContext).orElseThrow(() -> Errors.BAD_CONTEXT.with(name));
      xids.add(context.xid());
    }

    if (xids.size() > 1 || Set.copyOf(contexts).size() > 1) {
      throw Errors.CONFLICTING_XIDS.with(name);
    }
    if (context != null) {
      return context;
    }

    String xid = xids.iterator().next();
    if (!Names.XID.matcher(xid).matches() || !Names.isRegistered(xid)) {
      throw Errors.UNREGISTERED_XID.with(name);
    }
    return new Names.Context(xid, Names.randomHex(16));
  }
}
