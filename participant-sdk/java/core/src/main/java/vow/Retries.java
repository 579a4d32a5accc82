package vow;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import vow.internal.Deadline;
import vow.internal.Errors;

/** The attempts at one transaction. */
final class Retries {
  private static final long INITIAL_BACKOFF_MILLIS = 10;
  private static final long MAX_BACKOFF_MILLIS = 2000;

  private final Vow vow;
  private final TransactionOptions options;
  private InitiatedTransaction attempt;

  Retries(Vow vow, TransactionOptions options) {
    this.vow = vow;
    this.options = options;
  }

  <T, E extends Exception> T run(Work<T, E> work) throws E {
    return span("vow.transaction", () -> repeat(work));
  }

  private <T, E extends Exception> T repeat(Work<T, E> work) throws E {
    Deadline lastBegin = Deadline.after(options.timeout() == null ? vow.timeout : options.timeout());
    String firstXid = null;

    for (int number = 1; ; number++) {
      attempt = new InitiatedTransaction(vow, options, false);
      attempt.firstAttempt = firstXid;
      try {
        return span("vow.attempt", () -> runAttempt(work));
      } catch (Exception error) {
        firstXid = firstXid == null ? attempt.xid : firstXid;
        Duration backoff = backoff(number);
        Deadline lastBackoff = lastBegin.plus(backoff.negated());

        boolean willRetry = number < options.maxAttempts() && permitsRetry(error) && !lastBackoff.hasPassed();
        if (attempt.isRolledBack() && attempt.mayHaveVisibleWrites()) {
          attempt.awaitRollback(error, willRetry);
        }

        // The wait for the rollback may have used up the time.
        if (!willRetry || lastBackoff.hasPassed() || !sleep(backoff)) {
          throw error;
        }
      }
    }
  }

  private <T, E extends Exception> T runAttempt(Work<T, E> work) throws E {
    if (options.isRegistered()) {
      try {
        attempt.register();
      } catch (VowException error) {
        attempt.deliver(Outcome.ROLLED_BACK);
        throw attempt.fail(error);
      }
    }

    try {
      return vow.framework.within(attempt, () -> requireFinished(work.call()));
    } catch (Exception error) {
      // Libraries and applications wrap a transient error in exceptions that do not say that a retry may help.
      attempt.branches.onException(error);
      VowException failure = attempt.failure();
      if (error instanceof VowException later && later.isRetryable() && isRefusal(failure)) {
        throw failure; // It would recur, and may have caused the later error.
      }
      if (error instanceof VowException || failure == null || !failure.isRetryable()) {
        throw error;
      }

      if (!VowException.isCausedBy(error, failure)) {
        failure.addSuppressed(error);
      }
      throw failure;
    }
  }

  private static boolean isRefusal(VowException failure) {
    return failure != null && failure.code().equals(Errors.SERVICE_FAILED.code()) && !failure.isRetryable();
  }

  private <T> T requireFinished(T result) {
    if (result instanceof Future<?> future && !future.isDone()) {
      throw attempt.fail(Errors.BAD_OPTIONS.with(
          "'" + options.name() + "' has returned a future that is not complete", "finish the work before returning"));
    }
    return result;
  }

  /** The thrown error does not decide, because it may come from another transaction, or from a later callback. */
  private boolean permitsRetry(Exception thrown) {
    VowException failure = attempt.failure();
    return attempt.isRolledBack() && !(thrown instanceof OutcomeUnknownException)
        && failure != null && failure.isRetryable() && !failure.code().equals(Errors.NO_COORDINATOR.code());
  }

  private static Duration backoff(int failedAttempts) {
    long millis = Math.min(MAX_BACKOFF_MILLIS, INITIAL_BACKOFF_MILLIS << Math.min(failedAttempts - 1, 16));
    return Duration.ofMillis(ThreadLocalRandom.current().nextLong(millis / 2, millis + 1));
  }

  /** Returns false if the thread is interrupted. */
  private static boolean sleep(Duration duration) {
    try {
      Thread.sleep(duration.toMillis());
      return true;
    } catch (InterruptedException interrupted) {
      Thread.currentThread().interrupt();
      return false;
    }
  }

  private <T, E extends Exception> T span(String span, Work<T, E> work) throws E {
    return vow.tracing.span(span, Map.of("vow.name", options.name()), () -> attempt.xid, "committed", work);
  }
}
