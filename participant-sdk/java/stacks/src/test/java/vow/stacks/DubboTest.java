package vow.stacks;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.ServerSocket;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.apache.dubbo.config.annotation.DubboReference;
import org.apache.dubbo.config.annotation.DubboService;
import org.apache.dubbo.config.spring.context.DubboSpringInitCustomizerHolder;
import org.apache.dubbo.config.spring.context.annotation.EnableDubbo;
import org.apache.dubbo.rpc.RpcContext;
import org.apache.dubbo.rpc.model.FrameworkModel;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import vow.Vow;

/** Dubbo's starter with its default settings. Each application has a framework model of its own, as in two processes. */
public class DubboTest extends RpcTest {
  public interface Stock {
    String reserve(String item);
  }

  public static class StockService implements Stock {
    private final DataSource stock;

    StockService(DataSource stock) {
      this.stock = stock;
    }

    @Override
    public String reserve(String item) {
      insert(stock, item);
      assertThat(RpcContext.getServerAttachment().getObjectAttachments()).doesNotContainKey("vow-context");

      if (item.equals("missing")) {
        throw new IllegalArgumentException("no such item");
      }
      if (item.equals("late")) {
        RpcContext.startAsync();
      }
      return "reserved";
    }
  }

  @EnableDubbo(scanBasePackages = "vow.stacks.none")
  static class Provider {
    @Bean
    @DubboService
    Stock stock(DataSource stock) {
      return new StockService(stock);
    }
  }

  public interface Orders {
    String place(String item);
  }

  /** A provider that writes, and also calls another one. */
  static class Relay extends Consumer {
    @Bean
    @DubboService
    Orders orders(DataSource orders) {
      return item -> {
        insert(orders, item);
        return stock.reserve(item);
      };
    }
  }

  @EnableDubbo(scanBasePackages = "vow.stacks.none")
  static class Shop {
    @DubboReference(url = "${orders.url}", timeout = 20_000)
    Orders orders;
  }

  @EnableDubbo(scanBasePackages = "vow.stacks.none")
  static class Consumer {
    @DubboReference(url = "${stock.url}", timeout = 20_000)
    Stock stock;
  }

  private String[] callerSettings;

  String protocol() {
    return "dubbo";
  }

  @BeforeEach
  void start() throws IOException {
    int port = freePort();
    service = run(serviceApplication(Provider.class).properties(listeningOn(port)));
    callerSettings = new String[] {"--stock.url=" + urlOf(port), "--vow.call-header=" + SECRET,
        "--vow.hosts=vow.stacks.DubboTest.Stock,vow.stacks.DubboTest.Orders"};
    caller = run(application(Consumer.class), callerSettings);
  }

  @Test
  void providerListsItsOwnWorkBesideThatOfItsCall() throws IOException {
    int port = freePort();
    var relaying = application(Relay.class).properties(listeningOn(port)).properties("vow.trusted-header=" + SECRET);
    var relay = run(relaying, callerSettings);

    try (relay; var shop = run(application(Shop.class).properties("orders.url=" + urlOf(port)), callerSettings)) {
      shop.getBean(Vow.class).run("order", () -> shop.getBean(Shop.class).orders.place("lamp"));
    }
    assertThat(committed(ORDERS)).containsExactly("lamp").isEqualTo(committed(STOCK));
  }

  @Override
  void reserve(String item) {
    assertThat(caller.getBean(Consumer.class).stock.reserve(item)).isEqualTo("reserved");
  }

  @Override
  int statusOfMissing() {
    return 422;
  }

  private String[] listeningOn(int port) {
    return new String[] {
      "dubbo.protocol.name=" + protocol(), "dubbo.protocol.port=" + port, "dubbo.protocol.parameters.bind.ip=127.0.0.1"};
  }

  private String urlOf(int port) {
    return protocol() + "://127.0.0.1:" + port;
  }

  private static int freePort() throws IOException {
    try (var socket = new ServerSocket(0)) {
      return socket.getLocalPort();
    }
  }

  private static ConfigurableApplicationContext run(SpringApplicationBuilder application, String... settings) {
    DubboSpringInitCustomizerHolder.get()
        .addCustomizer(context -> context.setModuleModel(new FrameworkModel().newApplication().getDefaultModule()));

    Stream<String> common = Stream.of("enabled=true", "application.name=test", "application.qos-enable=false",
        "application.shutwait=100", "registry.address=N/A").map(setting -> "--dubbo." + setting);
    return application.run(Stream.concat(common, Stream.of(settings)).toArray(String[]::new));
  }
}
