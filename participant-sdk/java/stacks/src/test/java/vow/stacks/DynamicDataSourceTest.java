package vow.stacks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.baomidou.dynamic.datasource.annotation.DS;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import vow.Vow;

/** The one DataSource bean of baomidou's dynamic-datasource selects its database by the annotation {@code @DS}. */
class DynamicDataSourceTest extends StackTest {
  static class Repository {
    private final DataSource router;

    Repository(DataSource router) {
      this.router = router;
    }

    @DS("orders")
    public void insertOrder() {
      insert(router, "order");
    }

    @DS("stock")
    public void insertStock() {
      insert(router, "stock");
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"--vow.resources.dataSource=orders", "--vow.enabled=true"})
  void routerFailsTheStartWhetherOrNotItIsEnlisted(String setting) {
    assertThatThrownBy(() -> {
      try (var context = start(setting)) {
        context.getBean(Vow.class).run("both", () -> insertIntoBoth(context));
      }
      throw new AssertionError("orders has " + committed(ORDERS) + ", and stock has " + committed(STOCK));
    }).hasMessageContainingAll("VOW-5004", "dynamic-datasource", "vow.exempt");
  }

  @Test
  void exemptRouterSelectsEachDatabase() {
    try (var context = start("--vow.exempt=dataSource")) {
      insertIntoBoth(context);
    }

    assertThat(committed(ORDERS)).containsExactly("order");
    assertThat(committed(STOCK)).containsExactly("stock");
  }

  private static ConfigurableApplicationContext start(String setting) {
    return new SpringApplicationBuilder(Application.class, Repository.class)
        .web(WebApplicationType.NONE)
        .run(setting, "--spring.datasource.dynamic.enabled=true", "--spring.datasource.dynamic.primary=orders",
            "--spring.datasource.dynamic.datasource.orders.url=" + jdbcUrl(ORDERS),
            "--spring.datasource.dynamic.datasource.stock.url=" + jdbcUrl(STOCK));
  }

  private static void insertIntoBoth(ConfigurableApplicationContext context) {
    context.getBean(Repository.class).insertOrder();
    context.getBean(Repository.class).insertStock();
  }
}
