package vow.tests;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import com.zaxxer.hikari.HikariDataSource;
import java.net.URI;
import java.util.Map;
import javax.sql.DataSource;
import org.h2.jdbcx.JdbcDataSource;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionTemplate;
import vow.TransactionOptions;
import vow.Vow;
import vow.spring.VowAutoConfiguration;
import vow.spring.VowTransactional;

/** Mistakes in the configuration, and applications without a coordinator or an agent. */
class ConfigurationTest {
  private final ApplicationContextRunner application = new ApplicationContextRunner()
      .withConfiguration(AutoConfigurations.of(VowAutoConfiguration.class))
      .withBean("dataSource", HikariDataSource.class, () -> Shop.pool(Servers.ORDERS))
      .withPropertyValues("vow.resources.dataSource=orders", "vow.endpoints=" + Servers.CLUSTER.endpoints());
  private final ApplicationContextRunner withStock =
      application.withBean("stock", HikariDataSource.class, () -> Shop.pool(Servers.STOCK));

  static class Unreachable {
    @VowTransactional
    private void placeOrder() {}
  }

  @Transactional(propagation = Propagation.REQUIRES_NEW)
  static class Bypassing {
    @VowTransactional
    public void placeOrder() {}
  }

  static class OwnManager {
    @Bean
    JdbcTransactionManager own(DataSource dataSource) {
      return new JdbcTransactionManager(dataSource);
    }
  }

  static class Router extends AbstractRoutingDataSource {
    static String key = "orders";

    Router() {
      setTargetDataSources(Map.of("orders", unpooled(Servers.ORDERS, ""), "stock", unpooled(Servers.STOCK, "")));
      afterPropertiesSet();
    }

    @Override
    protected Object determineCurrentLookupKey() {
      return key;
    }
  }

  @BeforeEach
  void emptyTables() {
    ShopTest.ORDERS.update("delete from item");
    ShopTest.STOCK.update("delete from item");
  }

  @Test
  void mistakesFailTheStart() {
    assertFailsToStart(application.withPropertyValues("vow.resources.orders=dataSource"), "is one of [dataSource]");
    assertFailsToStart(application.withPropertyValues("vow.host=payments"), "vow.host");
    assertFailsToStart(application.withPropertyValues("vow.hosts=http://payments"), "not a URL");
    assertFailsToStart(application.withPropertyValues("vow.call-header=X-Token: ${MISSING}"), "set the variables");
    assertFailsToStart(application.withPropertyValues("vow.ca-file=/missing"), "cannot load the files for TLS");
    assertFailsToStart(application.withBean(Unreachable.class), "has no effect on private");
    assertFailsToStart(application.withBean(Bypassing.class), "bypasses @VowTransactional");
    assertFailsToStart(application.withUserConfiguration(OwnManager.class), "competes with Vow's");
  }

  @Test
  void routerIsNoResourceEvenBehindAProxy() {
    var enlisting = application.withPropertyValues("vow.resources.router=stock");
    assertFailsToStart(enlisting.withBean("router", DataSource.class, Router::new), "a resource is one database");
    assertFailsToStart(
        enlisting.withBean("router", DataSource.class, () -> new LazyConnectionDataSourceProxy(new Router())),
        "a resource is one database");
  }

  @Test
  void localTransactionKeepsTheTargetOfItsBegin() {
    new ApplicationContextRunner()
        .withConfiguration(AutoConfigurations.of(VowAutoConfiguration.class))
        .withBean("router", Router.class, Router::new)
        .run(context -> locally(context, () -> {
          Router.key = "stock"; // as an aspect does around a method that reads from a replica
          new JdbcTemplate(context.getBean(DataSource.class)).queryForList("select * from item");
          Router.key = "orders";
          insert(context, "router", "order");
        }));

    assertThat(ShopTest.committed()).containsExactly("order");
  }

  @Test
  void driverDoesNotReconnectInATransaction() {
    assumeFalse(Servers.IS_POSTGRES);
    Vow vow = Vow.builder().endpoints(Servers.CLUSTER.endpoints()).build();
    var jdbc = new JdbcTemplate(vow.enlist("orders", unpooled(Servers.ORDERS, "&autoReconnect=true")));

    ShopTest.swallow(() -> vow.run(TransactionOptions.named("lost"), () -> {
      ShopTest.ORDERS.execute("kill " + jdbc.queryForObject("select connection_id()", Long.class));
      ShopTest.swallow(() -> jdbc.queryForList("select sleep(60)"));
      return jdbc.update("insert into item values ('alone', 0)");
    }));
    assertThat(ShopTest.committed()).isEmpty();
  }

  @Test
  void localWorkNeedsNoCoordinator() {
    withStock.withPropertyValues("vow.resources.stock=stock", "vow.coordinator-timeout=200ms")
        .withPropertyValues("vow.endpoints=127.0.0.1:1")
        .run(context -> {
          assertThatThrownBy(() -> insertIntoBoth(context))
              .hasMessageContainingAll("VOW-5001", "127.0.0.1:1", "vow.endpoints");
          assertThat(context.getBean(Vow.class).probe()).isPresent();

          insert(context, "dataSource", "alone");
          locally(context, () -> insert(context, "dataSource", "local"));
          assertThat(ShopTest.committed()).containsExactly("alone", "local");
        });
  }

  @Test
  void misspelledResourceLeavesNothingPrepared() {
    withStock.withPropertyValues("vow.resources.stock=stok").run(context -> {
      assertThatThrownBy(() -> insertIntoBoth(context)).hasMessageContainingAll("VOW-5175", "stok", "vow agent");

      assertThat(ShopTest.ORDERS.queryForList(Servers.IS_POSTGRES ? "select gid from pg_prepared_xacts" : "XA RECOVER"))
          .isEmpty();
      assertThat(ShopTest.committed()).isEmpty();
    });
  }

  @Test
  void unlistedDataSourceIsLocalUnlessItIsExempt() {
    withStock.run(context -> {
      assertThatThrownBy(() -> insertIntoBoth(context)).hasMessageContainingAll("VOW-5067", "vow.resources.stock");
      ShopTest.swallow(() -> locally(context, () -> {
        insert(context, "stock", "reverted");
        throw new ShopTest.Declined();
      }));
      assertThat(ShopTest.committedStock()).isEmpty();
    });

    withStock.withPropertyValues("vow.exempt=stock").run(ConfigurationTest::insertIntoBoth);
    assertThat(ShopTest.committedStock()).containsExactly("both");
  }

  @Test
  void embeddedDatabaseOfATestSupportsLocalTransactions() {
    var embedded = new JdbcDataSource();
    embedded.setUrl("jdbc:h2:mem:test;DB_CLOSE_DELAY=-1");
    new JdbcTemplate(embedded).execute("create table item (name varchar(20), quantity int)");

    application.withBean("stock", DataSource.class, () -> embedded)
        .withPropertyValues("vow.resources.stock=stock")
        .run(context -> {
          context.getBean(Vow.class).run("alone", () -> insert(context, "stock", "alone"));
          assertThatThrownBy(() -> insertIntoBoth(context)).hasMessageContaining("VOW-5061");
          assertThat(new JdbcTemplate(embedded).queryForList("select name from item", String.class))
              .containsExactly("alone");
        });
  }

  private static DataSource unpooled(URI database, String parameters) {
    return new DriverManagerDataSource(Servers.jdbcUrl(database) + parameters);
  }

  private static void assertFailsToStart(ApplicationContextRunner runner, String text) {
    runner.run(context -> assertThat(context).getFailure().hasStackTraceContaining(text));
  }

  private static void insertIntoBoth(ApplicationContext context) {
    context.getBean(Vow.class).run("both", () -> {
      insert(context, "dataSource", "both");
      insert(context, "stock", "both");
    });
  }

  private static void insert(ApplicationContext context, String dataSource, String name) {
    new JdbcTemplate(context.getBean(dataSource, DataSource.class)).update("insert into item values (?, 0)", name);
  }

  private static void locally(ApplicationContext context, Runnable work) {
    new TransactionTemplate(context.getBean(PlatformTransactionManager.class))
        .executeWithoutResult(status -> work.run());
  }
}
