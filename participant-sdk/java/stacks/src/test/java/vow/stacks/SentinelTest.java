package vow.stacks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.alibaba.cloud.sentinel.annotation.SentinelRestTemplate;
import com.alibaba.csp.sentinel.slots.block.flow.FlowRule;
import com.alibaba.csp.sentinel.slots.block.flow.FlowRuleManager;
import java.net.URI;
import java.util.List;
import javax.sql.DataSource;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.springframework.boot.WebApplicationType;
import org.springframework.cloud.openfeign.EnableFeignClients;
import org.springframework.cloud.openfeign.FeignClient;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestTemplate;
import vow.Vow;

/** Sentinel blocks a request before the HTTP client sees it, and returns a substitute for the response. */
@SuppressWarnings("removal") // RestTemplate, in Spring 7.1
class SentinelTest extends StackTest {
  private static ConfigurableApplicationContext context;
  private static URI address;

  @FeignClient(name = "payments", url = "http://127.0.0.1", fallback = Unavailable.class)
  public interface Payments {
    @PostMapping("/charges")
    String charge(URI service);

    @PostMapping("/charges")
    List<Integer> chargeAndMisread(URI service);

    @PostMapping("/refunds")
    void refund(URI service);

    default String refundAndCharge(URI service) {
      refund(service);
      return charge(service);
    }

    default String currency() {
      return "EUR";
    }
  }

  public static class Unavailable implements Payments {
    @Override
    public String charge(URI service) {
      return "fallback";
    }

    @Override
    public List<Integer> chargeAndMisread(URI service) {
      return List.of();
    }

    @Override
    public void refund(URI service) {}
  }

  @RestController
  @EnableFeignClients(clients = Payments.class)
  static class Service {
    @Bean
    @SentinelRestTemplate
    static RestTemplate template() {
      return new RestTemplate();
    }

    @PostMapping("/charges")
    String charge() {
      insert(context.getBean(DataSource.class), "charge");
      return "charged";
    }

    @PostMapping("/refunds")
    void refund() {
      insert(context.getBean(DataSource.class), "refund");
    }
  }

  private final Payments payments = context.getBean(Payments.class);

  @BeforeAll
  static void start() {
    context = application(Service.class, Unavailable.class)
        .web(WebApplicationType.SERVLET)
        .run("--server.port=0", "--spring.cloud.sentinel.enabled=true", "--feign.sentinel.enabled=true",
            "--vow.separate-hosts=127.0.0.1", // The application calls itself, and writes other rows there.
            "--vow.trusted-header=X-Token: test", "--vow.call-header=X-Token: test");
    address = URI.create("http://127.0.0.1:" + context.getEnvironment().getProperty("local.server.port"));
  }

  @AfterAll
  static void stop() {
    context.close();
  }

  @AfterEach
  void unblock() {
    FlowRuleManager.loadRules(List.of());
  }

  @Test
  void admittedCallsCommitWithTheCaller() {
    placeOrder(() -> {
      assertThat(payments.refundAndCharge(address) + payments.currency()).isEqualTo("chargedEUR");
      assertThat(committed(ORDERS)).isEmpty();
    });

    assertThat(committed(ORDERS)).containsExactly("charge", "order", "refund");
  }

  @Test
  void blockedFeignCallPreventsTheCommit() {
    block("POST:http://127.0.0.1/charges");

    assertFails("VOW-5007", () -> assertThat(payments.charge(address)).isEqualTo("fallback"));
    assertFails("VOW-5007", () -> assertThat(payments.refundAndCharge(address)).isEqualTo("fallback"));
    assertThatThrownBy(() -> locally(context, () -> payments.charge(address))).hasMessageContaining("VOW-5007");
  }

  @Test
  void fallbackForAnUnreadableResponsePreventsTheCommit() {
    assertFails("VOW-5007", () -> assertThat(payments.chargeAndMisread(address)).isEmpty());
  }

  @Test
  void fallbackOutsideATransactionIsUnchanged() {
    block("POST:http://127.0.0.1/charges");
    assertThat(payments.charge(address)).isEqualTo("fallback");
  }

  @Test
  void blockedRestTemplatePreventsTheCommit() {
    block("POST:" + address + "/charges");
    assertFails(
        "VOW-5009", () -> context.getBean(RestTemplate.class).postForObject(address + "/charges", null, String.class));
  }

  private static void block(String resource) {
    FlowRuleManager.loadRules(List.of(new FlowRule(resource).setCount(0)));
  }

  private static void placeOrder(Runnable call) {
    context.getBean(Vow.class).run("place-order", () -> {
      insert(context.getBean(DataSource.class), "order");
      call.run();
    });
  }

  private static void assertFails(String code, Runnable call) {
    assertThatThrownBy(() -> placeOrder(call)).hasMessageContaining(code);
    assertThat(committed(ORDERS)).isEmpty();
  }
}
