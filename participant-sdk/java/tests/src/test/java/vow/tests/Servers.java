package vow.tests;

import java.net.URI;
import java.util.Objects;
import vow.junit.VowCluster;

/** The databases of one run, which tests/clients/java_sdk provides. */
final class Servers {
  static final URI ORDERS = variable("ORDERS_DATABASE");
  static final URI STOCK = variable("STOCK_DATABASE");
  static final boolean IS_POSTGRES = ORDERS.getScheme().equals("postgresql");

  static final VowCluster CLUSTER = new VowCluster()
      .database("orders", ORDERS.toString())
      .database("stock", STOCK.toString())
      .flags("--sagas.allowed_headers=x-service-token");

  private Servers() {}

  static String jdbcUrl(URI database) {
    return "jdbc:%s://%s:%d%s?user=%s".formatted(
        database.getScheme(), database.getHost(), database.getPort(), database.getPath(), database.getUserInfo());
  }

  private static URI variable(String name) {
    return URI.create(
        Objects.requireNonNull(System.getenv(name), "run these tests with ./dev test --clients --filter java_sdk"));
  }
}
