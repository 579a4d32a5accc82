package vow;

import java.sql.Connection;
import java.time.Duration;
import java.util.Objects;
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
 * @param maxAttempts the greatest number of attempts; none begins later than the timeout after the first
 * @param calls the effect of a call that uses a database which the transaction has already written
 * @param isRegistered true if services with Seata's client may join
 * @param isolation a constant of {@link Connection}, or {@code TRANSACTION_NONE} for the default
 * @param isReadOnly true if the transaction writes to none of this process's databases
 */
public record TransactionOptions(String name, Duration timeout, int maxAttempts, CallMode calls, boolean isRegistered,
    int isolation, boolean isReadOnly) {
  /** Validates the options. */
  public TransactionOptions {
    name = Names.truncate(name, 64);
    Objects.requireNonNull(calls);
    if (maxAttempts < 1 || timeout != null && timeout.compareTo(Duration.ZERO) <= 0) {
      throw Errors.BAD_OPTIONS.with("invalid options for '" + name + "'", "make the timeout and the attempts positive");
    }
  }

  /** {@return the default options} */
  public static TransactionOptions named(String name) {
    return new TransactionOptions(name, null, 1, CallMode.SINGLE, false, Connection.TRANSACTION_NONE, false);
  }

  /** {@return a copy with another timeout} */
  public TransactionOptions withTimeout(Duration value) {
    return new TransactionOptions(name, value, maxAttempts, calls, isRegistered, isolation, isReadOnly);
  }

  /** {@return a copy with another number of attempts} With several, the work must be safe to repeat. */
  public TransactionOptions withMaxAttempts(int value) {
    return new TransactionOptions(name, timeout, value, calls, isRegistered, isolation, isReadOnly);
  }

  /** {@return a copy with another call mode} */
  public TransactionOptions withCalls(CallMode value) {
    return new TransactionOptions(name, timeout, maxAttempts, value, isRegistered, isolation, isReadOnly);
  }

  /** {@return a copy that is registered or native} */
  public TransactionOptions withRegistered(boolean value) {
    return new TransactionOptions(name, timeout, maxAttempts, calls, value, isolation, isReadOnly);
  }

  /** {@return a copy with another isolation level} */
  public TransactionOptions withIsolation(int value) {
    return new TransactionOptions(name, timeout, maxAttempts, calls, isRegistered, value, isReadOnly);
  }

  /** {@return a copy that is read-only or not} */
  public TransactionOptions withReadOnly(boolean value) {
    return new TransactionOptions(name, timeout, maxAttempts, calls, isRegistered, isolation, value);
  }
}
