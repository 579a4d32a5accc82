package vow;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.locks.ReentrantLock;
import vow.internal.Deadline;
import vow.internal.Errors;
import vow.internal.Json;
import vow.internal.Names;
import vow.internal.Request;
import vow.internal.Response;

/**
 * Acquires named locks, which exclude other threads and processes. They are not reentrant. {@link Vow#locks} returns it.
 *
 * <pre>{@code
 * vow.locks().tryAcquire("nightly-report").ifPresent(lock -> {
 *   try (lock) {
 *     System.out.println("this instance writes the report");
 *   }
 * });
 * }</pre>
 */
public final class Locks {
  /** An interrupt does not end a request, so this is also the time in which a waiting thread notices one. */
  private static final int MAX_WAIT_MILLIS = 1000;

  private final Vow vow;
  private final ReentrantLock opening = new ReentrantLock();
  private volatile Lease lease; // null before the first request

  Locks(Vow vow) {
    this.vow = vow;
  }

  /** {@return the exclusive lock} It throws VOW-5041 if the lock is still held after the timeout, or an interrupt. */
  public NamedLock acquire(String name, Duration timeout) {
    return request(name, false, Deadline.after(timeout));
  }

  /** {@return the lock, which other shared holders may have too} It throws like {@link #acquire}. */
  public NamedLock acquireShared(String name, Duration timeout) {
    return request(name, true, Deadline.after(timeout));
  }

  /** {@return the exclusive lock, or nothing if it is held} */
  public Optional<NamedLock> tryAcquire(String name) {
    return Optional.ofNullable(request(name, false, null));
  }

  void close() {
    if (lease != null) {
      lease.close("the client is closed");
    }
  }

  static VowException failure(String lock, Request request, Response response) {
    return switch (response.verdict()) {
      case NO_RESPONSE -> Errors.LOCK_UNAVAILABLE.with(lock, request.lastFailure());
      case OVERLOADED -> Errors.LOCK_UNAVAILABLE.with(lock, response.describe());
      case DENIED -> Errors.ACCESS_DENIED.with(lock, response.describe());
      default -> Errors.BAD_OPTIONS.with("cannot request the lock '" + lock + "': " + response.describe(), "correct it");
    };
  }

  /** Without a deadline, returns null instead of waiting. */
  private NamedLock request(String name, boolean isShared, Deadline until) {
    SagaRun.rejectInFunction("acquire a lock");
    Deadline lastAttempt = (until == null ? Deadline.after(Duration.ZERO) : until).plus(vow.timeout);

    while (!lastAttempt.hasPassed()) {
      Lease current = currentLease(name);
      long number = current.begin();
      if (number == 0) {
        continue;
      }

      NamedLock lock = null;
      try {
        JsonNode result = await(current, number, describe(current, name, isShared, until), until);
        String state = result.path("state").asText();
        if (state.equals("busy")) {
          return null;
        }

        var granted = new NamedLock(current, number, name, result.path("token").asLong(), vow.bound());
        if (state.equals("held") && current.onGranted(granted)) {
          lock = granted;
          return lock;
        }
      } finally {
        if (lock == null) { // The request may be queued, or may have been granted without a response.
          current.release(number);
        }
      }
    }
    throw Errors.LOCK_UNAVAILABLE.with(name, "each lease has expired before the lock was granted");
  }

  /** Repeats the request while it is queued. Returns the response, which is empty if the lease has ended. */
  private JsonNode await(Lease current, long number, ObjectNode body, Deadline until) {
    String name = body.get("name").asText();

    while (current.isValid()) {
      body.put("wait_ms", until == null ? 0 : Math.min(until.remainingMillis(), MAX_WAIT_MILLIS));
      Request request = Request.post(current.pathOf(number), body);
      Response response = vow.coordinator.sendFirst(request);

      if (response.isNotFound()) {
        current.close("its lease has expired");
        break;
      }
      if (response.text("state").isEmpty()) {
        throw failure(name, request, response);
      }
      if (response.text("state").equals("deadlock")) {
        List<String> cycle = new ArrayList<>();
        response.body().path("cycle").forEach(lock -> cycle.add(lock.asText()));
        throw Errors.LOCK_CYCLE.with(String.join(" -> ", cycle), name);
      }
      if (!response.text("state").equals("waiting")) {
        return response.body();
      }
      if (until == null || until.hasPassed() || Thread.currentThread().isInterrupted()) {
        throw Errors.LOCK_HELD.with(name, response.body().path("holder").path("process").asText("another process"));
      }
    }
    return Json.object();
  }

  private static ObjectNode describe(Lease current, String name, boolean isShared, Deadline until) {
    ObjectNode body = Json.object()
        .put("name", name)
        .put("shared", isShared)
        .put("queue", until != null)
        .put("owner", Names.truncate(Thread.currentThread().getName(), 128));
    current.heldByThread().forEach(body.putArray("holding")::add);
    return body;
  }

  private Lease currentLease(String lock) {
    opening.lock();
    try {
      if (lease == null || !lease.isValid()) {
        lease = Lease.open(vow, lock);
      }
      return lease;
    } finally {
      opening.unlock();
    }
  }
}
