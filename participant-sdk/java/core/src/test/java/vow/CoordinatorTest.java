package vow;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import vow.internal.Coordinator;
import vow.internal.Deadline;
import vow.internal.Json;
import vow.internal.Request;

class CoordinatorTest {
  @Test
  void waitOfACommitAtAFrozenLeaderIsNoOutage() throws IOException {
    // The commit gets no response. The next two attempts, which are a full round, fall into the election.
    var attempts = new AtomicInteger();
    HttpServer node = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    node.createContext("/commit", exchange -> {});
    node.createContext("/begin", exchange -> {
      byte[] body = "{\"xid\": \"new\"}".getBytes(UTF_8);
      exchange.sendResponseHeaders(attempts.incrementAndGet() <= 2 ? 421 : 200, body.length);
      exchange.getResponseBody().write(body);
      exchange.close();
    });
    node.start();

    try {
      String endpoint = "127.0.0.1:" + node.getAddress().getPort();
      Coordinator coordinator =
          Vow.builder().endpoints(endpoint).coordinatorTimeout(Duration.ofSeconds(4)).newCoordinator();

      Request commit = Request.post("/commit", Json.object().put("wait_finished_ms", 2000));
      coordinator.send(commit, Deadline.after(Duration.ZERO));

      assertEquals("new", coordinator.sendFirst(Request.post("/begin", Json.object())).text("xid"));
    } finally {
      node.stop(0);
    }
  }
}
