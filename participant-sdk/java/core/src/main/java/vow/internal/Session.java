package vow.internal;

import static vow.internal.Coordinator.CALL_TIMEOUT;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.util.concurrent.Executor;
import vow.internal.Response.Verdict;

/**
 * A session with the coordinator, whose thread polls for the commands on shared branches. It announces no resource, so
 * it gets no other command. A failed poll does not end it, because a successor would not get the commands for its
 * branches.
 */
public final class Session {
  private static final Duration POLL_WAIT = Duration.ofSeconds(1);
  private static final Duration EXPIRY = Duration.ofSeconds(10);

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
  private volatile boolean isClosed;

  private Session(Coordinator coordinator, String id, Listener listener, Executor executor) {
    this.coordinator = coordinator;
    this.id = id;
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

  public static Request openRequest() {
    return Request.post("/v1/sessions", Json.object().put("process", processName()));
  }

  /** Begins to poll the session that {@link #openRequest} has opened. */
  public static Session start(Coordinator coordinator, Response opened, Listener listener, Executor executor) {
    var session = new Session(coordinator, opened.text("session"), listener, executor);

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

  /** Ends the session. If the request is lost, the session expires. */
  public void close() {
    isClosed = true;
    coordinator.sendOnce(Request.delete(path("")));
  }

  private void poll() {
    try {
      while (!isClosed) {
        Request request = Request.post(path("/poll"), Json.object().put("wait_ms", POLL_WAIT.toMillis()));
        Response response =
            coordinator.send(request, Deadline.after(EXPIRY), result -> result.verdict() != Verdict.OVERLOADED);
        if (response.verdict() == Verdict.NO_RESPONSE || response.verdict().isRejection()) {
          return;
        }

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
