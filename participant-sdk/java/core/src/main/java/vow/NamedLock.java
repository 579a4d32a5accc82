package vow;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import vow.internal.Errors;
import vow.internal.Timers;

/**
 * A lock that this process has acquired through {@link Locks}. A paused process can lose it without noticing, so protect
 * writes with {@link Resource#fence}.
 *
 * <pre>{@code
 * try (NamedLock lock = vow.locks().acquire("nightly-report", Duration.ofSeconds(30))) {
 *   vow.run("report", () -> {
 *     orders.fence(lock);
 *     insertOrder(orders);
 *   });
 * }
 * }</pre>
 */
public final class NamedLock implements AutoCloseable {
  final long number;
  final Thread acquirer = Thread.currentThread();

  private final Lease lease;
  private final String name;
  private final long token;
  private final Transaction transaction; // null unless the lock was acquired inside one
  private final CompletableFuture<String> loss = new CompletableFuture<>();
  private final AtomicBoolean isReleased = new AtomicBoolean();

  NamedLock(Lease lease, long number, String name, long token, Transaction transaction) {
    this.lease = lease;
    this.number = number;
    this.name = name;
    this.token = token;
    this.transaction = transaction;
  }

  /** {@return the name of the lock} */
  public String name() {
    return name;
  }

  /** {@return the fencing token, which is greater than those of all earlier holders} */
  public long token() {
    return token;
  }

  /** {@return whether the lock is still held, as far as this process can know} */
  public boolean isHeld() {
    return whyNotHeld() == null;
  }

  /** Runs the callback on a thread of its own if the lock is lost before its release. */
  public void onLost(Runnable callback) {
    loss.thenRun(() -> Timers.newThread("vow-lock-lost", callback).start());
  }

  /**
   * Releases the lock. If it was acquired in a transaction that is still running and has not fenced with it, that
   * transaction cannot commit, because the next holder would miss its writes.
   */
  @Override
  public void close() {
    if (isReleased.getAndSet(true)) {
      return;
    }

    if (transaction != null && transaction.isActive() && !transaction.fencedLocks.contains(name)) {
      transaction.fail(Errors.BAD_OPTIONS.with("the lock '" + name + "' was released before its transaction committed",
          "hold the lock around the transaction, or call Resource.fence() first; if the lock is unrelated, acquire it "
              + "in Vow.withoutTransaction()"));
    }
    lease.release(number);
  }

  void lose(String cause) {
    if (!isReleased.get()) {
      loss.complete(cause);
    }
  }

  /** Returns null while the lock is held. */
  String whyNotHeld() {
    if (isReleased.get()) {
      return "it has been released";
    }
    return loss.getNow(lease.isValid() ? null : "its lease has expired");
  }
}
