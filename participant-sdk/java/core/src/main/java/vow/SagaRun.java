package vow;

import static java.lang.System.Logger.Level.WARNING;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.HashSet;
import java.util.Set;
import vow.internal.Command;
import vow.internal.Errors;
import vow.internal.Json;
import vow.internal.Names;
import vow.internal.Request;
import vow.internal.Response;
import vow.internal.Response.Verdict;
import vow.internal.Session;

/**
 * One run of a saga's function. The coordinator records each step and its output. After a crash or a long wait, any
 * instance runs the function again from its start, and the recorded steps then return immediately.
 *
 * <pre>{@code
 * var book = SagaStep.named("hotel/book", Integer.class, String.class);
 *
 * vow.saga("holiday", Integer.class, (saga, nights) -> {
 *   String booking = saga.step("room", book, nights);
 *   if (!saga.waitFor("approval", Boolean.class, Duration.ofHours(12), false)) {
 *     throw new RefusedException("not approved");
 *   }
 *   return booking;
 * });
 * }</pre>
 *
 * <p><b>The function must take the same steps in every run, and must have no other effects.</b> A method that has to wait
 * for long ends the run with an {@link Error}, so that a waiting saga occupies no thread. Let that propagate.
 */
public final class SagaRun {
  /**
   * The code of a saga.
   *
   * @param <I> its input
   */
  @FunctionalInterface
  public interface Body<I> {
    /** {@return the saga's result, which may be null} {@link RefusedException} aborts it, and any other stalls it. */
    Object run(SagaRun saga, I input) throws Exception;
  }

  record Definition<I>(String name, Class<I> inputType, Body<I> body) {}

  /** Unwinds the function. It is not an Exception, so that the application's handlers let it pass. */
  private static final class RunEnded extends Error {
    RunEnded() {
      super("this run of the saga has ended; Vow resumes the saga when it can continue", null, false, false);
    }
  }

  private static final Duration STEP_WAIT = Duration.ofSeconds(1);
  /** The run whose function the thread is executing, except while it computes a recorded value. */
  private static final ThreadLocal<SagaRun> CURRENT = new ThreadLocal<>();

  private final Vow vow;
  private final Session session;
  private final JsonNode task;
  private final Set<String> receivedSignals = new HashSet<>();
  private int position;
  private boolean hasEnded;
  /** A mistake that stalls the saga even if the function catches it, because it may have skipped work. */
  private volatile VowException misuse;

  SagaRun(Vow vow, Session session, Command command) {
    this.vow = vow;
    this.session = session;
    this.task = command.task();
  }

  /**
   * Throws if the thread is in a saga's function, each of whose runs would repeat the work.
   *
   * @hidden
   */
  public static void rejectInFunction(String work) {
    SagaRun run = CURRENT.get();
    if (run != null) {
      throw run.fail("cannot " + work + " in the function of the saga '" + run.name() + "', which runs repeatedly",
          "write in a step, and read in SagaRun.record()");
    }
  }

  /** {@return the ID of the saga} */
  public String id() {
    return task.path("saga").asText();
  }

  /** Takes a step, and waits for it. {@return its output} If the step is refused, the saga aborts. */
  public <I, O> O step(String name, SagaStep<I, O> step, I input) {
    return Json.to(take(name, step.encode(input)), step.outputType);
  }

  /**
   * Computes a value once, such as the time, a random ID or the result of a query. {@return that value, in every run}
   *
   * <pre>{@code
   * vow.saga("invite", String.class, (saga, guest) -> saga.record("code", UUID.class, UUID::randomUUID));
   * }</pre>
   */
  public <T> T record(String name, Class<T> type, Work<T, Exception> compute) {
    requireOwnThread();

    JsonNode value = null;
    if (position >= task.path("steps").asInt()) {
      CURRENT.remove();
      try {
        T computed = compute.call();
        value = Json.from(computed);
        Json.requireRestorable(computed, value, type);
      } catch (Exception error) {
        stall(error); // The next run might compute a value, so the function must not continue without one.
        throw new RunEnded();
      } finally {
        CURRENT.set(this);
      }
    }
    return Json.to(take(name, Json.object().set("value", value)), type);
  }

  /** Continues after this time, even if the process restarts meanwhile. */
  public void sleep(String name, Duration duration) {
    take(name, Json.object().put("sleep", format(duration)));
  }

  /** Continues at this time, which must be the same in every run. */
  public void sleepUntil(String name, Instant time) {
    ObjectNode step = Json.object();
    step.putObject("sleep").put("until", time.plusNanos(999_999).truncatedTo(ChronoUnit.MILLIS).toString());
    take(name, step);
  }

  /** Waits for the signal with this name, which a saga receives only once. {@return its body} */
  public <T> T waitFor(String signal, Class<T> type) {
    JsonNode body = awaitSignal(signal, Json.object());
    receivedSignals.add(signal);
    return Json.to(body, type);
  }

  /** Waits for the signal until the timeout. {@return its body, or the fallback, which may be null} */
  public <T> T waitFor(String signal, Class<T> type, Duration timeout, T fallback) {
    JsonNode late = Json.fromDeterministically(fallback);
    JsonNode body = awaitSignal(signal, Json.object().put("timeout", format(timeout)).set("default", late));

    // Two trees of one number may have different classes.
    if (body.equals(Command.SKIPPED_WAIT) || body.toString().equals(late.toString())) {
      return fallback;
    }
    receivedSignals.add(signal);
    return Json.to(body, type);
  }

  /** Runs the function, and sends its result. The coordinator repeats the command after any failure. */
  <I> void execute(Definition<I> definition) {
    try {
      JsonNode result = callFunction(definition);
      Response response = end(Json.object().set("result", result));
      if (response != null && response.verdict().isRejection()) {
        throw Errors.SAGA_REQUEST_REJECTED.with(response.describe());
      }
    } catch (RunEnded suspended) {
      // The coordinator starts another run when the saga can continue.
    } catch (RefusedException refusal) {
      end(Json.object().put("error", Names.truncate(refusal.getMessage(), 500)));
    } catch (Exception | Error error) {
      stall(error);
    }
  }

  private <I> JsonNode callFunction(Definition<I> definition) throws Exception {
    CURRENT.set(this);
    try {
      return Json.from(definition.body().run(this, Json.to(task.path("input"), definition.inputType())));
    } finally {
      CURRENT.remove();
      if (misuse != null) {
        stall(misuse);
      }
    }
  }

  private JsonNode awaitSignal(String signal, ObjectNode options) {
    if (receivedSignals.contains(signal)) {
      throw fail("the saga has already received the signal '" + signal + "', and would get the same body again",
          "give each signal a name of its own, for example with a counter");
    }
    return take(signal, Json.object().set("wait_for", options.put("signal", signal)));
  }

  /** Adds the step, or replays it. Returns its output. */
  private JsonNode take(String name, ObjectNode step) {
    requireOwnThread();
    if (misuse != null) {
      throw misuse;
    }

    ObjectNode body = Json.object().put("index", position).put("wait_ms", STEP_WAIT.toMillis());
    Response response = send("/steps", body.set("step", step.put("name", name)));
    if (response != null && (response.verdict() == Verdict.INVALID || response.verdict() == Verdict.DENIED)) {
      misuse = Errors.SAGA_REQUEST_REJECTED.with(response.describe());
      throw misuse;
    }

    // A lost connection must not look like an error of the function, so the run ends for good.
    if (response == null || !response.text("outcome").equals("completed")) {
      hasEnded = true;
      throw new RunEnded();
    }

    position++;
    if (!response.body().has("output")) {
      throw Errors.SAGA_REQUEST_REJECTED.with("the output of '" + name + "' is unusable: " + response.text("message"));
    }
    return response.body().get("output");
  }

  /** Keeps the saga and its steps, so that it continues once the code is fixed. */
  private void stall(Throwable error) {
    if (!hasEnded) {
      Vow.LOG.log(WARNING, "the function of the saga '" + name() + "' has failed for " + id() + "; Vow retries", error);
      end(Json.object().put("error", Command.describe(error)).put("retryable", true));
      hasEnded = true;
    }
  }

  private Response end(ObjectNode body) {
    return send("/end", body.put("steps", position));
  }

  /** Returns null if the run has ended, even if the function has caught that. */
  private Response send(String suffix, ObjectNode body) {
    if (hasEnded || !vow.worker.isCurrent(session)) {
      return null;
    }
    return vow.coordinator.sendOnce(Request.post("/v1/sagas/" + id() + suffix, body));
  }

  private void requireOwnThread() {
    if (CURRENT.get() != this) {
      throw fail("the saga '" + name() + "' takes a step on another thread, or inside record()",
          "take the steps one after another, in the saga's function");
    }
  }

  private VowException fail(String message, String remedy) {
    misuse = Errors.BAD_OPTIONS.with(message, remedy);
    return misuse;
  }

  private String name() {
    return task.path("name").asText();
  }

  private static String format(Duration duration) {
    return Math.max(duration.toMillis(), 1) + "ms";
  }
}
