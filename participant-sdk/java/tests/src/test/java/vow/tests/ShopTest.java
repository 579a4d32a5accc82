package vow.tests;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.zaxxer.hikari.HikariDataSource;
import jakarta.persistence.EntityManager;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Qualifier;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.web.client.RestClient;
import vow.Vow;
import vow.Work;
import vow.junit.VowCluster;

/** The base of the tests of the running application. They assert on what other connections see in the databases. */
@SpringBootTest(
    webEnvironment = SpringBootTest.WebEnvironment.RANDOM_PORT, properties = "management.tracing.enabled=true")
abstract class ShopTest {
  @RegisterExtension static VowCluster cluster = Servers.CLUSTER;

  /** These connections bypass the application. */
  static final JdbcTemplate ORDERS = new JdbcTemplate(Shop.pool(Servers.ORDERS));
  static final JdbcTemplate STOCK = new JdbcTemplate(Shop.pool(Servers.STOCK));

  /** The failure of an application. */
  static final class Declined extends RuntimeException {}

  @Autowired Vow vow;
  @Autowired Shop.Methods methods;
  @Autowired Shop.Items items;
  @Autowired EntityManager entities;
  @Autowired JdbcTemplate jdbc;
  @Autowired HikariDataSource dataSource;
  @Autowired @Qualifier("stock") HikariDataSource stock;
  @Autowired RestClient.Builder http;
  @Value("${local.server.port}") int port;

  @BeforeEach
  void emptyTables() {
    for (JdbcTemplate database : List.of(ORDERS, STOCK)) {
      database.update("delete from item");
    }
  }

  @AfterEach
  void nothingRemains() {
    String prepared = Servers.IS_POSTGRES ? "select gid from pg_prepared_xacts" : "XA RECOVER";
    eventually(() -> {
      assertThat(ORDERS.queryForList(prepared)).isEmpty();
      assertThat(dataSource.getHikariPoolMXBean().getActiveConnections()).isZero();
    });
  }

  void insert(String name) {
    jdbc.update("insert into item values (?, 0)", name);
  }

  void insertStock(String name) {
    new JdbcTemplate(stock).update("insert into item values (?, 0)", name);
  }

  static List<String> committed() {
    return ORDERS.queryForList("select name from item order by name", String.class);
  }

  static List<String> committedStock() {
    return STOCK.queryForList("select name from item order by name", String.class);
  }

  URI uri(String route, Callable<Object> handler) {
    return URI.create("http://127.0.0.1:" + port + route + Shop.Handlers.register(handler));
  }

  /** Returns the address of a handler that responds with "done". */
  URI uri(Work.Action<Exception> handler) {
    return uri("/handlers/", () -> {
      handler.run();
      return "done";
    });
  }

  /** Runs the handler in a request of its own. */
  void call(Work.Action<Exception> handler) {
    post(uri(handler));
  }

  String post(URI uri) {
    return http.build().post().uri(uri).retrieve().body(String.class);
  }

  /** Runs the work in a transaction that then fails. */
  void rollBack(Work.Action<Exception> work) {
    assertThatThrownBy(() -> methods.distributed(() -> {
      work.run();
      throw new Declined();
    })).isInstanceOf(Declined.class);
  }

  /** Checks that a transaction fails with this text, and commits nothing. */
  void assertFails(String text, Work.Action<Exception> work) {
    assertThatThrownBy(() -> methods.distributed(work)).hasMessageContaining(text);
    assertThat(committed()).isEmpty();
    assertThat(committedStock()).isEmpty();
  }

  static void swallow(ThrowingCallable failing) {
    assertThatThrownBy(failing);
  }

  static void eventually(Runnable assertion) {
    await()
        .atMost(Duration.ofSeconds(30))
        .pollDelay(Duration.ZERO)
        .pollInterval(Duration.ofMillis(20))
        .untilAsserted(assertion::run);
  }
}
