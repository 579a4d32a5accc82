package shop;

import java.util.List;
import org.apache.seata.spring.annotation.GlobalTransactional;
import org.springframework.http.HttpStatus;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Service;
import org.springframework.web.server.ResponseStatusException;

/** Places orders. Each SQL statement that changes a row is an AT branch, which Seata's client can undo. */
@Service
public class Orders {
  public record Order(String id, String customer, String item, int quantity) {}

  private final JdbcTemplate database;
  private final Payments payments;

  Orders(JdbcTemplate database, Payments payments) {
    this.database = database;
    this.payments = payments;
  }

  /** Records the order, charges the customer and deducts the stock. An exception rolls back all three. */
  @GlobalTransactional(name = "place-order", timeoutMills = 10_000)
  public void place(Order order) {
    List<Long> price = database.queryForList("SELECT price_cents FROM stock WHERE item = ?", Long.class, order.item());
    if (price.isEmpty() || order.quantity() < 1) {
      throw new ResponseStatusException(HttpStatus.BAD_REQUEST, "unknown item or invalid quantity");
    }
    database.update("INSERT INTO purchase (id, customer, item, quantity) VALUES (?, ?, ?, ?)",
        order.id(), order.customer(), order.item(), order.quantity());
    payments.charge(order.customer(), price.get(0) * order.quantity());
    int deducted = database.update("UPDATE stock SET quantity = quantity - ? WHERE item = ? AND quantity >= ?",
        order.quantity(), order.item(), order.quantity());
    if (deducted == 0) {
      throw new ResponseStatusException(HttpStatus.CONFLICT, order.item() + " is out of stock");
    }
  }
}
