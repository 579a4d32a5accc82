package vow;

import java.util.Objects;

/**
 * The application's decision that a saga cannot continue. If a step or a saga's function throws it, the saga aborts, and
 * Vow compensates its completed steps. Any other exception is retried.
 *
 * <pre>{@code
 * if (jdbc.update("UPDATE room SET free = free - 1 WHERE free > 0") == 0) {
 *   throw new RefusedException("no room is free");
 * }
 * }</pre>
 */
public class RefusedException extends RuntimeException {
  private static final long serialVersionUID = 1;

  /** Takes the reason, which the saga's status shows. */
  public RefusedException(String reason) {
    super(Objects.requireNonNullElse(reason, "refused"));
  }
}
