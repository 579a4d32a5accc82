package vow.internal;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Predicate;
import java.util.function.Supplier;
import javax.net.ssl.SSLContext;
import vow.internal.Response.Verdict;

/**
 * The client of the cluster: the choice of a route, repetitions, and the rule for outages.
 *
 * <p>An interrupt does not end a request, because an abandoned commit would have an unknown outcome. Every request has
 * a time limit, and the thread keeps its interrupt status.
 */
public final class Coordinator {
  public static final Duration CALL_TIMEOUT = Duration.ofSeconds(2);
  private static final Duration PAUSE = Duration.ofMillis(50);

  private final List<Node> nodes;
  private final Duration coordinatorTimeout;

  /** The route to try next. The first half goes directly to the nodes, and the second lets a follower forward. */
  private final AtomicInteger route = new AtomicInteger();
  private final Semaphore probe = new Semaphore(1);
  private volatile Outage outage; // null after a response

  /** First requests fail from {@code failsFrom} on. Without a further failed attempt, the outage {@code ends}. */
  private record Outage(Deadline failsFrom, Deadline ends, String cause) {}

  /** {@code tls} and {@code token} may be null. */
  public Coordinator(List<Endpoint> endpoints, Supplier<SSLContext> tls, String token, Duration coordinatorTimeout) {
    this.nodes = endpoints.stream().map(endpoint -> new Node(endpoint, tls, token)).toList();
    this.coordinatorTimeout = coordinatorTimeout;
  }

  /** Repeats the request until a response {@code isFinal}. Returns the verdict NO_RESPONSE if none arrives in time. */
  public Response send(Request request, Deadline until, Predicate<Response> isFinal) {
    for (int failures = 0; ; ) {
      Response response = attempt(request);
      if (response != Response.NONE && isFinal.test(response)) {
        return response;
      }
      if (until.hasPassed()) {
        return Response.NONE;
      }

      if (response != Response.NONE || ++failures % routeCount() == 0) {
        pause(PAUSE);
      }
    }
  }

  /** Repeats the request until it has a verdict on the transaction, or is rejected. */
  public Response send(Request request, Deadline until) {
    return send(
        request, until, response -> response.verdict() != Verdict.UNDECIDED && response.verdict() != Verdict.OPEN);
  }

  /** Sends a request that begins new work. Returns the verdict NO_RESPONSE once an outage has lasted too long. */
  public Response sendFirst(Request request) {
    if (isInLongOutage(request)) {
      return probe(request);
    }

    // Responses to other callers must not keep this one waiting.
    Deadline until = Deadline.after(coordinatorTimeout.multipliedBy(2));
    for (int failures = 1; ; failures++) {
      Response response = attempt(request);
      if (response != Response.NONE || isInLongOutage(request) || until.hasPassed()) {
        return response;
      }

      if (failures % routeCount() == 0) {
        pause(PAUSE);
      }
    }
  }

  /** Tries each route once, and starts no attempt after one call timeout. */
  public Response sendOnce(Request request) {
    Deadline until = Deadline.after(CALL_TIMEOUT);
    Response response = Response.NONE;
    for (int tried = 0; tried < routeCount() && response == Response.NONE && !until.hasPassed(); tried++) {
      response = attempt(request);
    }
    return response;
  }

  /** Sends a request that the caller can do without. It makes no attempt during an outage. */
  public Response sendUnlessFailing(Request request) {
    return isFailing() ? Response.NONE : sendOnce(request);
  }

  /** Returns whether a recent attempt has failed, with no response since. */
  public boolean isFailing() {
    return currentOutage() != null;
  }

  public void closeIdleConnections() {
    nodes.forEach(Node::closeIdleConnections);
  }

  private Response probe(Request request) {
    if (!probe.tryAcquire()) {
      return Response.NONE;
    }

    try {
      return sendOnce(request);
    } finally {
      probe.release();
    }
  }

  private Response attempt(Request request) {
    int position = route.get();
    Deadline start = Deadline.after(Duration.ZERO);
    request.sentAt = start;
    Response response = exchange(position, request, start.plus(CALL_TIMEOUT).plus(request.wait));

    if (response != Response.NONE) {
      route.set(position);
      outage = null;
      return response;
    }

    request.hasFailed = true;
    route.compareAndSet(position, (position + 1) % routeCount()); // Otherwise another caller has moved on.

    // A commit waits for a frozen leader for longer than the coordinator timeout. If that time counted as an outage,
    // first requests would fail immediately, although another node has long been the leader.
    Deadline downSince = start.orLater(Deadline.after(CALL_TIMEOUT.negated()));
    Outage earlier = currentOutage();
    Deadline failsFrom = earlier == null ? downSince.plus(coordinatorTimeout) : earlier.failsFrom();
    outage = new Outage(failsFrom, Deadline.after(coordinatorTimeout), request.lastFailure);
    return response;
  }

  private Response exchange(int position, Request request, Deadline until) {
    Node node = nodes.get(position % nodes.size());
    boolean wasInterrupted = Thread.interrupted(); // An interrupted virtual thread cannot use a socket.
    try {
      HttpConnection.Reply reply = node.send(request, position >= nodes.size(), until);
      request.lastFailure = node + " responded with " + reply.status();
      return Response.of(reply.status(), Json.parse(reply.body()));
    } catch (IOException error) {
      request.lastFailure = node + ": " + error.getMessage();
      return Response.NONE;
    } finally {
      restoreInterrupt(wasInterrupted);
    }
  }

  private boolean isInLongOutage(Request request) {
    Outage current = currentOutage();
    if (current == null || !current.failsFrom().hasPassed()) {
      return false;
    }

    request.lastFailure = current.cause();
    return true;
  }

  private Outage currentOutage() {
    Outage latest = outage;
    return latest == null || latest.ends().hasPassed() ? null : latest;
  }

  private int routeCount() {
    return 2 * nodes.size();
  }

  private static void pause(Duration duration) {
    boolean wasInterrupted = Thread.interrupted();
    LockSupport.parkNanos(duration.toNanos());
    restoreInterrupt(wasInterrupted);
  }

  private static void restoreInterrupt(boolean wasInterrupted) {
    if (wasInterrupted) {
      Thread.currentThread().interrupt();
    }
  }
}
