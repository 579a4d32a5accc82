package vow.internal;

import static vow.internal.Coordinator.CALL_TIMEOUT;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicLong;
import vow.internal.Response.Verdict;

/**
 * A session with the coordinator, whose thread polls for the commands on shared branches. It announces no resource, so
 * it gets no other command. A failed poll does not end it, because a successor would not get the commands for its
 * branches. It also issues xids, and its expiry tells the leader that this process has died.
 */
public final class Session {
  private static final Duration POLL_WAIT = Duration.ofSeconds(1);
  private static final Duration EXPIRY = Duration.ofSeconds(10);
  /** The time from the start of a successful poll for which the session counts as alive. The next one ends 2 s after it. */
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

  public record Command(String action, String xid, String branch, long nonce, String resource) {}

  public interface Listener {
    /** Executes the command, or throws so that the coordinator repeats it. Commands run concurrently. */
    void execute(Command command);

    /** Returns whether the session should close, and then never uses it again. */
    boolean retireIfIdle(Session session);

    /** Notes that the session has ended without {@link Session#close}. */
    void onLost(Session session);
  }

  private final Coordinator coordinator;
  private final String id;
  private final Listener listener;
  private final Executor executor;
  private final JsonNode opened;
  private final AtomicLong sequence = new AtomicLong();
  private volatile Observation latest;
  private volatile Request currentPoll; // null before the first
  private volatile boolean isClosed;

  private Session(Coordinator coordinator, JsonNode opened, Listener listener, Executor executor) {
    this.coordinator = coordinator;
    this.id = opened.path("session").asText();
    this.opened = opened;
    this.listener = listener;
    this.executor = executor;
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

  /** Begins to poll the session that {@link #openRequest} has opened. */
  public static Session start(
      Coordinator coordinator, Response opened, Freshness freshness, Listener listener, Executor executor) {
    var session = new Session(coordinator, opened.body(), listener, executor);
    session.observe(opened, freshness);

    // An older leader would commit a branch that no agent can finish.
    if (!opened.body().path("supports_stateless_sharing").asBoolean()) {
      session.close();
      throw Errors.SHARING_UNSUPPORTED.with("the coordinator");
    }

    Timers.newThread("vow-session", session::poll).start();
    return session;
  }

  public String id() {
    return id;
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
    return Names.xid(opened.path("cluster_id").asLong(), opened.path("term").asLong(),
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
        response.body().path("commands").forEach(command -> executor.execute(() -> executeAndReport(command)));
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

  private void executeAndReport(JsonNode fields) {
    JsonNode preparation = fields.path("preparation");
    var command = new Command(fields.path("action").asText(), fields.path("xid").asText(),
        preparation.path("branch").asText(), preparation.path("nonce").asLong(), fields.path("resource").asText());

    ObjectNode reports = Json.object();
    ObjectNode report = reports.putArray("reports").addObject();
    report.put("xid", command.xid()).put("action", command.action()).set("preparation", preparation);
    try {
      listener.execute(command);
      report.put("completed", true);
    } catch (RuntimeException error) {
      report.put("completed", false).put("error", Names.truncate(String.valueOf(error.getMessage()), 256));
    }

    // After a lost report, the coordinator repeats the command.
    coordinator.send(Request.post(path("/reports"), reports), Deadline.after(CALL_TIMEOUT), response -> true);
  }

  private String path(String suffix) {
    return "/v1/sessions/" + id + suffix;
  }
}
