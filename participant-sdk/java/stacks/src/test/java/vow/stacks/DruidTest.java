package vow.stacks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.alibaba.druid.pool.DruidDataSource;
import java.sql.SQLException;
import java.util.UUID;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.springframework.context.annotation.Bean;
import org.springframework.jdbc.core.JdbcTemplate;
import vow.Vow;

/** Druid's filter {@code wall} rejects scripts, XA and most other statements that an application rarely sends. */
class DruidTest extends StackTest {
  static class Pool {
    @Bean
    DruidDataSource dataSource() throws SQLException {
      var pool = new DruidDataSource();
      pool.setUrl(jdbcUrl(ORDERS));
      pool.setMaxActive(1); // Each statement meets the session that the previous one has left.
      pool.setFilters("stat,wall");
      return pool;
    }
  }

  @Test
  void filterAppliesOnlyToTheApplication() {
    try (var context = application(Pool.class).run()) {
      Vow vow = context.getBean(Vow.class);
      DataSource orders = context.getBean(DataSource.class);

      rollBack(context, () -> insert(orders, "declined"));
      vow.run("prepared", () -> {
        insert(orders, "prepared");
        vow.resource("orders").once("billing", UUID.randomUUID().toString());
        vow.current().orElseThrow().xid(); // It rules out a commit in one phase.
      });
      assertThatThrownBy(() -> vow.run("injection", () -> new JdbcTemplate(orders).execute("select 1; select 2")))
          .hasStackTraceContaining("sql injection violation");
      insert(orders, "alone");
    }

    assertThat(committed(ORDERS)).containsExactly("alone", "prepared");
  }

  @Test
  void poolReplacesAConnectionThatTheDeadlineHasClosed() {
    try (var context = application(Pool.class).run("--vow.timeout=2s")) {
      DataSource orders = context.getBean(DataSource.class);
      assertThatThrownBy(() -> context.getBean(Vow.class).run("slow", () -> {
        insert(orders, "slow");
        new JdbcTemplate(orders).execute(IS_POSTGRES ? "select pg_sleep(60)" : "select 1 from item for update");
        Thread.sleep(2500);
      })).hasMessageContaining("VOW-5006");

      insert(orders, "alone");
    }

    assertThat(committed(ORDERS)).containsExactly("alone");
  }
}
