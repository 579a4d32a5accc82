package vow.conformance;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.UncheckedIOException;
import java.net.URI;
import java.sql.Connection;
import java.util.List;
import org.springframework.http.HttpHeaders;
import org.springframework.http.HttpMethod;
import org.springframework.http.HttpStatusCode;
import org.springframework.http.MediaType;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Component;
import org.springframework.web.client.RestClient;
import vow.Call;
import vow.Message;
import vow.Resource;
import vow.Saga;
import vow.Vow;

/** Executes the work and the SQL of a request. */
@Component
class Worker {
  /** Ends the work after a failed response that the SDK has recorded, and has passed on to the application. */
  static final class CallFailed extends RuntimeException {}

  private final Vow vow;
  private final JdbcTemplate database;
  private final RestClient http;
  private final ObjectMapper json;

  Worker(Vow vow, JdbcTemplate database, RestClient.Builder http, ObjectMapper json) {
    this.vow = vow;
    this.database = database;
    this.http = http.build();
    this.json = json;
  }

  static void ignoringErrorsIf(boolean isIgnoring, Runnable action) {
    try {
      action.run();
    } catch (RuntimeException error) {
      if (!isIgnoring) {
        throw error;
      }
    }
  }

  void run(JsonNode work) {
    ignoringErrorsIf(work.path("ignore").asBoolean(), () -> execute(work.path("xa")));
    if (work.has("saga")) {
      vow.sagas().start(Saga.of(work.at("/saga/saga").toString()).withInput(work.at("/saga/input")));
    }
    if (work.has("call")) {
      ignoringErrorsIf(work.at("/call/ignore").asBoolean(), () -> call(work.get("call")));
    }
    if (work.has("joined")) {
      ignoringErrorsIf(true, () -> vow.run("joined", () -> run(work.get("joined"))));
    }
    if (work.has("then")) {
      run(work.get("then"));
    }
    if (work.path("fail").asBoolean()) {
      throw new IllegalStateException("the application has failed");
    }
  }

  void execute(JsonNode statements) {
    for (JsonNode element : statements) {
      String statement = element.asText();
      if (statement.startsWith("-- publish ")) {
        JsonNode message = argument(statement);
        resource().publish(
            Message.of(message.get("topic").asText(), message.get("key").asText(), message.get("payload").asText()));
      } else if (statement.startsWith("-- once ")) {
        JsonNode message = argument(statement);
        if (!resource().once(message.get("consumer").asText(), message.get("id").asText())) {
          return;
        }
      } else if (statement.startsWith("-- unwrapped")) {
        database.execute(
            (Connection handle) -> handle.getMetaData().getConnection().createStatement().execute(statement));
      } else {
        ignoringErrorsIf(statement.startsWith("-- ignore"), () -> database.execute(statement.replace("{trace}", "")));
      }
    }
  }

  private void call(JsonNode call) {
    // The SDK marks hosts and not calls, so a marked call uses another spelling of the address.
    String url = call.get("url").asText();
    String target = call.path("seata").asBoolean() ? url.replace("127.0.0.1", "[::ffff:127.0.0.1]") : url;

    var request = http.method(HttpMethod.valueOf(call.path("method").asText("POST"))).uri(URI.create(target));
    if (call.has("work")) {
      request.contentType(MediaType.APPLICATION_JSON).body(call.get("work").toString());
    }

    List<Integer> expected = call.path("expect").valueStream().map(JsonNode::asInt).toList();
    if (call.path("outside").asBoolean()) {
      vow.withoutTransaction(() -> request.retrieve().toBodilessEntity());
      return;
    }

    boolean mayContinue = vow.current().orElseThrow().expecting(expected, () -> request.exchange(
        (sent, response) -> mayContinue(response.getStatusCode(), response.getHeaders(), expected)));
    if (!mayContinue) {
      throw new CallFailed();
    }
  }

  private static boolean mayContinue(HttpStatusCode status, HttpHeaders headers, List<Integer> expected) {
    String failed = headers.getFirst(Call.FAILED_HEADER);
    if (status.is2xxSuccessful() && failed == null) {
      return true;
    }

    boolean isReverted = failed == null ? headers.getFirst(Call.BRANCHES_HEADER) != null : !failed.equals("0");
    return isReverted && expected.contains(status.value());
  }

  private Resource resource() {
    return vow.resource(System.getenv("BANK_NAME"));
  }

  private JsonNode argument(String statement) {
    try {
      return json.readTree(statement.substring(statement.indexOf('{')));
    } catch (JsonProcessingException error) {
      throw new UncheckedIOException(error);
    }
  }
}
