package vow.stacks;

import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import javax.sql.DataSource;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.support.TransactionTemplate;
import vow.Vow;
import vow.junit.VowCluster;

/** The base of the tests that start an application of their own. tests/clients/java_sdk provides the databases. */
abstract class StackTest {
  static final URI ORDERS = variable("ORDERS_DATABASE");
  static final URI STOCK = variable("STOCK_DATABASE");
  static final boolean IS_POSTGRES = ORDERS.getScheme().equals("postgresql");

  @RegisterExtension
  static VowCluster cluster = new VowCluster().database("orders", ORDERS.toString()).database("stock", STOCK.toString());

  /** The failure of an application. */
  static final class Declined extends RuntimeException {}

  @EnableAutoConfiguration
  static class Application {}

  @BeforeEach
  void emptyTables() {
    direct(ORDERS).update("delete from item");
    direct(STOCK).update("delete from item");
  }

  static SpringApplicationBuilder application(Class<?>... beans) {
    return new SpringApplicationBuilder(Application.class)
        .sources(beans)
        .web(WebApplicationType.NONE)
        .properties("spring.datasource.url=" + jdbcUrl(ORDERS), "vow.resources.dataSource=orders");
  }

  static String jdbcUrl(URI database) {
    return "jdbc:%s://%s:%d%s?user=%s".formatted(
        database.getScheme(), database.getHost(), database.getPort(), database.getPath(), database.getUserInfo());
  }

  /** Returns a template whose connections bypass the application. */
  static JdbcTemplate direct(URI database) {
    return new JdbcTemplate(new DriverManagerDataSource(jdbcUrl(database)));
  }

  static List<String> committed(URI database) {
    return direct(database).queryForList("select name from item order by name", String.class);
  }

  static void insert(DataSource source, String name) {
    new JdbcTemplate(source).update("insert into item values (?, 0)", name);
  }

  /** Runs the work as {@code @Transactional} does. */
  static void locally(ApplicationContext context, Runnable work) {
    new TransactionTemplate(context.getBean(PlatformTransactionManager.class))
        .executeWithoutResult(status -> work.run());
  }

  /** Runs the work in a transaction that then fails. */
  static void rollBack(ApplicationContext context, Runnable work) {
    assertThatThrownBy(() -> context.getBean(Vow.class).run("declined", () -> {
      work.run();
      throw new Declined();
    })).isInstanceOf(Declined.class);
  }

  static void eventually(Runnable assertion) {
    await().atMost(Duration.ofSeconds(30)).pollDelay(Duration.ZERO).untilAsserted(assertion::run);
  }

  private static URI variable(String name) {
    return URI.create(
        Objects.requireNonNull(System.getenv(name), "run these tests with ./dev test --clients --filter java_sdk"));
  }
}
