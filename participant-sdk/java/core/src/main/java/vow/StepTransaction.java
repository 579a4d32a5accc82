package vow;

import static java.lang.System.Logger.Level.WARNING;
import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.ByteArrayOutputStream;
import java.sql.SQLException;
import java.util.Arrays;
import java.util.Map;
import java.util.Objects;
import vow.database.Branch;
import vow.database.Database;
import vow.database.Tables;
import vow.internal.Deadline;
import vow.internal.Errors;
import vow.internal.Names;

/**
 * The local transaction of an HTTP saga step or its compensation.
 *
 * <p>The coordinator repeats a request that has no response, so requests arrive twice and out of order. Suppose that
 * the request to book a room is delayed, the saga aborts, and the compensation arrives first. It would free a room that
 * was never booked, and the late request would then book one that nothing frees.
 *
 * <p>So both requests first insert or lock the step's row in {@code vow_branch}, and change it in the same transaction
 * as the handler's work. A repeated step finds its stored response there, and returns that. A compensation marks the
 * row as cancelled, and runs its handler only if the step has committed. A step that finds that mark is rejected.
 *
 * <p>A handler can refuse its step with 402 or 422. The row must then commit, so that a repetition gets the same
 * response, but the handler's work must not. That work therefore follows a savepoint.
 */
final class StepTransaction extends CallbackTransaction {
  private static final String JSON = "application/json";

  private final Exchange exchange;
  private final Names.Step step;
  private Branch branch;
  private Tables tables;
  private int status = 500; // of the handler

  private StepTransaction(Vow vow, Exchange exchange, Names.Step step) {
    super(vow, step.name(), Deadline.after(vow.timeout));
    this.exchange = exchange;
    this.step = step;
  }

  /** Sets the response. After an error of the SDK, its status is 500, so that the coordinator repeats the request. */
  static void serve(Vow vow, Database database, Exchange exchange) throws Exception {
    if (!exchange.isTrusted()) {
      Problem.send(exchange, Errors.UNTRUSTED_CALLER.with(Names.truncate(exchange.name(), 64)));
      return;
    }

    var step = Names.parseStep(
        header(exchange, "Vow-Saga"), header(exchange, "Vow-Step"), header(exchange, "Idempotency-Key"));
    if (step.isEmpty()) {
      Problem.send(exchange, Errors.BAD_OPTIONS.with("the headers of the saga step are invalid",
          "forward Vow-Saga, Vow-Step and Idempotency-Key unchanged"), 400);
      return;
    }

    var transaction = new StepTransaction(vow, exchange, step.get());
    try {
      transaction.serve(database);
    } catch (Exception error) {
      VowException failure = transaction.failure();
      if (failure == null && !(error instanceof VowException)) {
        throw error;
      }

      Vow.LOG.log(WARNING, "the saga step '" + transaction.name() + "' has failed", error);
      Problem.send(exchange, failure == null ? (VowException) error : failure, 500);
    }
  }

  @Override
  void complete() {
    commitRow("committed", "release savepoint vow_work");
  }

  @Override
  void abandon() {
    // A handler that has caught an error of the SDK has not really refused.
    if (isRefusal() && failure() == null) {
      try {
        commitRow("cancelled", "rollback to savepoint vow_work");
      } catch (VowException error) {
        fail(error);
      }
    }
    branches.rollBack();
  }

  private void serve(Database database) throws Exception {
    try {
      branch = branches.on(database);
      tables = new Tables(branch);
      if (!needsHandler(tables.lockStep(step))) {
        branch.commit();
        rollBack(); // The branch has ended, so this only stops the timer.
        return;
      }
      tables.execute("savepoint vow_work");
    } catch (SQLException | RuntimeException error) {
      rollBack();
      throw error instanceof SQLException cause ? Errors.ROLLBACK_ONLY.with(name(), cause) : error;
    }

    try {
      vow.tracing.span("vow.saga_step", Map.of("vow.name", name()), step::xid,
          step.isCompensation() ? "compensated" : "completed", () -> vow.framework.within(this, this::handle));
    } catch (UnsuccessfulStatus unsuccessful) {
      if (failure() != null) {
        throw failure();
      }
    }
  }

  /** Returns false after it has set the response itself. */
  private boolean needsHandler(Tables.StepRow row) throws SQLException {
    if (step.isCompensation()) {
      // The row changes first, so that a handler that commits by itself cannot run twice.
      tables.setStep(step, "cancelled", null);

      // A step that an operator has completed manually has left no row, but has an effect to compensate.
      boolean hasEffect = row.state().equals("committed") || row.isNew() && !exchange.headers("Vow-Manual").isEmpty();
      return hasEffect || respond(200, "null".getBytes(US_ASCII));
    }

    byte[] stored = row.payload();
    if (stored == null || stored.length == 0) {
      return respond(422, "{\"reason\": \"the step has been compensated\"}".getBytes(US_ASCII));
    }

    // The stored refusal responds only to its own idempotency key. A later generation of the key is a new request.
    boolean hasNewKey = row.state().equals("cancelled") && step.generation() + 1 > row.nonce();
    if (row.isNew() || hasNewKey) {
      return true;
    }
    return respond(Integer.parseInt(new String(stored, 0, 3, US_ASCII)), Arrays.copyOfRange(stored, 3, stored.length));
  }

  private boolean respond(int storedStatus, byte[] body) {
    exchange.replaceResponse(storedStatus, JSON, body);
    return false;
  }

  private Void handle() throws Exception {
    status = exchange.handle();

    // The coordinator would take the step for completed.
    if (vow.hiddenFailures.isHiddenIn(exchange, status)) {
      status = 500;
      exchange.replaceResponse(status, Objects.requireNonNullElse(exchange.responseHeader("Content-Type"), JSON),
          exchange.body());
    }

    if (status / 100 != 2 || status == 202) {
      throw new UnsuccessfulStatus(status);
    }
    return null;
  }

  private boolean isRefusal() {
    return !step.isCompensation() && (status == 402 || status == 422);
  }

  /** The statement fails if the handler has ended the transaction. */
  private void commitRow(String state, String endOfWork) {
    try {
      tables.execute(endOfWork);
      if (!step.isCompensation()) {
        var response = new ByteArrayOutputStream();
        response.writeBytes(Integer.toString(status).getBytes(US_ASCII));
        response.writeBytes(exchange.body());
        tables.setStep(step, state, response.toByteArray());
      }
    } catch (SQLException error) {
      throw Errors.ROLLBACK_ONLY.with(name(), error);
    }
    branch.commit();
  }

  private static String header(Exchange exchange, String name) {
    return exchange.headers(name).stream().findFirst().orElse("");
  }
}
