package vow;

import java.sql.Connection;
import java.time.Duration;
import vow.internal.Errors;
import vow.internal.Names;

/**
 * The options of a transaction. Begin with {@link #named}.
 *
 * <pre>{@code
 * var options = TransactionOptions.named("transfer")
 *     .withTimeout(Duration.ofSeconds(30))
 *     .withIsolation(Connection.TRANSACTION_SERIALIZABLE);
 * }</pre>
 *
 * @param name the name in errors, traces and the console
 * @param timeout the time limit of each attempt, or null for that of the client
 * @param maxAttempts the greatest number of attempts
 * @param isRegistered true if services with Seata's client may join
 * @param isolation a constant of {@link Connection}, or {@code TRANSACTION_NONE} for the default
 * @param isReadOnly true if the transaction writes to none of this process's databases
 */
public record TransactionOptions(
    String name, Duration timeout, int maxAttempts, boolean isRegistered, int isolation, boolean isReadOnly) {
  /** The default number of attempts. */
  public static final int DEFAULT_MAX_ATTEMPTS = 12;

  /** Validates the options. */
  public TransactionOptions {
    name = Names.truncate(name, 64);
    if (maxAttempts < 1 || timeout != null && timeout.compareTo(Duration.ZERO) <= 0) {
      throw Errors.BAD_OPTIONS.with("invalid options for '" + name + "'", "make the timeout and the attempts positive");
    }
  }

  /** {@return the default options} */
  public static TransactionOptions named(String name) {
    return new TransactionOptions(name, null, DEFAULT_MAX_ATTEMPTS, false, Connection.TRANSACTION_NONE, false);
  }

  /** {@return a copy with another timeout} */
  public TransactionOptions withTimeout(Duration value) {
    return new TransactionOptions(name, value, maxAttempts, isRegistered, isolation, isReadOnly);
  }

  /** {@return a copy with another number of attempts} */
  public TransactionOptions withMaxAttempts(int value) {
    return new TransactionOptions(name, timeout, value, isRegistered, isolation, isReadOnly);
  }

  /** {@return a copy that is registered or native} */
  public TransactionOptions withRegistered(boolean value) {
    return new TransactionOptions(name, timeout, maxAttempts, value, isolation, isReadOnly);
  }

  /** {@return a copy with another isolation level} */
  public TransactionOptions withIsolation(int value) {
    return new TransactionOptions(name, timeout, maxAttempts, isRegistered, value, isReadOnly);
  }

  /** {@return a copy that is read-only or not} */
  public TransactionOptions withReadOnly(boolean value) {
    return new TransactionOptions(name, timeout, maxAttempts, isRegistered, isolation, value);
  }
}
