package vow.stacks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.function.Consumer;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Primary;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import vow.Vow;
import vow.spring.VowTransactionManager;

/** The settings for code that was written for Seata or Atomikos. */
class MigrationTest extends StackTest {
  static class Methods {
    @Transactional(propagation = Propagation.REQUIRES_NEW)
    public void requiresNew(Runnable work) {
      work.run();
    }

    @Transactional(propagation = Propagation.REQUIRES_NEW, label = VowTransactionManager.INDEPENDENT)
    public void independent(Runnable work) {
      work.run();
    }
  }

  static class Pools {
    @Bean
    @Primary
    DataSource dataSource() {
      return new DriverManagerDataSource(jdbcUrl(ORDERS));
    }

    @Bean
    DataSource stock() {
      return new DriverManagerDataSource(jdbcUrl(STOCK));
    }
  }

  @Test
  void writeWithRequiresNewFailsUnlessItIsDeclaredIndependent() {
    try (var context = application(Methods.class).run("--vow.reject-requires-new=true")) {
      Methods methods = context.getBean(Methods.class);
      DataSource orders = context.getBean(DataSource.class);
      Runnable nestedWrite = () -> methods.requiresNew(() -> methods.requiresNew(() -> insert(orders, "escaped")));

      assertThatThrownBy(() -> context.getBean(Vow.class).run("order", () -> assertThatThrownBy(nestedWrite::run)))
          .hasMessageContainingAll("REQUIRES_NEW", "vow.independent");

      rollBack(context, () -> {
        methods.requiresNew(() -> new JdbcTemplate(orders).queryForList("select * from item"));
        methods.independent(() -> insert(orders, "audit"));
      });
      locally(context, () -> methods.requiresNew(() -> insert(orders, "local")));
    }

    assertThat(committed(ORDERS)).containsExactly("audit", "local");
  }

  @Test
  void plainTransactionCoversTwoDatabases() {
    try (var context = application(Pools.class).run("--vow.resources.stock=stock", "--vow.xa-for-local=true")) {
      Consumer<String> insertTwice = item -> {
        insert(context.getBean("dataSource", DataSource.class), item);
        insert(context.getBean("stock", DataSource.class), item);
      };

      locally(context, () -> insertTwice.accept("lamp"));
      assertThatThrownBy(() -> locally(context, () -> {
        insertTwice.accept("declined");
        throw new Declined();
      })).isInstanceOf(Declined.class);
    }

    assertThat(committed(ORDERS)).containsExactly("lamp");
    assertThat(committed(STOCK)).containsExactly("lamp");
  }

  @Test
  void plainTransactionOnOneDatabaseNeedsNoCoordinator() {
    try (var context = application().run("--vow.xa-for-local=true", "--vow.endpoints=127.0.0.1:1")) {
      locally(context, () -> insert(context.getBean(DataSource.class), "lamp"));
    }

    assertThat(committed(ORDERS)).containsExactly("lamp");
  }
}
