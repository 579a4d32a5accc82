package vow.internal;

import java.time.Duration;

/** A point in time on the monotonic clock. */
public record Deadline(long nanoTime) {
  public static Deadline after(Duration duration) {
    return new Deadline(System.nanoTime() + duration.toNanos());
  }

  public Deadline plus(Duration duration) {
    return new Deadline(nanoTime + duration.toNanos());
  }

  public Deadline orEarlier(Deadline other) {
    return nanoTime - other.nanoTime <= 0 ? this : other;
  }

  public Deadline orLater(Deadline other) {
    return nanoTime - other.nanoTime >= 0 ? this : other;
  }

  public boolean hasPassed() {
    return nanoTime - System.nanoTime() <= 0;
  }

  /** Returns the remaining time, rounded up. It is at least 1, because a socket takes 0 for no limit. */
  public int remainingMillis() {
    long millis = (nanoTime - System.nanoTime()) / 1_000_000 + 1;
    return (int) Math.min(Math.max(millis, 1), Integer.MAX_VALUE);
  }
}
