package vow.stacks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import vow.Vow;

/** ShardingSphere-JDBC over two databases, set up as its documentation does it: with a driver's URL under a pool. */
class ShardsTest extends StackTest {
  private static final String SHARD = """
        %s:
          dataSourceClassName: com.zaxxer.hikari.HikariDataSource
          jdbcUrl: %s
          username: %s
      """;
  private static final String RULES = """
      rules:
      - !SHARDING
        tables:
          item:
            actualDataNodes: shard${0..1}.item
            databaseStrategy: {standard: {shardingColumn: quantity, shardingAlgorithmName: parity}}
        shardingAlgorithms:
          parity: {type: INLINE, props: {algorithm-expression: "shard${quantity % 2}"}}
      """;

  @TempDir Path directory;

  @Test
  void statementsOnBothShardsShareTheOutcome() throws IOException {
    try (var context = start("--vow.resources.shard0=orders", "--vow.resources.shard1=stock")) {
      var jdbc = new JdbcTemplate(context.getBean(DataSource.class));
      Runnable work = () -> {
        jdbc.update("insert into item (name, quantity) values ('even', 0), ('odd', 1)");
        assertThat(jdbc.update("update item set name = upper(name)")).isEqualTo(2);
        assertThat(jdbc.queryForList("select name from item order by name", String.class)).containsExactly("EVEN", "ODD");
      };

      rollBack(context, work);
      assertThat(committed(STOCK)).isEmpty();

      context.getBean(Vow.class).run("both", work::run);
      locally(context, () -> jdbc.update("insert into item (name, quantity) values ('local', 2)"));
      jdbc.update("insert into item (name, quantity) values ('alone', 3)");
    }

    assertThat(committed(ORDERS)).containsExactlyInAnyOrder("EVEN", "local");
    assertThat(committed(STOCK)).containsExactlyInAnyOrder("ODD", "alone");
  }

  @Test
  void routerIsNoResource() {
    assertThatThrownBy(() -> start("--vow.resources.dataSource=orders")).hasStackTraceContaining("[shard0, shard1]");
  }

  private ConfigurableApplicationContext start(String... settings) throws IOException {
    String shards = SHARD.formatted("shard0", jdbcUrl(ORDERS), ORDERS.getUserInfo())
        + SHARD.formatted("shard1", jdbcUrl(STOCK), STOCK.getUserInfo());
    Path file = Files.writeString(directory.resolve("shards.yaml"), "dataSources:\n" + shards + RULES);

    return new SpringApplicationBuilder(Application.class)
        .web(WebApplicationType.NONE)
        .properties("spring.datasource.url=jdbc:shardingsphere:absolutepath:" + file,
            "spring.datasource.driver-class-name=org.apache.shardingsphere.driver.ShardingSphereDriver")
        .run(settings);
  }
}
