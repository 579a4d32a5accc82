package vow.database;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.sql.SQLException;
import vow.internal.Coordinator;
import vow.internal.Errors;
import vow.internal.Json;
import vow.internal.Request;
import vow.internal.Response;
import vow.internal.Response.Verdict;
import vow.internal.Session;

/**
 * The two requests with which the cluster accepts or rejects a connection. A copy of the database has the same tables,
 * and would prepare branches that no agent sees. But the agent stores a new position every second, which a copy lacks.
 *
 * @param mayWait false if the caller can continue without a verdict, and so must not wait for an election
 */
record DatabaseCheck(Coordinator coordinator, String resource, boolean mayWait) {
  /** Both numbers are 0 in a database without an agent. */
  record Identity(long tableId, long position, boolean isWritable) {
    static final Identity NONE = new Identity(0, 0, true);
  }

  /** Unless the result {@code isFinal}, it holds for only one branch. */
  record Result(long cluster, long tableId, boolean isFinal) {}

  interface IdentityReader {
    Identity read(long cluster) throws SQLException;
  }

  /** Throws if the cluster rejects the connection, or gives no verdict. */
  Result run(Database.Session session, IdentityReader reader) throws SQLException {
    ObjectNode request =
        Json.object().put("resource", resource).put("process", Session.processName()).put("is_stateless", true);
    Response first = send(request);

    // Read only now, because an earlier position would look like that of a copy.
    long cluster = first.body().path("cluster_id").asLong();
    Identity found = reader.read(cluster);
    if (found.tableId() == 0 || first.isNotFound()) {
      return new Result(cluster, found.tableId(), found.tableId() != 0); // An agent may still create a missing ID.
    }

    // The position of a demoted primary has stopped, so the cluster would report a copy. A new connection may reach
    // the successor.
    if (!found.isWritable() && found.position() < first.body().path("expected").path("position").asLong()) {
      throw Errors.TRANSIENT.with(resource, "the server is read-only, and lacks the latest writes of the primary");
    }

    request.put("role", session.role()).put("is_superuser", session.isSuperuser());
    request.set("expected", first.body().get("expected"));
    request.putObject("found").put("table_id", found.tableId()).put("position", found.position());
    Response second = send(request);

    if (second.body().has("wrong_database")) {
      throw Errors.DATABASE_REJECTED.with(resource, second.text("wrong_database"));
    }
    if (second.body().has("wrong_role")) {
      throw Errors.ROLE_REJECTED.with(resource, second.text("wrong_role"));
    }
    return new Result(cluster, found.tableId(), !second.body().path("is_provisional").asBoolean());
  }

  private Response send(ObjectNode body) {
    Request request = Request.post("/v1/check-database", body);
    Response response = mayWait ? coordinator.sendFirst(request) : coordinator.sendUnlessFailing(request);

    if (response.verdict() == Verdict.NO_RESPONSE) {
      throw Errors.NO_COORDINATOR.with(resource, request.lastFailure());
    }
    if (response.verdict().isRejection() && !response.isNotFound()) { // A cluster of release 0.2.0 lacks the call.
      throw response.toError(resource);
    }
    return response;
  }
}
