package vow.stacks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import javax.sql.DataSource;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import vow.CallMode;
import vow.TransactionOptions;
import vow.Vow;

/**
 * The promises of a call, whichever protocol carries it. The service writes to the stock, and the caller to the orders.
 */
abstract class RpcTest extends StackTest {
  static final String SECRET = "X-Service-Token: secret";

  ConfigurableApplicationContext caller;
  ConfigurableApplicationContext service;

  /**
   * Inserts the item in the service. Afterwards, "missing" fails with the expected status, and "late" leaves its
   * thread.
   */
  abstract void reserve(String item);

  abstract int statusOfMissing();

  static SpringApplicationBuilder serviceApplication(Class<?>... beans) {
    return new SpringApplicationBuilder(Application.class)
        .sources(beans)
        .web(WebApplicationType.NONE)
        .properties("spring.datasource.url=" + jdbcUrl(STOCK), "vow.resources.dataSource=stock",
            "vow.trusted-header=" + SECRET);
  }

  @AfterEach
  void stop() {
    caller.close();
    service.close();
  }

  @Test
  void callSharesTheOutcome() {
    Vow vow = caller.getBean(Vow.class);
    rollBack(caller, () -> order("declined"));
    vow.run("order", () -> order("lamp"));
    reserve("alone");

    // The service's failure prevents the commit even if the caller catches it, unless the caller expects it.
    assertThatThrownBy(() -> vow.run("ignored", () -> assertThatThrownBy(() -> order("missing"))))
        .hasMessageContaining("VOW-5020");
    vow.run("expected", () -> vow.current().orElseThrow().expecting(List.of(statusOfMissing()),
        () -> assertThatThrownBy(() -> order("missing")).hasMessageContaining("no such item")));

    assertThatThrownBy(() -> vow.run("late", () -> order("late"))).hasMessageContaining("before its response");
    assertThatThrownBy(() -> vow.run("twice", () -> List.of("a", "b").forEach(this::reserve)))
        .hasMessageContaining("VOW-5060");
    vow.run(TransactionOptions.named("shared").withCalls(CallMode.SHARED), () -> {
      List.of("a", "b").forEach(this::reserve);
      return null;
    });

    assertThat(committed(ORDERS)).containsExactly("lamp", "missing");
    assertThat(committed(STOCK)).containsExactly("a", "alone", "b", "lamp");
  }

  private void order(String item) {
    insert(caller.getBean(DataSource.class), item);
    reserve(item);
  }
}
