package vow;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.Map;
import vow.database.Database;
import vow.internal.Errors;
import vow.internal.Json;
import vow.internal.Names;

/**
 * A step that a {@linkplain SagaRun saga as code} can take. {@link Vow#step} registers one in this process, and
 * {@link #named} refers to that of another service.
 *
 * <pre>{@code
 * SagaStep<Integer, String> book = vow.step("orders", "book", Integer.class, String.class)
 *     .onExecute(nights -> jdbc.queryForObject("INSERT INTO booking VALUES (?) RETURNING id", String.class, nights))
 *     .onCompensate((nights, id) -> jdbc.update("DELETE FROM booking WHERE id = ?", id))
 *     .register();
 *
 * SagaStep<String, Void> notify = SagaStep.named("mailer/send", String.class, Void.class).asPivot();
 * }</pre>
 *
 * @param <I> its input
 * @param <O> its output
 */
public final class SagaStep<I, O> {
  /**
   * The callback that reverts a completed step.
   *
   * @param <I> the step's input
   * @param <O> the step's output
   */
  @FunctionalInterface
  public interface Compensation<I, O> {
    /** Does the work. It is retried until it succeeds. */
    void run(I input, O output) throws Exception;
  }

  /**
   * The callbacks of a step. {@link Vow#step} returns it.
   *
   * @param <I> the step's input
   * @param <O> the step's output
   */
  public static final class Builder<I, O> {
    final Vow vow;
    final Database database; // null for a step without one
    final String owner;
    final String name;
    final Class<I> inputType;
    final Class<O> outputType;
    Work.Function<I, O> onExecute;
    Compensation<I, O> onCompensate;

    Builder(Vow vow, Database database, String owner, String name, Class<I> inputType, Class<O> outputType) {
      this.vow = vow;
      this.database = database;
      this.owner = owner;
      this.name = name;
      this.inputType = inputType;
      this.outputType = outputType;
    }

    /** Sets the callback that does the work. It throws {@link RefusedException} to abort the saga. */
    public Builder<I, O> onExecute(Work.Function<I, O> callback) {
      onExecute = callback;
      return this;
    }

    /** Sets the callback that reverts the step if the saga aborts. */
    public Builder<I, O> onCompensate(Compensation<I, O> callback) {
      onCompensate = callback;
      return this;
    }

    /** {@return the step} Register it at startup. */
    public SagaStep<I, O> register() {
      if (onExecute == null || !Names.RESOURCE.matcher(owner).matches()) {
        throw Errors.BAD_OPTIONS.with("invalid step '" + owner + "/" + name + "'",
            "set onExecute(), and use only letters, digits, hyphens and underscores in its names");
      }

      var served = new ServedStep<>(this);
      vow.worker.register(served);
      return named(served.call(), inputType, outputType);
    }
  }

  final Class<O> outputType;
  private final ObjectNode members;

  private SagaStep(ObjectNode members, Class<O> outputType) {
    this.members = members;
    this.outputType = outputType;
  }

  /** {@return the step that a service in any language has registered, such as "hotel/book"} */
  public static <I, O> SagaStep<I, O> named(String call, Class<I> inputType, Class<O> outputType) {
    return new SagaStep<>(Json.object().put("call", call), outputType);
  }

  /**
   * {@return a step that posts its input to a service which the coordinator knows by name}
   *
   * <pre>{@code
   * var charge = SagaStep.http("payments", "/charges", Integer.class, String.class)
   *     .with("compensate", Map.of("service", "payments", "path", "/refunds"));
   * }</pre>
   */
  public static <I, O> SagaStep<I, O> http(String service, String path, Class<I> inputType, Class<O> outputType) {
    ObjectNode members = Json.object();
    members.putObject("http").put("service", service).put("method", "POST").put("path", path);
    return new SagaStep<>(members, outputType);
  }

  /** {@return a copy that is the saga's point of no return} From it on, steps need no compensation, and are retried. */
  public SagaStep<I, O> asPivot() {
    return with("pivot", true);
  }

  /** {@return a copy that has no effect to revert, such as a check} */
  public SagaStep<I, O> withoutCompensation() {
    return with("compensate", "none");
  }

  /** {@return a copy that aborts the saga after this number of failed attempts} The default is 10. */
  public SagaStep<I, O> withMaxAttempts(int count) {
    return with("retry", Map.of("max_attempts", count));
  }

  /** {@return a copy with any other member of a step in a saga's definition} */
  public SagaStep<I, O> with(String member, Object value) {
    return new SagaStep<>(members.deepCopy().set(member, Json.fromDeterministically(value)), outputType);
  }

  ObjectNode encode(I input) {
    ObjectNode step = members.deepCopy();
    if (input != null && step.get("http") instanceof ObjectNode request) {
      request.set("body", Json.fromDeterministically(input));
    } else if (input != null) {
      step.set("input", Json.fromDeterministically(input));
    }
    return step;
  }
}
