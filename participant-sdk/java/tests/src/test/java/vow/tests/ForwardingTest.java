package vow.tests;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The requests that the servlet filter sends to the holder of a shared branch, whose part a plain server plays. */
class ForwardingTest extends ShopTest {
  private static final String PROCESS = "0".repeat(16);

  private final HttpClient client = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
  private final List<String> received = new CopyOnWriteArrayList<>();
  private HttpServer holder;
  private String xid;

  @BeforeEach
  void startHolder() throws Exception {
    methods.shared(() -> { // This creates the key.
      call(() -> insert("first"));
      xid = vow.current().orElseThrow().xid();
    });

    holder = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    holder.createContext("/", this::respond);
    holder.start();
  }

  @AfterEach
  void stopHolder() {
    holder.stop(0);
  }

  @Test
  void formThatAnEarlierFilterHasParsedArrivesWhole() throws Exception {
    HttpResponse<String> response = send("shop", "/orders?note=query", "note=f%C3%BCr&quantity=2");

    assertThat(received).containsExactly("PUT /orders?note=query 127.0.0.1:" + port + " note=f%C3%BCr&quantity=2");
    assertThat(response.statusCode()).isEqualTo(307);
    assertThat(response.body()).isEqualTo("moved");
    assertThat(response.headers().allValues("Set-Cookie")).containsExactly("a=1", "b=2");
    assertThat(response.headers().allValues("vow-branches")).containsExactly("1.a.0");
  }

  @Test
  void pathCannotChangeTheAddress() throws Exception {
    for (String path : List.of("//other.invalid/orders", "/@other.invalid/", "/a%0D%0AHost:%20other.invalid")) {
      send("shop", path, "a=1");
      assertThat(received.remove(0)).contains("other.invalid").endsWith(" 127.0.0.1:" + port + " a=1");
    }
  }

  @Test
  void holderOfAnotherApplicationIsIgnored() throws Exception {
    assertThat(send("billing", "/orders", "a=1").statusCode()).isEqualTo(404);
    assertThat(received).isEmpty();
  }

  private HttpResponse<String> send(String service, String target, String form) throws Exception {
    String url = "http://127.0.0.1:" + holder.getAddress().getPort();
    String key = ORDERS.queryForObject("select action from vow_branch where branch = 'key'", String.class);
    Mac mac = Mac.getInstance("HmacSHA256");
    mac.init(new SecretKeySpec(key.getBytes(UTF_8), "HmacSHA256"));
    byte[] signature = mac.doFinal(String.join("\n", xid, service, "orders", PROCESS, url).getBytes(UTF_8));

    HttpRequest request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port + target))
        .header("X-Service-Token", "test")
        .header("vow-context", "1." + xid + "." + "1".repeat(16))
        .header("vow-calls", "shared")
        .header("vow-resources", "1,orders=s:" + PROCESS + ":" + HexFormat.of().formatHex(signature, 0, 16) + ":" + url)
        .header("Content-Type", "application/x-www-form-urlencoded")
        .PUT(BodyPublishers.ofString(form))
        .build();
    return client.send(request, BodyHandlers.ofString());
  }

  private void respond(HttpExchange exchange) throws IOException {
    String body = new String(exchange.getRequestBody().readAllBytes(), UTF_8);
    received.add(String.join(" ", exchange.getRequestMethod(), exchange.getRequestURI().toString(),
        exchange.getRequestHeaders().getFirst("Host"), body));

    exchange.getResponseHeaders().add("Location", "/elsewhere");
    exchange.getResponseHeaders().add("vow-branches", "1.a.0");
    exchange.getResponseHeaders().put("Set-Cookie", List.of("a=1", "b=2"));
    exchange.sendResponseHeaders(307, 0); // chunked
    exchange.getResponseBody().write("moved".getBytes(UTF_8));
    exchange.close();
  }
}
