package vow;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import vow.internal.Json;

/**
 * A saga to start. Begin with {@link #of} or {@link #named}.
 *
 * <pre>{@code
 * Saga booking = Saga.of(Files.readString(Path.of("booking.json"))).withInput(Map.of("nights", 3)).withKey("trip-17");
 * }</pre>
 *
 * @param definition the definition as JSON, or the name of a saga as code as a JSON string
 * @param input a map, a record or any other value that Jackson can convert to JSON; may be null
 * @param key the idempotency key, or null; a start in a transaction needs none
 * @param labels the labels by which {@code vow search} finds the saga
 * @param timeout the time after which a saga as code aborts, including its sleeps and waits; null for 24 hours
 */
public record Saga(String definition, Object input, String key, Map<String, String> labels, Duration timeout) {
  /** {@return a saga with this definition, which is JSON} */
  public static Saga of(String definition) {
    return new Saga(definition, null, null, Map.of(), null);
  }

  /** {@return a saga as code, which this service or another one has defined} */
  public static Saga named(String name) {
    return of(Json.from(name).toString());
  }

  /** {@return a copy with an input} */
  public Saga withInput(Object value) {
    return new Saga(definition, value, key, labels, timeout);
  }

  /** {@return a copy with a key, so that a repeated start returns the first saga} */
  public Saga withKey(String value) {
    return new Saga(definition, input, value, labels, timeout);
  }

  /** {@return a copy with a further label} */
  public Saga withLabel(String name, Object value) {
    Map<String, String> all = new LinkedHashMap<>(labels);
    all.put(name, String.valueOf(value));
    return new Saga(definition, input, key, all, timeout);
  }

  /** {@return a copy with another timeout} A definition has a member for that. */
  public Saga withTimeout(Duration value) {
    return new Saga(definition, input, key, labels, value);
  }
}
