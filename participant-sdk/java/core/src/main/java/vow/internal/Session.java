package vow.internal;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import vow.internal.Response.Verdict;

/**
 * A session with the coordinator, whose thread polls for commands. A failed poll does not end it, because a successor
 * would not get the commands for its shared branches. It also issues xids, and its expiry tells the leader that this
 * process has died.
 */
public final class Session {
  private static final Duration POLL_WAIT = Duration.ofSeconds(1);
  private static final Duration EXPIRY = Duration.ofSeconds(10);
  /**
   * The time from the start of a successful poll for which the session counts as alive. The next one ends 2 s after it.
   */
  private static final Duration FRESH_TIME = Duration.ofMillis(2500);

  /**
   * The time until which a response shows that the session is alive. It counts from the request, because the response may
   * have waited in a socket while the process was frozen. The monotonic clock may then stand still too.
   */
  public record Freshness(Deadline until, long untilWallMillis) {
    public static Freshness ofNextRequest() {
      return new Freshness(Deadline.after(FRESH_TIME), System.currentTimeMillis() + FRESH_TIME.toMillis());
    }

    boolean hasEnded() {
      return until.hasPassed() || System.currentTimeMillis() >= untilWallMillis;
    }
  }

  /** The state of the leader. {@code clockOffsetMillis} is its clock, less the monotonic one. */
  private record Observation(Freshness freshness, long epoch, long clockOffsetMillis) {}

  public interface Listener {
    /** Starts the command on another thread. Without a {@linkplain Session#report report}, the coordinator repeats it. */
    void onCommand(Session session, Command command);

    /** Returns whether the session should close, and then never uses it again. */
    boolean retireIfIdle(Session session);

    /** Notes that the session has ended without {@link Session#close}. */
    void onLost(Session session);
  }

  private final Coordinator coordinator;
  private final String id;
  private final Listener listener;
  private final Reports reports;
  private final JsonNode opened;
  private final AtomicLong sequence = new AtomicLong();
  private volatile Observation latest;
  private volatile Request currentPoll; // null before the first
  private volatile boolean isClosed;

  private Session(Coordinator coordinator, JsonNode opened, Listener listener) {
    this.coordinator = coordinator;
    this.id = opened.path("session").asText();
    this.opened = opened;
    this.listener = listener;
    this.reports = new Reports(coordinator, path("/reports"));
  }

  /** Returns the name under which the cluster shows this process. */
  public static String processName() {
    String host = System.getenv().getOrDefault("HOSTNAME", "");
    String defaultName = "java/" + ProcessHandle.current().pid() + (host.isEmpty() ? "" : "@" + host);
    String name = System.getenv().getOrDefault("VOW_PROCESS", "");
    return Names.truncate(name.isEmpty() ? defaultName : name, 256);
  }

  /** A session is optional if it only saves time. The leader may then reject it for lack of capacity. */
  public static Request openRequest(boolean isOptional) {
    ObjectNode body = Json.object().put("process", processName());
    return Request.post("/v1/sessions", isOptional ? body.put("is_optional", true) : body);
  }

  /** Returns the session of a response. It must {@link #startPolling} before it expires. */
  public static Session open(Coordinator coordinator, Response opened, Freshness freshness, Listener listener) {
    var session = new Session(coordinator, opened.body(), listener);
    session.observe(opened, freshness);

    // An older leader would commit a branch that no agent can finish.
    if (!opened.body().path("supports_stateless_sharing").asBoolean()) {
      session.close();
      throw Errors.SHARING_UNSUPPORTED.with("the coordinator");
    }
    return session;
  }

  public void startPolling() {
    Timers.newThread("vow-session", this::poll).start();
  }

  public String id() {
    return id;
  }

  public long cluster() {
    return opened.path("cluster_id").asLong();
  }

  public void report(ObjectNode report) {
    reports.send(report);
  }

  /** Returns whether the leader has just confirmed the session, and supports late votes. */
  public boolean isFresh() {
    Request poll = currentPoll;
    boolean hasFailed = isClosed || poll != null && poll.hasFailed;
    return !hasFailed && !latest.freshness().hasEnded() && opened.path("supports_late_votes").asBoolean();
  }

  /** Returns a new xid, or null if the leader might reject it. */
  public String newXid(int timeoutSeconds) {
    long number = sequence.incrementAndGet();
    if (!isFresh() || timeoutSeconds > opened.path("max_timeout_s").asLong() || number > Names.MAX_SEQUENCE) {
      return null;
    }

    Observation leader = latest;
    return Names.xid(cluster(), opened.path("term").asLong(),
        monotonicMillis() + leader.clockOffsetMillis(), timeoutSeconds, leader.epoch(), Long.parseLong(id), number);
  }

  /** Ends the session. If the request is lost, the session expires. */
  public void close() {
    isClosed = true;
    coordinator.sendOnce(Request.delete(path("")));
  }

  private void poll() {
    try {
      while (!isClosed) {
        Request request = Request.post(path("/poll"), Json.object().put("wait_ms", POLL_WAIT.toMillis()));
        Freshness freshness = Freshness.ofNextRequest();
        currentPoll = request;

        Response response =
            coordinator.send(request, Deadline.after(EXPIRY), result -> result.verdict() != Verdict.OVERLOADED);
        if (response.verdict() == Verdict.NO_RESPONSE || response.verdict().isRejection()) {
          return;
        }

        observe(response, freshness);
        response.body().path("commands").forEach(command -> listener.onCommand(this, Command.of(command)));
        if (listener.retireIfIdle(this)) {
          close();
        }
      }
    } finally {
      if (!isClosed) {
        listener.onLost(this);
      }
    }
  }

  /** The estimate of the leader's clock never goes back, because a delayed response shows an earlier time. */
  private void observe(Response response, Freshness freshness) {
    long offset = response.body().path("clock_ms").asLong() - monotonicMillis();
    long epoch = response.body().path("epoch").asLong();
    latest = new Observation(freshness, epoch, latest == null ? offset : Math.max(offset, latest.clockOffsetMillis()));
  }

  private static long monotonicMillis() {
    return Math.floorDiv(System.nanoTime(), 1_000_000);
  }

  private String path(String suffix) {
    return "/v1/sessions/" + id + suffix;
  }
}
