package vow.bank;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.seata.core.context.RootContext;
import org.apache.seata.core.exception.TransactionException;
import org.apache.seata.tm.api.GlobalTransactionContext;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.http.HttpHeaders;
import org.springframework.http.ResponseEntity;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RequestHeader;
import org.springframework.web.bind.annotation.RestController;
import vow.clients.Scopes;

/** The routes of an initiator and of a called service. */
@RestController
final class Routes {
  private static final Logger LOG = LoggerFactory.getLogger(Routes.class);
  private static final ObjectMapper JSON = new ObjectMapper();

  private final Scopes scopes;
  private final Worker worker;

  Routes(Scopes scopes, Worker worker) {
    this.scopes = scopes;
    this.worker = worker;
  }

  @PostMapping("/run")
  Map<String, String> run(@RequestBody JsonNode request, @RequestHeader HttpHeaders headers) {
    var committing = new AtomicReference<String>(); // the xid, once the work has succeeded
    try {
      scopes.transaction(() -> {
        worker.execute(request.get("work"), headers);
        committing.set(RootContext.getXID());
      });
      return Map.of("outcome", "committed");
    } catch (Exception error) {
      String outcome = committing.get() == null ? "rolled_back" : queryOutcome(committing.get());
      return Map.of("outcome", outcome, "message", describe(error));
    }
  }

  /** Parses the body itself, because not every conformance program declares its content type. */
  @PostMapping({"/serve", "/serve/plain"})
  void serve(@RequestBody byte[] work, @RequestHeader HttpHeaders headers) throws Exception {
    worker.execute(JSON.readTree(work), headers);
  }

  @ExceptionHandler
  ResponseEntity<String> respondWithError(Exception error) {
    LOG.warn("a request has failed: {}", describe(error));
    return ResponseEntity.internalServerError().body(describe(error));
  }

  /** Queries the coordinator, because the exception of a commit does not tell a rollback from a lost response. */
  private static String queryOutcome(String xid) {
    try {
      return switch (GlobalTransactionContext.reload(xid).getStatus()) {
        case Committed, Committing, AsyncCommitting, CommitRetrying -> "committed";
        case Rollbacked, Rollbacking, RollbackRetrying -> "rolled_back";
        case TimeoutRollbacked, TimeoutRollbacking, TimeoutRollbackRetrying -> "rolled_back";
        default -> "unknown";
      };
    } catch (TransactionException | RuntimeException error) {
      LOG.warn("the outcome of {} is unknown: {}", xid, describe(error));
      return "unknown";
    }
  }

  private static String describe(Throwable error) {
    return error.getCause() == null ? error.toString() : error + "; caused by " + describe(error.getCause());
  }
}
