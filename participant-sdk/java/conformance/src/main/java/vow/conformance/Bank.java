package vow.conformance;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.http.MediaType;
import org.springframework.http.ResponseEntity;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RestController;
import vow.CallMode;
import vow.FailurePredicate;
import vow.NamedLock;
import vow.Saga;
import vow.Sagas;
import vow.Transaction;
import vow.TransactionOptions;
import vow.Vow;
import vow.VowException;
import vow.spring.web.TrustedCallers;

/** The conformance program, which tests/clients/conformance/README.md specifies. */
@RestController
@SpringBootApplication(proxyBeanMethods = false)
public class Bank {
  private final Vow vow;
  private final Worker worker;
  private final TransactionTemplate transactions;
  private final ObjectMapper json = new ObjectMapper();
  private final Map<String, NamedLock> locks = new ConcurrentHashMap<>();

  Bank(Vow vow, Worker worker, TransactionTemplate transactions) {
    this.vow = vow;
    this.worker = worker;
    this.transactions = transactions;
  }

  public static void main(String[] arguments) {
    // The JDK's client would repeat a GET whose connection closes.
    System.setProperty("jdk.httpclient.redirects.retrylimit", "1");

    // Without a timeout, the pool would wait forever for its login at a frozen primary. The drivers differ in the unit.
    URI database = URI.create(System.getenv("BANK_DATABASE"));
    int socketTimeoutMillis = Integer.parseInt(System.getenv("BANK_SOCKET_TIMEOUT_MS"));
    int socketTimeout = database.getScheme().equals("mysql") ? socketTimeoutMillis : socketTimeoutMillis / 1000;
    SpringApplication.run(Bank.class, "--spring.datasource.username=" + database.getUserInfo(),
        "--spring.datasource.url=jdbc:%s://%s:%d%s?socketTimeout=%d".formatted(
            database.getScheme(), database.getHost(), database.getPort(), database.getPath(), socketTimeout));
  }

  @Bean
  static TrustedCallers trustedCallers() {
    return request -> request.getHeader("bank-untrusted") == null;
  }

  @Bean
  static FailurePredicate failurePredicate(ObjectMapper json) {
    return (status, headers, body) -> {
      try {
        return json.readTree(body).path("code").asInt() == 500;
      } catch (IOException notJson) {
        return false;
      }
    };
  }

  @PostMapping("/run")
  Map<String, Object> run(@RequestBody JsonNode request) {
    JsonNode work = request.get("work");
    var options = TransactionOptions.named("bank")
        .withTimeout(Duration.ofMillis(request.get("timeout_ms").asLong()))
        .withMaxAttempts(request.path("attempts").asInt(1))
        .withCalls(CallMode.valueOf(request.path("calls").asText("single").toUpperCase(Locale.ROOT)))
        .withRegistered(request.path("registered").asBoolean());

    return respond(() -> {
      var attempt = new AtomicReference<Transaction>();
      String xid = vow.run(options, () -> {
        attempt.set(vow.current().orElseThrow());
        try {
          worker.run(work);
        } catch (Worker.CallFailed failed) {
          return ""; // The commit fails with the SDK's error for that call.
        }
        return work.size() == 1 && work.has("xa") ? "" : attempt.get().xid();
      });
      return Map.of("outcome", "committed", "xid", xid, "visible", attempt.get().isVisible());
    });
  }

  /** Parses the body itself, because not every conformance program declares its content type. */
  @PostMapping({"/serve", "/serve/unused", "/serve/unshared"})
  ResponseEntity<JsonNode> serve(@RequestBody byte[] body) throws IOException {
    JsonNode work = json.readTree(body);
    Worker.ignoringErrorsIf(work.path("catch").asBoolean(), () -> worker.run(work));
    int status = work.path("status").asInt(200);
    return ResponseEntity.status(status)
        .location(status / 100 == 3 ? URI.create("/serve") : null)
        .contentType(MediaType.APPLICATION_JSON)
        .body(work.get("body"));
  }

  @PostMapping("/local")
  Map<String, Object> local(@RequestBody JsonNode request) {
    transactions.executeWithoutResult(status -> worker.execute(request.get("sql")));
    return Map.of("outcome", "committed");
  }

  @PostMapping("/step")
  ResponseEntity<Object> step(@RequestBody JsonNode request) {
    worker.execute(request.get("execute"));
    return request.get("refuse").asBoolean()
        ? ResponseEntity.status(422).body(Map.of("reason", "refused"))
        : ResponseEntity.status(201).body(request.get("compensate"));
  }

  @PostMapping("/compensation")
  void compensate(@RequestBody JsonNode request) {
    worker.execute(request.get("input").get("compensate"));
  }

  @PostMapping("/start")
  Map<String, Object> start(@RequestBody JsonNode request) {
    Saga saga = Saga.of(request.get("saga").toString()).withInput(request.get("input"));
    return respond(() -> Map.of("id", vow.sagas().start(saga.withKey(request.get("key").asText()))));
  }

  @PostMapping("/signal")
  Map<String, Object> signal(@RequestBody JsonNode request) {
    return respond(() -> Map.of("result",
        lowerCase(vow.sagas().signal(request.get("id").asText(), request.get("signal").asText(), request.get("body")))));
  }

  @PostMapping("/wait")
  Map<String, Object> waitForSaga(@RequestBody JsonNode request) {
    return respond(() -> {
      Duration timeout = Duration.ofMillis(request.get("timeout_ms").asLong());
      Sagas.Status status = vow.sagas().waitFor(request.get("id").asText(), timeout);
      JsonNode result = Objects.requireNonNullElse(status.resultAs(JsonNode.class), json.nullNode());
      return Map.of("state", lowerCase(status.state()), "result", result);
    });
  }

  /** A lock outlives its request. A thread of its own keeps the SDK from taking the next request for its holder. */
  @PostMapping("/lock")
  Map<String, Object> lock(@RequestBody JsonNode request) {
    Supplier<Map<String, Object>> acquire = () -> {
      Duration timeout = Duration.ofMillis(request.get("wait_ms").asLong());
      NamedLock lock = vow.locks().acquire(request.get("name").asText(), timeout);
      locks.put(lock.name(), lock);
      return Map.of("token", Long.toString(lock.token()));
    };
    return CompletableFuture.supplyAsync(() -> respond(acquire), task -> new Thread(task).start()).join();
  }

  @PostMapping("/unlock")
  Map<String, Object> unlock(@RequestBody JsonNode request) {
    locks.get(request.get("name").asText()).close();
    return Map.of();
  }

  @PostMapping("/fenced")
  Map<String, Object> fenced(@RequestBody JsonNode request) {
    String name = request.get("name").asText();
    return respond(() -> transactions.execute(status -> {
      if (request.has("token")) {
        worker.resource().fence(name, request.get("token").asLong());
      } else {
        worker.resource().fence(locks.get(name));
      }
      worker.execute(request.get("sql"));
      return Map.of("outcome", "committed");
    }));
  }

  private static Map<String, Object> respond(Supplier<Map<String, Object>> action) {
    try {
      return action.get();
    } catch (VowException error) {
      return Map.of("outcome", lowerCase(error.outcome()), "code", error.code(), "remedy", error.remedy(),
          "message", error.getMessage(), "retryable", error.isRetryable());
    } catch (RuntimeException error) {
      return Map.of("outcome", "rolled_back", "code", "", "remedy", "", "message", error.toString(), "retryable", false);
    }
  }

  private static String lowerCase(Enum<?> constant) {
    return constant.name().toLowerCase(Locale.ROOT);
  }
}
