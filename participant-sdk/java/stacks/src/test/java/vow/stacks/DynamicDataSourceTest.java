package vow.stacks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.baomidou.dynamic.datasource.annotation.DS;
import com.baomidou.dynamic.datasource.annotation.DSTransactional;
import java.util.List;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.apache.ibatis.annotations.Select;
import org.apache.ibatis.session.SqlSessionFactory;
import org.junit.jupiter.api.Test;
import org.mybatis.spring.SqlSessionFactoryBean;
import org.mybatis.spring.SqlSessionTemplate;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import vow.Vow;

/** The one DataSource bean of baomidou's dynamic-datasource selects its database by the annotation {@code @DS}. */
class DynamicDataSourceTest extends StackTest {
  private static final String[] ENLISTED = {"--vow.resources.orders=orders", "--vow.resources.stock=stock"};

  interface Items {
    @Select("select name from item")
    List<String> names();
  }

  static class Repository {
    private final DataSource router;
    private final Items items;

    Repository(DataSource router, SqlSessionFactory sessions) {
      this.router = router;
      this.items = new SqlSessionTemplate(sessions).getMapper(Items.class);
    }

    @DS("orders")
    public void insertOrder() {
      insert(router, "order");
    }

    @DS("stock")
    public void insertStock() {
      insert(router, "stock");
    }

    @DS("orders")
    public List<String> orders() {
      return items.names();
    }

    @DS("stock")
    public List<String> stock() {
      return items.names();
    }

    @DSTransactional
    public void insertInOwnTransaction() {
      insert(router, "own");
    }
  }

  static class MyBatis {
    @Bean
    SqlSessionFactory sessions(DataSource router) throws Exception {
      var factory = new SqlSessionFactoryBean();
      factory.setDataSource(router);
      factory.getObject().getConfiguration().addMapper(Items.class);
      return factory.getObject();
    }
  }

  @Test
  void transactionFollowsTheAnnotation() {
    try (var context = start(ENLISTED)) {
      Repository repository = context.getBean(Repository.class);
      rollBack(context, () -> insertIntoBoth(context));

      context.getBean(Vow.class).run("both", () -> {
        insertIntoBoth(context);
        assertThat(repository.orders()).containsExactly("order");
        assertThat(repository.stock()).containsExactly("stock");
      });
      assertThatThrownBy(() -> context.getBean(Vow.class).run("nested", repository::insertInOwnTransaction))
          .hasMessageContaining("@DSTransactional");
    }

    assertThat(committed(ORDERS)).containsExactly("order");
    assertThat(committed(STOCK)).containsExactly("stock");
  }

  @Test
  void targetThatIsNotEnlistedCannotJoin() {
    try (var context = start(ENLISTED[0])) {
      assertThatThrownBy(() -> context.getBean(Vow.class).run("both", () -> insertIntoBoth(context)))
          .hasMessageContainingAll("VOW-5067", "stock");
    }
    assertThat(committed(ORDERS)).isEmpty();
  }

  @Test
  void routerIsNoResourceAndCannotServeJpa() {
    assertThatThrownBy(() -> start("--vow.resources.dataSource=orders")).hasStackTraceContaining("[orders, stock]");
    assertThatThrownBy(() -> start("--spring.autoconfigure.exclude=")).hasStackTraceContaining("JPA cannot follow @DS");
  }

  @Test
  void exemptRouterSelectsEachDatabase() {
    try (var context = start("--vow.exempt=dataSource")) {
      insertIntoBoth(context);
    }

    assertThat(committed(ORDERS)).containsExactly("order");
    assertThat(committed(STOCK)).containsExactly("stock");
  }

  private static ConfigurableApplicationContext start(String... settings) {
    Stream<String> router = Stream.of("enabled=true", "primary=orders", "datasource.orders.url=" + jdbcUrl(ORDERS),
        "datasource.stock.url=" + jdbcUrl(STOCK)).map(setting -> "--spring.datasource.dynamic." + setting);

    return new SpringApplicationBuilder(Application.class, Repository.class, MyBatis.class)
        .web(WebApplicationType.NONE)
        .run(Stream.concat(router, Stream.of(settings)).toArray(String[]::new));
  }

  private static void insertIntoBoth(ConfigurableApplicationContext context) {
    context.getBean(Repository.class).insertOrder();
    context.getBean(Repository.class).insertStock();
  }
}
