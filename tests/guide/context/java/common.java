import static org.junit.jupiter.api.Assertions.*;

import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Primary;
import org.springframework.data.repository.CrudRepository;
import org.springframework.http.ResponseEntity;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.web.bind.annotation.*;
import org.springframework.web.client.*;
import vow.*;
import vow.junit.*;
import vow.spring.VowTransactionManager;
import vow.spring.VowTransactional;
import vow.spring.web.TrustedCallers;

/** The names that the fragments may use without declaring them. */
class Common {
  record Cart() {}

  record Order(Cart cart) {
    long id() {
      return 0;
    }
  }

  interface Orders extends CrudRepository<Order, Long> {
    Order create(String item);

    void markPaid(long id);
  }

  record Subscription() {}

  record Line(String item, int count) {}

  interface StockRepository {
    void take(String item, int count);

    void giveBack(String item, int count);
  }

  interface Reply {
    int status();

    String header(String name);
  }

  Vow vow;
  VowCluster vowCluster;
  TccAction<Integer> reserve;
  JdbcTemplate jdbc;
  RestClient restClient;
  Orders orders;
  DataSource ordersPool;
  Exchange exchange;

  void placeOrder() {}

  void charge(Subscription subscription) {}

  void sendReceipt(Subscription subscription) {}

  Reply send(Map<String, String> headers) throws IOException {
    return null;
  }
}
