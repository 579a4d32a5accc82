package vow.stacks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeFalse;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.zaxxer.hikari.HikariDataSource;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import javax.sql.DataSource;
import org.apache.shardingsphere.driver.api.ShardingSphereDataSourceFactory;
import org.apache.shardingsphere.single.config.SingleRuleConfiguration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.jdbc.core.JdbcTemplate;
import vow.TransactionOptions;
import vow.Vow;

/** The connections of ShardingSphere-JDBC cannot abort, and closing one returns its session to the pool beneath. */
class ShardingSphereTest extends StackTest {
  private final HikariDataSource pool = new HikariDataSource();
  private final Vow vow = Vow.builder().endpoints(cluster.endpoints()).timeout(Duration.ofMinutes(1)).build();
  private DataSource sharded;
  private DataSource orders;

  @BeforeEach
  void enlist() throws SQLException {
    pool.setJdbcUrl(jdbcUrl(ORDERS));
    pool.setUsername(ORDERS.getUserInfo());
    pool.setMaximumPoolSize(1); // Each statement meets the session that the previous one has left.

    var tables = new SingleRuleConfiguration(List.of("*.*"), null);
    sharded = ShardingSphereDataSourceFactory.createDataSource("orders", pool, List.of(tables), new Properties());
    orders = vow.enlist("orders", sharded);
  }

  @AfterEach
  void close() throws Exception {
    vow.close();
    ((AutoCloseable) sharded).close();
  }

  @Test
  void writeAfterAFailedBeginCommits() {
    assumeTrue(IS_POSTGRES); // ShardingSphere cannot parse the statements that begin a branch there.
    assertThatThrownBy(() -> vow.run("unparsed", () -> insert(orders, "unparsed"))).hasMessageContaining("syntax");

    insert(orders, "alone");
    assertThat(committed(ORDERS)).containsExactly("alone");
  }

  @Test
  void writeAfterACancelledStatementCommits() {
    assumeFalse(IS_POSTGRES);
    assertThatThrownBy(() -> vow.run(brief(), () -> {
      insert(orders, "cancelled");
      return new JdbcTemplate(orders).queryForList("select sleep(60)");
    })).hasMessageContaining("VOW-5006");

    assertSessionIsUsable();
  }

  @Test
  void writeAfterALostSessionCommits() {
    assumeFalse(IS_POSTGRES);
    assertThatThrownBy(() -> vow.run(TransactionOptions.named("lost"), () -> {
      insert(orders, "lost");
      direct(ORDERS).execute("kill " + new JdbcTemplate(orders).queryForObject("select connection_id()", Long.class));
      return null;
    })).hasMessageContaining("VOW-");

    assertSessionIsUsable();
  }

  @Test
  void writeAfterAFailedPrepareCommits() {
    assumeFalse(IS_POSTGRES);
    DataSource misspelled = vow.enlist("ordres", sharded);
    assertThatThrownBy(() -> vow.run("unregistered", () -> {
      insert(misspelled, "unprepared");
      vow.current().orElseThrow().xid(); // It rules out a commit in one phase.
    })).hasMessageContaining("VOW-5175");

    assertSessionIsUsable();
  }

  @Test
  void sessionThatCannotBeRestoredStaysOutOfThePool() {
    assumeFalse(IS_POSTGRES);
    vow.run("reset", () -> {
      insert(orders, "reset");
      new JdbcTemplate(orders).execute("set @vow_autocommit = 'invalid'"); // The SDK has saved the setting there.
      vow.current().orElseThrow().xid(); // The cleanup must not roll back the prepared branch.
    });
    pool.setMaximumPoolSize(2);

    insert(orders, "alone");
    assertThat(committed(ORDERS)).containsExactly("alone", "reset");
  }

  private static TransactionOptions brief() {
    return TransactionOptions.named("brief").withTimeout(Duration.ofSeconds(5));
  }

  private void assertSessionIsUsable() {
    insert(orders, "alone");
    assertThat(committed(ORDERS)).containsExactly("alone");

    vow.run("later", () -> insert(orders, "later"));
    assertThat(committed(ORDERS)).containsExactly("alone", "later");
  }
}
