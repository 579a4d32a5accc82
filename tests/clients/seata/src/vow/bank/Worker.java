package vow.bank;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.apache.seata.core.context.RootContext;
import org.apache.seata.core.exception.TransactionException;
import org.apache.seata.tm.api.GlobalTransactionContext;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.http.HttpEntity;
import org.springframework.http.HttpHeaders;
import org.springframework.http.HttpRequest;
import org.springframework.http.MediaType;
import org.springframework.http.client.ClientHttpRequestExecution;
import org.springframework.http.client.ClientHttpResponse;
import org.springframework.web.client.RestClientException;
import org.springframework.web.client.RestTemplate;
import vow.clients.Databases;

/** The interpreter of the work in a request, which tests/clients/mixed/README.md describes. */
final class Worker {
  private static final Logger LOG = LoggerFactory.getLogger(Worker.class);

  private final Databases databases;
  private final TransferAction action;
  private final RestTemplate http = new RestTemplate();

  Worker(Databases databases, TransferAction action) {
    this.databases = databases;
    this.action = action;
    http.getInterceptors().add(Worker::propagateXid);
  }

  void execute(JsonNode work, HttpHeaders incoming) throws SQLException, TransactionException {
    if (work.has("at")) databases.execute("at_bank", statements(work.get("at")));
    if (work.has("xa")) databases.execute("xa_bank", statements(work.get("xa")));
    if (work.has("tcc")) reserve(work.get("tcc"));
    if (work.has("call")) call(work.get("call"), incoming);
    if (work.has("then")) execute(work.get("then"), incoming);
    if (work.path("rollback").asBoolean()) GlobalTransactionContext.reload(RootContext.getXID()).rollback();
    if (work.path("fail").asBoolean()) throw new IllegalStateException("the work failed as requested");
  }

  private void reserve(JsonNode phases) {
    action.reserve(lines(phases.get("try")), lines(phases.get("confirm")), lines(phases.get("cancel")));
  }

  private void call(JsonNode call, HttpHeaders incoming) {
    var headers = new HttpHeaders();
    if (call.path("copy_headers").asBoolean()) headers.addAll(incoming);
    headers.remove(HttpHeaders.CONTENT_LENGTH);
    headers.setContentType(MediaType.APPLICATION_JSON);

    try {
      http.postForObject(call.get("url").asText(), new HttpEntity<>(call.get("work"), headers), String.class);
    } catch (RestClientException error) {
      if (!call.path("ignore").asBoolean()) throw error;
      LOG.warn("ignoring a failed call: {}", error.toString());
    }
  }

  /** Adds the header that Spring Cloud Alibaba adds to the requests of a RestTemplate. */
  private static ClientHttpResponse propagateXid(HttpRequest request, byte[] body, ClientHttpRequestExecution next)
      throws IOException {
    if (RootContext.inGlobalTransaction()) request.getHeaders().add(RootContext.KEY_XID, RootContext.getXID());
    return next.execute(request, body);
  }

  /** Replaces each {trace} with a new ID, which serves as the primary key that AT requires of an inserted row. */
  private static String[] statements(JsonNode sql) {
    List<String> statements = new ArrayList<>();
    for (JsonNode statement : sql) {
      String id = UUID.randomUUID().toString().replace("-", "");
      statements.add(statement.asText().replace("{trace}", id));
    }
    return statements.toArray(String[]::new);
  }

  private static String lines(JsonNode sql) {
    return String.join("\n", statements(sql));
  }
}
