package vow;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.net.URLEncoder;
import java.time.Duration;
import java.util.Locale;
import vow.internal.Deadline;
import vow.internal.Errors;
import vow.internal.Json;
import vow.internal.Labels;
import vow.internal.Names;
import vow.internal.Request;
import vow.internal.Response;
import vow.internal.Response.Verdict;

/** Starts, signals and awaits sagas. {@link Vow#sagas} returns it. */
public final class Sagas {
  private static final int MAX_REQUEST_BYTES = 512 << 10;
  private static final int MAX_WAIT_MILLIS = 10_000;

  private final Vow vow;

  /** The state of a saga. */
  public enum State {
    /** It is executing its steps. */
    RUNNING,
    /** It has aborted, and is compensating its steps. */
    COMPENSATING,
    /** All steps have completed. */
    COMPLETED,
    /** It has aborted, and all compensations have completed. */
    COMPENSATED,
    /** An operator has ended it. */
    FORCED
  }

  /** The effect of a signal. */
  public enum SignalResult {
    /** The saga has recorded it. */
    ACCEPTED,
    /** The saga had already received it. */
    DUPLICATE,
    /** The step had stopped waiting. */
    TIMED_OUT,
    /** The saga had finished. */
    SAGA_FINISHED
  }

  /**
   * The status of a saga.
   *
   * @param state its state
   * @param reason the reason for its abort, or an empty string
   * @param result its result as JSON, or null
   * @param resultError the reason why the result could not be computed, or an empty string
   */
  public record Status(State state, String reason, String result, String resultError) {
    /** {@return the result as this type, or null} It throws if the result could not be computed. */
    public <T> T resultAs(Class<T> type) {
      if (!resultError.isEmpty()) {
        throw new IllegalStateException("the saga has no result: " + resultError);
      }
      return result == null ? null : Json.to(Json.parse(result.getBytes(UTF_8)), type);
    }
  }

  Sagas(Vow vow) {
    this.vow = vow;
  }

  /**
   * Starts a saga. In a transaction, it starts if and only if that commits. {@return the ID of the saga}
   *
   * <pre>{@code
   * String sagaId = vow.sagas().start(Saga.named("book-trip").withInput(Map.of("nights", 3)).withKey("trip-17"));
   * }</pre>
   */
  public String start(Saga saga) {
    SagaRun.rejectInFunction("start a saga");
    Transaction transaction = vow.bound();
    if (transaction != null) {
      return transaction.guarded(() -> startWith(transaction, saga));
    }

    // Without a key, a repeated request would start a second saga.
    String key = saga.key() == null ? Names.randomHex(32) : saga.key();
    ObjectNode body = vow.addTraceparent(encode(saga)).put("key", key).put("generated_key", saga.key() == null);

    Request request = Request.post("/v1/sagas", body);
    Response response = vow.coordinator.sendFirst(request);
    if (response.text("saga").isEmpty()) {
      throw request.isInDoubt() ? Errors.SAGA_START_IN_DOUBT.with(key, request.lastFailure())
                                : failure(request, response);
    }
    return response.text("saga");
  }

  /**
   * Sends a signal to the saga with this ID. The body may be null. It cannot be a part of a transaction.
   *
   * <pre>{@code
   * Sagas.SignalResult result = vow.sagas().signal(sagaId, "approval", Map.of("approver", "alice"));
   * }</pre>
   */
  public SignalResult signal(String id, String signal, Object body) {
    return sendSignal("/v1/sagas/" + escape(id) + "/signals/" + escape(signal), Json.object(), body);
  }

  /**
   * Sends a signal to the saga with this name and key.
   *
   * <pre>{@code
   * vow.sagas().signalByKey("book-trip", "trip-17", "approval", null);
   * }</pre>
   */
  public SignalResult signalByKey(String sagaName, String key, String signal, Object body) {
    return sendSignal(
        "/v1/signals", Json.object().put("saga_name", sagaName).put("key", key).put("signal", signal), body);
  }

  /**
   * Waits until the saga has finished, or for at most the timeout. {@return its status at that time}
   *
   * <pre>{@code
   * Sagas.Status status = vow.sagas().waitFor(sagaId, Duration.ofSeconds(30));
   * if (status.state() == Sagas.State.COMPLETED) {
   *   String confirmation = status.resultAs(String.class);
   * }
   * }</pre>
   */
  public Status waitFor(String id, Duration timeout) {
    rejectInTransaction("wait for");

    Deadline until = Deadline.after(timeout);
    while (true) {
      int waitMillis = Math.min(until.remainingMillis(), MAX_WAIT_MILLIS);
      Request request =
          Request.get("/v1/sagas/" + escape(id) + "/end?wait_ms=" + waitMillis, Duration.ofMillis(waitMillis));
      Response response = vow.coordinator.send(request, until, result -> result.verdict() != Verdict.OVERLOADED);

      State state = parseState(request, response);
      boolean hasFinished = state != State.RUNNING && state != State.COMPENSATING;
      if (hasFinished || until.hasPassed() || Thread.currentThread().isInterrupted()) {
        JsonNode result = response.body().get("result");
        return new Status(
            state, response.text("reason"), result == null ? null : result.toString(), response.text("result_error"));
      }
    }
  }

  /**
   * {@return a key that is the same in each attempt at the thread's step, and in its compensation} Pass it to a system
   * that the step calls.
   *
   * <pre>{@code
   * vow.stepWithoutDatabase("payments", "charge", Integer.class, String.class)
   *     .onExecute(cents -> restClient.post().uri("https://pay.example/charges")
   *         .header("Idempotency-Key", vow.sagas().idempotencyKey()).body(cents).retrieve().body(String.class))
   *     .register();
   * }</pre>
   */
  public String idempotencyKey() {
    String key = ServedStep.KEY.get();
    if (key == null) {
      throw Errors.BAD_OPTIONS.with("no registered saga step is running on this thread",
          "call it in onExecute() or onCompensate(); an HTTP step has the header Idempotency-Key");
    }
    return key;
  }

  private String startWith(Transaction transaction, Saga saga) {
    if (!(transaction instanceof InitiatedTransaction initiated)) {
      throw Errors.BAD_OPTIONS.with("a called service, a saga step or a TCC callback cannot start a saga",
          "start it in the initiator, or publish a message that starts it");
    }
    if (saga.key() != null) {
      throw Errors.BAD_OPTIONS.with("a saga that starts with a transaction cannot have a key",
          "remove the key; the saga starts exactly once with the commit");
    }
    return initiated.addSaga(encode(saga));
  }

  private SignalResult sendSignal(String path, ObjectNode fields, Object body) {
    rejectInTransaction("signal");

    Request request = Request.post(path, requireSmall("signal", fields.set("body", convert(body))));
    Response response = vow.coordinator.sendFirst(request);
    String result = response.text("result").toUpperCase(Locale.ROOT);

    // An earlier attempt may be what has finished the saga.
    if (request.isInDoubt() && (result.isEmpty() || result.equals("SAGA_FINISHED"))) {
      throw Errors.SAGA_IN_DOUBT.with("the signal may have arrived");
    }
    if (result.isEmpty()) {
      throw failure(request, response);
    }
    return SignalResult.valueOf(result);
  }

  private void rejectInTransaction(String action) {
    SagaRun.rejectInFunction(action + " a saga");
    Transaction transaction = vow.bound();
    if (transaction != null) {
      throw transaction.fail(
          Errors.BAD_OPTIONS.with("cannot " + action + " a saga inside a transaction", "do so after the commit"));
    }
  }

  private static State parseState(Request request, Response response) {
    if (response.verdict().isRejection()) {
      throw failure(request, response);
    }

    try {
      return State.valueOf(response.text("state").toUpperCase(Locale.ROOT));
    } catch (IllegalArgumentException unknown) {
      throw Errors.SAGA_IN_DOUBT.with(
          response.verdict() == Verdict.NO_RESPONSE ? request.lastFailure() : response.describe());
    }
  }

  private static ObjectNode encode(Saga saga) {
    JsonNode definition = Json.parse(saga.definition().getBytes(UTF_8));
    if (!definition.isObject() && !definition.isTextual()) {
      throw Errors.BAD_OPTIONS.with("the saga's definition is not a JSON object", "correct it, or use Saga.named()");
    }

    ObjectNode request = Labels.addTo(Json.object(), Labels.validate(saga.labels())).set("saga", definition);
    if (saga.timeout() != null) {
      request.put("timeout_ms", saga.timeout().toMillis());
    }
    return requireSmall("start", request.set("input", convert(saga.input())));
  }

  private static JsonNode convert(Object value) {
    try {
      return Json.from(value);
    } catch (IllegalArgumentException error) {
      throw Errors.BAD_OPTIONS.with(error, "pass a value that Jackson can convert to JSON");
    }
  }

  private static ObjectNode requireSmall(String subject, ObjectNode request) {
    int bytes = Json.format(request).length;
    if (bytes > MAX_REQUEST_BYTES) {
      throw Errors.SAGA_REQUEST_TOO_LARGE.with(subject, bytes);
    }
    return request;
  }

  private static VowException failure(Request request, Response response) {
    return switch (response.verdict()) {
      case NO_RESPONSE -> Errors.SAGA_UNAVAILABLE.with(request.lastFailure());
      case OVERLOADED -> Errors.SAGA_UNAVAILABLE.with(response.describe());
      case DENIED -> Errors.ACCESS_DENIED.with("a saga", response.describe());
      default -> Errors.SAGA_REQUEST_REJECTED.with(response.describe());
    };
  }

  private static String escape(String segment) {
    return URLEncoder.encode(segment, UTF_8).replace("+", "%20");
  }
}
