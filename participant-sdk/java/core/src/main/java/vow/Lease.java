package vow;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ScheduledExecutorService;
import vow.internal.Deadline;
import vow.internal.Json;
import vow.internal.Request;
import vow.internal.Response;
import vow.internal.Response.Verdict;
import vow.internal.Session;
import vow.internal.Timers;

/**
 * The lease under which a process holds its named locks. It survives leaders and sessions.
 *
 * <p>It is valid until one TTL after its latest successful renewal was <em>sent</em>. The leader counts from the arrival,
 * so the holder learns of the expiry before another process gets its locks.
 */
final class Lease {
  private final Vow vow;
  private final Duration ttl;
  private final String path;
  private final ScheduledExecutorService threads = Timers.create("vow-lease", 4);

  /** The requests that may be held or queued, by number. The lock is null until it is granted, and after its release. */
  private final Map<Long, NamedLock> requests = new HashMap<>();
  private long lastNumber;
  private Deadline validUntil;
  private Deadline idleEnd;
  private boolean hasEnded;

  private Lease(Vow vow, String id, Deadline validUntil) {
    this.vow = vow;
    this.ttl = vow.leaseTtl;
    this.path = "/v1/leases/" + id;
    this.validUntil = validUntil;
    this.idleEnd = validUntil;
  }

  static Lease open(Vow vow, String lock) {
    ObjectNode body = Json.object().put("process", Session.processName()).put("ttl_ms", vow.leaseTtl.toMillis());
    Request request = Request.post("/v1/leases", body);
    Response response = vow.coordinator.sendFirst(request);
    if (response.text("lease").isEmpty()) {
      throw Locks.failure(lock, request, response);
    }

    var lease = new Lease(vow, response.text("lease"), request.sentAt().plus(vow.leaseTtl));
    lease.scheduleRenewal();
    lease.watchExpiry();
    return lease;
  }

  /** Returns the number of a new request, which needs a {@link #release}. Returns 0 if the lease has ended. */
  synchronized long begin() {
    if (!isValid()) {
      return 0;
    }

    lastNumber++;
    requests.put(lastNumber, null);
    return lastNumber;
  }

  String pathOf(long number) {
    return path + "/locks/" + number;
  }

  /** Returns the numbers of the locks that this thread has acquired and still holds, for the detection of deadlocks. */
  synchronized List<Long> heldByThread() {
    return requests.values().stream()
        .filter(lock -> lock != null && lock.acquirer == Thread.currentThread())
        .map(lock -> lock.number)
        .limit(32)
        .toList();
  }

  /** Returns false if the grant has come too late. */
  synchronized boolean onGranted(NamedLock lock) {
    return isValid() && requests.put(lock.number, lock) == null;
  }

  /** An expiry is permanent, even if a late renewal succeeds. */
  synchronized boolean isValid() {
    return !hasEnded && !validUntil.hasPassed();
  }

  /** Releases a lock, or leaves its queue. After a failure it retries in the background, or the lock would stay held. */
  void release(long number) {
    synchronized (this) {
      requests.replace(number, null);
    }

    Response response = vow.coordinator.sendUnlessFailing(Request.delete(pathOf(number)));
    if (isValid() && (response.verdict() == Verdict.NO_RESPONSE || response.verdict() == Verdict.OVERLOADED)) {
      threads.schedule(() -> release(number), 200, MILLISECONDS);
      return;
    }

    synchronized (this) {
      requests.remove(number);
      idleEnd = Deadline.after(ttl);
    }
  }

  /** Loses all locks, and lets the leader grant them to others. */
  void close(String cause) {
    List<NamedLock> held;
    synchronized (this) {
      if (hasEnded) {
        return;
      }
      hasEnded = true;
      held = requests.values().stream().filter(Objects::nonNull).toList();
    }

    held.forEach(lock -> lock.lose(cause));
    vow.coordinator.sendUnlessFailing(Request.delete(path));
  }

  private void scheduleRenewal() {
    threads.schedule(this::renew, ttl.toMillis() / 5, MILLISECONDS);
  }

  private void renew() {
    if (!isNeeded()) {
      close("its lease has expired");
      return;
    }

    Request request = Request.post(path + "/renew", Json.object());
    Response response = vow.coordinator.sendOnce(request);
    if (response.isNotFound()) {
      close("its lease has expired");
    } else if (response.text("lease").isEmpty()) {
      threads.schedule(this::renew, 50, MILLISECONDS);
    } else {
      extend(request.sentAt().plus(ttl));
      scheduleRenewal();
      response.body().path("revoked").forEach(number -> revoke(number.asLong()));
    }
  }

  /** An idle lease expires here, under the same monitor as {@link #begin}, so that no new request can use it. */
  private synchronized boolean isNeeded() {
    if (requests.isEmpty() && idleEnd.hasPassed()) {
      validUntil = idleEnd;
    }
    return isValid();
  }

  private synchronized void extend(Deadline until) {
    if (isValid()) {
      validUntil = until;
    }
  }

  /** A renewal can hang past the expiry, so this has a timer of its own. */
  private synchronized void watchExpiry() {
    if (isValid()) {
      threads.schedule(this::watchExpiry, validUntil.remainingMillis(), MILLISECONDS);
    } else {
      threads.execute(() -> close("its lease has expired"));
    }
  }

  private void revoke(long number) {
    NamedLock lock;
    synchronized (this) {
      lock = requests.get(number);
    }
    if (lock != null) {
      lock.lose("an operator has revoked it");
    }
  }
}
